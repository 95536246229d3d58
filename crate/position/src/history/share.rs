//! Replacing records that are already stored with references.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use super::read::{Entries, PAGE_BYTES};
use super::row::{Entry, Order, Row};
use super::{Coverage, HistoryTransaction};
use crate::{Boundary, PositionKey, RowBytes, StoreError};

/// The rows to write for a commit to `key`.
///
/// # Errors
/// [`StoreError`].
pub async fn share<'a>(
    transaction: &dyn HistoryTransaction,
    catalog: &[Coverage],
    key: PositionKey,
    rows: &'a [RowBytes],
) -> Result<Cow<'a, [RowBytes]>, StoreError> {
    let others = overlapping(catalog, key);
    let Some(first) = rows.first().filter(|_| !others.is_empty()) else { return Ok(Cow::Borrowed(rows)) };
    let mut all = Row { first_item: first.first_item, entries: Vec::new() };
    for row in rows {
        all.entries.extend(Row::decode(&row.bytes)?.entries);
    }
    for other in others {
        refer_to(transaction, other, all.entries.iter_mut().collect()).await?;
    }
    all.encode().map(Cow::Owned)
}

pub(super) fn overlapping(catalog: &[Coverage], key: PositionKey) -> Vec<&Coverage> {
    let own = catalog.iter().find(|coverage| coverage.key() == key);
    catalog.iter().filter(|other| own.is_some_and(|own| own.overlaps(other))).collect()
}

/// Turns each of the ascending `entries` into a reference if `other` stores the identical record.
pub(super) async fn refer_to(
    transaction: &dyn HistoryTransaction,
    other: &Coverage,
    mut entries: Vec<&mut Entry>,
) -> Result<(), StoreError> {
    entries.retain(
        |entry| matches!(entry, Entry::Item(item) if item.header().is_some_and(|it| other.scope.contains(&it.lane_id))),
    );
    let Some(first) = entries.first().map(|entry| entry.last()) else { return Ok(()) };
    let Some(after) = seek(transaction, other.key(), first).await? else { return Ok(()) };
    let mut stored = Entries::new(other.key(), after, PAGE_BYTES);
    let mut wanted = entries.into_iter().peekable();
    while wanted.peek().is_some() {
        let Some((number, found)) = stored.next(transaction).await? else { break };
        while let Some(entry) = wanted.next_if(|entry| entry.last() <= found.last()) {
            match (&*entry, &found) {
                (Entry::Item(ours), Entry::Item(theirs)) if ours.body == theirs.body => {
                    *entry = Entry::referring_to(ours, (other.key(), number));
                }
                _ => {}
            }
        }
    }
    Ok(())
}

/// The item number before the row that would hold `order`, or `None` if the position has not reached it.
pub(super) async fn seek(
    transaction: &dyn HistoryTransaction,
    key: PositionKey,
    order: Order,
) -> Result<Option<u64>, StoreError> {
    let Some(boundary) = transaction.position(key).await?.map(|stored| Boundary::stored(key, stored)) else {
        return Ok(None);
    };
    if boundary.last_record().is_some_and(|last| Order::of(last) < order) {
        return Ok(None);
    }
    // Gallops from the end, because live subscriptions differ by a row or two.
    let (mut low, mut high, mut step) = (0, boundary.last_item(), 1_u64);
    while low < high {
        let probe = high.saturating_sub(step).max(low.midpoint(high));
        step = step.saturating_mul(8);
        let Some(bytes) = transaction.rows(key, probe, 1).await?.pop() else { return Ok(None) };
        let row = Row::decode(&bytes)?;
        if row.entries.last().is_none_or(|entry| entry.last() < order) {
            low = row.last_item().max(probe + 1);
        } else {
            high = row.first_item.saturating_sub(1).min(probe);
        }
    }
    Ok(Some(low))
}
