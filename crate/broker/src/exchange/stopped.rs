//! A stream whose storage has lost confirmed commits. Anything new that it signs would contradict a lost receipt.

use remuda_wire::request::RequestBody;

use super::Exchange;
use crate::grant::AdmittedGrant;
use crate::refusal::{Code, Refusal};

impl Exchange {
    /// Admits reads, and the one write of the owner's recovery. That revokes all grants, and then creates a lane without a name,
    /// whose receipt marks the end of the records to copy.
    pub(super) fn check_stopped(&self, body: &RequestBody, caller: &AdmittedGrant) -> Result<(), Refusal> {
        let Some(generation) = self.stopped_at else { return Ok(()) };
        let is_recovering = caller.grant.authorization_generation > generation && caller.may_close_lanes();
        match body {
            RequestBody::OpenSubscription(_)
            | RequestBody::CloseSubscription(_)
            | RequestBody::Credit(_)
            | RequestBody::ListLanes(_) => Ok(()),
            RequestBody::CreateLane(lane) if is_recovering && lane.metadata_hash != lane.lane_nonce => Ok(()),
            // Clients keep an append that is refused so, and take it to the successor stream.
            _ => Err(Refusal::new(
                Code::Backpressure,
                "the provider's storage has lost records of this stream; its owner must run `remuda stream recover`",
            )),
        }
    }
}
