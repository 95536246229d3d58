//! Backups as data folders below `--backups`.

use std::path::PathBuf;

use anyhow::{Context, Result};
use remuda_broker::clock::Clock;
use remuda_store::embedded::{DataFolder, Directory, Volume};
use remuda_store::Catalog;

use crate::registry::Backups;

/// The name of a backup until it is complete.
const PARTIAL: &str = "partial";

pub(super) struct BackupFolder(pub PathBuf);

impl Backups for BackupFolder {
    fn write(&self, fill: &mut dyn FnMut(&dyn Catalog) -> Result<()>) -> Result<String> {
        let (volume, name) = (Directory::new(&self.0), format!("backup-{}", Clock::System.now_ms()));
        volume.remove(PARTIAL)?;
        if let Err(error) = fill(&DataFolder::new(Directory::new(self.0.join(PARTIAL)))) {
            volume.remove(PARTIAL).context(format!("{error:#}"))?;
            return Err(error);
        }
        volume.rename(PARTIAL, &name)?;
        Ok(self.0.join(name).display().to_string())
    }
}
