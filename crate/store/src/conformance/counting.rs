//! Counts the reads that reach an engine.

use std::sync::{Arc, Mutex, PoisonError};

use crate::{Catalog, Engine, Read, Result, Row, Scan, WriteSet};

/// The reads of some work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// Gets and scans.
    pub reads: usize,
    /// The bytes of the values that they returned.
    pub bytes: usize,
}

#[derive(Clone, Debug, Default)]
struct Meter(Arc<Mutex<Cost>>);

impl Meter {
    fn count(&self, bytes: usize) {
        let mut cost = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *cost = Cost { reads: cost.reads + 1, bytes: cost.bytes + bytes };
    }
}

/// A catalog that counts the reads of all its engines.
#[derive(Debug)]
pub struct CountingCatalog(Arc<dyn Catalog>, Meter);

impl CountingCatalog {
    /// Counts the reads of `catalog`.
    pub fn new(catalog: Arc<dyn Catalog>) -> Self {
        Self(catalog, Meter::default())
    }

    /// The reads since the last call.
    pub fn take(&self) -> Cost {
        std::mem::take(&mut self.1 .0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn wrap(&self, engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
        Arc::new(Counting(engine, self.1.clone()))
    }
}

impl Catalog for CountingCatalog {
    fn open(&self, name: &str) -> Result<Option<Arc<dyn Engine>>> {
        Ok(self.0.open(name)?.map(|engine| self.wrap(engine)))
    }

    fn create(&self, name: &str) -> Result<Arc<dyn Engine>> {
        Ok(self.wrap(self.0.create(name)?))
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.0.remove(name)
    }

    fn names(&self) -> Result<Vec<String>> {
        self.0.names()
    }
}

#[derive(Debug)]
struct Counting(Arc<dyn Engine>, Meter);

impl Read for Counting {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.0.get(key).inspect(|value| self.1.count(value.as_ref().map_or(0, Vec::len)))
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        self.0.scan(scan).inspect(|rows| self.1.count(rows.iter().map(|(_, value)| value.len()).sum()))
    }
}

impl Engine for Counting {
    fn commit(&self, writes: &WriteSet) -> Result<()> {
        self.0.commit(writes)
    }

    fn maintain(&self) -> Result<()> {
        self.0.maintain()
    }

    fn export(&self, sink: &mut dyn FnMut(Vec<Row>) -> Result<()>) -> Result<()> {
        self.0.export(sink)
    }

    fn erase(&self) -> Result<()> {
        self.0.erase()
    }

    fn stored_bytes(&self) -> Result<u64> {
        self.0.stored_bytes()
    }

    fn loss(&self) -> Option<&str> {
        self.0.loss()
    }

    fn close(&self) -> Result<()> {
        self.0.close()
    }
}
