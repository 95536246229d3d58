//! Which entries of one lane may be in flight together.
//!
//! A provider may refuse one append, for instance for its rate, and take the next (CIP-39 §10). A request cannot depend
//! on an earlier one. Order therefore needs one append at a time, and only unordered appends share a window.

use remuda_position::outbox::{AppendOrder, OutboxState};

use super::entry::Entry;

/// Fewer than [`super::MAX_IN_FLIGHT`], so that one busy lane leaves room for others.
pub(super) const MAX_ENTRIES: usize = 96;
/// Bounds what a refusal or a cut makes the client upload again.
const MAX_BYTES: usize = 512 * 1024;

#[derive(Default)]
pub(super) struct Window {
    entries: usize,
    bytes: usize,
    is_closed: bool,
}

impl Window {
    /// Call it for each entry of the lane that is not acknowledged, oldest first. The oldest always fits.
    pub fn admits(&mut self, entry: &Entry, is_long_poll: bool) -> bool {
        self.entries += 1;
        self.bytes += entry.request.payload.len();
        self.is_closed |= is_long_poll
            || entry.order == AppendOrder::Ordered
            || matches!(entry.state, OutboxState::Void(_))
            || self.entries > MAX_ENTRIES
            || self.bytes > MAX_BYTES;
        self.entries == 1 || !self.is_closed
    }
}
