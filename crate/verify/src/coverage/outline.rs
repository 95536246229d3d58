//! Rebuilds the checkpoints of an outline, and authenticates them by the signature of the last one.

use alloc::vec::Vec;

use remuda_wire::audit::HeldObject;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::outline::OutlineRun;
use remuda_wire::preimage::fast_ordered_range_root;
use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, ProviderEpoch, Signed};

use super::{Link, Point, Span};
use crate::authentic::{Authority, KeySource};
use crate::fast::FastState;
use crate::sorted::SortedMap;
use crate::sparse::SparseMap;

/// Checks that no batch of the run has a record outside the lanes that it lists, and returns the link of each batch.
/// A link is evidence for the other lanes, and for a listed lane whose records of that batch the reader has taken.
/// `passed` is the reader's last checkpoint before the run.
///
/// # Errors
/// Those of [`Authority::authenticate`], and [`VerifyError::CheckpointGap`] if the sequences overflow.
pub fn verify_outline(
    authority: &Authority<'_, impl KeySource>,
    run: &OutlineRun,
    passed: Point,
) -> Result<Vec<Link>, VerifyError> {
    let (context, stream_id, broker_epoch) = (authority.context, authority.stream_id, run.broker_epoch);
    let mut before = FastState::default();
    if let Some(transition) = run.transition {
        before.tail = Some(authority.authenticate_held(HeldObject::from(transition))?.digest());
        before.last_checkpoint = Some(transition.last_durable_checkpoint);
    }
    let passed = (before.last_checkpoint == Some(passed.digest)).then_some(passed.position);
    let (mut first_sequence, mut previous_checkpoint) = (run.first_sequence, run.previous_checkpoint);
    let mut links = Vec::new();
    for batch in run.batches.iter() {
        let next = first_sequence.checked_add(batch.record_count.into()).ok_or(VerifyError::CheckpointGap)?;
        let (last_sequence, count) = (next.saturating_sub(1), batch.record_count);
        let lanes = SparseMap::new(batch.lanes.iter().map(|lane| (lane.lane_id, lane.leaf))).root();
        let root =
            fast_ordered_range_root(context, stream_id, broker_epoch, first_sequence, last_sequence, count, &lanes);
        let receipt = CheckpointReceipt {
            context: *context,
            served_at: batch.served_at,
            stream_id: *stream_id,
            provider_epoch: ProviderEpoch,
            broker_epoch,
            first_sequence,
            last_sequence,
            ordered_range_root: root,
            previous_checkpoint,
            durable_high_water: last_sequence,
            committed_at_ms: batch.committed_at_ms,
            signature: run.signature,
        };
        (first_sequence, previous_checkpoint) = (next, receipt.digest());
        links.push(Link::of(&receipt, previous_checkpoint, &before, passed));
        if links.len() == run.batches.len() {
            authority.authenticate_held(HeldObject::from(receipt))?;
        }
    }
    Ok(links)
}

/// Verifies runs, and returns their spans after a checkpoint. A batch with a record of `lanes` is a span of its own.
/// A span also ends at each of `points`. The spans may have holes, which a [`super::LaneReader`] finds.
///
/// # Errors
/// Those of [`verify_outline`].
pub fn outline_spans(
    authority: &Authority<'_, impl KeySource>,
    runs: &[OutlineRun],
    lanes: &[Bytes32],
    mut after: Point,
    points: &[StreamPoint],
) -> Result<Vec<Span>, VerifyError> {
    let wanted: SortedMap<Bytes32, ()> = lanes.iter().map(|lane| (*lane, ())).collect();
    let points: SortedMap<StreamPoint, ()> = points.iter().map(|point| (*point, ())).collect();
    let (mut spans, mut may_extend) = (Vec::<Span>::new(), false);
    for run in runs {
        for (batch, link) in run.batches.iter().zip(verify_outline(authority, run, after)?) {
            if link.end.position <= after.position {
                continue;
            }
            let listed = batch.lanes.iter().map(|lane| lane.lane_id);
            let lanes: Vec<_> = listed.filter(|lane| wanted.get(lane).is_some()).collect();
            let is_empty = lanes.is_empty();
            match spans.last_mut() {
                Some(last) if may_extend && is_empty && link.follows(&after) => last.link.extend(link),
                _ => spans.push(Span { link, lanes }),
            }
            may_extend = is_empty && points.get(&link.end.position).is_none();
            after = link.end;
        }
    }
    Ok(spans)
}
