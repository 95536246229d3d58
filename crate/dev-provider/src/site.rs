//! The demo stream: a production broker, with the keys of its owner and the faults and lies that are in force.

use std::sync::atomic::AtomicBool;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use remuda_broker::chain::Records;
use remuda_broker::clock::Clock;
use remuda_broker::env::Env;
use remuda_broker::exchange::Exchange;
use remuda_broker::record::StoredRecord;
use remuda_provider::chain::{endpoints, new_records, LocalChain};
use remuda_provider::identity::{public_key, Identity};
use remuda_registry::instruction::CreateStream;
use remuda_store::Store;
use tokio::sync::watch;

use crate::fault::Faults;
use crate::hosted::Hosted;
use crate::keys::DevKeys;
use crate::lanes::{demo_lanes, DemoLane};
use crate::lie::Liar;
use crate::node::Node;
use crate::operation::{perform, Operation};
use crate::served::Served;
use crate::settings::Settings;

/// The demo stream without a listener. Its methods fail when the store does.
#[derive(Debug)]
pub struct Site {
    /// The honest broker.
    pub exchange: Arc<Exchange>,
    /// Its chain.
    pub node: Arc<Node>,
    /// The keys of the provider and of the stream's owner.
    pub keys: Arc<DevKeys>,
    /// The lies in force.
    pub liar: Arc<Liar>,
    /// The faults in force.
    pub faults: Arc<Faults>,
    /// The streams of applications, which have the same faults and lies.
    pub hosted: Arc<Hosted>,
    /// The demo lanes, by name.
    pub lanes: Vec<DemoLane>,
    /// Host and port that it is reached at.
    pub address: String,
    /// How many bytes of blobs the application's service keeps.
    pub blob_bytes: u64,
    /// Whether it serves no range reads.
    pub lacks_ranges: bool,
    /// Whether a client has asked for the demo stream since the start.
    pub(crate) is_visited: AtomicBool,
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
        Self::open_beside(Hosted::new(settings), settings, store, clock, address, closing)
    }

    /// Like [`Self::open`], beside the streams of a registry.
    pub fn open_beside(
        hosted: Arc<Hosted>,
        settings: &Settings,
        store: Arc<Store>,
        clock: Clock,
        address: &str,
        closing: watch::Receiver<bool>,
    ) -> Result<Self> {
        let keys = Arc::new(DevKeys::new(Arc::new(Identity::open(&store)?)));
        if LocalChain::stored(&store)?.is_none() {
            LocalChain::create(&store, 0, &genesis(settings, &keys, address)?)?;
        }
        let chain = LocalChain::open(Arc::clone(&store), keys.identity.context.clone(), address)?;
        let node = Arc::new(Node::new(Arc::new(chain)));
        let env =
            Env { store, chain: node.clone(), signer: keys.identity.key.clone(), clock, signal: Default::default() };
        let (stream_id, exchange) = (env.stream_id(), Arc::new(Exchange::open(env, settings.options(), closing)?));
        let lanes = demo_lanes(&stream_id, settings.lanes);
        exchange.lanes.preset(&stream_id, lanes.iter().map(|lane| lane.id))?;
        Ok(Self {
            exchange,
            node,
            keys,
            liar: Arc::clone(&hosted.liar),
            faults: Arc::clone(&hosted.faults),
            hosted,
            lanes,
            address: address.to_owned(),
            blob_bytes: settings.blob_bytes,
            lacks_ranges: settings.no_ranges,
            is_visited: AtomicBool::new(false),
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
            let advance = || self.perform(Operation::Advance).and_then(|()| self.hosted.advance_while_behind());
            if let Err(error) = clock.write_here(advance) {
                tracing::error!(%error, "the chain stands still");
            }
        }
    }

    /// Finalizes one more block with this change.
    pub fn perform(&self, operation: Operation) -> Result<()> {
        perform(&self.node.chain, operation, &self.keys)
    }

    /// Activates the next encryption generation (§9.4). Returns false if no batch of it is committed.
    pub fn activate_generation(&self) -> Result<bool> {
        let is_ready = self.exchange.key_stream.as_ref().map_or(Ok(false), |keys| keys.has_next_generation())?;
        if is_ready {
            self.perform(Operation::ActivateGeneration)?;
        }
        Ok(is_ready)
    }

    /// The demo stream, for a wrapper.
    pub fn served(&self) -> Served {
        Served {
            exchange: Arc::clone(&self.exchange),
            node: Arc::clone(&self.node),
            keys: Arc::clone(&self.keys),
            liar: Arc::clone(&self.liar),
            readers_liar: Arc::clone(&self.liar),
            faults: Arc::clone(&self.faults),
            lacks_ranges: self.lacks_ranges,
            announced: None,
        }
    }

    /// Appends a record of a writer inside the process.
    pub async fn write(&self, record: StoredRecord) -> Result<()> {
        self.exchange.write(record).await?;
        self.served().write_decoy().await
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
