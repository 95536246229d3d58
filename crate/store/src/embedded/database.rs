//! One redb file: a table of rows, and a table that describes the file.

use std::io;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Arc;

use redb::{ReadOnlyTable, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition, TableHandle};

use super::volume::File;
use crate::error::{Error, Result};
use crate::read::{Read, Row, Scan};
use crate::write_set::{first, WriteSet};

const ROWS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows");
/// Format 1 has a table of this name with other types. Its releases therefore refuse this file, rather than take it for an
/// empty one and generate a new key.
const META: TableDefinition<'_, &str, u64> = TableDefinition::new("meta");
const FORMAT: (&str, u64) = ("format", 2);
/// The salt of the write-ahead log. It is absent after a clean close.
const SALT: &str = "salt";
/// The size of the pages in which a whole database is copied.
const COPY_BYTES: usize = 2 << 20;

/// A destination for pages of rows.
pub(super) type Sink<'a> = &'a mut dyn FnMut(Vec<Row>) -> Result<()>;

/// Runs redb calls. redb can panic on a damaged page, and that must not end the other streams.
pub(super) fn guarded<T>(work: impl FnOnce() -> std::result::Result<T, redb::Error>) -> Result<T> {
    let outcome =
        catch_unwind(AssertUnwindSafe(work)).map_err(|_| Error::Damaged("redb found an invalid page".into()))?;
    outcome.map_err(|error| match error {
        redb::Error::Io(error) => error.into(),
        redb::Error::Corrupted(cause) => Error::Damaged(cause),
        other => Error::Unavailable(other.to_string()),
    })
}

/// Passes rows to `sink` in pages of bounded size.
pub(super) fn copy(mut next: impl FnMut() -> Result<Option<Row>>, sink: Sink<'_>) -> Result<()> {
    let (mut page, mut bytes) = (Vec::new(), 0);
    while let Some(row) = next()? {
        bytes += row.0.len() + row.1.len();
        page.push(row);
        if bytes >= COPY_BYTES {
            sink(std::mem::take(&mut page))?;
            bytes = 0;
        }
    }
    sink(page)
}

#[derive(Debug)]
struct Backend(Arc<dyn File>);

impl StorageBackend for Backend {
    fn len(&self) -> io::Result<u64> {
        self.0.size()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read_at(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.resize(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write_at(offset, data)
    }
}

#[derive(Debug)]
pub(super) struct Database(pub redb::Database);

impl Database {
    /// Verifies every checksum, so that damage is found before anything is served. An empty file becomes a new database.
    pub fn open(file: &Arc<dyn File>, cache_bytes: usize) -> Result<Self> {
        let mut builder = redb::Database::builder();
        builder.set_cache_size(cache_bytes).set_check_integrity_on_open(true);
        guarded(|| Ok(Self(builder.create_with_backend(Backend(Arc::clone(file)))?)))
    }

    /// Whether the file has format 1, with one table per kind of row.
    pub fn is_legacy(&self) -> Result<bool> {
        guarded(|| Ok(!self.0.begin_read()?.list_tables()?.any(|table| table.name() == ROWS.name())))
    }

    /// The salt of the log that continues this file, if there is such a log.
    pub fn salt(&self) -> Result<Option<u64>> {
        let read = |name| guarded(|| Ok(self.0.begin_read()?.open_table(META)?.get(name)?.map(|value| value.value())));
        match read(FORMAT.0)? {
            Some(format) if format > FORMAT.1 => Err(Error::NewerFormat(format)),
            _ => read(SALT),
        }
    }

    /// Stores changes and the next salt, atomically and durably.
    ///
    /// One bit without a checksum selects which of redb's last two commits is current. A second commit makes them equal.
    pub fn apply(&self, writes: &WriteSet, salt: Option<u64>) -> Result<()> {
        self.commit(writes, salt)?;
        self.commit(&WriteSet::default(), salt)
    }

    /// One transaction with two-phase commit. Without that, redb takes a damaged commit for a torn one and silently undoes it.
    /// It would also accept a commit whose sync failed, from cached pages that never reach the disk.
    pub fn commit(&self, writes: &WriteSet, salt: Option<u64>) -> Result<()> {
        guarded(|| {
            let mut transaction = self.0.begin_write()?;
            transaction.set_two_phase_commit(true);
            let (mut rows, mut meta) = (transaction.open_table(ROWS)?, transaction.open_table(META)?);
            for (key, value) in writes.iter() {
                match value {
                    Some(value) => rows.insert(key, value)?,
                    None => rows.remove(key)?,
                };
            }
            meta.insert(FORMAT.0, FORMAT.1)?;
            match salt {
                Some(salt) => meta.insert(SALT, salt)?,
                None => meta.remove(SALT)?,
            };
            drop((rows, meta));
            Ok(transaction.commit()?)
        })
    }

    /// The rows as they are now. Later commits do not change them.
    pub fn snapshot(&self) -> Result<Snapshot> {
        guarded(|| Ok(Snapshot(self.0.begin_read()?.open_table(ROWS)?)))
    }
}

pub(super) struct Snapshot(ReadOnlyTable<&'static [u8], &'static [u8]>);

impl Snapshot {
    pub fn export(&self, sink: Sink<'_>) -> Result<()> {
        let mut rows = guarded(|| Ok(self.0.iter()?))?;
        copy(
            || {
                guarded(|| {
                    Ok(rows.next().transpose()?.map(|(key, value)| (key.value().to_vec(), value.value().to_vec())))
                })
            },
            sink,
        )
    }
}

impl Read for Snapshot {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        guarded(|| Ok(ReadableTable::get(&self.0, key)?.map(|value| value.value().to_vec())))
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        if scan.keys.is_empty() {
            return Ok(Vec::new());
        }
        guarded(|| {
            let range = ReadableTable::range(&self.0, scan.keys.start.as_slice()..scan.keys.end.as_slice())?;
            let rows = range.map(|row| row.map(|(key, value)| (key.value().to_vec(), value.value().to_vec())));
            Ok(first(rows, scan.reverse, scan.limit).into_iter().collect::<std::result::Result<_, _>>()?)
        })
    }
}
