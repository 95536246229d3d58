//! A signed floor is only the provider's claim that records have expired. The owner's retention must explain it.
//!
//! ```text
//! explained ──────────────────────────▶ provider/cursor-too-old, or a newcomer's gap
//! else ──▶ ask the owner again ──▶ explained: the same; else client/unexplained-gap
//! ```
//! The receipt that an anchor names shows how old the last expired record is. Range reads bring it.

use alloc::vec::Vec;

use remuda_position::{PositionKey, StreamPoint};
use remuda_session::TransportError;
use remuda_verify::signature::verify_signature;
use remuda_wire::audit::HeldObject;
use remuda_wire::bound::MAX_CLOCK_SKEW_MS;
use remuda_wire::chain::Purpose;
use remuda_wire::grant::Verb;
use remuda_wire::range::{RangeEntry, RangePage};
use remuda_wire::retention::StandardRetentionAnchor;
use remuda_wire::Signed;

use super::beginning::is_behind_restarts;
use super::Engine;
use crate::catch_up::Reason;
use crate::subscription::{Subscription, SubscriptionState};
use crate::{Failure, RangeFault};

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
        self.keys.expired_before_ms = expired_before_ms;
    }

    /// Takes the owner's word that the provider has predecessors (`spec/RANGE-READS.md`).
    /// The floors of a standard stream through `undated_floor` are from a release that kept none.
    pub const fn require_predecessors(&mut self, undated_floor: u64) {
        (self.keys.has_predecessors, self.keys.undated_floor) = (true, undated_floor);
    }

    /// The predecessors of a page. A floor stands for its receipt only if it is signed, and from before the upgrade.
    pub(super) fn predecessors_of(&self, page: &RangePage) -> Vec<HeldObject> {
        let is_undated = |floor: &StandardRetentionAnchor| {
            let key = self.keys.stream().map(|stream| stream.provider_signing_key.0);
            (1..=self.keys.undated_floor).contains(&floor.first_retained_sequence)
                && floor.stream_id == self.config.stream_id
                && key.is_some_and(|key| verify_signature(&key, &floor.digest().0, &floor.signature).is_ok())
        };
        let objects = page.entries.iter().filter_map(|entry| match entry {
            RangeEntry::Predecessor(HeldObject::StandardRetentionAnchor(floor)) if !is_undated(floor) => None,
            RangeEntry::Predecessor(object) => Some(*object),
            _ => None,
        });
        objects.collect()
    }

    /// Whether only the age of its last record can explain a floor of this subscription.
    pub(super) fn dates_floors(&self, it: &Subscription) -> bool {
        self.keys.has_predecessors
            && self.keys.expired_before_ms.is_some_and(|limit_ms| limit_ms > 0)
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
            self.subscriptions.iter_mut().find_map(|(key, it)| Some((*key, it.doubt.take_if(|it| it.renewals == 0)?)))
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
        let Some(limit_ms) = self.keys.expired_before_ms else { return false };
        // An internal subscription reports its gaps through its appends.
        let Some(it) = self.subscriptions.get(key).filter(|it| self.is_main() && !it.is_internal()) else {
            return false;
        };
        let Some(anchor) = it.floor.as_ref().map(|floor| &**floor.anchor()) else { return false };
        let floor = match anchor {
            // Without REPLAY there are no range reads, and a session serves no cursor from before two restarts.
            _ if is_behind_restarts(it, anchor) && !self.config.grant.verbs.contains(Verb::Replay) => return false,
            HeldObject::FastRetentionAnchor(it) => (it.broker_epoch, it.first_retained_sequence),
            HeldObject::StandardRetentionAnchor(it) => (0, it.first_retained_sequence),
            _ => return false,
        };
        let (at, committed_ms) = match self.receipts.get(key).and_then(|receipts| receipts.last()) {
            Some(HeldObject::CheckpointReceipt(it)) => (StreamPoint::before_batch(it), it.committed_at_ms),
            Some(HeldObject::AppendReceipt(it)) => (StreamPoint::before(it.record_id), it.committed_at_ms),
            _ => (StreamPoint::START, 0),
        };
        let is_young = |at_ms: u64| at_ms.min(self.clock.our_ms(at_ms)).saturating_sub(MAX_CLOCK_SKEW_MS) >= limit_ms;
        limit_ms == 0
            || it.predecessors.as_deref().is_some_and(|it| date(anchor, it).is_none_or(is_young))
            || (at.broker_epoch, at.next_sequence) < floor && is_young(committed_ms)
    }
}

/// When the last record behind a floor was committed. `None` unless the anchor names the last predecessor by its digest.
/// It is zero for a floor that stands for its own receipt, because the owner has accepted that floor.
pub(super) fn date(anchor: &HeldObject, predecessors: &[HeldObject]) -> Option<u64> {
    let (is_named, at_ms) = match (anchor, predecessors.last()) {
        (HeldObject::FastRetentionAnchor(anchor), Some(HeldObject::CheckpointReceipt(it))) => {
            let floor = (anchor.broker_epoch, anchor.first_retained_sequence.checked_sub(1));
            (
                anchor.previous_checkpoint == it.digest() && floor == (it.broker_epoch, Some(it.last_sequence)),
                it.committed_at_ms,
            )
        }
        (HeldObject::StandardRetentionAnchor(anchor), Some(HeldObject::AppendReceipt(it))) => {
            let named = anchor.previous_lane_receipt.unwrap_or(anchor.previous_global_receipt);
            let last = anchor.first_retained_sequence.checked_sub(1);
            (named == it.digest() && last == Some(it.record_id.sequence()), it.committed_at_ms)
        }
        (_, last) => (last == Some(anchor) && matches!(anchor, HeldObject::StandardRetentionAnchor(_)), 0),
    };
    is_named.then_some(at_ms)
}
