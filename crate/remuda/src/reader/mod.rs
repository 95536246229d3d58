//! The one reader of a subscription. Loops and lists use it, in the crate and in the npm package.
//!
//! 1. [`Reader::step`] goes as far as the stored items and the subscription's [`State`] allow. It waits for neither.
//! 2. Its [`Next`] says what the caller waits for. The caller holds the subscription open, and takes the next step.
//! 3. A [`Cursor`] is all that a reader remembers, so it can continue in another worker.
//!
//! A subscription's own items have the numbers from 1 on. The records from before its start have 0 and below.

mod backward;
mod end;
mod forward;
mod source;
mod start;

use std::cell::Cell;

use remuda_position::{Boundary, Store};
use remuda_wire::range::StreamPoint;
use remuda_wire::{object, Bytes32, Remedy};

pub use self::backward::{Earlier, Origin};
pub use self::forward::new_key_of;
pub use self::source::{Link, Progress, Source, State};
use crate::{ErrorKind, Failure, ReadItem};

/// The start of a subscription that reads after a position.
pub const NEAR_END: u32 = 16;

/// An item with its number.
pub type Numbered = (i64, ReadItem);

/// The items that a reader gives.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// Present if the subscription starts with the latest records. The reader then starts with the latest stored ones.
    pub last: Option<usize>,
    /// The position after which it starts. A position is unsigned, so the reader pages backwards until it meets it.
    pub after: Option<String>,
    /// Where it ends.
    pub through: Through,
    /// Whether a record waits for a data key that is newer than the device's.
    pub waits_for_keys: bool,
    /// Whether a record waits for its certificate, once the client has been connected.
    pub waits_for_authors: bool,
}

/// The end of a reader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Through {
    /// It follows the subscription.
    #[default]
    Never,
    /// After the records that the lane has at the reader's first connected step, by the provider's word.
    Now,
    /// With the record at this position, or before the first later one.
    Position(String),
    /// Before any record.
    Nothing,
}

object! {
    /// The place of a reader.
    #[derive(Default)]
    pub struct Cursor {
        /// The number of the last item that it has passed. `None` until it has found its start.
        after: Option<i64>,
        /// The number before the latest records, or that of the hole which it has left out.
        start: Option<i64>,
        /// The records that the stored latest ones lack, and that the provider may have.
        shortfall: u32,
        /// Whether the device has stored some of those.
        stores_earlier: bool,
        /// Whether the subscription had no position at first. Its latest records are then those at its head.
        is_new: Option<bool>,
        /// Until it has caught up, it continues after a hole. It fills the hole otherwise.
        may_leap: bool,
        /// The number and the id of its last record.
        latest_item: i64,
        latest_id: Option<Bytes32>,
        /// The [`State::life`] in which that record had this number.
        life: u32,
        was_connected: bool,
        /// It has waited in vain for the data keys before this generation.
        awaited_generation: u64,
        /// The lane's end, by the provider's word.
        lane_end: Option<StreamPoint>,
        /// The number of the last item that was stored when the subscription reached that end.
        last_item: Option<i64>,
        /// The number of the last stored item at its last look for the end.
        drained_item: Option<i64>,
        /// Whether stored items wait for that end. An order may erase them on the way.
        holds_back: Option<bool>,
        /// Whether it has passed its end. It then gives only erasure orders.
        has_ended: bool,
    }
}

/// The result of [`Reader::step`].
#[derive(Debug)]
pub struct Step {
    /// Oldest first.
    pub items: Vec<Numbered>,
    /// Whether a hole precedes them.
    pub has_leapt: bool,
    /// When to take the next step.
    pub next: Next,
}

/// When the next step can give more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// At once.
    Now,
    /// After the subscription has stored more. The reader has given all items.
    Drained,
    /// After the subscription's state or position has changed.
    Blocked,
    /// After a pause, because a request has failed.
    Retry,
    /// The history ends before [`Plan::after`]. Only a subscription from the start says whether later records are gone.
    FromStart,
    /// Never, because the reader has reached its end.
    End,
}

/// The reason why a step gives no items.
enum Stop {
    Until(Next),
    Failed(Failure),
}

impl<T: Into<Failure>> From<T> for Stop {
    fn from(failure: T) -> Self {
        Self::Failed(failure.into())
    }
}

/// How far a subscription is stored.
#[derive(Clone, Copy, Debug, Default)]
pub struct Extent {
    /// False until its first commit.
    pub has_position: bool,
    /// The number of its last item.
    pub last_item: i64,
    /// The point through which it is verified.
    pub end: StreamPoint,
}

/// One look at a subscription.
pub struct Reader<'a, S> {
    source: &'a S,
    plan: &'a Plan,
    /// It is taken before the store is read, so that the stored items are at least as new.
    pub state: State,
    extent: Cell<Option<Extent>>,
}

impl<'a, S: Source> Reader<'a, S> {
    /// Takes the subscription's state.
    pub fn new(source: &'a S, plan: &'a Plan) -> Self {
        Self { source, plan, state: source.state(), extent: Cell::default() }
    }

    /// Gives the next page of items, which may be empty.
    ///
    /// # Errors
    /// `client/items-gone`, `client/items-pruned`, a `store/…`, or a failure of a request that no retry can cure.
    /// The caller reports the subscription's own failure, once a step has given no items.
    pub async fn step(&self, cursor: &mut Cursor) -> Result<Step, Failure> {
        match self.advance(cursor).await {
            Ok(step) => Ok(step),
            Err(Stop::Until(next)) => Ok(Step { items: Vec::new(), has_leapt: false, next }),
            Err(Stop::Failed(failure)) => Err(failure),
        }
    }

    async fn advance(&self, cursor: &mut Cursor) -> Result<Step, Stop> {
        cursor.was_connected |= self.state.link == Link::Open;
        self.check_numbers(cursor).await?;
        let had_ended = cursor.has_ended;
        if !had_ended {
            self.look_for_end(cursor).await?;
        }
        let (mut items, has_leapt) = match cursor.after {
            Some(_) if self.has_passed_extent(cursor) => (Vec::new(), false),
            Some(after) => self.read_on(after, cursor).await?,
            None => (self.begin(cursor).await?, false),
        };
        let has_read = !items.is_empty();
        let delay = self.hold_back_unready(&mut items, cursor).await?;
        self.pass(&mut items, cursor);
        let is_drained = self.plan.through == Through::Never && self.has_passed_extent(cursor);
        let next = match delay {
            _ if cursor.has_ended && !had_ended => Next::End,
            Some(next) => next,
            None if (has_read || has_leapt) && !is_drained => Next::Now,
            None if had_ended => Next::Drained,
            None => self.end_if_passed(cursor).await?,
        };
        cursor.has_ended |= next == Next::End;
        Ok(Step { items, has_leapt, next })
    }

    /// It is read once. A caller that has asked for the next change before this look misses no later commit.
    ///
    /// # Errors
    /// A `store/…`.
    pub async fn extent(&self) -> Result<Extent, Failure> {
        let extent = match self.extent.get() {
            Some(extent) => extent,
            None => self.read_extent().await?,
        };
        self.extent.set(Some(extent));
        Ok(extent)
    }

    async fn read_extent(&self) -> Result<Extent, Failure> {
        let key = self.source.key();
        let Some(stored) = self.source.client().store.load(key).await? else { return Ok(Extent::default()) };
        let boundary = Boundary::stored(key, stored);
        let end = boundary.end().unwrap_or_default();
        Ok(Extent { has_position: true, last_item: boundary.last_item().cast_signed(), end })
    }

    /// Whether this look knows without another read that no item follows the cursor.
    fn has_passed_extent(&self, cursor: &Cursor) -> bool {
        self.extent.get().is_some_and(|extent| cursor.after >= Some(extent.last_item))
    }

    /// Like an iterator, a reader waits through an outage.
    fn retry_later(&self, failure: Failure) -> Stop {
        if !may_pass(&failure) || self.source.state().failure.is_some() {
            return Stop::Failed(failure);
        }
        self.source.report(failure);
        Stop::Until(Next::Retry)
    }
}

/// Whether the same read may succeed later.
pub fn may_pass(failure: &Failure) -> bool {
    failure.remedy == Remedy::Retry || matches!(failure.kind(), ErrorKind::Offline | ErrorKind::OutcomeUnknown)
}

fn items_gone() -> Failure {
    let meaning =
        "`after` is beyond the stored items, perhaps because the database was cleared. Iterate without `after`.";
    Failure::new("client/items-gone", Remedy::Surface, meaning)
}
