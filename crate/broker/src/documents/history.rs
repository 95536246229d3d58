//! The batches of one lane, with their proofs. A subscription cannot reach them after retention or two restarts.

use std::collections::BTreeSet;

use anyhow::Context;
use remuda_store::{Read, Transaction};
use remuda_wire::archive::{HistoryPage, LaneBatch, MAX_PAGE_BATCHES};
use remuda_wire::checkpoint::{CheckpointFrame, CheckpointReceipt};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::record::FastRecordId;
use remuda_wire::response::DurableWatermark;
use remuda_wire::{Bytes32, Canonical, List, ProviderEpoch, VersionOne};

use super::hiding::Sight;
use super::versions::{Version, DELETED};
use crate::batch::Batch;
use crate::broker::Broker;
use crate::env::Env;
use crate::lane_index::{LaneState, Place, BATCHES};
use crate::quota::{Budget, Member};
use crate::record::StoredRecord;
use crate::table::{Blobs, Step};

/// The `LaneBatch` of each archived index entry.
pub(crate) const ARCHIVE: Blobs<(Bytes32, Place)> = Blobs::new("archive-chunks");
/// A page ends with the batch that reaches this size.
const PAGE_BYTES: usize = 2 << 20;

/// The lane's next batches. Those that are hidden from the reader count as expired.
///
/// # Errors
/// When the store fails, or a batch expires during the read.
pub fn page(broker: &Broker, sight: Sight, lane: Bytes32, after: Option<Place>) -> anyhow::Result<HistoryPage> {
    let hidden = sight.hidden_through(broker, &lane)?;
    let after = after.max(hidden);
    let (store, head) = (&*broker.env.store, broker.head().borrow().clone());
    let (mut batches, mut bytes) = (Vec::new(), 0);
    let is_deleted = DELETED.get(store, lane)?.is_some();
    for row in BATCHES.range(store, (lane, after.unwrap_or(Place::FIRST))..=(lane, Place::LAST)) {
        let (key @ (_, Place { epoch, sequence }), entry) = row?;
        if Some(key.1) == after {
            continue;
        }
        if is_deleted || (epoch, sequence) >= (head.epoch, head.next_sequence) {
            break;
        }
        let batch = match entry.archived {
            Some(length) => LaneBatch::from_bytes(&ARCHIVE.get(store, key, length)?)?,
            None => {
                let retained =
                    broker.batch_covering(epoch, sequence)?.filter(|it| it.receipt.last_sequence == sequence);
                lane_batch(&*retained.context("a batch expired while it was read")?, &lane)?
            }
        };
        bytes += record_bytes(&batch);
        batches.push(batch);
        if bytes >= PAGE_BYTES || batches.len() == MAX_PAGE_BATCHES {
            break;
        }
    }
    // This is read last, so it includes any batch that was deleted during the scan.
    let expired = LaneState::read(store, lane)?.expired.max(hidden).map(|place| record_id(place.epoch, place.sequence));
    Ok(HistoryPage { version: VersionOne, expired, batches: List::new(batches)? })
}

/// The stream's next batches in the epoch of `after`, also those without a record of the lane.
/// Each checkpoint names the one before it, so a reader can prove that none is left out.
pub(super) fn replay(broker: &Broker, lane: Bytes32, after: Place) -> anyhow::Result<HistoryPage> {
    let (mut batches, mut bytes, mut next) = (Vec::new(), 0, after.sequence.saturating_add(1));
    let is_deleted = DELETED.get(&*broker.env.store, lane)?.is_some();
    while !is_deleted && bytes < PAGE_BYTES && batches.len() < MAX_PAGE_BATCHES {
        let Some(batch) = broker.batch_covering(after.epoch, next)? else { break };
        // After a restore, the reader's place may lie inside a batch.
        if batch.receipt.first_sequence != next {
            break;
        }
        next = batch.receipt.last_sequence + 1;
        let batch = lane_batch(&batch, &lane)?;
        bytes += record_bytes(&batch);
        batches.push(batch);
    }
    Ok(HistoryPage { version: VersionOne, expired: None, batches: List::new(batches)? })
}

fn record_bytes(batch: &LaneBatch) -> usize {
    batch.records.iter().map(|record| RecordDelivery::MIN_BYTES + record.payload.len()).sum()
}

/// Whether the archive is over half full. It then drops records that their own author's snapshot covers.
pub(super) fn is_crowded(env: &Env, source: &dyn Read) -> anyhow::Result<bool> {
    Ok(Budget::Archive.used(source)? > env.limit() / 2)
}

/// Runs in the transaction that prunes a batch, and archives the records of documents.
/// It ignores the budget, because a record may be the only copy. Appends wait for room instead.
pub(crate) fn expire(
    env: &Env,
    transaction: &Transaction<'_>,
    receipt: &CheckpointReceipt,
    records: Vec<StoredRecord>,
) -> anyhow::Result<()> {
    let (place, mut kept) = (Place::of(receipt), Vec::new());
    for lane in records.iter().map(|record| record.header.lane_id).collect::<BTreeSet<_>>() {
        let entry = BATCHES.get(transaction, (lane, place))?.context("a batch is not indexed")?;
        entry.remove(transaction, (lane, place))?;
        let mut is_needed = LaneState::read(transaction, lane)?.is_document;
        if is_needed && is_crowded(env, transaction)? {
            let versions = Version::list(transaction, lane)?;
            let covers =
                |author| versions.iter().any(|(_, version)| version.member == author && version.place >= place);
            is_needed = !entry.shares.iter().all(|share| covers(share.member));
        }
        if is_needed {
            kept.push((lane, entry));
        } else {
            LaneState::note_expired(transaction, lane, place)?;
        }
    }
    if kept.is_empty() {
        return Ok(());
    }
    let batch = Batch::restore(*receipt, records)?;
    for (lane, entry) in kept {
        let length = ARCHIVE.put(transaction, (lane, place), &lane_batch(&batch, &lane)?.to_bytes());
        entry.archive(length)?.insert(transaction, (lane, place))?;
        // Retention can be longer than the history, so upkeep may have visited the covering snapshot already.
        if let Some((number, version)) = Version::list(transaction, lane)?.iter().find(|(_, it)| it.place >= place) {
            version.schedule(transaction, (lane, *number));
        }
    }
    Ok(())
}

/// One step of deleting the archived batches through `place` whose authors all satisfy `is_spare`.
pub(super) fn drop_archived(
    transaction: &Transaction<'_>,
    step: &mut Step,
    lane: Bytes32,
    place: Place,
    is_spare: impl Fn(Member) -> bool,
) -> anyhow::Result<()> {
    for row in BATCHES.range(transaction, place.keys_through(lane)) {
        let (key, entry) = row?;
        let Some(length) = entry.archived.filter(|_| !step.is_full()) else { break };
        if entry.shares.iter().all(|share| is_spare(share.member)) {
            ARCHIVE.delete(transaction, key, length);
            entry.remove(transaction, key)?;
            LaneState::note_expired(transaction, lane, key.1)?;
            step.spend(0);
        }
    }
    Ok(())
}

fn lane_batch(batch: &Batch, lane: &Bytes32) -> anyhow::Result<LaneBatch> {
    let (receipt, subscription_id) = (batch.receipt, Bytes32::ZERO);
    let own = (receipt.first_sequence..).zip(&batch.records).filter(|(_, record)| record.header.lane_id == *lane);
    let watermark = DurableWatermark {
        stream_id: receipt.stream_id,
        provider_epoch: ProviderEpoch,
        broker_epoch: receipt.broker_epoch,
        last_durable_sequence: Some(receipt.last_sequence),
        checkpoint_anchor: batch.digest,
    };
    let records =
        own.map(|(sequence, record)| record.clone().into_delivery(subscription_id, sequence, watermark.clone()));
    let checkpoint = CheckpointFrame { subscription_id, receipt, lanes: List::new(vec![batch.lanes.prove(lane)?])? };
    Ok(LaneBatch { records: List::new(records.collect())?, checkpoint })
}

const fn record_id(broker_epoch: u64, sequence: u64) -> FastRecordId {
    FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence }
}
