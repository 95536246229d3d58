//! The state of one subscription's range reads.

use alloc::rc::Rc;

use remuda_position::StreamPoint;
use remuda_verify::coverage::EmptySpan;
use remuda_verify::standard::StandardState;
use remuda_verify::summary::VerifiedSummary;
use remuda_wire::audit::HeldObject;
use remuda_wire::range::MAX_PAGE_BYTES;
use remuda_wire::Bytes32;

/// The first page is small, so that a slow link stores progress early.
const FIRST_PAGE_BYTES: u32 = 256 << 10;
/// The first page of a reader that may want only one batch.
const SMALLEST_PAGE_BYTES: u32 = 512;
/// Pages grow while they arrive within this time, and shrink when they take four times as long.
const QUICK_PAGE_MS: u64 = 1_000;
/// How often one position may start a catch-up in one session. More would be a provider that contradicts itself.
const MAX_ROUNDS: u8 = 3;

/// Why the subscription reads ranges when it opens next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Reason {
    /// Only if its start or its position needs it.
    #[default]
    None,
    /// It is far behind.
    Speed,
    /// The CIP-39 transport cannot serve its position.
    Position,
    /// An optional read has failed, so the CIP-39 transport comes first.
    Skipped,
    /// It leaves out the records before its latest ones.
    Leap,
}

/// Whether a subscription may leave out the records that it has missed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Leap {
    #[default]
    Unasked,
    Allowed,
    Refused,
}

/// The one read that a subscription may make before the first session is open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Early {
    #[default]
    Untried,
    Reading,
    Over,
}

/// The head that a subscription has to reach.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Target {
    /// It is not known yet.
    #[default]
    Pending,
    /// The provider has no range reads.
    Unknown,
    /// The provider's claim, made after the subscription opened.
    At(StreamPoint),
}

/// A part of a page that is not a frame.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "the work queue boxes every step")]
pub(crate) enum RangeStep {
    /// Request the page at this point. It precedes a page's frames, so at most two pages are in memory.
    Next(StreamPoint),
    /// Start the position at this object. A standard subscription of several lanes may know where each lane ends.
    Head(HeldObject, Option<StandardState>),
    /// Continue at this point. The page's summary is missing if it has failed its check.
    Jump(Option<Rc<VerifiedSummary>>, StreamPoint),
    /// Continue after batches that the summary proves empty.
    Pass(EmptySpan),
    /// The range has reached this head. Join the live stream.
    Join(StreamPoint),
    /// End the range, and read the latest records instead.
    Leap,
}

/// Range reads of one subscription.
#[derive(Debug, Default)]
pub(crate) struct CatchUp {
    pub reason: Reason,
    pub early: Early,
    pub leap: Leap,
    /// The size of the first page after its position, if that page decides about a leap.
    pub first_resumed_bytes: Option<u32>,
    /// Whether its frames come from pages. The provider's session does not know it then.
    pub is_reading: bool,
    /// Whether its last page has arrived.
    pub is_ending: bool,
    /// Whether the next page must start with the genesis transition.
    pub expects_genesis: bool,
    /// Whether the page in flight may jump.
    pub may_skip: bool,
    /// Whether a jump has failed. It then reads every batch until it is live.
    pub reads_whole: bool,
    /// Whether the page in flight must hold its predecessors.
    pub wants_predecessors: bool,
    /// Whether it must hold the last earlier receipt of each lane.
    pub wants_tails: bool,
    /// The point that the page in flight was asked from.
    pub asked_from: Option<StreamPoint>,
    /// The session and the head at which the last range ended.
    pub joined: Option<(u64, StreamPoint)>,
    /// The digest that the last range of a fast stream ended with. Transitions alone do not begin a position.
    pub joined_tail: Option<Bytes32>,
    /// Whether it opened at the live head because no cursor names its position. A batch may have slipped in between.
    pub lacks_cursor: bool,
    /// The latest point of the stream that the client had heard of when it asked for the page in flight.
    pub heard_head: StreamPoint,
    /// Whether it reads a second time before it joins the feed of a standard stream.
    pub is_repeated: bool,
    pub target: Target,
    pub probe_at_ms: Option<u64>,
    /// Failed requests in a row.
    pub failures: u32,
    rounds: (u64, Option<StreamPoint>, u8),
    page_bytes: u32,
    asked_at_ms: u64,
}

impl CatchUp {
    /// The subscription left its session or its range.
    pub fn detach(&mut self) {
        (self.is_reading, self.lacks_cursor, self.target, self.probe_at_ms) = (false, false, Target::Pending, None);
        self.is_ending = false;
        if self.early == Early::Reading {
            self.early = Early::Over;
        }
    }

    /// Counts a catch-up from `position`. False when there were too many.
    pub fn begin_round(&mut self, session: u64, position: Option<StreamPoint>) -> bool {
        let (last_session, last_position, count) = self.rounds;
        let count = if (last_session, last_position) == (session, position) { count.saturating_add(1) } else { 1 };
        self.rounds = (session, position, count);
        count <= MAX_ROUNDS
    }

    /// Notes a request, and returns its `max_bytes`.
    pub fn ask(&mut self, from: Option<StreamPoint>, now_ms: u64) -> u32 {
        (self.asked_from, self.asked_at_ms) = (from, now_ms);
        if let Some(bytes) = self.first_resumed_bytes.take().filter(|_| from.is_some() && self.leap == Leap::Allowed) {
            self.page_bytes = bytes;
        } else if from.is_none() {
            self.page_bytes = self.page_bytes.max(FIRST_PAGE_BYTES);
        }
        self.page_bytes = if self.page_bytes == 0 { FIRST_PAGE_BYTES } else { self.page_bytes.min(MAX_PAGE_BYTES) };
        self.page_bytes
    }

    /// Lets the pages grow again from a single batch.
    pub const fn start_small(&mut self) {
        self.page_bytes = SMALLEST_PAGE_BYTES;
    }

    /// Notes that the page has arrived.
    pub const fn arrived(&mut self, now_ms: u64) {
        let took_ms = now_ms.saturating_sub(self.asked_at_ms);
        if took_ms < QUICK_PAGE_MS || self.page_bytes < FIRST_PAGE_BYTES {
            self.page_bytes = self.page_bytes.saturating_mul(4);
        } else if took_ms > 4 * QUICK_PAGE_MS && self.page_bytes >= 4 * FIRST_PAGE_BYTES {
            self.page_bytes /= 4;
        }
    }
}
