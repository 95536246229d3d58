//! Lies about dead letters.

use remuda_wire::delivery::RecordDelivery;
use remuda_wire::preimage::{keccak256, record_header_hash};
use remuda_wire::record::RecordId;

use super::{Liar, Lie};
use crate::keys::DevKeys;
use remuda_broker::signer::sign;

/// Further on than any test has records.
const BEYOND: u64 = 1 << 32;

impl Liar {
    /// Bends a dead letter, and signs its receipt again.
    pub fn bend_dead_letter(&self, delivery: &mut RecordDelivery, keys: &DevKeys) {
        let Some(receipt) = &mut delivery.append_receipt else { return };
        if let (true, RecordId::Standard(id)) = (self.commits(Lie::InventDeadLetter), &mut delivery.record_id) {
            id.sequence = id.sequence.saturating_add(BEYOND);
            receipt.record_id = RecordId::Standard(*id);
        }
        if self.commits(Lie::StrayDeadLetter) {
            delivery.header.lane_id = keccak256(&delivery.header.lane_id.0);
            receipt.lane_id = delivery.header.lane_id;
            receipt.header_hash = record_header_hash(&delivery.header);
        }
        let key = if self.commits(Lie::ForgeDeadLetter) { &keys.stranger } else { &keys.provider };
        receipt.signature = sign(key, receipt);
    }
}
