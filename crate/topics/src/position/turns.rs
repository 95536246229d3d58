//! Whose head is attempted next (STR-072): every ready topic in turn, and none that waits in front of one that does not.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};

use remuda_streaming::Topic;

use super::limits::ACTIVE_DATABASE_POLL_INTERVAL_MS;
use super::processing::Step;

/// The topics of one processor. One turn is one transaction's attempts: a topic that has more goes to the back.
#[derive(Debug, Default)]
pub struct ProcessingTurns {
    ready: VecDeque<Topic>,
    is_ready: BTreeSet<Topic>,
    /// Topics whose head waits, with the time of the next fresh check (STR-078).
    waiting: BTreeMap<Topic, u64>,
    /// The same by time: thousands may wait.
    due: BTreeSet<(u64, Topic)>,
}

impl ProcessingTurns {
    /// A topic has, or may have, something to process: rows came, a dependency is there, another tab wrote. What waited for
    /// a check waits no longer; what is ready keeps its place.
    pub fn wake(&mut self, topic: Topic) {
        if let Some(at) = self.waiting.remove(&topic) {
            self.due.remove(&(at, topic));
        }
        if self.is_ready.insert(topic) {
            self.ready.push_back(topic);
        }
    }

    /// The topic to attempt now. Its step is to be handed back.
    pub fn poll(&mut self, now_ms: u64) -> Option<Topic> {
        while let Some((_, topic)) = self.due.first().copied().filter(|(at, _)| *at <= now_ms) {
            self.wake(topic);
        }
        let next = self.ready.pop_front()?;
        self.is_ready.remove(&next);
        Some(next)
    }

    /// What the attempt came to; `None` when the store failed.
    pub fn handle_step(&mut self, topic: Topic, step: Option<&Step>, now_ms: u64) {
        match step {
            Some(Step::Applied { .. } | Step::Joined { .. } | Step::Rejected { .. }) => self.wake(topic),
            Some(Step::Blocked { .. } | Step::Retry { .. }) | None => {
                let at = now_ms.saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS);
                if let Some(before) = self.waiting.insert(topic, at) {
                    self.due.remove(&(before, topic));
                }
                self.due.insert((at, topic));
            }
            Some(Step::Idle | Step::Inactive) => {}
        }
    }

    /// When a waiting head is due; `None` while nothing waits. While something is ready it is due at once.
    pub fn wake_at(&self) -> Option<u64> {
        if self.ready.is_empty() {
            self.due.first().map(|(at, _)| *at)
        } else {
            Some(0)
        }
    }
}
