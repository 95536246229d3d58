//! Lies about batches of a fast stream.

use std::sync::Arc;

use anyhow::Result;
use remuda_broker::batch::Batch;
use remuda_broker::env::Env;
use remuda_broker::record::application_header;
use remuda_broker::signer::sign;
use remuda_wire::checkpoint::CheckpointFrame;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::preimage::keccak256;
use remuda_wire::record::{FastRecordId, RecordId};
use remuda_wire::response::DurableWatermark;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, List, Payload, ProviderEpoch};

use super::{Liar, Lie};
use crate::keys::DevKeys;

/// One batch on its way to one subscription that is lied to.
#[derive(Debug)]
pub struct BentBatch {
    batch: Arc<Batch>,
    subscription_id: Bytes32,
    scope: LaneScope,
    /// The sequence after the last honest record.
    next: u64,
    has_injected: bool,
    /// An earlier injection used credit that the broker has not counted. Later batches withhold a record instead.
    owes_credit: bool,
}

impl BentBatch {
    pub(crate) fn new(batch: Arc<Batch>, subscription_id: Bytes32, scope: LaneScope, previous: Option<&Self>) -> Self {
        let owes_credit = previous.is_some_and(|previous| previous.has_injected || previous.owes_credit);
        Self { next: batch.receipt.first_sequence, batch, subscription_id, scope, has_injected: false, owes_credit }
    }

    pub(crate) fn covers(&self, epoch: u64, sequence: u64) -> bool {
        self.batch.covers(epoch, sequence)
    }

    /// What is sent in place of an honest record.
    pub(crate) fn bend_record(
        &mut self,
        liar: &Liar,
        keys: &DevKeys,
        env: &Env,
        mut delivery: RecordDelivery,
    ) -> Result<Vec<RecordDelivery>> {
        let RecordId::Fast(id) = &mut delivery.record_id else { return Ok(vec![delivery]) };
        let is_first = self.next == self.batch.receipt.first_sequence;
        let mut sent = Vec::from_iter(self.inject_before(liar, id.sequence)?);
        self.next = id.sequence + 1;
        let watermark = delivery.durable_watermark.as_mut();
        if let Some(watermark) = watermark.filter(|_| liar.commits(Lie::VoidWithoutTransition)) {
            id.broker_epoch += 1;
            watermark.broker_epoch += 1;
        }
        let other = self.scope.lanes().and_then(|lanes| lanes.iter().find(|lane| **lane != delivery.header.lane_id));
        if let Some(other) = other.filter(|_| is_first && liar.commits(Lie::RelabelLane)) {
            delivery.header.lane_id = *other;
        }
        super::erasure::bend(liar, keys, env, &mut delivery)?;
        let is_withheld = is_first && (self.owes_credit || liar.commits(Lie::WithholdRecord));
        sent.extend((!is_withheld).then_some(delivery));
        Ok(sent)
    }

    /// Bends the checkpoint and signs it again. Returns a record to send before it.
    pub(crate) fn bend_checkpoint(
        &mut self,
        liar: &Liar,
        keys: &DevKeys,
        frame: &mut CheckpointFrame,
    ) -> Result<Option<RecordDelivery>> {
        if liar.commits(Lie::ExtraLane) {
            let (batch, mut proofs) = (&self.batch, frame.lanes.to_vec());
            let mut lanes = batch.records.iter().map(|record| record.header.lane_id);
            let outside = lanes.find(|lane| proofs.iter().all(|proof| proof.lane_id != *lane));
            // A lane of the batch if there is one outside; any other key is a genuine absence.
            proofs.push(batch.lanes.prove(&outside.unwrap_or_else(|| keccak256(&batch.digest.0)))?);
            proofs.sort_unstable_by_key(|proof| proof.lane_id);
            frame.lanes = List::new(proofs)?;
        }
        let receipt = &mut frame.receipt;
        if liar.commits(Lie::UnlinkedReceipt) {
            receipt.previous_checkpoint = keccak256(&receipt.previous_checkpoint.0);
        }
        if liar.commits(Lie::VoidWithoutTransition) {
            receipt.broker_epoch += 1;
        }
        receipt.signature = sign(if liar.commits(Lie::WrongKey) { &keys.stranger } else { &keys.provider }, receipt);
        self.inject_before(liar, receipt.last_sequence + 1)
    }

    /// One record, at a sequence that the subscription does not see.
    fn inject_before(&mut self, liar: &Liar, sequence: u64) -> Result<Option<RecordDelivery>> {
        let lane = self.scope.lanes().and_then(|lanes| lanes.first());
        let Some(lane) = lane.filter(|_| {
            !self.has_injected && !self.owes_credit && self.next < sequence && liar.commits(Lie::InjectRecord)
        }) else {
            return Ok(None);
        };
        self.has_injected = true;
        let Batch { receipt, digest, .. } = &*self.batch;
        let (stream_id, broker_epoch) = (receipt.stream_id, receipt.broker_epoch);
        Ok(Some(RecordDelivery {
            subscription_id: self.subscription_id,
            record_id: RecordId::Fast(FastRecordId {
                provider_epoch: ProviderEpoch,
                broker_epoch,
                sequence: self.next,
            }),
            header: application_header(&stream_id, lane, &keccak256(&digest.0), receipt.committed_at_ms),
            payload: Payload::new(b"{\"text\":\"never committed\"}".to_vec())?,
            append_receipt: None,
            lease: None,
            delivery_state_receipt: None,
            durable_watermark: Some(DurableWatermark {
                stream_id,
                provider_epoch: ProviderEpoch,
                broker_epoch,
                last_durable_sequence: Some(receipt.last_sequence),
                checkpoint_anchor: *digest,
            }),
        }))
    }
}
