//! The streams that applications create. They get the same faults and lies as the demo stream.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use anyhow::Result;
use remuda_broker::chain::Chain;
use remuda_provider::chain::LocalChain;
use remuda_provider::identity::Identity;
use remuda_provider::stream::{Decorator, Endpoint, OpenBroker};
use remuda_wire::chain::StreamStatus;
use remuda_wire::Bytes32;

use crate::fault::Faults;
use crate::keys::DevKeys;
use crate::lie::Liar;
use crate::node::{Node, NodeFault};
use crate::operation::{perform, Operation};
use crate::served::Served;
use crate::settings::Settings;
use crate::wrapper::Wrapper;

/// Wraps each stream that the registry opens.
#[derive(Debug)]
pub struct Hosted {
    pub(crate) liar: Arc<Liar>,
    pub(crate) faults: Arc<Faults>,
    is_enabled: bool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// By stream id. The registry owns the wrappers.
    wrappers: BTreeMap<Bytes32, Weak<Wrapper>>,
    /// A stream that opens later starts with it.
    node_fault: Option<NodeFault>,
}

impl Hosted {
    /// Starts with the lies of `settings`, and without a fault.
    pub fn new(settings: &Settings) -> Arc<Self> {
        Arc::new(Self {
            liar: Arc::new(Liar::new(settings.lies.clone(), settings.lie_after)),
            faults: Arc::default(),
            is_enabled: settings.control || !settings.lies.is_empty(),
            state: Mutex::default(),
        })
    }

    /// The registry's option. A provider that can have no fault or lie serves its streams as production does.
    pub fn decorator(self: &Arc<Self>) -> Option<Arc<dyn Decorator>> {
        self.is_enabled.then(|| -> Arc<dyn Decorator> { self.clone() })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The wrapper of a main stream.
    pub fn wrapper(&self, id: &Bytes32) -> Option<Arc<Wrapper>> {
        self.state().wrappers.get(id)?.upgrade()
    }

    /// Every stream that is not deleted.
    pub(crate) fn streams(&self) -> Vec<Served> {
        self.state().streams().collect()
    }

    pub(crate) fn set_node_fault(&self, fault: Option<NodeFault>) {
        let mut state = self.state();
        state.node_fault = fault;
        state.streams().for_each(|stream| stream.node.set_fault(fault));
    }

    /// Finalizes one more block of each stream that has not ended.
    pub(crate) fn perform(&self, operation: Operation) -> Result<()> {
        for Served { node, keys, .. } in self.streams() {
            if matches!(node.chain.records().stream.status, StreamStatus::Active | StreamStatus::Suspended) {
                perform(&node.chain, operation, &keys)?;
            }
        }
        Ok(())
    }

    /// These chains have no regular blocks. A node can only fall behind if they get some.
    pub(crate) fn advance_while_behind(&self) -> Result<()> {
        let is_behind = self.state().node_fault == Some(NodeFault::Behind);
        if is_behind {
            self.perform(Operation::Advance)?;
        }
        Ok(())
    }
}

impl State {
    fn streams(&self) -> impl Iterator<Item = Served> + '_ {
        let streams = self.wrappers.values().filter_map(Weak::upgrade).map(|wrapper| wrapper.served().clone());
        streams.filter(|stream| !*stream.exchange.closing.borrow())
    }
}

impl Decorator for Hosted {
    fn open(
        &self,
        identity: &Arc<Identity>,
        chain: Arc<LocalChain>,
        open: OpenBroker<'_>,
    ) -> Result<Arc<dyn Endpoint>> {
        let node = Arc::new(Node::new(chain));
        let exchange = open(node.clone())?;
        let id = exchange.env.stream_id();
        let mut state = self.state();
        node.set_fault(state.node_fault);
        let wrapper = Arc::new(Wrapper::new(Served {
            exchange,
            node,
            keys: Arc::new(DevKeys::new(Arc::clone(identity))),
            liar: Arc::clone(&self.liar),
            readers_liar: Arc::clone(&self.liar),
            faults: Arc::clone(&self.faults),
            lacks_ranges: false,
            announced: None,
        }));
        state.wrappers.insert(id, Arc::downgrade(&wrapper));
        Ok(wrapper)
    }
}
