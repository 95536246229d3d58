//! Files in memory whose writes can fail, and which lose unsynced writes in a crash.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Error, ErrorKind, Result};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::Harness;
use crate::embedded::{DataFolder, File, Volume};
use crate::Catalog;

#[derive(Debug, Default)]
struct Contents {
    current: Vec<u8>,
    synced: Vec<u8>,
}

#[derive(Debug, Default)]
struct Disk {
    files: Vec<Contents>,
    paths: BTreeMap<String, usize>,
    successes: Option<usize>,
    /// Files that were opened before the last crash are dead.
    crashes: usize,
}

impl Disk {
    fn spend_write(&mut self) -> Result<()> {
        if let Some(left) = &mut self.successes {
            *left = left.checked_sub(1).ok_or(ErrorKind::StorageFull)?;
        }
        Ok(())
    }
}

/// A simulated disk. Its clones share the files.
#[derive(Clone, Debug, Default)]
pub struct FaultyVolume(Arc<Mutex<Disk>>);

impl FaultyVolume {
    fn disk(&self) -> MutexGuard<'_, Disk> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether any file contains these bytes.
    pub fn contains(&self, bytes: &[u8]) -> bool {
        let disk = self.disk();
        disk.paths.values().any(|file| disk.files[*file].current.windows(bytes.len()).any(|window| window == bytes))
    }
}

impl Harness for FaultyVolume {
    fn connect(&self) -> Arc<dyn Catalog> {
        Arc::new(DataFolder::new(self.clone()))
    }

    fn fail_after(&self, successes: Option<usize>) {
        self.disk().successes = successes;
    }

    fn crash(&self) {
        let mut disk = self.disk();
        // Unsynced writes may reach the disk or not. The harness alternates, by the length of each file.
        for file in &mut disk.files {
            if (file.current.len() / 3).is_multiple_of(2) {
                file.current.clone_from(&file.synced);
            }
            file.synced.clone_from(&file.current);
        }
        disk.crashes += 1;
    }
}

impl Volume for FaultyVolume {
    fn open(&self, path: &str) -> Result<Arc<dyn File>> {
        let mut disk = self.disk();
        if !disk.paths.contains_key(path) {
            disk.spend_write()?;
            let index = disk.files.len();
            disk.files.push(Contents::default());
            disk.paths.insert(path.to_owned(), index);
        }
        Ok(Arc::new(FaultyFile { volume: self.clone(), index: disk.paths[path], crashes: disk.crashes }))
    }

    fn size(&self, path: &str) -> Result<u64> {
        let disk = self.disk();
        disk.paths.get(path).map_or(0, |file| disk.files[*file].current.len()).try_into().map_err(Error::other)
    }

    fn rename(&self, from: &str, to: &str) -> Result<()> {
        let mut disk = self.disk();
        disk.spend_write()?;
        let file = disk.paths.remove(from).ok_or(ErrorKind::NotFound)?;
        disk.paths.insert(to.to_owned(), file);
        // The sync of the folder can fail after the rename.
        disk.spend_write()
    }

    fn remove(&self, path: &str) -> Result<()> {
        let folder = format!("{path}/");
        self.disk().paths.retain(|other, _| other != path && !other.starts_with(&folder));
        Ok(())
    }

    fn list(&self, path: &str) -> Result<Vec<String>> {
        let (disk, folder) = (self.disk(), format!("{path}/"));
        let names =
            disk.paths.keys().filter_map(|other| Some(other.strip_prefix(&folder)?.split_once('/')?.0.to_owned()));
        Ok(names.collect::<BTreeSet<_>>().into_iter().collect())
    }
}

#[derive(Debug)]
struct FaultyFile {
    volume: FaultyVolume,
    index: usize,
    crashes: usize,
}

impl FaultyFile {
    fn disk(&self) -> Result<MutexGuard<'_, Disk>> {
        Some(self.volume.disk()).filter(|disk| disk.crashes == self.crashes).ok_or_else(|| Error::other("crashed"))
    }
}

fn index(offset: u64) -> Result<usize> {
    offset.try_into().map_err(Error::other)
}

impl File for FaultyFile {
    fn size(&self) -> Result<u64> {
        self.disk()?.files[self.index].current.len().try_into().map_err(Error::other)
    }

    fn read_at(&self, offset: u64, out: &mut [u8]) -> Result<()> {
        let (disk, start) = (self.disk()?, index(offset)?);
        out.copy_from_slice(
            disk.files[self.index].current.get(start..start + out.len()).ok_or(ErrorKind::UnexpectedEof)?,
        );
        Ok(())
    }

    fn write_at(&self, offset: u64, data: &[u8]) -> Result<()> {
        let (mut disk, start) = (self.disk()?, index(offset)?);
        let outcome = disk.spend_write();
        // A failed write is torn at a sector boundary.
        let data = if outcome.is_ok() { data } else { &data[..data.len() / 1024 * 512] };
        let file = &mut disk.files[self.index].current;
        file.resize(file.len().max(start + data.len()), 0);
        file[start..start + data.len()].copy_from_slice(data);
        outcome
    }

    fn resize(&self, size: u64) -> Result<()> {
        let mut disk = self.disk()?;
        disk.spend_write()?;
        disk.files[self.index].current.resize(index(size)?, 0);
        Ok(())
    }

    fn sync(&self) -> Result<()> {
        let mut disk = self.disk()?;
        disk.spend_write()?;
        let file = &mut disk.files[self.index];
        file.synced.clone_from(&file.current);
        Ok(())
    }
}
