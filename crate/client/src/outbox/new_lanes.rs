//! Appends whose lane does not exist yet. They wait for its creation, and delay no other lane.
//!
//! The provider limits the rate of new lanes. A lane that it refuses for now is postponed. One postponed lane tries
//! again each second, and each creation lets two more try.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use remuda_wire::Bytes32;

const RETRY_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(crate) struct NewLanes {
    /// The lanes whose appends wait, sorted.
    waiting: Vec<Bytes32>,
    /// Those of them that have no creation on its way, oldest first.
    postponed: VecDeque<Bytes32>,
    retry_at_ms: u64,
}

impl NewLanes {
    pub fn contains(&self, lane: &Bytes32) -> bool {
        self.waiting.binary_search(lane).is_ok()
    }

    /// The lane's creation is on its way.
    pub fn insert(&mut self, lane: Bytes32) {
        if let Err(place) = self.waiting.binary_search(&lane) {
            self.waiting.insert(place, lane);
        }
    }

    /// The lane's appends may be sent again.
    pub fn release(&mut self, lane: &Bytes32) {
        self.waiting.retain(|it| it != lane);
    }

    /// The lane exists, so the limit may have room for more.
    pub fn created(&mut self, lane: &Bytes32) {
        self.release(lane);
        self.release_oldest();
        self.release_oldest();
    }

    /// The provider has refused the lane for now.
    pub fn postpone(&mut self, lane: Bytes32, now_ms: u64) {
        if self.postponed.is_empty() {
            self.retry_at_ms = now_ms.saturating_add(RETRY_MS);
        }
        if self.contains(&lane) {
            self.postponed.push_back(lane);
        }
    }

    /// When the next postponed lane tries again.
    pub fn wake_at(&self) -> Option<u64> {
        (!self.postponed.is_empty()).then_some(self.retry_at_ms)
    }

    pub fn retry_if_due(&mut self, now_ms: u64) {
        if self.wake_at().is_some_and(|at_ms| at_ms <= now_ms) {
            self.retry_at_ms = now_ms.saturating_add(RETRY_MS);
            self.release_oldest();
        }
    }

    fn release_oldest(&mut self) {
        if let Some(lane) = self.postponed.pop_front() {
            self.release(&lane);
        }
    }
}
