//! A volume on the local file system.

use std::fs;
use std::io::{Error, ErrorKind, Result};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::file_names::stored_file;
use super::volume::{File, Volume};

/// The files below one folder.
#[derive(Debug)]
pub struct Directory(PathBuf);

impl Directory {
    /// The folder is created with its first file.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    /// Creates the folder with a `.gitignore`, because it will hold secrets. An existing folder may have the user's
    /// own files, so it stays as it is.
    ///
    /// # Errors
    /// Those of the file system, with the path.
    pub fn create_ignored(&self) -> Result<()> {
        if self.0.is_dir() {
            return Ok(());
        }
        create_folder(&self.0).map_err(|error| at(&self.0, &error))?;
        let list = self.0.join(".gitignore");
        fs::write(&list, "*\n").map_err(|error| at(&list, &error))
    }
}

impl Volume for Directory {
    fn open(&self, path: &str) -> Result<Arc<dyn File>> {
        let path = stored_file(&self.0.join(path))?;
        let file = open_private(&path).map_err(|error| at(&path, &error))?;
        Ok(Arc::new(LocalFile(file)))
    }

    fn size(&self, path: &str) -> Result<u64> {
        let path = stored_file(&self.0.join(path))?;
        or_missing(fs::metadata(&path).map(|metadata| metadata.len())).map_err(|error| at(&path, &error))
    }

    fn rename(&self, from: &str, to: &str) -> Result<()> {
        let from = stored_file(&self.0.join(from))?;
        let to = if from.is_dir() { self.0.join(to) } else { stored_file(&self.0.join(to))? };
        fs::rename(from, &to).and_then(|()| sync_parent(&to)).map_err(|error| at(&to, &error))
    }

    fn remove(&self, path: &str) -> Result<()> {
        let path = stored_file(&self.0.join(path))?;
        let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        or_missing(removed.and_then(|()| sync_parent(&path))).map_err(|error| at(&path, &error))
    }

    fn list(&self, path: &str) -> Result<Vec<String>> {
        let path = self.0.join(path);
        let entries: Vec<_> =
            or_missing(fs::read_dir(&path).and_then(Iterator::collect)).map_err(|error| at(&path, &error))?;
        let folders = entries.iter().filter(|entry| entry.path().is_dir());
        Ok(folders.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect())
    }
}

fn at(path: &Path, error: &Error) -> Error {
    Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn or_missing<T: Default>(result: Result<T>) -> Result<T> {
    result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(T::default()) } else { Err(error) })
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn open_private(path: &Path) -> Result<fs::File> {
    create_folder(parent(path))?;
    let mut options = fs::File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let file = options.read(true).write(true).create(true).truncate(false).open(path)?;
    file.try_lock()?;
    // A file from an earlier release or from a backup may be readable by others.
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        if file.metadata()?.permissions().mode() & 0o007 != 0 {
            file.set_permissions(fs::Permissions::from_mode(0o600))?;
        }
    }
    sync_parent(path)?;
    Ok(file)
}

fn create_folder(path: &Path) -> Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    create_folder(parent(path))?;
    let mut builder = fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(path)?;
    sync_parent(path)
}

/// Windows cannot open a folder as a file, and journals changes to folders by itself.
fn sync_parent(path: &Path) -> Result<()> {
    if cfg!(unix) {
        fs::File::open(parent(path))?.sync_all()?;
    }
    Ok(())
}

#[derive(Debug)]
struct LocalFile(fs::File);

impl File for LocalFile {
    fn size(&self) -> Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    #[cfg(unix)]
    fn read_at(&self, offset: u64, out: &mut [u8]) -> Result<()> {
        std::os::unix::fs::FileExt::read_exact_at(&self.0, out, offset)
    }

    #[cfg(unix)]
    fn write_at(&self, offset: u64, data: &[u8]) -> Result<()> {
        std::os::unix::fs::FileExt::write_all_at(&self.0, data, offset)
    }

    #[cfg(windows)]
    fn read_at(&self, offset: u64, out: &mut [u8]) -> Result<()> {
        use std::os::windows::fs::FileExt;
        transfer(offset, out.len(), |offset, done| self.0.seek_read(&mut out[done..], offset))
    }

    #[cfg(windows)]
    fn write_at(&self, offset: u64, data: &[u8]) -> Result<()> {
        use std::os::windows::fs::FileExt;
        transfer(offset, data.len(), |offset, done| self.0.seek_write(&data[done..], offset))
    }

    fn resize(&self, size: u64) -> Result<()> {
        self.0.set_len(size)
    }

    fn sync(&self) -> Result<()> {
        self.0.sync_data()
    }
}

/// Repeats a partial read or write until `length` bytes are done.
#[cfg(windows)]
fn transfer(offset: u64, length: usize, mut step: impl FnMut(u64, usize) -> Result<usize>) -> Result<()> {
    let mut done = 0;
    while done < length {
        match step(offset + u64::try_from(done).map_err(Error::other)?, done)? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            bytes => done += bytes,
        }
    }
    Ok(())
}
