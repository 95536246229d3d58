//! Server frames: to the subscription that they name, or to all whom they concern.

use alloc::vec::Vec;

use remuda_wire::checkpoint::CheckpointFrame;
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::error_frame::CbqsError;
use remuda_wire::frame::ServerMessage;
use remuda_wire::request::{OpenSubscriptionRequest, SubscriptionSource};
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::verdict::{ProtocolViolation, Refusal, VerifyError};
use remuda_wire::Bytes32;

use super::groups::Followed;
use super::judge::Judge;
use super::provenance::Provenance;
use super::report::Finding;
use super::subscription::{LaneRecord, Verifier};
use crate::authors::{date_in, Envelope};
use crate::coverage::Link;
use crate::fast::FastSubscription;
use crate::group::{admit_dead_letter, Applied, GroupChain, GroupSubscriptionConfig};
use crate::record_shape::{check_record, StreamShape};
use crate::retention::{check_refusal, decode_anchor, CURSOR_TOO_OLD};
use crate::standard::StandardReplay;

impl Judge {
    /// Judges a decoded server frame.
    #[inline(never)]
    pub fn frame(&mut self, item: usize, message: &ServerMessage) {
        match message {
            ServerMessage::SessionChallenge(challenge) => {
                self.session(item, &challenge.context, &challenge.stream_id, &challenge.served_at);
            }
            ServerMessage::SessionOpened(opened) => {
                self.session(item, &opened.context, &opened.stream_id, &opened.served_at);
            }
            ServerMessage::Response(response) => self.response(item, &response.body),
            ServerMessage::Delivery(delivery) => self.delivery(item, delivery),
            ServerMessage::Checkpoint(frame) => self.checkpoint(item, frame),
            ServerMessage::BrokerEpochTransition(transition) => self.transition(item, transition),
            ServerMessage::Error(error) => self.error(item, error),
            ServerMessage::DeliveryState(update) => self.delivery_state(item, update),
            ServerMessage::GroupState(update) => self.group_state(item, update),
        }
    }

    #[inline(never)]
    fn session(&mut self, item: usize, context: &SigningContext, stream_id: &Bytes32, served_at: &FinalizedView) {
        if *context != self.provenance.context {
            self.find(item, VerifyError::ContextMismatch);
        } else if *stream_id != self.provenance.stream_id {
            self.find(item, VerifyError::StreamMismatch);
        } else if served_at.chain_instance_id != context.chain_instance_id {
            self.find(item, VerifyError::ServedAtMismatch);
        }
    }

    #[inline(never)]
    fn delivery(&mut self, item: usize, delivery: &RecordDelivery) {
        self.records += 1;
        let Some(at) = self.by_id.get(&delivery.subscription_id).copied() else {
            return self.find(item, ProtocolViolation::UnknownSubscription);
        };
        let shape = self.shape();
        // Encryption hides a signature, but not the date that a signer puts in the message id.
        let may_hide_one = shape.encrypted && date_in(&delivery.header.client_message_id).is_some();
        self.provenance.details.may_have_authors |= may_hide_one || Envelope::parse(&delivery.payload).is_some();
        let Self { subscriptions, provenance, groups, .. } = self;
        let Some(subscription) = subscriptions.get_mut(at) else { return };
        subscription.delivered += 1;
        let judged = match &mut subscription.verifier {
            None => return,
            // Verified only under its checkpoint.
            Some(Verifier::Fast(fast)) => {
                let record = (delivery.header.lane_id, delivery.record_id.sequence());
                fast.handle_delivery(delivery, record).map(|()| 0).map_err(Failure::Subscription)
            }
            Some(Verifier::Replay(replay)) => {
                replay_delivery(item, at, &subscription.request, delivery, replay, provenance)
                    .map(|()| 1)
                    .map_err(Failure::Subscription)
            }
            Some(Verifier::Group { config, place }) => match groups.find(place) {
                Followed::Chain(chain) => leased_delivery(item, delivery, config, chain, provenance).map(|_| 1),
                Followed::Unknown | Followed::Ended => return,
            },
            Some(Verifier::DeadLetters { place }) => {
                dead_letter(item, delivery, &place.0, shape, provenance).map(|()| 1).map_err(Failure::Subscription)
            }
        };
        match judged {
            Ok(verified) => subscription.verified += verified,
            Err(Failure::Subscription(refusal)) => {
                self.find(item, refusal);
                self.end(at);
            }
            Err(Failure::Group(refusal)) => {
                let place = subscription.group();
                self.find(item, refusal);
                place.iter().for_each(|place| self.end_group(place));
            }
        }
    }

    #[inline(never)]
    fn checkpoint(&mut self, item: usize, frame: &CheckpointFrame) {
        let Some(at) = self.by_id.get(&frame.subscription_id).copied() else {
            return self.find(item, ProtocolViolation::UnknownSubscription);
        };
        let Self { subscriptions, provenance, .. } = self;
        let Some(subscription) = subscriptions.get_mut(at) else { return };
        let judged = match &mut subscription.verifier {
            None => return,
            Some(Verifier::Fast(fast)) => close_batch(item, at, frame, fast, provenance),
            Some(Verifier::Replay(_) | Verifier::Group { .. } | Verifier::DeadLetters { .. }) => {
                Err(ProtocolViolation::UnexpectedCheckpoint.into())
            }
        };
        match judged {
            Ok(records) => subscription.verified += records,
            Err(refusal) => {
                self.find(item, refusal);
                self.end(at);
            }
        }
    }

    /// A transition names no subscription: it is authenticated once, and every open fast one adopts it or fails.
    #[inline(never)]
    fn transition(&mut self, item: usize, transition: &BrokerEpochTransition) {
        let open = self.open();
        let Self { subscriptions, provenance, .. } = self;
        let mut authentic = None;
        let mut first_failure = None;
        let mut failed = Vec::new();
        let mut listeners = 0;
        for at in open {
            let verifier = subscriptions.get_mut(at).and_then(|subscription| subscription.verifier.as_mut());
            let Some(Verifier::Fast(fast)) = verifier else { continue };
            listeners += 1;
            let adopted = fast.admit_transition().map_err(Refusal::from).and_then(|()| {
                let object = authentic.get_or_insert_with(|| provenance.authenticate(item, transition)).clone()?;
                Ok(fast.adopt(object)?)
            });
            if let Err(refusal) = adopted {
                first_failure.get_or_insert(refusal);
                failed.push(at);
            }
        }
        if listeners == 0 {
            first_failure = provenance.authenticate(item, transition).err().map(Refusal::from);
        }
        if let Some(refusal) = first_failure {
            self.find(item, refusal);
        }
        failed.into_iter().for_each(|at| self.end(at));
    }

    #[inline(never)]
    fn error(&mut self, item: usize, error: &CbqsError) {
        let Some(at) = error.subscription_id.and_then(|id| self.by_id.get(&id).copied()) else { return };
        let Self { subscriptions, provenance, .. } = self;
        let Some(subscription) = subscriptions.get(at).filter(|subscription| subscription.verifier.is_some()) else {
            return;
        };
        let judged = if error.code == CURSOR_TOO_OLD {
            cursor_too_old(item, &subscription.request, &error.details, provenance)
        } else {
            Ok(())
        };
        if let Err(refusal) = judged {
            self.find(item, refusal);
        }
        self.end(at);
    }
}

/// What a failing delivery ends.
enum Failure {
    Subscription(Refusal),
    Group(Refusal),
}

fn replay_delivery(
    item: usize,
    subscription: usize,
    request: &OpenSubscriptionRequest,
    delivery: &RecordDelivery,
    replay: &mut StandardReplay,
    provenance: &mut Provenance,
) -> Result<(), Refusal> {
    let receipt = provenance.authenticate(item, replay.admit(delivery)?)?;
    let sequence = receipt.record_id.sequence();
    let is_from_start = matches!(&request.source, SubscriptionSource::StandardReplay(source) if source.after.is_none());
    let skipped = replay.check_genesis(&receipt).err().filter(|_| is_from_start);
    if let Err(error) = replay.link(delivery, &receipt) {
        // A deleted receipt breaks a link too. The signer is at fault only where no receipt can be missing.
        let state = replay.state();
        let is_unbroken = match error {
            Refusal::Verify(VerifyError::GlobalChain) => state.last_sequence == sequence.checked_sub(1),
            Refusal::Verify(VerifyError::LaneChain) => state.global_tail.is_some() || sequence == 0,
            _ => false,
        };
        provenance.details.signed_faults.extend(is_unbroken.then_some(item));
        return Err(error);
    }
    if let Some(error) = skipped {
        provenance.details.late_start.get_or_insert(Finding { item: Some(item), refusal: error.into() });
    }
    for (lane, link) in [None, Some(receipt.lane_id)].into_iter().zip(Link::of_receipt(&receipt)) {
        provenance.details.continuity.extend(subscription, lane, (link, false));
    }
    provenance.details.verified((*receipt).into());
    Ok(())
}

fn leased_delivery(
    item: usize,
    delivery: &RecordDelivery,
    config: &GroupSubscriptionConfig,
    chain: &mut GroupChain,
    provenance: &mut Provenance,
) -> Result<Applied, Failure> {
    let leased = config.admit(chain, delivery).map_err(Failure::Subscription)?;
    // From here on a receipt of the chain would be missing, whoever follows it.
    let group = |error: VerifyError| Failure::Group(error.into());
    provenance.authenticate(item, leased.append_receipt).map_err(group)?;
    let receipt = provenance.authenticate(item, leased.state_receipt).map_err(group)?;
    config.apply(chain, delivery, leased.lease, &receipt).map_err(Failure::Group)
}

fn dead_letter(
    item: usize,
    delivery: &RecordDelivery,
    lane_id: &Bytes32,
    shape: StreamShape,
    provenance: &mut Provenance,
) -> Result<(), Refusal> {
    provenance.authenticate(item, admit_dead_letter(delivery, lane_id)?)?;
    check_record(shape, delivery)
}

fn close_batch(
    item: usize,
    subscription: usize,
    frame: &CheckpointFrame,
    fast: &mut FastSubscription<LaneRecord>,
    provenance: &mut Provenance,
) -> Result<usize, Refusal> {
    fast.admit_checkpoint(frame)?;
    let receipt = provenance.authenticate(item, &frame.receipt)?;
    let is_adjacent = fast.state().next_sequence == Some(receipt.first_sequence);
    let batch = fast.close_batch(receipt, &frame.lanes, provenance.lane_map_root).inspect_err(|refusal| {
        if is_adjacent && *refusal == VerifyError::CheckpointPredecessor.into() {
            provenance.details.signed_faults.push(item);
        }
    })?;
    provenance.details.continuity.extend(subscription, None, (Link::of_checkpoint(&receipt), true));
    provenance.details.verified(frame.receipt.into());
    provenance.batch_records(item, &receipt, batch.records());
    Ok(batch.records().len())
}

fn cursor_too_old(
    item: usize,
    request: &OpenSubscriptionRequest,
    details: &[u8],
    provenance: &mut Provenance,
) -> Result<(), Refusal> {
    let anchor = decode_anchor(&request.source, details)?;
    let anchor = provenance.authenticate_held(item, anchor)?;
    check_refusal(request, &anchor)?;
    Ok(())
}
