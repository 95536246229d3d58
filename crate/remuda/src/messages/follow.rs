//! Keeps a list current: reads the lane forwards and backwards, and follows the outbox.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{select, try_join3};
use remuda_client::{Finding, OpenedPayload};
use remuda_position::{Boundary, PositionKey, Store, StoredItem};
use remuda_web::network::Pause;
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Remedy};
use serde::de::DeserializeOwned;

use super::list::{End, List};
use super::signal::Signal;
use super::unsent::Unsent;
use super::Skip;
use crate::authors::Patience;
use crate::connection::reader::Reader;
use crate::turns::Turns;
use crate::{ErrorKind, Failure, Lack, ReadItem, Remuda, Start, SubscriptionSpec};

/// The most records that one request for earlier ones may ask for.
const MAX_PAGE: usize = 1_024;

/// A list that needs every record of a hole loads this many at a time.
const FILLED_RECORDS: u32 = 2_048;

/// The start of a list after a position. Each earlier page is twice as long as the last.
pub const NEAR_END: u32 = 16;

/// Where a [`Follower::glance`] gets its records.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    Store,
    /// It downloads those that the device lacks, and waits while offline.
    Provider,
}

pub struct Follower<T> {
    remuda: Remuda,
    /// The lane, and the one that release 0.7.0 derived from the same name.
    pub lanes: Vec<Bytes32>,
    reader: Reader,
    /// The number of latest messages that the list starts with. `None` starts at the oldest.
    last: Option<usize>,
    pub list: RefCell<List<T>>,
    unsent: RefCell<Unsent>,
    /// The number of the newest item that the list has. `None` until a new device knows the lane's end.
    newest: Cell<Option<u64>>,
    /// The number of the oldest item that the list has, or of the first one that it will get.
    oldest: Cell<i64>,
    /// Whether it has read the oldest retained item.
    has_oldest: Cell<bool>,
    /// The hole that precedes the oldest item.
    hole: Cell<Option<u64>>,
    /// Whether it starts again after a hole that it meets before it has caught up.
    may_leap: Cell<bool>,
    /// The items that were read while the device lacked their certificates.
    unchecked: RefCell<Vec<(PositionKey, u64)>>,
    paging: Turns,
    pub has_earlier: Cell<bool>,
    pub is_caught_up: Cell<bool>,
    /// Whether the application sees the list.
    is_shown: bool,
    signal: Rc<Signal>,
}

impl<T: DeserializeOwned> Follower<T> {
    pub fn new(remuda: &Remuda, lane_id: Bytes32, last: Option<u32>, signal: &Rc<Signal>) -> Result<Self, Failure> {
        Self::with(remuda, lane_id, last, Some(Rc::clone(signal)), Remuda::reader)
    }

    /// One look at the latest messages. It reports none of the records that it skips.
    pub fn glance(remuda: &Remuda, lane_id: Bytes32, last: u32, origin: Origin) -> Result<Self, Failure> {
        match origin {
            Origin::Store => Self::with(remuda, lane_id, Some(last), None, Remuda::stored_reader),
            Origin::Provider => Self::with(remuda, lane_id, Some(last), None, Remuda::reader).inspect(Self::allow_leap),
        }
    }

    /// A returning device then downloads only the latest messages. Call it before the first wait.
    pub fn allow_leap(&self) {
        self.may_leap.set(true);
        self.reader.allow_leap();
    }

    fn with(
        remuda: &Remuda,
        lane_id: Bytes32,
        last: Option<u32>,
        signal: Option<Rc<Signal>>,
        open: fn(&Remuda, SubscriptionSpec, Start, u64) -> Reader,
    ) -> Result<Self, Failure> {
        let user = remuda.own_author()?;
        let lanes = remuda.client().with_former_lanes(&[lane_id]);
        Ok(Self {
            reader: open(remuda, remuda.spec(&lanes)?, last.map_or(Start::First, Start::Last), 0),
            list: RefCell::new(List::new(user, remuda.lineage())),
            remuda: remuda.clone(),
            lanes,
            last: last.map(|count| usize::try_from(count).unwrap_or(usize::MAX)),
            unsent: RefCell::default(),
            newest: Cell::new(last.is_none().then_some(0)),
            oldest: Cell::new(1),
            has_oldest: Cell::new(false),
            hole: Cell::new(None),
            may_leap: Cell::new(false),
            unchecked: RefCell::default(),
            paging: Turns::default(),
            has_earlier: Cell::new(last.is_some()),
            is_caught_up: Cell::new(false),
            is_shown: signal.is_some(),
            signal: signal.unwrap_or_default(),
        })
    }

    /// Lists the stored messages. A device without any first waits for the provider's, unless it is offline.
    /// Returns whether it had stored ones.
    pub async fn open(&self) -> Result<bool, Failure> {
        let is_stored = self.last_item().await?.is_some();
        if !is_stored {
            self.until_settled().await?;
        }
        self.open_stored().await?;
        Ok(is_stored)
    }

    pub async fn open_stored(&self) -> Result<(), Failure> {
        if self.last_item().await?.is_some() {
            self.start().await?;
        }
        self.read_lane().await?;
        self.read_outbox().await
    }

    /// Lists the latest messages, and earlier ones in pages of `count` while `lacks` says so.
    /// Returns whether the device has all that this needs, through the point `end`.
    pub async fn read_back(
        &self,
        origin: Origin,
        end: StreamPoint,
        count: usize,
        lacks: impl Fn(&List<T>) -> bool,
    ) -> Result<bool, Failure> {
        if origin == Origin::Provider {
            self.until_reached(end).await?;
        }
        let Some(boundary) = self.boundary().await? else { return Ok(false) };
        self.start().await?;
        while lacks(&self.list.borrow()) && self.has_earlier.get() && !self.is_whole() {
            if origin == Origin::Provider {
                self.load_earlier(count).await?;
            } else if self.add_stored(count).await? == 0 && lacks(&self.list.borrow()) && !self.is_whole() {
                return Ok(false);
            }
        }
        // Online, the keys were renewed for a sealed record.
        let is_sealed = self.list.borrow().skipped.iter().any(|it| it.reason == Skip::Sealed);
        let awaits_key = is_sealed && self.remuda.is_offline();
        Ok(boundary.end() >= Some(end) && self.unchecked.borrow().is_empty() && !awaits_key)
    }

    async fn until_reached(&self, end: StreamPoint) -> Result<(), Failure> {
        for attempts in 0.. {
            let changed = self.reader.changed();
            self.reader.failure_past_gaps().map_or(Ok(()), Err)?;
            if self.boundary().await?.and_then(|it| it.end()) >= Some(end) {
                break;
            }
            // A position that passes no record of the lane wakes no reader.
            select(changed, pin!(Pause::after(attempts).wait())).await;
        }
        Ok(())
    }

    /// Whether the lane may have unread records after this place.
    pub fn lacks_after(&self, place: StreamPoint) -> bool {
        let first = self.list.borrow().first_place;
        self.has_earlier.get() && first.map_or(self.is_caught_up.get(), |first| first > place)
    }

    /// Runs until the subscription or the connection ends.
    pub async fn run(&self) -> Result<(), Failure> {
        let lane = async {
            let mut failures = 0;
            loop {
                let changed = self.reader.changed();
                self.read_lane().await?;
                if self.reader.is_caught_up() && !self.is_caught_up.get() {
                    select(changed, pin!(Pause::after(failures).wait())).await;
                    failures += 1;
                } else {
                    changed.await;
                }
            }
        };
        let outbox = async {
            loop {
                let changed = self.remuda.outbox_changed();
                self.remuda.ended().map_or(Ok(()), Err)?;
                self.read_outbox().await?;
                changed.await;
            }
        };
        try_join3(lane, outbox, self.recheck()).await.map(|((), (), ())| ())
    }

    /// Judges the unchecked items once the endpoint gives their certificates.
    async fn recheck(&self) -> Result<(), Failure> {
        loop {
            let changed = self.signal.next();
            let Some((key, number)) = self.unchecked.borrow_mut().pop() else {
                changed.await;
                continue;
            };
            for item in self.reader.read_items(key, number - 1, 1, Patience::ForMissing).await? {
                self.list.borrow_mut().recheck(&item);
            }
            self.changed();
        }
    }

    pub async fn read_outbox(&self) -> Result<(), Failure> {
        let entries = self.remuda.shared_outbox().entries(&self.remuda).await?;
        let own: Vec<_> = entries.iter().filter(|(_, it)| self.lanes.contains(&it.request.lane_id)).collect();
        let client = self.remuda.client();
        let changes = self.unsent.borrow_mut().update(&own, client.keyring().as_deref(), client.authors().is_some());
        if !changes.is_empty() {
            changes.into_iter().for_each(|change| self.list.borrow_mut().apply(change));
            self.changed();
        }
        Ok(())
    }

    /// Returns the number of messages that it has added.
    pub async fn load_earlier(&self, count: usize) -> Result<usize, Failure> {
        if self.newest.get().is_none() {
            self.until_settled().await?;
            self.reader.is_caught_up().then_some(()).ok_or_else(Failure::no_session)?;
            self.start().await?;
        }
        let _turn = self.paging.take().await;
        let mut added = self.add_stored(count).await?;
        if self.is_whole() {
            self.has_earlier.set(false);
            self.changed();
        } else if added < count {
            self.until_settled().await?;
            match self.add_fetched(count, &mut added).await {
                // A connected caller takes a short page for the start of the history.
                Err(failure) if added > 0 && failure.remedy == Remedy::Retry && self.remuda.is_offline() => {}
                Err(failure) => return Err(failure),
                Ok(()) if added < count => {
                    self.has_earlier.set(false);
                    self.changed();
                }
                Ok(()) => {}
            }
        }
        Ok(added)
    }

    /// Adds the stored items, and fails after them if the subscription has.
    pub async fn read_lane(&self) -> Result<(), Failure> {
        let (is_caught_up, failure) = (self.reader.is_caught_up(), self.reader.failure_past_gaps());
        if is_caught_up && self.newest.get().is_none() {
            self.start().await?;
        }
        while let Some(after) = self.newest.get() {
            let mut page = self.read(after).await?;
            let hole = page.iter().position(|item| item.stored.is_hole());
            if hole == Some(0) {
                match self.pass_hole(page[0].number).await {
                    Err(delay) if may_pass(&delay) => return failure.map_or(Ok(()), Err),
                    outcome => outcome?,
                }
                continue;
            }
            page.truncate(hole.unwrap_or(usize::MAX));
            let Some(last) = page.last() else { break };
            self.newest.set(Some(last.number));
            page.iter().for_each(|item| self.list.borrow_mut().add(item, End::Newest));
            self.changed();
        }
        if is_caught_up && !self.is_caught_up.get() && self.fill().await? {
            self.is_caught_up.set(true);
            self.changed();
        }
        failure.map_or(Ok(()), Err)
    }

    /// Continues after the hole with this number, or stores more of its records.
    async fn pass_hole(&self, number: u64) -> Result<(), Failure> {
        if !self.may_leap.get() || self.is_caught_up.get() {
            return self.reader.load_earlier(Some(number), FILLED_RECORDS).await.map(drop);
        }
        let _turn = self.paging.take().await;
        self.list.borrow_mut().leap();
        self.newest.set(Some(number));
        self.oldest.set(number.cast_signed() + 1);
        self.has_oldest.set(false);
        self.has_earlier.set(true);
        Ok(())
    }

    /// Starts a list of the latest messages at the end of the stored items.
    async fn start(&self) -> Result<(), Failure> {
        let _turn = self.paging.take().await;
        let Some(count) = self.last.filter(|_| self.newest.get().is_none()) else { return Ok(()) };
        let last_item = self.last_item().await?.unwrap_or(0);
        self.newest.set(Some(last_item));
        self.oldest.set(last_item.cast_signed() + 1);
        for count in page_sizes(count) {
            if self.add_stored(count).await? < count || !self.has_after() {
                break;
            }
        }
        Ok(())
    }

    /// Skipped records take places among the latest ones, and an earlier list may have stored fewer.
    /// Returns false if it must be called again.
    async fn fill(&self) -> Result<bool, Failure> {
        let last = self.last.unwrap_or(0);
        if self.has_after() {
            return self.reach_start(last).await;
        }
        let missing = last.saturating_sub(self.list.borrow().count());
        if let Err(failure) = self.load_earlier(missing).await {
            self.remuda.link().report(failure);
        }
        Ok(true)
    }

    async fn reach_start(&self, first_page: usize) -> Result<bool, Failure> {
        match self.add_stretch().await {
            Err(failure) if may_pass(&failure) => return Ok(false),
            outcome => outcome?,
        }
        for count in page_sizes(first_page).take_while(|_| self.has_earlier.get()) {
            match self.load_earlier(count).await {
                Err(failure) if may_pass(&failure) => return Ok(false),
                outcome => drop(outcome?),
            }
        }
        if !self.list.borrow().range.has_start() {
            self.list.borrow_mut().note_gap();
        }
        Ok(true)
    }

    /// Reads a range that ends before the stored records by itself. It adds nothing unless it gets the whole range.
    async fn add_stretch(&self) -> Result<(), Failure> {
        let (client, lineage) = (self.remuda.client(), self.remuda.lineage());
        let range = self.list.borrow().range.clone();
        let place_of = |position: &String| lineage.end_of(position).map(place_before_point);
        let places = range.after.as_ref().and_then(place_of).zip(range.through.as_ref().and_then(place_of));
        let Some((first, last)) = places.filter(|_| !range.has_start()) else { return Ok(()) };
        let stretch = client.read_stretch(self.reader.key, &self.remuda.spec(&self.lanes)?, first, last, 0).await;
        let Some(stretch) = stretch.or_else(none_if_expired)? else { return Ok(()) };
        let mut records = self.open_stretch(stretch).await?;
        records.retain(|it| it.end() > Some(first) && it.end() <= Some(last.next()));
        let position_of = |record: Option<&ReadItem>| lineage.position_of(record?);
        let is_whole = position_of(records.first()) == range.after && position_of(records.last()) == range.through;
        // An unchecked record is judged again, and must be stored for that.
        if is_whole && !records.iter().any(ReadItem::is_unchecked) {
            records.iter().rev().for_each(|item| self.list.borrow_mut().add(item, End::Oldest));
        }
        Ok(())
    }

    /// Decrypts and judges records that are not stored.
    pub async fn open_stretch(&self, stretch: Vec<StoredItem>) -> Result<Vec<ReadItem>, Failure> {
        let client = self.remuda.client();
        let records = client.open_stretch(stretch.clone()).await?;
        if self.renews_keys(records.iter()).await? {
            return client.open_stretch(stretch).await;
        }
        Ok(records)
    }

    fn has_after(&self) -> bool {
        self.list.borrow().range.after.is_some()
    }

    /// Whether the list starts where the retained history or its range does.
    fn is_whole(&self) -> bool {
        self.has_oldest.get() || self.list.borrow().range.has_start()
    }

    async fn add_fetched(&self, count: usize, added: &mut usize) -> Result<(), Failure> {
        // An empty lane gives no position.
        if self.reader.is_caught_up() && self.last_item().await?.is_none() {
            return Ok(());
        }
        // Pages grow while they have no message of the list.
        let mut least = 0;
        while *added < count && !self.is_whole() {
            let records = (count - *added).max(least).min(MAX_PAGE);
            let has_more =
                self.reader.load_earlier(self.hole.get(), u32::try_from(records).unwrap_or(u32::MAX)).await?;
            let found = self.add_stored(count - *added).await?;
            *added += found;
            least = if found == 0 { 2 * records } else { 0 };
            if !has_more {
                break;
            }
        }
        Ok(())
    }

    /// Adds up to `count` stored messages before the oldest, and returns their number.
    pub async fn add_stored(&self, count: usize) -> Result<usize, Failure> {
        let mut added = 0;
        while added < count && !self.is_whole() {
            let page = self.next_stored(MAX_PAGE.min(count - added)).await?;
            if page.is_empty() {
                break;
            }
            let mut list = self.list.borrow_mut();
            let before = list.count();
            page.iter().for_each(|(_, item)| list.add(item, End::Oldest));
            added += list.count().saturating_sub(before);
            drop(list);
            self.changed();
        }
        Ok(added)
    }

    /// The stored items before the oldest of the list, back to `count` records. The newest comes first.
    async fn next_stored(&self, count: usize) -> Result<Vec<(i64, ReadItem)>, Failure> {
        let mut found = self.reader.read_before(self.oldest.get(), count).await?;
        if self.renews_keys(found.items.iter().map(|(_, item)| item)).await? {
            found = self.reader.read_before(self.oldest.get(), count).await?;
        }
        for (number, item) in &found.items {
            self.oldest.set(*number);
            self.note_unchecked(if *number > 0 { self.reader.key } else { self.reader.key.earlier() }, item);
        }
        self.has_oldest.set(found.is_whole(count));
        self.hole.set(match found.lack {
            Some(Lack::Hole(number)) => Some(number),
            _ => None,
        });
        Ok(found.items)
    }

    /// A page of the stored items after the one with this number.
    async fn read(&self, after: u64) -> Result<Vec<ReadItem>, Failure> {
        let key = self.reader.key;
        let mut page = self.reader.read_items(key, after, usize::MAX, Patience::WhileOnline).await?;
        if self.renews_keys(page.iter()).await? {
            page = self.reader.read_items(key, after, usize::MAX, Patience::WhileOnline).await?;
        }
        page.iter().for_each(|item| self.note_unchecked(key, item));
        Ok(page)
    }

    /// A record can overtake its key, which then comes with the next grant. Returns whether it has asked for one.
    async fn renews_keys(&self, items: impl Iterator<Item = &ReadItem>) -> Result<bool, Failure> {
        let client = self.remuda.client();
        let newest_key = client.keyring().and_then(|keyring| keyring.generations().next_back());
        let sealed = items.filter(|item| item.opened == OpenedPayload::Sealed).filter_map(ReadItem::record);
        if self.remuda.is_offline() || sealed.map(|(header, _)| header.encryption_generation).max() <= newest_key {
            return Ok(false);
        }
        client.renew_grant().await.map(|_| true)
    }

    fn note_unchecked(&self, key: PositionKey, item: &ReadItem) {
        self.unchecked.borrow_mut().extend(item.is_unchecked().then_some((key, item.number)));
    }

    /// Waits until the subscription has caught up, or cannot now.
    pub async fn until_settled(&self) -> Result<(), Failure> {
        loop {
            let changed = self.reader.changed();
            self.reader.failure_past_gaps().map_or(Ok(()), Err)?;
            if self.reader.is_caught_up() || self.remuda.is_offline() {
                return Ok(());
            }
            changed.await;
        }
    }

    /// `None` before the subscription has a position.
    async fn boundary(&self) -> Result<Option<Boundary>, Failure> {
        let key = self.reader.key;
        Ok(self.remuda.client().store.load(key).await?.map(|stored| Boundary::stored(key, stored)))
    }

    async fn last_item(&self) -> Result<Option<u64>, Failure> {
        Ok(self.boundary().await?.map(|boundary| boundary.last_item()))
    }

    fn changed(&self) {
        let reports = std::mem::take(&mut self.list.borrow_mut().reports);
        reports.into_iter().filter(|_| self.is_shown).for_each(|failure| self.remuda.link().report(failure));
        self.signal.raise();
    }
}

/// The place of the record before a point.
pub fn place_before_point(end: StreamPoint) -> StreamPoint {
    StreamPoint { next_sequence: end.next_sequence.saturating_sub(1), ..end }
}

/// Paging backwards explains expired records.
fn none_if_expired<T>(Finding { failure, .. }: Finding) -> Result<Option<T>, Failure> {
    (failure.code == "client/unexplained-gap").then_some(None).ok_or(failure)
}

fn page_sizes(first: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(first), |count| Some(MAX_PAGE.min(2 * count)))
}

/// Whether the same read may succeed later.
pub fn may_pass(failure: &Failure) -> bool {
    failure.remedy == Remedy::Retry || matches!(failure.kind(), ErrorKind::Offline | ErrorKind::OutcomeUnknown)
}
