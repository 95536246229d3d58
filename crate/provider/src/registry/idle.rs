//! A data folder opens a stream for its first request, and closes it when it is idle.
//!
//! A closed stream has a note in the root, with its figures and the time of its next maintenance. Each stream is opened
//! and closed under its lock, so a request finds it either open or closed, and never in between.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, Weak};
use std::time::Duration;

use anyhow::Result;
use axum::http::StatusCode;
use remuda_broker::signer::random32;
use remuda_wire::Bytes32;

use super::notes::Note;
use super::on_demand::Unloading;
use super::{Entry, Registry, Serving, Status, Totals, Visit};
use crate::problem::Problem;

/// Beyond this many open streams, those without a session are closed at once.
pub const SPARE_STREAMS: usize = 32;
/// The time that a client has to open its session after its first request to a transport.
const HANDSHAKE_MS: u64 = 10_000;
/// Opening a stream checks its whole file. Each part of this size therefore keeps it open for one more idle period.
const CHEAP_BYTES: u64 = 16 << 20;
/// Leases and dead letters end without a request, so their figures are taken again after these times.
const LEASES_MS: u64 = 60_000;
const DEAD_LETTERS_MS: u64 = 3_600_000;
const SWEEP: Duration = Duration::from_secs(1);
/// How many unchecked streams are opened between two looks at the others.
const CHECKS: usize = 32;
/// A clock that steps back by more than this has made the times in the notes too late.
const CLOCK_STEP_MS: u64 = 60_000;

pub(super) struct Idle {
    /// A random id of this process.
    pub run: u64,
    /// True once the registry closes. It is read while a stream is opened or closed, before that stream's lock.
    is_frozen: RwLock<bool>,
    /// It is read from the removal of a stream until its note is stored, after that stream's lock.
    closing: RwLock<()>,
    /// The streams to open once, because they may be damaged or their notes may be out of date.
    unchecked: Mutex<Vec<Bytes32>>,
    /// Their number, including the one that is being opened.
    remaining: AtomicUsize,
}

impl Idle {
    pub fn new() -> Result<Self> {
        let run = random32()?.0.iter().take(6).fold(0, |run, byte| run << 8 | u64::from(*byte));
        Ok(Self {
            run,
            is_frozen: RwLock::default(),
            closing: RwLock::default(),
            unchecked: Mutex::default(),
            remaining: AtomicUsize::default(),
        })
    }

    /// Waits for the streams that are being opened or closed, and lets no other start.
    pub fn freeze(&self) {
        *self.is_frozen.write().unwrap_or_else(PoisonError::into_inner) = true;
    }

    fn unless_frozen(&self) -> Option<RwLockReadGuard<'_, bool>> {
        Some(self.is_frozen.read().unwrap_or_else(PoisonError::into_inner)).filter(|is_frozen| !**is_frozen)
    }

    pub fn check_later(&self, ids: Vec<Bytes32>) {
        self.remaining.store(ids.len(), Ordering::Relaxed);
        *self.unchecked.lock().unwrap_or_else(PoisonError::into_inner) = ids;
    }

    /// How many streams have not been checked since the start.
    pub fn unchecked(&self) -> usize {
        self.remaining.load(Ordering::Relaxed)
    }

    fn next_unchecked(&self) -> Option<Bytes32> {
        let mut ids = self.unchecked.lock().unwrap_or_else(PoisonError::into_inner);
        self.remaining.store(ids.len(), Ordering::Relaxed);
        ids.pop()
    }
}

impl Registry {
    /// Opens the main stream or key stream of a request, and keeps it open. `None` if it does not exist, or in a cluster.
    pub(super) async fn enter(self: &Arc<Self>, id: Option<Bytes32>) -> Result<Option<Visit>, Problem> {
        let Some(id) = id.filter(|_| self.closes_streams()) else { return Ok(None) };
        if let Some(visit) = self.visit(&id) {
            return Ok(Some(visit));
        }
        let registry = Arc::clone(self);
        let open = move || {
            let visit = registry.open_and(&registry.index.main_id(&id)?, || registry.visit(&id))?;
            registry.close_surplus();
            Ok(visit)
        };
        let stopping = || Problem::new(StatusCode::SERVICE_UNAVAILABLE, "storage-failed", "The provider is stopping.");
        self.options.clock.write(open).await?.ok_or_else(stopping)
    }

    const fn closes_streams(&self) -> bool {
        !self.is_shared && self.options.idle_ms.is_some()
    }

    /// Opens a main stream if it exists, and calls `keep` before anything can close it. `None` once the registry closes.
    fn open_and<T>(&self, id: &Bytes32, keep: impl FnOnce() -> T) -> Result<Option<T>> {
        let Some(_running) = self.idle.unless_frozen() else { return Ok(None) };
        let _one_at_a_time = self.lock(id);
        if self.find(id).is_none() && self.index.status(id)?.is_some_and(|status| status != Status::Deleted) {
            self.start(id);
        }
        Ok(Some(keep()))
    }

    /// A main stream that is open or quarantined. It stays open until the second value is dropped.
    pub(super) fn hold(&self, id: &Bytes32) -> Option<(Entry, impl Sized + use<>)> {
        let streams = self.streams.read().unwrap_or_else(PoisonError::into_inner);
        let entry = streams.entries.get(id)?.clone();
        let held = if let Entry::Serving(serving) = &entry { Some(serving.activity.hold()) } else { None };
        Some((entry, held))
    }

    /// Runs the provider's own work on a main stream, and closes the stream again unless it is in use.
    /// `None` if it is quarantined or does not exist.
    pub(super) fn with_stream<T>(&self, id: &Bytes32, work: impl FnOnce(&Serving) -> T) -> Result<Option<T>> {
        let held = self.open_and(id, || self.hold(id))?.ok_or(remuda_store::Error::Closed)?;
        let Some((Entry::Serving(serving), held)) = held else { return Ok(None) };
        let done = work(&serving);
        drop(held);
        self.close_if(id, |serving| self.is_idle(serving));
        Ok(Some(done))
    }

    /// The counts of a stream that this process has closed, or `None` for any other.
    pub(super) fn suspended(&self, id: &Bytes32) -> Result<Option<Totals>> {
        if !self.closes_streams() {
            return Ok(None);
        }
        let note = Note::read(&*self.root, id)?;
        Ok((note.run == Some(self.idle.run)).then_some(note.totals))
    }

    /// All notes, once the streams that are closing have stored theirs. Read the open streams first, so that none is missed.
    pub(super) fn latest_notes(&self) -> impl Iterator<Item = Result<(Bytes32, Note)>> + '_ {
        drop(self.idle.closing.write().unwrap_or_else(PoisonError::into_inner));
        Note::all(&*self.root)
    }

    fn is_idle(&self, serving: &Serving) -> bool {
        let Some(idle_ms) = self.options.idle_ms else { return false };
        self.may_unload(serving, Unloading::Idle(idle_ms))
            && self.may_unload(serving, Unloading::Idle(idle_ms.saturating_mul(1 + costly_parts(serving))))
    }

    fn is_spare(&self, serving: &Serving) -> bool {
        let Serving { activity, stream, .. } = serving;
        !activity.has_requests()
            && self.options.clock.now_ms().abs_diff(activity.called_at_ms()) >= HANDSHAKE_MS
            && !stream.exchange.has_sessions()
            && costly_parts(serving) == 0
    }

    /// Closes the least recently used streams without a session, until at most [`SPARE_STREAMS`] of those are open.
    pub(super) fn close_surplus(&self) {
        let mut open = self.serving();
        if !self.closes_streams() || open.len() <= SPARE_STREAMS {
            return;
        }
        open.retain(|(_, serving)| self.is_spare(serving));
        open.sort_by_cached_key(|(_, serving)| serving.activity.used_at_ms());
        for (id, _) in open.iter().rev().skip(SPARE_STREAMS) {
            self.close_if(id, |serving| self.is_spare(serving));
        }
    }

    /// A stream that cannot be closed stays open, where its failure is reported and its maintenance is repeated.
    fn close_if(&self, id: &Bytes32, may_close: impl Fn(&Serving) -> bool) {
        let Some(_running) = self.idle.unless_frozen() else { return };
        let _one_at_a_time = self.lock(id);
        let Some(Entry::Serving(serving)) = self.find(id) else { return };
        let store = &serving.stream.exchange.env.store;
        if store.failure().is_some() || store.loss().is_some() || self.root.failure().is_some() || !may_close(&serving)
        {
            return;
        }
        if let Err(error) = self.suspend(id, &serving, may_close) {
            tracing::warn!(stream = %id, "the idle stream could not be closed: {error:#}");
            serving.activity.touch(self.options.clock.now_ms());
        }
    }

    fn suspend(&self, id: &Bytes32, serving: &Arc<Serving>, may_close: impl Fn(&Serving) -> bool) -> Result<()> {
        let exchange = &serving.stream.exchange;
        exchange.collect(None)?;
        let closing = self.idle.closing.read().unwrap_or_else(PoisonError::into_inner);
        {
            let mut streams = self.streams.write().unwrap_or_else(PoisonError::into_inner);
            if !may_close(serving) {
                return Ok(());
            }
            streams.remove(id);
        }
        // The note comes first, because a suspended broker cannot continue.
        let stored = self.store_note(id, serving);
        drop(closing);
        let is_suspended = stored.and_then(|()| exchange.broker.suspend());
        if !matches!(is_suspended, Ok(true)) {
            self.set(id, Some(Entry::Serving(Arc::clone(serving))));
            return is_suspended.map(drop);
        }
        serving.stop.send_replace(true);
        Ok(exchange.env.store.close()?)
    }

    fn store_note(&self, id: &Bytes32, serving: &Arc<Serving>) -> Result<()> {
        self.publish_serving(id, serving)?;
        let (note, queues) = (self.note(id, serving, Unloading::Idle(0))?, serving.queues()?);
        let pauses_ms = queues.iter().flat_map(|queue| {
            [(queue.depth.leased > 0).then_some(LEASES_MS), (queue.depth.dead > 0).then_some(DEAD_LETTERS_MS)]
        });
        let stale_ms = pauses_ms.flatten().min().map(|pause_ms| self.options.clock.now_ms() + pause_ms);
        let due_ms = note.due_ms.into_iter().chain(stale_ms).min();
        let note = Note { due_ms, run: Some(self.idle.run), totals: serving.totals(), queues, ..note };
        self.root.write(|transaction| note.write(transaction, id))
    }

    pub(super) fn start_sweeping(self: &Arc<Self>) {
        if self.closes_streams() {
            self.spawn(self.stop.subscribe(), sweep_for_ever(Arc::downgrade(self)));
        }
    }

    /// Closes the idle streams. It then opens, prunes and closes those that are due, and some that are unchecked.
    fn sweep(&self, has_stepped_back: bool) -> Result<()> {
        for (id, _) in self.serving().into_iter().filter(|(_, serving)| self.is_idle(serving)) {
            self.close_if(&id, |serving| self.is_idle(serving));
        }
        self.close_surplus();
        if has_stepped_back {
            self.idle.check_later(self.index.existing()?.into_keys().collect());
        }
        for due @ (_, id) in self.due()? {
            if self.find(&id).is_some() || !self.root.write(|transaction| Note::confirm(transaction, due))? {
                continue;
            }
            // A cluster's backup can hold an interrupted deletion.
            if self.index.status(&id)? == Some(Status::Deleted) {
                self.delete(&id)?;
            }
            self.with_stream(&id, |_| ())?;
        }
        for id in std::iter::from_fn(|| self.idle.next_unchecked()).take(CHECKS) {
            self.with_stream(&id, |_| ())?;
        }
        Ok(())
    }
}

fn costly_parts(serving: &Serving) -> u64 {
    serving.stream.exchange.env.store.stored_bytes().map_or(0, |bytes| bytes / CHEAP_BYTES)
}

async fn sweep_for_ever(registry: Weak<Registry>) {
    let Some(clock) = registry.upgrade().map(|registry| registry.options.clock.clone()) else { return };
    let (mut last_ms, mut was_failing) = (clock.now_ms(), false);
    loop {
        if was_failing || registry.upgrade().is_some_and(|registry| registry.idle.unchecked() == 0) {
            clock.sleep(SWEEP).await;
        }
        let (Some(registry), now_ms) = (registry.upgrade(), clock.now_ms()) else { return };
        let has_stepped_back = std::mem::replace(&mut last_ms, now_ms) > now_ms + CLOCK_STEP_MS;
        let sweeping = Arc::clone(&registry);
        let outcome = clock.write(move || sweeping.sweep(has_stepped_back)).await;
        if let (Err(error), false) = (&outcome, was_failing || registry.idle.unless_frozen().is_none()) {
            tracing::error!("closed streams could not be maintained, and will be tried again: {error:#}");
        }
        was_failing = outcome.is_err();
    }
}
