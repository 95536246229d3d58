//! Finds the item after which a reader starts.

use super::{new_key_of, Cursor, Extent, Next, Numbered, Progress, Reader, Source, Stop, Through, NEAR_END};
use crate::messages::position::{is_through, lacks_origin};
use crate::ReadItem;

/// The most records that one request for earlier ones asks for.
const MAX_PAGE: usize = 1_024;

/// Paging backwards copes with both. The leader is of an earlier release, or records have expired.
const LEFT_TO_PAGING: [&str; 2] = ["client/invalid-argument", "client/unexplained-gap"];

impl<S: Source> Reader<'_, S> {
    /// Sets [`Cursor::after`] if it can, and returns the items after it that the search has read.
    pub(super) async fn begin(&self, cursor: &mut Cursor) -> Result<Vec<Numbered>, Stop> {
        let Some(count) = self.plan.last else { return self.await_start(cursor).await };
        let items = match &self.plan.after {
            Some(mark) => self.after_position(mark, count, cursor).await?,
            None if self.plan.through == Through::Now => self.latest_at_end(count, cursor).await?,
            None => self.latest_stored(count, cursor).await?,
        };
        if let Some((first, _)) = items.first() {
            cursor.after = Some(first - 1);
        }
        cursor.after = cursor.after.or(cursor.start.filter(|_| self.plan.after.is_none()));
        Ok(items)
    }

    /// The caller looks for the start among the stored items. It must look again if there are more.
    async fn await_start(&self, cursor: &mut Cursor) -> Result<Vec<Numbered>, Stop> {
        let Extent { last_item, .. } = self.extent().await?;
        if cursor.start.replace(last_item) != Some(last_item) {
            return Err(Stop::Until(Next::Now));
        }
        Ok(Vec::new())
    }

    /// The latest `count` stored records of the subscription's own. A new subscription must first catch up.
    async fn latest_stored(&self, count: usize, cursor: &mut Cursor) -> Result<Vec<Numbered>, Stop> {
        let is_behind = self.state.progress == Progress::Behind;
        if cursor.is_new == Some(true) && is_behind {
            return Err(Stop::Until(Next::Blocked));
        }
        let Extent { has_position, last_item, .. } = self.extent().await?;
        if *cursor.is_new.get_or_insert(!has_position) && is_behind {
            return Err(Stop::Until(Next::Blocked));
        }
        let mut found = self.read_before(last_item + 1, count).await?;
        let all = found.items.len();
        found.items.retain(|(number, _)| *number > 0);
        found.items.reverse();
        cursor.stores_earlier = found.items.len() < all;
        let lacks_none = found.items.is_empty() || found.lack.is_none() && !cursor.stores_earlier;
        let records = found.items.iter().filter(|(_, item)| item.takes_place()).count();
        cursor.shortfall = if lacks_none { 0 } else { count.saturating_sub(records).try_into().unwrap_or(0) };
        cursor.start = Some(found.items.first().map_or(last_item, |(first, _)| first - 1));
        Ok(found.items)
    }

    /// The latest `count` records at the lane's end, whatever this device has read before. Erased ones do not count.
    async fn latest_at_end(&self, count: usize, cursor: &mut Cursor) -> Result<Vec<Numbered>, Stop> {
        let Some(last_item) = cursor.last_item else { return Err(self.without_end()) };
        let (mut items, mut missing) = (Vec::<Numbered>::new(), count);
        while missing > 0 {
            let front = items.first().map_or(last_item + 1, |(number, _)| *number);
            let mut page = self.page_back(front, missing).await?;
            if page.is_empty() {
                break;
            }
            let is_record = |item: &ReadItem| item.record().is_some() && !item.is_repeat;
            missing = missing.saturating_sub(page.iter().filter(|(_, item)| is_record(item)).count());
            page.append(&mut items);
            items = page;
        }
        cursor.start = Some(items.first().map_or(last_item, |(first, _)| first - 1));
        Ok(items)
    }

    /// The items after the record at `mark`, through the first of the latest ones. None while the lane is empty.
    async fn after_position(&self, mark: &str, count: usize, cursor: &mut Cursor) -> Result<Vec<Numbered>, Stop> {
        let latest = match cursor.start {
            Some(start) => self.read_on(start, cursor).await?.0,
            None => self.latest_stored(count, cursor).await?,
        };
        let Some((first_number, first)) = latest.first() else { return Ok(latest) };
        let is_unordered = lacks_origin(mark) || self.position_of(first).is_some_and(|own| lacks_origin(&own));
        if is_unordered && !self.lies_through(first, mark) {
            if let Some(number) = self.find_later(*first_number, mark, cursor).await? {
                cursor.after = Some(number);
                return Err(Stop::Until(Next::Now));
            }
        }
        match &self.plan.through {
            Through::Position(end) if !self.lies_through(first, end) && !self.lies_through(first, mark) => {
                if let Some(stretch) = self.between(mark, end).await? {
                    return Ok(stretch);
                }
            }
            _ => {}
        }
        self.reach_back(latest, mark).await
    }

    /// Without an order, only the marked record itself shows which items were handled.
    async fn find_later(&self, mut after: i64, mark: &str, cursor: &mut Cursor) -> Result<Option<i64>, Stop> {
        if self.state.progress == Progress::Behind {
            return Err(Stop::Until(Next::Blocked));
        }
        loop {
            let (page, _) = self.read_on(after, cursor).await?;
            let found = page.iter().find(|(_, item)| self.lies_through(item, mark));
            match (found, page.last()) {
                (None, Some((last, _))) => after = *last,
                _ => return Ok(found.map(|(number, _)| *number)),
            }
        }
    }

    /// Reads a range that ends before the stored records by itself. `None` unless it gets the whole range.
    async fn between(&self, mark: &str, through: &str) -> Result<Option<Vec<Numbered>>, Stop> {
        let lineage = self.source.lineage();
        let places = lineage.end_of(mark).zip(lineage.end_of(through));
        let Some((start, end)) = places.filter(|_| !lacks_origin(mark) && !lacks_origin(through)) else {
            return Ok(None);
        };
        let mut items = match self.stretch(start, end, 0).await {
            Err(failure) if LEFT_TO_PAGING.contains(&&*failure.code) => None,
            outcome => outcome.map_err(|failure| self.retry_later(failure))?,
        }
        .unwrap_or_default();
        items.retain(|(_, item)| item.end() > Some(start));
        let is_whole = items.last().and_then(|(_, item)| self.position_of(item)).as_deref() == Some(through);
        // A record that is read again must be stored for that.
        let is_final = |item: &ReadItem| !item.is_unchecked() && new_key_of(self.source.client(), item).is_none();
        Ok((is_whole && items.iter().all(|(_, item)| is_final(item))).then_some(items))
    }

    /// Adds earlier pages until the items start with one that lies through the mark. Each is twice as long as the last.
    async fn reach_back(&self, mut items: Vec<Numbered>, mark: &str) -> Result<Vec<Numbered>, Stop> {
        let (mut fresh, mut count) = (1, usize::try_from(NEAR_END).unwrap_or(1));
        loop {
            if let Some(handled) = items[..fresh].iter().rposition(|(_, item)| self.lies_through(item, mark)) {
                return Ok(items.split_off(handled));
            }
            let mut page = match self.page_back(items[0].0, count).await {
                Err(Stop::Failed(failure)) if failure.code == "client/no-range-reads" => Vec::new(),
                outcome => outcome?,
            };
            if page.is_empty() {
                return Err(Stop::Until(Next::FromStart));
            }
            (fresh, count) = (page.len(), MAX_PAGE.min(2 * count));
            page.append(&mut items);
            items = page;
        }
    }

    pub(super) fn lies_through(&self, item: &ReadItem, mark: &str) -> bool {
        self.position_of(item).is_some_and(|own| is_through(&own, mark))
    }

    /// `None` unless a member or the owner has appended it.
    pub(super) fn position_of(&self, item: &ReadItem) -> Option<String> {
        self.source.lineage().position_of(item).filter(|_| item.is_appended())
    }
}
