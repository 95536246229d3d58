//! The two stores of a page: durable by default, in memory only when asked for by name.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use remuda_position::history::{Answer, Coverage, HistoryStore, HistoryTransaction, Recent};
use remuda_position::memory::MemoryStore;
use remuda_position::outbox::cursor::Cursor;
use remuda_position::outbox::rows::{self, Address};
use remuda_position::outbox::{AppendOrder, Enqueued, OutboxEntry, OutboxKey, OutboxWrite};
use remuda_position::{Fence, PositionKey, RowBytes, Store, StoreError, StoredItem, StoredPosition, Write};
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes32, Canonical};

use crate::database::IdbOutboxes;
use crate::IdbStore;

/// A store that an application chose, and how its last write went.
pub struct AnyStore {
    kind: Kind<IdbStore, MemoryStore>,
    is_full: Cell<bool>,
    /// Present while this is the stream's one writer.
    recent: RefCell<Option<Recent>>,
}

enum Kind<I, M> {
    Idb(I),
    Memory(M),
}

/// The same call of whichever it is.
macro_rules! of_either {
    ($self:ident, $store:ident => $call:expr) => {
        match &$self.kind {
            Kind::Idb($store) => $call,
            Kind::Memory($store) => $call,
        }
    };
}

impl AnyStore {
    /// In IndexedDB.
    pub const fn durable(store: IdbStore) -> Self {
        Self { kind: Kind::Idb(store), is_full: Cell::new(false), recent: RefCell::new(None) }
    }

    /// In memory: gone with the page. Never a silent fallback.
    pub fn in_memory() -> Self {
        Self { kind: Kind::Memory(MemoryStore::default()), is_full: Cell::new(false), recent: RefCell::new(None) }
    }

    /// Whether it holds data that was adopted from version 1 or 2 of the database.
    pub fn is_adopted(&self) -> bool {
        matches!(&self.kind, Kind::Idb(store) if store.is_unprefixed())
    }

    /// Its database, unless it is in memory.
    pub const fn database(&self) -> Option<&IdbStore> {
        match &self.kind {
            Kind::Idb(store) => Some(store),
            Kind::Memory(_) => None,
        }
    }

    /// Closes a database, as [`IdbStore::close`] does.
    pub fn close(&self) {
        if let Kind::Idb(store) = &self.kind {
            store.close();
        }
    }

    /// Starts or stops keeping the positions and the latest rows in memory. Stop before another tab may write.
    pub fn keep_recent(&self, keeps: bool) {
        self.recent.replace((keeps && matches!(self.kind, Kind::Idb(_))).then(Recent::default));
    }

    /// Drops the rows in memory. Call it after another tab has deleted items.
    pub fn forget_recent(&self) {
        self.keep_recent(self.recent.take().is_some());
    }

    /// As [`Recent::read`].
    pub fn read_recent(&self, key: PositionKey, after: u64, max_bytes: usize) -> Option<Vec<(u64, StoredItem)>> {
        self.look_up(|recent| recent.read(key, after, max_bytes))
    }

    fn look_up<T>(&self, find: impl FnOnce(&Recent) -> Option<T>) -> Option<T> {
        let is_open = matches!(&self.kind, Kind::Idb(store) if !store.is_evicted());
        self.recent.borrow().as_ref().filter(|_| is_open).and_then(find)
    }

    /// The position or its rows change outside a commit.
    fn forget(&self, key: PositionKey) {
        self.recent.borrow_mut().iter_mut().for_each(|recent| recent.forget(key));
    }

    /// Where this user's outbox of a stream lies.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn outbox(&self, key: OutboxKey, stream_id: Bytes32) -> Result<Address, StoreError> {
        match &self.kind {
            Kind::Idb(store) => store.outbox(key, stream_id),
            Kind::Memory(_) => Ok(Address::new(key, stream_id)),
        }
    }

    /// Opens a transaction for the methods of [`Address`].
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn outboxes(&self, is_writable: bool) -> Result<AnyOutboxes<'_>, StoreError> {
        let kind = match &self.kind {
            Kind::Idb(store) => Kind::Idb(store.outboxes(is_writable)?),
            Kind::Memory(store) => Kind::Memory(store),
        };
        Ok(AnyOutboxes { kind, store: self })
    }

    /// As a writable [`Self::outboxes`], with the fence that holds in the transaction.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn fenced_outboxes(&self) -> Result<(AnyOutboxes<'_>, Fence), StoreError> {
        let (kind, fence) = match &self.kind {
            Kind::Idb(store) => store.fenced_outboxes().await.map(|(rows, fence)| (Kind::Idb(rows), fence))?,
            Kind::Memory(store) => (Kind::Memory(store), store.fence()),
        };
        Ok((AnyOutboxes { kind, store: self }, fence))
    }

    /// Its health, as a status names it.
    pub fn health(&self) -> &'static str {
        match &self.kind {
            Kind::Idb(store) if store.is_evicted() => "evicted",
            Kind::Idb(_) if self.is_full.get() => "quota",
            Kind::Idb(_) => "ready",
            Kind::Memory(_) => "memory",
        }
    }

    /// What came of a write. One that was refused for what it says tells nothing of the disk.
    fn wrote<T>(&self, outcome: Result<T, StoreError>) -> Result<T, StoreError> {
        match outcome {
            Ok(_) => self.is_full.set(false),
            Err(StoreError::Quota) => self.is_full.set(true),
            Err(_) => {}
        }
        outcome
    }
}

impl Store for AnyStore {
    async fn take_fence(&self) -> Result<Fence, StoreError> {
        self.wrote(of_either!(self, store => store.take_fence().await))
    }

    async fn load(&self, key: PositionKey) -> Result<Option<StoredPosition>, StoreError> {
        match self.look_up(|recent| recent.position(key).cloned()) {
            Some(position) => Ok(position),
            None => of_either!(self, store => store.load(key).await),
        }
    }

    async fn apply_all(&self, writes: &[Write<'_>]) -> Result<(), StoreError> {
        let outcome = of_either!(self, store => store.apply_all(writes).await);
        if outcome.is_err() || writes.iter().any(|(write, _)| !write.orders.is_empty()) {
            // Another writer may have moved a position, or an order has changed rows.
            self.forget_recent();
        } else if let Some(recent) = self.recent.borrow_mut().as_mut() {
            for (write, _) in writes {
                recent.add_rows(write.key, &write.rows);
                recent.set_position(write.key, StoredPosition::from_bytes(&write.position).ok());
            }
        }
        self.wrote(outcome)
    }

    async fn rows_after(
        &self,
        key: PositionKey,
        after_item: u64,
        max_bytes: usize,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        of_either!(self, store => store.rows_after(key, after_item, max_bytes).await)
    }

    async fn enqueue_all(
        &self,
        key: OutboxKey,
        requests: &[(AppendRequest, AppendOrder)],
    ) -> Result<Enqueued, StoreError> {
        self.wrote(of_either!(self, store => store.enqueue_all(key, requests).await))
    }

    async fn outbox_after(&self, key: OutboxKey, after: u64, max_bytes: usize) -> Result<Vec<OutboxEntry>, StoreError> {
        of_either!(self, store => store.outbox_after(key, after, max_bytes).await)
    }

    async fn outbox_page(
        &self,
        key: OutboxKey,
        cursor: Cursor,
        after: u64,
        max_bytes: usize,
    ) -> Result<(Cursor, Vec<OutboxEntry>), StoreError> {
        cursor.read(&self.outboxes(false)?, &self.outbox(key, Bytes32::ZERO)?, after, max_bytes).await
    }

    async fn settle(&self, write: &OutboxWrite) -> Result<(), StoreError> {
        self.wrote(of_either!(self, store => store.settle(write).await))
    }
}

/// A transaction on the outboxes of either store.
pub struct AnyOutboxes<'a> {
    kind: Kind<IdbOutboxes<'a>, &'a MemoryStore>,
    store: &'a AnyStore,
}

impl rows::Rows for AnyOutboxes<'_> {
    async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        of_either!(self, inner => inner.get(key).await)
    }

    async fn range(&self, first: &[u8], last: &[u8], max_bytes: usize) -> Result<Vec<Vec<u8>>, StoreError> {
        of_either!(self, inner => inner.range(first, last, max_bytes).await)
    }

    fn put(&self, key: &[u8], row: &[u8]) -> Result<(), StoreError> {
        of_either!(self, inner => inner.put(key, row)).or_else(|error| self.store.wrote(Err(error)))
    }

    fn delete(&self, key: &[u8]) -> Result<(), StoreError> {
        of_either!(self, inner => inner.delete(key))
    }
}

impl rows::Transaction for AnyOutboxes<'_> {
    async fn commit(self) -> Result<(), StoreError> {
        self.store.wrote(match self.kind {
            Kind::Idb(inner) => inner.commit().await,
            Kind::Memory(inner) => inner.commit().await,
        })
    }
}

/// A transaction of either store.
pub struct AnyHistory<'a> {
    kind: Kind<<IdbStore as HistoryStore>::Transaction<'a>, &'a MemoryStore>,
    store: &'a AnyStore,
}

impl HistoryStore for AnyStore {
    type Transaction<'a> = AnyHistory<'a>;

    fn history(&self, is_writable: bool) -> Result<AnyHistory<'_>, StoreError> {
        let kind = match &self.kind {
            Kind::Idb(store) => Kind::Idb(store.history(is_writable)?),
            Kind::Memory(store) => Kind::Memory(store),
        };
        Ok(AnyHistory { kind, store: self })
    }

    fn cached_catalog(&self) -> &RefCell<Rc<[Coverage]>> {
        of_either!(self, store => store.cached_catalog())
    }
}

impl HistoryTransaction for AnyHistory<'_> {
    fn catalog(&self) -> Answer<'_, Vec<Coverage>> {
        of_either!(self, inner => inner.catalog())
    }

    fn put_coverage(&self, coverage: &Coverage) -> Result<(), StoreError> {
        of_either!(self, inner => inner.put_coverage(coverage))
    }

    fn position(&self, key: PositionKey) -> Answer<'_, Option<StoredPosition>> {
        of_either!(self, inner => inner.position(key))
    }

    /// Subscriptions open with this call, and their readers ask for the same positions next.
    fn positions<'a>(&'a self, keys: &'a [PositionKey]) -> Answer<'a, Vec<Option<StoredPosition>>> {
        Box::pin(async move {
            let positions = of_either!(self, inner => inner.positions(keys).await)?;
            if let Some(recent) = self.store.recent.borrow_mut().as_mut() {
                keys.iter().zip(&positions).for_each(|(key, position)| recent.set_position(*key, position.clone()));
            }
            Ok(positions)
        })
    }

    fn first_rows<'a>(&'a self, keys: &'a [PositionKey]) -> Answer<'a, Vec<Option<Vec<u8>>>> {
        of_either!(self, inner => inner.first_rows(keys))
    }

    fn put_position(&self, key: PositionKey, position: &[u8]) -> Result<(), StoreError> {
        self.store.forget(key);
        of_either!(self, inner => inner.put_position(key, position))
    }

    fn delete_position(&self, key: PositionKey) -> Result<(), StoreError> {
        self.store.forget(key);
        of_either!(self, inner => inner.delete_position(key))
    }

    fn rows(&self, key: PositionKey, after_item: u64, max_bytes: usize) -> Answer<'_, Vec<Vec<u8>>> {
        of_either!(self, inner => inner.rows(key, after_item, max_bytes))
    }

    fn put_row(&self, key: PositionKey, row: &RowBytes) -> Result<(), StoreError> {
        self.store.forget(key);
        of_either!(self, inner => inner.put_row(key, row))
    }

    fn delete_rows(&self, key: PositionKey, through: u64) -> Result<(), StoreError> {
        self.store.forget(key);
        of_either!(self, inner => inner.delete_rows(key, through))
    }

    async fn complete(self) -> Result<(), StoreError> {
        match self.kind {
            Kind::Idb(inner) => inner.complete().await,
            Kind::Memory(inner) => inner.complete().await,
        }
    }
}
