//! The owner's summary of the proven past (`spec/SUMMARY.md`). With it, a lane's proof costs what that lane has.

mod extend;
mod hash;
pub mod map;
pub mod series;

use alloc::vec::Vec;

use remuda_wire::range::StreamPoint;
use remuda_wire::summary::{MapNode, Opening, SeriesLeaf, SeriesProof, Summary, SummaryProof};
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Signed};

pub use self::extend::extend;
use crate::coverage::{EmptySpan, Point, Span};
use crate::fast::FastState;
use crate::signature::verify_signature;
use crate::sorted::SortedMap;

/// One part of the way across batches without a record of a reader's lanes.
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "a bridge has few parts")]
pub enum Part {
    /// An epoch starts.
    Transition(BrokerEpochTransition),
    /// Batches follow.
    Batches(EmptySpan),
}

/// An opening of a summary that the stream's authority has signed.
#[derive(Clone, Debug)]
pub struct VerifiedSummary {
    proof: SummaryProof,
    /// The digest of the last checkpoint through each point that the opening shows.
    points: SortedMap<StreamPoint, Bytes32>,
}

impl VerifiedSummary {
    /// Checks the signature, and that the opening folds to the signed root.
    ///
    /// # Errors
    /// [`VerifyError::Summary`].
    pub fn verify(authority: &Bytes32, stream_id: &Bytes32, proof: SummaryProof) -> Result<Self, VerifyError> {
        let SummaryProof { summary, transitions, opening } = &proof;
        let digests = opening.transitions.leaves.iter().map(|leaf| leaf.entry.digest);
        let is_whole = transitions.iter().map(Signed::digest).eq(digests);
        if !is_whole || root_of(opening, &|_, proof| series::root(proof)) != Some(summary.root) {
            return Err(VerifyError::Summary);
        }
        check_signature(authority, stream_id, summary)?;
        let mut points = SortedMap::new();
        points.insert(summary.end, summary.digest);
        if summary.start == StreamPoint::START {
            points.insert(summary.start, Point::START.digest);
        }
        for series in opening.lanes.iter().map(|lane| &lane.series).chain([&opening.batches]) {
            for SeriesLeaf { entry, .. } in series.leaves.iter() {
                points.insert(entry.start, entry.previous);
                points.insert(entry.end(), entry.digest);
            }
        }
        Ok(Self { proof, points })
    }

    /// The signed statement.
    pub const fn summary(&self) -> &Summary {
        &self.proof.summary
    }

    /// The parts that lead from a verifier's state to a point, without a record of `lanes`.
    ///
    /// # Errors
    /// [`VerifyError::Summary`] if the opening does not show that, or is of another history than the state.
    pub fn bridge(&self, lanes: &[Bytes32], state: &FastState, to: StreamPoint) -> Result<Vec<Part>, VerifyError> {
        self.parts(lanes, state, to).ok_or(VerifyError::Summary)
    }

    fn parts(&self, lanes: &[Bytes32], state: &FastState, to: StreamPoint) -> Option<Vec<Part>> {
        let from = state.position().filter(|from| *from < to)?;
        let mut tail = state.tail?;
        let mut at = Point { position: from, digest: if from == StreamPoint::START { Bytes32::ZERO } else { tail } };
        let end = Point { position: to, digest: *self.points.get(&to)? };
        let is_empty = |lane| {
            let Some((first, later, count)) = self.later(lane, from) else { return false };
            later.first().map_or(first == count, |next| next.index == first && next.entry.start >= to)
        };
        if !self.contains(at) || !lanes.iter().all(is_empty) {
            return None;
        }
        let mut parts = Vec::new();
        for broker_epoch in (from.broker_epoch..to.broker_epoch).map(|ended| ended + 1) {
            let all = &self.proof.transitions;
            let transition = all.get(all.partition_point(|it| it.replacement_broker_epoch < broker_epoch));
            let transition = transition.filter(|it| it.replacement_broker_epoch == broker_epoch)?;
            let digest = transition.last_durable_checkpoint;
            if let Some(last) = transition.last_durable_sequence.filter(|_| digest != at.digest) {
                let position = StreamPoint { next_sequence: last, ..at.position }.next();
                parts.push(Part::Batches(EmptySpan::between(Point { digest: tail, ..at }, Point { position, digest })));
                at.digest = digest;
            }
            parts.push(Part::Transition(*transition));
            tail = transition.digest();
            at.position = StreamPoint { broker_epoch, next_sequence: 0 };
        }
        if at.position < to {
            parts.push(Part::Batches(EmptySpan::between(Point { digest: tail, ..at }, end)));
        }
        Some(parts)
    }

    /// The spans of one lane after a checkpoint, as far as the opening shows them. One ends at each of `points`.
    /// It gives none if the checkpoint is not in the summary.
    pub fn spans(&self, lane: &Bytes32, after: Point, points: &[StreamPoint]) -> Vec<Span> {
        let Some((first, later, count)) = self.later(lane, after.position).filter(|_| self.contains(after)) else {
            return Vec::new();
        };
        // Each end of a span, and whether that span is a listed batch.
        let mut ends = SortedMap::new();
        for point in points.iter().chain([&self.proof.summary.end]) {
            ends.insert(*point, false);
        }
        let (mut next, mut through) = (first, after.position);
        for SeriesLeaf { index, entry } in later {
            if *index == next {
                ends.get_or_insert_with(entry.start, || false);
                ends.insert(entry.end(), true);
                (next, through) = (next + 1, entry.end());
            }
        }
        if next == count {
            through = self.proof.summary.end;
        }
        let (mut spans, mut start) = (Vec::new(), after);
        // No checkpoint ends at the start of an epoch.
        for (&position, &is_listed) in ends.since(&after.position.next()).filter(|(it, _)| it.next_sequence > 0) {
            let Some(&digest) = self.points.get(&position).filter(|_| position <= through) else { break };
            let end = Point { position, digest };
            spans.push(Span::between(start, end, is_listed.then_some(*lane).into_iter().collect()));
            start = end;
        }
        spans
    }

    fn contains(&self, point: Point) -> bool {
        self.points.get(&point.position) == Some(&point.digest)
    }

    /// The index after a lane's last opened batch before a point, its later opened batches, and its number of batches.
    fn later(&self, lane: &Bytes32, from: StreamPoint) -> Option<(u64, &[SeriesLeaf], u64)> {
        let series = &self.proof.opening.lanes.iter().find(|it| it.lane_id == *lane)?.series;
        let (earlier, later) = series.leaves.split_at(series.leaves.partition_point(|it| it.entry.start < from));
        Some((earlier.last().map_or(0, |leaf| leaf.index + 1), later, series.count))
    }
}

/// Checks that the stream's authority has signed a summary.
///
/// # Errors
/// [`VerifyError::Summary`].
pub fn check_signature(authority: &Bytes32, stream_id: &Bytes32, summary: &Summary) -> Result<(), VerifyError> {
    let is_signed = verify_signature(authority, &summary.statement(), &summary.signature).is_ok();
    (is_signed && summary.stream_id == *stream_id).then_some(()).ok_or(VerifyError::Summary)
}

/// One of the series of a summary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Series {
    /// All batches.
    Batches,
    /// All transitions.
    Transitions,
    /// The batches that have a record of this lane.
    Lane(Bytes32),
}

/// The root of a summary, if each opened series has the root that `series_root` gives.
fn root_of(opening: &Opening, series_root: &dyn Fn(Series, &SeriesProof) -> Option<Bytes32>) -> Option<Bytes32> {
    let mut nodes = opening.others.to_vec();
    for lane in opening.lanes.iter() {
        let hash = series_root(Series::Lane(lane.lane_id), &lane.series)?;
        nodes.push(MapNode { depth: map::LANE_DEPTH, prefix: map::lane_key(&lane.lane_id), hash });
    }
    let batches = series_root(Series::Batches, &opening.batches)?;
    let transitions = series_root(Series::Transitions, &opening.transitions)?;
    Some(map::summary_root(&batches, &transitions, &map::fold(&nodes, 0)?))
}
