//! Reads a stretch of the outline for some lanes, from stored and downloaded runs. It does no I/O.
//!
//! Consecutive batches without a record of those lanes become one span, so the result does not grow with the stretch.

use alloc::vec::Vec;
use core::ops::Range;

use remuda_wire::range::StreamPoint;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::{Bytes32, Canonical, Signed};

use super::run::{RunBatches, RunRow};
use super::{Link, Point, VerifiedRun};
use crate::fast::FastState;
use crate::sorted::SortedMap;

/// Consecutive batches of one epoch. A batch with a record of the walk's lanes is a span of its own.
#[derive(Clone, Debug)]
pub struct Span {
    link: Link,
    first: StreamPoint,
    predecessor: Bytes32,
    lanes: Vec<Bytes32>,
}

impl Span {
    /// Evidence for the walk's lanes. It holds for one of [`Self::lanes`] only if the reader has taken that lane's records.
    pub const fn link(&self) -> Link {
        self.link
    }

    /// The walk's lanes that have a record in it.
    pub fn lanes(&self) -> &[Bytes32] {
        &self.lanes
    }
}

/// Proof that consecutive batches have no record of some lanes. Only [`OutlineWalk::bridge`] and [`crate::fast::Share`] make one.
#[derive(Clone, Copy, Debug)]
pub struct EmptySpan {
    first: StreamPoint,
    predecessor: Bytes32,
    end: Point,
}

impl EmptySpan {
    pub(crate) const fn between(start: Point, end: Point) -> Self {
        Self { first: start.position, predecessor: start.digest, end }
    }

    /// The positions before its first record and after its last.
    pub const fn range(&self) -> Range<StreamPoint> {
        self.first..self.end.position
    }

    /// The checkpoint or transition that its first batch names.
    pub const fn predecessor(&self) -> Bytes32 {
        self.predecessor
    }

    /// The digest of its last checkpoint.
    pub const fn digest(&self) -> Bytes32 {
        self.end.digest
    }
}

/// One part of a stretch.
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "a walk has few parts")]
pub enum Part<S> {
    /// An epoch starts.
    Transition(BrokerEpochTransition),
    /// Batches follow.
    Batches(S),
}

impl Part<Span> {
    const fn end(&self) -> StreamPoint {
        match self {
            Self::Transition(it) => StreamPoint { broker_epoch: it.replacement_broker_epoch, next_sequence: 0 },
            Self::Batches(span) => span.link.end.position,
        }
    }
}

/// Why the outline does not prove that a stretch is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unproven {
    /// It lists one of the lanes there.
    Listed,
    /// It has a hole, or is of another history.
    Unknown,
}

/// One pass over the outline.
#[derive(Debug)]
pub struct OutlineWalk {
    lanes: SortedMap<Bytes32, ()>,
    points: SortedMap<StreamPoint, Bytes32>,
    position: StreamPoint,
    /// The last checkpoint at or before `position`.
    last: Point,
    through: StreamPoint,
    /// The first stored run after a stretch that is not stored.
    ahead: Option<VerifiedRun>,
    parts: Vec<Part<Span>>,
    may_extend: bool,
    has_conflict: bool,
}

impl OutlineWalk {
    /// A walk from a checkpoint through a position. `points` are checkpoints that the reader knows. Each gets a span of its own.
    pub fn new(lanes: &[Bytes32], after: Point, through: StreamPoint, points: &[Point]) -> Self {
        Self {
            lanes: lanes.iter().map(|lane| (*lane, ())).collect(),
            points: points.iter().map(|point| (point.position, point.digest)).collect(),
            position: after.position,
            last: after,
            through,
            ahead: None,
            parts: Vec::new(),
            may_extend: false,
            has_conflict: false,
        }
    }

    /// The position at which it is done.
    pub const fn through(&self) -> StreamPoint {
        self.through
    }

    /// The stretch to read next, which ends at the next stored run. It is empty once the walk is done.
    pub fn missing(&self) -> Range<StreamPoint> {
        self.position..self.ahead.as_ref().map_or(self.through, |run| run.0.start.min(self.through))
    }

    /// Whether a run is damaged, or contradicts another run or one of the points. The stored runs should then be deleted.
    pub const fn has_conflict(&self) -> bool {
        self.has_conflict
    }

    /// Takes the next stored runs, ascending, as far as they continue it. Returns whether it has advanced.
    pub fn take_stored(&mut self, rows: &[Vec<u8>]) -> bool {
        let before = self.position;
        self.ahead = None;
        for row in rows {
            match VerifiedRun::import(row) {
                Ok(run) if self.is_continued_by(&run.0) => self.take(&run.0),
                other => {
                    self.has_conflict |= other.is_err();
                    self.ahead = other.ok();
                    break;
                }
            }
        }
        self.position > before
    }

    /// Takes the provider's runs of the missing stretch. Without any, it leaves a hole. Returns whether it has advanced.
    pub fn take_downloaded(&mut self, runs: &[VerifiedRun]) -> bool {
        let before = self.position;
        runs.iter().for_each(|run| self.take(&run.0));
        if let Some(run) = self.ahead.take().filter(|_| self.position == before) {
            self.take(&run.0);
        }
        self.position > before
    }

    /// The spans so far, ascending. They may have holes, which a [`super::LaneReader`] finds.
    pub fn spans(&self) -> impl Iterator<Item = &Span> {
        self.parts.iter().filter_map(|part| if let Part::Batches(span) = part { Some(span) } else { None })
    }

    /// The parts that lead from a verifier's state to a position, joined by digest, without a record of the lanes.
    ///
    /// # Errors
    /// [`Unproven`].
    pub fn bridge(&self, state: &FastState, to: StreamPoint) -> Result<Vec<Part<EmptySpan>>, Unproven> {
        let mut at = state.position().filter(|from| *from < to && !self.has_conflict).ok_or(Unproven::Unknown)?;
        let mut tail = state.tail;
        let mut checkpoint = state.last_checkpoint;
        let mut bridge = Vec::new();
        let passed = self.parts.partition_point(|part| part.end() <= at);
        for part in self.parts.iter().skip(passed).take_while(|part| part.end() <= to) {
            match part {
                Part::Transition(it)
                    if at.broker_epoch.checked_add(1) == Some(it.replacement_broker_epoch)
                        && checkpoint == Some(it.last_durable_checkpoint) =>
                {
                    tail = Some(it.digest());
                    bridge.push(Part::Transition(*it));
                }
                Part::Batches(span) if span.first == at && tail == Some(span.predecessor) => {
                    if !span.lanes.is_empty() {
                        return Err(Unproven::Listed);
                    }
                    let end = span.link.end;
                    tail = Some(end.digest);
                    checkpoint = tail;
                    bridge.push(Part::Batches(EmptySpan { first: at, predecessor: span.predecessor, end }));
                }
                _ => return Err(Unproven::Unknown),
            }
            at = part.end();
        }
        (at == to).then_some(bridge).ok_or(Unproven::Unknown)
    }

    fn is_continued_by(&self, run: &RunRow) -> bool {
        let is_next_epoch = self.position.broker_epoch.checked_add(1) == Some(run.start.broker_epoch);
        run.start <= self.position || is_next_epoch && run.transition.is_some() && run.previous == self.last.digest
    }

    fn take(&mut self, run: &RunRow) {
        if run.end.position <= self.position || self.position >= self.through {
            return;
        }
        if run.start > self.position {
            self.parts.extend(run.transition.map(Part::Transition));
            self.position = run.start;
            self.may_extend = false;
            if run.previous != self.last.digest {
                self.last = Point { position: run.start, digest: run.previous };
            }
        }
        let mut first = Point { position: run.start, digest: run.previous };
        let is_inside = run.start == self.position && run.end.position <= self.through;
        let has_lane = run.lanes.iter().any(|lane| self.lanes.get(lane).is_some());
        if is_inside && !has_lane && self.point_in(run.start..run.end.position).is_none() {
            return self.push(first, run.predecessor, run.end, Vec::new());
        }
        let batches = RunBatches::from_bytes(&run.batches);
        self.has_conflict |= batches.is_err();
        let mut predecessor = run.predecessor;
        for batch in batches.iter().flat_map(|batches| batches.iter()) {
            let next_sequence = first.position.next_sequence.saturating_add(batch.record_count.into());
            let end = Point { position: StreamPoint { next_sequence, ..run.start }, digest: batch.digest };
            let listed = batch.lanes.iter().filter_map(|index| run.lanes.get(usize::try_from(*index).ok()?));
            let lanes = listed.filter(|lane| self.lanes.get(lane).is_some()).copied().collect();
            self.push(first, predecessor, end, lanes);
            first = end;
            predecessor = end.digest;
        }
    }

    /// The reader's first checkpoint that ends in these batches.
    fn point_in(&self, batches: Range<StreamPoint>) -> Option<Point> {
        let (&position, &digest) = self.points.since(&batches.start.next()).next()?;
        (position <= batches.end).then_some(Point { position, digest })
    }

    /// Adds batches. `first` has the position at which they start, and the digest of the last checkpoint before them.
    fn push(&mut self, first: Point, predecessor: Bytes32, end: Point, lanes: Vec<Bytes32>) {
        if end.position <= self.position || self.position >= self.through {
            return;
        }
        let follows = first.position == self.position && first.digest == self.last.digest;
        let point = self.point_in(first.position..end.position);
        let is_plain = lanes.is_empty() && point.is_none();
        self.has_conflict |= !follows || point.is_some_and(|point| point != end);
        match self.parts.last_mut() {
            Some(Part::Batches(span)) if self.may_extend && follows && is_plain => span.link.end = end,
            _ => {
                // Only transitions lie between the last checkpoint and the first batch of an epoch.
                let starts_epoch = follows && first.position.next_sequence == 0;
                let start = if starts_epoch { self.last.position } else { first.position };
                let link = Link { previous: Some(first.digest), start, end };
                self.parts.push(Part::Batches(Span { link, first: first.position, predecessor, lanes }));
            }
        }
        self.position = end.position;
        self.last = end;
        self.may_extend = is_plain;
    }
}
