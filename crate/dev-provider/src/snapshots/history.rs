//! The batches of one lane, with their proofs. A subscription cannot reach them after retention or two restarts.

use std::ops::Bound;

use anyhow::Context;
use redb::{ReadableDatabase, WriteTransaction};
use remuda_wire::archive::{HistoryPage, LaneBatch, MAX_PAGE_BATCHES};
use remuda_wire::checkpoint::{CheckpointFrame, CheckpointReceipt};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::record::{FastRecordId, RecordId};
use remuda_wire::response::DurableWatermark;
use remuda_wire::{Bytes32, Canonical, List, ProviderEpoch, VersionOne};

use super::index::{charge, lanes_of, LaneState, Place, BATCHES, LANES};
use crate::batch::Batch;
use crate::broker::Broker;

/// A page ends with the batch that reaches this size.
const PAGE_BYTES: usize = 2 << 20;

/// The store's quota: as many bytes as the stream may retain.
pub(super) fn quota(broker: &Broker) -> u64 {
    broker.chain.records().stream.config.retained_bytes_limit
}

pub(super) fn page(broker: &Broker, lane: &Bytes32, after: Option<Place>) -> anyhow::Result<HistoryPage> {
    let transaction = broker.store().database().begin_read()?;
    let state = LaneState::read(&transaction.open_table(LANES)?, lane)?;
    let first = after.map_or(Bound::Included((lane.0, 0, 0)), |after| Bound::Excluded(after.key(lane)));
    let (mut batches, mut bytes) = (Vec::new(), 0);
    let table = transaction.open_table(BATCHES)?;
    for row in table.range((first, Bound::Included(Place::LAST.key(lane))))?.take(MAX_PAGE_BATCHES) {
        let (key, archived) = row?;
        let batch = if archived.value().is_empty() {
            let Place { epoch, sequence } = Place::of_key(key.value());
            let head = broker.head().borrow().clone();
            if (epoch, sequence) >= (head.epoch, head.next_sequence) {
                break;
            }
            let retained = broker.batch_covering(epoch, sequence)?.filter(|it| it.receipt.last_sequence == sequence);
            lane_batch(&*retained.context("a batch expired while it was read")?, lane)?
        } else {
            LaneBatch::from_bytes(archived.value())?
        };
        bytes += batch.records.iter().map(|record| RecordDelivery::MIN_BYTES + record.payload.len()).sum::<usize>();
        batches.push(batch);
        if bytes >= PAGE_BYTES {
            break;
        }
    }
    let expired = state.expired.map(|place| record_id(place.epoch, place.sequence));
    Ok(HistoryPage { version: VersionOne, expired, batches: List::new(batches)? })
}

/// Runs in the transaction that prunes the batches from the sequence `floor` through `last`.
/// It archives the records of documents that no snapshot covers, as far as the quota allows.
pub(crate) fn expire(
    broker: &Broker,
    transaction: &WriteTransaction,
    mut floor: u64,
    last: &CheckpointReceipt,
) -> anyhow::Result<()> {
    let (store, mut table) = (broker.store(), transaction.open_table(BATCHES)?);
    while floor <= last.last_sequence {
        let Some(receipt) = store.checkpoint_covering(last.broker_epoch, floor)? else { break };
        let (place, records) = (Place::of(&receipt), store.records(&receipt)?);
        let mut restored = None;
        for lane in lanes_of(&records) {
            LaneState::update(transaction, &lane, |state| {
                if state.is_document && state.snapshot < Some(place) {
                    let batch = restored.take().map_or_else(|| Batch::restore(receipt, records.clone()), Ok)?;
                    let bytes = lane_batch(restored.insert(batch), &lane)?.to_bytes();
                    if charge(transaction, bytes.len(), 0, quota(broker))? {
                        table.insert(place.key(&lane), bytes.as_slice())?;
                        return Ok(());
                    }
                    tracing::warn!(%lane, "the snapshot store is full: records expire before a snapshot covers them");
                }
                table.remove(place.key(&lane))?;
                state.expired = state.expired.max(Some(place));
                Ok(())
            })?;
        }
        floor = receipt.last_sequence + 1;
    }
    Ok(())
}

fn lane_batch(batch: &Batch, lane: &Bytes32) -> anyhow::Result<LaneBatch> {
    let (receipt, subscription_id) = (batch.receipt, Bytes32::ZERO);
    let own = (receipt.first_sequence..).zip(&batch.records).filter(|(_, record)| record.header.lane_id == *lane);
    let records = own.map(|(sequence, record)| RecordDelivery {
        subscription_id,
        record_id: RecordId::Fast(record_id(receipt.broker_epoch, sequence)),
        header: record.header.clone(),
        payload: record.payload.clone(),
        append_receipt: None,
        lease: None,
        delivery_state_receipt: None,
        durable_watermark: Some(DurableWatermark {
            stream_id: receipt.stream_id,
            provider_epoch: ProviderEpoch,
            broker_epoch: receipt.broker_epoch,
            last_durable_sequence: Some(receipt.last_sequence),
            checkpoint_anchor: batch.digest,
        }),
    });
    let checkpoint = CheckpointFrame { subscription_id, receipt, lanes: List::new(vec![batch.lanes.prove(lane)?])? };
    Ok(LaneBatch { records: List::new(records.collect())?, checkpoint })
}

const fn record_id(broker_epoch: u64, sequence: u64) -> FastRecordId {
    FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence }
}
