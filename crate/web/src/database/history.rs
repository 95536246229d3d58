//! [`HistoryTransaction`] in IndexedDB.

use std::cell::RefCell;
use std::rc::Rc;

use remuda_position::history::{Answer, Coverage, HistoryStore, HistoryTransaction};
use remuda_position::{PositionKey, RowBytes, StoreError, StoredPosition};
use remuda_wire::{Bytes32, Canonical};

use super::object_store::ObjectStore;
use super::schema::{numbered_key, CATALOG, POSITIONS, ROWS};
use super::shared_read::Shared;
use super::transaction::{Mode, Transaction};
use super::IdbStore;

/// A transaction on the data of one stream.
pub struct IdbHistory {
    shared: Rc<Shared>,
    is_writable: bool,
    pub(super) stream: Bytes32,
}

impl IdbHistory {
    pub(super) fn writing(transaction: Transaction, stream: Bytes32) -> Self {
        Self { shared: Shared::new(transaction), is_writable: true, stream }
    }

    pub(super) fn store(&self, name: &str) -> Result<ObjectStore, StoreError> {
        self.shared.transaction.store(name)
    }

    fn catalog_key(&self, position: Bytes32) -> Vec<u8> {
        [self.stream.0, position.0].concat()
    }
}

fn decode_position(bytes: Option<Vec<u8>>) -> Result<Option<StoredPosition>, StoreError> {
    bytes.map(|bytes| StoredPosition::from_bytes(&bytes).map_err(|_| StoreError::Corrupt)).transpose()
}

impl HistoryStore for IdbStore {
    type Transaction<'a> = IdbHistory;

    fn history(&self, is_writable: bool) -> Result<IdbHistory, StoreError> {
        let stores = [POSITIONS, ROWS, CATALOG];
        if is_writable {
            return Ok(IdbHistory::writing(self.begin(&stores, Mode::WriteStrict)?, self.stream));
        }
        if self.is_evicted() {
            return Err(StoreError::Evicted);
        }
        let shared = self.current_read.join(|| self.begin(&stores, Mode::Read))?;
        Ok(IdbHistory { shared, is_writable, stream: self.stream })
    }

    fn cached_catalog(&self) -> &RefCell<Rc<[Coverage]>> {
        &self.catalog
    }
}

impl HistoryTransaction for IdbHistory {
    fn catalog(&self) -> Answer<'_, Vec<Coverage>> {
        Box::pin(async move {
            let (first, last) = (self.catalog_key(Bytes32::ZERO), self.catalog_key(Bytes32([u8::MAX; 32])));
            let values = self.store(CATALOG)?.values(&first, &last, usize::MAX).await?;
            values.iter().map(|value| Coverage::from_bytes(&value.to_vec()).map_err(|_| StoreError::Corrupt)).collect()
        })
    }

    fn put_coverage(&self, coverage: &Coverage) -> Result<(), StoreError> {
        self.store(CATALOG)?.put(&self.catalog_key(coverage.position), &coverage.to_bytes())
    }

    fn positions<'a>(&'a self, keys: &'a [PositionKey]) -> Answer<'a, Vec<Option<StoredPosition>>> {
        Box::pin(async move {
            let store = self.store(POSITIONS)?;
            let values = store.get_each(keys.iter().map(|PositionKey(key)| &key.0[..]))?;
            values.await?.into_iter().map(decode_position).collect()
        })
    }

    fn first_rows<'a>(&'a self, keys: &'a [PositionKey]) -> Answer<'a, Vec<Option<Vec<u8>>>> {
        Box::pin(async move {
            let keys: Vec<_> = keys.iter().map(|key| numbered_key(&key.0, 1)).collect();
            let rows = self.store(ROWS)?;
            let values = rows.get_each(keys.iter().map(Vec::as_slice))?;
            values.await
        })
    }

    fn put_position(&self, PositionKey(key): PositionKey, position: &[u8]) -> Result<(), StoreError> {
        self.store(POSITIONS)?.put(&key.0, position)
    }

    fn delete_position(&self, PositionKey(key): PositionKey) -> Result<(), StoreError> {
        self.store(POSITIONS)?.delete(&key.0)?;
        self.store(CATALOG)?.delete(&self.catalog_key(key))
    }

    fn rows(&self, PositionKey(key): PositionKey, after_item: u64, max_bytes: usize) -> Answer<'_, Vec<Vec<u8>>> {
        Box::pin(async move {
            let rows = self.store(ROWS)?;
            let (start, next) = (numbered_key(&key, 0), numbered_key(&key, after_item.saturating_add(1)));
            let first = if after_item == 0 { start } else { rows.last_key(&start, &next).await?.unwrap_or(next) };
            let page = rows.page(&first, &numbered_key(&key, u64::MAX), usize::MAX, max_bytes).await?;
            Ok(page.into_iter().map(|(_, row)| row).collect())
        })
    }

    fn put_row(&self, key: PositionKey, row: &RowBytes) -> Result<(), StoreError> {
        self.store(ROWS)?.put(&numbered_key(&key.0, row.first_item), &row.bytes)
    }

    fn delete_rows(&self, key: PositionKey, through: u64) -> Result<(), StoreError> {
        self.store(ROWS)?.delete_range(&numbered_key(&key.0, 0), &numbered_key(&key.0, through))
    }

    async fn complete(self) -> Result<(), StoreError> {
        if self.is_writable {
            return Rc::into_inner(self.shared).ok_or(StoreError::Aborted)?.transaction.complete().await;
        }
        self.shared.leave().await;
        Ok(())
    }
}
