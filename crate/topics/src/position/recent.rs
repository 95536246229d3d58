//! The rows that a tab has recently read or written, so that planning a commit needs no transaction of its own.
//!
//! Every commit gives the database a new revision, and every read of the disk fetches it. The rows in memory are all of one
//! revision, so they are a snapshot. Another tab may have written since, which the next read or commit shows.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};

use remuda_position::StoreError;
use remuda_wire::Bytes32;

use super::key::{Key, KeyRange};
use super::store::{Change, Entry, TopicStore};

/// A larger snapshot is dropped.
const MAX_ROWS: usize = 4_096;
const MAX_BYTES: usize = 4 << 20;

/// Serves every read of a store by [`TopicStore::read_recent`].
pub struct Recent<'a, S>(pub &'a S);

impl<S: TopicStore> TopicStore for Recent<'_, S> {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.0.read_recent(ranges).await
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        self.0.commit(change).await
    }

    fn recall(&self, key: &Key) -> Option<Vec<u8>> {
        self.0.recall(key)
    }
}

/// Some rows of one revision.
#[derive(Default)]
struct Snapshot {
    revision: Vec<u8>,
    /// `None` is a row that does not exist.
    rows: BTreeMap<Key, Option<Vec<u8>>>,
    /// The ranges without a limit of which it has every row.
    ranges: Vec<KeyRange>,
    bytes: usize,
}

impl Snapshot {
    fn read(&self, range: &KeyRange) -> Option<Vec<Entry>> {
        let is_known = range.first == range.last && self.rows.contains_key(&range.first) || self.ranges.contains(range);
        let rows = is_known.then(|| self.rows.range(&range.first..=&range.last))?;
        Some(rows.filter_map(|(key, value)| Some((key.clone(), value.clone()?))).collect())
    }

    /// The methods that add rows return `None` once the snapshot is too large.
    fn with_row(mut self, key: &Key, value: Option<&Vec<u8>>) -> Option<Self> {
        self.bytes += value.map_or(0, Vec::len);
        self.bytes -= self.rows.insert(key.clone(), value.cloned()).flatten().map_or(0, |old| old.len());
        (self.rows.len() + self.ranges.len() <= MAX_ROWS && self.bytes <= MAX_BYTES).then_some(self)
    }

    fn with_answer(mut self, range: &KeyRange, rows: &[Entry]) -> Option<Self> {
        if range.first == range.last {
            // A commit compares a topic's row in place of its state, so the state must not be older than that row.
            let is_new_position = range.first.is_position() && !self.rows.contains_key(&range.first);
            if let Some(topic) = range.first.only_topic().filter(|_| is_new_position) {
                self.bytes -= self.rows.remove(&Key::state(&topic)).flatten().map_or(0, |state| state.len());
                self.ranges.retain(|known| !known.first.is_secret());
            }
            return self.with_row(&range.first, rows.first().map(|(_, value)| value));
        }
        let is_whole = range.limit.rows == usize::MAX && range.limit.bytes == usize::MAX;
        if is_whole && !rows.is_empty() && !self.ranges.contains(range) {
            self.ranges.push(range.clone());
        } else if !range.first.is_message() {
            return Some(self);
        }
        // A reader asks again for each message of its page, in case it was deleted.
        rows.iter().try_fold(self, |snapshot, (key, value)| snapshot.with_row(key, Some(value)))
    }
}

/// A store with recent rows in memory.
pub struct CachingStore<S> {
    inner: S,
    writer: Bytes32,
    commits: Cell<u64>,
    snapshot: RefCell<Option<Snapshot>>,
    /// The revision of the last commit that is in progress. The next one follows it.
    pending: RefCell<Option<Vec<u8>>>,
}

impl<S> CachingStore<S> {
    /// `writer` must be random, because it makes this tab's revisions unique.
    pub fn new(inner: S, writer: Bytes32) -> Self {
        Self { inner, writer, commits: Cell::new(0), snapshot: RefCell::default(), pending: RefCell::default() }
    }

    /// The store on the disk.
    pub const fn inner(&self) -> &S {
        &self.inner
    }
}

impl<S: TopicStore> CachingStore<S> {
    /// Commits, and returns whether the database still had the revision `base`.
    async fn commit_after(&self, mut change: Change, base: Option<&Vec<u8>>) -> Result<bool, StoreError> {
        if let Some(base) = base {
            change.expected.push((Key::revision(), Some(base.clone())));
            match self.inner.commit(&change).await {
                // Only the change's own rows decide whether it conflicts.
                Err(StoreError::Conflict) => change.expected.pop(),
                committed => return committed.map(|()| true),
            };
        }
        self.inner.commit(&change).await.map(|()| false)
    }
}

impl<S: TopicStore> TopicStore for CachingStore<S> {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        if ranges.is_empty() {
            return Ok(Vec::new());
        }
        let asked = [ranges, &[KeyRange::one(Key::revision())]].concat();
        let mut answers = self.inner.read(&asked).await?;
        let known = self.snapshot.take();
        if let Some((_, revision)) = answers.pop().and_then(|mut rows| rows.pop()) {
            let with_answers = |snapshot: Snapshot| {
                ranges
                    .iter()
                    .zip(&answers)
                    .try_fold(snapshot, |snapshot, (range, rows)| snapshot.with_answer(range, rows))
            };
            let extended = known.filter(|known| known.revision == revision).and_then(with_answers);
            self.snapshot.replace(extended.or_else(|| with_answers(Snapshot { revision, ..Snapshot::default() })));
        }
        Ok(answers)
    }

    async fn read_recent(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        let read = |snapshot: &Snapshot| ranges.iter().map(|range| snapshot.read(range)).collect::<Option<Vec<_>>>();
        let known = self.snapshot.borrow().as_ref().and_then(read);
        match known {
            Some(answers) => Ok(answers),
            None => self.read(ranges).await,
        }
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        self.commits.set(self.commits.get() + 1);
        // A full database accepts only deletions. Without a revision, no tab has a snapshot.
        let adds_rows = change.writes.iter().any(|(_, value)| value.is_some());
        let revision = adds_rows.then(|| [&self.writer.0[..], &self.commits.get().to_be_bytes()].concat());
        let pending = self.pending.replace(revision.clone());
        let base = self.snapshot.borrow().as_ref().map(|known| pending.unwrap_or_else(|| known.revision.clone()));
        let mut revised = change.clone();
        revised.writes.push((Key::revision(), revision.clone()));
        let follows_base = self.commit_after(revised, base.as_ref()).await;
        self.pending.borrow_mut().take_if(|pending| Some(&*pending) == revision.as_ref());
        let known = self.snapshot.take().filter(|known| Some(&known.revision) == base.as_ref());
        if let (true, Some(known), Some(revision)) = (follows_base?, known, revision) {
            let snapshot = Snapshot { revision, ..known };
            let mut writes = change.writes.iter();
            self.snapshot
                .replace(writes.try_fold(snapshot, |snapshot, (key, value)| snapshot.with_row(key, value.as_ref())));
        }
        Ok(())
    }
}
