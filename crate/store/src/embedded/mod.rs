//! The embedded engine: a redb file behind a write-ahead log.
//!
//! A durable redb commit rewrites a path of pages in several trees, which is tens of kilobytes for any write set.
//! A commit here appends its write set to the log instead. A checkpoint moves many commits into redb in one transaction.
//!
//! ```text
//! provider.redb, provider.wal                        the root
//! streams/NAME/provider.redb, .../provider.wal       every other engine
//! ```

mod database;
#[cfg(not(target_arch = "wasm32"))]
mod directory;
mod engine;
#[cfg(not(target_arch = "wasm32"))]
mod file_names;
mod legacy;
mod volume;
mod wal;

use std::sync::Arc;

#[cfg(not(target_arch = "wasm32"))]
pub use directory::Directory;
#[cfg(not(target_arch = "wasm32"))]
pub use file_names::stored_file;
pub use volume::{File, Volume};

use self::engine::RedbEngine;
use crate::engine::{Catalog, Engine};
use crate::error::Result;

const STREAMS: &str = "streams";

/// The engines of one data folder.
#[derive(Debug)]
pub struct DataFolder(Arc<dyn Volume>);

impl DataFolder {
    /// The data folder whose files `volume` holds.
    pub fn new(volume: impl Volume + 'static) -> Self {
        Self(Arc::new(volume))
    }
}

fn folder_of(name: &str) -> String {
    if name.is_empty() {
        String::new()
    } else {
        format!("{STREAMS}/{name}/")
    }
}

impl Catalog for DataFolder {
    fn open(&self, name: &str) -> Result<Option<Arc<dyn Engine>>> {
        let engine = RedbEngine::open(Arc::clone(&self.0), folder_of(name))?;
        Ok(engine.map(|engine| -> Arc<dyn Engine> { Arc::new(engine) }))
    }

    fn create(&self, name: &str) -> Result<Arc<dyn Engine>> {
        Ok(Arc::new(RedbEngine::create(Arc::clone(&self.0), folder_of(name))?))
    }

    fn remove(&self, name: &str) -> Result<()> {
        Ok(self.0.remove(&format!("{STREAMS}/{name}"))?)
    }

    fn names(&self) -> Result<Vec<String>> {
        Ok(self.0.list(STREAMS)?)
    }
}
