//! The outbox of one stream in memory: what the database holds of it, what is to be written, and what may be sent now.
//!
//! ```text
//! loaded ─▶ due ─▶ Sent is written ─▶ submitted ─▶ answered ─▶ its new state is written ─▶ told
//! ```
//! Nothing is sent before the database says that it may have been, and nothing is told before the database holds it.
//! `clearance` lets a new entry be stored as sent.
//! `window` decides how many entries of a lane are in flight, and `index` finds the entries that an event concerns.

mod answers;
mod clearance;
mod confirmation;
mod entry;
mod index;
mod late;
mod new_lanes;
mod order;
mod repeats;
mod sending;
mod stale;
#[cfg(test)]
mod tests;
mod window;

use alloc::vec::Vec;

use remuda_position::outbox::cursor::Cursor;
use remuda_position::outbox::{AppendOrder, OutboxChange, OutboxChanges, OutboxEntry, OutboxKey, OutboxState};
use remuda_position::{CheckpointEnd, StreamPoint};
use remuda_wire::record::FastRecordId;
use remuda_wire::request::AppendRequest;
use remuda_wire::Bytes32;

use crate::failure::Failure;
use crate::number_set::NumberSet;

pub use clearance::Clearance;
pub(crate) use entry::Reconciliation;
use entry::{displaced, Entry};
use index::{Among, Entries, InLane};
use new_lanes::NewLanes;
use order::Placement;
pub use repeats::{Repeat, RepeatVerdict};
pub(crate) use stale::Rules;
pub use stale::StalePolicy;
pub(crate) use window::Sharing;

/// Entries that are on their way at a time.
const MAX_IN_FLIGHT: usize = 112;
/// Acknowledged entries of lanes that no subscription verifies: beyond them the oldest is let go.
const MAX_UNVERIFIED: usize = 512;
/// Durable outcomes that are kept, without their payloads, for whoever asks late.
const MAX_KEPT_DURABLE: usize = 256;

/// What the database holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reading {
    /// It is to be read, not before this time.
    Needed { at_ms: u64 },
    /// It is being read; `again` when more was added meanwhile.
    Asked { again: bool },
    /// It is known up to the last number.
    Done,
}

/// A write that is under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Writer {
    /// By itself.
    Settle,
    /// With the rows of a commit.
    Commit,
}

/// What became of an entry, and is in the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppendUpdate {
    /// Which entry.
    pub number: u64,
    /// The application's id of it.
    pub client_message_id: Bytes32,
    /// Its state.
    pub state: OutboxState,
}

/// What becomes of an own append that a fast stream acknowledged and lost (§12.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum VoidPolicy {
    /// It is sent again by itself, as the same bytes under the same id: for operations that stand by themselves.
    #[default]
    Resend,
    /// The application is given it ([`crate::Event::Void`]) and decides, as by a diff against what is durable. Its lane waits.
    Return,
}

/// How many entries stand where.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutboxCounts {
    /// Never sent.
    pub queued: usize,
    /// On their way, or of unknown outcome.
    pub sent: usize,
    /// Acknowledged, and not shown durable.
    pub provisional: usize,
    /// Acknowledged in an epoch that ended before they were durable: the application decides.
    pub void: usize,
    /// Failed, and kept to be seen.
    pub failed: usize,
}

#[derive(Debug)]
pub(crate) struct Outbox {
    key: OutboxKey,
    pub(crate) reading: Reading,
    pub(crate) read_attempts: u32,
    is_known: bool,
    last_number: u64,
    pub(crate) cursor: Cursor,
    /// The entries that were dismissed before they were read.
    dismissed_early: Vec<u64>,
    /// The entries that were stored as sent, and are not read yet.
    cleared: Vec<u64>,
    /// The cleared entries of the last page. They are told after the next read or write, when their callers have their numbers.
    pub(crate) untold: Vec<AppendUpdate>,
    entries: Entries,
    kept_durable: NumberSet,
    kept_failed: NumberSet,
    /// Outcomes that are to be forgotten.
    forgotten: NumberSet,
    /// Those whose forgetting is being written, and by which write.
    forgetting: Vec<(Writer, u64)>,
    is_settling: bool,
    write_attempts: u32,
    write_not_before_ms: u64,
    /// Sending pauses until this time.
    not_before_ms: u64,
    attempts: u32,
    /// The broker epoch in which the latest session acknowledged an append.
    session_epoch: Option<u64>,
    /// What was refused is of the credential or of the stream: the next session may be given another answer.
    held: bool,
    last_batch_ms: u64,
    /// The latest verified checkpoint: it precedes whatever is sent from now on.
    checkpoint: Option<CheckpointEnd>,
    pub(crate) sharing: Sharing,
    /// How long the provider remembers a fast append, if the latest session offers retries (`spec/RETRIES.md`).
    pub(crate) remembered_ms: Option<u64>,
    /// How long a fast stream keeps its records. `None` for a standard stream, which refuses a late retry by itself.
    pub(crate) fast_retention_ms: Option<u64>,
    /// The rules that the queued entries were last checked against.
    rules: Option<Rules>,
    /// The provider's clock at that check.
    provider_ms: u64,
    /// Lanes whose appends wait for a subscription to open, sorted.
    pub(crate) held_lanes: Vec<Bytes32>,
    pub(crate) new_lanes: NewLanes,
}

impl Outbox {
    pub(crate) fn new(key: OutboxKey) -> Self {
        Self {
            key,
            reading: Reading::Needed { at_ms: 0 },
            read_attempts: 0,
            is_known: false,
            last_number: 0,
            cursor: Cursor::default(),
            dismissed_early: Vec::new(),
            cleared: Vec::new(),
            untold: Vec::new(),
            entries: Entries::default(),
            kept_durable: NumberSet::default(),
            kept_failed: NumberSet::default(),
            forgotten: NumberSet::default(),
            forgetting: Vec::new(),
            is_settling: false,
            write_attempts: 0,
            write_not_before_ms: 0,
            not_before_ms: 0,
            attempts: 0,
            session_epoch: None,
            held: false,
            last_batch_ms: 0,
            checkpoint: None,
            sharing: Sharing::default(),
            remembered_ms: None,
            fast_retention_ms: None,
            rules: None,
            provider_ms: 0,
            held_lanes: Vec::new(),
            new_lanes: NewLanes::default(),
        }
    }

    pub(crate) const fn key(&self) -> OutboxKey {
        self.key
    }

    pub(crate) const fn last_number(&self) -> u64 {
        self.last_number
    }

    /// Whether everything was read once: no record of ours can come without being recognised.
    pub(crate) const fn is_known(&self) -> bool {
        self.is_known
    }

    /// Whether a write by itself is under way.
    pub(crate) const fn is_settling(&self) -> bool {
        self.is_settling
    }

    pub(crate) fn counts(&self) -> OutboxCounts {
        let count = |set| self.entries.set(set).len();
        OutboxCounts {
            queued: count(Among::Queued).saturating_add(usize::try_from(self.cursor.waiting).unwrap_or(usize::MAX)),
            sent: count(Among::Sent),
            provisional: count(Among::Provisional),
            void: count(Among::Void),
            failed: self.kept_failed.len(),
        }
    }

    // --- what the database holds

    /// Takes a page that was read. True when the next one is to be read.
    pub(crate) fn take(&mut self, entries: Vec<OutboxEntry>) -> bool {
        let more = !entries.is_empty() || self.reading == Reading::Asked { again: true };
        if entries.is_empty() && !core::mem::replace(&mut self.is_known, true) {
            self.entries.drop_empty_lanes();
        }
        self.reading = if more { Reading::Asked { again: false } } else { Reading::Done };
        self.read_attempts = 0;
        for entry in entries {
            let number = entry.number;
            self.last_number = self.last_number.max(number);
            let is_cleared = self.take_cleared(number, &entry.state);
            match &entry.state {
                OutboxState::Durable(durable) => {
                    self.kept_durable.insert(number);
                    if entry.order == AppendOrder::Ordered && !self.is_known {
                        let placement =
                            Placement { number, oldest_peer: 0, at: StreamPoint::before(durable.record_id) };
                        self.entries.lane_mut(entry.request.lane_id).placements.add(placement);
                    }
                }
                OutboxState::Failed(_) => self.kept_failed.insert(number),
                _ => {
                    if is_cleared {
                        let client_message_id = entry.request.client_message_id;
                        self.untold.push(AppendUpdate { number, client_message_id, state: OutboxState::Sent });
                    }
                    self.entries.insert(number, Entry::read(entry, is_cleared));
                }
            }
        }
        for number in core::mem::take(&mut self.dismissed_early) {
            self.dismiss(number);
        }
        self.forget_oldest();
        more
    }

    fn forget_oldest(&mut self) {
        // Failures are never forgotten here: they hold payloads that exist nowhere else.
        while self.kept_durable.len() > MAX_KEPT_DURABLE {
            self.forgotten.extend(self.kept_durable.pop_first());
        }
    }

    /// The void entries that the database holds, as they are there.
    pub(crate) fn void(&self) -> Vec<OutboxEntry> {
        let void = self.entries.iter().filter(|(_, entry)| entry.is_void());
        void.map(|(number, entry)| entry.stored(*number)).collect()
    }

    /// Sends a void entry again, as the same bytes. False for any other.
    pub(crate) fn resend(&mut self, number: u64) -> bool {
        let Some(mut entry) = self.entries.edit(number).filter(|entry| entry.is_void()) else { return false };
        entry.state = OutboxState::Queued;
        true
    }

    /// Forgets a failure that was seen, or a void entry that is not to be sent again, or takes back what was never sent; what is on its
    /// way goes on.
    pub(crate) fn dismiss(&mut self, number: u64) {
        let is_read = self.entries.get(number).is_some() || self.kept_failed.contains(number);
        if !is_read && self.reading != Reading::Done {
            self.dismissed_early.push(number);
        } else if self.entries.get(number).is_some_and(Entry::is_void) {
            self.entries.remove(number);
            self.forgotten.insert(number);
        } else if self.kept_failed.remove(number) {
            self.forgotten.insert(number);
        } else if let Some(mut entry) = self.entries.edit(number).filter(|entry| entry.is_at_rest()) {
            entry.fail(&Failure::withdrawn_append());
            entry.is_withdrawn = true;
        }
    }

    /// What is to be written and is not being written, for `writer`; `None` for nothing.
    pub(crate) fn take_changes(&mut self, writer: Writer) -> Option<OutboxChanges> {
        let (mut changes, mut durable) = (Vec::new(), 0);
        self.entries.edit_each(Among::Unsaved, &mut |number, entry| {
            durable += usize::from(matches!(entry.state, OutboxState::Durable(_)));
            changes.push(entry.change(number, writer));
        });
        // New outcomes replace the oldest ones in the same write.
        let mut forgotten =
            if writer == Writer::Settle { core::mem::take(&mut self.forgotten) } else { NumberSet::default() };
        while self.kept_durable.len() > MAX_KEPT_DURABLE.saturating_sub(durable) {
            forgotten.extend(self.kept_durable.pop_first());
        }
        for number in forgotten {
            self.forgetting.push((writer, number));
            changes.push(OutboxChange::Forget { number });
        }
        if writer == Writer::Settle {
            self.is_settling = !changes.is_empty();
        }
        (!changes.is_empty()).then_some(OutboxChanges { key: self.key, changes })
    }

    /// The next write by itself, when its time has come.
    pub(crate) fn next_write(&mut self, now_ms: u64) -> Option<OutboxChanges> {
        if self.is_settling || self.write_not_before_ms > now_ms {
            return None;
        }
        self.take_changes(Writer::Settle)
    }

    /// A write is durable. Gives what there is to tell.
    pub(crate) fn written(&mut self, writer: Writer) -> Vec<AppendUpdate> {
        let mut updates = core::mem::take(&mut self.untold);
        self.entries.edit_each(Among::Writing, &mut |number, entry| {
            if let Some((_, state)) = entry.writing.take_if(|(by, _)| *by == writer) {
                (entry.saved, entry.saved_seal) = (state.clone(), entry.writing_seal);
                updates.push(AppendUpdate { number, client_message_id: entry.request.client_message_id, state });
            }
        });
        for update in &updates {
            let kept = match update.state {
                OutboxState::Durable(_) => &mut self.kept_durable,
                OutboxState::Failed(_) => &mut self.kept_failed,
                _ => continue,
            };
            if self.entries.remove(update.number).is_some_and(|entry| entry.is_withdrawn) {
                self.forgotten.insert(update.number);
                continue;
            }
            kept.insert(update.number);
        }
        if writer == Writer::Settle {
            self.is_settling = false;
            self.write_attempts = 0;
        }
        self.forgetting.retain(|(by, _)| *by != writer);
        self.forget_oldest();
        updates
    }

    /// A write failed, as far as is known: it is written again, by itself, `delay_ms` of the attempt later.
    pub(crate) fn not_written(&mut self, writer: Writer, delay_ms: impl FnOnce(u32) -> u64, now_ms: u64) {
        self.entries.edit_each(Among::Writing, &mut |_, entry| {
            let written = entry.writing.take_if(|(by, _)| *by == writer);
            // The write may have succeeded after all, so the entry needs a new mark before it is sent.
            if matches!((written, &entry.saved), (Some((_, OutboxState::Queued)), OutboxState::Sent)) {
                entry.saved = OutboxState::Queued;
            }
        });
        for (by, number) in core::mem::take(&mut self.forgetting) {
            if by == writer {
                self.forgotten.insert(number);
            } else {
                self.forgetting.push((by, number));
            }
        }
        if writer == Writer::Settle {
            self.is_settling = false;
            self.write_not_before_ms = now_ms.saturating_add(delay_ms(self.write_attempts));
            self.write_attempts = self.write_attempts.saturating_add(1);
        }
    }

    // --- sending

    /// Fails the oldest acknowledged entries that no subscription verifies, once there are too many.
    pub(crate) fn limit_unverified(&mut self, is_verified: impl Fn(&Bytes32) -> bool) {
        while self.entries.set(Among::Provisional).len() > MAX_UNVERIFIED {
            let (mut count, mut oldest) = (0, u64::MAX);
            for lane in self.entries.lanes().iter().filter(|lane| !is_verified(&lane.id)) {
                count += lane.set(InLane::Provisional).len();
                oldest = oldest.min(lane.first(InLane::Provisional).unwrap_or(u64::MAX));
            }
            if count <= MAX_UNVERIFIED {
                return;
            }
            self.fail(oldest, &Failure::unverified_append());
        }
    }

    /// Sending pauses: `delay_ms` of the attempt, or until the network is said to be back. What was on its way with the
    /// first that was refused is the same attempt.
    pub(crate) fn pause(&mut self, delay_ms: impl FnOnce(u32) -> u64, now_ms: u64) {
        if self.not_before_ms > now_ms {
            return;
        }
        self.not_before_ms = now_ms.saturating_add(delay_ms(self.attempts));
        self.attempts = self.attempts.saturating_add(1);
    }

    /// What waits for its time is tried now.
    pub(crate) const fn resume(&mut self) {
        (self.not_before_ms, self.held) = (0, false);
    }

    /// A session is open.
    pub(crate) fn session_opened(&mut self) {
        self.entries.next_session();
        self.session_epoch = None;
        self.new_lanes = NewLanes::default();
        self.resume();
    }

    /// The request of an entry has waited for the session that has just opened.
    pub(crate) fn carried_over(&mut self, number: u64) {
        let session = self.entries.session();
        if let Some(mut entry) = self.entries.edit(number) {
            entry.sent_in = Some((session, None));
        }
    }

    /// Whether an append that an earlier session acknowledged may still turn out void.
    pub(crate) fn has_left_behind(&self) -> bool {
        self.entries.lanes().iter().any(|lane| lane.first(InLane::LeftBehind).is_some())
    }

    /// Sends nothing before the next session, or a word of the network. True when it did before.
    pub(crate) const fn hold(&mut self) -> bool {
        !core::mem::replace(&mut self.held, true)
    }

    /// Whether everything was read and nothing holds it back.
    pub(crate) const fn is_ready(&self) -> bool {
        self.is_known && !self.held
    }

    fn fail(&mut self, number: u64, failure: &Failure) {
        if let Some(mut entry) = self.entries.edit(number) {
            entry.fail(failure);
        }
    }

    /// Fails the waiting entries of a lane that cannot be created.
    pub(crate) fn fail_lane(&mut self, lane_id: &Bytes32, failure: &Failure) {
        let waiting = self.entries.lane(lane_id).map(|lane| index::numbers(lane.set(InLane::Waiting)));
        for number in waiting.into_iter().flatten() {
            self.fail(number, failure);
        }
    }

    // --- evidence

    /// The entries that a record may be of, sorted by message id and then by age.
    pub(crate) fn sent_by_message(&self) -> Vec<(u64, &AppendRequest)> {
        let mut sent = Vec::<(u64, &AppendRequest)>::new();
        for (number, Entry { request, .. }) in self.entries.unproven() {
            let place = sent.partition_point(|(_, it)| it.client_message_id <= request.client_message_id);
            sent.insert(place, (number, request));
        }
        sent
    }

    /// A batch of `broker_epoch` that ends at `last_sequence` was verified, and what it shows of ours was taken: what was
    /// acknowledged in it and is not there was not kept; what lies before all that is verified here cannot be shown.
    pub(crate) fn passed(
        &mut self,
        first: FastRecordId,
        last_sequence: u64,
        is_verified: impl Fn(&Bytes32, FastRecordId) -> bool,
        now_ms: u64,
    ) {
        self.last_batch_ms = now_ms;
        self.entries.edit_each(Among::Unproven, &mut |_, entry| {
            let OutboxState::Provisional(id) = entry.state else { return };
            let end = (first.broker_epoch, last_sequence);
            if (id.broker_epoch, id.sequence) > end || !is_verified(&entry.request.lane_id, id) {
                return;
            }
            if (id.broker_epoch, id.sequence) < (first.broker_epoch, first.sequence) {
                entry.fail(&Failure::unverified_append());
            } else {
                entry.fail(&displaced());
            }
        });
    }

    /// The sessions of `broker_epoch` have ended with it, and none of its batches had their unanswered appends.
    /// Those are lost for certain, so they wait no longer.
    pub(crate) fn sessions_ended(&mut self, broker_epoch: u64, is_verified: impl Fn(&Bytes32) -> bool) {
        self.entries.edit_each(Among::Unproven, &mut |_, entry| {
            let is_of_epoch = entry.sent_in.and_then(|(_, epoch)| epoch) == Some(broker_epoch);
            if entry.state == OutboxState::Sent && is_of_epoch && is_verified(&entry.request.lane_id) {
                (entry.waits_since_ms, entry.is_lost) = (None, true);
            }
        });
    }

    /// The lineage `broker_epoch` has ended, and everything durable of it was seen: what it acknowledged beyond that is
    /// void. Gives how many.
    pub(crate) fn lineage_ended(
        &mut self,
        broker_epoch: u64,
        policy: VoidPolicy,
        is_verified: impl Fn(&Bytes32) -> bool,
    ) -> usize {
        let mut returned = 0;
        self.entries.edit_each(Among::Unproven, &mut |_, entry| {
            let OutboxState::Provisional(id) = entry.state else { return };
            if id.broker_epoch <= broker_epoch && is_verified(&entry.request.lane_id) {
                entry.state = match policy {
                    VoidPolicy::Resend => OutboxState::Queued,
                    VoidPolicy::Return => OutboxState::Void(id),
                };
                entry.waits_since_ms = None;
                returned += 1;
            }
        });
        returned
    }
}
