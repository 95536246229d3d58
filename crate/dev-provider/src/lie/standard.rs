//! Lies about append receipts and floors of a standard stream.

use remuda_wire::delivery::RecordDelivery;
use remuda_wire::preimage::keccak256;
use remuda_wire::retention::StandardRetentionAnchor;

use super::{Liar, Lie};
use crate::keys::DevKeys;
use remuda_broker::env::Env;
use remuda_broker::signer::sign;

impl Liar {
    /// Bends the receipt of a replayed record, and signs it again.
    pub fn bend_replay(&self, delivery: &mut RecordDelivery, keys: &DevKeys) {
        let Some(receipt) = &mut delivery.append_receipt else { return };
        if self.commits(Lie::BreakGlobalChain) {
            receipt.previous_global_receipt = keccak256(&receipt.previous_global_receipt.0);
        }
        if self.commits(Lie::BreakLaneChain) {
            receipt.previous_lane_receipt = keccak256(&receipt.previous_lane_receipt.0);
        }
        let key = if self.commits(Lie::ForgeReceiptKey) { &keys.stranger } else { &keys.provider };
        receipt.signature = sign(key, receipt);
    }

    /// Bends the anchor of a refusal, and signs it again.
    pub fn bend_anchor(&self, anchor: &mut StandardRetentionAnchor, env: &Env) {
        if self.commits(Lie::WrongAnchor) {
            anchor.lane_id = Some(keccak256(b"another lane"));
            anchor.previous_lane_receipt = Some(keccak256(b"its last receipt"));
        }
        if self.tells(Lie::RegressFloor) {
            let told = self.state().floors.get(&anchor.stream_id).copied();
            self.state().floors.entry(anchor.stream_id).or_insert(anchor.first_retained_sequence);
            if let Some(told) = told.filter(|_| self.commits(Lie::RegressFloor)) {
                anchor.first_retained_sequence = told.saturating_sub(1);
                (anchor.served_at, anchor.committed_at_ms) = (env.chain.view(), env.now_ms());
            }
        }
        anchor.signature = env.sign(anchor);
    }
}
