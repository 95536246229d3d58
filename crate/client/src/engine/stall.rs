//! Reporting a provider that sends records but withholds their checkpoint.

use alloc::vec::Vec;

use remuda_position::PositionKey;

use super::Engine;
use crate::event::Event;
use crate::failure::Failure;

/// How much longer than the stream's batch interval a checkpoint may take.
const MARGIN_MS: u64 = 5_000;

impl Engine {
    /// When each subscription with unproven records counts as stalled. The checkpoint may be among unapplied frames, so those go first.
    pub(super) fn stall_deadlines(&self) -> impl Iterator<Item = (PositionKey, u64)> + '_ {
        let batch_ms = self.stream().map_or(0, |stream| u64::from(stream.config.fast_batch_max_ms));
        let watched = self.subscriptions.iter().filter(|(_, it)| !it.is_stalled && self.work.is_empty());
        watched.filter_map(move |(key, it)| Some((*key, it.unproven_since_ms?.saturating_add(batch_ms + MARGIN_MS))))
    }

    /// The subscription stays open. Its next checkpoint ends the stall.
    pub(super) fn report_stalls(&mut self, now_ms: u64) {
        let due: Vec<_> = self.stall_deadlines().filter(|(_, at_ms)| *at_ms <= now_ms).collect();
        for (key, _) in due {
            for key in self.members_of(key).into_iter().chain([key]) {
                if let Some(subscription) = self.subscriptions.get_mut(&key) {
                    subscription.is_stalled = true;
                    subscription.failure = Some((Failure::stalled(), now_ms));
                }
            }
            self.fail(Some(key), Failure::stalled());
            self.tell(Event::StatusChanged);
        }
    }
}
