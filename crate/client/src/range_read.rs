//! One range read as the driver performs it: the signed request, and the ways in which it fails.

use alloc::format;
use alloc::vec::Vec;

use remuda_session::TransportError;
use remuda_wire::grant::StreamGrant;
use remuda_wire::range::{JoinedQueries, JoinedQuery, RangeQuery, MAX_JOINED_QUERIES, PREDECESSORS_QUERY, SKIP_QUERY};
use remuda_wire::{Bytes32, Canonical, Remedy, Signature, Writer};
use sha2::{Digest, Sha256};

use crate::{CommandId, Failure};

/// The queries of one request. A provider takes twice as much.
const MAX_JOINED_BYTES: usize = 256 << 10;
const FAILED: &str = "client/range-read";
pub(crate) const ROLLED_BACK: &str = "client/position-rolled-back";

/// Who waits for a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RangeAsker {
    /// The subscription of this id reads it.
    Reader(Bytes32),
    /// The live subscription of this id wants only the head.
    Probe(Bytes32),
    /// A recording wants only the signed claim.
    Recording,
    /// The application.
    Command(CommandId),
}

/// A request for a page. The provider authenticates it as it does those of the snapshot store.
#[derive(Clone, Debug)]
pub struct RangeRequest {
    /// What is asked for.
    pub query: RangeQuery,
    /// The holder's grant.
    pub grant: StreamGrant,
    /// The time by the provider's clock.
    pub time_ms: u64,
    /// Whether signed claims may stand for batches without a record of the scope.
    pub may_skip: bool,
    /// Whether the page must hold the receipts before its floor, or before the last records of several lanes.
    pub wants_predecessors: bool,
}

impl RangeRequest {
    /// The path to post to, below a node's URL.
    pub fn path(&self) -> alloc::string::String {
        format!("/snapshots/{}/range", self.grant.stream_id)
    }

    /// The path with its query string, which is not signed.
    pub fn target(&self) -> alloc::string::String {
        let mut target = self.path();
        for (is_set, name) in [(self.may_skip, SKIP_QUERY), (self.wants_predecessors, PREDECESSORS_QUERY)] {
            if is_set {
                target.push(if target.contains('?') { '&' } else { '?' });
                target.push_str(name);
            }
        }
        target
    }

    /// One request for the first of these pages, and how many it asks for. It has the grant and the time of the last.
    pub fn join<'a>(requests: impl Iterator<Item = &'a Self>) -> Option<(StoreRequest<'a>, usize)> {
        let (mut queries, mut bytes, mut last) = (Vec::new(), 0, None);
        for request in requests.take(MAX_JOINED_QUERIES) {
            let Self { query, may_skip, wants_predecessors, .. } = request;
            bytes += query.to_bytes().len();
            if bytes > MAX_JOINED_BYTES {
                break;
            }
            queries.push(JoinedQuery {
                query: query.clone(),
                may_skip: *may_skip,
                wants_predecessors: *wants_predecessors,
            });
            last = Some(request);
        }
        let (last, count) = (last?, queries.len());
        let path = format!("/snapshots/{}/ranges", last.grant.stream_id);
        let content = JoinedQueries::new(queries).ok()?.to_bytes();
        Some((StoreRequest { path, content, grant: &last.grant, time_ms: last.time_ms }, count))
    }

    fn signed_part(&self) -> StoreRequest<'_> {
        StoreRequest { path: self.path(), content: self.query.to_bytes(), grant: &self.grant, time_ms: self.time_ms }
    }

    /// The digest that the holder signs.
    pub fn digest(&self) -> Bytes32 {
        self.signed_part().digest()
    }

    /// The body: the proof of the grant, then the query.
    pub fn body(&self, signature: Signature) -> Vec<u8> {
        self.signed_part().body(signature)
    }
}

/// A request to a route of the snapshot store (`spec/SNAPSHOTS.md`).
#[derive(Clone, Debug)]
pub struct StoreRequest<'a> {
    /// The path to post to, below a node's URL.
    pub path: alloc::string::String,
    /// What is asked for.
    pub content: Vec<u8>,
    /// The holder's grant.
    pub grant: &'a StreamGrant,
    /// The time by the provider's clock.
    pub time_ms: u64,
}

impl StoreRequest<'_> {
    /// The digest that the holder signs.
    pub fn digest(&self) -> Bytes32 {
        let line = format!("remuda/snapshots/v1\nPOST {}\n", self.path);
        let hash = Sha256::new().chain_update(line).chain_update(self.time_ms.to_be_bytes());
        Bytes32(hash.chain_update(Sha256::digest(&self.content)).finalize().into())
    }

    /// The body: the proof of the grant, then the content.
    pub fn body(&self, signature: Signature) -> Vec<u8> {
        let (grant, content, mut writer) = (self.grant.to_bytes(), &self.content, Writer::new());
        writer.length(grant.len());
        for part in [&grant[..], &self.time_ms.to_be_bytes(), &Sha256::digest(content), &signature.0, content] {
            writer.raw(part);
        }
        writer.as_slice().to_vec()
    }
}

/// Why there is no page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RangeFault {
    /// The provider does not have the route.
    Unsupported,
    /// The request failed, and may succeed later.
    Transport(TransportError),
}

impl From<RangeFault> for Failure {
    fn from(fault: RangeFault) -> Self {
        match fault {
            RangeFault::Unsupported => Self::new(
                "client/no-range-reads",
                Remedy::Surface,
                "This needs range reads, which need `remuda-provider` as the `node`, a grant with REPLAY, and at most 512 lanes.",
            ),
            RangeFault::Transport(error) => {
                let failure = Self::new(
                    "client/range-read",
                    Remedy::Retry,
                    "History could not be read from the provider. Check the network, and that a proxy passes `/snapshots/`.",
                );
                Self { meaning: format!("{} Cause: {error}", failure.meaning), ..failure }
            }
        }
    }
}

impl Failure {
    /// The provider's history lacks records that this client has verified.
    pub fn rolled_back() -> Self {
        Self::new(
            ROLLED_BACK,
            Remedy::Surface,
            "The provider has lost records that this client verified, for example by restoring a backup. The stored items stay. Ask the stream's owner to recover it, or call `remove()` and subscribe again.",
        )
    }

    pub(crate) fn is_range_read(&self) -> bool {
        self.code == FAILED
    }
}
