//! A range of named lanes may have a signed claim in place of the batches of other lanes (`spec/RANGE-READS.md`).
//!
//! ```text
//! the latest records, or the application accepts claims ─▶ continue; the records are `claimed`
//! else ─▶ the outline proves the stretch ────────────────▶ pass its spans and transitions, as a replay would
//!      └▶ it does not ───────────────────────────────────▶ read the stretch again, with every batch
//! ```

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use remuda_position::{DeliveredRecord, PositionKey, StreamPoint};
use remuda_verify::authentic::Authority;
use remuda_verify::coverage::{denies, EmptySpan, OutlineWalk, Part, Point, Unproven};
use remuda_verify::fast::{FastState, VerifiedBatch};
use remuda_wire::claim::HeadClaim;
use remuda_wire::preimage::checkpoint_genesis;
use remuda_wire::record::RecordId;
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::{Contradiction, ProtocolViolation, Refusal};
use remuda_wire::Bytes32;

use super::Engine;
use crate::catch_up::{RangeStep, Reason, Target};
use crate::recorder::Recorder;
use crate::skips::{OutlineRequest, Parked};
use crate::subscription::{Subscription, SubscriptionSpec};
use crate::trail::{Frame, Trail, MAX_FILE_BYTES};
use crate::verifier::Verifier;
use crate::work::Work;
use crate::{CommandId, Failure, Finding};

/// One walk reaches this many batches of the subscription, so that a long lane shows its first records early.
const WALKED_BATCHES: usize = 256;
/// Consecutive calls of an application close a subscription and open it again. A range would only cost them a round trip.
const HANDOVER_MS: u64 = 250;

impl Engine {
    /// Lets subscriptions prove skipped batches by the outline. The driver must then serve [`Engine::poll_outline`].
    pub const fn enable_outline(&mut self) {
        self.has_outline = true;
    }

    /// The next stretch of the outline to read. Call it after draining [`Engine::poll_output`].
    pub fn poll_outline(&mut self) -> Option<OutlineRequest> {
        self.outline_requests.pop()
    }

    /// Takes a request back. The subscription reads every batch of a stretch that the walk has not proven.
    pub fn handle_outline(&mut self, request: OutlineRequest, now_ms: u64) {
        let key = self.routes.get(&request.subscription_id).filter(|_| request.is_wanted());
        let Some(subscription) = key.and_then(|key| self.subscriptions.get_mut(key)) else { return };
        let Some(parked) = subscription.skips.parked.take() else { return };
        subscription.skips.outline = Some(request.walk);
        parked.work.into_iter().rev().for_each(|work| self.work.push_front(work));
        self.handle_channel(now_ms);
        self.open_due(now_ms);
    }

    /// Whether a subscription can use skips from any start. An audit links every frame, so a recorded one cannot.
    pub(super) fn can_skip(&self, key: &PositionKey, it: &Subscription) -> bool {
        matches!(it.spec, SubscriptionSpec::ScopedProofs(_))
            && !it.is_internal()
            && !it.is_transient
            && self.recorder.as_ref().is_none_or(|(recorded, _)| recorded != key)
            && (it.skips.accepts_claims || self.can_read_outline())
    }

    /// Whether a subscription resumes by a range. A session would push every checkpoint since its position.
    pub(super) fn resumes_with_skips(&self, key: &PositionKey, it: &Subscription, now_ms: u64) -> bool {
        let expects_ranges = self.keys.owner.is_some() || it.skips.accepts_claims;
        let has_failed = it.failure.is_some() || it.catch_up.failures > 0;
        let is_handed_over =
            self.closed_at_head.is_some_and(|(closed, at_ms)| closed == *key && now_ms.abs_diff(at_ms) < HANDOVER_MS);
        expects_ranges && !has_failed && !is_handed_over && self.can_skip(key, it)
    }

    /// Call it before a subscription is closed.
    pub(super) fn note_closing(&mut self, key: PositionKey, now_ms: u64) {
        let is_at_head =
            |it: &Subscription| matches!(it.catch_up.target, Target::At(head) if it.boundary.end() >= Some(head));
        if self.subscriptions.get(&key).is_some_and(is_at_head) {
            self.closed_at_head = Some((key, now_ms));
        }
    }

    fn can_read_outline(&self) -> bool {
        self.has_outline && self.config.grant.lane_scope == LaneScope::Any
    }

    pub(super) fn apply_skip(
        &mut self,
        key: PositionKey,
        id: Bytes32,
        claim: HeadClaim,
        now_ms: u64,
    ) -> Result<(), Failure> {
        let can_read_outline = self.can_read_outline();
        let Some(Subscription { spec, skips, trail, verifier: Some(Verifier::Fast(verifier)), .. }) =
            self.subscriptions.get_mut(&key)
        else {
            return Err(Refusal::from(ProtocolViolation::UnexpectedFrame).into());
        };
        let scope = spec.scope();
        // An unconfirmed append needs the batch at its place, or the transition that voids it.
        let unconfirmed = self.outbox.first_provisional(|lane| scope.contains(lane));
        let unconfirmed = unconfirmed.map(|id| StreamPoint::before(RecordId::Fast(id))).filter(|at| *at < claim.head);
        if skips.is_announced || skips.accepts_claims && skips.is_linked && unconfirmed.is_none() {
            if let Err(refusal) = verifier.handle_skip(claim.clone(), &self.keys) {
                trail.push(Frame::Skip(claim));
                return Err(self.prove(&key, refusal.into()));
            }
            *trail = Trail::default();
            return Ok(());
        }
        let state = *verifier.state();
        let bridge = match &skips.outline {
            _ if !can_read_outline || verifier.waiting() > 0 => Err(Unproven::Unknown),
            Some(walk) if walk.through() >= claim.head => walk.bridge(&state, claim.head),
            _ => {
                self.request_outline(key, id, &state, claim);
                return Ok(());
            }
        };
        let has_unconfirmed = |part: &Part<EmptySpan>| match part {
            Part::Batches(span) => unconfirmed.is_some_and(|at| span.range().contains(&at)),
            Part::Transition(_) => false,
        };
        match bridge {
            Ok(parts) if !parts.iter().any(has_unconfirmed) => {
                for part in parts.into_iter().rev() {
                    self.work.push_front(match part {
                        Part::Transition(transition) => Work::Adopt(id, Rc::new(transition)),
                        Part::Batches(span) => Work::Range(id, Box::new(RangeStep::Pass(span))),
                    });
                }
            }
            Err(Unproven::Listed) => self.read_whole(key, Some(claim), now_ms),
            _ => self.read_whole(key, None, now_ms),
        }
        Ok(())
    }

    /// Parks the subscription at a skip. The walk also covers the skips before its next queued batches.
    fn request_outline(&mut self, key: PositionKey, id: Bytes32, state: &FastState, claim: HeadClaim) {
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        let checkpoints = self.work.iter().filter_map(|work| match work {
            Work::Checkpoint(frame) if frame.subscription_id == id => Some(Point::after(&frame.receipt)),
            _ => None,
        });
        let points: Vec<_> = checkpoints.take(WALKED_BATCHES).collect();
        let through = points.iter().fold(claim.head, |through, point| through.max(point.position));
        let genesis = checkpoint_genesis(&self.config.context, &self.config.stream_id);
        let after = Point {
            position: state.position().unwrap_or(through),
            digest: Point::digest_of(state.last_checkpoint.unwrap_or(genesis), genesis),
        };
        let walk = OutlineWalk::new(subscription.spec.scope().lanes().unwrap_or_default(), after, through, &points);
        let work = alloc::vec![Work::Range(id, Box::new(RangeStep::Skip(claim)))];
        let parked = subscription.skips.parked.insert(Parked { work, waiter: Rc::new(()) });
        self.outline_requests.push(OutlineRequest { walk, subscription_id: id, waiter: Rc::downgrade(&parked.waiter) });
    }

    /// Moves past batches without a record of the scope. The position is written with the next commit.
    pub(super) fn pass_span(&mut self, key: PositionKey, span: EmptySpan) -> Result<(), Refusal> {
        let admission = self.plan(key, span)?;
        let subscription = self.subscriptions.get_mut(&key).ok_or(ProtocolViolation::UnexpectedFrame)?;
        let Some(Verifier::Fast(verifier)) = &mut subscription.verifier else {
            return Err(ProtocolViolation::UnexpectedFrame.into());
        };
        verifier.handle_span(&span)?;
        subscription.trail = Trail::default();
        if let Some(admission) = admission {
            // No other subscription is about to pass this span, so it need not wait for them.
            subscription.passed = Some(subscription.join_passed(admission, None, 0));
        }
        Ok(())
    }

    /// Reads again from the stored position. The batches bring any skipped record, or the evidence that it is withheld.
    fn read_whole(&mut self, key: PositionKey, disputed: Option<HeadClaim>, now_ms: u64) {
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        let authority =
            Authority { context: &self.config.context, stream_id: &self.config.stream_id, keys: &self.keys };
        subscription.skips.disputed = disputed.filter(|claim| authority.authenticate(claim.clone()).is_ok());
        subscription.skips.refuse();
        if subscription.catch_up.reason == Reason::None && subscription.boundary.revision().is_some() {
            subscription.catch_up.reason = Reason::Speed;
        }
        self.switch_source(key, now_ms);
    }

    /// Reports the disputed claim if this batch disproves it. The subscription has the records now, so it continues.
    /// `proof` is a range page with the batch's lane proofs.
    pub(super) fn judge_dispute(&mut self, key: PositionKey, batch: &VerifiedBatch<DeliveredRecord>, proof: &[u8]) {
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        let end = Point::after(batch.receipt()).position;
        let mut lanes = batch.records().iter().map(|record| record.delivery().header.lane_id);
        let is_false = |claim: &mut HeadClaim| lanes.any(|lane| denies(claim, lane, end));
        let Some(claim) = subscription.skips.disputed.take_if(is_false) else { return };
        let mut recorder = Recorder::new(MAX_FILE_BYTES);
        self.keys.latest().into_iter().for_each(|read| recorder.chain_read(read.clone()));
        recorder.claim(claim);
        recorder.expect_page(CommandId(0));
        recorder.page(CommandId(0), Some(proof));
        let evidence = Some(recorder.finish(&self.config.context, self.config.stream_id).file);
        let failure = Failure::from(Refusal::from(Contradiction::FalseClaim));
        subscription.finding = Some(Finding { failure: failure.clone(), evidence });
        self.fail(Some(key), failure);
    }
}
