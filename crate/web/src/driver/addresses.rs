//! Where a driver finds its peers, and what it knows of them.

use remuda_client::OwnerFacts;
use remuda_session::{Transport, Transports};
use remuda_wire::Bytes32;

use crate::chain_nodes::ChainNodes;
use crate::dial::{DialRefused, Endpoint, PlainLoopback};

/// Where a driver finds its peers.
#[derive(Clone, Debug)]
pub struct Addresses {
    pub(super) nodes: ChainNodes,
    pub(super) endpoints: Vec<String>,
    pub(super) plain: PlainLoopback,
    pub(super) provider_key: Option<Bytes32>,
    pub(super) owner_facts: Option<OwnerFacts>,
    pub(super) authority: Option<Bytes32>,
    pub(super) device_ahead_ms: u64,
    pub(super) reads_early: bool,
    pub(super) transport: Option<Transport>,
}

impl Addresses {
    /// The chain nodes, the provider's endpoints by the caller's word (none for those that its record announces), and whether
    /// this machine may be dialled without TLS.
    ///
    /// # Errors
    /// [`DialRefused`], of the first endpoint that can be dialled neither for long-poll nor for a WebSocket.
    pub fn new(nodes: ChainNodes, endpoints: Vec<String>, plain: PlainLoopback) -> Result<Self, DialRefused> {
        for uri in &endpoints {
            let web_socket = Endpoint::admit(uri, Transport::WebSocket, plain);
            match Endpoint::admit(uri, Transport::LongPoll, plain) {
                Err(DialRefused::Scheme) => web_socket,
                long_poll => long_poll,
            }?;
        }
        Ok(Self {
            nodes,
            endpoints,
            plain,
            provider_key: None,
            owner_facts: None,
            authority: None,
            device_ahead_ms: 0,
            reads_early: false,
            transport: None,
        })
    }

    /// Accepts only a stream whose record names this provider key.
    #[must_use]
    pub fn pinned(self, provider_key: Option<Bytes32>) -> Self {
        Self { provider_key, ..self }
    }

    /// Takes the nodes' answers as claims that must agree with the owner's facts. Every given data key then counts as activated.
    #[must_use]
    pub fn trusting(self, owner_facts: Option<OwnerFacts>) -> Self {
        Self { owner_facts, ..self }
    }

    /// Gives the stream's authority key, which signs erasure orders. Without it, an erased record ends a subscription.
    #[must_use]
    pub fn with_authority(self, authority: Option<Bytes32>) -> Self {
        Self { authority, ..self }
    }

    /// Says how far this device's clock is ahead of the owner's, which dates the grants.
    #[must_use]
    pub fn with_device_ahead(self, device_ahead_ms: u64) -> Self {
        Self { device_ahead_ms, ..self }
    }

    /// The provider key that [`Self::pinned`] has set.
    pub const fn provider_key(&self) -> Option<Bytes32> {
        self.provider_key
    }

    /// The endpoint of `path` at each node that may be dialled.
    pub fn at_nodes(&self, path: &str) -> Vec<Endpoint> {
        let nodes = self.nodes.urls();
        let uris = nodes.iter().map(|node| format!("{}{path}", node.trim_end_matches('/')));
        uris.filter_map(|uri| Endpoint::admit(&uri, Transport::LongPoll, self.plain).ok()).collect()
    }

    /// Whether the owner is the trust root.
    pub const fn trusts_owner(&self) -> bool {
        self.owner_facts.is_some()
    }

    /// With true, subscriptions read ranges while the first session opens. It suits nodes that are known to serve them.
    #[must_use]
    pub fn reading_early(self, reads_early: bool) -> Self {
        Self { reads_early, ..self }
    }

    /// Uses only this transport. `None` prefers a WebSocket, and falls back to long-poll.
    #[must_use]
    pub fn over(self, transport: Option<Transport>) -> Self {
        Self { transport, ..self }
    }

    /// The transports that the caller named endpoints for; `None` without any.
    pub(super) fn transports(&self) -> Option<Transports> {
        let dialled = |transport| self.endpoints.iter().any(|uri| Endpoint::admit(uri, transport, self.plain).is_ok());
        Transports::of(dialled(Transport::WebSocket), dialled(Transport::LongPoll))
    }
}
