//! Collects the entries that one reader needs, and proves them.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::Result;
use remuda_verify::summary::Series;
use remuda_wire::range::StreamPoint;
use remuda_wire::summary::{LaneSeries, Opening, SeriesLeaf, SeriesProof, Summary, SummaryProof};
use remuda_wire::{Bytes32, List};

use super::key_of;
use super::series::Stored;
use crate::broker::Broker;
use crate::lane_map::Map;

/// An opening of the current summary, under construction.
pub(crate) struct Opener<'a> {
    pub summary: Summary,
    broker: &'a Broker,
    map: &'a Map,
    series: BTreeMap<Series, (Stored<'a>, Vec<SeriesLeaf>)>,
    /// The points whose checkpoints the opening shows.
    points: BTreeSet<StreamPoint>,
}

impl<'a> Opener<'a> {
    pub(super) fn new(broker: &'a Broker, summary: Summary, map: &'a Map) -> Self {
        let points = BTreeSet::from([StreamPoint::START, summary.end]);
        Self { summary, broker, map, series: BTreeMap::new(), points }
    }

    fn series(&mut self, series: Series) -> Result<&mut (Stored<'a>, Vec<SeriesLeaf>)> {
        Ok(match self.series.entry(series) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert((Stored::read(&*self.broker.env.store, key_of(series))?, Vec::new())),
        })
    }

    fn add(&mut self, series: Series, leaves: Vec<SeriesLeaf>) -> Result<()> {
        let batches = leaves.iter().map(|leaf| leaf.entry).filter(|entry| entry.record_count > 0);
        self.points.extend(batches.flat_map(|entry| [entry.start, entry.end()]));
        self.series(series)?.1.extend(leaves);
        Ok(())
    }

    /// The starts of the first `limit` batches of a lane in a range. It opens nothing.
    pub fn starts(&mut self, lane: Bytes32, range: &Range<StreamPoint>, limit: usize) -> Result<Vec<StreamPoint>> {
        let leaves = self.series(Series::Lane(lane))?.0.around(range.clone(), limit)?;
        Ok(leaves.iter().map(|leaf| leaf.entry.start).filter(|start| range.contains(start)).collect())
    }

    /// About how many batches a range has. It opens nothing.
    pub fn count_batches(&mut self, range: &Range<StreamPoint>) -> Result<u64> {
        let (batches, _) = self.series(Series::Batches)?;
        let mut index_at = |point| anyhow::Ok(batches.last_through(point)?.map_or(0, |leaf| leaf.index));
        Ok(index_at(range.end)?.saturating_sub(index_at(range.start)?))
    }

    /// Opens the first `limit` batches of a lane in a range, and their neighbours. Returns how many it has opened.
    pub fn open_lane(&mut self, lane: Bytes32, range: Range<StreamPoint>, limit: usize) -> Result<usize> {
        let leaves = self.series(Series::Lane(lane))?.0.around(range, limit)?;
        let count = leaves.len();
        self.add(Series::Lane(lane), leaves).map(|()| count)
    }

    /// Opens the batch that starts or ends at a point, unless an opened one does.
    pub fn open_point(&mut self, point: StreamPoint) -> Result<()> {
        if self.points.contains(&point) || point > self.summary.end {
            return Ok(());
        }
        let batch = self.series(Series::Batches)?.0.last_through(point)?;
        self.add(Series::Batches, batch.into_iter().collect())
    }

    /// Opens the transitions on the way from one point to another.
    pub fn open_transitions(&mut self, from: StreamPoint, to: StreamPoint) -> Result<()> {
        let count = usize::try_from(to.broker_epoch - from.broker_epoch)?;
        let mut leaves = self.series(Series::Transitions)?.0.around(from.next()..to.next(), count)?;
        leaves.retain(|leaf| leaf.entry.start > from);
        self.add(Series::Transitions, leaves)
    }

    /// Opens the last entry of a series, from which the owner continues it.
    pub(super) fn open_last(&mut self, series: Series) -> Result<()> {
        let last = self.series(series)?.0.last();
        self.add(series, last.into_iter().collect())
    }

    fn prove(&mut self, series: Series) -> Result<SeriesProof> {
        let (stored, leaves) = self.series(series)?;
        stored.prove(std::mem::take(leaves))
    }

    /// The proof of everything that was opened.
    pub fn finish(mut self) -> Result<SummaryProof> {
        let batches = self.prove(Series::Batches)?;
        let transitions = self.prove(Series::Transitions)?;
        let (mut lanes, mut keys, mut others) = (Vec::new(), Vec::new(), Vec::new());
        for series in self.series.keys().copied().collect::<Vec<_>>() {
            let Series::Lane(lane_id) = series else { continue };
            lanes.push(LaneSeries { lane_id, series: self.prove(series)? });
            keys.push(key_of(series));
        }
        self.map.open(&keys, Bytes32::ZERO, 0, &mut others);
        // The nodes near the root come first, because the proofs of one answer share them.
        others.sort_by_key(|node| node.depth);
        let signed = transitions.leaves.iter().map(|leaf| self.broker.transition(leaf.entry.start.broker_epoch));
        Ok(SummaryProof {
            summary: self.summary,
            transitions: List::new(signed.collect::<Result<_>>()?)?,
            opening: Opening { batches, transitions, others: List::new(others)?, lanes: List::new(lanes)? },
        })
    }
}
