//! Planning one commit: what was read, what it must still be, what is written.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::{SequenceId, Topic, TopicKind};
use remuda_wire::codec::VersionOne;
use remuda_wire::Canonical;

use super::key::{Key, KeyRange};
use super::row::{decode, DatabaseRow, KindRow, NumberRow, PendingRow, TopicRow};
use super::store::{Change, Entry, TopicStore};

/// Rows that were read from one snapshot, and the change that is planned from them. What is read again after the first
/// snapshot is compared at the commit like everything else.
#[derive(Debug, Default)]
pub(crate) struct Transaction {
    read: BTreeMap<Key, Option<Vec<u8>>>,
    writes: BTreeMap<Key, Option<Vec<u8>>>,
}

impl Transaction {
    /// Reads single rows, each of which is compared when this commits, and ranges beside them from the same snapshot, which
    /// are not: what is in them changes only together with a row that is compared.
    pub(crate) async fn load(
        &mut self,
        store: &impl TopicStore,
        keys: &[Key],
        beside: &[KeyRange],
    ) -> Result<Vec<Vec<Entry>>, StoreError> {
        let unread: Vec<_> = keys.iter().filter(|key| !self.read.contains_key(*key)).cloned().collect();
        let ranges: Vec<_> = unread.iter().cloned().map(KeyRange::one).chain(beside.iter().cloned()).collect();
        if ranges.is_empty() {
            return Ok(Vec::new());
        }
        let mut answers = store.read(&ranges).await?.into_iter();
        for (key, mut rows) in unread.into_iter().zip(&mut answers) {
            self.read.insert(key, rows.pop().map(|(_, value)| value));
        }
        Ok(answers.collect())
    }

    /// Takes single rows as our last commit left them, where the store remembers; the others are still to be loaded. Answers whether
    /// there were any.
    pub(crate) fn recall(&mut self, store: &impl TopicStore, keys: &[Key]) -> bool {
        self.read.extend(keys.iter().filter_map(|key| Some((key.clone(), Some(store.recall(key)?)))));
        !self.read.is_empty()
    }

    /// Plans from a row without reading it. The commit compares it, and conflicts if the assumption was wrong.
    pub(crate) fn assume(&mut self, key: Key, value: Option<Vec<u8>>) {
        self.read.entry(key).or_insert(value);
    }

    /// A loaded row as it was read, whatever is planned for it.
    pub(crate) fn stored(&self, key: &Key) -> Option<&Vec<u8>> {
        self.read.get(key)?.as_ref()
    }

    /// The rows that are planned to be written in a range, whatever its limit.
    pub(crate) fn planned(&self, range: &KeyRange) -> Vec<Entry> {
        let planned = self.writes.range(&range.first..=&range.last);
        planned.filter_map(|(key, value)| Some((key.clone(), value.clone()?))).collect()
    }

    /// Drops the removal of a row that this transaction has added itself, because the store never had it.
    pub(crate) fn skip_removal(&mut self, key: &Key) {
        if self.writes.get(key).is_some_and(Option::is_none) {
            self.writes.remove(key);
        }
    }

    /// Whether nothing is planned: then nothing that was read will be compared.
    pub(crate) fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    /// What a loaded row holds now: as planned, else as read.
    pub(crate) fn get(&self, key: &Key) -> Option<&[u8]> {
        self.writes.get(key).or_else(|| self.read.get(key)).and_then(Option::as_deref)
    }

    /// A loaded row, decoded.
    pub(crate) fn decoded<T: Canonical>(&self, key: &Key) -> Result<Option<T>, StoreError> {
        self.get(key).map(decode).transpose()
    }

    pub(crate) fn put(&mut self, key: Key, value: Vec<u8>) {
        self.writes.insert(key, Some(value));
    }

    pub(crate) fn remove(&mut self, key: Key) {
        self.writes.insert(key, None);
    }

    /// The row of a loaded topic; an empty one where nothing is durable.
    pub(crate) fn topic(&self, topic: &Topic) -> Result<TopicRow, StoreError> {
        Ok(self.decoded(&Key::topic(topic))?.unwrap_or_else(|| TopicRow::empty(topic)))
    }

    pub(crate) fn put_topic(&mut self, topic: &Topic, mut row: TopicRow) {
        row.revision = row.revision.saturating_add(1);
        self.put(Key::topic(topic), row.to_bytes());
    }

    /// Writes the state of a loaded topic. Its revision rises too, so a writer that read the old state cannot commit.
    pub(crate) fn put_state(&mut self, topic: &Topic, state: Vec<u8>) -> Result<(), StoreError> {
        self.put_topic(topic, self.topic(topic)?);
        self.put(Key::state(topic), state);
        Ok(())
    }

    pub(crate) fn kind(&self, kind: TopicKind) -> Result<KindRow, StoreError> {
        Ok(self.decoded(&Key::kind(kind))?.unwrap_or(KindRow::EMPTY))
    }

    /// The database's row.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] when the database was never founded.
    pub(crate) fn database(&self) -> Result<DatabaseRow, StoreError> {
        self.decoded(&Key::database())?.ok_or(StoreError::Unavailable)
    }

    /// Takes a pending envelope out of its topic, whose row and kind are loaded.
    pub(crate) fn take_pending(
        &mut self,
        topic: &Topic,
        row: &mut TopicRow,
        key: Key,
        bytes: usize,
    ) -> Result<(), StoreError> {
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        let mut kind = self.kind(topic.kind())?;
        (row.pending_rows, row.pending_bytes) =
            (row.pending_rows.saturating_sub(1), row.pending_bytes.saturating_sub(bytes));
        (kind.rows, kind.bytes) = (kind.rows.saturating_sub(1), kind.bytes.saturating_sub(bytes));
        self.put(Key::kind(topic.kind()), kind.to_bytes());
        self.remove(key);
        Ok(())
    }

    /// Deletes the pending envelopes of a loaded topic up to `through`.
    pub(crate) async fn drop_pending(
        &mut self,
        store: &impl TopicStore,
        topic: &Topic,
        row: &mut TopicRow,
        through: SequenceId,
    ) -> Result<(), StoreError> {
        let range = (row.pending_rows > 0).then(|| KeyRange::all_pending(topic, through));
        let rows = self.load(store, &[Key::kind(topic.kind())], range.as_slice()).await?;
        for (key, value) in rows.into_iter().flatten() {
            // An earlier step of this transaction may have deleted it.
            if !self.writes.contains_key(&key) {
                self.take_pending(topic, row, key, decode::<PendingRow>(&value)?.envelope.len())?;
            }
        }
        Ok(())
    }

    /// Adds one to a counter of changes.
    pub(crate) async fn count(&mut self, store: &impl TopicStore, key: Key) -> Result<(), StoreError> {
        self.load(store, core::slice::from_ref(&key), &[]).await?;
        let number = self.decoded::<NumberRow>(&key)?.map_or(0, |row| row.number).saturating_add(1);
        self.put(key, NumberRow { version: VersionOne, number }.to_bytes());
        Ok(())
    }

    /// Commits what is planned; nothing when nothing is.
    ///
    /// # Errors
    /// [`StoreError`]; [`StoreError::Conflict`] when something that was read is no longer so.
    pub(crate) async fn commit(self, store: &impl TopicStore) -> Result<(), StoreError> {
        if self.writes.is_empty() {
            return Ok(());
        }
        let change = Change { expected: self.read.into_iter().collect(), writes: self.writes.into_iter().collect() };
        store.commit(&change).await
    }
}

/// How often a commit that was overtaken is planned again before its caller hears of it.
pub(crate) const ATTEMPTS: usize = 8;
