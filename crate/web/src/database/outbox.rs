//! Transactions on the outboxes of a database.

use js_sys::Uint8Array;
use remuda_position::outbox::rows::{self, Address, Rows};
use remuda_position::outbox::OutboxKey;
use remuda_position::{Fence, StoreError};
use remuda_wire::{Bytes, Bytes32};

use super::object_store::ObjectStore;
use super::schema::{META, OUTBOX};
use super::store::stored_fence;
use super::transaction::{Mode, Transaction};
use super::IdbStore;

/// Its keys include the user's prefix, because a stream that was adopted from version 2 has another prefix than its successor.
pub struct IdbOutboxes<'a> {
    store: &'a IdbStore,
    transaction: Transaction,
    rows: ObjectStore,
}

impl IdbStore {
    pub(crate) fn outboxes(&self, is_writable: bool) -> Result<IdbOutboxes<'_>, StoreError> {
        self.outboxes_in(&[OUTBOX], if is_writable { Mode::WriteStrict } else { Mode::Read })
    }

    /// A writable transaction, and the fence that holds in it.
    pub(crate) async fn fenced_outboxes(&self) -> Result<(IdbOutboxes<'_>, Fence), StoreError> {
        let outboxes = self.outboxes_in(&[OUTBOX, META], Mode::WriteStrict)?;
        let fence = stored_fence(&outboxes.transaction.store(META)?, &self.stream).await;
        Ok((outboxes, Fence(fence.map_err(|fault| self.explain(fault))?)))
    }

    fn outboxes_in(&self, stores: &[&str], mode: Mode) -> Result<IdbOutboxes<'_>, StoreError> {
        let transaction = self.begin(stores, mode)?;
        let rows = ObjectStore { prefix: [].into(), ..transaction.store(OUTBOX)? };
        Ok(IdbOutboxes { store: self, transaction, rows })
    }

    pub(crate) fn outbox(&self, key: OutboxKey, stream_id: Bytes32) -> Result<Address, StoreError> {
        let user_prefix = Bytes::new(self.prefix.to_vec()).map_err(|_| StoreError::Corrupt)?;
        Ok(Address { user_prefix, ..Address::new(key, stream_id) })
    }
}

impl Rows for ObjectStore {
    async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.get(key).await
    }

    async fn range(&self, first: &[u8], last: &[u8], max_bytes: usize) -> Result<Vec<Vec<u8>>, StoreError> {
        // One row or all rows take one request.
        if max_bytes == 1 || max_bytes == usize::MAX {
            return Ok(self.values(first, last, max_bytes).await?.iter().map(Uint8Array::to_vec).collect());
        }
        Ok(self.page(first, last, usize::MAX, max_bytes).await?.into_iter().map(|(_, row)| row).collect())
    }

    fn put(&self, key: &[u8], row: &[u8]) -> Result<(), StoreError> {
        self.put(key, row)
    }

    fn delete(&self, key: &[u8]) -> Result<(), StoreError> {
        self.delete(key)
    }
}

impl Rows for IdbOutboxes<'_> {
    async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.rows.get(key).await.map_err(|fault| self.store.explain(fault))
    }

    async fn range(&self, first: &[u8], last: &[u8], max_bytes: usize) -> Result<Vec<Vec<u8>>, StoreError> {
        Rows::range(&self.rows, first, last, max_bytes).await.map_err(|fault| self.store.explain(fault))
    }

    fn put(&self, key: &[u8], row: &[u8]) -> Result<(), StoreError> {
        self.rows.put(key, row).map_err(|fault| self.store.explain(fault))
    }

    fn delete(&self, key: &[u8]) -> Result<(), StoreError> {
        self.rows.delete(key).map_err(|fault| self.store.explain(fault))
    }
}

impl rows::Transaction for IdbOutboxes<'_> {
    async fn commit(self) -> Result<(), StoreError> {
        self.transaction.complete().await.map_err(|fault| self.store.explain(fault))
    }
}
