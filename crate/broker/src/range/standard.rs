//! Range reads of a standard stream: records with their append receipts.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use anyhow::Result;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, ResumePoint, StreamPoint};
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, Signed};

use super::page::PageBuilder;
use crate::log::{Log, LANES, LOG};

const fn point(next_sequence: u64) -> StreamPoint {
    StreamPoint { broker_epoch: 0, next_sequence }
}

pub(super) fn read(log: &Log, query: &RangeQuery) -> Result<RangePage> {
    let (store, scope) = (&*log.env.store, &query.scope);
    let length = log.state(store)?.next_sequence;
    let head = last_before(log, scope, length, 1)?.first().map_or(0, |last| last + 1);
    let end = query.until.map_or(head, |until| until.next_sequence.min(length));
    let mut page = PageBuilder::new(query, point(head))?;
    let is_one_chain = scope.lanes().is_none_or(|lanes| lanes.len() == 1);
    let start = match &query.start {
        RangeStart::First => 0,
        // In one chain, the next record shows a divergence with a signature. That is better evidence than `Diverged`.
        RangeStart::Resume(position) if is_one_chain && position.point.next_sequence < head => {
            position.point.next_sequence
        }
        RangeStart::Resume(position) if !is_resumable(log, position, length)? => {
            return page.finish(RangeEnd::Diverged)
        }
        RangeStart::Resume(position) => position.point.next_sequence,
        RangeStart::Continue(point) => point.next_sequence,
        RangeStart::Last(count) => {
            let count = usize::try_from(*count)?;
            let found = last_before(log, scope, end, count + 1)?;
            page.has_earlier = found.len() > count;
            if let Some(start) = found.iter().take(count).next_back() {
                *start
            } else {
                let latest = found.first().map(|sequence| log.record(store, *sequence)).transpose()?.flatten();
                return page.finish(latest.map_or(RangeEnd::Done, |record| RangeEnd::Head(record.receipt.into())));
            }
        }
    };
    page.backlog = head.saturating_sub(start);
    // With `until`, the next record of each chain follows the range. It links the range to what the reader has.
    let mut sequences = Sequences::new(log, scope, start, if query.until.is_some() { length } else { end })?;
    let mut next = None;
    while let Some(sequence) = sequences.next(end)? {
        if page.is_full() && sequence < end {
            next = Some(sequence);
            break;
        }
        let Some(record) = log.record(store, sequence)? else { break };
        page.push(if sequence < end {
            RangeEntry::Record(record.delivery(Bytes32::ZERO))
        } else {
            RangeEntry::Link(record.receipt)
        });
    }
    // The floor is read last, so a record that is pruned in between is not skipped.
    if let Some(anchor) = log.floor_above(store, scope, start)? {
        anyhow::ensure!(!matches!(query.start, RangeStart::Last(_)), "a record expired while it was read");
        return PageBuilder::new(query, point(head))?.finish(RangeEnd::Floor(anchor.into()));
    }
    page.finish(next.map_or(RangeEnd::Done, |next| RangeEnd::More(point(next))))
}

/// Whether the record before the position is the one that the reader has, as far as it is retained.
fn is_resumable(log: &Log, position: &ResumePoint, length: u64) -> Result<bool> {
    let Some(last) = position.point.next_sequence.checked_sub(1) else { return Ok(true) };
    let record = log.record(&*log.env.store, last)?.filter(|_| !position.tails.is_empty());
    Ok(last < length && record.is_none_or(|record| position.tails.contains(&record.receipt.digest())))
}

/// The sequences of the scope's last `count` records before `end`, newest first.
pub(super) fn last_before(log: &Log, scope: &LaneScope, end: u64, count: usize) -> Result<Vec<u64>> {
    let (store, number) = (&*log.env.store, log.of.number());
    let Some(lanes) = scope.lanes() else {
        let first = LOG.first(store, (number, 0)..=(number, u64::MAX))?.map_or(end, |((_, first), _)| first);
        return Ok((first..end).rev().take(count).collect());
    };
    let previous = |lane: Bytes32, end: u64| -> Result<Option<(u64, Bytes32)>> {
        let Some(last) = end.checked_sub(1) else { return Ok(None) };
        Ok(LANES.last(store, (number, lane, 0)..=(number, lane, last))?.map(|((_, _, sequence), _)| (sequence, lane)))
    };
    let (mut lasts, mut found) = (BinaryHeap::new(), Vec::new());
    for lane in lanes {
        lasts.extend(previous(*lane, end)?);
    }
    while let Some((sequence, lane)) = lasts.pop().filter(|_| found.len() < count) {
        found.push(sequence);
        lasts.extend(previous(lane, sequence)?);
    }
    Ok(found)
}

/// The sequences of a scope's records, ascending.
struct Sequences<'a> {
    log: &'a Log,
    /// The next sequence of each lane. `None` stands for all lanes.
    firsts: BinaryHeap<Reverse<(u64, Option<Bytes32>)>>,
    length: u64,
}

impl<'a> Sequences<'a> {
    fn new(log: &'a Log, scope: &LaneScope, start: u64, length: u64) -> Result<Self> {
        let mut sequences = Self { log, firsts: BinaryHeap::new(), length };
        match scope.lanes() {
            Some(lanes) => lanes.iter().try_for_each(|lane| sequences.add(Some(*lane), start))?,
            None => sequences.add(None, start)?,
        }
        Ok(sequences)
    }

    fn add(&mut self, lane: Option<Bytes32>, start: u64) -> Result<()> {
        let (store, number) = (&*self.log.env.store, self.log.of.number());
        let first = match lane {
            Some(lane) => LANES.first(store, (number, lane, start)..=(number, lane, u64::MAX))?.map(|(key, _)| key.2),
            None => Some(start),
        };
        self.firsts.extend(first.filter(|first| *first < self.length).map(|first| Reverse((first, lane))));
        Ok(())
    }

    /// Each chain ends with its first record at or after `end`.
    fn next(&mut self, end: u64) -> Result<Option<u64>> {
        let Some(Reverse((sequence, lane))) = self.firsts.pop() else { return Ok(None) };
        if sequence < end {
            self.add(lane, sequence + 1)?;
        }
        Ok(Some(sequence))
    }
}
