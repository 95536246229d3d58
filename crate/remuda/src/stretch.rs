//! Reads the records between two places of a lane, without the later ones. They are not stored.

use remuda_client::{EarlierReader, Failure, Finding, SubscriptionSpec};
use remuda_position::history::{self, HistoryStore};
use remuda_position::{PositionKey, StoredItem, StreamPoint};
use remuda_wire::range::MAX_LAST_RECORDS;

use crate::authors::Patience;
use crate::{Client, ReadItem};

/// The records that the first request asks for, unless the caller wants more. Each later one asks for four times as many.
const FIRST_PAGE_RECORDS: u32 = 2;
/// A longer stretch is read as stored history.
const MAX_PAGES: usize = 6;

impl Client {
    /// Verifies the records from the point `start` through the one at `last`. Earlier ones may precede them.
    /// Call it in the tab that runs the network.
    ///
    /// With a `count`, it gives at least that many records, unless the retained history starts sooner.
    /// Without one, it gives `None` if the subscription `key` has stored the last record, or if the start may have expired.
    /// It also gives `None` for a long stretch.
    #[doc(hidden)]
    pub async fn read_stretch(
        &self,
        key: PositionKey,
        spec: &SubscriptionSpec,
        start: StreamPoint,
        last: StreamPoint,
        count: u32,
    ) -> Result<Option<Vec<StoredItem>>, Finding> {
        if count == 0 {
            let stored = history::front(&*self.store, key, &spec.scope()).await?;
            if !stored.is_some_and(|front| front.has_earlier && last < front.known_from) {
                return Ok(None);
            }
        }
        let mut front = None;
        let mut records = Vec::new();
        let mut asked = count.max(FIRST_PAGE_RECORDS);
        for _ in 0..MAX_PAGES {
            asked = asked.min(MAX_LAST_RECORDS);
            let archive = self.archive().await?;
            let mut reader = match front {
                Some(front) => EarlierReader::new(&archive, spec, front, asked),
                None => EarlierReader::through(&archive, spec, last, asked),
            };
            let (next, mut page) = self.read_pages(&mut reader).await?;
            page.append(&mut records);
            records = page;
            let has_enough = u32::try_from(records.len()).is_ok_and(|found| found >= count);
            if next.known_from <= start && has_enough {
                return Ok(Some(records));
            }
            if !next.has_earlier {
                return Ok((count > 0).then_some(records));
            }
            front = Some(next);
            asked *= 4;
        }
        Ok(None)
    }

    /// Decrypts and judges the records of [`Self::read_stretch`]. The orders that the device knows erase them first.
    #[doc(hidden)]
    pub async fn open_stretch(&self, mut records: Vec<StoredItem>) -> Result<Vec<ReadItem>, Failure> {
        history::apply_stored_orders(&self.store.history(false)?, &mut records).await?;
        let unnumbered = records.into_iter().map(|record| (0, record)).collect();
        self.open_items(PositionKey(self.stream_id), unnumbered, Patience::WhileOnline).await
    }
}
