//! Stores the positions of subscriptions that have only passed batches without a record for them.
//!
//! Each batch of a fast stream reaches every subscription, and has nothing for most of them. Their positions share one
//! transaction. A position that is lost before it was written is verified again.

use remuda_position::StreamPoint;
use remuda_wire::Bytes32;

use super::Engine;
use crate::event::BatchSummary;
use crate::feed::Source;
use crate::subscription::{Passed, Subscription, SubscriptionState};

/// A position without new rows is written at most once in this time. It waits no longer than this for the others.
const MOVE_EVERY_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(super) struct Passing {
    /// The earliest time for the next transaction that nobody waits for.
    next_at_ms: u64,
    /// The checkpoint that was verified last.
    checkpoint: Option<Bytes32>,
}

impl Passing {
    /// Whether this batch is empty, and another subscription has just verified its checkpoint.
    pub(super) fn repeats(&mut self, batch: &BatchSummary) -> bool {
        self.checkpoint.replace(batch.checkpoint) == Some(batch.checkpoint) && batch.records == 0
    }
}

impl Subscription {
    /// The earliest time to write `passed`.
    const fn may_write_at(&self, passed: &Passed) -> u64 {
        if passed.passage.has_rows() || matches!(self.source, Source::Joining) || self.due_at().is_some() {
            0
        } else {
            self.moved_at_ms.saturating_add(MOVE_EVERY_MS)
        }
    }

    /// The end of the verified batches, written or not.
    fn reached(&self) -> Option<StreamPoint> {
        self.planned().end()
    }

    /// Whether it has a position, and gets each new batch from the session.
    fn keeps_up(&self) -> bool {
        let is_live = self.state == SubscriptionState::Live && self.source.is_own();
        self.spec.is_fast() && self.boundary.revision().is_some() && is_live
    }
}

impl Engine {
    /// When [`Self::commit_passed`] next has something to write.
    pub(super) fn commits_passed_at(&self) -> Option<u64> {
        let (mut slowest, mut due_ms) = (None, None);
        for subscription in self.subscriptions.values() {
            let Some(passed) = &subscription.passed else { continue };
            let mut at_ms = subscription.may_write_at(passed);
            let is_awaited = subscription.is_caught_up() == Some(false) || !subscription.keeps_up();
            if !is_awaited && !passed.passage.has_rows() {
                at_ms = at_ms.max(self.passing.next_at_ms);
                // The same batch is on its way to the others.
                if *slowest.get_or_insert_with(|| self.slowest()) < subscription.reached() {
                    at_ms = at_ms.max(passed.since_ms.saturating_add(MOVE_EVERY_MS));
                }
            }
            due_ms = Some(at_ms.min(due_ms.unwrap_or(at_ms)));
        }
        due_ms
    }

    /// Once a passed position is due, writes all that may be written.
    pub(super) fn commit_passed(&mut self, now_ms: u64) {
        if self.commits_passed_at().is_none_or(|at_ms| at_ms > now_ms) {
            return;
        }
        let mut moves = alloc::vec::Vec::new();
        for (key, subscription) in self.subscriptions.iter_mut() {
            let may_write = subscription.passed.as_ref().is_some_and(|it| subscription.may_write_at(it) <= now_ms);
            if let Some(passed) = subscription.passed.take_if(|_| may_write) {
                moves.push((*key, passed.passage.into_admission(), passed.told));
            }
        }
        self.passing.next_at_ms = now_ms.saturating_add(MOVE_EVERY_MS);
        self.write_all(moves);
    }

    fn slowest(&self) -> Option<StreamPoint> {
        let peers = self.subscriptions.values().filter(|it| it.keeps_up() && !it.is_transient && !it.is_internal());
        peers.filter_map(Subscription::reached).min()
    }
}
