//! An engine in memory, for tests and simulations.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::engine::{Catalog, Engine};
use crate::error::Result;
use crate::read::{Read, Row, Scan, MAX_PAGE_ROWS};
use crate::write_set::{first, WriteSet};

/// Rows that last as long as this value.
#[derive(Debug, Default)]
pub struct MemoryEngine(Mutex<BTreeMap<Vec<u8>, Vec<u8>>>);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Read for MemoryEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(lock(&self.0).get(key).cloned())
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        if scan.keys.is_empty() {
            return Ok(Vec::new());
        }
        let rows = lock(&self.0);
        let found = first(rows.range(scan.keys.clone()), scan.reverse, scan.limit);
        Ok(found.into_iter().map(|(key, value)| (key.clone(), value.clone())).collect())
    }
}

impl Engine for MemoryEngine {
    fn commit(&self, writes: &WriteSet) -> Result<()> {
        let mut rows = lock(&self.0);
        for (key, value) in writes.iter() {
            match value {
                Some(value) => rows.insert(key.to_vec(), value.to_vec()),
                None => rows.remove(key),
            };
        }
        Ok(())
    }

    fn maintain(&self) -> Result<()> {
        Ok(())
    }

    fn export(&self, sink: &mut dyn FnMut(Vec<Row>) -> Result<()>) -> Result<()> {
        let rows: Vec<Row> = lock(&self.0).clone().into_iter().collect();
        rows.chunks(MAX_PAGE_ROWS).try_for_each(|page| sink(page.to_vec()))
    }

    fn erase(&self) -> Result<()> {
        Ok(())
    }

    fn stored_bytes(&self) -> Result<u64> {
        let bytes: usize = lock(&self.0).iter().map(|(key, value)| key.len() + value.len()).sum();
        Ok(u64::try_from(bytes).unwrap_or(u64::MAX))
    }

    fn close(&self) -> Result<()> {
        Ok(())
    }
}

/// Engines in memory. They keep their rows when they are closed and opened again.
#[derive(Debug, Default)]
pub struct MemoryCatalog(Mutex<BTreeMap<String, Arc<dyn Engine>>>);

impl Catalog for MemoryCatalog {
    fn open(&self, name: &str) -> Result<Option<Arc<dyn Engine>>> {
        Ok(lock(&self.0).get(name).cloned())
    }

    fn create(&self, name: &str) -> Result<Arc<dyn Engine>> {
        let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::default());
        lock(&self.0).insert(name.to_owned(), Arc::clone(&engine));
        Ok(engine)
    }

    fn remove(&self, name: &str) -> Result<()> {
        lock(&self.0).remove(name);
        Ok(())
    }

    fn names(&self) -> Result<Vec<String>> {
        Ok(lock(&self.0).keys().filter(|name| !name.is_empty()).cloned().collect())
    }
}
