//! A store in memory: for tests, and for a page that asks for no durability by name.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;

use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes32, Canonical};

use crate::boundary::{PositionKey, StoredPosition};
use crate::history::{erase, share, Answer, Coverage, HistoryStore, HistoryTransaction};
use crate::item::RowBytes;
use crate::outbox::cursor::Cursor;
use crate::outbox::rows::{self, Address};
use crate::outbox::{AppendOrder, Enqueued, OutboxChanges, OutboxEntry, OutboxKey, OutboxWrite};
use crate::store::{Fence, Store, StoreError, Write, WriteSet};

/// Positions, rows and outboxes in three maps.
#[derive(Debug, Default)]
pub struct MemoryStore {
    inner: RefCell<Inner>,
    cached_catalog: RefCell<Rc<[Coverage]>>,
}

#[derive(Debug, Default)]
struct Inner {
    fence: u64,
    catalog: Vec<Coverage>,
    positions: Table,
    rows: Table,
    outbox: Table,
}

/// Each further type of map would add its code to a page's download.
type Table = BTreeMap<Vec<u8>, Vec<u8>>;

fn row_key(PositionKey(key): PositionKey, first_item: u64) -> Vec<u8> {
    [&key.0[..], &first_item.to_be_bytes()].concat()
}

impl MemoryStore {
    /// The fence of the current owner.
    pub fn fence(&self) -> Fence {
        Fence(self.inner.borrow().fence)
    }

    async fn change_outbox(&self, changes: &OutboxChanges) -> Result<(), StoreError> {
        address(changes.key).change(&self, &changes.changes).await
    }
}

impl Store for MemoryStore {
    async fn take_fence(&self) -> Result<Fence, StoreError> {
        let mut inner = self.inner.borrow_mut();
        inner.fence += 1;
        Ok(Fence(inner.fence))
    }

    async fn load(&self, key: PositionKey) -> Result<Option<StoredPosition>, StoreError> {
        self.inner.borrow().load(key)
    }

    async fn apply_all(&self, writes: &[Write<'_>]) -> Result<(), StoreError> {
        writes.iter().try_for_each(|(write, _)| self.inner.borrow().check(write))?;
        let catalog = Rc::clone(&self.cached_catalog.borrow());
        for (write, _) in writes {
            let rows = share(&self, &catalog, write.key, &write.rows).await?;
            if let Some(changes) = &write.outbox {
                self.change_outbox(changes).await?;
            }
            self.inner.borrow_mut().write(write, &rows);
            erase(&self, &write.orders).await?;
        }
        Ok(())
    }

    async fn rows_after(
        &self,
        key: PositionKey,
        after_item: u64,
        max_bytes: usize,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        let inner = self.inner.borrow();
        let next = row_key(key, after_item.saturating_add(1));
        let start =
            inner.rows.range(row_key(key, 0)..=next.clone()).next_back().map_or(next, |(first, _)| first.clone());
        Ok(page(inner.rows.range(start..=row_key(key, u64::MAX)).map(|(_, bytes)| bytes), max_bytes))
    }

    async fn enqueue_all(
        &self,
        key: OutboxKey,
        requests: &[(AppendRequest, AppendOrder)],
    ) -> Result<Enqueued, StoreError> {
        address(key).add_ordinary(self, requests).await
    }

    async fn outbox_after(&self, key: OutboxKey, after: u64, max_bytes: usize) -> Result<Vec<OutboxEntry>, StoreError> {
        address(key).entries(&self, after, max_bytes).await
    }

    async fn outbox_page(
        &self,
        key: OutboxKey,
        cursor: Cursor,
        after: u64,
        max_bytes: usize,
    ) -> Result<(Cursor, Vec<OutboxEntry>), StoreError> {
        cursor.read(&self, &address(key), after, max_bytes).await
    }

    async fn settle(&self, write: &OutboxWrite) -> Result<(), StoreError> {
        if self.fence() != write.fence {
            return Err(StoreError::Fenced);
        }
        self.change_outbox(&write.changes).await
    }
}

/// Only the rules for held entries need the id of the stream.
fn address(key: OutboxKey) -> Address {
    Address::new(key, Bytes32::ZERO)
}

/// No method waits or fails, so a sequence of them is atomic.
impl rows::Rows for &MemoryStore {
    async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.inner.borrow().outbox.get(key).cloned())
    }

    async fn range(&self, first: &[u8], last: &[u8], max_bytes: usize) -> Result<Vec<Vec<u8>>, StoreError> {
        Ok(page(self.inner.borrow().outbox.range(first.to_vec()..=last.to_vec()).map(|(_, row)| row), max_bytes))
    }

    fn put(&self, key: &[u8], row: &[u8]) -> Result<(), StoreError> {
        self.inner.borrow_mut().outbox.insert(key.into(), row.into());
        Ok(())
    }

    fn delete(&self, key: &[u8]) -> Result<(), StoreError> {
        self.inner.borrow_mut().outbox.remove(key);
        Ok(())
    }
}

impl rows::Transaction for &MemoryStore {
    async fn commit(self) -> Result<(), StoreError> {
        Ok(())
    }
}

/// The first row, and then those that fit into `max_bytes`.
fn page<'a>(rows: impl Iterator<Item = &'a Vec<u8>>, max_bytes: usize) -> Vec<Vec<u8>> {
    let mut taken = 0;
    let fits = |bytes: &&Vec<u8>| {
        let is_first = taken == 0;
        taken += bytes.len();
        is_first || taken <= max_bytes
    };
    rows.take_while(fits).cloned().collect()
}

impl HistoryStore for MemoryStore {
    type Transaction<'a> = &'a Self;

    fn history(&self, _: bool) -> Result<&Self, StoreError> {
        Ok(self)
    }

    fn cached_catalog(&self) -> &RefCell<Rc<[Coverage]>> {
        &self.cached_catalog
    }
}

/// No method waits or fails, so a sequence of them is atomic.
impl HistoryTransaction for &MemoryStore {
    fn catalog(&self) -> Answer<'_, Vec<Coverage>> {
        Box::pin(async move { Ok(self.inner.borrow().catalog.clone()) })
    }

    fn put_coverage(&self, coverage: &Coverage) -> Result<(), StoreError> {
        self.inner.borrow_mut().catalog.push(coverage.clone());
        Ok(())
    }

    fn positions<'a>(&'a self, keys: &'a [PositionKey]) -> Answer<'a, Vec<Option<StoredPosition>>> {
        Box::pin(async move { keys.iter().map(|key| self.inner.borrow().load(*key)).collect() })
    }

    fn first_rows<'a>(&'a self, keys: &'a [PositionKey]) -> Answer<'a, Vec<Option<Vec<u8>>>> {
        Box::pin(async move {
            Ok(keys.iter().map(|key| self.inner.borrow().rows.get(&row_key(*key, 1)).cloned()).collect())
        })
    }

    fn put_position(&self, key: PositionKey, position: &[u8]) -> Result<(), StoreError> {
        self.inner.borrow_mut().positions.insert(key.0.to_bytes(), position.into());
        Ok(())
    }

    fn delete_position(&self, key: PositionKey) -> Result<(), StoreError> {
        let mut inner = self.inner.borrow_mut();
        inner.positions.remove(&key.0.to_bytes());
        inner.catalog.retain(|coverage| coverage.key() != key);
        Ok(())
    }

    fn rows(&self, key: PositionKey, after_item: u64, max_bytes: usize) -> Answer<'_, Vec<Vec<u8>>> {
        Box::pin(async move { self.rows_after(key, after_item, max_bytes).await })
    }

    fn put_row(&self, key: PositionKey, row: &RowBytes) -> Result<(), StoreError> {
        self.inner.borrow_mut().rows.insert(row_key(key, row.first_item), row.bytes.clone());
        Ok(())
    }

    fn delete_rows(&self, key: PositionKey, through: u64) -> Result<(), StoreError> {
        let rows = &mut self.inner.borrow_mut().rows;
        while let Some((first, _)) = rows.range(row_key(key, 0)..=row_key(key, through)).next() {
            rows.remove(&first.clone());
        }
        Ok(())
    }

    async fn complete(self) -> Result<(), StoreError> {
        Ok(())
    }
}

impl Inner {
    fn check(&self, write: &WriteSet) -> Result<(), StoreError> {
        if self.fence != write.fence.0 {
            return Err(StoreError::Fenced);
        }
        if self.load(write.key)?.map(|position| position.revision()) != write.expected {
            return Err(StoreError::Conflict);
        }
        Ok(())
    }

    fn write(&mut self, write: &WriteSet, rows: &[RowBytes]) {
        for row in rows {
            self.rows.insert(row_key(write.key, row.first_item), row.bytes.clone());
        }
        self.positions.insert(write.key.0.to_bytes(), write.position.clone());
    }

    fn load(&self, key: PositionKey) -> Result<Option<StoredPosition>, StoreError> {
        let decode = |bytes: &Vec<u8>| StoredPosition::from_bytes(bytes).map_err(|_| StoreError::Corrupt);
        self.positions.get(&key.0.to_bytes()).map(decode).transpose()
    }
}
