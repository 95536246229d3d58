//! The store in IndexedDB: positions, rows and outboxes that survive the tab, written in strict transactions.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use remuda_position::history::{erase, share, Coverage, HistoryStore, HistoryTransaction};
use remuda_position::outbox::cursor::Cursor;
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::{AppendOrder, Enqueued, OutboxChanges, OutboxEntry, OutboxKey, OutboxWrite};
use remuda_position::{Fence, PositionKey, Store, StoreError, StoredPosition, Write};
use remuda_wire::codec::{Canonical, VersionOne};
use remuda_wire::request::AppendRequest;
use remuda_wire::{object, Bytes32};
use web_sys::IdbDatabase;

use super::history::IdbHistory;
use super::object_store::ObjectStore;
use super::schema::{self, CATALOG, META, OUTBOX, POSITIONS, ROWS};
use super::sessions::{tombstone, GUARDED};
use super::shared_read::CurrentRead;
use super::transaction::{Mode, Transaction};
use crate::event::Listener;

/// A connection to one database.
///
/// When another connection deletes or upgrades the database, or the browser closes it, the connection is closed at once
/// after what is in flight, and every later call is [`StoreError::Evicted`]. It does not reopen by itself: what was
/// durable may be gone, so the caller has to open anew and read its position again.
///
/// The first write after its user's sign-out is refused, and closes the handle in the same way.
///
/// Its futures must be polled in the microtask that their event wakes, as `wasm_bindgen_futures` does: later the
/// transaction has ended by itself, and the call is [`StoreError::Aborted`]. Dropping one aborts its transaction.
pub struct IdbStore {
    database: IdbDatabase,
    closed: Rc<Cell<bool>>,
    /// Starts every key of this handle's user.
    pub(super) prefix: Rc<[u8]>,
    /// The hash of chain and stream. It names the fence and the catalog.
    pub(super) stream: Bytes32,
    pub(super) catalog: RefCell<Rc<[Coverage]>>,
    /// Whether a client of versions 1 and 2 has used the database.
    pub(super) has_unprefixed: bool,
    /// A key and value of [`META`] that did not fit into the quota yet.
    pub(super) pending_adoption: Option<(Vec<u8>, Vec<u8>)>,
    /// Writes are refused once this session has ended.
    pub(super) session: Option<String>,
    pub(super) current_read: CurrentRead,
    _listeners: [Listener; 2],
}

impl IdbStore {
    /// Opens the database `name` of this origin, making it where there is none.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] without IndexedDB, [`StoreError::Blocked`] while another connection holds an older
    /// version, [`StoreError::NewerVersion`], [`StoreError::Quota`], [`StoreError::Aborted`].
    pub async fn open(name: &str) -> Result<Self, StoreError> {
        let database = IdbDatabase::from(schema::open(name).await?);
        let closed = Rc::new(Cell::new(false));
        let (giving_way, gone, connection) = (Rc::clone(&closed), Rc::clone(&closed), database.clone());
        let listeners = [
            Listener::new(&database, "versionchange", move |_| {
                giving_way.set(true);
                connection.close();
            }),
            Listener::new(&database, "close", move |_| gone.set(true)),
        ];
        Ok(Self {
            database,
            closed,
            prefix: Rc::default(),
            stream: Bytes32::ZERO,
            catalog: RefCell::default(),
            has_unprefixed: false,
            pending_adoption: None,
            session: None,
            current_read: CurrentRead::default(),
            _listeners: listeners,
        })
    }

    /// Deletes the database `name` and all that it holds. Open connections of this library give way.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] without IndexedDB; [`StoreError::Blocked`] when a connection stays open: the deletion
    /// still happens when that closes.
    pub async fn delete(name: &str) -> Result<(), StoreError> {
        schema::delete(name).await
    }

    /// Whether the database `name` may exist. It is not created.
    pub async fn may_exist(name: &str) -> bool {
        schema::may_exist(name).await
    }

    /// Whether the connection is gone: the database was deleted, upgraded or closed under us.
    pub fn is_evicted(&self) -> bool {
        self.closed.get()
    }

    /// Lets the transactions in progress finish, and refuses every later one.
    pub fn close(&self) {
        self.closed.set(true);
        self.database.close();
    }

    /// Opens a transaction.
    ///
    /// # Errors
    /// As [`Transaction::open`]; [`StoreError::Evicted`] once the connection is gone.
    pub(super) fn begin(&self, stores: &[&str], mode: Mode) -> Result<Transaction, StoreError> {
        if self.closed.get() {
            return Err(StoreError::Evicted);
        }
        if mode == Mode::WriteStrict {
            self.current_read.end();
        }
        let mut transaction = Transaction::open(&self.database, stores, mode, Rc::clone(&self.prefix))?;
        if let (Mode::WriteStrict, Some(session), Some(store)) = (mode, &self.session, stores.first()) {
            debug_assert!(GUARDED.contains(store));
            transaction.abort_if_stored(store, &tombstone(session), Rc::clone(&self.closed))?;
        }
        Ok(transaction)
    }

    /// An abort without a cause of its own is an eviction where the connection has gone with it.
    pub(super) fn explain(&self, fault: StoreError) -> StoreError {
        if fault == StoreError::Aborted && self.closed.get() {
            StoreError::Evicted
        } else {
            fault
        }
    }

    async fn raise_fence(&self) -> Result<Fence, StoreError> {
        let transaction = self.begin(&[META], Mode::WriteStrict)?;
        let meta = transaction.store(META)?;
        let raised = stored_fence(&meta, &self.stream).await?.checked_add(1).ok_or(StoreError::Corrupt)?;
        meta.put(&self.stream.0, &StoredFence { version: VersionOne, generation: raised }.to_bytes())?;
        // Release 0.8.0 stored runs of the outline, which nothing reads.
        let runs = [&self.stream.0[..], b"outline"].concat();
        meta.delete_range(&runs, &[&runs[..], &super::users::END].concat())?;
        if let Some((key, value)) = &self.pending_adoption {
            if meta.get(key).await?.is_some_and(|stored| stored != *value) {
                return Err(StoreError::Fenced);
            }
            meta.put(key, value)?;
        }
        transaction.complete().await?;
        self.catalog.take();
        Ok(Fence(raised))
    }

    /// Leaving before `complete` aborts: a refused write has written nothing.
    async fn write(&self, writes: &[Write<'_>]) -> Result<(), StoreError> {
        // Who enqueues waits for no commit that has nothing to say of appends.
        let mut stores = vec![META, POSITIONS, ROWS];
        stores.extend(writes.iter().any(|(it, _)| it.outbox.is_some()).then_some(OUTBOX));
        stores.extend(writes.iter().any(|(it, _)| !it.orders.is_empty()).then_some(CATALOG));
        let history = IdbHistory::writing(self.begin(&stores, Mode::WriteStrict)?, self.stream);
        let fence = stored_fence(&history.store(META)?, &self.stream).await?;
        if writes.iter().any(|(it, _)| it.fence.0 != fence) {
            return Err(StoreError::Fenced);
        }
        let keys: Vec<_> = writes.iter().map(|(it, _)| it.key).collect();
        let revisions = history.positions(&keys).await?.into_iter().map(|it| it.map(|it| it.revision()));
        if !revisions.eq(writes.iter().map(|(it, _)| it.expected)) {
            return Err(StoreError::Conflict);
        }
        let catalog = Rc::clone(&self.catalog.borrow());
        for (write, receipts) in writes {
            if let Some(changes) = &write.outbox {
                change_outbox(&history.store(OUTBOX)?, changes).await?;
            }
            let rows = share(&history, &catalog, write.key, &write.rows).await?;
            rows.iter().try_for_each(|row| history.put_row(write.key, row))?;
            receipts.iter().try_for_each(|row| history.put_row(write.key.receipts(), row))?;
            history.put_position(write.key, &write.position)?;
            erase(&history, &write.orders).await?;
        }
        history.complete().await
    }

    async fn write_outbox(&self, write: &OutboxWrite) -> Result<(), StoreError> {
        let transaction = self.begin(&[META, OUTBOX], Mode::WriteStrict)?;
        let (meta, outbox) = (transaction.store(META)?, transaction.store(OUTBOX)?);
        if stored_fence(&meta, &self.stream).await? != write.fence.0 {
            return Err(StoreError::Fenced);
        }
        change_outbox(&outbox, &write.changes).await?;
        transaction.complete().await
    }
}

impl Drop for IdbStore {
    /// Closes the connection after what is in flight, so that it blocks no upgrade or deletion.
    fn drop(&mut self) {
        self.database.close();
    }
}

impl Store for IdbStore {
    async fn take_fence(&self) -> Result<Fence, StoreError> {
        self.raise_fence().await.map_err(|fault| self.explain(fault))
    }

    async fn load(&self, key: PositionKey) -> Result<Option<StoredPosition>, StoreError> {
        let history = self.history(false)?;
        let position = history.position(key).await.map_err(|fault| self.explain(fault))?;
        history.complete().await.map(|()| position)
    }

    async fn apply_all(&self, writes: &[Write<'_>]) -> Result<(), StoreError> {
        self.write(writes).await.map_err(|fault| self.explain(fault))
    }

    async fn rows_after(
        &self,
        key: PositionKey,
        after_item: u64,
        max_bytes: usize,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        self.history(false)?.rows(key, after_item, max_bytes).await.map_err(|fault| self.explain(fault))
    }

    async fn enqueue_all(
        &self,
        key: OutboxKey,
        requests: &[(AppendRequest, AppendOrder)],
    ) -> Result<Enqueued, StoreError> {
        self.outbox(key, Bytes32::ZERO)?.add_ordinary(self.outboxes(true)?, requests).await
    }

    async fn outbox_after(&self, key: OutboxKey, after: u64, max_bytes: usize) -> Result<Vec<OutboxEntry>, StoreError> {
        self.outbox(key, Bytes32::ZERO)?.entries(&self.outboxes(false)?, after, max_bytes).await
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
        self.write_outbox(write).await.map_err(|fault| self.explain(fault))
    }
}

object! {
    /// The generation of a stream's owner.
    pub struct StoredFence {
        version: VersionOne,
        generation: u64,
    }
}

/// Zero where nobody has owned the stream yet.
pub(super) async fn stored_fence(meta: &ObjectStore, stream: &Bytes32) -> Result<u64, StoreError> {
    let Some(bytes) = meta.get(&stream.0).await? else { return Ok(0) };
    StoredFence::from_bytes(&bytes).map(|fence| fence.generation).map_err(|_| StoreError::Corrupt)
}

/// A change that fails half-way leaves the transaction without `complete`, and nothing of it is kept.
async fn change_outbox(outbox: &ObjectStore, changes: &OutboxChanges) -> Result<(), StoreError> {
    // The object store adds the user's prefix.
    Address::new(changes.key, Bytes32::ZERO).change(outbox, &changes.changes).await
}
