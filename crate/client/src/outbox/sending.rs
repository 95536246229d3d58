//! Which entries are sent now, and when to look again. An event costs one step for each lane, and one for each entry that moves.

use alloc::vec::Vec;

use remuda_position::outbox::{AppendOrder, OutboxState};
use remuda_wire::companion::{belongs_to, is_companion};
use remuda_wire::request::AppendRequest;
use remuda_wire::Bytes32;

use super::entry::{expired, Entry};
use super::index::{numbers, Among, InLane, Lane};
use super::late::outcome_unknown;
use super::window::{Sharing, Window, MAX_ENTRIES};
use super::{Outbox, Reading, Reconciliation, MAX_IN_FLIGHT};
use crate::failure::Failure;
use crate::number_set::NumberSet;

/// After this many milliseconds past its time, the machine slept. Evidence may then have arrived unread.
const LATE_MS: u64 = 1_000;
/// How often one entry waits again for that reason.
const MAX_POSTPONEMENTS: u32 = 2;
/// A pipeline takes no new entry while its oldest has had no answer for this many milliseconds. The connection may be dead,
/// and a queued entry can still be withdrawn, expire or be dated again.
const STALL_MS: u64 = 1_000;

/// What the unknown outcomes of a lane wait for.
pub(crate) type Reconcile<'a> = &'a dyn Fn(&Bytes32) -> Option<Reconciliation>;

/// A waiting entry in its lane's window. An ordered one may be sent only together with those before it.
struct Candidate<'a> {
    number: u64,
    entry: &'a Entry,
    /// When it may be sent.
    at_ms: u64,
    /// When the wait for its unknown outcome ends, if it has one.
    reconciled_ms: Option<u64>,
}

impl Outbox {
    fn candidates<'a>(
        &'a self,
        lane: &'a Lane,
        sharing: Sharing,
        reconcile: Reconcile<'_>,
    ) -> impl Iterator<Item = Candidate<'a>> {
        let reconciliation = reconcile(&lane.id);
        let is_held = self.held_lanes.binary_search(&lane.id).is_ok() || self.new_lanes.contains(&lane.id);
        // An append that an earlier session acknowledged may turn out void. It then goes before those that follow it.
        let end = reconciliation.and(lane.first(InLane::LeftBehind)).unwrap_or(u64::MAX);
        let end = end.min(self.first_open_message(&lane.id));
        let mut window = Window::new(&self.entries, lane, sharing, reconciliation.is_some());
        lane.set(InLane::Waiting).iter().map_while(move |&number| {
            let entry = self.entries.get(number).filter(|it| !is_held && number < end && window.admits(number, it))?;
            let waits_for = entry.waits_since_ms.zip(reconciliation).filter(|_| !self.is_retry_safe(entry));
            let reconciled_ms = waits_for.map(|(since_ms, it)| it.over_at(since_ms, self.last_batch_ms));
            let is_blocked = entry.is_stale || entry.search.blocks_sending();
            let at_ms = if is_blocked { u64::MAX } else { reconciled_ms.unwrap_or(0).max(self.not_before_ms) };
            Some(Candidate { number, entry, at_ms, reconciled_ms })
        })
    }

    /// For a companion, the oldest entry of its lane that is not durable. Readers look for a change only after its message.
    pub(super) fn first_open_message(&self, companion: &Bytes32) -> u64 {
        let lanes = if is_companion(companion) { self.entries.lanes() } else { &[] };
        let lane = lanes.iter().find(|it| it.id != *companion && belongs_to(companion, &it.id));
        lane.map_or(u64::MAX, |it| it.oldest().min(it.first(InLane::Provisional).unwrap_or(u64::MAX)))
    }

    /// Whether the provider would recognise the entry. It then need not wait for evidence before it is sent again.
    fn is_retry_safe(&self, entry: &Entry) -> bool {
        let age_ms = self.provider_ms.saturating_sub(entry.request.client_created_at_ms);
        entry.is_remembered && self.remembered_ms.is_some_and(|remembered_ms| age_ms < remembered_ms / 2)
    }

    /// Visits the candidates that wait only for their time. The others move when an answer arrives or a write ends.
    fn visit_ready(&self, reconcile: Reconcile<'_>, visit: &mut dyn FnMut(Candidate<'_>)) {
        let is_writing =
            self.is_settling || [Among::Unsaved, Among::Writing].iter().any(|it| !self.entries.set(*it).is_empty());
        for lane in self.entries.lanes() {
            for candidate in self.candidates(lane, self.sharing.min(Sharing::Unordered), reconcile) {
                if !candidate.entry.is_settled() || is_writing && candidate.entry.state == OutboxState::Queued {
                    break;
                }
                visit(candidate);
            }
        }
    }

    /// The lane's oldest acknowledged entry, if it may lie before all that is verified, and when that is certain.
    /// Had it a place in the first batch, that batch would have come by then.
    fn passed_over(&self, lane: &Lane, reconcile: Reconcile<'_>) -> Option<(u64, u64)> {
        let number = lane.first(InLane::Provisional)?;
        let entry = self.entries.get(number)?;
        let OutboxState::Provisional(id) = entry.state else { return None };
        let reconciliation = reconcile(&lane.id).filter(|it| it.may_miss(id))?;
        Some((number, reconciliation.over_at(entry.waits_since_ms.unwrap_or(0), self.last_batch_ms)))
    }

    /// Whether an append of unknown outcome has waited long enough to be sent again.
    pub(crate) fn has_overdue(&self, reconcile: Reconcile<'_>, now_ms: u64) -> bool {
        let mut is_overdue = false;
        self.visit_ready(reconcile, &mut |it| is_overdue |= it.reconciled_ms.is_some() && it.at_ms <= now_ms);
        is_overdue
    }

    /// How many more may be in flight.
    pub(super) fn room(&self) -> usize {
        MAX_IN_FLIGHT.saturating_sub(self.entries.set(Among::InFlight).len())
    }

    /// See [`STALL_MS`].
    pub(super) fn is_stalled(&self, lane: &Lane, now_ms: u64) -> bool {
        let oldest = self.entries.get(lane.oldest()).filter(|it| it.is_in_flight && it.order == AppendOrder::Ordered);
        oldest.is_some_and(|it| now_ms > it.sent_at_ms.saturating_add(STALL_MS))
    }

    /// Marks the next entries as sent, and returns those that the database already has as sent. The oldest lane goes first.
    pub(crate) fn due(&mut self, reconcile: Reconcile<'_>, now_ms: u64) -> Vec<(u64, AppendRequest)> {
        self.new_lanes.retry_if_due(now_ms);
        let mut heads = NumberSet::default();
        let mut place = 0;
        while let Some(lane) = self.entries.lanes().get(place) {
            if let Some((number, _)) = self.passed_over(lane, reconcile).filter(|(_, at_ms)| *at_ms <= now_ms) {
                self.fail(number, &Failure::unverified_append());
            } else {
                heads.extend(lane.first(InLane::Waiting));
                place += 1;
            }
        }
        let (mut due, mut marked) = (Vec::new(), 0);
        for head in heads {
            if due.len() == self.room() || self.not_before_ms > now_ms {
                break;
            }
            let Some(lane_id) = self.entries.get(head).map(|entry| entry.request.lane_id) else { continue };
            let before = (due.len(), marked);
            // Entries that are marked without a write go in the next pass. Sending any entry brings that pass anyway.
            while self.advance_lane(lane_id, reconcile, now_ms, &mut due, &mut marked) && due.len() == before.0 {
                marked = before.1;
            }
        }
        due
    }

    /// `marked` counts the entries that get their room after a write. Returns whether it has marked one without a write.
    fn advance_lane(
        &mut self,
        lane_id: Bytes32,
        reconcile: Reconcile<'_>,
        now_ms: u64,
        due: &mut Vec<(u64, AppendRequest)>,
        marked: &mut usize,
    ) -> bool {
        let Some(lane) = self.entries.lane(&lane_id) else { return false };
        let is_stalled = self.is_stalled(lane, now_ms);
        // A mark that needs a write waits for the current one.
        let marks = |entry: &Entry| !is_stalled && (!self.is_settling || entry.is_marked_already());
        let (room, mut is_behind_write) = (self.room(), false);
        let (mut ready, mut queued, mut late) = (Vec::new(), Vec::new(), Vec::new());
        let (mut lost, mut missed, mut unknown) = (None, None, Vec::new());
        for Candidate { number, entry, at_ms, reconciled_ms } in self.candidates(lane, self.sharing, reconcile) {
            let (is_ordered, taken) = (entry.order == AppendOrder::Ordered, due.len() + ready.len());
            let is_late = reconciled_ms.is_some_and(|at_ms| now_ms.saturating_sub(at_ms) > LATE_MS);
            if at_ms > now_ms || is_late && entry.postponements < MAX_POSTPONEMENTS {
                late.extend((at_ms <= now_ms).then_some(number));
                if is_ordered {
                    break;
                }
            } else if entry.waits_since_ms.is_some() && self.may_repeat(entry, reconcile(&lane_id), now_ms) {
                unknown.push(number);
            } else if !unknown.is_empty() {
                // The window changes when those fail.
                break;
            } else if entry.state == OutboxState::Sent && entry.is_settled() && !is_behind_write && taken < room {
                if is_ordered && reconciled_ms.is_some() {
                    if number > self.cursor.overtaken_through && lane.placements.has_successor(number) {
                        missed = Some(number);
                        break;
                    }
                    lost = Some(number);
                }
                ready.push((number, entry.request.clone()));
                if lost.is_some() {
                    break;
                }
            } else if marks(entry) && taken + *marked < room {
                *marked += 1;
                is_behind_write = is_ordered;
                queued.extend((entry.state == OutboxState::Queued).then_some(number));
            } else {
                break;
            }
        }
        // The provider accepts a pipelined append only after its predecessor, so those behind a lost one are lost too.
        // The window starts small, which leaves time for late evidence.
        if let Some(lost) = lost {
            let lane = self.entries.lane_mut(lane_id);
            lane.narrowed = MAX_ENTRIES - 1;
            for number in numbers(lane.set(InLane::Waiting)).into_iter().filter(|number| *number > lost) {
                if let Some(mut entry) = self.entries.edit(number).filter(|it| it.order == AppendOrder::Ordered) {
                    entry.waits_since_ms = None;
                }
            }
        }
        for number in late {
            if let Some(mut entry) = self.entries.edit(number) {
                entry.waits_since_ms = Some(now_ms);
                entry.postponements += 1;
            }
        }
        let mut has_marked = false;
        for number in queued {
            let Some(mut entry) = self.entries.edit(number) else { continue };
            if entry.has_expired(self.provider_ms) {
                entry.fail(&expired());
            } else {
                has_marked |= entry.is_marked_already();
                (entry.state, entry.after, entry.is_checked) = (OutboxState::Sent, self.checkpoint, false);
            }
        }
        if let Some(number) = missed {
            self.fail(number, &Failure::unverified_append());
        }
        for number in unknown {
            self.fail(number, &outcome_unknown());
        }
        due.append(&mut ready);
        has_marked
    }

    /// When there is something to read, to write or, with `can_send`, to send.
    pub(crate) fn wake_at(&self, can_send: bool, reconcile: Reconcile<'_>) -> Option<u64> {
        let mut wake_ms = match self.reading {
            Reading::Needed { at_ms } => at_ms,
            Reading::Asked { .. } | Reading::Done => u64::MAX,
        };
        let has_unsaved = !self.entries.set(Among::Unsaved).is_empty() || !self.forgotten.is_empty();
        if has_unsaved && !self.is_settling {
            wake_ms = wake_ms.min(self.write_not_before_ms);
        }
        for lane in self.entries.lanes().iter().filter(|_| can_send) {
            wake_ms = self.passed_over(lane, reconcile).map_or(wake_ms, |(_, at_ms)| at_ms.min(wake_ms));
        }
        if let Some(at_ms) = self.new_lanes.wake_at().filter(|_| can_send) {
            wake_ms = wake_ms.min(at_ms);
        }
        if can_send && self.room() > 0 {
            self.visit_ready(reconcile, &mut |it| wake_ms = wake_ms.min(it.at_ms));
        }
        (wake_ms < u64::MAX).then_some(wake_ms)
    }

    /// The serial number of the request that a due entry must follow, or zero for none.
    /// `None` if the entry has to wait after all, because its predecessor could not be submitted.
    pub(crate) fn predecessor(&self, number: u64) -> Option<u64> {
        let entry = self.entries.get(number)?;
        let lane = self.entries.lane(&entry.request.lane_id)?;
        if entry.order == AppendOrder::Unordered || lane.oldest() == number {
            return Some(0);
        }
        let newest = self.entries.get(*lane.set(InLane::Flying).last()?)?;
        (lane.first(InLane::Waiting) == Some(number)).then_some(newest.serial)
    }

    /// The session has queued the entry as its request `serial`.
    pub(crate) fn submitted(&mut self, number: u64, serial: u64, now_ms: u64) {
        let Some(lane_id) = self.entries.get(number).map(|entry| entry.request.lane_id) else { return };
        let (oldest, sent_in) = (self.entries.lane_mut(lane_id).oldest(), (self.entries.session(), self.session_epoch));
        let Some(mut entry) = self.entries.edit(number) else { return };
        entry.was_sent_before |= entry.sent_in.is_some();
        (entry.is_in_flight, entry.sent_in, entry.serial, entry.sent_at_ms) = (true, Some(sent_in), serial, now_ms);
        (entry.is_lost, entry.is_doomed, entry.is_remembered) = (false, false, self.remembered_ms.is_some());
        if entry.waits_since_ms.is_none() {
            entry.first_attempt_ms = now_ms;
        }
        entry.follows = entry.order == AppendOrder::Ordered && oldest < number;
        entry.oldest_peer = entry.oldest_peer.min(oldest);
    }
}
