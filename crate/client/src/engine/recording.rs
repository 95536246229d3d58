//! A recording of one subscription (`RESOLUTIONS.md` §8): what it asked, and every frame as it was judged.
//!
//! An audit applies a transition to every open fast subscription, while a client's are at different places and each is sent
//! its own copy: so a file is of one of them, and has each frame where this one judged it. Opened again in a later session it
//! keeps its id, by which an audit knows that the earlier opening is over.

use remuda_position::PositionKey;
use remuda_wire::audit::HeldObject;
use remuda_wire::claim::{HeadClaim, MAX_HEADER_LANES};
use remuda_wire::frame::ServerMessage;
use remuda_wire::range::{RangeQuery, RangeStart};
use remuda_wire::response::ResponseBody;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::{Bytes32, VersionOne};

use super::{Engine, Output};
use crate::event::Event;
use crate::recorder::Recorder;
use crate::subscription::{Load, SubscriptionState};
use crate::verifier::Verifier;
use crate::work::Work;
use crate::{CommandId, Failure, RangeAsker};

impl Engine {
    /// Begins a recording of at most `max_bytes` of what a subscription is sent. The one that is under way ends, told by
    /// [`Event::Recorded`] also where there is none: failures that are told later are of what is recorded. The subscription
    /// starts again at its durable boundary, also one that is being opened or has failed, and every key is read again, so
    /// that the file has all that a verdict needs.
    pub fn start_recording(&mut self, key: PositionKey, max_bytes: usize, now_ms: u64) {
        self.stop_recording();
        let mut recorder = Recorder::new(max_bytes);
        if let Some(latest) = self.keys.latest() {
            recorder.chain_read(latest.clone());
        }
        self.keys.forget_views();
        self.leave(key, now_ms);
        self.recorder = Some((key, recorder));
        // One whose position is being read opens behind it.
        if let Some(subscription) = self.subscriptions.get_mut(&key).filter(|it| it.load != Load::Asked) {
            let attempt = subscription.attempts;
            subscription.state = SubscriptionState::Due { attempt, at_ms: now_ms };
            self.tell(Event::StatusChanged);
        }
        self.open_due(now_ms);
        self.handle_channel(now_ms);
    }

    /// Whether a recording is under way. It keeps the claim of each page, which only a request for one page has.
    pub const fn is_recording(&self) -> bool {
        self.recorder.is_some()
    }

    /// Ends the recording: told by [`Event::Recorded`], with `None` when there is none.
    pub fn stop_recording(&mut self) {
        let recorder = self.recorder.take();
        let recording = recorder.map(|(_, recorder)| recorder.finish(&self.config.context, self.config.stream_id));
        self.tell(Event::Recorded(recording));
    }

    /// Takes the receipts that a subscription's position ends with. They only complete the evidence of a broken link.
    pub fn note_receipts(&mut self, key: PositionKey, receipts: &[HeldObject]) {
        if let Some(subscription) = self.subscriptions.get_mut(&key) {
            subscription.trail.note(receipts);
        }
    }

    /// The audit file that shows a failure of a subscription, until that one fails verification again.
    pub fn evidence(&self, key: Option<PositionKey>, failure: &Failure) -> Option<&[u8]> {
        // An internal subscription fails without a key, and a group passes its failure on to its dead letters.
        let own = key.and_then(|key| self.subscriptions.get(&key));
        let mut findings = own.into_iter().chain(self.subscriptions.values()).filter_map(|it| it.finding.as_ref());
        findings.find(|it| it.failure.code == failure.code)?.evidence.as_deref()
    }

    /// Keeps the evidence for a failure of the subscription's last frame, and returns that failure.
    pub(super) fn prove(&mut self, key: &PositionKey, failure: Failure) -> Failure {
        let Some(subscription) = self.subscriptions.get_mut(key) else { return failure };
        let request = subscription.request(self.config.stream_id, Bytes32::ZERO);
        let (context, keys) = (&self.config.context, &self.keys);
        let finding = subscription.trail.prove(failure.clone(), context, request, &|view| keys.read_at(view).cloned());
        subscription.finding = Some(finding);
        failure
    }

    /// The recording of this subscription.
    pub(super) fn recorder_of(&mut self, key: &PositionKey) -> Option<&mut Recorder> {
        self.recorder.as_mut().filter(|(recorded, _)| recorded == key).map(|(_, recorder)| recorder)
    }

    /// What is about to be judged.
    pub(super) fn record_work(&mut self, key: &PositionKey, work: &Work) {
        let verifier = self.subscriptions.get(key).and_then(|it| it.verifier.as_ref());
        let starts_at_head = matches!(verifier, Some(Verifier::Fast(fast)) if fast.state().broker_epoch.is_none());
        let Some(recorder) = self.recorder_of(key) else { return };
        if let (Work::Adopt(_, transition), true) = (work, starts_at_head) {
            // It may have been sent for another subscription, so an audit must not link the next checkpoint to it.
            return recorder.held((**transition).into());
        }
        if let Work::TooOld(subscription_id, too_old) = work {
            recorder.cursor_too_old(*subscription_id, &too_old.anchor);
        }
        recorder.frame(match work {
            Work::Delivery(delivery) => ServerMessage::Delivery((**delivery).clone()),
            Work::Checkpoint(checkpoint) => ServerMessage::Checkpoint((**checkpoint).clone()),
            Work::Adopt(_, transition) => ServerMessage::BrokerEpochTransition((**transition).clone()),
            Work::Group(_, update) => update.message(),
            // Not reached yet, or no frame.
            Work::Transition(..)
            | Work::Ended(..)
            | Work::Range(..)
            | Work::Refused(..)
            | Work::TooOld(..)
            | Work::Begin(..)
            | Work::Answer(..) => return,
        });
    }

    /// Takes a signed claim from any answer. A recording keeps it if it is about the stream or one of the recorded lanes.
    pub fn handle_claim(&mut self, claim: HeadClaim) {
        if claim.stream_id == self.config.stream_id {
            self.hear_of(claim.head);
        }
        let Some(scope) = self.recorded_scope() else { return };
        let is_relevant = claim.lanes.is_empty() || claim.lanes.iter().any(|lane| scope.contains(&lane.lane_id));
        if let Some((_, recorder)) = self.recorder.as_mut().filter(|_| is_relevant) {
            recorder.claim(claim);
        }
    }

    /// The receipts of a standard stream link each lane only to itself. A recording of several lanes therefore asks where
    /// they end, so that a withheld lane leaves a trace.
    pub(super) fn ask_for_claims(&mut self, key: &PositionKey, now_ms: u64) {
        if !self.recorder_of(key).is_some_and(|recorder| recorder.is_claim_due(now_ms)) {
            return;
        }
        let standard = self.subscriptions.get(key).filter(|it| !it.spec.is_fast());
        let Some(scope) = standard.map(|it| it.spec.scope()).filter(|scope| self.has_ranges(scope)) else { return };
        for lanes in scope.lanes().filter(|lanes| lanes.len() > 1).unwrap_or_default().chunks(MAX_HEADER_LANES) {
            let Ok(Some(lanes)) = LaneSet::new(lanes.to_vec()) else { continue };
            let (scope, start) = (LaneScope::Set(lanes), RangeStart::Last(0));
            let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes: 0 };
            self.request_range(RangeAsker::Recording, query, now_ms);
        }
    }

    /// Notes a page that the application reads, if it is of the recorded lanes.
    pub(super) fn expect_page(&mut self, id: CommandId, scope: &LaneScope) {
        let is_recorded = self.recorded_scope().as_ref() == Some(scope);
        if let Some((_, recorder)) = self.recorder.as_mut().filter(|_| is_recorded) {
            recorder.expect_page(id);
        }
    }

    /// The answer to a read of the application. `None` if it failed.
    pub(super) fn record_page(&mut self, id: CommandId, page: Option<&[u8]>) {
        if let Some((_, recorder)) = &mut self.recorder {
            recorder.page(id, page);
        }
    }

    fn recorded_scope(&self) -> Option<LaneScope> {
        Some(self.subscriptions.get(&self.recorder.as_ref()?.0)?.spec.scope())
    }

    /// Emits verified objects, so that an application can compare them with another client's.
    pub(super) fn emit_signed(&mut self, objects: impl IntoIterator<Item = impl Into<HeldObject>>) {
        let Some(provider_key) = self.keys.stream().map(|stream| stream.provider_signing_key.0) else { return };
        let objects = objects.into_iter().map(Into::into);
        match self.outputs.back_mut() {
            // The batches of a page share one event.
            Some(Output::Event(Event::Signed { provider_key: key, objects: earlier })) if *key == provider_key => {
                earlier.extend(objects);
            }
            _ => self.tell(Event::Signed { provider_key, objects: objects.collect() }),
        }
    }

    /// The receipt in an answer.
    pub(super) fn record_answer(&mut self, answer: &ResponseBody) {
        let Some((_, recorder)) = &mut self.recorder else { return };
        match answer {
            ResponseBody::Append(result) => {
                result
                    .append_receipt
                    .iter()
                    .for_each(|receipt| recorder.held(HeldObject::AppendReceipt(receipt.clone())));
            }
            ResponseBody::CreateLane(lane) | ResponseBody::CloseLane(lane) => {
                recorder.held(HeldObject::AppendReceipt(lane.receipt.clone()));
            }
            ResponseBody::CommitKeyBatch(receipt) => recorder.held(HeldObject::KeyBatchReceipt(receipt.clone())),
            _ => {}
        }
    }
}
