//! Reads a subscription's stored records backwards.
//!
//! Its own items have the numbers from 1 on. The records from before its start have 0 and below.

use remuda_position::history::{hole_at, HistoryStore};
use remuda_position::{PositionKey, Store, StoredItem, StoredPosition};

use super::ReadItem;
use crate::authors::Patience;
use crate::{Client, Failure};

const PAGE_BYTES: usize = 1 << 20;

/// The request of [`Client::read_before`].
#[derive(Clone, Copy, Debug)]
pub struct Before {
    /// The subscription.
    pub key: PositionKey,
    /// The items precede the one with this number.
    pub number: i64,
    /// The number of records. Repeats and items that are no records do not count.
    pub count: usize,
}

/// The reason why a read has found fewer records than it wanted, although there may be more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lack {
    /// [`Client::load_earlier`] may find more.
    Earlier,
    /// The next records lie in the hole with this number. [`Client::fill_hole`] stores them.
    Hole(u64),
    /// The numbers are those of items that were deleted.
    Gone,
}

/// The result of [`Client::read_before`].
#[derive(Debug, Default)]
pub struct Preceding {
    /// Newest first, each with its number. The items from before the start have another number in their own position.
    pub items: Vec<(i64, ReadItem)>,
    /// `None` if it has enough records, or if the retained history starts with them.
    pub lack: Option<Lack>,
    /// The items that count as records.
    pub records: usize,
}

impl Preceding {
    fn push(&mut self, number: i64, item: ReadItem) {
        self.records += usize::from(item.takes_place());
        self.items.push((number, item));
    }

    const fn missing(&self, wanted: &Before) -> usize {
        wanted.count.saturating_sub(self.records)
    }
}

impl Client {
    /// The stored items before one, decrypted and judged, back to the wanted number of records.
    #[doc(hidden)]
    pub async fn read_before(&self, wanted: Before, patience: Patience) -> Result<Preceding, Failure> {
        let mut found = Preceding::default();
        found.lack = self.add_own(&wanted, &mut found, patience).await?;
        if found.lack.is_none() {
            found.lack = self.add_earlier(&wanted, &mut found, patience).await?;
        }
        Ok(found)
    }

    async fn add_own(
        &self,
        wanted: &Before,
        found: &mut Preceding,
        patience: Patience,
    ) -> Result<Option<Lack>, Failure> {
        let key = wanted.key;
        let mut through = u64::try_from(wanted.number.saturating_sub(1)).unwrap_or(0);
        while through > 0 && found.missing(wanted) > 0 {
            let after = through.saturating_sub(u64::try_from(found.missing(wanted)).unwrap_or(u64::MAX));
            let mut page = self.read_between(key, after, through).await?;
            page.drain(..page.iter().rposition(|(_, item)| item.is_hole()).map_or(0, |at| at + 1));
            let Some(first) = page.first().map(|(number, _)| *number) else {
                match hole_at(&self.store.history(false)?, key, through).await? {
                    Some((first, hole)) if hole.is_filled => through = first - 1,
                    Some(_) => return Ok(Some(Lack::Hole(through))),
                    None => {
                        // Unless they are gone, the items were pruned.
                        let last_item = self.store.load(key).await?.map_or(0, |position| position.last_item());
                        return Ok((last_item < through).then_some(Lack::Gone));
                    }
                }
                continue;
            };
            through = first - 1;
            for item in self.open_page(key, through, page, patience).await?.into_iter().rev() {
                found.push(item.number.cast_signed(), item);
            }
        }
        Ok(None)
    }

    async fn add_earlier(
        &self,
        wanted: &Before,
        found: &mut Preceding,
        patience: Patience,
    ) -> Result<Option<Lack>, Failure> {
        let key = wanted.key.earlier();
        let mut after = u64::try_from(1_i64.saturating_sub(wanted.number)).unwrap_or(0);
        while found.missing(wanted) > 0 {
            let Some(StoredPosition::Earlier(position)) = self.store.load(key).await? else {
                return Ok(Some(if after > 0 { Lack::Gone } else { Lack::Earlier }));
            };
            if position.last_item <= after {
                let lack = if position.last_item < after { Lack::Gone } else { Lack::Earlier };
                return Ok(Some(lack).filter(|lack| *lack == Lack::Gone || position.front.has_earlier));
            }
            let page = self.read_at_most(key, after, PAGE_BYTES, found.missing(wanted)).await?;
            let Some(last) = page.last().map(|(number, _)| *number) else { return Ok(Some(Lack::Gone)) };
            for item in self.open_page(key, after, page, patience).await? {
                found.push(1 - item.number.cast_signed(), item);
            }
            after = last;
        }
        Ok(None)
    }

    async fn read_between(
        &self,
        key: PositionKey,
        mut after: u64,
        through: u64,
    ) -> Result<Vec<(u64, StoredItem)>, Failure> {
        let mut items = Vec::new();
        while after < through {
            let count = usize::try_from(through - after).unwrap_or(usize::MAX);
            let page = self.read_at_most(key, after, PAGE_BYTES, count).await?;
            after = page.last().map_or(through, |(number, _)| *number);
            items.extend(page.into_iter().filter(|(number, _)| *number <= through));
        }
        Ok(items)
    }
}
