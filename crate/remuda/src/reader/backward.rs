//! Reads the items before a number: the stored ones, and then the provider's.

use remuda_wire::range::{StreamPoint, MAX_LAST_RECORDS};

use super::{items_gone, may_pass, Link, Next, Numbered, Progress, Reader, Source, Stop};
use crate::authors::Patience;
use crate::{Before, Failure, Lack, Preceding, Start};

/// Where earlier records may come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Only from the device.
    Store,
    /// From the device, and then from the provider.
    Provider,
}

/// The result of [`Reader::earlier`].
#[derive(Debug, Default)]
pub struct Earlier {
    /// Oldest first.
    pub items: Vec<Numbered>,
    /// Whether the retained history starts with them.
    pub is_whole: bool,
}

impl<S: Source> Reader<'_, S> {
    /// The items before a number, back to `count` records. An offline client gives the stored ones, if it has any.
    /// `None` means that the caller must wait for the subscription's state to change.
    ///
    /// # Errors
    /// `client/items-gone`, a `store/…`, and those of [`crate::Client::load_earlier`].
    pub async fn earlier(&self, before: i64, count: usize, origin: Origin) -> Result<Option<Earlier>, Failure> {
        let mut found = Earlier::default();
        let mut missing = count;
        loop {
            let front = found.items.last().map_or(before, |(number, _)| *number);
            let mut page = self.read_before(front, missing).await?;
            missing = missing.saturating_sub(page.records);
            found.items.append(&mut page.items);
            let hole = match page.lack {
                None => {
                    found.is_whole = missing > 0;
                    break;
                }
                Some(Lack::Gone) => return Err(items_gone()),
                Some(_) if origin == Origin::Store => break,
                Some(Lack::Hole(number)) => Some(number),
                Some(Lack::Earlier) => None,
            };
            match self.fetch(hole, missing, before > 1 || missing < count).await {
                Ok(None) => return Ok(None),
                Ok(Some(true)) => continue,
                Ok(Some(false)) => found.is_whole = true,
                // A connected caller takes a short page for the start of the history.
                Err(failure) if may_pass(&failure) && missing < count && self.source.state().link != Link::Open => {}
                Err(failure) => return Err(failure),
            }
            break;
        }
        found.items.reverse();
        Ok(Some(found))
    }

    /// As [`Self::earlier`], through any outage.
    pub(super) async fn page_back(&self, before: i64, count: usize) -> Result<Vec<Numbered>, Stop> {
        let found = self.earlier(before, count, Origin::Provider).await.map_err(|it| self.retry_later(it))?;
        Ok(found.ok_or(Stop::Until(Next::Blocked))?.items)
    }

    /// The stored items before a number, newest first.
    pub(super) async fn read_before(&self, number: i64, count: usize) -> Result<Preceding, Failure> {
        let wanted = Before { key: self.source.key(), number, count };
        let mut awaited = Vec::new();
        loop {
            self.source.until_current().await;
            let found = self.source.client().read_before(wanted, Patience::WhileOnline).await?;
            if !self.gains_key(&found.items, &mut awaited).await? {
                return Ok(found);
            }
        }
    }

    /// Stores about `count` more records, and returns false if there are none. `None` while a request would come too soon.
    async fn fetch(&self, hole: Option<u64>, count: usize, has_items: bool) -> Result<Option<bool>, Failure> {
        let state = self.source.state();
        let has_position = has_items || self.read_extent().await?.has_position;
        let is_settled = state.progress != Progress::Behind || state.link == Link::Offline || state.failure.is_some();
        if !(is_settled || has_position && state.link == Link::Open) {
            return Ok(None);
        }
        // An empty lane gives no position.
        let is_empty = match state.progress {
            Progress::Behind => false,
            Progress::CaughtUp => true,
            Progress::Untold => !self.source.is_fast() && self.source.start() == Start::First,
        };
        if is_empty && !has_position {
            return Ok(Some(false));
        }
        let count = u32::try_from(count).unwrap_or(u32::MAX).min(MAX_LAST_RECORDS);
        self.source.load_earlier(hole, count).await.map(Some)
    }

    /// The decrypted records of [`Source::read_stretch`], oldest first. Their numbers end with 0.
    ///
    /// # Errors
    /// Those of [`crate::Client::load_earlier`].
    pub async fn stretch(
        &self,
        start: StreamPoint,
        end: StreamPoint,
        count: u32,
    ) -> Result<Option<Vec<Numbered>>, Failure> {
        let last = StreamPoint { next_sequence: end.next_sequence.saturating_sub(1), ..end };
        let Some(records) = self.source.read_stretch(start, last, count).await? else { return Ok(None) };
        let mut awaited = Vec::new();
        loop {
            let mut opened = self.source.client().open_stretch(records.clone()).await?;
            opened.retain(|item| item.end().is_some_and(|own| own <= end));
            let first = 1 - i64::try_from(opened.len()).unwrap_or(0);
            let items: Vec<_> = (first..).zip(opened).collect();
            if !self.gains_key(&items, &mut awaited).await? {
                return Ok(Some(items));
            }
        }
    }
}
