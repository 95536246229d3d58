//! Reads the records between two places of a lane, without the later ones. They are not stored.

use remuda_client::{EarlierReader, Failure, Finding, SubscriptionSpec};
use remuda_position::history::{self, HistoryStore};
use remuda_position::{PositionKey, StoredItem, StreamPoint};

use crate::authors::Patience;
use crate::{Client, ReadItem};

/// The records that each request asks for. A longer stretch is read as stored history.
const PAGE_RECORDS: [u32; 6] = [2, 8, 32, 128, 512, 2_048];

impl Client {
    /// Verifies the records from the point `start` through the one at `last`. Earlier ones may precede them.
    /// Call it in the tab that runs the network.
    ///
    /// `None` if the subscription `key` has stored the last one, if the stretch is long, or if its start may have expired.
    #[doc(hidden)]
    pub async fn read_stretch(
        &self,
        key: PositionKey,
        spec: &SubscriptionSpec,
        start: StreamPoint,
        last: StreamPoint,
    ) -> Result<Option<Vec<StoredItem>>, Finding> {
        let stored = history::front(&*self.store, key, &spec.scope()).await?;
        if !stored.is_some_and(|front| front.has_earlier && last < front.known_from) {
            return Ok(None);
        }
        let mut front = None;
        let mut records = Vec::new();
        for count in PAGE_RECORDS {
            let archive = self.archive().await?;
            let mut reader = match front {
                Some(front) => EarlierReader::new(&archive, spec, front, count),
                None => EarlierReader::through(&archive, spec, last, count),
            };
            let (next, mut page) = self.read_pages(&mut reader).await?;
            page.append(&mut records);
            records = page;
            if next.known_from <= start {
                return Ok(Some(records));
            }
            if !next.has_earlier {
                break;
            }
            front = Some(next);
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
