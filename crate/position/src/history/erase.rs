//! Erasing stored payloads by the owner's orders (`spec/ERASURE.md`).
//!
//! The orders stay, because a page of earlier records may have left the provider before its order arrived.

use alloc::boxed::Box;
use alloc::vec::Vec;

use remuda_wire::erasure::{Order, Target};
use remuda_wire::payload::Erased;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::{RecordHeader, RecordId};
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, Canonical, Payload};

use super::read::PAGE_BYTES;
use super::row::{self, Entry, Row};
use super::share::seek;
use super::{HistoryStore, HistoryTransaction};
use crate::{PositionKey, RowBytes, StoreError, StoredItem, StoredItemBody};

/// Returns whether it has erased the item's payload.
type EraseItem<'a> = &'a dyn Fn(&mut StoredItem) -> bool;

/// Stores orders of one stream, and erases every stored payload that they cover. Their signatures must have been checked.
///
/// # Errors
/// [`StoreError`].
pub async fn erase(transaction: &dyn HistoryTransaction, orders: &[Order]) -> Result<(), StoreError> {
    let Some(stream_id) = orders.first().map(|order| order.stream_id) else { return Ok(()) };
    for order in orders {
        transaction.put_row(orders_key(stream_id), &list_row(order.id(), order.to_bytes()))?;
    }
    let span_in = |scope: &LaneScope| {
        let spans = orders.iter().filter(|order| scope.contains(&order.lane_id)).filter_map(span);
        spans.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))
    };
    erase_everywhere(transaction, stream_id, &span_in, &|item| erase_item(item, orders)).await
}

/// Erases the records at `places` of a replaced stream. `order` has erased their copies in a successor.
///
/// # Errors
/// [`StoreError`].
pub async fn erase_originals(
    transaction: &dyn HistoryTransaction,
    stream_id: Bytes32,
    order: &Order,
    places: &[StreamPoint],
) -> Result<(), StoreError> {
    let span = places.iter().copied().min().zip(places.iter().copied().max());
    let erase = |item: &mut StoredItem| {
        let Some((id, header, payload)) = record_of(item) else { return false };
        let is_meant = places.contains(&StreamPoint::before(id)) && payload.is_content(header);
        if is_meant {
            *payload = Payload::Erased(Box::new(Erased { payload_hash: payload.hash(), order: order.clone() }));
        }
        is_meant
    };
    erase_everywhere(transaction, stream_id, &|_| span, &erase).await
}

/// `span_in` gives the first and the last place that `erase` can change in a scope.
async fn erase_everywhere(
    transaction: &dyn HistoryTransaction,
    stream_id: Bytes32,
    span_in: &dyn Fn(&LaneScope) -> Option<(StreamPoint, StreamPoint)>,
    erase: EraseItem<'_>,
) -> Result<(), StoreError> {
    for coverage in transaction.catalog().await? {
        let Some((first, last)) = span_in(&coverage.scope) else { continue };
        if let Some(after) = seek(transaction, coverage.key(), row::Order::at(first)).await? {
            erase_rows(transaction, coverage.key(), (after, Some(row::Order::at(last))), erase).await?;
        }
        erase_rows(transaction, coverage.key().earlier(), (0, None), erase).await?;
    }
    for key in list(transaction, dead_letters_key(stream_id)).await? {
        erase_rows(transaction, PositionKey(key), (0, None), erase).await?;
    }
    Ok(())
}

/// Makes erasures reach the dead letters that are stored under `key`, which the catalog does not list.
///
/// # Errors
/// [`StoreError`].
pub async fn list_dead_letters(
    store: &impl HistoryStore,
    stream_id: Bytes32,
    key: PositionKey,
) -> Result<(), StoreError> {
    let transaction = store.history(true)?;
    if !list(&transaction, dead_letters_key(stream_id)).await?.contains(&key.0) {
        transaction.put_row(dead_letters_key(stream_id), &list_row(key.0, key.0.to_bytes()))?;
        let orders = stored_orders(&transaction, stream_id).await?;
        erase_rows(&transaction, key, (0, None), &|item| erase_item(item, &orders)).await?;
    }
    transaction.complete().await
}

/// Applies the stored orders of their stream to records that are not stored yet, or will not be.
///
/// # Errors
/// [`StoreError`].
pub async fn apply_stored_orders(
    transaction: &dyn HistoryTransaction,
    records: &mut [StoredItem],
) -> Result<(), StoreError> {
    let Some(stream_id) = records.iter().find_map(|item| Some(item.header()?.stream_id)) else { return Ok(()) };
    let orders = stored_orders(transaction, stream_id).await?;
    for item in records {
        erase_item(item, &orders);
    }
    Ok(())
}

/// Deletes the orders of a stream whose records are deleted too.
///
/// # Errors
/// [`StoreError`].
pub fn delete_orders(transaction: &dyn HistoryTransaction, stream_id: Bytes32) -> Result<(), StoreError> {
    transaction.delete_rows(orders_key(stream_id), u64::MAX)?;
    transaction.delete_rows(dead_letters_key(stream_id), u64::MAX)
}

async fn stored_orders(transaction: &dyn HistoryTransaction, stream_id: Bytes32) -> Result<Vec<Order>, StoreError> {
    list(transaction, orders_key(stream_id)).await
}

/// Returns whether one of the orders has erased the item's payload.
fn erase_item(item: &mut StoredItem, orders: &[Order]) -> bool {
    let Some((id, header, payload)) = record_of(item) else { return false };
    orders.iter().any(|order| payload.erase(id, header, order).is_some())
}

fn record_of(item: &mut StoredItem) -> Option<(RecordId, &RecordHeader, &mut Payload)> {
    match &mut item.body {
        StoredItemBody::Record(it) => Some((RecordId::Fast(it.record_id), &it.header, &mut it.payload)),
        StoredItemBody::StandardRecord(it) => Some((RecordId::Standard(it.record_id), &it.header, &mut it.payload)),
        StoredItemBody::DeadLetter(it) => {
            Some((RecordId::Standard(it.record.record_id), &it.record.header, &mut it.record.payload))
        }
        _ => None,
    }
}

/// The places of the first and the last record that an order can cover.
fn span(order: &Order) -> Option<(StreamPoint, StreamPoint)> {
    match &order.target {
        Target::Records(records) => {
            records.iter().map(|it| it.place).min().zip(records.iter().map(|it| it.place).max())
        }
        Target::Through(last) => Some((StreamPoint::START, *last)),
        Target::Files(_) | Target::Edits(_) => None,
    }
}

/// Rewrites the rows after the item `after`. With `last`, it stops at the row that reaches this place.
async fn erase_rows(
    transaction: &dyn HistoryTransaction,
    key: PositionKey,
    (mut after, last): (u64, Option<row::Order>),
    erase: EraseItem<'_>,
) -> Result<(), StoreError> {
    loop {
        let before = after;
        for bytes in transaction.rows(key, after, PAGE_BYTES).await? {
            let mut row = Row::decode(&bytes)?;
            after = after.max(row.last_item());
            let is_last = last.zip(row.entries.last()).is_some_and(|(last, entry)| entry.last() >= last);
            let mut is_changed = false;
            for entry in &mut row.entries {
                if let Entry::Item(item) = entry {
                    is_changed |= erase(item);
                }
            }
            if is_changed {
                row.encode()?.iter().try_for_each(|row| transaction.put_row(key, row))?;
            }
            if is_last {
                return Ok(());
            }
        }
        if after == before {
            return Ok(());
        }
    }
}

fn orders_key(stream_id: Bytes32) -> PositionKey {
    PositionKey(stream_id).variant(b"erasure-orders")
}

fn dead_letters_key(stream_id: Bytes32) -> PositionKey {
    PositionKey(stream_id).variant(b"dead-letter-positions")
}

/// A row of a list. The start of a hash is its number, so storing a value again changes nothing.
fn list_row(Bytes32([a, b, c, d, e, f, g, h, ..]): Bytes32, bytes: Vec<u8>) -> RowBytes {
    RowBytes { first_item: u64::from_be_bytes([a, b, c, d, e, f, g, h]), bytes }
}

async fn list<T: Canonical>(transaction: &dyn HistoryTransaction, key: PositionKey) -> Result<Vec<T>, StoreError> {
    let rows = transaction.rows(key, 0, usize::MAX).await?;
    rows.iter().map(|row| T::from_bytes(row).map_err(|_| StoreError::Corrupt)).collect()
}
