//! Keeps an open list right by itself: its number of latest messages, its start after an eviction, and its authors.

use futures_util::future::select;
use remuda_wire::Bytes32;

use super::follow::{Follower, Stage};
use super::list::Line;
use super::Host;
use crate::messages::position::{is_through, without_id};
use crate::reader::{may_pass, Cursor, Link, Origin, Reader, Source};
use crate::{Failure, Start};

/// A list that reaches back to a former start loads this many messages at a time.
const RESTORED_PAGE: usize = 256;

impl<H: Host> Follower<H> {
    /// Readers of the latest records share their stored items, and the first may have asked for fewer.
    /// Some of the `count` items that this one has started with may be no messages. Stored ones make up for both, also offline.
    pub(super) async fn add_stored_start(&self, cursor: &Cursor, count: usize) -> Result<(), Failure> {
        let latest = self.opening.latest();
        if cursor.stores_earlier || self.count() < count {
            self.add_earlier(latest.saturating_sub(self.count()), Origin::Store).await?;
        }
        self.is_filled.set(cursor.shortfall == 0 && count < latest);
        Ok(())
    }

    pub(super) async fn keep_up(&self) -> Result<(), Failure> {
        let mut has_restored_stored = false;
        loop {
            let changed = self.signal.next();
            let stage = self.stage.get();
            if stage >= Stage::Stored && !std::mem::replace(&mut has_restored_stored, true) {
                self.restore_start(Origin::Store).await?;
            }
            if stage == Stage::AtEnd {
                self.complete().await?;
            } else if stage == Stage::CaughtUp {
                self.replace_erased().await?;
            }
            if !self.has_unchecked.get() {
                changed.await;
                continue;
            }
            let connected = self.source().changed(false);
            if self.source().state().link == Link::Open {
                self.recheck().await?;
            }
            select(changed, connected).await;
        }
    }

    /// Earlier messages make up for the latest records that are none.
    async fn complete(&self) -> Result<(), Failure> {
        self.list.borrow_mut().erased_lines = 0;
        let missing = self.opening.latest().min(self.limit.get()).saturating_sub(self.count());
        if missing > 0 && (self.has_dropped.get() || !self.is_filled.get()) {
            if let Err(failure) = self.add_earlier(missing, Origin::Provider).await {
                self.report_if_open(failure);
            }
        }
        self.note_empty_start().await?;
        unless_offline(self.restore_start(Origin::Provider).await)?;
        self.former_start.take();
        self.reach(Stage::CaughtUp);
        Ok(())
    }

    async fn replace_erased(&self) -> Result<(), Failure> {
        let erased = std::mem::take(&mut self.list.borrow_mut().erased_lines);
        let is_cut = self.has_dropped.get() && self.limit.get() < usize::MAX;
        let wanted = if is_cut { self.limit.get() } else { self.opening.latest() };
        let missing = erased.min(wanted.saturating_sub(self.count()));
        if missing == 0 {
            return Ok(());
        }
        unless_offline(self.add_earlier(missing, Origin::Provider).await.map(drop))
    }

    /// The status shows a lost connection.
    fn report_if_open(&self, failure: Failure) {
        let source = self.source();
        if source.state().link == Link::Open {
            source.report(failure);
        }
    }

    /// A new database would start the subscription anew, at a later time.
    async fn note_empty_start(&self) -> Result<(), Failure> {
        if self.opening.start == Start::Now && self.count() == 0 {
            let source = self.source();
            let end = Reader::new(&*source, &self.opening.plan).extent().await?.end;
            let position = source.lineage().position_at(end, &Bytes32::ZERO);
            self.empty_start.replace(Some(without_id(&position).to_owned()));
        }
        Ok(())
    }

    /// Where a list that replaces this one must start. The items there may be pruned by then, or evicted.
    pub fn restart_mark(&self) -> Option<String> {
        if self.opening.plan.after.is_some() {
            return None;
        }
        let former = self.former_start.borrow().clone();
        former.or_else(|| self.oldest_position()).or_else(|| self.empty_start.borrow().clone())
    }

    /// Whether it starts where the list before it did.
    pub fn is_restored(&self) -> bool {
        self.stage.get() >= Stage::Stored && self.former_start.borrow().is_none()
    }

    fn oldest_position(&self) -> Option<String> {
        self.list.borrow().read.front()?.record.position(self.source().lineage())
    }

    /// Loads the messages that the replaced list had before this one's start.
    async fn restore_start(&self, origin: Origin) -> Result<(), Failure> {
        let start = self.former_start.borrow().clone();
        let Some(start) = start.filter(|_| self.front.get().is_some()) else { return Ok(()) };
        let has_start = || self.oldest_position().is_some_and(|oldest| is_through(&oldest, &start));
        while !has_start() && self.add_earlier(RESTORED_PAGE, origin).await? > 0 {}
        let source = self.source();
        let is_former = |position: String| position.starts_with(&start) || is_through(&start, &position);
        let list = self.list.borrow();
        let surplus = list.read.partition_point(|line| !line.record.position(source.lineage()).is_some_and(is_former));
        drop(list);
        if has_start() || !self.has_earlier.get() {
            self.former_start.take();
        }
        self.drop_oldest(surplus.min(self.count().saturating_sub(self.opening.latest())));
        self.trim();
        Ok(())
    }

    /// Judges the messages that were read while the device lacked their certificates. A connected read waits for them.
    async fn recheck(&self) -> Result<(), Failure> {
        self.has_unchecked.set(false);
        let unchecked = |line: &Line<H::Data>| line.is_unchecked.then_some(line.number);
        let numbers: Vec<_> = self.list.borrow().read.iter().filter_map(unchecked).collect();
        for number in numbers {
            let source = self.source();
            let found = Reader::new(&*source, &self.opening.plan).earlier(number + 1, 1, Origin::Store).await?;
            let mut items = found.unwrap_or_default().items;
            items.retain(|(own, _)| *own == number);
            if items.iter().any(|(_, item)| item.is_unchecked()) {
                self.has_unchecked.set(true);
                return Ok(());
            }
            let parsed = self.parse(&items).await?;
            items.iter().zip(parsed).for_each(|(item, parsed)| self.list.borrow_mut().recheck(item, parsed));
            self.signal.raise();
        }
        Ok(())
    }
}

/// An offline list has the messages that the device has stored.
pub(super) fn unless_offline(outcome: Result<(), Failure>) -> Result<(), Failure> {
    outcome.or_else(|failure| may_pass(&failure).then_some(()).ok_or(failure))
}
