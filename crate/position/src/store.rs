//! The store: what a disk must do for a position to be durable.

use alloc::vec::Vec;

use remuda_wire::audit::HeldObject;
use remuda_wire::erasure::Order;
use remuda_wire::request::AppendRequest;
use remuda_wire::{Canonical, List, Remedy};

use crate::admission::Admission;
use crate::boundary::{Boundary, PositionKey, StoredPosition};
use crate::history::{HistoryStore, HistoryTransaction};
use crate::item::RowBytes;
use crate::outbox::cursor::Cursor;
use crate::outbox::{AppendOrder, Enqueued, OutboxChanges, OutboxEntry, OutboxKey, OutboxWrite};

/// The generation of the one owner that may write. Taking ownership raises it; a write under an older one is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fence(pub u64);

/// Everything that one transaction writes, complete before it opens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteSet {
    /// Which position.
    pub key: PositionKey,
    /// The revision that it must still have; `None`: that there is none.
    pub expected: Option<u64>,
    /// The owner that writes.
    pub fence: Fence,
    /// The new [`StoredPosition`], canonical.
    pub position: Vec<u8>,
    /// The new rows, ascending.
    pub rows: Vec<RowBytes>,
    /// The erasure orders among the rows. The same transaction erases the payloads that they cover.
    pub orders: Vec<Order>,
    /// What the same evidence says of our own appends: no row is there without it.
    pub outbox: Option<OutboxChanges>,
}

/// A write set and its receipts. A store may write those as the row 1 of [`PositionKey::receipts`].
pub type Write<'a> = (&'a WriteSet, Option<RowBytes>);

/// Our own disk failed us. Nothing of the write was kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreError {
    /// The position moved since it was read: another owner was faster.
    Conflict,
    /// Another owner has taken over.
    Fenced,
    /// The origin's quota is used up.
    Quota,
    /// Another connection holds an older version of the database open.
    Blocked,
    /// The database was deleted or closed under us.
    Evicted,
    /// The transaction was aborted.
    Aborted,
    /// A stored value does not decode.
    Corrupt,
    /// The database was written by a newer version of this library.
    NewerVersion,
    /// There is no database here at all.
    Unavailable,
    /// As much waits to be appended as the outbox takes.
    OutboxFull,
}

impl StoreError {
    /// The stable code, `store/reason`.
    pub const fn code(&self) -> &'static str {
        self.text().0
    }

    /// The cause and the fix.
    pub const fn meaning(&self) -> &'static str {
        self.text().1
    }

    const fn text(&self) -> (&'static str, &'static str) {
        match self {
            Self::Conflict => {
                ("store/conflict", "Another writer moved the stored position. Resume from the stored position.")
            }
            Self::Fenced => ("store/fenced", "Another tab took over this stream. Use that tab, or connect again."),
            Self::Quota => ("store/quota", "The origin's storage quota is used up. Call `prune()` or free disk space."),
            Self::Blocked => {
                ("store/blocked", "Another tab holds an older version of the database open. Close that tab.")
            }
            Self::Evicted => (
                "store/evicted",
                "The browser deleted or closed the database. Call `persistStorage()` to prevent eviction.",
            ),
            Self::Aborted => {
                ("store/aborted", "The browser aborted a transaction, and nothing was written. Try again.")
            }
            Self::Corrupt => (
                "store/corrupt",
                "A stored value cannot be decoded. Remove the subscription, or use another `database`.",
            ),
            Self::NewerVersion => {
                ("store/newer-version", "A newer release wrote this database. Reload the page, or upgrade the program.")
            }
            Self::Unavailable => (
                "store/unavailable",
                "IndexedDB is unavailable. Allow site storage, or use `storage: \"memory\"` without persistence.",
            ),
            Self::OutboxFull => (
                "store/outbox-full",
                "The outbox is full (1,024 entries or 16 MiB). Append again after earlier appends have settled.",
            ),
        }
    }

    /// What the caller should do.
    pub const fn remedy(&self) -> Remedy {
        match self {
            Self::Conflict => Remedy::ReEnterAtBoundary,
            Self::Fenced | Self::Corrupt => Remedy::Halt,
            Self::Aborted | Self::OutboxFull => Remedy::Retry,
            Self::Quota | Self::Blocked | Self::Evicted | Self::NewerVersion | Self::Unavailable => Remedy::Surface,
        }
    }
}

impl core::fmt::Display for StoreError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{}: {}", self.code(), self.meaning())
    }
}

impl core::error::Error for StoreError {}

/// A transactional store of positions and rows. Every method is one transaction.
#[allow(async_fn_in_trait, reason = "a page has one thread: its futures are never sent to another")]
pub trait Store {
    /// Takes ownership: raises the stored generation by one, durably, and returns it.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn take_fence(&self) -> Result<Fence, StoreError>;

    /// Reads a position.
    ///
    /// # Errors
    /// [`StoreError`], [`StoreError::Corrupt`] when it does not decode.
    async fn load(&self, key: PositionKey) -> Result<Option<StoredPosition>, StoreError>;

    /// Writes the whole set or nothing, strictly durable, after comparing fence and revision inside the transaction.
    /// Returns only after the transaction's `complete` event.
    ///
    /// # Errors
    /// [`StoreError::Fenced`], [`StoreError::Conflict`], or whatever made the transaction abort.
    async fn apply(&self, write: &WriteSet) -> Result<(), StoreError> {
        self.apply_all(&[(write, None)]).await
    }

    /// As [`Self::apply`], for several positions in one transaction. Only the first write may change the outbox.
    ///
    /// # Errors
    /// As [`Self::apply`]. No position has moved then.
    async fn apply_all(&self, writes: &[Write<'_>]) -> Result<(), StoreError>;

    /// Rows that hold items above `after_item`, ascending, as stored; the first may begin at or below it. At least one
    /// where there is one, then no more than `max_bytes`.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn rows_after(&self, key: PositionKey, after_item: u64, max_bytes: usize)
        -> Result<Vec<Vec<u8>>, StoreError>;

    /// Adds a request to the end of an outbox, strictly durable, and returns its number. Everyone may, owner or not.
    ///
    /// # Errors
    /// [`StoreError::OutboxFull`]; any other: nothing was added.
    async fn enqueue(&self, key: OutboxKey, request: &AppendRequest) -> Result<u64, StoreError> {
        self.enqueue_all(key, &[(request.clone(), AppendOrder::Ordered)]).await?.pop().ok_or(StoreError::Corrupt)?
    }

    /// Adds the requests that fit, in order and in one strict transaction.
    ///
    /// # Errors
    /// [`StoreError`]: nothing was added.
    async fn enqueue_all(
        &self,
        key: OutboxKey,
        requests: &[(AppendRequest, AppendOrder)],
    ) -> Result<Enqueued, StoreError>;

    /// Entries numbered above `after`, ascending. At least one where there is one, then no more than `max_bytes`.
    ///
    /// # Errors
    /// [`StoreError`], [`StoreError::Corrupt`] when one does not decode.
    async fn outbox_after(&self, key: OutboxKey, after: u64, max_bytes: usize) -> Result<Vec<OutboxEntry>, StoreError>;

    /// The sender's next page, as by [`Cursor::read`]. The default suits a store without held entries.
    ///
    /// # Errors
    /// As [`Self::outbox_after`].
    async fn outbox_page(
        &self,
        key: OutboxKey,
        cursor: Cursor,
        after: u64,
        max_bytes: usize,
    ) -> Result<(Cursor, Vec<OutboxEntry>), StoreError> {
        Ok((cursor, self.outbox_after(key, after, max_bytes).await?))
    }

    /// Writes every change or none, strictly durable, after comparing the fence inside the transaction.
    ///
    /// # Errors
    /// [`StoreError::Fenced`], or whatever made the transaction abort.
    async fn settle(&self, write: &OutboxWrite) -> Result<(), StoreError>;
}

impl<S: Store> Store for alloc::rc::Rc<S> {
    async fn take_fence(&self) -> Result<Fence, StoreError> {
        S::take_fence(self).await
    }

    async fn load(&self, key: PositionKey) -> Result<Option<StoredPosition>, StoreError> {
        S::load(self, key).await
    }

    async fn apply_all(&self, writes: &[Write<'_>]) -> Result<(), StoreError> {
        S::apply_all(self, writes).await
    }

    async fn rows_after(
        &self,
        key: PositionKey,
        after_item: u64,
        max_bytes: usize,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        S::rows_after(self, key, after_item, max_bytes).await
    }

    async fn enqueue_all(
        &self,
        key: OutboxKey,
        requests: &[(AppendRequest, AppendOrder)],
    ) -> Result<Enqueued, StoreError> {
        S::enqueue_all(self, key, requests).await
    }

    async fn outbox_after(&self, key: OutboxKey, after: u64, max_bytes: usize) -> Result<Vec<OutboxEntry>, StoreError> {
        S::outbox_after(self, key, after, max_bytes).await
    }

    async fn outbox_page(
        &self,
        key: OutboxKey,
        cursor: Cursor,
        after: u64,
        max_bytes: usize,
    ) -> Result<(Cursor, Vec<OutboxEntry>), StoreError> {
        S::outbox_page(self, key, cursor, after, max_bytes).await
    }

    async fn settle(&self, write: &OutboxWrite) -> Result<(), StoreError> {
        S::settle(self, write).await
    }
}

/// Proof that an admission's transaction completed, and the boundary that holds since then.
#[derive(Clone, Debug)]
pub struct Committed {
    boundary: Boundary,
}

impl Committed {
    /// The boundary that holds now.
    pub fn into_boundary(self) -> Boundary {
        self.boundary
    }
}

/// Commits an admission. Only this and [`commit_all`] make a [`Committed`].
///
/// # Errors
/// [`StoreError`]: nothing was written, the boundary is what it was.
pub async fn commit(store: &impl Store, admission: Admission) -> Result<Committed, StoreError> {
    commit_all(store, alloc::vec![admission]).await?.pop().ok_or(StoreError::Aborted)
}

/// Commits the admissions of different positions in one transaction. The results have their order.
///
/// # Errors
/// As [`commit`].
pub async fn commit_all(store: &impl Store, admissions: Vec<Admission>) -> Result<Vec<Committed>, StoreError> {
    let writes: Vec<_> = admissions.iter().map(|it| (&it.write, receipts_row(&it.receipts))).collect();
    store.apply_all(&writes).await?;
    Ok(admissions.into_iter().map(|it| Committed { boundary: it.boundary }).collect())
}

fn receipts_row(receipts: &[HeldObject]) -> Option<RowBytes> {
    let receipts = Receipts::new(receipts.to_vec()).ok().filter(|receipts| !receipts.is_empty())?;
    Some(RowBytes { first_item: 1, bytes: receipts.to_bytes() })
}

type Receipts = List<HeldObject, 64>;

/// The receipts of [`Admission::with_receipts`]. An earlier release moves the position without them, so they may be stale.
///
/// # Errors
/// [`StoreError`].
pub async fn stored_receipts(
    store: &impl HistoryStore,
    keys: &[PositionKey],
) -> Result<Vec<Vec<HeldObject>>, StoreError> {
    let keys: Vec<_> = keys.iter().map(|key| key.receipts()).collect();
    let decode = |row: Vec<u8>| Receipts::from_bytes(&row).map(List::into_vec).map_err(|_| StoreError::Corrupt);
    let rows = store.history(false)?.first_rows(&keys).await?;
    rows.into_iter().map(|row| row.map_or(Ok(Vec::new()), decode)).collect()
}
