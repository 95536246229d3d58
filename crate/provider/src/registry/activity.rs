//! Whether an open stream is in use.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;

use remuda_broker::clock::Clock;
use remuda_wire::Bytes32;

/// The time of a stream's last request. Each request that is under way holds a clone.
#[derive(Debug, Default)]
pub(super) struct Activity {
    used_at_ms: Arc<AtomicU64>,
    /// The time of the last request to a CIP-39 transport. A handshake may follow it.
    called_at_ms: AtomicU64,
}

impl Activity {
    pub fn visit(&self, stream: Bytes32, clock: &Clock) -> Visit {
        Visit { stream: Some(stream), used_at_ms: Arc::clone(&self.used_at_ms), clock: clock.clone() }
    }

    /// Keeps the stream open until the result is dropped, without counting as use.
    pub fn hold(&self) -> impl Sized + use<> {
        Arc::clone(&self.used_at_ms)
    }

    pub fn note_call(&self, now_ms: u64) {
        self.called_at_ms.store(now_ms, Ordering::Relaxed);
    }

    pub fn called_at_ms(&self) -> u64 {
        self.called_at_ms.load(Ordering::Relaxed)
    }

    pub fn touch(&self, now_ms: u64) {
        self.used_at_ms.store(now_ms, Ordering::Relaxed);
    }

    pub fn has_requests(&self) -> bool {
        Arc::strong_count(&self.used_at_ms) > 1
    }

    /// Zero before the first request has ended.
    pub fn used_at_ms(&self) -> u64 {
        self.used_at_ms.load(Ordering::Relaxed)
    }
}

/// A request that is under way. Its stream is not idle until it is dropped.
#[derive(Debug, Default)]
pub struct Visit {
    stream: Option<Bytes32>,
    used_at_ms: Arc<AtomicU64>,
    clock: Clock,
}

impl Visit {
    /// The main stream's id, or `None` if the stream is quarantined.
    pub const fn stream(&self) -> Option<Bytes32> {
        self.stream
    }

    /// Whether both visits found the stream open, and it was not closed between them.
    pub fn is_beside(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.used_at_ms, &other.used_at_ms)
    }
}

impl Drop for Visit {
    fn drop(&mut self) {
        self.used_at_ms.store(self.clock.now_ms(), Ordering::Relaxed);
    }
}
