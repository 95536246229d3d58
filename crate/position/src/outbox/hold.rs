//! The rules for held entries. A held entry has its number and its place in its lane, but no sender reads it yet.
//!
//! ```text
//! an unconfirmed page appends ─▶ Unconfirmed ─▶ SetAside ─┐
//!                                     └───────────────────┼─ release ─▶ Behind ─▶ an ordinary entry
//! a successor takes over ──────▶ Moved or Uncertain ──────┘
//! ```

use alloc::vec::Vec;

use remuda_wire::codec::VersionOne;
use remuda_wire::companion::belongs_to;
use remuda_wire::request::AppendRequest;
use remuda_wire::{object, union, Bytes, Bytes32, List, Text};

use super::rows::Address;
use super::{AppendOrder, OutboxEntry, OutboxState};

/// The code of an entry that its author has taken back.
pub(super) const WITHDRAWN: &str = "outbox/withdrawn";
/// The starts of the codes with which a replaced stream refuses every append.
const STREAM_FAILURES: [&str; 3] = ["provider/stream-", "provider/authorization-", "provider/encryption-"];

/// Names one page load.
pub type PageId = Text<64>;

union! {
    /// Why an entry is held.
    #[non_exhaustive]
    pub enum Hold: u8 {
        /// It waits only for the earlier held entries of its lane. An unordered entry does not.
        Behind = 1,
        /// Its page did not know who was signed in. It has no author's signature yet.
        Unconfirmed(page: PageId) = 2,
        /// The user has not claimed it. It blocks nothing.
        SetAside(page: PageId) = 3,
        /// It was made for an earlier stream or by an earlier key, and needs a new signature and seal.
        Moved = 4,
        /// As `Moved`, but the earlier stream may have stored it. The successor then has a copy.
        Uncertain = 5,
    }
}

object! {
    /// The stored form of a held entry.
    pub struct HeldEntry {
        hold: Hold,
        entry: OutboxEntry,
    }
}

/// What a tab does with a held entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// It stays held. Only an entry of an earlier stream takes the decision's request.
    Keep,
    /// It is the user's own.
    Release,
    /// It waits for the user's claim.
    SetAside,
    /// It is deleted.
    Discard,
}

/// A decision about one entry. Several tabs may decide at once, so a late or repeated decision changes nothing.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Decision {
    /// The entry.
    pub number: u64,
    /// The entry's message id. The decision does not apply to an entry with another.
    pub message_id: Bytes32,
    /// What happens to it.
    pub action: Action,
    /// The same message, sealed for the outbox's stream. A release needs this or an `outcome`.
    pub request: Option<AppendRequest>,
    /// Ends the entry as failed or durable.
    pub outcome: Option<OutboxState>,
}

impl Decision {
    /// A decision without a request or an outcome.
    pub const fn new(number: u64, message_id: Bytes32, action: Action) -> Self {
        Self { number, message_id, action, request: None, outcome: None }
    }
}

impl HeldEntry {
    /// The entry as a successor stream takes it over. `None` if it is durable or withdrawn.
    pub(super) fn moved(hold: Option<Hold>, mut entry: OutboxEntry) -> Option<Self> {
        let is_uncertain = match &entry.state {
            OutboxState::Durable(_) => return None,
            OutboxState::Failed(failure) if &*failure.code == WITHDRAWN => return None,
            OutboxState::Failed(failure) => STREAM_FAILURES.iter().any(|start| failure.code.starts_with(start)),
            OutboxState::Queued => false,
            OutboxState::Sent | OutboxState::Provisional(_) | OutboxState::Void(_) => true,
        };
        entry.after = None;
        if is_uncertain {
            entry.state = OutboxState::Queued;
            return Some(Self { hold: Hold::Uncertain, entry });
        }
        let hold = hold.filter(|hold| *hold != Hold::Behind).unwrap_or(Hold::Moved);
        Some(Self { hold, entry })
    }

    /// Applies a decision other than a discard, in the outbox of `stream_id`. Returns whether the entry has changed.
    pub(super) fn apply(&mut self, decision: Decision, stream_id: Bytes32) -> bool {
        // The deciding tab's stream may have been replaced meanwhile.
        let is_outdated = decision.request.as_ref().is_some_and(|request| request.stream_id != stream_id);
        if is_outdated || self.hold == Hold::Behind {
            return false;
        }
        let is_complete = decision.request.is_some() || decision.outcome.is_some();
        match (decision.action, &self.hold) {
            (Action::Release, _) if is_complete => self.hold = Hold::Behind,
            (Action::SetAside, Hold::Unconfirmed(page)) => self.hold = Hold::SetAside(page.clone()),
            _ if is_complete && self.entry.request.stream_id != stream_id => {}
            _ => return false,
        }
        if let Some(request) = decision.request {
            self.entry.request = request;
        }
        if let Some(outcome) = decision.outcome.filter(|_| !self.entry.state.is_ended()) {
            self.end(outcome);
        }
        true
    }

    fn end(&mut self, outcome: OutboxState) {
        if matches!(outcome, OutboxState::Durable(_)) {
            self.entry.request.payload = Bytes::default();
            // The owner has placed the copy, so its place says nothing about the provider's order.
            self.entry.order = AppendOrder::Unordered;
        }
        self.entry.state = outcome;
    }
}

object! {
    /// A summary of held entries, so that an append need not read them.
    pub struct Barriers {
        entries: u64,
        /// The entries that have not ended and are not set aside.
        waiting: u64,
        /// The lanes of those entries.
        lanes: List<Bytes32, 4_096>,
        /// An entry of an earlier stream has no lane here yet, or `lanes` is full.
        blocks_all: bool,
    }
}

impl Barriers {
    /// No entry is held.
    pub(super) const NONE: Self = Self { entries: 0, waiting: 0, lanes: List::EMPTY, blocks_all: false };

    /// A change waits for the messages of its lane, because it may name one of them.
    fn blocks(&self, lane_id: &Bytes32) -> bool {
        self.blocks_all || self.lanes.iter().any(|held| belongs_to(lane_id, held))
    }

    /// Takes the entries of the outbox of `stream_id`, oldest first. Returns whether this one stays held.
    pub(super) fn holds(&mut self, held: &HeldEntry, stream_id: Bytes32) -> bool {
        let OutboxEntry { state, request, order, .. } = &held.entry;
        let needs_order = *order == AppendOrder::Ordered && !state.is_ended();
        if held.hold == Hold::Behind && !(needs_order && self.blocks(&request.lane_id)) {
            return false;
        }
        self.entries += 1;
        if state.is_ended() || matches!(held.hold, Hold::SetAside(_)) {
            return true;
        }
        self.waiting += 1;
        if !self.blocks(&request.lane_id) {
            self.blocks_all = request.stream_id != stream_id || self.lanes.push(request.lane_id).is_err();
        }
        true
    }
}

object! {
    /// The head of an outbox's held entries.
    pub struct Holds {
        version: VersionOne,
        barriers: Barriers,
        /// Counts the transactions that have made held entries ordinary.
        releases: u64,
        /// Entries through this number may have overtaken an entry that was set aside.
        overtaken_through: u64,
        /// The outbox that has taken this one over. Later appends go there.
        successor: Option<Address>,
    }
}

impl Default for Holds {
    fn default() -> Self {
        Self { version: VersionOne, barriers: Barriers::NONE, releases: 0, overtaken_through: 0, successor: None }
    }
}

/// The result of a transaction with decisions.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Decided {
    /// Whether any entry has changed.
    pub has_changed: bool,
    /// The entries that a sender can now read.
    pub released: Vec<OutboxEntry>,
    /// The entries that were deleted.
    pub discarded: Vec<OutboxEntry>,
}
