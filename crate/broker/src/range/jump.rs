//! Jumps across the batches of other lanes, which the owner's summary proves (`spec/SUMMARY.md`).

use std::collections::BTreeSet;

use anyhow::Result;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::range::{RangeQuery, StreamPoint, MAX_PAGE_ENTRIES};
use remuda_wire::summary::SummaryProof;
use remuda_wire::{Bytes32, Canonical};

use crate::batches::{CHECKPOINTS, FLOORS};
use crate::broker::Broker;
use crate::lane_index::Place;
use crate::summary::Opener;
use crate::table::size;

/// This many batches of other lanes cost about as much as a proof by the summary.
const CHEAP_BATCHES: usize = 16;
/// A page crosses at most this many transitions by jumps, so that its proof stays small.
const MAX_TRANSITIONS: u64 = 1_024;

/// The jumps of one page. The rows that it reads depend on the size of a page, and not on the length of the range.
pub(super) struct Jumps<'a> {
    broker: &'a Broker,
    opener: Opener<'a>,
    lanes: &'a [Bytes32],
    end: StreamPoint,
    limit: usize,
    /// The starts of the batches that the page serves. They are planned at the first point from which it may jump.
    targets: Option<BTreeSet<StreamPoint>>,
    made: Vec<(StreamPoint, StreamPoint)>,
}

impl<'a> Jumps<'a> {
    /// `None` for a query of all lanes. The range ends at `end`.
    pub fn new(broker: &'a Broker, opener: Opener<'a>, query: &'a RangeQuery, end: StreamPoint) -> Option<Self> {
        let bytes = usize::try_from(query.max_bytes).unwrap_or(usize::MAX);
        let limit = MAX_PAGE_ENTRIES.min(1 + bytes / CheckpointReceipt::MIN_BYTES);
        Some(Self { broker, opener, lanes: query.scope.lanes()?, end, limit, targets: None, made: Vec::new() })
    }

    /// The point to jump to from the end of a served batch, or from the start of the stream.
    pub fn after(&mut self, at: StreamPoint) -> Result<Option<StreamPoint>> {
        if at < self.opener.summary.start {
            return Ok(None);
        }
        if self.targets.is_none() {
            self.targets = Some(self.plan(at)?);
        }
        let next = self.targets.iter().flat_map(|targets| targets.range(at..)).next();
        let Some(&to) = next.filter(|to| **to > at) else { return Ok(None) };
        // A reader must learn of expired batches by their floor.
        for row in FLOORS.range(&*self.broker.env.store, at.broker_epoch..=to.broker_epoch) {
            let (broker_epoch, floor) = row?;
            if (StreamPoint { broker_epoch, next_sequence: floor.first_retained_sequence }) > at {
                return Ok(None);
            }
        }
        self.made.push((at, to));
        Ok(Some(to))
    }

    /// The batches with a record of the scope, and the place where the page leaves the summary.
    /// It is empty if the other batches are cheap to serve.
    fn plan(&mut self, from: StreamPoint) -> Result<BTreeSet<StreamPoint>> {
        let end = self.end.min(StreamPoint { broker_epoch: from.broker_epoch + MAX_TRANSITIONS, next_sequence: 0 });
        let mut through = self.opener.summary.end;
        if end <= through {
            // A range ends with a checkpoint.
            let Some(Place { epoch, sequence }) = Place::before(end) else { return Ok(BTreeSet::new()) };
            let last = CHECKPOINTS.last(&*self.broker.env.store, (0, 0)..=(epoch, sequence))?;
            through = last.map_or(end, |(_, receipt)| StreamPoint::before_batch(&receipt));
        }
        if through <= from {
            return Ok(BTreeSet::new());
        }
        let mut targets = BTreeSet::from([through]);
        for lane in self.lanes {
            targets.extend(self.opener.starts(*lane, &(from..through), self.limit + 1)?);
            while targets.len() > self.limit + 1 {
                targets.pop_last();
            }
            through = targets.last().map_or(through, |last| *last);
        }
        let affordable = targets.len() + CHEAP_BATCHES.max(targets.len() / 4);
        if self.opener.count_batches(&(from..through))? <= size(affordable) {
            targets.clear();
        }
        Ok(targets)
    }

    /// The proof of the jumps that it has given, if there are any.
    pub fn prove(mut self) -> Result<Option<SummaryProof>> {
        let Some((&(first, _), &(_, last))) = self.made.first().zip(self.made.last()) else { return Ok(None) };
        for lane in self.lanes {
            self.opener.open_lane(*lane, first..last, self.limit + 2)?;
        }
        for (from, to) in self.made {
            self.opener.open_point(from)?;
            self.opener.open_point(to)?;
            if from.broker_epoch < to.broker_epoch {
                self.opener.open_transitions(from, to)?;
            }
        }
        self.opener.finish().map(Some)
    }
}
