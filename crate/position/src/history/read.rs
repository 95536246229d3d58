//! Reading a subscription's items, following references.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use remuda_wire::{Bytes32, Canonical};
use vecmap::VecMap;

use super::row::{Entry, Row};
use super::{HistoryStore, HistoryTransaction};
use crate::{PositionKey, StoreError, StoredItem, StoredItemBody};

/// Bytes of rows that a scan loads at a time.
pub(super) const PAGE_BYTES: usize = 256 * 1024;

/// The entries of one subscription in order, with references unresolved.
pub(super) struct Entries {
    key: PositionKey,
    /// The number of the last item that was returned or skipped.
    after: u64,
    loaded: VecDeque<Entry>,
    page_bytes: usize,
}

impl Entries {
    pub const fn new(key: PositionKey, after: u64, page_bytes: usize) -> Self {
        Self { key, after, loaded: VecDeque::new(), page_bytes }
    }

    /// The next item's number and entry. A reference is returned one item at a time, and a hole with its last number.
    pub async fn next(&mut self, transaction: &dyn HistoryTransaction) -> Result<Option<(u64, Entry)>, StoreError> {
        if self.loaded.is_empty() {
            for bytes in transaction.rows(self.key, self.after, self.page_bytes).await? {
                let mut row = Row::decode(&bytes)?;
                if self.loaded.is_empty() {
                    row.skip_through(self.after);
                    // Earlier items may have been pruned.
                    self.after = self.after.max(row.first_item.saturating_sub(1));
                }
                self.loaded.extend(row.entries);
            }
        }
        Ok(self.pop())
    }

    fn pop(&mut self) -> Option<(u64, Entry)> {
        let mut entry = self.loaded.pop_front()?;
        if let Entry::Reference(reference) = &mut entry {
            let mut rest = *reference;
            (rest.first_item, rest.count) = (rest.first_item.saturating_add(1), rest.count.saturating_sub(1));
            if rest.count > 0 {
                self.loaded.push_front(Entry::Reference(rest));
            }
            reference.count = 1;
        }
        self.after = self.after.saturating_add(entry.count());
        Some((self.after, entry))
    }

    fn skip_through(&mut self, after: u64) {
        while self.after < after && self.pop().is_some() {}
        self.after = self.after.max(after);
    }
}

/// An item with its bytes.
pub(super) struct Resolved {
    pub number: u64,
    pub item: StoredItem,
    /// The subscription and item number that store the bytes.
    pub owner: (PositionKey, u64),
}

/// The items of one subscription in order.
pub(super) struct Items {
    own: Entries,
    owners: VecMap<PositionKey, Entries>,
}

impl Items {
    pub const fn new(key: PositionKey, after: u64, page_bytes: usize) -> Self {
        Self { own: Entries::new(key, after, page_bytes), owners: VecMap::new() }
    }

    pub async fn next(&mut self, transaction: &dyn HistoryTransaction) -> Result<Option<Resolved>, StoreError> {
        let (number, reference) = loop {
            let Some((number, entry)) = self.own.next(transaction).await? else { return Ok(None) };
            let item = match entry {
                Entry::Reference(reference) => break (number, reference),
                Entry::Hole(hole) if hole.is_filled => continue,
                Entry::Hole(hole) => hole.as_item(),
                Entry::Item(item) => *item,
            };
            return Ok(Some(Resolved { number, item, owner: (self.own.key, number) }));
        };
        let key = PositionKey(reference.position);
        let entries = self.owners.entry(key).or_insert(Entries::new(key, 0, self.own.page_bytes.min(PAGE_BYTES)));
        entries.skip_through(reference.first_item.saturating_sub(1));
        match entries.next(transaction).await? {
            Some((found, Entry::Item(item))) if found == reference.first_item => {
                let item = StoredItem { assurance: reference.assurance, ..*item };
                Ok(Some(Resolved { number, item, owner: (key, found) }))
            }
            _ => Err(StoreError::Corrupt),
        }
    }
}

/// The stored items after `after` with their numbers: about `max_bytes` of them, and at least one if there is one.
///
/// # Errors
/// [`StoreError`].
pub async fn read(
    store: &impl HistoryStore,
    key: PositionKey,
    after: u64,
    max_bytes: usize,
) -> Result<Vec<(u64, StoredItem)>, StoreError> {
    let transaction = store.history(false)?;
    let mut items = Items::new(key, after, max_bytes);
    let (mut page, mut referenced_bytes) = (Vec::new(), 0);
    while let Some(Resolved { number, item, owner }) = items.next(&transaction).await? {
        if owner.0 != key {
            referenced_bytes += item.to_bytes().len();
        }
        page.push((number, item));
        if items.own.loaded.is_empty() || referenced_bytes > max_bytes {
            break;
        }
    }
    transaction.complete().await?;
    Ok(page)
}

/// Whether the item after the number `after` was pruned. Its number may also be unused, in a filled hole.
///
/// # Errors
/// [`StoreError`].
pub async fn is_pruned(store: &impl HistoryStore, key: PositionKey, after: u64) -> Result<bool, StoreError> {
    let Some(row) = store.history(false)?.rows(key, after, 1).await?.pop() else { return Ok(true) };
    Ok(Row::decode(&row)?.first_item > after.saturating_add(1))
}

/// The stream of a position that has no catalog entry, or `None` if it stores no record or snapshot.
///
/// # Errors
/// [`StoreError`].
pub async fn stream_of(transaction: &dyn HistoryTransaction, key: PositionKey) -> Result<Option<Bytes32>, StoreError> {
    let mut items = Items::new(key, 0, 1);
    while let Some(Resolved { item, .. }) = items.next(transaction).await? {
        let stream_id = match &item.body {
            StoredItemBody::Snapshot(snapshot) => snapshot.manifests.first().map(|manifest| manifest.stream_id),
            _ => item.header().map(|header| header.stream_id),
        };
        if stream_id.is_some() {
            return Ok(stream_id);
        }
    }
    Ok(None)
}
