//! What the wrapper knows of one connection or long-poll session, and the frames that it changes for it.

use std::collections::HashMap;

use anyhow::{Context, Result};
use remuda_broker::log::cursor_too_old;
use remuda_broker::refusal::Code;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::frame::{ClientFrame, ClientMessage, ServerMessage};
use remuda_wire::key_batch::{KeyEnvelope, KeyRotationBatch};
use remuda_wire::request::{AuthenticatedRequest, OpenSubscriptionRequest, RequestBody, SubscriptionSource};
use remuda_wire::response::{KeyBatchStageResult, Response, ResponseBody};
use remuda_wire::retention::StandardRetentionAnchor;
use remuda_wire::{Bytes32, Canonical};

use crate::lie::{BentBatch, Lie};
use crate::served::Served;

#[derive(Debug)]
struct Subscription {
    holder: Bytes32,
    request: OpenSubscriptionRequest,
    /// The fast batch that is being sent.
    batch: Option<BentBatch>,
    has_withheld: bool,
}

/// A key batch that the broker refused.
#[derive(Debug)]
struct ForgedBatch {
    batch: KeyRotationBatch,
    envelopes: Vec<KeyEnvelope>,
    progress: KeyBatchStageResult,
}

#[derive(Debug, Default)]
pub(super) struct Peer {
    /// session id -> holder key
    holders: HashMap<Bytes32, Bytes32>,
    subscriptions: HashMap<Bytes32, Subscription>,
    forged: Option<ForgedBatch>,
}

impl Peer {
    pub fn add_session(&mut self, session: Bytes32, holder: Bytes32) {
        self.holders.insert(session, holder);
    }

    pub fn note(&mut self, request: &AuthenticatedRequest) {
        match (&request.body, self.holders.get(&request.proof.session_id)) {
            (RequestBody::OpenSubscription(open), Some(holder)) => {
                let subscription =
                    Subscription { holder: *holder, request: open.clone(), batch: None, has_withheld: false };
                self.subscriptions.insert(open.subscription_id, subscription);
            }
            (RequestBody::CloseSubscription(close), _) => drop(self.subscriptions.remove(&close.subscription_id)),
            _ => {}
        }
    }

    /// Changes honest frames. If they answer `request`, the first is the answer.
    pub fn bend(
        &mut self,
        served: &Served,
        request: Option<&ClientFrame>,
        mut honest: impl Iterator<Item = ServerMessage>,
    ) -> Result<Vec<ServerMessage>> {
        let mut sent = Vec::new();
        if let Some(ClientFrame(ClientMessage::Request(request))) = request {
            sent.push(self.bend_answer(served, request, honest.next().context("a request has no answer")?)?);
        }
        for message in honest {
            match message {
                ServerMessage::BrokerEpochTransition(_) if served.liar.commits(Lie::VoidWithoutTransition) => {}
                ServerMessage::Delivery(delivery) => match self.subscriptions.get_mut(&delivery.subscription_id) {
                    Some(subscription) => sent
                        .extend(subscription.bend_delivery(served, delivery)?.into_iter().map(ServerMessage::Delivery)),
                    None => sent.push(ServerMessage::Delivery(delivery)),
                },
                ServerMessage::Checkpoint(mut frame) => {
                    if let Some(subscription) = self.subscriptions.get_mut(&frame.subscription_id) {
                        let batch =
                            subscription.batch_of(served, frame.receipt.broker_epoch, frame.receipt.last_sequence)?;
                        let injected = batch
                            .map(|batch| batch.bend_checkpoint(&served.liar, &served.keys, &mut frame))
                            .transpose()?;
                        sent.extend(injected.flatten().map(ServerMessage::Delivery));
                        served.liar.count(&subscription.holder);
                    }
                    sent.push(ServerMessage::Checkpoint(frame));
                }
                other => sent.push(other),
            }
        }
        Ok(sent)
    }

    fn bend_answer(
        &mut self,
        served: &Served,
        request: &AuthenticatedRequest,
        mut answer: ServerMessage,
    ) -> Result<ServerMessage> {
        let (liar, request_id) = (&served.liar, request.request_id);
        if matches!(&answer, ServerMessage::Error(error) if error.code == Code::InvalidKeyBatch.number())
            && liar.commits(Lie::TakeForgedBatch)
        {
            let body = self.take_forged(served, &request.body)?;
            return Ok(body.map_or(answer, |body| ServerMessage::Response(Response { request_id, body })));
        }
        if !self.holders.get(&request.proof.session_id).is_some_and(|holder| liar.is_armed(holder)) {
            return Ok(answer);
        }
        if let RequestBody::OpenSubscription(OpenSubscriptionRequest {
            stream_id,
            source: SubscriptionSource::StandardReplay(_),
            ..
        }) = &request.body
        {
            let anchor = match &answer {
                _ if liar.commits(Lie::UnjustifiedFloor) => Some(served.exchange.log_of(stream_id).floor()?),
                ServerMessage::Error(error) if error.code == Code::CursorTooOld.number() => {
                    Some(StandardRetentionAnchor::from_bytes(&error.details)?)
                }
                _ => None,
            };
            if let Some(mut anchor) = anchor {
                liar.bend_anchor(&mut anchor, &served.exchange.env);
                return Ok(cursor_too_old(&anchor).frame(request_id));
            }
        }
        if let ServerMessage::Response(response) = &mut answer {
            liar.bend_answer(&mut response.body, &served.keys);
        }
        Ok(answer)
    }

    /// Stages and commits a key batch that the broker has refused.
    fn take_forged(&mut self, served: &Served, body: &RequestBody) -> Result<Option<ResponseBody>> {
        Ok(match (body, &mut self.forged, &served.exchange.key_stream) {
            (RequestBody::BeginKeyBatch(begin), forged, Some(_)) => {
                let (batch_digest, total_chunks) = (remuda_wire::Signed::digest(&begin.batch), begin.total_chunks);
                let progress = KeyBatchStageResult {
                    key_stream_id: begin.key_stream_id,
                    batch_digest,
                    total_chunks,
                    accepted_chunks: 0,
                };
                *forged =
                    Some(ForgedBatch { batch: begin.batch.clone(), envelopes: Vec::new(), progress: progress.clone() });
                Some(ResponseBody::BeginKeyBatch(progress))
            }
            (RequestBody::PutKeyBatchChunk(chunk), Some(forged), _) => {
                forged.envelopes.extend(chunk.envelopes.iter().cloned());
                forged.progress.accepted_chunks += 1;
                Some(ResponseBody::PutKeyBatchChunk(forged.progress.clone()))
            }
            (RequestBody::CommitKeyBatch(_), Some(ForgedBatch { batch, envelopes, .. }), Some(keys)) => {
                Some(ResponseBody::CommitKeyBatch(
                    served.exchange.env.write(|transaction| keys.materialize_in(transaction, batch, envelopes))?,
                ))
            }
            _ => None,
        })
    }
}

impl Subscription {
    fn bend_delivery(&mut self, served: &Served, mut delivery: RecordDelivery) -> Result<Vec<RecordDelivery>> {
        let Served { liar, keys, .. } = served;
        if let remuda_wire::record::RecordId::Fast(id) = delivery.record_id {
            return match self.batch_of(served, id.broker_epoch, id.sequence)? {
                Some(batch) => batch.bend_record(liar, keys, &served.exchange.env, delivery),
                None => Ok(vec![delivery]),
            };
        }
        if liar.is_armed(&self.holder) {
            match self.request.source {
                SubscriptionSource::StandardGroup(_) => liar.bend_lease(&mut delivery, keys),
                SubscriptionSource::DeadLetters(_) => liar.bend_dead_letter(&mut delivery, keys),
                _ if !self.has_withheld && liar.commits(Lie::WithholdReceipt) => {
                    self.has_withheld = true;
                    return Ok(Vec::new());
                }
                _ => liar.bend_replay(&mut delivery, keys),
            }
        }
        liar.count(&self.holder);
        Ok(vec![delivery])
    }

    /// The durable batch that covers a sequence, if the holder is lied to about it.
    fn batch_of(&mut self, served: &Served, epoch: u64, sequence: u64) -> Result<Option<&mut BentBatch>> {
        let SubscriptionSource::Fast(source) = &self.request.source else { return Ok(None) };
        if !served.liar.is_armed(&self.holder) {
            self.batch = None;
            return Ok(None);
        }
        if !self.batch.as_ref().is_some_and(|batch| batch.covers(epoch, sequence)) {
            let batch = served.exchange.broker.batch_covering(epoch, sequence)?;
            self.batch = batch.map(|batch| {
                BentBatch::new(batch, self.request.subscription_id, source.scope.clone(), self.batch.as_ref())
            });
        }
        Ok(self.batch.as_mut())
    }
}
