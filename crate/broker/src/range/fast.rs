//! Range reads of a fast stream: batches with their checkpoints, and the transitions between epochs.

use std::collections::BinaryHeap;

use anyhow::{Context, Result};
use remuda_wire::audit::HeldObject;
use remuda_wire::checkpoint::{CheckpointFrame, CheckpointReceipt};
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, StreamPoint};
use remuda_wire::retention::FastRetentionAnchor;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, List};

use super::jump::Jumps;
use super::page::PageBuilder;
use crate::batches::{self, CHECKPOINTS, RECORDS};
use crate::broker::Broker;
use crate::documents::hiding::Sight;
use crate::lane_index::{Place, BATCHES};
use crate::summary;

/// The backlog is not counted over more epochs than this.
const COUNTED_EPOCHS: usize = 64;

const fn point(broker_epoch: u64, next_sequence: u64) -> StreamPoint {
    StreamPoint { broker_epoch, next_sequence }
}

pub(super) fn read(broker: &Broker, sight: Sight, query: &RangeQuery, may_skip: bool) -> Result<RangePage> {
    let head = broker.head().borrow().clone();
    let head = point(head.epoch, head.next_sequence);
    let end = query.until.map_or(Ok(head), |until| batch_end(broker, until.min(head)))?;
    let mut page = PageBuilder::new(query, head)?;
    let start = match &query.start {
        RangeStart::First => {
            page.push(RangeEntry::Transition(broker.transition(0)?));
            StreamPoint::START
        }
        RangeStart::Resume(position) if !is_resumable(broker, position.point)? => {
            return page.finish(RangeEnd::Diverged)
        }
        RangeStart::Resume(position) => position.point,
        RangeStart::Continue(point) => *point,
        RangeStart::Last(count) => match seek(broker, &query.scope, end, *count)? {
            (Some(start), has_earlier) => {
                page.has_earlier = has_earlier;
                start
            }
            (None, _) => return page.finish(RangeEnd::Head(latest(broker, head)?)),
        },
    };
    if start > head {
        return page.finish(RangeEnd::Diverged);
    }
    page.backlog = backlog(broker, start, head)?;
    let end = if may_skip && start < end && !page.is_full() {
        summary::open(broker, |opener| {
            let mut jumps = opener.and_then(|opener| Jumps::new(broker, opener, query, end));
            let end = fill(broker, sight, query, (start, end), jumps.as_mut(), &mut page)?;
            page.prove_jumps(jumps.map(Jumps::prove).transpose()?.flatten());
            Ok(end)
        })?
    } else {
        fill(broker, sight, query, (start, end), None, &mut page)?
    };
    page.finish(end)
}

/// The end of the batch that reaches `at`.
fn batch_end(broker: &Broker, at: StreamPoint) -> Result<StreamPoint> {
    let Some(last) = at.next_sequence.checked_sub(1) else { return Ok(at) };
    let receipt = batches::checkpoint_covering(&*broker.env.store, at.broker_epoch, last)?;
    Ok(receipt.map_or(at, |receipt| point(at.broker_epoch, receipt.last_sequence + 1)))
}

/// Whether a checkpoint or a transition ends at `at`, or would if it had not expired.
fn is_resumable(broker: &Broker, at: StreamPoint) -> Result<bool> {
    let Some(last) = at.next_sequence.checked_sub(1) else { return Ok(true) };
    Ok(broker.is_boundary(at.broker_epoch, last)? || floor_above(broker, at)?.is_some())
}

fn floor_above(broker: &Broker, at: StreamPoint) -> Result<Option<FastRetentionAnchor>> {
    Ok(broker.floor_of(at.broker_epoch)?.filter(|anchor| anchor.first_retained_sequence > at.next_sequence))
}

/// The last floor before the first retained record after `anchor`, so that one gap covers all expired epochs.
fn last_floor(broker: &Broker, anchor: FastRetentionAnchor) -> Result<FastRetentionAnchor> {
    let store = &*broker.env.store;
    let retained = RECORDS.first(store, (anchor.broker_epoch, 0)..=(u64::MAX, u64::MAX))?;
    let through = retained.map_or(u64::MAX, |((epoch, _), _)| epoch);
    Ok(batches::FLOORS.last(store, anchor.broker_epoch..=through)?.map_or(anchor, |(_, last)| last))
}

fn latest(broker: &Broker, head: StreamPoint) -> Result<HeldObject> {
    let Some(last) = head.next_sequence.checked_sub(1) else { return Ok(broker.transition(head.broker_epoch)?.into()) };
    let receipt = CHECKPOINTS.get(&*broker.env.store, (head.broker_epoch, last))?;
    Ok(receipt.context("the last checkpoint expired while it was read")?.into())
}

fn backlog(broker: &Broker, start: StreamPoint, head: StreamPoint) -> Result<u64> {
    let mut records = head.next_sequence;
    for epoch in (start.broker_epoch..head.broker_epoch).take(COUNTED_EPOCHS) {
        let last = CHECKPOINTS.last(&*broker.env.store, (epoch, 0)..=(epoch, u64::MAX))?;
        records += last.map_or(0, |((_, sequence), _)| sequence + 1);
    }
    Ok(records.saturating_sub(start.next_sequence))
}

fn fill(
    broker: &Broker,
    sight: Sight,
    query: &RangeQuery,
    (mut at, end): (StreamPoint, StreamPoint),
    mut jumps: Option<&mut Jumps<'_>>,
    page: &mut PageBuilder,
) -> Result<RangeEnd> {
    // The batch after a reader's position names it by digest, which shows the reader a rollback.
    let mut may_jump = query.start == RangeStart::First;
    while at < end {
        if page.is_full() {
            return Ok(RangeEnd::More(at));
        }
        if let Some(to) = jumps.as_mut().filter(|_| may_jump).map(|jumps| jumps.after(at)).transpose()?.flatten() {
            at = to;
            page.push(RangeEntry::Jump(to));
        }
        // The floor is read after the checkpoint, so a batch that is pruned in between is not skipped.
        let receipt = batches::checkpoint_covering(&*broker.env.store, at.broker_epoch, at.next_sequence)?;
        if let Some(anchor) = floor_above(broker, at)? {
            return Ok(RangeEnd::Floor(last_floor(broker, anchor)?.into()));
        }
        may_jump = receipt.is_some();
        let Some(receipt) = receipt else {
            at = point(at.broker_epoch + 1, 0);
            page.push(RangeEntry::Transition(broker.transition(at.broker_epoch)?));
            continue;
        };
        at = push_batch(broker, sight, &query.scope, &receipt, at, page)?;
    }
    Ok(RangeEnd::Done)
}

/// Adds a batch from `at` on, and returns the point after the part that fits.
fn push_batch(
    broker: &Broker,
    sight: Sight,
    scope: &LaneScope,
    receipt: &CheckpointReceipt,
    at: StreamPoint,
    page: &mut PageBuilder,
) -> Result<StreamPoint> {
    let (epoch, watermark) = (at.broker_epoch, broker.watermark_of(at.broker_epoch)?);
    let mut next = at.next_sequence;
    for row in RECORDS.range(&*broker.env.store, (epoch, next)..=(epoch, receipt.last_sequence)) {
        let ((_, sequence), record) = row?;
        anyhow::ensure!(sequence == next, "a batch expired while it was read");
        if scope.contains(&record.header.lane_id) {
            if page.is_full() {
                return Ok(point(epoch, sequence));
            }
            let record = record.into_delivery(Bytes32::ZERO, sequence, watermark.clone());
            page.push(RangeEntry::Record(sight.show(broker, record)?));
        }
        next += 1;
    }
    anyhow::ensure!(next > receipt.last_sequence, "a batch expired while it was read");
    let mut proofs = Vec::new();
    if let Some(lanes) = scope.lanes() {
        let batch =
            broker.batch_covering(epoch, receipt.last_sequence)?.context("a batch expired while it was read")?;
        proofs = lanes.iter().map(|lane| batch.lanes.prove(lane)).collect::<Result<_>>()?;
    }
    let frame = CheckpointFrame { subscription_id: Bytes32::ZERO, receipt: *receipt, lanes: List::new(proofs)? };
    page.push(RangeEntry::Checkpoint(frame));
    Ok(point(epoch, next))
}

/// The start of the batch that has the `count`th record of the scope before `end`, and whether earlier ones are retained.
/// With fewer records it is the first batch that has one.
fn seek(broker: &Broker, scope: &LaneScope, end: StreamPoint, count: u32) -> Result<(Option<StreamPoint>, bool)> {
    let store = &*broker.env.store;
    // The last place of each lane that is not counted yet. `None` stands for all lanes.
    let previous = |lane: Option<Bytes32>, before: StreamPoint| -> Result<Option<(Place, Option<Bytes32>)>> {
        let Some(through) = Place::before(before) else { return Ok(None) };
        let place = match lane {
            Some(lane) => BATCHES.last(store, through.keys_through(lane))?.map(|((_, place), _)| place),
            None => CHECKPOINTS.last(store, (0, 0)..=(through.epoch, through.sequence))?.map(|(_, it)| Place::of(&it)),
        };
        Ok(place.map(|place| (place, lane)))
    };
    let lanes = scope.lanes().map_or_else(|| vec![None], |lanes| lanes.iter().copied().map(Some).collect());
    let mut places = BinaryHeap::new();
    for lane in lanes {
        places.extend(previous(lane, end)?);
    }
    let (mut start, mut found) = (None, 0);
    while let Some((place, lane)) = places.pop() {
        let keys = (place.epoch, place.sequence);
        let Some(receipt) = CHECKPOINTS.get(store, keys)? else { break };
        let first = StreamPoint::before_batch(&receipt);
        if floor_above(broker, first)?.is_some() {
            break;
        }
        if found >= count && start != Some(first) {
            return Ok((start, true));
        }
        found += match lane {
            Some(lane) => {
                let records = batches::records(store, &receipt)?;
                u32::try_from(records.iter().filter(|record| record.header.lane_id == lane).count())?
            }
            None => receipt.record_count(),
        };
        start = Some(first);
        places.extend(previous(lane, first)?);
    }
    Ok((start, false))
}
