//! The records before a subscription's first item.
//!
//! They are stored under a position of their own, newest first, so item numbers only ever grow.
//! That position holds the [`Front`]: the link that the next older page must end with.

use alloc::vec::Vec;

use remuda_verify::sorted::SortedMap;
use remuda_wire::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use remuda_wire::codec::{Canonical, List};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordId;
use remuda_wire::scope::LaneScope;
use remuda_wire::{object, Bytes32};

use super::erase::apply_stored_orders;
use super::read::{Items, Resolved, PAGE_BYTES};
use super::{HistoryStore, HistoryTransaction};
use crate::item::pack;
use crate::{Boundary, PositionKey, StoreError, StoredItem, StoredItemBody, StoredPosition};

object! {
    /// Where the stored history of a subscription starts.
    pub struct Front {
        /// Every record from here on is stored.
        known_from: StreamPoint,
        /// The end of the next range. It passes `known_from` when the link is the checkpoint of a stored record.
        until: StreamPoint,
        /// Fast: the digest that the range ends with. Standard: the oldest known receipt of each chain.
        links: List<Bytes32, MAX_PROOF_LANES_PER_SUBSCRIPTION>,
        /// False once a range has reached the start of the retained history.
        has_earlier: bool,
    }
}

object! {
    /// The position of the earlier records, as it is stored.
    pub struct EarlierPosition {
        revision: u64,
        front: Front,
        last_item: u64,
    }
}

/// The front of a subscription's history, or `None` before it has a position.
///
/// # Errors
/// [`StoreError`].
pub async fn front(
    store: &impl HistoryStore,
    key: PositionKey,
    scope: &LaneScope,
) -> Result<Option<Front>, StoreError> {
    let transaction = store.history(false)?;
    let front = current(&transaction, key, scope).await?.map(|position| position.front);
    transaction.complete().await.map(|()| front)
}

/// Verified records before the stored ones of a subscription.
#[derive(Debug)]
pub struct Extension {
    /// The subscription.
    pub key: PositionKey,
    /// Its lanes.
    pub scope: LaneScope,
    /// The front at which the records end.
    pub from: Front,
    /// The front before them.
    pub to: Front,
    /// Ascending.
    pub records: Vec<StoredItem>,
}

/// Stores extensions in one transaction, and moves their fronts. It leaves out one whose front has moved meanwhile.
///
/// # Errors
/// [`StoreError`].
pub async fn extend(store: &impl HistoryStore, extensions: Vec<Extension>) -> Result<(), StoreError> {
    let transaction = store.history(true)?;
    for Extension { key, scope, from, to, mut records } in extensions {
        // Without stored records the front follows the position, which only moves past batches that have none.
        let is_current =
            |it: &EarlierPosition| it.front == from || it.revision == 0 && it.front.known_from > from.known_from;
        let stored = current(&transaction, key, &scope).await?.filter(is_current);
        let Some(EarlierPosition { revision, last_item, .. }) = stored else { continue };
        apply_stored_orders(&transaction, &mut records).await?;
        let count = u64::try_from(records.len()).unwrap_or(u64::MAX);
        for row in pack(last_item.saturating_add(1), records.into_iter().rev()) {
            transaction.put_row(key.earlier(), &row)?;
        }
        let position = EarlierPosition {
            revision: revision.saturating_add(1),
            front: to,
            last_item: last_item.saturating_add(count),
        };
        transaction.put_position(key.earlier(), &StoredPosition::Earlier(position).to_bytes())?;
    }
    transaction.complete().await
}

/// Deletes the earlier records of a subscription.
pub(super) fn forget(transaction: &dyn HistoryTransaction, key: PositionKey) -> Result<(), StoreError> {
    transaction.delete_rows(key.earlier(), u64::MAX)?;
    transaction.delete_position(key.earlier())
}

async fn current(
    transaction: &dyn HistoryTransaction,
    key: PositionKey,
    scope: &LaneScope,
) -> Result<Option<EarlierPosition>, StoreError> {
    if let Some(StoredPosition::Earlier(position)) = transaction.position(key.earlier()).await? {
        return Ok(Some(position));
    }
    let (mut items, mut first, mut oldest) = (Items::new(key, 0, PAGE_BYTES), None, SortedMap::new());
    while let Some(Resolved { item, .. }) = items.next(transaction).await? {
        let (id, lane, link) = match item.body {
            StoredItemBody::Record(it) => (RecordId::Fast(it.record_id), it.header.lane_id, it.checkpoint),
            StoredItemBody::StandardRecord(it) => (RecordId::Standard(it.record_id), it.header.lane_id, it.receipt),
            _ => continue,
        };
        first.get_or_insert(id);
        oldest.get_or_insert_with(lane, || link);
        if matches!(id, RecordId::Fast(_)) || oldest.len() >= scope.lanes().map_or(1, <[_]>::len) {
            break;
        }
    }
    let (known_from, links) = match first {
        Some(id) => (StreamPoint::before(id), oldest.iter().map(|(_, link)| *link).collect()),
        None => {
            let Some(stored) = transaction.position(key).await? else { return Ok(None) };
            let boundary = Boundary::stored(key, stored);
            let tails = boundary.receipt_tails();
            let is_at_head = boundary.revision() == Some(1) && boundary.last_item() == 0;
            let link = boundary.tail().or(tails.first().copied().filter(|_| tails.len() == 1 || is_at_head));
            (boundary.end().ok_or(StoreError::Corrupt)?, Vec::from_iter(link))
        }
    };
    let until = if matches!(first, Some(RecordId::Fast(_))) { known_from.next() } else { known_from };
    let links = List::new(links).map_err(|_| StoreError::Corrupt)?;
    Ok(Some(EarlierPosition {
        revision: 0,
        front: Front { known_from, until, links, has_earlier: true },
        last_item: 0,
    }))
}
