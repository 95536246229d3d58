//! Deleting stored items, and measuring them. Pruning never touches a position or the outbox.

use alloc::boxed::Box;
use alloc::vec::Vec;

use remuda_wire::Canonical;

use super::read::{Items, Resolved, PAGE_BYTES};
use super::row::{Entry, Row};
use super::share::{overlapping, refer_to};
use super::{earlier, Coverage, HistoryStore, HistoryTransaction};
use crate::retention::{ItemSize, Retention, Usage};
use crate::{PositionKey, StoreError};

/// Deletes the oldest items of a subscription and returns how many were deleted.
///
/// # Errors
/// [`StoreError`].
pub async fn prune(store: &impl HistoryStore, key: PositionKey, retention: Retention) -> Result<u64, StoreError> {
    match delete_oldest(store, key, retention, true).await {
        // A full database refuses the write that splits a row, but still deletes whole rows.
        Err(StoreError::Quota) => delete_oldest(store, key, retention, false).await,
        outcome => outcome,
    }
}

async fn delete_oldest(
    store: &impl HistoryStore,
    key: PositionKey,
    retention: Retention,
    may_split: bool,
) -> Result<u64, StoreError> {
    let transaction = store.history(true)?;
    let (mut items, mut sizes) = (Items::new(key, 0, PAGE_BYTES), Vec::new());
    while let Some(Resolved { number, item, .. }) = items.next(&transaction).await? {
        sizes.push(ItemSize {
            number,
            bytes: item.to_bytes().len(),
            created_at_ms: item.header().map(|it| it.created_at_ms),
        });
    }
    let expired = retention.expired(&sizes);
    let Some(last) = expired.last() else { return Ok(0) };
    let mut through = last.number;
    let mut rest =
        Row::decode(&transaction.rows(key, through.saturating_sub(1), 1).await?.pop().ok_or(StoreError::Corrupt)?)?;
    if !may_split && rest.last_item() > through {
        through = rest.first_item.saturating_sub(1);
        rest.entries.clear();
    }
    rest.skip_through(through);
    hand_over(&transaction, key, through).await?;
    transaction.delete_rows(key, through)?;
    earlier::forget(&transaction, key)?;
    rest.encode()?.iter().try_for_each(|row| transaction.put_row(key, row))?;
    transaction.complete().await?;
    Ok(u64::try_from(expired.partition_point(|item| item.number <= through)).unwrap_or(u64::MAX))
}

/// Deletes a subscription's items and its position.
///
/// # Errors
/// [`StoreError`].
pub async fn remove(store: &impl HistoryStore, key: PositionKey) -> Result<(), StoreError> {
    let transaction = store.history(true)?;
    hand_over(&transaction, key, u64::MAX).await?;
    transaction.delete_rows(key, u64::MAX)?;
    transaction.delete_position(key)?;
    transaction.delete_rows(key.receipts(), u64::MAX)?;
    earlier::forget(&transaction, key)?;
    let rest = transaction.catalog().await?;
    store.cached_catalog().replace(rest.into());
    transaction.complete().await.inspect_err(|_| drop(store.cached_catalog().take()))
}

/// Moves the records that others refer to out of the items of `key` up to `through`. The first referrer gets the bytes.
async fn hand_over(transaction: &dyn HistoryTransaction, key: PositionKey, through: u64) -> Result<(), StoreError> {
    let catalog = transaction.catalog().await?;
    let heirs = overlapping(&catalog, key);
    let is_affected =
        |entry: &Entry| matches!(entry, Entry::Reference(it) if it.position == key.0 && it.first_item <= through);
    for (index, heir) in heirs.iter().enumerate() {
        let mut affected = Vec::new();
        scan(transaction, heir.key(), &mut |row, _| {
            affected.extend(row.entries.iter().any(is_affected).then(|| row.first_item..=row.last_item()));
        })
        .await?;
        for numbers in affected {
            let first_item = *numbers.start();
            let mut items = Items::new(heir.key(), first_item.saturating_sub(1), 1);
            let mut entries = Vec::new();
            for _ in numbers {
                let Resolved { item, owner, .. } = items.next(transaction).await?.ok_or(StoreError::Corrupt)?;
                let is_moved = owner.0 == key && owner.1 <= through;
                let is_inline = is_moved || owner.0 == heir.key();
                entries.push((
                    is_moved,
                    if is_inline { Entry::Item(Box::new(item)) } else { Entry::referring_to(&item, owner) },
                ));
            }
            // Only the moved records may become references again. Others may refer to the heir's own.
            for earlier in heirs.iter().take(index) {
                let moved = entries.iter_mut().filter_map(|(is_moved, entry)| is_moved.then_some(entry));
                refer_to(transaction, earlier, moved.collect()).await?;
            }
            let row = Row { first_item, entries: entries.into_iter().map(|(_, entry)| entry).collect() };
            row.encode()?.iter().try_for_each(|row| transaction.put_row(heir.key(), row))?;
        }
    }
    Ok(())
}

/// The stored items and bytes of each catalogued subscription. A shared record's bytes count once.
///
/// # Errors
/// [`StoreError`].
pub async fn usage(store: &impl HistoryStore) -> Result<Vec<(Coverage, Usage)>, StoreError> {
    let transaction = store.history(false)?;
    let mut report = Vec::new();
    for coverage in transaction.catalog().await? {
        let mut usage = Usage::default();
        for key in [coverage.key(), coverage.key().earlier()] {
            scan(&transaction, key, &mut |row, bytes| usage.add(row.stored_items(), bytes)).await?;
        }
        report.push((coverage, usage));
    }
    Ok(report)
}

/// Visits every row of a subscription with its size.
async fn scan(
    transaction: &dyn HistoryTransaction,
    key: PositionKey,
    visit: &mut dyn FnMut(&Row, usize),
) -> Result<(), StoreError> {
    let mut after = 0;
    loop {
        let before = after;
        for bytes in transaction.rows(key, after, PAGE_BYTES).await? {
            let row = Row::decode(&bytes)?;
            if row.first_item > after {
                after = row.last_item().max(row.first_item);
                visit(&row, bytes.len());
            }
        }
        if after == before {
            return Ok(());
        }
    }
}
