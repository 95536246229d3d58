//! Subscriptions for a caller that stores its own state and position, such as a Yjs document.

use alloc::boxed::Box;

use remuda_position::{Anchor, Boundary, CheckpointEnd, FastPosition, PositionKey, StoredPosition};
use remuda_verify::coverage::Link;
use remuda_verify::fast::{FastState, VerifiedBatch};
use remuda_wire::context::FinalizedView;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordId;

use super::{Engine, Output};
use crate::catch_up::Reason;
use crate::subscription::{Load, Subscription, SubscriptionSpec, SubscriptionState};
use crate::{Archive, CommandId, Event, Failure, Start};

impl Engine {
    /// Subscribes to a fast stream after a checkpoint, or at its head, and stores nothing. Each verified batch is an
    /// [`Event::Followed`]. `key` is random, and [`Engine::unsubscribe`] takes it.
    pub fn follow(&mut self, key: PositionKey, spec: SubscriptionSpec, after: Option<CheckpointEnd>, now_ms: u64) {
        self.subscriptions.insert_if_new(key, transient(key, spec, after, now_ms));
        self.open_due(now_ms);
    }

    /// As [`Engine::follow`], through range reads. Without `after` it starts at the oldest retained record.
    /// It passes expired records by itself, and emits [`Event::Floor`] for them.
    pub fn replay(&mut self, key: PositionKey, spec: SubscriptionSpec, after: Option<CheckpointEnd>, now_ms: u64) {
        let mut subscription = transient(key, spec, after, now_ms);
        (subscription.start, subscription.is_newcomer) = (Start::First, true);
        subscription.catch_up.reason = Reason::Position;
        self.subscriptions.insert_if_new(key, subscription);
        self.open_due(now_ms);
    }

    /// Answers at once with an [`Event::Archive`]. An unknown `view` is read for a later call.
    pub fn archive(&mut self, id: CommandId, view: Option<FinalizedView>) {
        let is_admin_key = |key: &_| self.keys.is_admin_key(key, &self.config.grant);
        let archive = self.keys.stream().map(|stream| Archive {
            grant: self.config.grant.clone(),
            provider_key: stream.provider_signing_key,
            admin_key: Some(stream.admin_key).filter(is_admin_key),
            earlier_admin_key: view.as_ref().and_then(|view| self.keys.admin_key_at(view)).filter(is_admin_key),
            authority: self.keys.authority,
            encrypted: stream.encrypted,
            generation: self.keys.encryption_generation(),
            retention_ms: stream.config.retention_ms,
            keeps_all: self.keys.floors.expired_before_ms == Some(0) && self.keys.floors.accepted_floor.is_none(),
            read: self.keys.latest().cloned(),
        });
        if view.as_ref().is_some_and(|view| !self.keys.knows(view)) {
            self.outputs.push_back(Output::ReadChain { view });
        }
        self.tell(Event::Archive { id, outcome: archive.map(Box::new).ok_or_else(Failure::no_session) });
    }
}

/// The link of a batch that was verified from the state `before`, and that `boundary` has not passed yet.
pub(super) fn link<R>(batch: &VerifiedBatch<R>, mut before: FastState, boundary: &Boundary) -> Link {
    // A verifier that restarts at the beginning of an epoch does not know what its transition named.
    if before.last_checkpoint.is_none() {
        (before.tail, before.last_checkpoint) = (boundary.tail(), boundary.last_durable_checkpoint());
    }
    Link::new(batch, &before, boundary.passed().map(|id| StreamPoint::before(RecordId::Fast(id)).next()))
}

fn transient(key: PositionKey, spec: SubscriptionSpec, after: Option<CheckpointEnd>, now_ms: u64) -> Subscription {
    let boundary = after.map_or(Boundary::empty(key), |checkpoint| boundary_after(key, checkpoint));
    let mut subscription = Subscription::new(spec, boundary);
    subscription.is_transient = true;
    subscription.load = Load::Done;
    subscription.state = SubscriptionState::Due { attempt: 0, at_ms: now_ms };
    subscription
}

/// A boundary that no database holds.
pub(super) const fn boundary_after(key: PositionKey, checkpoint: CheckpointEnd) -> Boundary {
    let position = FastPosition {
        revision: 1,
        anchor: Anchor::Provider,
        checkpoint: Some(checkpoint),
        adopted: None,
        last_item: 0,
    };
    Boundary::stored(key, StoredPosition::Fast(position))
}
