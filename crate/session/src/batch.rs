//! The requests that share one long-poll exchange (`spec/PIPELINING.md`).

use alloc::vec::Vec;

use remuda_wire::request::RequestBody;
use remuda_wire::{joined, Bytes32, Canonical, Signature};

use crate::body_limit::BodyLimit;
use crate::conversation::Pending;
use crate::output::RequestHandle;
use crate::request::Signing;
use crate::subscription::SubscriptionKind;

/// The most requests that a provider takes in one body.
pub(crate) const MAX_REQUESTS: usize = joined::MAX_FRAMES;
/// The bytes of a request beside its body, with its length in the batch.
const OVERHEAD_BYTES: usize = 217;

/// The requests of the next exchange. More can join until all are signed.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    /// In the order of their counters.
    requests: Vec<Signing>,
    bytes: usize,
    is_full: bool,
    /// The last request opens a group. The provider opens no further subscription before that group's updates are polled.
    ends_with_group: bool,
}

impl Batch {
    /// Reserves room for a request, and returns whether there was any. The first request always fits.
    pub fn reserve(&mut self, body: &RequestBody, limit: BodyLimit) -> bool {
        if self.is_full || self.ends_with_group || self.requests.len() == MAX_REQUESTS {
            return false;
        }
        let bytes = self.bytes + OVERHEAD_BYTES + body.to_bytes().len();
        if !self.is_empty() && !limit.admits(bytes) {
            self.is_full = true;
            return false;
        }
        self.bytes = bytes;
        if let RequestBody::OpenSubscription(open) = body {
            self.ends_with_group =
                !matches!(SubscriptionKind::of(open), SubscriptionKind::Fast(_) | SubscriptionKind::Replay);
        }
        true
    }

    pub fn push(&mut self, request: Signing) {
        self.requests.push(request);
    }

    pub const fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    pub fn pending(&self) -> impl Iterator<Item = &Pending> {
        self.requests.iter().map(|it| &it.pending)
    }

    pub fn awaits(&self, digest: &Bytes32) -> bool {
        self.requests.iter().any(|it| it.digest == *digest)
    }

    pub fn set_signature(&mut self, digest: &Bytes32, signature: Signature) {
        if let Some(request) = self.requests.iter_mut().find(|it| it.digest == *digest) {
            request.signature = Some(signature);
        }
    }

    /// Returns whether the request was here. Its counter stays unused, which §7.1 allows.
    pub fn withdraw(&mut self, handle: RequestHandle) -> bool {
        let place = self.requests.iter().position(|it| it.pending.handle() == handle);
        place.map(|place| self.requests.remove(place)).is_some()
    }

    /// Whether it can be posted.
    pub fn is_signed(&self) -> bool {
        !self.is_empty() && self.requests.iter().all(|it| it.signature.is_some())
    }

    /// The body of a signed batch. A single request travels as CIP-39's plain frame.
    pub fn into_body(self) -> (Vec<u8>, Sent) {
        let is_batch = self.requests.len() > 1;
        let mut frames = Vec::new();
        let mut sent = Sent { pending: Vec::new(), bodies: Vec::new(), bytes: self.bytes, was_full: self.is_full };
        for Signing { pending, request, signature, .. } in self.requests {
            sent.pending.push(pending);
            if is_batch {
                sent.bodies.push((pending.handle(), request.body().clone()));
            }
            frames.push(request.sign(signature.unwrap_or(Signature::ZERO)));
        }
        (joined::join(&frames), sent)
    }
}

/// The requests of the exchange in flight.
#[derive(Debug)]
pub(crate) struct Sent {
    pub pending: Vec<Pending>,
    /// The requests of a batch, which are queued again if a proxy refuses its size.
    pub bodies: Vec<(RequestHandle, RequestBody)>,
    pub bytes: usize,
    /// Whether the limit has held a request back.
    pub was_full: bool,
}

impl Sent {
    pub const fn is_batch(&self) -> bool {
        self.pending.len() > 1
    }
}
