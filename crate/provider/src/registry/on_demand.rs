//! Opening and closing single streams, for a node that shares its storage with others.

use std::sync::{Arc, PoisonError};

use anyhow::{Context, Result};
use remuda_store::{Error, Transaction};
use remuda_wire::Bytes32;

use super::notes::{next_due_ms, Note};
use super::{Entry, Registry, Report, Serving, Status, Visit};

/// An owner writes the notes of its open streams at this interval.
pub const NOTE_EVERY_MS: u64 = 60_000;
/// A stream is due this long after its last note, in case its owner has died.
const ORPHANED_MS: u64 = 3 * NOTE_EVERY_MS;

/// Why a stream is closed on this node.
#[derive(Clone, Copy, Debug)]
pub enum Unloading {
    /// Only if it has had no request and no connection for this many milliseconds.
    Idle(u64),
    /// Another node is to take over.
    Handover,
}

impl Registry {
    /// Opens a main stream on this node. Returns false if it does not exist.
    ///
    /// # Errors
    /// [`Error::InUse`] while it has another owner, or when the storage fails. A damaged stream is quarantined instead.
    pub fn load(&self, id: &Bytes32) -> Result<bool> {
        let _one_at_a_time = self.lock(id);
        if self.find(id).is_some() {
            return Ok(true);
        }
        if self.index.status(id)?.is_none_or(|status| status == Status::Deleted) {
            return Ok(false);
        }
        match self.try_start(id) {
            Err(error) if matches!(error.downcast_ref(), Some(Error::Unavailable(_) | Error::InUse)) => {
                return Err(error)
            }
            Err(error) => self.quarantine(id, &error),
            Ok(()) => {}
        }
        self.write_notes(&[*id]).map(|()| true)
    }

    /// Has some node open and report a stream whose storage has lost commits. The loss may include its place in the list.
    ///
    /// # Errors
    /// When the storage fails.
    pub fn schedule_lost(&self, id: &Bytes32) -> Result<()> {
        self.index.advance(id, Status::Active)?;
        self.root.write(|transaction| schedule(transaction, id, 0))
    }

    /// The ids of the streams that are quarantined here.
    pub fn quarantined(&self) -> Vec<Bytes32> {
        let entries = self.entries().into_iter();
        entries.filter(|(_, entry)| matches!(entry, Entry::Quarantined { .. })).map(|(id, _)| id).collect()
    }

    /// Starts a request for a stream that is open or quarantined here.
    pub fn visit(&self, id: &Bytes32) -> Option<Visit> {
        let streams = self.streams.read().unwrap_or_else(PoisonError::into_inner);
        let id = *streams.main_ids.get(id).unwrap_or(id);
        Some(match streams.entries.get(&id)? {
            Entry::Serving(serving) => serving.activity.visit(id, &self.options.clock),
            Entry::Quarantined { .. } => Visit::default(),
        })
    }

    /// The main streams that are open here.
    pub fn loaded(&self) -> Vec<Bytes32> {
        self.serving().into_iter().map(|(id, _)| id).collect()
    }

    /// Stops a stream unless `is_held` says that this node still has its lease. Returns whether it stopped one.
    pub fn evict_unless(&self, id: &Bytes32, is_held: impl FnOnce() -> bool) -> bool {
        let _one_at_a_time = self.lock(id);
        let is_lost = matches!(self.find(id), Some(Entry::Serving(_))) && !is_held();
        if is_lost {
            self.set(id, None);
        }
        is_lost
    }

    /// Forgets which streams are quarantined, because another node may have deleted them.
    pub fn forget_quarantined(&self) {
        let mut streams = self.streams.write().unwrap_or_else(PoisonError::into_inner);
        streams.entries.retain(|_, entry| matches!(entry, Entry::Serving(_)));
    }

    pub(super) fn may_unload(&self, serving: &Serving, reason: Unloading) -> bool {
        let (Unloading::Idle(idle_ms), Serving { stream, activity, .. }) = (reason, serving) else { return true };
        if stream.exchange.has_connections() {
            activity.touch(self.options.clock.now_ms());
        }
        !activity.has_requests() && self.options.clock.now_ms().abs_diff(activity.used_at_ms()) >= idle_ms
    }

    /// Closes a stream cleanly and releases its lease. An idle one is pruned first.
    ///
    /// # Errors
    /// When the storage fails. The stream is no longer open then.
    pub async fn unload(self: &Arc<Self>, id: Bytes32, reason: Unloading) -> Result<()> {
        let Some(Entry::Serving(serving)) = self.find(&id) else { return Ok(()) };
        if !self.may_unload(&serving, reason) {
            return Ok(());
        }
        let (clock, exchange) = (&self.options.clock, Arc::clone(&serving.stream.exchange));
        let pruned = match reason {
            Unloading::Idle(_) => clock.write(move || exchange.collect(None).map(drop)).await,
            Unloading::Handover => Ok(()),
        };
        {
            let mut streams = self.streams.write().unwrap_or_else(PoisonError::into_inner);
            let is_same = matches!(streams.entries.get(&id), Some(Entry::Serving(it)) if Arc::ptr_eq(it, &serving));
            if !is_same || !self.may_unload(&serving, reason) {
                return pruned;
            }
            streams.remove(&id);
        }
        let closed = serving.stream.exchange.broker.close().await;
        serving.stop.send_replace(true);
        let registry = Arc::clone(self);
        let released = clock.write(move || {
            // An instruction that is under way ends first.
            let _one_at_a_time = registry.lock(&id);
            let note = registry.publish_serving(&id, &serving).and_then(|()| registry.note(&id, &serving, reason));
            let noted = note.and_then(|note| registry.root.write(|transaction| note.write(transaction, &id)));
            noted.and(serving.stream.exchange.env.store.close().map_err(Into::into))
        });
        pruned.and(closed).and(released.await).with_context(|| format!("stream {id}"))
    }

    pub(super) fn note(&self, id: &Bytes32, serving: &Arc<Serving>, reason: Unloading) -> Result<Note> {
        let (mut report, now_ms) = (Report::of(id, Entry::Serving(Arc::clone(serving))), self.options.clock.now_ms());
        let used_at_ms = Note::read(&*self.root, id)?.used_at_ms.max(serving.activity.used_at_ms()).min(now_ms);
        let exchange = &serving.stream.exchange;
        let periods_ms = [exchange.env.stream().config.retention_ms, self.options.streams.history_ms];
        let due_ms = match reason {
            Unloading::Idle(_) if report.problem.is_none() => {
                report.usage.sessions = 0;
                let expiry_ms = exchange.next_expiry_ms()?.unwrap_or(u64::MAX);
                report.usage.has_data().then(|| next_due_ms(used_at_ms, now_ms, &periods_ms).min(expiry_ms))
            }
            _ => Some(now_ms + ORPHANED_MS),
        };
        Ok(Note { report: Some(serde_json::to_value(report)?), used_at_ms, due_ms, ..Note::default() })
    }

    /// Stores the reports of those of the streams that this node has, for the other nodes.
    ///
    /// # Errors
    /// When the storage fails.
    pub fn write_notes(&self, ids: &[Bytes32]) -> Result<()> {
        let mut notes = Vec::new();
        for (id, entry) in ids.iter().filter_map(|id| Some((id, self.find(id)?))) {
            notes.push(match entry {
                Entry::Serving(serving) => (id, self.note(id, &serving, Unloading::Handover)?),
                quarantined => {
                    let due_ms = Some(next_due_ms(u64::MAX, self.options.clock.now_ms(), &[]));
                    (
                        id,
                        Note {
                            report: Some(serde_json::to_value(Report::of(id, quarantined))?),
                            due_ms,
                            ..Note::default()
                        },
                    )
                }
            });
        }
        self.root.write(|transaction| notes.iter().try_for_each(|(id, note)| note.write(transaction, id)))
    }

    /// The streams that need maintenance, with the time since when.
    ///
    /// # Errors
    /// When the storage fails.
    pub fn due(&self) -> Result<Vec<(u64, Bytes32)>> {
        Note::due(&*self.root, self.options.clock.now_ms()).collect()
    }

    /// Opens a result of [`Self::due`], unless some node has seen to it since. It finishes an interrupted deletion.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub fn load_due(&self, due @ (_, id): (u64, Bytes32)) -> Result<()> {
        if self.root.write(|transaction| Note::confirm(transaction, due))? && !self.load(&id)? {
            self.delete(&id)?;
        }
        Ok(())
    }
}

/// Makes some node of a cluster open the stream by `due_ms`.
pub(crate) fn schedule(transaction: &Transaction<'_>, id: &Bytes32, due_ms: u64) -> Result<()> {
    Note { due_ms: Some(due_ms), ..Note::read(transaction, id)? }.write(transaction, id)
}
