//! [`HistoryTransaction`] in IndexedDB.

use std::cell::RefCell;
use std::rc::Rc;

use remuda_position::history::{Coverage, HistoryStore, HistoryTransaction};
use remuda_position::{PositionKey, RowBytes, StoreError, StoredPosition};
use remuda_wire::{Bytes32, Canonical};

use super::schema::{numbered_key, CATALOG, POSITIONS, ROWS};
use super::transaction::{Mode, Transaction};
use super::IdbStore;

/// A transaction on the data of one stream.
pub struct IdbHistory {
    pub(super) transaction: Transaction,
    pub(super) stream: Bytes32,
}

impl IdbHistory {
    fn catalog_key(&self, position: Bytes32) -> Vec<u8> {
        [self.stream.0, position.0].concat()
    }

    /// Requests the positions together.
    pub(super) async fn positions(&self, keys: &[PositionKey]) -> Result<Vec<Option<StoredPosition>>, StoreError> {
        let store = self.transaction.store(POSITIONS)?;
        let values = store.get_each(keys.iter().map(|PositionKey(key)| &key.0[..]))?;
        values.await?.into_iter().map(decode_position).collect()
    }
}

fn decode_position(bytes: Option<Vec<u8>>) -> Result<Option<StoredPosition>, StoreError> {
    bytes.map(|bytes| StoredPosition::from_bytes(&bytes).map_err(|_| StoreError::Corrupt)).transpose()
}

impl HistoryStore for IdbStore {
    type Transaction<'a> = IdbHistory;

    fn history(&self, is_writable: bool) -> Result<IdbHistory, StoreError> {
        let transaction =
            self.begin(&[POSITIONS, ROWS, CATALOG], if is_writable { Mode::WriteStrict } else { Mode::Read })?;
        Ok(IdbHistory { transaction, stream: self.stream })
    }

    fn cached_catalog(&self) -> &RefCell<Rc<[Coverage]>> {
        &self.catalog
    }
}

impl HistoryTransaction for IdbHistory {
    async fn catalog(&self) -> Result<Vec<Coverage>, StoreError> {
        let (first, last) = (self.catalog_key(Bytes32::ZERO), self.catalog_key(Bytes32([u8::MAX; 32])));
        let values = self.transaction.store(CATALOG)?.values(&first, &last, usize::MAX).await?;
        values.iter().map(|value| Coverage::from_bytes(&value.to_vec()).map_err(|_| StoreError::Corrupt)).collect()
    }

    fn put_coverage(&self, coverage: &Coverage) -> Result<(), StoreError> {
        self.transaction.store(CATALOG)?.put(&self.catalog_key(coverage.position), &coverage.to_bytes())
    }

    async fn position(&self, PositionKey(key): PositionKey) -> Result<Option<StoredPosition>, StoreError> {
        decode_position(self.transaction.store(POSITIONS)?.get(&key.0).await?)
    }

    fn put_position(&self, PositionKey(key): PositionKey, position: &[u8]) -> Result<(), StoreError> {
        self.transaction.store(POSITIONS)?.put(&key.0, position)
    }

    fn delete_position(&self, PositionKey(key): PositionKey) -> Result<(), StoreError> {
        self.transaction.store(POSITIONS)?.delete(&key.0)?;
        self.transaction.store(CATALOG)?.delete(&self.catalog_key(key))
    }

    async fn rows(
        &self,
        PositionKey(key): PositionKey,
        after_item: u64,
        max_bytes: usize,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        let rows = self.transaction.store(ROWS)?;
        let next = numbered_key(&key, after_item.saturating_add(1));
        let first = rows.last_key(&numbered_key(&key, 0), &next).await?.unwrap_or(next);
        let page = rows.page(&first, &numbered_key(&key, u64::MAX), usize::MAX, max_bytes).await?;
        Ok(page.into_iter().map(|(_, row)| row).collect())
    }

    fn put_row(&self, key: PositionKey, row: &RowBytes) -> Result<(), StoreError> {
        self.transaction.store(ROWS)?.put(&numbered_key(&key.0, row.first_item), &row.bytes)
    }

    fn delete_rows(&self, key: PositionKey, through: u64) -> Result<(), StoreError> {
        self.transaction.store(ROWS)?.delete_range(&numbered_key(&key.0, 0), &numbered_key(&key.0, through))
    }

    async fn complete(self) -> Result<(), StoreError> {
        self.transaction.complete().await
    }
}
