//! Marking a backup, and reporting the streams that need a recovery.

use anyhow::{Context, Result};
use remuda_broker::safeguards::RESTORED;
use remuda_broker::table::Cell;
use remuda_store::{Catalog, Store, Transaction};
use serde_json::{json, Value};

use super::{changes, Registry, Status};
use crate::http::bytes32;

/// A random id of the process that started last. While it stays the same, nobody has replaced the data.
pub(super) const LAST_START: Cell<u64> = Cell::new("last-start");

/// Marks every stream of a backup that nothing has open. The root changes last.
pub(crate) fn mark_backup(backup: &dyn Catalog) -> Result<()> {
    let change = |name: &str, edit: fn(&Transaction<'_>) -> Result<()>| {
        let store = Store::new(backup.open(name)?.context("its database is missing or empty")?);
        let written = store.write(edit);
        store.close()?;
        written
    };
    for name in backup.names()?.into_iter().filter(|name| bytes32(name).is_ok()) {
        let marked = change(&name, |transaction| {
            RESTORED.put(transaction, &true);
            Ok(())
        });
        // One damaged stream must not stop the restore of the others.
        if let Err(error) = marked {
            tracing::error!(stream = %name, "the backup's stream cannot be marked as restored: {error:#}");
        }
    }
    change("", changes::void_cursors)
}

impl Registry {
    /// How many streams come from a backup, and how many have met a client that is ahead of them.
    pub(crate) fn unrecovered(&self) -> (usize, usize) {
        let streams = self.safeguards.unrecovered();
        (streams.restored.len(), streams.behind.len())
    }

    /// The body of `/health` while the storage works.
    pub(crate) fn health_report(&self, quarantined: usize) -> Value {
        let (mut report, (restored, behind)) = (json!({ "status": "ok" }), self.unrecovered());
        for (name, count) in [("quarantined", quarantined), ("restored", restored), ("behindClients", behind)] {
            if count > 0 {
                (report["status"], report[name]) = ("degraded".into(), count.into());
            }
        }
        if let unchecked @ 1.. = self.idle.unchecked() {
            report["unchecked"] = unchecked.into();
        }
        report
    }

    /// Ends the reports about streams that another node has closed.
    pub(super) fn forget_recovered(&self) -> Result<()> {
        let streams = self.safeguards.unrecovered();
        let ids = &streams.restored | &streams.behind;
        drop(streams);
        if !ids.is_empty() {
            let statuses = self.index.all()?;
            ids.iter().filter(|id| statuses.get(id) != Some(&Status::Active)).for_each(|id| self.safeguards.forget(id));
        }
        Ok(())
    }
}
