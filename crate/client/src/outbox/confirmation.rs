//! What the engine's internal subscriptions need to know of the outbox.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use remuda_position::outbox::OutboxState;
use remuda_wire::Bytes32;

use super::{AppendUpdate, Outbox};

impl Outbox {
    /// The lanes with appends that await a checkpoint, and whether any of them was already sent.
    pub(crate) fn open_lanes(&self) -> BTreeMap<Bytes32, bool> {
        let mut lanes = BTreeMap::new();
        for entry in self.entries.values().filter(|entry| !entry.is_unconfirmed && !entry.is_void()) {
            *lanes.entry(entry.request.lane_id).or_default() |= entry.state != OutboxState::Queued;
        }
        lanes
    }

    /// The acknowledged appends to `lanes`, each only once. They stay provisional, since a later subscription may prove them.
    pub(crate) fn take_unconfirmed(&mut self, lanes: &BTreeSet<Bytes32>) -> Vec<AppendUpdate> {
        let mut updates = Vec::new();
        for (number, entry) in self.entries.iter_mut().filter(|(_, entry)| lanes.contains(&entry.request.lane_id)) {
            let is_provisional = entry.is_saved() && matches!(entry.state, OutboxState::Provisional(_));
            if is_provisional && !core::mem::replace(&mut entry.is_unconfirmed, true) {
                updates.push(AppendUpdate {
                    number: *number,
                    client_message_id: entry.request.client_message_id,
                    state: entry.state.clone(),
                });
            }
        }
        updates
    }
}
