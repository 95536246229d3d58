//! A signed floor is only the provider's claim that records have expired. The owner's retention must explain it.
//!
//! ```text
//! explained ──────────────────────────▶ provider/cursor-too-old, or a newcomer's gap
//! else ──▶ ask the owner again ──▶ explained: the same; else client/unexplained-gap
//! ```
//! The receipt that an anchor names shows how old the last expired record is. Range reads bring it.

use remuda_position::{PositionKey, StreamPoint};
use remuda_session::TransportError;
use remuda_wire::audit::HeldObject;
use remuda_wire::chain::Purpose;
use remuda_wire::grant::Verb;

use super::beginning::is_behind_restarts;
use super::Engine;
use crate::catch_up::Reason;
use crate::subscription::{Subscription, SubscriptionState};
use crate::{Failure, FloorRule, RangeFault};

/// A floor that waits for the owner, who may have shortened the retention or deleted records since its last answer.
#[derive(Debug)]
pub(crate) struct Doubt {
    /// The failure if the owner explains the floor.
    failure: Failure,
    /// The grant renewals to wait for.
    renewals: u8,
}

impl Engine {
    /// Takes the owner's word that only records from before this time can have expired. `None` means that it is unknown.
    pub fn handle_expiry(&mut self, expired_before_ms: Option<u64>) {
        self.keys.floors.expired_before_ms = expired_before_ms;
    }

    /// Takes the owner's word that the provider has predecessors (`spec/RANGE-READS.md`).
    /// The floors of a standard stream through `undated_floor` are from a release that kept none.
    pub const fn require_predecessors(&mut self, undated_floor: u64) {
        (self.keys.floors.has_predecessors, self.keys.floors.undated_floor) = (true, undated_floor);
    }

    /// Takes the owner's word that every floor through `accepted` is explained, and that no other may pass `retained_from`.
    pub const fn bound_floors(&mut self, accepted: Option<StreamPoint>, retained_from: Option<StreamPoint>) {
        (self.keys.floors.accepted_floor, self.keys.floors.retained_from) = (accepted, retained_from);
    }

    #[doc(hidden)]
    pub fn floor_rule(&self) -> FloorRule {
        FloorRule { ahead_ms: self.provider_ahead_ms(), ..self.keys.floors }
    }

    /// Whether only the age of its last record can explain a floor of this subscription.
    pub(super) fn dates_floors(&self, it: &Subscription) -> bool {
        self.keys.floors.has_predecessors
            && self.keys.floors.expired_before_ms.is_some_and(|limit_ms| limit_ms > 0)
            && self.is_main()
            && !it.is_internal()
            && it.spec.has_ranges()
            && self.may_read_ranges(&it.spec.scope())
    }

    /// Continues after the provider refused a subscription's cursor with `failure`.
    pub(super) fn meet_floor(&mut self, key: PositionKey, failure: Failure, now_ms: u64) -> Result<(), Failure> {
        if !self.config.renews_grant || !self.is_unexplained(&key) {
            return self.settle_floor(key, failure, now_ms);
        }
        // An answer that is already on its way may be older than the floor.
        let renewals = if self.renewal.is_asked() { 2 } else { 1 };
        let left = self.detach(key);
        if let Some(subscription) = self.subscriptions.get_mut(&key) {
            (subscription.state, subscription.doubt) = (SubscriptionState::Opening, Some(Doubt { failure, renewals }));
        }
        self.close_at_provider([left], now_ms);
        self.renew_at(now_ms, now_ms);
        Ok(())
    }

    /// The owner has answered a renewal.
    pub(super) fn settle_doubts(&mut self, now_ms: u64) {
        for doubt in self.subscriptions.values_mut().filter_map(|it| it.doubt.as_mut()) {
            doubt.renewals = doubt.renewals.saturating_sub(1);
        }
        while let Some((key, Doubt { failure, .. })) =
            self.subscriptions.pick(|it| it.doubt.take_if(|it| it.renewals == 0))
        {
            if let Err(failure) = self.settle_floor(key, failure, now_ms) {
                self.subscription_failed(key, failure, now_ms);
            }
        }
        if self.subscriptions.values().any(|it| it.doubt.is_some()) {
            self.renew_at(now_ms, now_ms);
        }
    }

    fn settle_floor(&mut self, key: PositionKey, failure: Failure, now_ms: u64) -> Result<(), Failure> {
        if self.is_unexplained(&key) {
            return Err(self.prove(&key, Failure::unexplained_gap()));
        }
        if self
            .subscriptions
            .get(&key)
            .is_some_and(|it| it.floor.is_some() && it.predecessors.is_none() && self.dates_floors(it))
        {
            return self.read_floor_again(key, now_ms);
        }
        if !self.is_main() || !self.subscriptions.get(&key).is_some_and(|it| it.is_newcomer && it.floor.is_some()) {
            return Err(failure);
        }
        self.leave(key, now_ms);
        self.accept_gap(key, now_ms);
        Ok(())
    }

    /// A session's refusal has no predecessor, so a range read must repeat it.
    fn read_floor_again(&mut self, key: PositionKey, now_ms: u64) -> Result<(), Failure> {
        if let Some(subscription) = self.subscriptions.get_mut(&key) {
            subscription.floor = None;
            (subscription.catch_up.reason, subscription.catch_up.joined) = (Reason::Position, None);
        }
        let is_reading = self.catch_up(key, Reason::Position, now_ms);
        is_reading.then_some(()).ok_or_else(|| RangeFault::Transport(TransportError::Aborted).into())
    }

    fn is_main(&self) -> bool {
        self.keys.stream().is_some_and(|stream| stream.purpose == Purpose::Main)
    }

    /// Whether the subscription's floor covers a record that is too young to have expired.
    fn is_unexplained(&self, key: &PositionKey) -> bool {
        // An internal subscription reports its gaps through its appends.
        let Some(it) = self.subscriptions.get(key).filter(|it| self.is_main() && !it.is_internal()) else {
            return false;
        };
        let Some(anchor) = it.floor.as_ref().map(|floor| &**floor.anchor()) else { return false };
        // Without REPLAY there are no range reads, and a session serves no cursor from before two restarts.
        if is_behind_restarts(it, anchor) && !self.config.grant.verbs.contains(Verb::Replay) {
            return false;
        }
        let known = match self.receipts.get(key).and_then(|receipts| receipts.last()) {
            Some(HeldObject::CheckpointReceipt(it)) => Some((StreamPoint::before_batch(it), it.committed_at_ms)),
            Some(HeldObject::AppendReceipt(it)) => Some((StreamPoint::before(it.record_id), it.committed_at_ms)),
            _ => None,
        };
        self.floor_rule().refuses(anchor, it.predecessors.as_deref(), known)
    }
}
