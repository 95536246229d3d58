//! Lanes that are created when a request first needs them, so that an append to a new lane can be queued offline.

use remuda_session::{ErrorKind, ProviderError};
use remuda_wire::preimage::lane_id;
use remuda_wire::request::{CreateLaneRequest, RequestBody};
use remuda_wire::Bytes32;

use super::Engine;
use crate::command::{Asker, PendingRequest};
use crate::failure::Failure;

impl Engine {
    /// Creates the lane of this nonce if the provider reports it missing.
    pub fn create_on_demand(&mut self, lane_nonce: Bytes32) {
        self.lane_nonces.insert(lane_id(&self.config.stream_id, &lane_nonce), lane_nonce);
    }

    /// Asks for the lane that `refused` lacked, once for a whole window of appends. Returns whether the lane is on its way.
    pub(super) fn create_missing_lane(&mut self, refused: &PendingRequest, error: &ProviderError, now_ms: u64) -> bool {
        let Some(lane) = lane_of(refused) else { return false };
        let is_missing = error.kind() == ErrorKind::LaneNotFound && !refused.has_awaited_lane;
        let Some(&lane_nonce) = self.lane_nonces.get(&lane).filter(|_| is_missing) else { return false };
        if matches!(refused.asker, Asker::Outbox(_)) {
            self.outbox.new_lanes.insert(lane);
        }
        // A request on a new WebSocket would overtake a creation that still waits on long-poll.
        let mut ahead = self.requests.iter().filter(|(handle, _)| handle.slot() == self.channel.command_slot());
        if ahead.any(|(_, request)| matches!(request.asker, Asker::Lane(asked) if asked == lane)) {
            return true;
        }
        // The metadata hash repeats the nonce, so that a migration can recreate the lane under the same name.
        let create = CreateLaneRequest { stream_id: self.config.stream_id, lane_nonce, metadata_hash: lane_nonce };
        let request = RequestBody::CreateLane(create);
        self.send_request(PendingRequest::new(Asker::Lane(lane), request), now_ms);
        true
    }

    /// The lane's creation has had no effect, or its answer was lost. The next attempt to append asks again.
    pub(super) fn lane_not_created(&mut self, lane: &Bytes32, now_ms: u64) {
        self.outbox.new_lanes.release(lane);
        self.pause_outbox(now_ms);
    }

    /// At `maxLanes`, the appends that wait for the lane fail with that cause. After any other lasting refusal, they
    /// fail with `provider/lane-not-found`.
    pub(super) fn lane_refused(&mut self, lane: &Bytes32, error: &ProviderError, now_ms: u64) {
        let kind = error.kind();
        if self.refused_grant(error, now_ms) || kind.invalidates_session() {
            return self.lane_not_created(lane, now_ms);
        }
        let is_limit = matches!(kind, ErrorKind::RateLimited | ErrorKind::LaneLimitExceeded);
        self.lane_limit = is_limit.then(|| error.clone());
        if kind == ErrorKind::LaneLimitExceeded {
            self.outbox.new_lanes.release(lane);
            self.outbox.fail_lane(lane, &Failure::from(error));
        } else if kind.may_pass() {
            let is_reported = self.outbox.new_lanes.wake_at().is_some();
            self.outbox.new_lanes.postpone(*lane, now_ms);
            if is_reported {
                return;
            }
        } else {
            self.outbox.new_lanes.release(lane);
            self.lane_nonces.remove(lane);
        }
        self.fail(None, Failure::from(error));
    }

    /// A request that lacks its lane because of a limit on lanes fails with that cause.
    pub(super) fn refusal_of(&self, refused: &PendingRequest, error: &ProviderError) -> Failure {
        let awaits_lane = error.kind() == ErrorKind::LaneNotFound
            && lane_of(refused).is_some_and(|lane| self.lane_nonces.contains_key(&lane));
        Failure::from(self.lane_limit.as_ref().filter(|_| awaits_lane).unwrap_or(error))
    }
}

/// The lane that a request creates if it is missing.
const fn lane_of(request: &PendingRequest) -> Option<Bytes32> {
    match &request.request {
        RequestBody::Append(append) => Some(append.lane_id),
        RequestBody::CreateGroup(group) => Some(group.config.lane_id),
        _ => None,
    }
}
