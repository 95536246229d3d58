//! Finds the holes between the verified parts of a stream. Two parts continue each other only by digest.

use alloc::vec::Vec;

use remuda_wire::range::StreamPoint;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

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

/// A part of one chain of signed objects, without a break.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub records: Interval,
    /// The predecessor that its first object names.
    pub previous: Bytes32,
    /// The digest of its last object.
    pub end: Bytes32,
}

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
        let mut merged: Vec<Interval> = Vec::new();
        for Span { records, .. } in self.ascending(&|_, lane, _| lane.is_none()) {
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
        let is_whole = |scope: &LaneScope, span: &Span| span.records.is_fast || scope.lanes().is_none();
        self.find_holes(&|scope, lane, span| lane.is_none() && is_whole(scope, span), &mut holes);
        let named: SortedMap<Bytes32, ()> =
            self.scopes.iter().filter_map(LaneScope::lanes).flatten().map(|lane| (*lane, ())).collect();
        for (wanted, ()) in named.iter() {
            let shows = |scope: &LaneScope, lane: Option<Bytes32>, span: &Span| {
                lane.map_or(span.records.is_fast && scope.contains(wanted), |lane| lane == *wanted)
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
        let span = self.spans.get_or_insert_with((subscription, next.records.first.broker_epoch, lane), || next);
        (span.records.last, span.end) = (next.records.last, next.end);
    }

    pub(super) fn transition(&mut self, digest: Bytes32, last_durable_checkpoint: Bytes32) {
        self.transitions.insert(digest, last_durable_checkpoint);
    }

    /// The records of a standard stream, or of one lane, that a subscription has verified.
    pub(super) fn received(&self, subscription: usize, lane: Option<Bytes32>) -> Option<Interval> {
        self.spans.get(&(subscription, 0, lane)).map(|span| span.records)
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
    fn ascending(&self, is_chosen: Choice<'_>) -> Vec<Span> {
        let mut sorted = SortedMap::new();
        for (&(subscription, _, lane), span) in self.spans.iter() {
            if self.scopes.get(subscription).is_some_and(|scope| is_chosen(scope, lane, span)) {
                let StreamPoint { broker_epoch, next_sequence } = span.records.first;
                sorted.insert((span.records.is_fast, broker_epoch, next_sequence, subscription), *span);
            }
        }
        sorted.iter().map(|(_, span)| *span).collect()
    }

    /// Spans that overlap need no digest here, because two histories of one record are a fork.
    #[inline(never)]
    fn find_holes(&self, is_chosen: Choice<'_>, holes: &mut SortedMap<(StreamPoint, StreamPoint), bool>) {
        let mut furthest: Option<Span> = None;
        for span in self.ascending(is_chosen) {
            let Interval { is_fast, first, last } = span.records;
            if let Some(left) = furthest.filter(|it| it.records.last < first) {
                if span.previous != left.end && self.transitions.get(&span.previous) != Some(&left.end) {
                    holes.insert((left.records.last, first), is_fast);
                }
            }
            furthest = furthest.filter(|it| it.records.last >= last).or(Some(span));
        }
    }
}

/// Selects spans by their subscription's scope, and by the lane whose receipt chain they are part of.
type Choice<'a> = &'a dyn Fn(&LaneScope, Option<Bytes32>, &Span) -> bool;
