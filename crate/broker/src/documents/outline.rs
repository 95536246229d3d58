//! The lanes of each retained batch (`spec/OUTLINE.md`), by which a reader proves any number of lanes in one pass.

use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::grant::StreamGrant;
use remuda_wire::outline::{OutlineBatch, OutlineLane, OutlinePage, OutlineRun, MAX_OUTLINE_BATCHES};
use remuda_wire::preimage::lane_payload_digest;
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, List, Signature, VersionOne};
use serde::Deserialize;

use super::{parse_place, Denied, Place};
use crate::batch::lane_payloads;
use crate::batches::{self, CHECKPOINTS, FLOORS};
use crate::broker::Broker;
use crate::record::StoredRecord;

/// A page ends with the batch that reaches this many lanes. A reader computes up to 256 hashes for each.
const PAGE_LANES: usize = MAX_OUTLINE_BATCHES;
/// It also ends when the provider has hashed this many bytes of payloads.
const HASHED_BYTES: usize = 16 << 20;

#[derive(Deserialize)]
struct Query {
    after: String,
    through: String,
}

/// The first retained batches that end after one place, and at or before another.
///
/// # Errors
/// For a malformed query, for a grant of named lanes, and when the store fails.
pub fn read(broker: &Broker, grant: &StreamGrant, body: &[u8]) -> Result<OutlinePage, Denied> {
    if grant.lane_scope.lanes().is_some() {
        return Err(Denied::Forbidden("an outline names every lane, so it needs a grant of all lanes".into()));
    }
    let Query { after, through } = serde_json::from_slice(body).map_err(Denied::malformed)?;
    let (after, through) = (parse_place(after.as_bytes())?, parse_place(through.as_bytes())?);
    let runs = through.filter(|_| after < through).map(|through| runs(broker, after, through)).transpose()?;
    Ok(OutlinePage { version: VersionOne, runs: List::new(runs.unwrap_or_default()).map_err(anyhow::Error::from)? })
}

/// The first retained batches after a point, with every transition before them.
pub(crate) fn runs_after(broker: &Broker, point: StreamPoint) -> anyhow::Result<Vec<OutlineRun>> {
    with_transitions(broker, runs(broker, Place::before(point), Place::LAST)?, point.broker_epoch)
}

fn runs(broker: &Broker, after: Option<Place>, through: Place) -> anyhow::Result<Vec<OutlineRun>> {
    let batches = outlines(broker, after, through)?;
    let runs = batches.chunk_by(|(one, _), (next, _)| {
        next.first_sequence == one.last_sequence + 1 && next.broker_epoch == one.broker_epoch
    });
    runs.map(|batches| run(broker, batches)).collect()
}

/// Adds a run without batches for each retained epoch after `first` that `runs` pass over.
fn with_transitions(broker: &Broker, runs: Vec<OutlineRun>, first: u64) -> anyhow::Result<Vec<OutlineRun>> {
    let expired = FLOORS.last(&*broker.env.store, 0..=u64::MAX)?.map_or(0, |(epoch, _)| epoch);
    let last = runs.last().map_or(first, |run| run.broker_epoch);
    let mut runs = runs.into_iter().peekable();
    let mut all = Vec::new();
    for broker_epoch in (first.max(expired).saturating_add(1)..=last).take(MAX_OUTLINE_BATCHES) {
        all.extend(std::iter::from_fn(|| runs.next_if(|run| run.broker_epoch <= broker_epoch)));
        if all.last().is_none_or(|run: &OutlineRun| run.broker_epoch < broker_epoch) {
            all.push(OutlineRun {
                transition: Some(broker.transition(broker_epoch)?),
                broker_epoch,
                first_sequence: 0,
                previous_checkpoint: Bytes32::ZERO,
                batches: List::new(Vec::new())?,
                signature: Signature::ZERO,
            });
        }
    }
    all.extend(runs);
    all.truncate(MAX_OUTLINE_BATCHES);
    Ok(all)
}

type Outlined = (CheckpointReceipt, OutlineBatch);

fn outlines(broker: &Broker, after: Option<Place>, through: Place) -> anyhow::Result<Vec<Outlined>> {
    let (store, head) = (&*broker.env.store, broker.head().borrow().clone());
    let (mut found, mut lanes, mut bytes) = (Vec::new(), 0, 0);
    let first = after.unwrap_or(Place::FIRST);
    for row in CHECKPOINTS.range(store, (first.epoch, first.sequence)..=(through.epoch, through.sequence)) {
        let (key, receipt) = row?;
        if key >= (head.epoch, head.next_sequence) || lanes >= PAGE_LANES || bytes >= HASHED_BYTES {
            break;
        }
        if Some(Place::of(&receipt)) == after {
            continue;
        }
        let records = batches::records(store, &receipt)?;
        // A batch with fewer records has expired.
        if u32::try_from(records.len()) == Ok(receipt.record_count()) {
            let batch = outline(&receipt, &records)?;
            lanes += batch.lanes.len();
            bytes += records.iter().map(|record| record.payload.len()).sum::<usize>();
            found.push((receipt, batch));
        }
    }
    Ok(found)
}

fn outline(receipt: &CheckpointReceipt, records: &[StoredRecord]) -> anyhow::Result<OutlineBatch> {
    let payloads = lane_payloads(&receipt.context, receipt.broker_epoch, receipt.first_sequence, records)?;
    let lanes =
        payloads.iter().map(|(id, payload)| OutlineLane { lane_id: *id, leaf: lane_payload_digest(id, payload) });
    Ok(OutlineBatch {
        served_at: receipt.served_at,
        record_count: receipt.record_count(),
        committed_at_ms: receipt.committed_at_ms,
        lanes: List::new(lanes.collect())?,
    })
}

fn run(broker: &Broker, batches: &[Outlined]) -> anyhow::Result<OutlineRun> {
    let (Some((first, _)), Some((last, _))) = (batches.first(), batches.last()) else {
        anyhow::bail!("a run has no batch");
    };
    Ok(OutlineRun {
        transition: (first.first_sequence == 0).then(|| broker.transition(first.broker_epoch)).transpose()?,
        broker_epoch: first.broker_epoch,
        first_sequence: first.first_sequence,
        previous_checkpoint: first.previous_checkpoint,
        batches: List::new(batches.iter().map(|(_, batch)| batch.clone()).collect())?,
        signature: last.signature,
    })
}
