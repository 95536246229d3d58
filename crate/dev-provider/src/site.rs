//! The demo stream: a production broker, with the keys of its owner and the faults and lies that are in force.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use remuda_broker::chain::{Chain, Records};
use remuda_broker::clock::Clock;
use remuda_broker::env::Env;
use remuda_broker::exchange::Exchange;
use remuda_broker::record::{application_header, StoredRecord};
use remuda_broker::signer::random32;
use remuda_provider::chain::{endpoints, new_records, LocalChain};
use remuda_provider::identity::{public_key, Identity};
use remuda_registry::instruction::CreateStream;
use remuda_store::Store;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::{Bytes32, Payload};
use tokio::sync::watch;

use crate::fault::Faults;
use crate::keys::DevKeys;
use crate::lanes::{demo_lanes, DemoLane};
use crate::lie::{Liar, Lie};
use crate::node::Node;
use crate::operation::{apply, Operation};
use crate::settings::Settings;

/// The demo stream without a listener. Its methods fail when the store does.
#[derive(Debug)]
pub struct Site {
    /// The honest broker.
    pub exchange: Arc<Exchange>,
    /// Its chain.
    pub node: Arc<Node>,
    /// The keys of the provider and of the stream's owner.
    pub keys: DevKeys,
    /// The lies in force.
    pub liar: Liar,
    /// The faults in force.
    pub faults: Faults,
    /// The demo lanes, by name.
    pub lanes: Vec<DemoLane>,
    /// Host and port that it is reached at.
    pub address: String,
    /// How many bytes of blobs the application's service keeps.
    pub blob_bytes: u64,
    /// Whether it serves no range reads.
    pub lacks_ranges: bool,
}

impl Site {
    /// Begins the next epoch of `store`. `address` is where it is reached; `closing` becomes true when it ends.
    pub fn open(
        settings: &Settings,
        store: Arc<Store>,
        clock: Clock,
        address: &str,
        closing: watch::Receiver<bool>,
    ) -> Result<Self> {
        let keys = DevKeys::new(Identity::open(&store)?);
        if LocalChain::stored(&store)?.is_none() {
            LocalChain::create(&store, 0, &genesis(settings, &keys, address)?)?;
        }
        let node = Arc::new(Node::new(LocalChain::open(Arc::clone(&store), keys.identity.context.clone(), address)?));
        let env =
            Env { store, chain: node.clone(), signer: keys.identity.key.clone(), clock, signal: Default::default() };
        let (stream_id, exchange) = (env.stream_id(), Arc::new(Exchange::open(env, settings.options(), closing)?));
        let lanes = demo_lanes(&stream_id, settings.lanes);
        exchange.lanes.preset(&stream_id, lanes.iter().map(|lane| lane.id))?;
        let (liar, faults) = (Liar::new(settings.lies.clone(), settings.lie_after), Faults::default());
        Ok(Self {
            exchange,
            node,
            keys,
            liar,
            faults,
            lanes,
            address: address.to_owned(),
            blob_bytes: settings.blob_bytes,
            lacks_ranges: settings.no_ranges,
        })
    }

    /// Runs the broker and finalizes a block every `block_ms`, until it is dropped.
    pub async fn run(&self, block_ms: u64) {
        futures_util::future::join(Arc::clone(&self.exchange).run(), self.advance(block_ms)).await;
    }

    async fn advance(&self, block_ms: u64) {
        if block_ms == 0 {
            return;
        }
        let clock = &self.exchange.env.clock;
        loop {
            clock.sleep(Duration::from_millis(block_ms)).await;
            if let Err(error) = clock.write_here(|| self.perform(Operation::Advance)) {
                tracing::error!(%error, "the chain stands still");
            }
        }
    }

    /// Finalizes one more block with this change.
    pub fn perform(&self, operation: Operation) -> Result<()> {
        let chain = &self.node.chain;
        chain.change(|records| apply(records, operation, &self.keys, chain.view().height.saturating_add(1)))
    }

    /// Activates the next encryption generation (§9.4). Returns false if no batch of it is committed.
    pub fn activate_generation(&self) -> Result<bool> {
        let is_ready = self.exchange.key_stream.as_ref().map_or(Ok(false), |keys| keys.has_next_generation())?;
        if is_ready {
            self.perform(Operation::ActivateGeneration)?;
        }
        Ok(is_ready)
    }

    /// Waits as long as each frame is to be delayed.
    pub(crate) async fn delay(&self) {
        if !self.faults.delay().is_zero() {
            self.exchange.env.clock.sleep(self.faults.delay()).await;
        }
    }

    /// Appends a record of a writer inside the process.
    pub async fn write(&self, record: StoredRecord) -> Result<()> {
        self.exchange.write(record).await?;
        self.write_decoy().await
    }

    /// [`Lie::InjectRecord`] needs a sequence that the reader does not see, so a record on the default lane follows each append.
    pub(crate) async fn write_decoy(&self) -> Result<()> {
        let env = &self.exchange.env;
        if !self.liar.tells(Lie::InjectRecord) || env.stream().delivery_class != DeliveryClass::Fast {
            return Ok(());
        }
        let header = application_header(&env.stream_id(), &Bytes32::ZERO, &random32()?, env.now_ms());
        self.exchange.write(StoredRecord { header, payload: Payload::new(b"{\"decoy\":true}".to_vec())? }).await
    }
}

fn genesis(settings: &Settings, keys: &DevKeys, address: &str) -> Result<Records> {
    let args = CreateStream {
        owner_nonce: 0,
        initial_escrow: 1_000_000_000_000,
        admin_key: public_key(&keys.admin(0)),
        rotation_key: settings.encrypted.then(|| public_key(&keys.rotation(0))),
        delivery_class: settings.class.delivery(),
        encrypted: settings.encrypted,
        provider: keys.identity.account(),
        config: settings.config(),
        price_quote: None,
    };
    let mut records = new_records(&keys.identity, endpoints(address)?, keys.identity.address("owner"), &args);
    records.stream.rate_per_block = 8_000;
    Ok(records)
}
