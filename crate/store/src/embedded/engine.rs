//! Commits, checkpoints and recovery of one database with its log.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockWriteGuard};

use super::database::{Database, Sink, Snapshot};
use super::legacy;
use super::volume::{File, Volume};
use super::wal::{self, Wal};
use crate::engine::Engine;
use crate::error::{Error, Result};
use crate::read::{Read, Row, Scan};
use crate::write_set::WriteSet;

const DATABASE: &str = "provider.redb";
const LOG: &str = "provider.wal";
/// A database under construction. Renaming it is the only step that a crash could observe.
const REPLACEMENT: &str = "provider.redb.new";
/// A commit first runs a checkpoint when the log has this size. The logged changes are also held in memory.
const CHECKPOINT_BYTES: u64 = 4 << 20;
const CACHE_BYTES: usize = 16 << 20;
/// The root has rows for every stream. A small cache keeps the process's memory independent of their number.
const ROOT_CACHE_BYTES: usize = 1 << 20;

#[derive(Debug)]
struct Files {
    volume: Arc<dyn Volume>,
    folder: String,
}

impl Files {
    fn path(&self, name: &str) -> String {
        format!("{}{name}", self.folder)
    }

    fn database(&self, file: &Arc<dyn File>) -> Result<Database> {
        Database::open(file, if self.folder.is_empty() { ROOT_CACHE_BYTES } else { CACHE_BYTES })
    }

    /// Builds a database from the rows that `fill` supplies. It refers to no log.
    fn build(&self, fill: impl FnOnce(Sink<'_>) -> Result<()>) -> Result<(Arc<dyn File>, Database)> {
        let path = self.path(REPLACEMENT);
        let file = self.volume.open(&path)?;
        let build = || {
            file.resize(0)?;
            let database = self.database(&file)?;
            fill(&mut |rows| database.commit(&rows.into_iter().collect(), None))?;
            database.apply(&WriteSet::default(), None)?;
            Ok(database)
        };
        let database = build().or_else(|error| self.discard(error))?;
        Ok((file, database))
    }

    /// Deletes an unfinished replacement, because the usual cause of `error` is a full disk.
    fn discard<T>(&self, error: Error) -> Result<T> {
        self.volume.remove(&self.path(REPLACEMENT)).map_err(Error::from).and(Err(error))
    }

    fn install(&self) -> Result<()> {
        Ok(self.volume.rename(&self.path(REPLACEMENT), &self.path(DATABASE))?)
    }
}

/// The state that readers need.
struct View {
    stored: Result<Snapshot>,
    /// The changes in the log.
    logged: WriteSet,
}

#[derive(Debug)]
struct Writer {
    /// `None` while it must be opened again. The file holds the lock against other processes.
    file: Option<Arc<dyn File>>,
    database: Option<Arc<Database>>,
    wal: Wal,
    /// Why the last checkpoint failed. The stored salt is then unknown, so the log takes no commits.
    failure: Option<Error>,
    /// While the database is copied: the commits that the copy lacks.
    uncopied: Option<WriteSet>,
}

pub(super) struct RedbEngine {
    files: Files,
    view: RwLock<View>,
    /// `None` once the engine is closed.
    writer: Mutex<Option<Writer>>,
    /// Locked while the database is copied to its replacement.
    rewriting: Mutex<()>,
}

impl std::fmt::Debug for RedbEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("RedbEngine").field(&self.files).finish()
    }
}

impl RedbEngine {
    /// Migrates format 1, and recovers the commits of a run that crashed. Returns `None` if the file is missing or empty.
    pub fn open(volume: Arc<dyn Volume>, folder: String) -> Result<Option<Self>> {
        let files = Files { volume, folder };
        if files.volume.size(&files.path(DATABASE))? == 0 {
            return Ok(None);
        }
        let file = files.volume.open(&files.path(DATABASE))?;
        let database = files.database(&file)?;
        files.volume.remove(&files.path(REPLACEMENT))?;
        if !database.is_legacy()? {
            return Self::start(files, file, database).map(Some);
        }
        let (file, database) = files.build(|sink| legacy::export(&database, sink))?;
        files.install()?;
        Self::start(files, file, database).map(Some)
    }

    pub fn create(volume: Arc<dyn Volume>, folder: String) -> Result<Self> {
        let files = Files { volume, folder };
        // Of two processes that start on a new folder, only the one that locks this file continues.
        let reserved = files.volume.open(&files.path(DATABASE))?;
        if reserved.size()? > 0 {
            return Err(Error::InUse);
        }
        let (file, database) = files.build(|_| Ok(()))?;
        files.install()?;
        Self::start(files, file, database)
    }

    fn start(files: Files, file: Arc<dyn File>, database: Database) -> Result<Self> {
        let (salt, log) = (database.salt()?, files.volume.open(&files.path(LOG))?);
        if let Some(salt) = salt {
            database.apply(&wal::replay(&*log, salt)?, None)?;
        }
        let wal = Wal::create(log)?;
        let view = RwLock::new(View { stored: database.snapshot(), logged: WriteSet::default() });
        let writer =
            Writer { file: Some(file), database: Some(Arc::new(database)), wal, failure: None, uncopied: None };
        let engine = Self { files, view, writer: Mutex::new(Some(writer)), rewriting: Mutex::default() };
        engine.with_writer(|writer| engine.checkpoint(writer))?;
        Ok(engine)
    }

    fn writer(&self) -> MutexGuard<'_, Option<Writer>> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with_writer<T>(&self, work: impl FnOnce(&mut Writer) -> Result<T>) -> Result<T> {
        work(self.writer().as_mut().ok_or(Error::Closed)?)
    }

    fn view_mut(&self) -> RwLockWriteGuard<'_, View> {
        self.view.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn read<T>(&self, work: impl FnOnce(&dyn Read) -> Result<T>) -> Result<T> {
        let view = self.view.read().unwrap_or_else(PoisonError::into_inner);
        work(&view.logged.over(view.stored.as_ref().map_err(Clone::clone)?))
    }

    fn apply_log(&self, database: &Database, salt: Option<u64>) -> Result<()> {
        database.apply(&self.view.read().unwrap_or_else(PoisonError::into_inner).logged, salt)
    }

    /// Moves the log's changes into the database. Repeating it after a failure is harmless.
    fn checkpoint(&self, writer: &mut Writer) -> Result<Arc<Database>> {
        let database = self.database(writer)?;
        match self.apply_log(&database, Some(writer.wal.next_salt())).and_then(|()| database.snapshot()) {
            Ok(stored) => {
                *self.view_mut() = View { stored: Ok(stored), logged: WriteSet::default() };
                let is_oversized = writer.wal.bytes() > 2 * CHECKPOINT_BYTES;
                writer.failure = writer.wal.restart().err();
                writer.failure.clone().map_or(Ok(()), Err)?;
                if is_oversized {
                    writer.wal.truncate()?;
                }
                Ok(database)
            }
            Err(error) => {
                // redb refuses every call after an I/O error. Reads can continue if the file opens again.
                self.suspend(writer, &error);
                drop(database);
                self.database(writer).and(Err(error))
            }
        }
    }

    fn suspend(&self, writer: &mut Writer, cause: &Error) {
        self.view_mut().stored = Err(cause.clone());
        (writer.database, writer.failure) = (None, Some(cause.clone()));
    }

    /// Adds the commits that a copy lacks, and puts it in the database's place.
    fn replace(&self, file: Arc<dyn File>, database: Database) -> Result<()> {
        let uncopied = |writer: &mut Writer| writer.uncopied.replace(WriteSet::default()).unwrap_or_default();
        // Commits wait only for the second round, which has those that arrived during the first.
        database.commit(&self.with_writer(|writer| Ok(uncopied(writer)))?, None)?;
        self.with_writer(|writer| {
            database.apply(&uncopied(writer), None)?;
            let stored = database.snapshot()?;
            if let Err(error) = self.files.install() {
                // Either file may have the name now. With the log, both have the same rows.
                self.suspend(writer, &error);
                writer.file = None;
                return Err(error);
            }
            self.view_mut().stored = Ok(stored);
            (writer.file, writer.database) = (Some(file), Some(Arc::new(database)));
            // The new file refers to no log until a checkpoint succeeds.
            writer.failure = Some(Error::Unavailable("the database file is being replaced".into()));
            self.checkpoint(writer).map(drop)
        })
    }

    /// The open database. It is opened again after a failure.
    fn database(&self, writer: &mut Writer) -> Result<Arc<Database>> {
        if let Some(database) = &writer.database {
            return Ok(Arc::clone(database));
        }
        let file = writer.file.take().map_or_else(|| self.files.volume.open(&self.files.path(DATABASE)), Ok)?;
        let database = self.files.database(writer.file.insert(file))?;
        self.view_mut().stored = Ok(database.snapshot()?);
        Ok(Arc::clone(writer.database.insert(Arc::new(database))))
    }
}

impl Read for RedbEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.read(|rows| rows.get(key))
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        self.read(|rows| rows.scan(scan))
    }
}

impl Engine for RedbEngine {
    fn commit(&self, writes: &WriteSet) -> Result<()> {
        self.with_writer(|writer| {
            // Recovery reads the whole file, so it is left to `maintain` rather than tried by every commit.
            writer.failure.clone().map_or(Ok(()), Err)?;
            if writer.wal.bytes() >= CHECKPOINT_BYTES || writer.wal.has_failed() {
                self.checkpoint(writer)?;
            }
            writer.wal.append(writes)?;
            if let Some(uncopied) = &mut writer.uncopied {
                uncopied.merge(writes.clone());
            }
            self.view_mut().logged.merge(writes.clone());
            Ok(())
        })
    }

    fn maintain(&self) -> Result<()> {
        self.with_writer(|writer| {
            if writer.wal.bytes() > 0 || writer.wal.has_failed() || writer.failure.is_some() {
                self.checkpoint(writer)?;
            }
            Ok(())
        })
    }

    fn export(&self, sink: &mut dyn FnMut(Vec<Row>) -> Result<()>) -> Result<()> {
        // The database must stay open for its snapshot, even if `erase` replaces it meanwhile.
        let (snapshot, _database) = self.with_writer(|writer| {
            let database = self.checkpoint(writer)?;
            Ok((database.snapshot()?, database))
        })?;
        snapshot.export(sink)
    }

    /// Free pages keep their old bytes, so the live rows are copied to a new file. Commits wait only for its last step.
    fn erase(&self) -> Result<()> {
        let _one_at_a_time = self.rewriting.lock().unwrap_or_else(PoisonError::into_inner);
        let (rows, old) = self.with_writer(|writer| {
            let database = self.checkpoint(writer)?;
            writer.wal.truncate()?;
            let rows = database.snapshot()?;
            writer.uncopied = Some(WriteSet::default());
            Ok((rows, database))
        })?;
        let copy = |sink: Sink<'_>| rows.export(&mut |page| self.with_writer(|_| Ok(())).and_then(|()| sink(page)));
        let replaced = self.files.build(copy).and_then(|(file, database)| self.replace(file, database));
        if let Some(writer) = self.writer().as_mut() {
            writer.uncopied = None;
        }
        // The old file is closed here, while commits continue.
        drop((rows, old));
        replaced.or_else(|error| self.files.discard(error))
    }

    fn stored_bytes(&self) -> Result<u64> {
        let size = |name| self.files.volume.size(&self.files.path(name));
        Ok(size(DATABASE)? + size(LOG)?)
    }

    /// After a clean close, the database file is complete without its log.
    fn close(&self) -> Result<()> {
        let Some(mut writer) = self.writer().take() else { return Ok(()) };
        // A copy holds the file open, and ends at its next page.
        drop(self.rewriting.lock());
        let closed = self.database(&mut writer).and_then(|database| self.apply_log(&database, None));
        *self.view_mut() = View { stored: Err(Error::Closed), logged: WriteSet::default() };
        closed.and_then(|()| writer.wal.truncate())
    }
}
