//! Files in memory whose writes can fail, and which lose unsynced writes in a crash.
//!
//! As on Linux, a failed sync forgets which pages were dirty. They stay readable, but no later sync stores them.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Error, ErrorKind, Result};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::Harness;
use crate::embedded::{DataFolder, File, Volume};
use crate::Catalog;

const PAGE_BYTES: usize = 4_096;

#[derive(Clone, Debug, Default)]
struct Contents {
    current: Vec<u8>,
    synced: Vec<u8>,
    dirty_pages: BTreeSet<usize>,
}

impl Contents {
    fn resize(&mut self, size: usize) {
        // This is much faster than `Vec::resize` without optimisation.
        self.current.extend_from_slice(&vec![0; size.saturating_sub(self.current.len())]);
        self.current.truncate(size);
    }

    fn write_back(&mut self) {
        let size = self.current.len();
        self.synced.extend_from_slice(&vec![0; size.saturating_sub(self.synced.len())]);
        self.synced.truncate(size);
        for page in std::mem::take(&mut self.dirty_pages) {
            let bytes = (page * PAGE_BYTES).min(size)..((page + 1) * PAGE_BYTES).min(size);
            self.synced[bytes.clone()].copy_from_slice(&self.current[bytes]);
        }
    }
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

    /// The path and the bytes of each file, as a killed process leaves them.
    pub fn files(&self) -> BTreeMap<String, Vec<u8>> {
        let disk = self.disk();
        disk.paths.iter().map(|(path, file)| (path.clone(), disk.files[*file].current.clone())).collect()
    }

    /// A disk with these files.
    pub fn with_files(files: BTreeMap<String, Vec<u8>>) -> Self {
        let paths = files.keys().cloned().zip(0..).collect();
        let stored = |current: Vec<u8>| Contents { synced: current.clone(), current, dirty_pages: BTreeSet::new() };
        Self(Arc::new(Mutex::new(Disk { files: files.into_values().map(stored).collect(), paths, ..Disk::default() })))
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
            if !(file.current.len() / 3).is_multiple_of(2) {
                file.write_back();
            }
            file.current.clone_from(&file.synced);
            file.dirty_pages.clear();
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
        let (file, end) = (&mut disk.files[self.index], start + data.len());
        file.resize(file.current.len().max(end));
        file.current[start..end].copy_from_slice(data);
        file.dirty_pages.extend(start / PAGE_BYTES..end.div_ceil(PAGE_BYTES));
        outcome
    }

    fn resize(&self, size: u64) -> Result<()> {
        let mut disk = self.disk()?;
        disk.spend_write()?;
        disk.files[self.index].resize(index(size)?);
        Ok(())
    }

    fn sync(&self) -> Result<()> {
        let mut disk = self.disk()?;
        let (outcome, file) = (disk.spend_write(), &mut disk.files[self.index]);
        if outcome.is_ok() {
            file.write_back();
        }
        file.dirty_pages.clear();
        outcome
    }
}
