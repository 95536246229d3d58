//! Backups of a running provider.

use std::sync::{Arc, PoisonError};

use anyhow::{ensure, Context, Result};
use remuda_broker::table::Cell;
use remuda_store::{Catalog, Store};
use remuda_wire::Bytes32;

use super::restored::mark_backup;
use super::{Registry, Status};
use crate::http::bytes32;

/// When the last backup ended, in milliseconds since 1970, and how many streams it lacks.
const LAST_BACKUP: Cell<u64> = Cell::new("last-backup");
const LAST_SKIPPED: Cell<u64> = Cell::new("last-backup-skipped");
/// How many of its active streams the owner's state in it does not cover.
const LAST_WITHOUT_STATE: Cell<u64> = Cell::new("last-backup-without-state");

/// A place for backups.
pub trait Backups: Send + Sync {
    /// Passes empty storage to `fill`, and returns the backup's location. An incomplete backup never gets such a location.
    ///
    /// # Errors
    /// When the storage or `fill` fails.
    fn write(&self, fill: &mut dyn FnMut(&dyn Catalog) -> Result<()>) -> Result<String>;

    /// As [`Self::write`], and stores the owner's encrypted state with the backup unless it is empty.
    ///
    /// # Errors
    /// Also when this place cannot store a state.
    fn write_with_state(&self, state: &[u8], fill: &mut dyn FnMut(&dyn Catalog) -> Result<()>) -> Result<String> {
        ensure!(state.is_empty(), "these backups cannot hold the owner's state");
        self.write(fill)
    }

    /// As [`Self::write_with_state`]. `fill` returns one sentence for each part that the backup lacks.
    /// A place that can store them does so, for `remuda stream verify-backup`.
    ///
    /// # Errors
    /// As [`Self::write_with_state`].
    fn write_with_problems(
        &self,
        state: &[u8],
        fill: &mut dyn FnMut(&dyn Catalog) -> Result<Vec<String>>,
    ) -> Result<String> {
        self.write_with_state(state, &mut |target| fill(target).map(drop))
    }
}

fn problems(skipped: &[Bytes32], without_state: u64) -> Vec<String> {
    let mut problems: Vec<_> = skipped.iter().map(|id| format!("The backup lacks the stream {id}.")).collect();
    if without_state > 0 {
        problems.push(format!("The backup lacks the owner's current state for {without_state} of its streams."));
    }
    problems
}

impl Registry {
    /// Copies the root and each stream, each as of one instant. Returns the location and the streams that it lacks.
    /// `state` is encrypted, so the owner says in `without_state` how many streams it does not cover.
    pub(super) fn back_up(
        self: &Arc<Self>,
        backups: &dyn Backups,
        state: &[u8],
        mut without_state: u64,
    ) -> Result<(String, Vec<Bytes32>)> {
        let _one_at_a_time = self.copying.lock().unwrap_or_else(PoisonError::into_inner);
        let mut skipped = Vec::new();
        let location = backups.write_with_problems(state, &mut |target| {
            // The copy of the root lists no stream that is missing from `streams`.
            let creating = self.creating.lock().unwrap_or_else(PoisonError::into_inner);
            self.copy_root(target)?;
            let streams = self.index.existing()?;
            drop(creating);
            if state.is_empty() {
                without_state = streams.values().filter(|status| **status == Status::Active).count().try_into()?;
            }
            for id in streams.into_keys() {
                if !self.copy_stream(&id, target).with_context(|| format!("stream {id}"))? {
                    skipped.push(id);
                }
            }
            for (name, store) in self.services()? {
                store.copy_to(&*target.create(&name)?).context(name)?;
            }
            mark_backup(target)?;
            Ok(problems(&skipped, without_state))
        })?;
        tracing::info!(location, skipped = skipped.len(), without_state, "a backup was written");
        self.root.write(|transaction| {
            LAST_BACKUP.put(transaction, &self.options.clock.now_ms());
            LAST_SKIPPED.put(transaction, &skipped.len().try_into()?);
            LAST_WITHOUT_STATE.put(transaction, &without_state);
            anyhow::Ok(())
        })?;
        Ok((location, skipped))
    }

    /// The time of the last backup by any node, in milliseconds since 1970, and the number of streams that it lacks.
    /// Both are zero before the first.
    ///
    /// # Errors
    /// When the storage fails.
    pub fn last_backup(&self) -> Result<(u64, u64)> {
        Ok((LAST_BACKUP.get(&*self.root)?.unwrap_or(0), LAST_SKIPPED.get(&*self.root)?.unwrap_or(0)))
    }

    /// How many streams of the last backup cannot be restored without another copy of the owner's state.
    ///
    /// # Errors
    /// When the storage fails.
    pub fn last_backup_without_state(&self) -> Result<u64> {
        Ok(LAST_WITHOUT_STATE.get(&*self.root)?.unwrap_or(0))
    }

    /// A cluster's root lacks the key. Its backup gets it, and is then a complete data folder.
    fn copy_root(&self, target: &dyn Catalog) -> Result<()> {
        self.root.copy_to(&*target.create("")?)?;
        let copy = Store::new(target.open("")?.context("the copy of the root is missing")?);
        self.identity.store_in(&copy)?;
        Ok(copy.close()?)
    }

    /// The stores that belong to no stream. In a cluster, another node may have them open.
    fn services(&self) -> Result<Vec<(String, Arc<Store>)>> {
        let mut stores: Vec<_> = self.attached().into_iter().map(|(name, store)| (name.to_owned(), store)).collect();
        for name in self.options.catalog.names()?.into_iter().filter(|name| bytes32(name).is_err()) {
            stores.extend(self.options.catalog.view(&name)?.map(|view| (name, Arc::new(Store::new(view)))));
        }
        Ok(stores)
    }

    /// Returns false for a stream that cannot be read.
    fn copy_stream(&self, id: &Bytes32, target: &dyn Catalog) -> Result<bool> {
        let name = id.to_string();
        let copy = |store: &Store| Ok(store.copy_to(&*target.create(&name)?).map(|()| true)?);
        match self.options.catalog.view(&name)? {
            Some(view) => copy(&Store::new(view)),
            None if self.is_shared => Ok(false),
            None => self.with_stream(id, |serving| copy(&serving.stream.exchange.env.store))?.unwrap_or(Ok(false)),
        }
    }
}
