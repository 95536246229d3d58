//! New appends that can be sent at once. They are stored as sent, which saves the commit that would mark them.
//!
//! ```text
//! cleared ─▶ stored as Sent ─▶ noted ─▶ read ─▶ checked as a queued entry ─▶ submitted
//!                                                       └─ cannot go now ─▶ Queued is written
//! ```
//! A clearance is only a forecast. After a crash, a cleared entry has an unknown outcome, as any entry that was marked.

use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::OutboxState;
use remuda_position::{CheckpointEnd, Fence};

use super::index::InLane;
use super::window::{MAX_BYTES, MAX_ENTRIES};
use super::Outbox;

/// Lets the first appends of a group be stored as sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Clearance {
    /// How many appends it covers. At least one.
    pub count: usize,
    /// The transaction must find this fence. Another owner would take the appends for lost.
    pub fence: Fence,
    /// A checkpoint before their records.
    pub after: Option<CheckpointEnd>,
}

impl Outbox {
    /// Clears the first of `appends` that fit into the window of one lane, behind nothing that waits.
    pub(crate) fn clear(
        &self,
        appends: &[NewEntry],
        is_verified: bool,
        fence: Fence,
        now_ms: u64,
    ) -> Option<Clearance> {
        let NewEntry { request, order, .. } = appends.first()?;
        let lane_id = request.lane_id;
        let is_blocked = self.not_before_ms > now_ms
            || self.new_lanes.contains(&lane_id)
            || self.first_open_message(&lane_id) < u64::MAX;
        let (mut depth, mut flying, mut bytes) = (MAX_ENTRIES, self.cleared.len(), 0);
        if let Some(lane) = self.entries.lane(&lane_id) {
            let has_waiting = lane.first(InLane::Waiting).or(lane.first(InLane::LeftBehind)).is_some();
            let has_other_order = self.entries.get(lane.oldest()).is_some_and(|it| it.order != *order);
            if has_waiting || has_other_order || self.is_stalled(lane, now_ms) {
                return None;
            }
            depth = lane.depth();
            flying += lane.set(InLane::Flying).len();
            bytes = lane.flying_bytes;
        }
        if !self.sharing.covers(*order, is_verified) {
            depth = 1;
        }
        let mut count = 0;
        for append in appends.iter().take(depth.saturating_sub(flying).min(self.room())) {
            bytes += append.request.payload.len();
            let fits = bytes <= MAX_BYTES || flying + count == 0;
            if !fits || append.request.lane_id != lane_id || append.order != *order {
                break;
            }
            count += 1;
        }
        (count > 0 && !is_blocked).then_some(Clearance { count, fence, after: self.checkpoint })
    }

    /// These entries were stored as sent under a clearance. One that was read already keeps its unknown outcome.
    pub(crate) fn note_cleared(&mut self, numbers: &[u64]) {
        self.cleared.extend(numbers.iter().filter(|number| **number > self.last_number));
    }

    /// Whether an entry that is being read was cleared, and so never sent.
    pub(super) fn take_cleared(&mut self, number: u64, state: &OutboxState) -> bool {
        let was_cleared = self.cleared.contains(&number);
        self.cleared.retain(|other| *other > number);
        was_cleared && *state == OutboxState::Sent
    }
}
