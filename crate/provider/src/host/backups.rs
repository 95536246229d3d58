//! Backups as data folders below `--backups`.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use remuda_broker::clock::Clock;
use remuda_store::embedded::{DataFolder, Directory, Volume};
use remuda_store::Catalog;
use sha2::{Digest, Sha256};

use crate::registry::Backups;

/// The name of a backup until it is complete.
const PARTIAL: &str = "partial";

/// The list of a backup's files, in the format of `sha256sum`.
const CHECKSUMS: &str = "SHA256SUMS";

pub(super) struct BackupFolder(pub PathBuf);

impl Backups for BackupFolder {
    fn write(&self, fill: &mut dyn FnMut(&dyn Catalog) -> Result<()>) -> Result<String> {
        let (volume, name) = (Directory::new(&self.0), format!("backup-{}", Clock::System.now_ms()));
        volume.remove(PARTIAL)?;
        let partial = self.0.join(PARTIAL);
        let filled = fill(&DataFolder::new(Directory::new(&partial)));
        if let Err(error) = filled.and_then(|()| write_checksums(&partial).context(CHECKSUMS)) {
            volume.remove(PARTIAL).context(format!("{error:#}"))?;
            return Err(error);
        }
        volume.rename(PARTIAL, &name)?;
        Ok(self.0.join(name).display().to_string())
    }
}

fn write_checksums(folder: &Path) -> io::Result<()> {
    let mut lines = Vec::new();
    list_checksums(folder, "", &mut lines)?;
    let mut file = File::create_new(folder.join(CHECKSUMS))?;
    file.write_all(lines.concat().as_bytes())?;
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
        let (mut reader, mut hash) = (BufReader::with_capacity(1 << 20, File::open(entry.path())?), Sha256::new());
        while let chunk @ [_, ..] = reader.fill_buf()? {
            hash.update(chunk);
            let length = chunk.len();
            reader.consume(length);
        }
        lines.push(format!("{}  {name}\n", hex::encode(hash.finalize())));
    }
    Ok(())
}
