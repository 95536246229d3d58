//! One stream with the faults and lies that apply to it.

use std::sync::Arc;

use anyhow::Result;
use remuda_broker::exchange::Exchange;
use remuda_broker::record::{application_header, StoredRecord};
use remuda_broker::signer::random32;
use remuda_provider::chain::endpoints;
use remuda_wire::chain::{BrokerState, DeliveryClass};
use remuda_wire::{Bytes32, Payload};

use crate::fault::{Faults, Kind};
use crate::keys::DevKeys;
use crate::lie::{Liar, Lie};
use crate::node::Node;

/// The parts that a wrapper needs. All streams of a provider share its faults and lies.
#[derive(Clone, Debug)]
pub struct Served {
    pub(crate) exchange: Arc<Exchange>,
    pub(crate) node: Arc<Node>,
    pub(crate) keys: Arc<DevKeys>,
    /// The lies that these clients are told.
    pub(crate) liar: Arc<Liar>,
    /// The lies that the stream's readers are told. They decide whether an append needs a decoy.
    pub(crate) readers_liar: Arc<Liar>,
    pub(crate) faults: Arc<Faults>,
    /// Whether it serves no range reads.
    pub(crate) lacks_ranges: bool,
    /// The address that chain reads announce in place of the registered one.
    pub(crate) announced: Option<String>,
}

impl Served {
    /// The same stream, for a client that gets no lie and no fault of its connection. It is served at `address`.
    pub(crate) fn direct(&self, address: String) -> Self {
        Self { liar: Arc::default(), faults: Arc::default(), announced: Some(address), ..self.clone() }
    }

    /// Whether no lie is in force, so that frames pass unchanged.
    pub(crate) fn is_honest(&self) -> bool {
        self.readers_liar.lies().is_empty()
    }

    /// Waits as long as each frame is to be delayed.
    pub(crate) async fn delay(&self) {
        self.faults.wait(&self.exchange.env.clock).await;
    }

    /// A client's chain read.
    pub(crate) fn broker_state(&self, stream_id: &Bytes32, block: Option<&Bytes32>) -> Result<Option<BrokerState>> {
        self.note_chain_use();
        let mut state = self.node.broker_state(stream_id, block)?;
        if let (Some(BrokerState { provider: Some(provider), .. }), Some(address)) = (&mut state, &self.announced) {
            provider.endpoints = endpoints(address)?;
        }
        Ok(state)
    }

    /// Records that a client's request depends on the chain node.
    pub(crate) fn note_chain_use(&self) {
        if self.node.has_fault() {
            self.faults.note(Kind::Node, true);
        }
    }

    /// [`Lie::InjectRecord`] needs a sequence that the reader does not see, so a record on the default lane follows each append.
    pub(crate) async fn write_decoy(&self) -> Result<()> {
        let env = &self.exchange.env;
        if !self.readers_liar.tells(Lie::InjectRecord) || env.stream().delivery_class != DeliveryClass::Fast {
            return Ok(());
        }
        let header = application_header(&env.stream_id(), &Bytes32::ZERO, &random32()?, env.now_ms());
        self.exchange.write(StoredRecord { header, payload: Payload::new(b"{\"decoy\":true}".to_vec())? }).await
    }
}
