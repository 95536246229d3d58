//! The owner's side: it verifies the next batches, and computes the summary that includes them.

use alloc::vec::Vec;

use remuda_wire::outline::OutlineRun;
use remuda_wire::preimage::checkpoint_genesis;
use remuda_wire::range::StreamPoint;
use remuda_wire::summary::{LaneSeries, Opening, SeriesEntry, SeriesProof, Summary};
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, List, Signature, Signed, VersionOne};

use super::{root_of, series, Series, VerifiedSummary};
use crate::authentic::{Authority, KeySource};
use crate::coverage::{verify_outline, Point};
use crate::sorted::SortedMap;

type Entries = SortedMap<Series, Vec<SeriesEntry>>;

/// The unsigned summary of `base` and the runs that follow it. Without a base, they must start the stream.
/// With `may_restart`, runs after a hole start a summary of their own. That is for a stream whose records expire.
///
/// # Errors
/// Those of [`verify_outline`], and [`VerifyError::CheckpointPredecessor`] unless the runs are one chain.
/// [`VerifyError::Summary`] if the base does not open the series that they extend.
pub fn extend(
    authority: &Authority<'_, impl KeySource>,
    base: Option<&VerifiedSummary>,
    runs: &[OutlineRun],
    may_restart: bool,
) -> Result<Summary, VerifyError> {
    let base = base.map(|base| &base.proof);
    let mut after = base.map_or(Point::START, |it| Point { position: it.summary.end, digest: it.summary.digest });
    let restart = runs.first().filter(|_| may_restart).and_then(|first| hole_before(authority, first, after));
    let base = base.filter(|_| restart.is_none());
    after = restart.unwrap_or(after);
    let start = base.map_or(after.position, |it| it.summary.start);
    let mut entries = Entries::new();
    for run in runs {
        after = take_run(authority, run, after, &mut entries)?;
    }
    let opening = base.map_or_else(|| empty_opening(&entries), |it| Ok(it.opening.clone()))?;
    let is_opened = |series: &Series| match series {
        Series::Lane(lane) => opening.lanes.iter().any(|it| it.lane_id == *lane),
        Series::Batches | Series::Transitions => true,
    };
    let extended = |series, proof: &_| series::root_with(proof, entries.get(&series).map_or(&[], Vec::as_slice));
    let root = root_of(&opening, &extended).filter(|_| entries.iter().all(|(series, _)| is_opened(series)));
    Ok(Summary {
        version: VersionOne,
        stream_id: *authority.stream_id,
        start,
        end: after.position,
        digest: after.digest,
        root: root.ok_or(VerifyError::Summary)?,
        signature: Signature::ZERO,
    })
}

/// The start of a run, if batches are missing between `after` and it.
fn hole_before<K>(authority: &Authority<'_, K>, run: &OutlineRun, after: Point) -> Option<Point> {
    let position = StreamPoint { broker_epoch: run.broker_epoch, next_sequence: run.first_sequence };
    let previous = run.transition.map_or(run.previous_checkpoint, |it| it.last_durable_checkpoint);
    let digest = Point::digest_of(previous, checkpoint_genesis(authority.context, authority.stream_id));
    let is_next_epoch = after.position.broker_epoch.checked_add(1) == Some(run.broker_epoch) && digest == after.digest;
    (position > after.position && !is_next_epoch).then_some(Point { position, digest })
}

/// Verifies a run that must follow `after`, adds its entries, and returns its end.
fn take_run(
    authority: &Authority<'_, impl KeySource>,
    run: &OutlineRun,
    mut after: Point,
    entries: &mut Entries,
) -> Result<Point, VerifyError> {
    let links = verify_outline(authority, run, Point::START)?;
    let mut add = |series, entry| entries.get_or_insert_with(series, Vec::new).push(entry);
    let start = StreamPoint { broker_epoch: run.broker_epoch, next_sequence: run.first_sequence };
    if let Some(transition) = run.transition.filter(|_| start != after.position) {
        let genesis = checkpoint_genesis(authority.context, authority.stream_id);
        let previous = Point::digest_of(transition.last_durable_checkpoint, genesis);
        let entered = StreamPoint { broker_epoch: transition.replacement_broker_epoch, next_sequence: 0 };
        let is_next = after.position.broker_epoch.checked_add(1) == Some(entered.broker_epoch);
        let last_sequence = after.position.next_sequence.checked_sub(1);
        let is_at_end = last_sequence.is_none() || last_sequence == transition.last_durable_sequence;
        if !is_next || !is_at_end || previous != after.digest {
            return Err(VerifyError::CheckpointPredecessor);
        }
        add(
            Series::Transitions,
            SeriesEntry { start: entered, record_count: 0, previous, digest: transition.digest() },
        );
        after.position = entered;
    }
    if start != after.position {
        return Err(VerifyError::CheckpointPredecessor);
    }
    for (batch, link) in run.batches.iter().zip(links) {
        if link.previous() != Some(after.digest) {
            return Err(VerifyError::CheckpointPredecessor);
        }
        let (record_count, digest) = (batch.record_count, link.end().digest);
        let entry = SeriesEntry { start: after.position, record_count, previous: after.digest, digest };
        add(Series::Batches, entry);
        // A lane that is listed twice is in the checkpoint once.
        let lanes: SortedMap<Bytes32, ()> = batch.lanes.iter().map(|lane| (lane.lane_id, ())).collect();
        lanes.iter().for_each(|(lane, ())| add(Series::Lane(*lane), entry));
        after = link.end();
    }
    Ok(after)
}

/// The opening of a summary without entries.
fn empty_opening(entries: &Entries) -> Result<Opening, VerifyError> {
    let empty = || SeriesProof { count: 0, leaves: List::EMPTY, hashes: List::EMPTY };
    let lanes = entries.iter().filter_map(|(series, _)| match series {
        Series::Lane(lane_id) => Some(LaneSeries { lane_id: *lane_id, series: empty() }),
        Series::Batches | Series::Transitions => None,
    });
    let lanes = List::new(lanes.collect()).map_err(|_| VerifyError::Summary)?;
    Ok(Opening { batches: empty(), transitions: empty(), others: List::EMPTY, lanes })
}
