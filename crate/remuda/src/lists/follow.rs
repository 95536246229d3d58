//! Keeps the list of one lane current: reads the lane forwards and backwards, and follows the outbox.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, try_join};
use remuda_web::network::Pause;
use remuda_wire::range::{StreamPoint, MAX_LAST_RECORDS};

use super::list::{End, List, Signer};
use super::own::{Listener, OwnChange};
use super::{Host, Lane, Offer, Parsed, Signal, Use};
use crate::reader::{
    may_pass, new_key_of, Cursor, Earlier, Link, Next, Numbered, Origin, Plan, Progress, Reader, Source, Step, Through,
};
use crate::turns::Turns;
use crate::{Failure, Start};

/// How far a list has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    #[default]
    Opening,
    /// It has the stored messages, if the device has any.
    Stored,
    /// It has the lane's last message. It may still load earlier ones.
    AtEnd,
    CaughtUp,
}

/// The messages with which a list opens.
#[derive(Clone, Debug)]
pub struct Opening {
    pub start: Start,
    pub plan: Plan,
    /// Its reader's first place. Without [`Cursor::after`] and [`Plan::last`], it asks [`Host::carry`].
    pub cursor: Cursor,
    /// Whether the application has passed an item number. Earlier messages are then added only after that.
    pub starts_at_item: bool,
    /// The [`Follower::restart_mark`] of the list that this one replaces.
    pub former_start: Option<String>,
}

impl Opening {
    pub fn new(start: Start) -> Self {
        let last = match start {
            Start::Last(count) => usize::try_from(count).ok(),
            _ => None,
        };
        let cursor = Cursor { after: last.is_none().then_some(0), ..Cursor::default() };
        let plan = Plan { last, waits_for_keys: true, ..Plan::default() };
        Self { start, plan, cursor, starts_at_item: false, former_start: None }
    }

    /// The number of latest messages that the list keeps filled.
    pub(super) fn latest(&self) -> usize {
        let Plan { last, after, through, .. } = &self.plan;
        last.filter(|_| after.is_none() && *through == Through::Never).unwrap_or(0)
    }
}

pub struct Follower<H: Host> {
    pub(super) host: Rc<H>,
    pub(super) lane: Lane,
    pub(super) opening: Opening,
    source: RefCell<Rc<H::Source>>,
    pub list: RefCell<List<H::Data>>,
    /// Earlier messages precede the item with this number. `None` until the reader has found its start.
    pub(super) front: Cell<Option<i64>>,
    /// No earlier message has this number or a lower one.
    floor: Cell<Option<i64>>,
    /// False once it starts with the oldest retained message.
    pub has_earlier: Cell<bool>,
    pub stage: Cell<Stage>,
    /// Whether the device had stored items of the subscription when the list opened.
    pub was_stored: Cell<bool>,
    /// Whether its reader has started with all records of the lane.
    pub(super) is_filled: Cell<bool>,
    /// Whether it may have a message whose certificate the device lacked.
    pub(super) has_unchecked: Cell<bool>,
    /// Whether it has skipped a record whose key may still arrive.
    pub(super) awaits_key: Cell<bool>,
    /// Whether its reader has passed [`Plan::through`].
    pub has_ended: Cell<bool>,
    /// Cleared once the user looks at earlier messages.
    may_leap: Cell<bool>,
    /// It keeps at most this many messages.
    pub(super) limit: Cell<usize>,
    /// Whether it has dropped its oldest messages.
    pub has_dropped: Cell<bool>,
    /// The position that it must still reach back to.
    pub(super) former_start: RefCell<Option<String>>,
    /// Where a reader from [`Start::Now`] began, while it has no message.
    pub(super) empty_start: RefCell<Option<String>>,
    /// Loads of earlier messages take turns. The list drops none during them, so that it has no hole.
    paging: Turns,
    loads: Cell<usize>,
    taking_own: Turns,
    pub(super) signal: Rc<Signal>,
}

impl<H: Host> Follower<H> {
    pub fn new(host: &Rc<H>, lane: Lane, opening: Opening, purpose: Use, signal: &Rc<Signal>) -> Result<Self, Failure> {
        Ok(Self {
            source: RefCell::new(Rc::new(host.subscribe(lane, opening.start, purpose)?)),
            host: Rc::clone(host),
            lane,
            list: RefCell::default(),
            front: Cell::default(),
            floor: Cell::default(),
            has_earlier: Cell::new(opening.plan.after.is_none()),
            stage: Cell::default(),
            was_stored: Cell::default(),
            is_filled: Cell::default(),
            has_unchecked: Cell::default(),
            awaits_key: Cell::default(),
            has_ended: Cell::default(),
            may_leap: Cell::new(purpose == Use::Latest),
            limit: Cell::new(usize::MAX),
            has_dropped: Cell::default(),
            former_start: RefCell::new(opening.former_start.clone()),
            empty_start: RefCell::default(),
            opening,
            paging: Turns::default(),
            loads: Cell::default(),
            taking_own: Turns::default(),
            signal: Rc::clone(signal),
        })
    }

    pub fn source(&self) -> Rc<H::Source> {
        Rc::clone(&self.source.borrow())
    }

    /// The number of messages that were read from the lane.
    pub fn count(&self) -> usize {
        self.list.borrow().read.len()
    }

    pub fn is_caught_up(&self) -> bool {
        self.stage.get() == Stage::CaughtUp
    }

    /// Whether the lane may have unread records after this place.
    pub fn lacks_after(&self, place: StreamPoint) -> bool {
        let first = self.list.borrow().first_place;
        self.has_earlier.get() && first.map_or(self.is_caught_up(), |first| first > place)
    }

    /// Runs until the subscription or the connection ends.
    pub async fn run(&self) -> Result<(), Failure> {
        try_join(self.read_lane(), self.keep_up()).await.map(drop)
    }

    async fn read_lane(&self) -> Result<(), Failure> {
        let (mut plan, mut cursor) = (self.opening.plan.clone(), self.opening.cursor.clone());
        // The last item that was stored when the subscription had caught up.
        let mut target = None;
        let mut failures = 0;
        loop {
            let source = self.source();
            let is_searching = cursor.after.is_none() && plan.last.is_none();
            let changed = source.changed(is_searching || plan.through != Through::Never && !cursor.has_ended);
            let reader = Reader::new(&*source, &plan);
            let is_caught_up = reader.state.progress == Progress::CaughtUp && reader.state.failure.is_none();
            if self.stage.get() == Stage::Opening || is_caught_up && target.is_none() {
                let last_item = reader.extent().await?.last_item;
                self.was_stored.update(|it| it || last_item > 0 && self.stage.get() == Stage::Opening);
                target = is_caught_up.then_some(last_item);
            }
            if is_searching {
                cursor.after = self.host.carry(None).await?;
            }
            cursor.may_leap = self.may_leap.get() && self.stage.get() < Stage::AtEnd;
            let start = cursor.after;
            let step = reader.step(&mut cursor).await?;
            let next = step.next;
            self.take(step, start, &cursor).await?;
            let has_target = target.is_some() && (next == Next::Drained || cursor.after >= target);
            if next == Next::End || is_caught_up && has_target && plan.through != Through::Now {
                self.reach(Stage::AtEnd);
            } else if next != Next::Now {
                self.reach(Stage::Stored);
            }
            failures = if next == Next::Retry { failures + 1 } else { 0 };
            match next {
                Next::Now => {}
                Next::End => self.has_ended.set(true),
                Next::FromStart => {
                    self.source.replace(Rc::new(self.host.subscribe(self.lane, Start::First, Use::All)?));
                    (plan.last, cursor, target) = (None, Cursor::default(), None);
                    cursor.after = (!self.host.is_carried()).then_some(0);
                }
                Next::Drained | Next::Blocked | Next::Retry => {
                    reader.state.failure.map_or(Ok(()), Err)?;
                    if next == Next::Retry || is_searching && cursor.after.is_none() {
                        select(changed, pin!(Pause::new(retry_ms(failures)).wait())).await;
                    } else {
                        changed.await;
                    }
                    // A list that has ended is complete once the connection is lost.
                    if self.has_ended.get() {
                        self.signal.raise();
                    }
                }
            }
        }
    }

    pub(super) fn reach(&self, stage: Stage) {
        if stage > self.stage.get() {
            self.stage.set(stage);
            self.signal.raise();
        }
    }

    /// Adds the items of a step, which has continued after the number `start`.
    async fn take(
        &self,
        Step { items, has_leapt, .. }: Step,
        start: Option<i64>,
        cursor: &Cursor,
    ) -> Result<(), Failure> {
        let is_first = self.front.get().is_none() && cursor.after.is_some();
        if is_first && start.is_none() && self.lane == Lane::Messages && self.host.is_carried() {
            self.host.carry(cursor.start).await?;
        }
        if has_leapt {
            self.list.borrow_mut().leap();
            self.has_earlier.set(true);
            self.has_dropped.set(true);
        }
        if is_first || has_leapt {
            let start = if has_leapt { cursor.start } else { start.or(cursor.start) };
            self.front.set(start.map(|start| start + 1));
        }
        if is_first && self.opening.starts_at_item {
            self.floor.set(start);
        }
        if !items.is_empty() {
            let parsed = self.parse(&items).await?;
            let mut list = self.list.borrow_mut();
            items.iter().zip(parsed).for_each(|(item, parsed)| list.add(item, parsed, End::Newest));
            list.drop_passed();
        }
        if is_first && start.is_none() {
            self.add_stored_start(cursor, items.len()).await?;
        }
        if has_leapt || !items.is_empty() {
            self.trim();
        }
        Ok(())
    }

    pub(super) async fn parse(&self, items: &[Numbered]) -> Result<Vec<Parsed<H::Data>>, Failure> {
        if items.is_empty() {
            return Ok(Vec::new());
        }
        let parsed = self.host.parse(self.lane, Offer::Items(items)).await?;
        self.has_unchecked.update(|it| it || items.iter().any(|(_, item)| item.is_unchecked()));
        let source = self.source();
        self.awaits_key.update(|it| it || items.iter().any(|(_, item)| new_key_of(source.client(), item).is_some()));
        Ok(parsed)
    }

    /// Keeps only the latest `limit` messages from now on.
    pub fn set_limit(&self, limit: usize) {
        self.limit.set(limit);
        self.trim();
    }

    pub(super) fn trim(&self) {
        if self.loads.get() == 0 {
            self.drop_oldest(self.count().saturating_sub(self.limit.get()));
        }
        self.signal.raise();
    }

    pub(super) fn drop_oldest(&self, count: usize) {
        let Some(front) = self.list.borrow_mut().drop_oldest(count) else { return };
        self.front.set(Some(front));
        self.has_earlier.set(true);
        self.has_dropped.set(true);
    }

    /// The application's call. The reader then gets every later record, because the user looks at the earlier ones.
    pub async fn load_earlier(&self, count: usize) -> Result<usize, Failure> {
        self.may_leap.set(false);
        self.limit.set(usize::MAX);
        self.add_earlier(count, Origin::Provider).await
    }

    /// Adds up to `count` messages before the oldest, and returns their number.
    pub(super) async fn add_earlier(&self, count: usize, origin: Origin) -> Result<usize, Failure> {
        let _load = Load::new(&self.loads);
        let _turn = self.paging.take().await;
        let (mut added, mut least) = (0, 0);
        while added < count && self.has_earlier.get() {
            let source = self.source();
            let changed = select(source.changed(false), self.signal.next());
            let asked = self.front.get();
            let wanted = (count - added).max(least);
            let reader = Reader::new(&*source, &self.opening.plan);
            let found = match asked {
                Some(front) => reader.earlier(front, wanted, origin).await,
                None => reader.state.failure.map_or(Ok(None), Err),
            };
            let found = match found {
                // A connected caller takes a short page for the start of the history.
                Err(failure) if added > 0 && may_pass(&failure) && source.state().link != Link::Open => break,
                found => found?,
            };
            let Some(found) = found else {
                changed.await;
                continue;
            };
            let is_exhausted = found.items.is_empty();
            let new = self.prepend(found, asked, count - added).await?;
            added += new;
            // Pages grow while they have no message of the list.
            least = if new == 0 { usize::try_from(MAX_LAST_RECORDS).unwrap_or(1).min(2 * wanted) } else { 0 };
            if is_exhausted {
                break;
            }
        }
        Ok(added)
    }

    /// Adds at most `count` messages of a page that precedes the number `asked`, and returns their number.
    async fn prepend(&self, mut found: Earlier, asked: Option<i64>, count: usize) -> Result<usize, Failure> {
        let below = found.items.partition_point(|(number, _)| Some(*number) <= self.floor.get());
        let items = found.items.split_off(below);
        let known_orders = self.list.borrow().orders.len();
        let parsed = self.parse(&items).await?;
        // The list has got another start meanwhile.
        if self.front.get() != asked {
            return Ok(0);
        }
        let mut list = self.list.borrow_mut();
        let overtaking = list.orders[known_orders..].to_vec();
        let before = list.read.len();
        let mut is_whole = found.is_whole || below > 0;
        for (item, parsed) in items.iter().zip(parsed).rev() {
            if list.read.len() >= before + count {
                is_whole = false;
                break;
            }
            list.add(item, parsed, End::Oldest);
            self.front.set(Some(item.0));
        }
        overtaking.iter().for_each(|order| list.erase(order));
        list.drop_passed();
        self.has_earlier.set(!is_whole);
        self.signal.raise();
        Ok(list.read.len().saturating_sub(before))
    }

    /// Takes the changes of the outbox that the listener has.
    pub async fn take_own(&self, listener: &Listener, signer: &Signer) -> Result<(), Failure> {
        let _turn = self.taking_own.take().await;
        let changes = listener.changes.take();
        let row_of = |change: &OwnChange| match change {
            OwnChange::Set(row) => Some(Rc::clone(row)),
            OwnChange::Gone(_) => None,
        };
        let rows: Vec<_> = changes.iter().filter_map(row_of).collect();
        let parsed = if rows.is_empty() { Vec::new() } else { self.host.parse(self.lane, Offer::Own(&rows)).await? };
        let (mut parsed, mut list) = (parsed.into_iter(), self.list.borrow_mut());
        for change in &changes {
            match change {
                OwnChange::Set(row) => parsed.next().into_iter().for_each(|parsed| list.set_own(row, parsed, signer)),
                OwnChange::Gone(number) => list.remove_own(*number),
            }
        }
        if !changes.is_empty() {
            self.signal.raise();
        }
        Ok(())
    }
}

/// The pause after this many failed requests in a row.
pub(super) const fn retry_ms(failures: u32) -> u64 {
    if failures > 1 {
        2_000
    } else {
        1_000
    }
}

/// Counts a load until it has ended or was cancelled.
struct Load<'a>(&'a Cell<usize>);

impl<'a> Load<'a> {
    fn new(loads: &'a Cell<usize>) -> Self {
        loads.update(|count| count + 1);
        Self(loads)
    }
}

impl Drop for Load<'_> {
    fn drop(&mut self) {
        self.0.update(|count| count - 1);
    }
}
