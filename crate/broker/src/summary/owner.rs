//! The routes by which the owner extends its summary.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use anyhow::Result;
use remuda_store::Transaction;
use remuda_verify::summary::map::summary_root;
use remuda_verify::summary::Series;
use remuda_wire::outline::{OutlinePage, MAX_OUTLINE_BATCHES};
use remuda_wire::range::StreamPoint;
use remuda_wire::summary::{SeriesEntry, Summary, SummaryWork};
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::{Bytes32, List, Signed, VersionOne};

use super::series::{self, Stored};
use super::{key_of, read_current, ROOTS, SUMMARY};
use crate::batches::{self, CHECKPOINTS, RECORDS};
use crate::broker::Broker;
use crate::documents::{hiding, outline, Denied};
use crate::lane_map::{Current, Map, Summaries};
use crate::table::Step;

/// Fewer batches cost a reader about as much as a proof by the summary.
const DUE_BATCHES: usize = 32;

type Entries = BTreeMap<Series, Vec<SeriesEntry>>;

/// The batches after the summary, if they are enough for a new one.
pub(crate) fn work(broker: &Broker) -> Result<SummaryWork> {
    super::open(broker, |opener| {
        let end = opener.as_ref().map_or(StreamPoint::START, |it| it.summary.end);
        let mut later = CHECKPOINTS.range(&*broker.env.store, (end.broker_epoch, end.next_sequence)..=(u64::MAX, 0));
        // The owner proves by the summary that it has read every old edit.
        let old_edits = hiding::due_through(&*broker.env.store)?;
        let is_due = old_edits > Some(end) || later.nth(DUE_BATCHES - 1).transpose()?.is_some();
        let runs = if is_due { outline::runs_after(broker, end)? } else { Vec::new() };
        let batches = runs.iter().flat_map(|run| run.batches.iter());
        let mut series: Vec<_> = batches.flat_map(|it| it.lanes.iter().map(|it| Series::Lane(it.lane_id))).collect();
        series.extend([Series::Batches, Series::Transitions]);
        let base = opener.map(|mut opener| {
            series.into_iter().try_for_each(|series| opener.open_last(series))?;
            opener.finish()
        });
        let page = OutlinePage { version: VersionOne, runs: List::new(runs)? };
        Ok(SummaryWork { base: base.transpose()?, page, has_old_edits: old_edits.is_some() })
    })
}

/// Stores a summary that follows the stored one. One that ends no later changes nothing.
///
/// # Errors
/// If it is not a summary of the provider's batches, and when the store fails.
pub fn put(broker: &Broker, summary: &Summary) -> Result<(), Denied> {
    let (Summaries(lock), store) = (&broker.summaries, &broker.env.store);
    let mut guard = lock.write().unwrap_or_else(PoisonError::into_inner);
    // After a failure it is read again.
    let mut current = guard.take().map_or_else(|| read_current(&**store), Ok)?;
    if summary.end <= current.summary.map_or(StreamPoint::START, |stored| stored.end).max(summary.start) {
        *guard = Some(current);
        return Ok(());
    }
    let base = current.summary.filter(|stored| stored.start == summary.start);
    let mut from = base.map_or(summary.start, |base| base.end);
    if base.is_none() {
        current.map = Map::Empty;
        Step::repeat(store, |transaction, step| {
            SUMMARY.delete(transaction);
            ROOTS.clear(transaction, step)?;
            series::clear(transaction, step)
        })?;
    }
    // A restored provider can be many steps behind the owner. It has no summary until it has caught up.
    while from < summary.end {
        let (entries, reached) = entries_between(broker, from, summary.end)?;
        from = reached;
        store.write(|transaction| {
            let root = append(transaction, &mut current, entries)?;
            if reached < summary.end {
                SUMMARY.delete(transaction);
            } else if root == summary.root {
                SUMMARY.put(transaction, summary);
            } else {
                return Err(Denied::malformed("the summary is of another history than the provider has"));
            }
            Ok(())
        })?;
    }
    *guard = Some(Current { summary: Some(*summary), ..current });
    Ok(())
}

/// Extends the series, and returns the root of all.
fn append(transaction: &Transaction<'_>, current: &mut Current, mut entries: Entries) -> Result<Bytes32> {
    let first = RECORDS.first(transaction, (0, 0)..=(u64::MAX, u64::MAX))?;
    let floor = first.map(|((broker_epoch, next_sequence), _)| StreamPoint { broker_epoch, next_sequence });
    let extend = |series, entries: Option<Vec<_>>| {
        series::prune(transaction, key_of(series), floor.unwrap_or(StreamPoint::START))?;
        Stored::read(transaction, key_of(series))?.append(transaction, &entries.unwrap_or_default())
    };
    let batches = extend(Series::Batches, entries.remove(&Series::Batches))?;
    let transitions = extend(Series::Transitions, entries.remove(&Series::Transitions))?;
    let mut lanes = Vec::new();
    for (lane, entries) in entries {
        let root = extend(lane, Some(entries))?;
        ROOTS.put(transaction, key_of(lane), &root);
        lanes.push((key_of(lane), root));
    }
    current.map.set(lanes, 0);
    Ok(summary_root(&batches, &transitions, &current.map.hash()))
}

/// The entries of the first batches between two points, and the point that they reach.
fn entries_between(broker: &Broker, from: StreamPoint, to: StreamPoint) -> Result<(Entries, StreamPoint)> {
    let (store, mut entries, mut reached) = (&*broker.env.store, Entries::new(), to);
    let last_checkpoint = |transition: &BrokerEpochTransition| {
        transition.last_durable_sequence.map_or(Bytes32::ZERO, |_| transition.last_durable_checkpoint)
    };
    for (row, count) in CHECKPOINTS.range(store, (from.broker_epoch, from.next_sequence)..=(u64::MAX, 0)).zip(0..) {
        let (_, receipt) = row?;
        let start = StreamPoint::before_batch(&receipt);
        if start >= to || count == MAX_OUTLINE_BATCHES {
            reached = start.min(to);
            break;
        }
        let previous = match start.next_sequence {
            0 => last_checkpoint(&broker.transition(start.broker_epoch)?),
            _ => receipt.previous_checkpoint,
        };
        let entry = SeriesEntry { start, record_count: receipt.record_count(), previous, digest: receipt.digest() };
        let lanes = batches::records(store, &receipt)?.into_iter().map(|it| Series::Lane(it.header.lane_id));
        for series in lanes.chain([Series::Batches]) {
            let series = entries.entry(series).or_default();
            series.extend((series.last() != Some(&entry)).then_some(entry));
        }
    }
    let last_epoch = reached.broker_epoch.min(broker.head().borrow().epoch);
    for broker_epoch in from.broker_epoch.saturating_add(1)..=last_epoch {
        let transition = broker.transition(broker_epoch)?;
        let start = StreamPoint { broker_epoch, next_sequence: 0 };
        let entry =
            SeriesEntry { start, record_count: 0, previous: last_checkpoint(&transition), digest: transition.digest() };
        entries.entry(Series::Transitions).or_default().push(entry);
    }
    Ok((entries, reached))
}
