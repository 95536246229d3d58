//! Sorts the verified parts of a stream into its chains. The coverage of each chain finds its holes.

use alloc::vec::Vec;
use core::ops::Range;

use remuda_wire::range::StreamPoint;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use crate::coverage::{Coverage, Link};
use crate::sorted::SortedMap;

/// Verified records from the first to the last. Each is named by the point before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    /// A standard stream has no epochs.
    pub is_fast: bool,
    /// The first record.
    pub first: StreamPoint,
    /// The last record.
    pub last: StreamPoint,
}

impl Interval {
    fn new(is_fast: bool, Range { start, end }: Range<StreamPoint>) -> Self {
        Self { is_fast, first: start, last: before(end) }
    }
}

const fn before(position: StreamPoint) -> StreamPoint {
    StreamPoint { next_sequence: position.next_sequence.saturating_sub(1), ..position }
}

/// An unbroken part of one chain, and whether its stream is fast.
type Span = (Link, bool);

/// A subscription's number, a broker epoch, and a lane for the receipt chain of that lane.
type SpanKey = (usize, u64, Option<Bytes32>);

/// The parts that the subscriptions of one or several files have verified under one key.
#[derive(Debug, Default)]
pub struct Continuity {
    /// The lanes of each subscription.
    scopes: Vec<LaneScope>,
    spans: SortedMap<SpanKey, Span>,
    /// The last durable checkpoint that each authentic transition names, by the transition's digest.
    transitions: SortedMap<Bytes32, Bytes32>,
}

impl Continuity {
    /// The verified intervals, ascending and merged. They include the sequences that a replay of some lanes skips.
    pub fn covered(&self) -> Vec<Interval> {
        let mut sorted = SortedMap::new();
        for (&(subscription, ..), (link, is_fast)) in self.spans.iter().filter(|((.., lane), _)| lane.is_none()) {
            sorted.insert((link.range().start, subscription), (*link, *is_fast));
        }
        let mut merged: Vec<Interval> = Vec::new();
        for (_, (link, is_fast)) in sorted.iter() {
            let records = Interval::new(*is_fast, link.range());
            match merged.last_mut().filter(|it| it.is_fast == records.is_fast && records.first <= it.last.next()) {
                Some(open) => open.last = open.last.max(records.last),
                None => merged.push(records),
            }
        }
        merged
    }

    /// The holes, ascending. Each lies between `first` and `last`, which are verified.
    pub fn missing(&self) -> Vec<Interval> {
        let mut holes = SortedMap::new();
        // A standard replay of some lanes follows only the chains of those lanes.
        self.find_holes(&|scope, lane, is_fast| lane.is_none() && (is_fast || scope.lanes().is_none()), &mut holes);
        let named: SortedMap<Bytes32, ()> =
            self.scopes.iter().filter_map(LaneScope::lanes).flatten().map(|lane| (*lane, ())).collect();
        for (wanted, ()) in named.iter() {
            let shows = |scope: &LaneScope, lane: Option<Bytes32>, is_fast: bool| {
                lane.map_or(is_fast && scope.contains(wanted), |lane| lane == *wanted)
            };
            self.find_holes(&shows, &mut holes);
        }
        holes.iter().map(|(&(first, last), &is_fast)| Interval { is_fast, first, last }).collect()
    }

    /// Subscriptions are numbered in the order of these calls.
    pub(super) fn subscribe(&mut self, scope: LaneScope) {
        self.scopes.push(scope);
    }

    /// Adds the next object that a subscription has verified in the stream's chain, or in that of `lane`.
    #[inline(never)]
    pub(super) fn extend(&mut self, subscription: usize, lane: Option<Bytes32>, next: Span) {
        let key = (subscription, next.0.range().start.broker_epoch, lane);
        self.spans.get_or_insert_with(key, || next).0.extend(next.0);
    }

    pub(super) fn transition(&mut self, digest: Bytes32, last_durable_checkpoint: Bytes32) {
        self.transitions.insert(digest, last_durable_checkpoint);
    }

    /// The records of a standard stream, or of one lane, that a subscription has verified.
    pub(super) fn received(&self, subscription: usize, lane: Option<Bytes32>) -> Option<Interval> {
        self.spans.get(&(subscription, 0, lane)).map(|(link, is_fast)| Interval::new(*is_fast, link.range()))
    }

    /// Adds the parts of another file.
    pub(super) fn absorb(&mut self, other: &Self) {
        for (&(subscription, _, lane), span) in other.spans.iter() {
            self.extend(self.scopes.len() + subscription, lane, *span);
        }
        self.scopes.extend_from_slice(&other.scopes);
        other.transitions.iter().for_each(|(digest, checkpoint)| self.transition(*digest, *checkpoint));
    }

    #[inline(never)]
    fn find_holes(&self, is_chosen: Choice<'_>, holes: &mut SortedMap<(StreamPoint, StreamPoint), bool>) {
        // A coverage takes ascending links in constant time.
        let mut sorted = SortedMap::new();
        for (&(subscription, _, lane), &(link, is_fast)) in self.spans.iter() {
            if self.scopes.get(subscription).is_some_and(|scope| is_chosen(scope, lane, is_fast)) {
                sorted.insert((link.range().end, subscription), (link, is_fast));
            }
        }
        let (mut coverage, mut is_fast) = (Coverage::default(), false);
        for (_, span) in sorted.iter() {
            coverage.add_batch(span.0.resolve(&self.transitions));
            is_fast |= span.1;
        }
        for hole in coverage.holes() {
            holes.insert((before(hole.start), hole.end), is_fast);
        }
    }
}

/// Selects spans by their subscription's scope, the lane whose receipt chain they are part of, and whether they are fast.
type Choice<'a> = &'a dyn Fn(&LaneScope, Option<Bytes32>, bool) -> bool;
