//! What a disk does for topics: ordered rows, reads of one snapshot, and writes that compare first.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cell::RefCell;

use remuda_position::StoreError;

use super::key::{Key, KeyRange};

/// A row as it is stored.
pub type Entry = (Key, Vec<u8>);

/// Everything that one transaction compares and writes, complete before it opens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// Rows that must still be what they were when this was planned; `None`: absent.
    pub expected: Vec<(Key, Option<Vec<u8>>)>,
    /// Rows to write; `None` removes.
    pub writes: Vec<(Key, Option<Vec<u8>>)>,
}

/// A transactional store of ordered rows. Every method is one transaction.
#[allow(async_fn_in_trait, reason = "a page has one thread: its futures are never sent to another")]
pub trait TopicStore {
    /// Reads all ranges from one snapshot: no write falls between them (STR-099).
    ///
    /// # Errors
    /// [`StoreError`].
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError>;

    /// As [`Self::read`], for one range. A module that reads only so needs no code to combine several.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn read_one(&self, range: &KeyRange) -> Result<Vec<Entry>, StoreError> {
        Ok(self.read(core::slice::from_ref(range)).await?.concat())
    }

    /// As [`Self::read`], from a snapshot that may lack other tabs' writes since the last read or commit of this store.
    /// It suits a plan that its commit compares, and a check that a fresh read repeats (STR-078).
    ///
    /// # Errors
    /// [`StoreError`].
    async fn read_recent(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.read(ranges).await
    }

    /// Compares and writes everything or nothing, strictly durable. Returns only after the transaction's `complete` event.
    ///
    /// # Errors
    /// [`StoreError::Conflict`] when a row is not as expected; or whatever made the transaction abort.
    async fn commit(&self, change: &Change) -> Result<(), StoreError>;

    /// A row as our own last commit left it, where that is remembered. Others may have written since: only what is planned from it
    /// and compared at a commit may rely on it.
    fn recall(&self, _key: &Key) -> Option<Vec<u8>> {
        None
    }
}

/// Remembers the positions that its last commit left, so that the next one of the same topics is planned without a look.
#[derive(Debug)]
pub struct RecallingStore<S> {
    inner: S,
    last: RefCell<BTreeMap<Key, Vec<u8>>>,
}

impl<S> RecallingStore<S> {
    /// Remembers nothing yet.
    pub const fn new(inner: S) -> Self {
        Self { inner, last: RefCell::new(BTreeMap::new()) }
    }
}

impl<S: TopicStore> TopicStore for RecallingStore<S> {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.inner.read(ranges).await
    }

    async fn read_recent(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.inner.read_recent(ranges).await
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        // Whatever becomes of it, what was before is no longer sure.
        self.last.take();
        self.inner.commit(change).await?;
        let left = change.writes.iter().filter(|(key, _)| key.is_position());
        self.last.replace(left.filter_map(|(key, value)| Some((key.clone(), value.clone()?))).collect());
        Ok(())
    }

    fn recall(&self, key: &Key) -> Option<Vec<u8>> {
        self.last.borrow().get(key).cloned()
    }
}

impl<S: TopicStore> TopicStore for alloc::rc::Rc<S> {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        S::read(self, ranges).await
    }

    async fn read_recent(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        S::read_recent(self, ranges).await
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        S::commit(self, change).await
    }

    fn recall(&self, key: &Key) -> Option<Vec<u8>> {
        S::recall(self, key)
    }
}
