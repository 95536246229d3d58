//! A reader of a lane's latest records may leave out those that it has missed. A hole keeps item numbers free for them.
//!
//! ```text
//! old items │ hole                            │ latest items      the position has left its place
//! old items │ hole            │ loaded items  │ latest items      readers fill it from its end
//! old items │ filled hole │ all missed items  │ latest items      its unused numbers stay unused
//! ```
//! A reader gets an open hole as one gap, and does not see a filled one. A hole has a row of its own.

use alloc::vec::Vec;

use remuda_wire::codec::List;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::{FastRecordId, RecordId, StandardRecordId};
use remuda_wire::{object, Bytes32};

use super::erase::{apply_stored_orders, erase};
use super::read::{Items, Resolved, PAGE_BYTES};
use super::row::{Entry, Row};
use super::{Front, HistoryStore, HistoryTransaction};
use crate::item::pack;
use crate::{ItemAssurance, PositionKey, RowBytes, StoreError, StoredGap, StoredItem, StoredItemBody};

/// The numbers that a new hole keeps free.
pub(crate) const HOLE_ITEMS: u64 = 1 << 24;
/// The last record before a hole is sought among this many items.
const ITEMS_BEFORE: u64 = 16;

object! {
    /// Item numbers without items.
    #[derive(Copy)]
    pub struct Hole {
        count: u64,
        /// The first place that the position had not passed.
        from: RecordId,
        /// Whether every retained record from there on is stored.
        is_filled: bool,
    }
}

impl Hole {
    pub(crate) fn row(self, first_item: u64) -> Result<Vec<RowBytes>, StoreError> {
        Row { first_item, entries: alloc::vec![Entry::Hole(self)] }.encode()
    }

    /// The item that a reader gets for it. No such item is stored.
    pub(super) const fn as_item(&self) -> StoredItem {
        let gap = StoredGap { after: None, before: self.from, anchor: None };
        StoredItem { assurance: ItemAssurance::Claimed, body: StoredItemBody::Gap(gap) }
    }

    /// The id of the record after `point`, in the hole's stream.
    const fn id_at(&self, point: StreamPoint) -> RecordId {
        let StreamPoint { broker_epoch, next_sequence: sequence } = point;
        match self.from {
            RecordId::Fast(id) => RecordId::Fast(FastRecordId { broker_epoch, sequence, ..id }),
            RecordId::Standard(id) => RecordId::Standard(StandardRecordId { sequence, ..id }),
        }
    }
}

impl StoredItem {
    /// Whether it stands for an open hole. Its number is the hole's last.
    pub const fn is_hole(&self) -> bool {
        matches!((&self.body, self.assurance), (StoredItemBody::Gap(_), ItemAssurance::Claimed))
    }

    fn id_and_evidence(&self) -> Option<(RecordId, Bytes32)> {
        self.record().map(|(id, evidence, ..)| (id, *evidence))
    }
}

/// The hole that has this number, and its first number.
///
/// # Errors
/// [`StoreError`].
pub async fn hole_at(
    transaction: &dyn HistoryTransaction,
    key: PositionKey,
    number: u64,
) -> Result<Option<(u64, Hole)>, StoreError> {
    let Some(bytes) = transaction.rows(key, number.saturating_sub(1), 1).await?.pop() else { return Ok(None) };
    let row = Row::decode(&bytes)?;
    Ok(match row.entries[..] {
        [Entry::Hole(hole)] if (row.first_item..=row.last_item()).contains(&number) => Some((row.first_item, hole)),
        _ => None,
    })
}

/// An open hole, as it was when a reader began to fill it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenHole {
    key: PositionKey,
    first_item: u64,
    hole: Hole,
    /// The link that the next range must end with.
    pub front: Front,
}

/// Verified records that end at the front of a hole.
#[derive(Debug)]
pub struct Filling {
    /// Ascending. The first ones may precede the hole.
    pub records: Vec<StoredItem>,
    /// The front before them.
    pub front: Front,
    /// The start of the retained history, if the range has reached it.
    pub floor: Option<StreamPoint>,
}

impl OpenHole {
    /// `None` unless an open hole has this number.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn find(store: &impl HistoryStore, key: PositionKey, number: u64) -> Result<Option<Self>, StoreError> {
        let transaction = store.history(false)?;
        let found = hole_at(&transaction, key, number).await?;
        let Some((first_item, hole)) = found.filter(|(_, hole)| !hole.is_filled) else { return Ok(None) };
        let next = Items::new(key, first_item + hole.count - 1, 1).next(&transaction).await?;
        let (id, link) = next.and_then(|it| it.item.id_and_evidence()).ok_or(StoreError::Corrupt)?;
        let known_from = StreamPoint::before(id);
        let until = if matches!(id, RecordId::Fast(_)) { known_from.next() } else { known_from };
        let links = List::new(alloc::vec![link]).map_err(|_| StoreError::Corrupt)?;
        Ok(Some(Self { key, first_item, hole, front: Front { known_from, until, links, has_earlier: true } }))
    }

    /// Stores the records that lie in the hole, and closes it if they reach its start.
    /// Returns false, and stores nothing, if they follow another record than the stored one before the hole.
    ///
    /// # Errors
    /// [`StoreError::Conflict`] if the hole has changed meanwhile, or another [`StoreError`].
    pub async fn fill(&self, store: &impl HistoryStore, filling: Filling) -> Result<bool, StoreError> {
        let Filling { mut records, front, floor } = filling;
        let Self { key, first_item, hole, .. } = *self;
        let transaction = store.history(true)?;
        if hole_at(&transaction, key, first_item).await? != Some((first_item, hole)) {
            return Err(StoreError::Conflict);
        }
        let start = StreamPoint::before(hole.from);
        let is_older = |item: &StoredItem| item.record().is_some_and(|(id, ..)| StreamPoint::before(id) < start);
        let mut missed = records.split_off(records.partition_point(is_older));
        if let Some(older) = records.last().and_then(StoredItem::id_and_evidence) {
            if self.record_before(&transaction).await?.is_some_and(|stored| stored != older) {
                return Ok(false);
            }
        }
        apply_stored_orders(&transaction, &mut missed).await?;
        let orders: Vec<_> = missed.iter().filter_map(StoredItem::erasure_order).collect();
        if let Some(floor) = floor.filter(|floor| *floor > start) {
            missed.insert(0, StoredItem::gap(StoredGap { after: None, before: hole.id_at(floor), anchor: None }));
        }
        let added = u64::try_from(missed.len()).unwrap_or(u64::MAX);
        let count = hole.count.checked_sub(added).filter(|count| *count > 0).ok_or(StoreError::Quota)?;
        let is_filled = !front.has_earlier || front.known_from <= start;
        let mut rows = Hole { count, is_filled, ..hole }.row(first_item)?;
        rows.extend(pack(first_item + count, missed));
        rows.iter().try_for_each(|row| transaction.put_row(key, row))?;
        erase(&transaction, &orders).await?;
        transaction.complete().await.map(|()| true)
    }

    async fn record_before(
        &self,
        transaction: &dyn HistoryTransaction,
    ) -> Result<Option<(RecordId, Bytes32)>, StoreError> {
        let mut items = Items::new(self.key, self.first_item.saturating_sub(1 + ITEMS_BEFORE), PAGE_BYTES);
        let mut last = None;
        while let Some(Resolved { item, .. }) = items.next(transaction).await?.filter(|it| it.number < self.first_item)
        {
            if !matches!(item.body, StoredItemBody::Transition(_)) {
                last = item.id_and_evidence();
            }
        }
        Ok(last)
    }
}
