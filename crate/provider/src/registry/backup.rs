//! Backups of a running provider.

use std::sync::{Arc, PoisonError};

use anyhow::{Context, Result};
use remuda_store::Catalog;
use remuda_wire::Bytes32;

use super::{Entry, Registry};

/// A place for backups.
pub trait Backups: Send + Sync {
    /// Passes empty storage to `fill`, and returns the backup's location. An incomplete backup never gets such a location.
    ///
    /// # Errors
    /// When the storage or `fill` fails.
    fn write(&self, fill: &mut dyn FnMut(&dyn Catalog) -> Result<()>) -> Result<String>;
}

impl Registry {
    /// Copies the root and each stream, each as of one instant. Returns the location and the quarantined streams.
    pub(super) fn back_up(self: &Arc<Self>, backups: &dyn Backups) -> Result<(String, Vec<Bytes32>)> {
        let _one_at_a_time = self.copying.lock().unwrap_or_else(PoisonError::into_inner);
        let mut skipped = Vec::new();
        let location = backups.write(&mut |target| {
            // The root lists exactly these streams.
            let executing = self.executing.lock().unwrap_or_else(PoisonError::into_inner);
            self.root.copy_to(&*target.create("")?)?;
            let entries = self.entries();
            drop(executing);
            for (id, entry) in entries {
                match entry {
                    Entry::Serving(serving) => {
                        let copy = target.create(&id.to_string())?;
                        serving.stream.exchange.env.store.copy_to(&*copy).with_context(|| format!("stream {id}"))?;
                    }
                    Entry::Quarantined { .. } => skipped.push(id),
                }
            }
            for (name, store) in self.attached() {
                store.copy_to(&*target.create(name)?).context(name)?;
            }
            Ok(())
        })?;
        tracing::info!(location, skipped = skipped.len(), "a backup was written");
        Ok((location, skipped))
    }
}
