//! Ordered rows in redb: a database that others wrote, so that the suite and the model do not only know stores of ours.

use redb::backends::InMemoryBackend;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};
use remuda_position::StoreError;
use remuda_topics::position::key::{Key, KeyRange};
use remuda_topics::position::store::{Change, Entry, TopicStore};

const ROWS: TableDefinition<'static, &[u8], &[u8]> = TableDefinition::new("rows");

/// One table. What goes wrong with it is the test's own fault.
pub struct RedbStore(Database);

impl Default for RedbStore {
    fn default() -> Self {
        let database = Database::builder().create_with_backend(InMemoryBackend::new()).expect("a database");
        let writing = database.begin_write().expect("a transaction");
        drop(writing.open_table(ROWS).expect("a table"));
        writing.commit().expect("a commit");
        Self(database)
    }
}

impl TopicStore for RedbStore {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        let reading = self.0.begin_read().expect("a snapshot");
        let table = reading.open_table(ROWS).expect("a table");
        Ok(ranges.iter().map(|range| read(&table, range)).collect())
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        let writing = self.0.begin_write().expect("a transaction");
        let mut table = writing.open_table(ROWS).expect("a table");
        for (key, expected) in &change.expected {
            let found = table.get(key.as_bytes()).expect("a row").map(|value| value.value().to_vec());
            if found != *expected {
                return Err(StoreError::Conflict);
            }
        }
        for (key, value) in &change.writes {
            match value {
                Some(value) => drop(table.insert(key.as_bytes(), value.as_slice()).expect("a row")),
                None => drop(table.remove(key.as_bytes()).expect("a row")),
            }
        }
        drop(table);
        writing.commit().expect("a commit");
        Ok(())
    }
}

fn read(table: &impl ReadableTable<&'static [u8], &'static [u8]>, range: &KeyRange) -> Vec<Entry> {
    if range.is_empty() {
        return Vec::new();
    }
    let (mut taken, mut bytes) = (Vec::new(), 0usize);
    for row in table.range(range.first.as_bytes()..=range.last.as_bytes()).expect("a range") {
        let (key, value) = row.expect("a row");
        bytes = bytes.saturating_add(value.value().len());
        if !taken.is_empty() && (taken.len() >= range.limit.rows || bytes > range.limit.bytes) {
            break;
        }
        taken.push((Key::from_bytes(key.value().to_vec()), value.value().to_vec()));
    }
    taken
}
