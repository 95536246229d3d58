//! A range of named lanes may jump across the batches of other lanes (`spec/SUMMARY.md`).
//!
//! ```text
//! the owner's summary proves the jump ─▶ pass its spans and transitions, as a replay would
//! it does not ─────────────────────────▶ read again from the stored position, with every batch
//! ```

use alloc::boxed::Box;
use alloc::rc::Rc;

use remuda_position::{PositionKey, StreamPoint};
use remuda_verify::coverage::EmptySpan;
use remuda_verify::summary::{Part, VerifiedSummary};
use remuda_wire::record::RecordId;
use remuda_wire::verdict::{ProtocolViolation, Refusal, VerifyError};
use remuda_wire::Bytes32;

use super::Engine;
use crate::catch_up::{RangeStep, Reason, Target};
use crate::subscription::{Subscription, SubscriptionSpec};
use crate::trail::Trail;
use crate::verifier::Verifier;
use crate::work::Work;

/// Consecutive calls of an application close a subscription and open it again. A range would only cost them a round trip.
const HANDOVER_MS: u64 = 250;

impl Engine {
    /// Whether a subscription can verify jumps. An audit links every frame, so a recorded one cannot.
    pub(super) fn can_skip(&self, key: &PositionKey, it: &Subscription) -> bool {
        matches!(it.spec, SubscriptionSpec::ScopedProofs(_))
            && !it.is_internal()
            && !it.is_transient
            && self.recorder.as_ref().is_none_or(|(recorded, _)| recorded != key)
            && self.keys.authority.is_some()
    }

    /// Whether a subscription resumes by a range. A session would push every checkpoint since its position.
    pub(super) fn resumes_with_skips(&self, key: &PositionKey, it: &Subscription, now_ms: u64) -> bool {
        let has_failed = it.failure.is_some() || it.catch_up.failures > 0;
        let is_handed_over =
            self.closed_at_head.is_some_and(|(closed, at_ms)| closed == *key && now_ms.abs_diff(at_ms) < HANDOVER_MS);
        self.keys.owner.is_some() && !has_failed && !is_handed_over && self.can_skip(key, it)
    }

    /// Call it before a subscription is closed.
    pub(super) fn note_closing(&mut self, key: PositionKey, now_ms: u64) {
        let is_at_head =
            |it: &Subscription| matches!(it.catch_up.target, Target::At(head) if it.boundary.end() >= Some(head));
        if self.subscriptions.get(&key).is_some_and(is_at_head) {
            self.closed_at_head = Some((key, now_ms));
        }
    }

    pub(super) fn jump(
        &mut self,
        key: PositionKey,
        id: Bytes32,
        summary: Option<&VerifiedSummary>,
        to: StreamPoint,
        now_ms: u64,
    ) -> Result<(), Refusal> {
        let Some(Subscription { spec, verifier: Some(Verifier::Fast(verifier)), .. }) = self.subscriptions.get(&key)
        else {
            return Err(ProtocolViolation::UnexpectedFrame.into());
        };
        let scope = spec.scope();
        let summary = summary.filter(|_| verifier.waiting() == 0).ok_or(VerifyError::Summary);
        let parts = match summary.and_then(|it| it.bridge(scope.lanes().unwrap_or_default(), verifier.state(), to)) {
            Ok(parts) => parts,
            Err(error) => {
                self.read_whole(key, now_ms);
                self.fail(Some(key), Refusal::from(error).into());
                return Ok(());
            }
        };
        // An unconfirmed append needs the batch at its place, or the transition that voids it.
        let unconfirmed = self.outbox.first_provisional(|lane| scope.contains(lane));
        let unconfirmed = unconfirmed.map(|id| StreamPoint::before(RecordId::Fast(id)));
        let has_unconfirmed = |part: &Part| match part {
            Part::Batches(span) => unconfirmed.is_some_and(|at| span.range().contains(&at)),
            Part::Transition(_) => false,
        };
        if parts.iter().any(has_unconfirmed) {
            self.read_whole(key, now_ms);
            return Ok(());
        }
        for part in parts.into_iter().rev() {
            self.work.push_front(match part {
                Part::Transition(transition) => Work::Adopt(id, Rc::new(transition)),
                Part::Batches(span) => Work::Range(id, Box::new(RangeStep::Pass(span))),
            });
        }
        Ok(())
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
    fn read_whole(&mut self, key: PositionKey, now_ms: u64) {
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        subscription.catch_up.reads_whole = true;
        if subscription.catch_up.reason == Reason::None && subscription.boundary.revision().is_some() {
            subscription.catch_up.reason = Reason::Speed;
        }
        self.switch_source(key, now_ms);
    }
}
