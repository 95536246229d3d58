//! What the provider's answers make of the entries in flight.

use alloc::vec::Vec;

use remuda_position::outbox::{AppendOrder, OutboxState};
use remuda_position::StreamPoint;
use remuda_wire::verdict::Refusal;

use super::entry::reordered;
use super::index::{Edit, InLane};
use super::order::Placement;
use super::window::MAX_ENTRIES;
use super::Outbox;
use crate::failure::Failure;

/// False answers to one entry before it is given up.
const MAX_FALSE_ANSWERS: u32 = 4;

impl Outbox {
    fn landed(&mut self, number: u64) -> Option<Edit<'_>> {
        let mut entry = self.entries.edit(number)?;
        entry.is_in_flight = false;
        // Evidence may have been faster than its answer.
        (entry.state == OutboxState::Sent).then_some(entry)
    }

    /// Lands an entry that had no effect. The provider then refuses those that were pipelined behind it, so the window narrows.
    pub(super) fn rejected(&mut self, number: u64) -> Option<Edit<'_>> {
        let entry = self.entries.get(number)?;
        if entry.is_in_flight && !entry.is_doomed && entry.order == AppendOrder::Ordered {
            let lane = self.entries.lane_mut(entry.request.lane_id);
            lane.narrowed += lane.depth() / 2;
            for later in lane.set(InLane::Flying).iter().copied().filter(|it| *it > number).collect::<Vec<_>>() {
                let Some(mut later) = self.entries.edit(later).filter(|it| it.follows) else { break };
                later.is_doomed = true;
            }
        }
        self.landed(number)
    }

    /// Whether the entry was pipelined behind another.
    pub(crate) fn follows(&self, number: u64) -> bool {
        self.entries.get(number).is_some_and(|entry| entry.follows)
    }

    /// It was taken.
    pub(crate) fn accepted(&mut self, number: u64, state: OutboxState, now_ms: u64) {
        self.attempts = 0;
        let current = self.entries.session();
        let Some(entry) = self.entries.get(number) else { return };
        let sent_in = entry.sent_in.map_or(0, |(session, _)| session);
        if let (OutboxState::Provisional(id), true) = (&state, sent_in == current) {
            // The answer to a retry can name an earlier epoch.
            self.session_epoch = self.session_epoch.max(Some(id.broker_epoch));
        }
        let Some(mut entry) = self.landed(number) else { return };
        // An answer can be judged after its session has ended.
        (entry.session, entry.waits_since_ms) = (sent_in, Some(now_ms));
        entry.may_be_stored = true;
        drop(entry);
        self.place(number, state);
    }

    /// Sets the state that an answer or verified evidence shows. A durable record fails instead if it breaks its lane's order.
    pub(crate) fn place(&mut self, number: u64, state: OutboxState) {
        let Some(entry) = self.entries.get(number) else { return };
        let (oldest_peer, mut is_in_order) = (entry.oldest_peer, true);
        if entry.order == AppendOrder::Ordered {
            let lane = self.entries.lane_mut(entry.request.lane_id);
            // A window that moved on without its oldest entry would outrun the placements.
            lane.narrowed = if lane.oldest() < number { MAX_ENTRIES - 1 } else { lane.narrowed.saturating_sub(1) };
            if let OutboxState::Durable(durable) = &state {
                let at = StreamPoint::before(durable.record_id);
                let is_exempt = number <= self.cursor.overtaken_through;
                is_in_order = is_exempt || lane.placements.add(Placement { number, oldest_peer, at });
            }
        }
        match self.entries.edit(number) {
            Some(mut entry) if is_in_order => entry.state = state,
            Some(mut entry) => entry.fail(&reordered()),
            None => {}
        }
    }

    /// It was not sent, or had no effect: it is sent again.
    pub(crate) fn not_taken(&mut self, number: u64) {
        // Without pipelining it would not have been sent yet.
        if let Some(mut entry) = self.rejected(number).filter(|it| it.follows && it.waits_since_ms.is_none()) {
            entry.state = OutboxState::Queued;
        }
    }

    /// The provider does not know the long-poll session. The entry is sent again unchanged, because a proxy may have
    /// repeated a request that had taken effect.
    pub(crate) fn session_unknown(&mut self, number: u64) {
        if let Some(mut entry) = self.landed(number) {
            entry.may_be_stored = true;
        }
    }

    /// It was sent, and nobody knows what came of it: it is sent again, unchanged.
    pub(crate) fn unanswered(&mut self, number: u64, now_ms: u64) {
        if self.entries.get(number).is_some_and(|entry| entry.is_doomed) {
            self.not_taken(number);
        } else if let Some(mut entry) = self.landed(number) {
            entry.waits_since_ms = (!entry.is_lost).then_some(now_ms);
        }
    }

    /// Its answer was false: as if there was none, until there were too many.
    pub(crate) fn answered_falsely(&mut self, number: u64, refusal: Refusal, now_ms: u64) {
        if let Some(mut entry) = self.landed(number) {
            entry.waits_since_ms = Some(now_ms);
            entry.false_answers += 1;
            if entry.false_answers >= MAX_FALSE_ANSWERS {
                entry.fail(&refusal.into());
            }
        }
    }

    /// It was refused for good.
    pub(crate) fn refused(&mut self, number: u64, failure: &Failure) {
        self.attempts = 0;
        if let Some(mut entry) = self.rejected(number) {
            entry.fail(failure);
        }
    }
}
