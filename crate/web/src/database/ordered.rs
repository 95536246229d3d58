//! Ordered rows in IndexedDB, beside positions and rows of the same database: one snapshot a read, one strict transaction a
//! commit.

use remuda_position::StoreError;
use remuda_topics::position::key::{Key, KeyRange};
use remuda_topics::position::store::{Change, Entry, TopicStore};

use super::object_store::{Addition, ObjectStore};
use super::ranges::{read_range, read_ranges, MANY};
use super::schema::ORDERED;
use super::transaction::Mode;
use crate::IdbStore;

impl TopicStore for IdbStore {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.read_snapshot(ranges).await.map_err(|fault| self.explain(fault))
    }

    async fn read_one(&self, range: &KeyRange) -> Result<Vec<Entry>, StoreError> {
        let transaction = self.begin(&[ORDERED], Mode::Read)?;
        read_range(&transaction.store(ORDERED)?, range).await.map_err(|fault| self.explain(fault))
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        self.compare_and_write(change).await.map_err(|fault| self.explain(fault))
    }
}

impl IdbStore {
    async fn read_snapshot(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        let transaction = self.begin(&[ORDERED], Mode::Read)?;
        let store = transaction.store(ORDERED)?;
        read_ranges(&store, ranges).await
    }

    /// Leaving before `complete` aborts: a refused change has written nothing.
    async fn compare_and_write(&self, change: &Change) -> Result<(), StoreError> {
        let transaction = self.begin(&[ORDERED], Mode::WriteStrict)?;
        let store = transaction.store(ORDERED)?;
        let (compared, is_new) = split(change);
        let added = if compared.len() < MANY {
            // The database answers in order: a refusal comes before the writes are complete, and undoes them.
            let found = store.get_each(compared.iter().map(|(key, _)| key.as_bytes()))?;
            let added = write(&store, change, &is_new)?;
            let found = found.await.map_err(|fault| conflict_or(fault, &added))?;
            compare(&compared, &found)?;
            added
        } else {
            let ranges: Vec<_> = compared.iter().map(|(key, _)| KeyRange::one(key.clone())).collect();
            let found = read_ranges(&store, &ranges).await?;
            let values = found.into_iter().map(|mut rows| rows.pop().map(|(_, value)| value));
            compare(&compared, &values.collect::<Vec<_>>())?;
            // From here to `complete` nothing is awaited: all are asked for, or none is kept.
            write(&store, change, &is_new)?
        };
        transaction.complete().await.map_err(|fault| conflict_or(fault, &added))
    }
}

type Expected = (Key, Option<Vec<u8>>);

/// The rows to read and compare, and for each write whether its row must be new. `add` checks that without a request of its own.
fn split(change: &Change) -> (Vec<&Expected>, Vec<bool>) {
    let mut compared = Vec::new();
    let mut is_new = vec![false; change.writes.len()];
    for expected @ (key, value) in &change.expected {
        // Writes are mostly in order. A row that the search misses is compared.
        let at = change.writes.binary_search_by(|(written, _)| written.cmp(key)).ok();
        let is_added = |at: &usize| value.is_none() && matches!(change.writes.get(*at), Some((_, Some(_))));
        match at.filter(is_added).and_then(|at| is_new.get_mut(at)) {
            Some(is_new) => *is_new = true,
            None => compared.push(expected),
        }
    }
    (compared, is_new)
}

fn compare(compared: &[&Expected], found: &[Option<Vec<u8>>]) -> Result<(), StoreError> {
    let is_expected = found.iter().eq(compared.iter().map(|(_, expected)| expected));
    is_expected.then_some(()).ok_or(StoreError::Conflict)
}

fn write(store: &ObjectStore, change: &Change, is_new: &[bool]) -> Result<Vec<Addition>, StoreError> {
    let mut added = Vec::new();
    for ((key, value), is_new) in change.writes.iter().zip(is_new) {
        match value {
            Some(value) if *is_new => added.push(store.add(key.as_bytes(), value)?),
            Some(value) => store.put(key.as_bytes(), value)?,
            None => store.delete(key.as_bytes())?,
        }
    }
    Ok(added)
}

fn conflict_or(fault: StoreError, added: &[Addition]) -> StoreError {
    match added.iter().any(Addition::met_a_row) {
        true => StoreError::Conflict,
        false => fault,
    }
}
