//! A chain node that fails on request (§17).

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use remuda_broker::chain::{Chain, Records};
use remuda_broker::refusal::{Code, Refusal};
use remuda_provider::chain::LocalChain;
use remuda_wire::chain::BrokerState;
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::preimage::keccak256;
use remuda_wire::Bytes32;

/// `cbqs.max_chain_staleness_blocks`, default.
const MAX_STALENESS_BLOCKS: u64 = 30;

/// What is wrong between the broker and its node. The view that the broker works by stands still.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeFault {
    /// It hears nothing new: 3925 once it is too far behind.
    Behind,
    /// It hears nothing: 3941.
    Unreachable,
    /// What it hears contradicts what it heard: 3942.
    Inconsistent,
}

#[derive(Debug)]
struct Fault {
    kind: NodeFault,
    view: FinalizedView,
    records: Arc<Records>,
}

/// A chain, as a broker sees it through a node.
#[derive(Debug)]
pub struct Node {
    /// The chain itself.
    pub chain: Arc<LocalChain>,
    fault: Mutex<Option<Fault>>,
}

impl Node {
    /// A node without a fault.
    pub fn new(chain: Arc<LocalChain>) -> Self {
        Self { chain, fault: Mutex::default() }
    }

    fn fault(&self) -> MutexGuard<'_, Option<Fault>> {
        self.fault.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn has_fault(&self) -> bool {
        self.fault().is_some()
    }

    /// Breaks the way to the node, or repairs it.
    pub fn set_fault(&self, fault: Option<NodeFault>) {
        let (view, records) = (self.view(), self.records());
        *self.fault() = fault.map(|kind| Fault { kind, view, records });
    }

    /// A chain read with the fault applied.
    ///
    /// # Errors
    /// When the node is unreachable or the store fails.
    pub fn broker_state(&self, stream_id: &Bytes32, block: Option<&Bytes32>) -> anyhow::Result<Option<BrokerState>> {
        let fault = self.fault().as_ref().map(|fault| fault.kind);
        anyhow::ensure!(fault != Some(NodeFault::Unreachable), "the node is unreachable");
        let mut state = self.chain.broker_state(stream_id, block)?;
        if let (Some(state), None, Some(NodeFault::Inconsistent)) = (&mut state, block, fault) {
            state.view.block_hash = keccak256(&state.view.block_hash.0);
        }
        Ok(state)
    }
}

impl Chain for Node {
    fn context(&self) -> &SigningContext {
        self.chain.context()
    }

    fn view(&self) -> FinalizedView {
        self.fault().as_ref().map_or_else(|| self.chain.view(), |fault| fault.view.clone())
    }

    fn records(&self) -> Arc<Records> {
        self.fault().as_ref().map_or_else(|| self.chain.records(), |fault| Arc::clone(&fault.records))
    }

    fn check(&self) -> Result<(), Refusal> {
        let fault = self.fault();
        let Some(Fault { kind, view, .. }) = fault.as_ref() else { return Ok(()) };
        Err(match kind {
            NodeFault::Behind if self.chain.view().height.saturating_sub(view.height) <= MAX_STALENESS_BLOCKS => {
                return Ok(())
            }
            NodeFault::Behind => Refusal::new(Code::ChainStateStale, "the finalized view is too old"),
            NodeFault::Unreachable => Refusal::new(Code::ChainUnreachable, "finalized state cannot be read"),
            NodeFault::Inconsistent => {
                Refusal::new(Code::ChainViewInconsistent, "the node contradicts what it said before")
            }
        })
    }
}
