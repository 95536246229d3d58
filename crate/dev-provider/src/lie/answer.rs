//! Lies in answers.

use remuda_wire::preimage::keccak256;
use remuda_wire::response::ResponseBody;

use super::{Liar, Lie};
use crate::keys::DevKeys;
use remuda_broker::signer::sign;

impl Liar {
    /// Bends the answer to a request, and signs it again.
    pub fn bend_answer(&self, body: &mut ResponseBody, keys: &DevKeys) {
        match body {
            ResponseBody::Append(result) => {
                if let Some(receipt) = result.append_receipt.as_mut().filter(|_| self.commits(Lie::ForgeAppendReceipt))
                {
                    receipt.payload_hash = keccak256(&receipt.payload_hash.0);
                    receipt.signature = sign(&keys.provider, receipt);
                }
            }
            ResponseBody::CreateLane(mutation) if self.commits(Lie::ForgeLaneId) => {
                mutation.lane.lane_id = keccak256(&mutation.lane.lane_id.0);
            }
            ResponseBody::CommitKeyBatch(receipt) if self.commits(Lie::ForgeKeyReceipt) => {
                receipt.envelope_root = keccak256(&receipt.envelope_root.0);
                receipt.signature = sign(&keys.provider, receipt);
            }
            _ => {}
        }
    }
}
