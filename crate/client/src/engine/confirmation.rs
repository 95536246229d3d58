//! Confirming appends to lanes that the application does not subscribe to.
//!
//! Only a checkpoint proves a fast append durable, and only a subscription receives checkpoints. The engine therefore
//! opens internal subscriptions. They verify like any other, but store nothing and appear in no status.

use alloc::vec::Vec;

use remuda_position::{Boundary, PositionKey};
use remuda_session::Transport;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::grant::Verb;
use remuda_wire::{bound, Bytes32};

use super::follow::boundary_after;
use super::outbox::{follows, verifies};
use super::Engine;
use crate::event::{Connection, Event};
use crate::subscription::{Load, Subscription, SubscriptionSpec, SubscriptionState};

/// Internal subscriptions at a time. They count against the provider's limit per session.
const MAX_INTERNAL: usize = 4;
/// How long one stays open for the next append.
const LINGER_MS: u64 = 30_000;

impl Engine {
    /// Opens and closes internal subscriptions, and holds back the lanes whose checkpoint could still be missed.
    pub(super) fn confirm_appends(&mut self, now_ms: u64) {
        let is_fast = self.stream().is_some_and(|stream| stream.delivery_class == DeliveryClass::Fast);
        if !self.config.confirms_appends || !is_fast || !self.in_session {
            return;
        }
        let (mut lanes, mut unfollowed, mut resumes) = (Vec::new(), Vec::new(), false);
        for (lane, is_begun) in self.outbox.open_lanes() {
            lanes.push(lane);
            if self.needs_subscription(&lane) {
                unfollowed.push(lane);
                resumes |= is_begun;
            }
        }
        let is_full = self.subscriptions.values().filter(|it| it.confirms_appends()).count() >= MAX_INTERNAL;
        // Long-poll grants credit to one subscription per poll, so an idle one would delay a new one.
        let makes_room = !unfollowed.is_empty()
            && (is_full || self.connection == Connection::Open { transport: Transport::LongPoll });
        let mut unused = Vec::new();
        for (key, subscription) in self.subscriptions.iter_mut().filter(|(_, it)| it.confirms_appends()) {
            // A failed one expires too, so that a later append tries again.
            if subscription.state != SubscriptionState::Failed && lanes.iter().any(|lane| follows(subscription, lane)) {
                subscription.expires_at_ms = Some(now_ms.saturating_add(LINGER_MS));
            } else if subscription.expires_at_ms <= Some(now_ms) || makes_room {
                unused.push(*key);
            }
        }
        if !is_full {
            self.subscribe_internally(unfollowed, resumes, now_ms);
        }
        self.outbox.held_lanes.clear();
        for lane in lanes {
            if self.could_miss(&lane) {
                self.outbox.held_lanes.push(lane);
            }
            if !verifies(&self.subscriptions, &lane) && !self.needs_subscription(&lane) {
                for update in self.outbox.take_unconfirmed(lane) {
                    self.tell(Event::Unconfirmed(update));
                }
            }
        }
        if !unused.is_empty() {
            let ids: Vec<_> = unused.iter().map(|key| self.detach(*key)).collect();
            self.subscriptions.retain(|key, _| !unused.contains(key));
            self.close_at_provider(ids, now_ms);
            self.handle_channel(now_ms);
        }
    }

    /// An internal subscription whose cursor the provider refuses continues at the signed floor, or else at the live head.
    /// The appends that it skips fail as unverified.
    pub(super) fn resume_internal(&mut self, key: PositionKey, now_ms: u64) {
        let is_refused = |it: &Subscription| {
            it.state == SubscriptionState::Failed
                && it.failure().is_some_and(|(failure, _)| failure.code.starts_with("provider/"))
        };
        let Some(internal) = self.subscriptions.get_mut(&key).filter(|it| it.confirms_appends() && is_refused(it))
        else {
            return;
        };
        if let Some(cursor) = internal.boundary.cursor() {
            self.outbox.forget_checkpoints(cursor.broker_epoch);
        }
        if internal.floor.is_some() {
            self.accept_gap(key, now_ms);
        } else if internal.boundary.cursor().is_some() {
            (internal.boundary, internal.failure) = (Boundary::empty(key), None);
            internal.state = SubscriptionState::Due { attempt: 0, at_ms: now_ms };
        }
    }

    /// An internal subscription without a cursor opens before the appends that it is to confirm, not at the live head.
    pub(super) fn rewind_internal(&mut self, key: PositionKey) {
        let starts_at_head = |it: &Subscription| it.confirms_appends() && it.boundary.cursor().is_none();
        let Some(internal) = self.subscriptions.get_mut(&key).filter(|it| starts_at_head(it)) else { return };
        if let Some(checkpoint) = self.outbox.resume_point(|lane| follows(internal, lane)) {
            internal.boundary = boundary_after(key, checkpoint);
        }
    }

    /// Whether nothing follows the lane although the grant allows it.
    fn needs_subscription(&self, lane: &Bytes32) -> bool {
        let grant = &self.config.grant;
        let counts =
            |it: &Subscription| it.confirms_appends() || it.state != SubscriptionState::Failed && !lacks_start(it);
        grant.verbs.contains(Verb::Consume)
            && grant.lane_scope.allows(lane)
            && !self.subscriptions.values().any(|it| follows(it, lane) && counts(it))
    }

    /// Whether a record appended now could precede the start of every subscription to its lane.
    pub(super) fn could_miss(&self, lane: &Bytes32) -> bool {
        let following =
            || self.subscriptions.values().filter(|it| it.state != SubscriptionState::Failed && follows(it, lane));
        let is_covered = following().any(|it| it.state == SubscriptionState::Live || it.boundary.cursor().is_some());
        // A subscription that the provider refuses must not block appends.
        self.needs_subscription(lane) || !is_covered && following().any(|it| it.failure.is_none())
    }

    /// With `resumes`, it starts at the stored position of its lanes, because some appends were already sent.
    fn subscribe_internally(&mut self, mut lanes: Vec<Bytes32>, resumes: bool, now_ms: u64) {
        lanes.truncate(bound::MAX_PROOF_LANES_PER_SUBSCRIPTION);
        let Some(spec) = SubscriptionSpec::of_lanes(&lanes) else { return };
        let key = PositionKey(self.fresh_id());
        let mut subscription = Subscription::new(spec, Boundary::empty(key));
        subscription.expires_at_ms = Some(now_ms.saturating_add(LINGER_MS));
        subscription.load = if resumes { Load::Needed } else { Load::Done };
        subscription.state = SubscriptionState::Due { attempt: 0, at_ms: now_ms };
        self.subscriptions.insert(key, subscription);
    }
}

/// Whether a subscription could not read where it starts. Appends do not wait for it, so it may start after them,
/// or be closed before it has seen them.
fn lacks_start(it: &Subscription) -> bool {
    it.state != SubscriptionState::Live
        && it.boundary.point().is_none()
        && it.failure().is_some_and(|(failure, _)| failure.is_range_read())
}
