//! What the engine's internal subscriptions need to know of the outbox.

use alloc::vec::Vec;

use remuda_position::outbox::OutboxState;
use remuda_position::{CheckpointEnd, StreamPoint};
use remuda_wire::range::RangeStart;
use remuda_wire::record::FastRecordId;
use remuda_wire::response::DurableWatermark;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use super::entry::Entry;
use super::index::{numbers, InLane};
use super::{AppendUpdate, Outbox};

/// How many of a lane's latest records are searched for an unanswered append that has no earlier checkpoint.
const SEARCHED_RECORDS: u32 = 1_000;

const fn place(checkpoint: &CheckpointEnd) -> (u64, u64) {
    (checkpoint.broker_epoch, checkpoint.last_sequence)
}

impl Outbox {
    pub(crate) fn checkpoint_verified(&mut self, checkpoint: CheckpointEnd) {
        self.checkpoint = self.checkpoint.into_iter().chain([checkpoint]).max_by_key(place);
    }

    /// Notes the checkpoint that an acknowledgement names. It only says where to look: a signed checkpoint is still the proof.
    ///
    /// Before an epoch's first checkpoint, the watermark counts in an earlier epoch. Such a sequence either is not below the
    /// record's, or lies inside the first batch, where the provider refuses it as a cursor.
    pub(crate) fn note_watermark(&mut self, number: u64, record_id: FastRecordId, watermark: &DurableWatermark) {
        let before = watermark.last_durable_sequence.filter(|last| *last < record_id.sequence);
        if let Some((mut entry, last_sequence)) = self.entries.edit(number).zip(before) {
            let digest = watermark.checkpoint_anchor;
            entry.after.get_or_insert(CheckpointEnd { broker_epoch: record_id.broker_epoch, last_sequence, digest });
        }
    }

    /// The earliest checkpoint that a sent append to these lanes follows.
    pub(crate) fn resume_point(&self, follows: impl Fn(&Bytes32) -> bool) -> Option<CheckpointEnd> {
        let sent = self
            .entries
            .unproven()
            .map(|(_, it)| it)
            .filter(|it| matches!(it.state, OutboxState::Sent | OutboxState::Provisional(_)));
        sent.filter(|it| follows(&it.request.lane_id)).filter_map(|it| it.after).min_by_key(place)
    }

    /// The earliest acknowledged append to these lanes that awaits its checkpoint.
    pub(crate) fn first_provisional(&self, follows: impl Fn(&Bytes32) -> bool) -> Option<FastRecordId> {
        let ids = self.entries.unproven().filter_map(|(_, entry)| match entry.state {
            OutboxState::Provisional(id) if follows(&entry.request.lane_id) => Some(id),
            _ => None,
        });
        ids.min_by_key(|id| (id.broker_epoch, id.sequence))
    }

    /// Where to look for the sent appends to these lanes if no checkpoint is known to precede them. `None` is the live head.
    pub(crate) fn search_start(&self, scope: &LaneScope) -> Option<RangeStart> {
        // No cursor precedes an epoch's first batch, and an acknowledged append may be in it.
        if let Some(FastRecordId { broker_epoch, .. }) = self.first_provisional(|lane| scope.contains(lane)) {
            return Some(RangeStart::Continue(StreamPoint { broker_epoch, next_sequence: 0 }));
        }
        let is_unanswered = |entry: &Entry| entry.state == OutboxState::Sent && scope.contains(&entry.request.lane_id);
        self.entries.unproven().any(|(_, entry)| is_unanswered(entry)).then_some(RangeStart::Last(SEARCHED_RECORDS))
    }

    /// The provider refused a cursor of this epoch, so the checkpoints up to its end are not tried again.
    pub(crate) fn forget_checkpoints(&mut self, broker_epoch: u64) {
        let is_refused = |it: &mut CheckpointEnd| it.broker_epoch <= broker_epoch;
        self.checkpoint.take_if(is_refused);
        self.entries.edit_all(&mut |_, entry| {
            entry.after.take_if(is_refused);
        });
    }

    /// The lanes with appends that await a checkpoint, sorted, and whether any of them was already sent.
    pub(crate) fn open_lanes(&self) -> Vec<(Bytes32, bool)> {
        let open = self.entries.lanes().iter().filter(|lane| !lane.set(InLane::Awaited).is_empty());
        open.map(|lane| (lane.id, !lane.set(InLane::Begun).is_empty())).collect()
    }

    /// The acknowledged appends to a lane, each only once. They stay provisional, since a later subscription may prove them.
    pub(crate) fn take_unconfirmed(&mut self, lane_id: Bytes32) -> Vec<AppendUpdate> {
        let mut updates = Vec::new();
        for number in numbers(self.entries.lane_mut(lane_id).set(InLane::Unreported)) {
            let Some(mut entry) = self.entries.edit(number) else { continue };
            entry.is_unconfirmed = true;
            let (client_message_id, state) = (entry.request.client_message_id, entry.state.clone());
            updates.push(AppendUpdate { number, client_message_id, state });
        }
        updates
    }
}
