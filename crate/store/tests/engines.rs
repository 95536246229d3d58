use std::sync::{Arc, Mutex};

use remuda_store::conformance::{self, FaultyVolume, Harness};
use remuda_store::memory::MemoryCatalog;
use remuda_store::{Catalog, Engine, Error, Read, Result, Row, Scan, WriteSet};

#[test]
fn the_embedded_engine_conforms() {
    conformance::run(FaultyVolume::default);
}

#[test]
fn the_embedded_engine_reports_damage_after_a_kill() {
    conformance::damage_is_never_silent(if std::env::var_os("REMUDA_FULL").is_some_and(|it| it == "1") {
        1
    } else {
        24
    });
}

#[test]
fn the_memory_engine_conforms() {
    conformance::run(Memory::default);
}

/// Memory cannot fail, so the fault sits in front of it.
#[derive(Clone, Debug, Default)]
struct Memory {
    catalog: Arc<MemoryCatalog>,
    successes: Arc<Mutex<Option<usize>>>,
}

#[derive(Debug)]
struct Faulty(Arc<dyn Engine>, Memory);

impl Harness for Memory {
    fn connect(&self) -> Arc<dyn Catalog> {
        Arc::new(self.clone())
    }

    fn fail_after(&self, successes: Option<usize>) {
        *self.successes.lock().unwrap() = successes;
    }

    fn crash(&self) {}
}

impl Catalog for Memory {
    fn open(&self, name: &str) -> Result<Option<Arc<dyn Engine>>> {
        self.catalog.open(name)
    }

    fn create(&self, name: &str) -> Result<Arc<dyn Engine>> {
        Ok(Arc::new(Faulty(self.catalog.create(name)?, self.clone())))
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.catalog.remove(name)
    }

    fn names(&self) -> Result<Vec<String>> {
        self.catalog.names()
    }
}

impl Read for Faulty {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.0.get(key)
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        self.0.scan(scan)
    }
}

impl Engine for Faulty {
    fn commit(&self, writes: &WriteSet) -> Result<()> {
        if let Some(left) = self.1.successes.lock().unwrap().as_mut() {
            *left = left.checked_sub(1).ok_or(Error::Unavailable("injected".into()))?;
        }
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

    fn close(&self) -> Result<()> {
        self.0.close()
    }
}
