//! Serial transactions with group commit.
//!
//! ```text
//! stage ──▶ open group ──▶ committing group ──▶ engine
//!           (more join)    (one at a time)      (durable)
//! ```
//! A transaction reads all three. Reads outside a transaction see only the engine, so they return only durable rows.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::SetOnce;

use crate::engine::Engine;
use crate::error::{Error, Result};
use crate::memory::MemoryEngine;
use crate::read::{Read, Row, Scan};
use crate::transaction::{Effect, Transaction};
use crate::write_set::WriteSet;

#[derive(Debug, Default)]
struct Group {
    outcome: SetOnce<Result<()>>,
    is_claimed: AtomicBool,
}

impl Group {
    fn finish(&self, outcome: Result<()>) {
        let was_set = self.outcome.set(outcome).is_err();
        debug_assert!(!was_set, "a group is committed once");
    }
}

/// The commit that a staged transaction depends on. Its result must not be revealed before that commit succeeds.
#[derive(Clone, Debug)]
#[must_use]
pub struct Ticket(Option<Arc<Group>>);

impl Ticket {
    /// Returns true for the first caller of a commit. That caller must see to it that [`Store::commit`] is called.
    pub fn claim(&self) -> bool {
        self.0.as_ref().is_some_and(|group| !group.is_claimed.swap(true, Ordering::Relaxed))
    }

    /// Waits until another task has called [`Store::commit`].
    ///
    /// # Errors
    /// When the commit failed.
    pub async fn durable(&self) -> Result<()> {
        match &self.0 {
            Some(group) => group.outcome.wait().await.clone(),
            None => Ok(()),
        }
    }
}

#[derive(Debug, Default)]
struct Staged {
    open: WriteSet,
    open_group: Arc<Group>,
    open_effects: Vec<Effect>,
    /// The number of transactions in `open`.
    members: usize,
    /// The number of members that [`Store::gather`] waits for, or zero.
    awaited: usize,
    committing: Arc<WriteSet>,
    committing_group: Option<Arc<Group>>,
}

/// An engine with its one writer.
#[derive(Debug)]
pub struct Store {
    engine: Arc<dyn Engine>,
    staged: Mutex<Staged>,
    gathered: Condvar,
    /// Locked during each call that writes to the engine.
    writing: Mutex<()>,
    failure: Mutex<Option<Error>>,
    is_closed: AtomicBool,
    commits: AtomicU64,
    failed_commits: AtomicU64,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Store {
    /// Takes over an engine. Nothing else may write to it.
    pub fn new(engine: Arc<dyn Engine>) -> Self {
        let (staged, gathered, writing, failure, is_closed, commits, failed_commits) = Default::default();
        Self { engine, staged, gathered, writing, failure, is_closed, commits, failed_commits }
    }

    /// An empty store in memory.
    pub fn in_memory() -> Self {
        Self::new(Arc::new(MemoryEngine::default()))
    }

    /// Runs a transaction and adds its changes to the next commit. Transactions run one at a time, so `work` must not start another.
    ///
    /// # Errors
    /// The error of `work`. Its changes are then discarded.
    pub fn stage<T, E>(
        &self,
        work: impl FnOnce(&Transaction<'_>) -> std::result::Result<T, E>,
    ) -> std::result::Result<(T, Ticket), E> {
        let mut staged = lock(&self.staged);
        let committing = staged.committing.over(self);
        let base = staged.open.over(&committing);
        let transaction = Transaction::new(&base);
        let result = work(&transaction)?;
        let (writes, effects) = transaction.into_parts();
        if !writes.is_empty() {
            staged.open.merge(writes);
            staged.open_effects.extend(effects);
            staged.members += 1;
            if staged.members == staged.awaited {
                self.gathered.notify_all();
            }
        }
        // A transaction without changes may have read rows that are not durable yet.
        let group = if staged.members > 0 { Some(&staged.open_group) } else { staged.committing_group.as_ref() };
        Ok((result, Ticket(group.cloned())))
    }

    /// Blocks until the next commit has `members` transactions, for at most `longest`. Returns how many it has.
    pub fn gather(&self, members: usize, longest: Duration) -> usize {
        let mut staged = lock(&self.staged);
        staged.awaited = members;
        let waiting =
            self.gathered.wait_timeout_while(staged, longest, |staged| (1..members).contains(&staged.members));
        let (mut staged, _) = waiting.unwrap_or_else(PoisonError::into_inner);
        staged.awaited = 0;
        staged.members
    }

    /// Blocks until the ticket's transaction is durable, and commits it if no other thread has.
    ///
    /// # Errors
    /// When that commit failed, or an earlier one whose changes the transaction could read.
    pub fn commit(&self, ticket: &Ticket) -> Result<()> {
        let Some(group) = &ticket.0 else { return Ok(()) };
        let _writing = lock(&self.writing);
        // Under this lock, a group without an outcome is the open one.
        group.outcome.get().cloned().unwrap_or_else(|| self.commit_open_group())
    }

    fn commit_open_group(&self) -> Result<()> {
        let mut staged = lock(&self.staged);
        let (writes, group) = (Arc::new(std::mem::take(&mut staged.open)), std::mem::take(&mut staged.open_group));
        (staged.committing, staged.committing_group) = (Arc::clone(&writes), Some(Arc::clone(&group)));
        staged.members = 0;
        let effects = std::mem::take(&mut staged.open_effects);
        drop(staged);

        let outcome = self.record(self.engine().and_then(|engine| engine.commit(&writes)));
        if outcome.is_ok() {
            effects.into_iter().for_each(|effect| (effect.0)());
        }

        let mut staged = lock(&self.staged);
        (staged.committing, staged.committing_group) = (Arc::default(), None);
        if outcome.is_ok() {
            self.commits.fetch_add(1, Ordering::Relaxed);
        } else {
            self.failed_commits.fetch_add(1, Ordering::Relaxed);
            (staged.open, staged.open_effects, staged.members) = (WriteSet::default(), Vec::new(), 0);
            std::mem::take(&mut staged.open_group).finish(outcome.clone());
        }
        group.finish(outcome.clone());
        outcome
    }

    /// Runs a transaction and blocks until it is durable. One without changes is a consistent read.
    ///
    /// # Errors
    /// The error of `work` or of the commit. Nothing has changed then.
    pub fn write<T, E: From<Error>>(
        &self,
        work: impl FnOnce(&Transaction<'_>) -> std::result::Result<T, E>,
    ) -> std::result::Result<T, E> {
        let (result, ticket) = self.stage(work)?;
        self.commit(&ticket)?;
        Ok(result)
    }

    /// Lets the engine do its deferred work. After a failure it tests whether writes succeed again.
    ///
    /// # Errors
    /// While the storage fails.
    pub fn maintain(&self) -> Result<()> {
        let _writing = lock(&self.writing);
        let engine = self.engine()?;
        let probe = || self.failure().map_or(Ok(()), |_| engine.commit(&WriteSet::default()));
        self.record(engine.maintain().and_then(|()| probe()))
    }

    /// Calls [`Engine::erase`].
    ///
    /// # Errors
    /// When the storage fails.
    pub fn erase(&self) -> Result<()> {
        self.engine()?.erase()
    }

    /// Calls [`Engine::keeps_remains`].
    ///
    /// # Errors
    /// When the store is closed.
    pub fn keeps_remains(&self) -> Result<bool> {
        Ok(self.engine()?.keeps_remains())
    }

    /// Copies the rows of one instant into an empty engine, and closes that engine.
    ///
    /// # Errors
    /// When either storage fails.
    pub fn copy_to(&self, target: &dyn Engine) -> Result<()> {
        self.engine()?.export(&mut |rows| target.commit(&rows.into_iter().collect()))?;
        target.close()
    }

    /// The space that the engine occupies, in bytes.
    ///
    /// # Errors
    /// When the storage fails.
    pub fn stored_bytes(&self) -> Result<u64> {
        self.engine()?.stored_bytes()
    }

    /// Releases the engine. Later calls fail with [`Error::Closed`].
    ///
    /// # Errors
    /// When the storage fails. Committed rows are still durable.
    pub fn close(&self) -> Result<()> {
        let _writing = lock(&self.writing);
        if self.is_closed.swap(true, Ordering::Relaxed) {
            return Ok(());
        }
        self.engine.close()
    }

    /// Why the last write failed, or the damage that any call has found.
    pub fn failure(&self) -> Option<Error> {
        lock(&self.failure).clone()
    }

    /// Calls [`Engine::loss`].
    pub fn loss(&self) -> Option<&str> {
        self.engine.loss()
    }

    /// The number of successful commits.
    pub fn commits(&self) -> u64 {
        self.commits.load(Ordering::Relaxed)
    }

    /// The number of failed commits. State that transactions cache in memory is stale when it changes.
    pub fn failed_commits(&self) -> u64 {
        self.failed_commits.load(Ordering::Relaxed)
    }

    fn engine(&self) -> Result<&dyn Engine> {
        if self.is_closed.load(Ordering::Relaxed) {
            return Err(Error::Closed);
        }
        Ok(&*self.engine)
    }

    /// Remembers the outcome of a write. A later success does not undo damage.
    fn record(&self, outcome: Result<()>) -> Result<()> {
        let mut failure = lock(&self.failure);
        if !matches!(*failure, Some(Error::Damaged(_))) {
            *failure = outcome.clone().err();
        }
        outcome
    }

    fn record_damage(&self, error: &Error) {
        if matches!(error, Error::Damaged(_)) {
            *lock(&self.failure) = Some(error.clone());
        }
    }
}

impl Read for Store {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.engine()?.get(key).inspect_err(|error| self.record_damage(error))
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        self.engine()?.scan(scan).inspect_err(|error| self.record_damage(error))
    }
}
