//! Backups as data folders below `--backups`.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use remuda_broker::clock::Clock;
use remuda_store::embedded::{stored_file, DataFolder, Directory, Volume};
use remuda_store::Catalog;
use sha2::{Digest, Sha256};

use crate::registry::restored::mark_backup;
use crate::registry::Backups;

/// The name of a backup until it is complete.
const PARTIAL: &str = "partial";

/// The list of a backup's files, in the format of `sha256sum`.
const CHECKSUMS: &str = "SHA256SUMS";

/// The owner has encrypted this file.
const OWNER_STATE: &str = "owner-state";
/// One line for each part that a backup lacks. A complete backup has no such file.
const INCOMPLETE: &str = "INCOMPLETE";
const ROOT: &str = "provider.redb";

pub(super) struct BackupFolder(pub PathBuf);

impl Backups for BackupFolder {
    fn write(&self, fill: &mut dyn FnMut(&dyn Catalog) -> Result<()>) -> Result<String> {
        self.write_with_state(&[], fill)
    }

    fn write_with_state(&self, state: &[u8], fill: &mut dyn FnMut(&dyn Catalog) -> Result<()>) -> Result<String> {
        self.write_with_problems(state, &mut |target| fill(target).map(|()| Vec::new()))
    }

    fn write_with_problems(
        &self,
        state: &[u8],
        fill: &mut dyn FnMut(&dyn Catalog) -> Result<Vec<String>>,
    ) -> Result<String> {
        let (volume, name) = (Directory::new(&self.0), format!("backup-{}", Clock::System.now_ms()));
        volume.create_ignored()?;
        volume.remove(PARTIAL)?;
        let partial = self.0.join(PARTIAL);
        let filled = fill(&DataFolder::new(Directory::new(&partial))).and_then(|problems| {
            if !state.is_empty() {
                write_file(&partial.join(OWNER_STATE), state).context(OWNER_STATE)?;
            }
            if !problems.is_empty() {
                write_file(&partial.join(INCOMPLETE), (problems.join("\n") + "\n").as_bytes()).context(INCOMPLETE)?;
            }
            Ok(())
        });
        if let Err(error) = filled.and_then(|()| write_checksums(&partial).context(CHECKSUMS)) {
            volume.remove(PARTIAL).context(format!("{error:#}"))?;
            return Err(error);
        }
        volume.rename(PARTIAL, &name)?;
        Ok(self.0.join(name).display().to_string())
    }
}

/// Marks a data folder that is a backup which nothing has opened yet. Releases up to 0.5.0 did not mark their backups.
pub(super) fn mark_if_backup(folder: &Path) -> Result<()> {
    let (list, root) = (stored_file(&folder.join(CHECKSUMS))?, stored_file(&folder.join(ROOT))?);
    if !list.is_file() || !root.is_file() {
        return Ok(());
    }
    // A restore may have renamed the file, so only its checksum is compared.
    let checksum = checksum(&root).context(ROOT)?;
    if String::from_utf8_lossy(&fs::read(list).context(CHECKSUMS)?).contains(&checksum) {
        mark_backup(&DataFolder::new(Directory::new(folder))).context("cannot open the data folder")?;
    }
    Ok(())
}

fn write_checksums(folder: &Path) -> io::Result<()> {
    let mut lines = Vec::new();
    list_checksums(folder, "", &mut lines)?;
    write_file(&folder.join(CHECKSUMS), lines.concat().as_bytes())
}

fn write_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::create_new(stored_file(path)?)?;
    file.write_all(bytes)?;
    file.sync_all()
}

fn list_checksums(folder: &Path, prefix: &str, lines: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            list_checksums(&entry.path(), &format!("{name}/"), lines)?;
            continue;
        }
        lines.push(format!("{}  {name}\n", checksum(&entry.path())?));
    }
    Ok(())
}

fn checksum(path: &Path) -> io::Result<String> {
    let (mut reader, mut hash) = (BufReader::with_capacity(1 << 20, File::open(path)?), Sha256::new());
    while let chunk @ [_, ..] = reader.fill_buf()? {
        hash.update(chunk);
        let length = chunk.len();
        reader.consume(length);
    }
    Ok(hex::encode(hash.finalize()))
}
