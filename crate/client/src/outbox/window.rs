//! Which entries of one lane may be in flight together.
//!
//! A provider may refuse one append, for instance for its rate, and take the next (CIP-39 §10). Order therefore needs one
//! append at a time, unless the session offers pipelining (`spec/PIPELINING.md`). A window never mixes the two orders.

use remuda_position::outbox::{AppendOrder, OutboxState};

use super::entry::Entry;
use super::index::{Entries, InLane, Lane};

/// Fewer than [`super::MAX_IN_FLIGHT`], so that one busy lane leaves room for others.
pub(super) const MAX_ENTRIES: usize = 96;
/// Bounds what a refusal or a cut makes the client upload again.
pub(super) const MAX_BYTES: usize = 512 * 1024;

/// Which appends of a lane share a window in the current session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sharing {
    /// Long-poll without pipelining carries one request at a time, so a window there would only delay other requests.
    None,
    #[default]
    Unordered,
    /// Also ordered ones, on lanes that a subscription verifies. On other lanes of a fast stream, a cut would repeat the whole window.
    Verified,
    /// Also ordered ones. A standard stream recognises their retries.
    All,
}

impl Sharing {
    /// Whether appends of this order share a window. `is_verified` says that a subscription verifies their lane.
    pub(super) fn covers(self, order: AppendOrder, is_verified: bool) -> bool {
        self >= match order {
            AppendOrder::Unordered => Self::Unordered,
            AppendOrder::Ordered if is_verified => Self::Verified,
            AppendOrder::Ordered => Self::All,
        }
    }
}

pub(super) struct Window {
    /// The order of the entries that may join, if any may.
    order: Option<AppendOrder>,
    oldest: u64,
    /// Only later entries may join.
    after: u64,
    room: usize,
    bytes: usize,
}

impl Window {
    pub fn new(entries: &Entries, lane: &Lane, sharing: Sharing, is_verified: bool) -> Self {
        let (oldest, flying) = (lane.oldest(), lane.set(InLane::Flying));
        let newest = flying.last().and_then(|number| entries.get(*number));
        let order = entries.get(oldest).map(|entry| entry.order).filter(|order| {
            // An answer can await its check after its session has ended. A later session knows nothing of that append.
            let is_current = |it: &Entry| it.sent_in.is_some_and(|(session, _)| session == entries.session());
            let can_follow = |it: &Entry| *order == AppendOrder::Unordered || !it.is_doomed && is_current(it);
            sharing.covers(*order, is_verified) && newest.is_none_or(|it| it.order == *order && can_follow(it))
        });
        let (after, size) = match order {
            Some(AppendOrder::Ordered) => (flying.last().copied().unwrap_or(0), lane.depth()),
            _ => (0, MAX_ENTRIES),
        };
        Self { order, oldest, after, room: size.saturating_sub(flying.len()), bytes: lane.flying_bytes }
    }

    /// Call it for each waiting entry of the lane, oldest first, until it returns false. The oldest fits unless it is void.
    pub fn admits(&mut self, number: u64, entry: &Entry) -> bool {
        self.bytes += entry.request.payload.len();
        let fits = self.order == Some(entry.order) && number > self.after && self.room > 0 && self.bytes <= MAX_BYTES;
        self.room = self.room.saturating_sub(1);
        (fits || number == self.oldest) && !matches!(entry.state, OutboxState::Void(_))
    }
}
