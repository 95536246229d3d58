//! One entry in memory, what it waits for, and why it ends otherwise.

use alloc::string::String;

use remuda_position::outbox::{AppendFailure, AppendOrder, OutboxChange, OutboxEntry, OutboxState};
use remuda_position::{CheckpointEnd, StreamPoint};
use remuda_wire::record::FastRecordId;
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes24, Remedy};

use super::index::Membership;
use super::repeats::Search;
use super::Writer;
use crate::failure::Failure;

/// How much longer than a batch may take its checkpoint is waited for, before a fast append of unknown outcome is sent
/// again: in milliseconds.
const RECONCILE_MARGIN_MS: u64 = 5_000;
/// How long it is waited for at most, while other batches come: in milliseconds.
const MAX_RECONCILE_MS: u64 = 60_000;

/// The nonce and the date. They tell apart the versions of one append.
type Seal = (Bytes24, u64);

const fn seal_of(request: &AppendRequest) -> Seal {
    (request.nonce, request.client_created_at_ms)
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) request: AppendRequest,
    pub(super) order: AppendOrder,
    pub(super) state: OutboxState,
    /// A checkpoint before its record. It is stored with the next change of state.
    pub(super) after: Option<CheckpointEnd>,
    /// What the database holds.
    pub(super) saved: OutboxState,
    /// What is being written, and by which write.
    pub(super) writing: Option<(Writer, OutboxState)>,
    pub(super) is_in_flight: bool,
    /// Since when it is waited for what can be found out of it: whether it was taken without our knowing, or where it was
    /// acknowledged.
    pub(super) waits_since_ms: Option<u64>,
    /// The time of the earliest attempt that may have stored it; 0 for one of another life.
    pub(super) first_attempt_ms: u64,
    /// The session that it was acknowledged in; 0 for one of another life.
    pub(super) session: u64,
    /// The session that last carried it, and that session's broker epoch if it was known.
    pub(super) sent_in: Option<(u64, Option<u64>)>,
    /// That epoch has ended without it. A long-poll request may still wait for its answer then.
    pub(super) is_lost: bool,
    /// That session offered to recognise a retry.
    pub(super) is_remembered: bool,
    /// An attempt may have stored it, also if nothing is waited for.
    pub(super) may_be_stored: bool,
    /// Its latest request was not its first.
    pub(super) was_sent_before: bool,
    pub(super) search: Search,
    pub(super) false_answers: u32,
    pub(super) postponements: u32,
    /// Its encryption generation is over, and it waits for another seal.
    pub(super) is_stale: bool,
    /// How often it did.
    pub(super) seals: u32,
    /// The seal that the database has, and the one that is being written.
    pub(super) saved_seal: Seal,
    pub(super) writing_seal: Seal,
    /// Whoever appended it took it back: nobody is to see its end.
    pub(super) is_withdrawn: bool,
    /// The application was told that no checkpoint can confirm it.
    pub(super) is_unconfirmed: bool,
    /// It was checked against the stream's rules since it was last queued.
    pub(super) is_checked: bool,
    /// The serial number and the time of its latest request.
    pub(super) serial: u64,
    pub(super) sent_at_ms: u64,
    /// That request was pipelined behind the lane's previous one.
    pub(super) follows: bool,
    /// A request before it in that pipeline had no effect, so it has none either.
    pub(super) is_doomed: bool,
    /// The oldest entry of its lane that was unacknowledged whenever it was sent. Zero if an earlier engine sent it.
    pub(super) oldest_peer: u64,
    pub(super) membership: Membership,
}

impl Entry {
    /// A cleared entry is stored as sent, but was not sent yet.
    pub(super) fn read(entry: OutboxEntry, is_cleared: bool) -> Self {
        let OutboxEntry { state: saved, request, order, after, .. } = entry;
        let state = if is_cleared { OutboxState::Queued } else { saved.clone() };
        let seal = seal_of(&request);
        // Sent in another life: whether it arrived nobody here knows.
        let waits_since_ms = (state == OutboxState::Sent).then_some(0);
        let may_be_stored = state != OutboxState::Queued;
        let oldest_peer = if state == OutboxState::Queued { u64::MAX } else { 0 };
        Self {
            request,
            order,
            after,
            saved,
            state,
            writing: None,
            is_in_flight: false,
            waits_since_ms,
            first_attempt_ms: 0,
            session: 0,
            sent_in: None,
            is_lost: false,
            is_remembered: false,
            may_be_stored,
            was_sent_before: may_be_stored,
            search: Search::Wanted,
            false_answers: 0,
            postponements: 0,
            is_stale: false,
            seals: 0,
            saved_seal: seal,
            writing_seal: seal,
            is_withdrawn: false,
            is_unconfirmed: false,
            is_checked: false,
            serial: 0,
            sent_at_ms: 0,
            follows: false,
            is_doomed: false,
            oldest_peer,
            membership: Membership::default(),
        }
    }

    /// The same as it is stored.
    pub(super) fn stored(&self, number: u64) -> OutboxEntry {
        OutboxEntry {
            order: self.order,
            number,
            state: self.saved.clone(),
            request: self.request.clone(),
            after: self.after,
        }
    }

    /// Whether the database has it as it is here.
    pub(super) fn is_saved(&self) -> bool {
        self.state == self.saved && seal_of(&self.request) == self.saved_seal
    }

    /// Whether it is saved and no write of it is under way.
    pub(super) fn is_settled(&self) -> bool {
        self.writing.is_none() && self.is_saved()
    }

    /// Whether it is queued, and marking it as sent needs no write.
    pub(super) fn is_marked_already(&self) -> bool {
        let is_stored = self.writing.is_none() && seal_of(&self.request) == self.saved_seal;
        is_stored && matches!((&self.state, &self.saved), (OutboxState::Queued, OutboxState::Sent))
    }

    pub(super) const fn has_expired(&self, provider_ms: u64) -> bool {
        self.request.expires_at_ms != 0 && self.request.expires_at_ms <= provider_ms
    }

    /// Begins to write an unsaved entry.
    pub(super) fn change(&mut self, number: u64, writer: Writer) -> OutboxChange {
        let state = self.state.clone();
        self.writing = Some((writer, state.clone()));
        self.writing_seal = seal_of(&self.request);
        if seal_of(&self.request) != self.saved_seal {
            OutboxChange::Seal { number, state, after: self.after, request: self.request.clone() }
        } else {
            OutboxChange::Become { number, state, after: self.after }
        }
    }

    /// Whether it is void, and the database says so.
    pub(super) const fn is_void(&self) -> bool {
        matches!((&self.state, &self.saved), (OutboxState::Void(_), OutboxState::Void(_)))
    }

    /// Whether it was not sent, and the database knows of nothing else. A cleared entry counts until its first request.
    pub(super) fn is_at_rest(&self) -> bool {
        let is_new = self.sent_in.is_none() && !self.may_be_stored;
        self.state == OutboxState::Queued && (self.saved == OutboxState::Queued || is_new) && self.writing.is_none()
    }

    pub(super) fn fail(&mut self, failure: &Failure) {
        let Failure { code, remedy, rule, meaning } = failure;
        self.state = OutboxState::Failed(AppendFailure::new(code, *remedy, rule, meaning));
    }
}

/// Where a client stands that a fast append of unknown outcome waits for: what was taken comes back as a record.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reconciliation {
    /// How long the provider may take for a batch.
    pub(crate) batch_ms: u64,
    /// Since when a subscription that verifies the lane is open; `None` while it is being opened, or something of it waits
    /// to be judged.
    pub(crate) live_since_ms: Option<u64>,
    /// Up to when nothing that was taken can have escaped one of them.
    pub(crate) seen_until_ms: u64,
    /// Up to where the first of those subscriptions has verified; `None` if none of them knows where it starts.
    pub(crate) verified_to: Option<StreamPoint>,
    /// Since when one of them has left out no retained record.
    pub(crate) unbroken_since_ms: u64,
    /// Since when one of them would also have noticed a record that has expired.
    pub(crate) whole_since_ms: u64,
}

impl Reconciliation {
    /// Whether a record that no evidence has shown yet may lie before all that will be verified.
    pub(super) fn may_miss(self, id: FastRecordId) -> bool {
        self.verified_to.is_none_or(|to| (id.broker_epoch, id.sequence) < (to.broker_epoch, to.next_sequence))
    }

    /// When what was taken would have come back, and has not: once everything has been seen that was taken in longer than a batch
    /// may take, or nothing came for so long, or the subscription has been open for long enough.
    pub(super) fn over_at(self, since_ms: u64, last_batch_ms: u64) -> u64 {
        let Some(live_since_ms) = self.live_since_ms else { return u64::MAX };
        let began_ms = since_ms.max(live_since_ms);
        let window_ms = self.batch_ms.saturating_add(RECONCILE_MARGIN_MS);
        if self.seen_until_ms >= began_ms.saturating_add(window_ms) {
            return self.seen_until_ms;
        }
        let quiet_ms = began_ms.max(last_batch_ms).saturating_add(window_ms);
        quiet_ms.min(began_ms.saturating_add(window_ms.max(MAX_RECONCILE_MS)))
    }
}

impl Failure {
    /// The outcome of an append that was dismissed.
    pub fn withdrawn_append() -> Self {
        Self {
            code: "outbox/withdrawn".into(),
            remedy: Remedy::FixRequest,
            rule: String::new(),
            meaning: "The append was dismissed before it was sent. Append it again if needed.".into(),
        }
    }
}

pub(super) fn expired() -> Failure {
    Failure {
        code: "outbox/expired".into(),
        remedy: Remedy::FixRequest,
        rule: "CIP-39 §10".into(),
        meaning: "The record expired before it was sent. Append it with a later `expiresAtMs`.".into(),
    }
}

pub(super) fn reordered() -> Failure {
    Failure {
        code: "outbox/reordered".into(),
        remedy: Remedy::Surface,
        rule: String::new(),
        meaning:
            "The provider stored the record out of its lane's order. Check the lane, and tell the provider's operator."
                .into(),
    }
}

pub(super) fn displaced() -> Failure {
    Failure {
        code: "outbox/displaced".into(),
        remedy: Remedy::Surface,
        rule: "CIP-39 §12".into(),
        meaning: "The provider's checkpoint has another record at the acknowledged place. Append again, and audit the provider."
            .into(),
    }
}
