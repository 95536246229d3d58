//! Ordered rows in IndexedDB, beside positions and rows of the same database: one snapshot a read, one strict transaction a
//! commit.

use remuda_position::topic::key::KeyRange;
use remuda_position::topic::store::{Change, Entry, TopicStore};
use remuda_position::StoreError;

use super::object_store::ObjectStore;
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
        if change.expected.len() < MANY {
            // The database answers in order: a refusal comes before the writes are complete, and undoes them.
            let found = store.get_each(change.expected.iter().map(|(key, _)| key.as_bytes()))?;
            write(&store, change)?;
            compare(change, &found.await?)?;
        } else {
            let compared: Vec<_> = change.expected.iter().map(|(key, _)| KeyRange::one(key.clone())).collect();
            let found = read_ranges(&store, &compared).await?;
            let values = found.into_iter().map(|mut rows| rows.pop().map(|(_, value)| value));
            compare(change, &values.collect::<Vec<_>>())?;
            // From here to `complete` nothing is awaited: all are asked for, or none is kept.
            write(&store, change)?;
        }
        transaction.complete().await
    }
}

fn compare(change: &Change, found: &[Option<Vec<u8>>]) -> Result<(), StoreError> {
    let is_expected = found.iter().eq(change.expected.iter().map(|(_, expected)| expected));
    is_expected.then_some(()).ok_or(StoreError::Conflict)
}

fn write(store: &ObjectStore, change: &Change) -> Result<(), StoreError> {
    change.writes.iter().try_for_each(|(key, value)| match value {
        Some(value) => store.put(key.as_bytes(), value),
        None => store.delete(key.as_bytes()),
    })
}
