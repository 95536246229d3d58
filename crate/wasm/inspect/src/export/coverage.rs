//! How much of its period an export covers. Every object here has been verified.

use std::collections::{BTreeMap, BTreeSet};

use remuda_wire::claim::HeadClaim;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::format::{latest_date_ms, Boundary, Chain, Fault, Header, CLAIM_MARGIN_MS};

/// The part of a claim that is about one chain.
#[derive(Clone, Copy, Debug)]
pub struct Head {
    of_chain: StreamPoint,
    pub of_stream: StreamPoint,
    floor: StreamPoint,
    pub as_of_ms: u64,
}

/// The stretch of one chain that a file has.
#[derive(Clone, Copy, Debug)]
pub struct Span {
    pub start: Option<Boundary>,
    pub reached: StreamPoint,
    pub end: Option<Boundary>,
    pub head: Option<Head>,
}

impl Span {
    const EMPTY: Self = Self { start: None, reached: StreamPoint::START, end: None, head: None };

    /// The floor, if the claim says that the chain has no retained record.
    fn empty_from(&self) -> Option<StreamPoint> {
        let head = self.head.filter(|head| self.end.is_none() && head.of_chain == StreamPoint::START)?;
        (self.reached <= head.floor).then_some(head.floor)
    }

    /// The claim, if the chain stops at its head.
    pub fn claimed_end(&self) -> Option<Head> {
        self.head.filter(|head| self.end.is_none() && (self.reached == head.of_chain || self.empty_from().is_some()))
    }

    /// The file has every record of the chain from this point on.
    pub fn first(&self) -> StreamPoint {
        self.empty_from().or(self.start.map(|start| start.after)).unwrap_or(StreamPoint::START)
    }

    /// The file has every record of the chain before this point.
    pub fn last(&self) -> StreamPoint {
        self.claimed_end().map_or(self.reached, |head| head.of_stream)
    }

    /// Whether the chain can have a record before this point that lies after the file's stretch.
    pub fn ends_before(&self, point: StreamPoint) -> bool {
        // The end of a lane's chain is that lane's next record.
        match self.end.filter(|end| end.chain.is_some()) {
            Some(end) => end.after <= point,
            None => self.last() < point,
        }
    }
}

#[derive(Debug)]
pub struct Coverage {
    pub spans: BTreeMap<Chain, Span>,
    /// The lanes of which a claim says that they never had a record.
    pub unused: BTreeSet<Bytes32>,
    /// The lanes for which a claim names a record.
    claimed_lanes: BTreeSet<Bytes32>,
    /// By lane: the points between which a claim says that it has no record.
    vacant: BTreeMap<Bytes32, Vec<(StreamPoint, StreamPoint)>>,
    /// The date of a fast stream's genesis.
    pub created_ms: Option<u64>,
    /// The dates of the provider's objects do not ascend.
    pub has_clock_step: bool,
    /// The earliest and the latest end of the stream that the claims name.
    claimed: Option<(StreamPoint, StreamPoint)>,
    /// The latest date of an object that precedes every claim.
    latest_ms: u64,
    previous_ms: u64,
    from_ms: u64,
    to_ms: u64,
}

impl Coverage {
    pub fn new(header: &Header) -> Self {
        Self {
            spans: header.chains().into_iter().map(|chain| (chain, Span::EMPTY)).collect(),
            unused: BTreeSet::new(),
            claimed_lanes: BTreeSet::new(),
            vacant: BTreeMap::new(),
            created_ms: None,
            has_clock_step: false,
            claimed: None,
            latest_ms: 0,
            previous_ms: 0,
            from_ms: header.from_ms,
            to_ms: header.to_ms,
        }
    }

    pub fn claim(&mut self, header: &Header, claim: &HeadClaim) -> Result<(), Fault> {
        let (earliest, latest) = self.claimed.unwrap_or((claim.head, claim.head));
        self.claimed = Some((earliest.min(claim.head), latest.max(claim.head)));
        for (chain, of_chain) in header.heads(claim) {
            let head = Head { of_chain, of_stream: claim.head, floor: claim.floor, as_of_ms: claim.as_of_ms };
            Fault::MALFORMED.unless(self.span(chain).head.replace(head).is_none())?;
        }
        self.claimed_lanes.extend(claim.lanes.iter().filter(|it| it.head > StreamPoint::START).map(|it| it.lane_id));
        for lane in claim.lanes.iter() {
            self.vacant.entry(lane.lane_id).or_default().push((lane.head.max(claim.floor), claim.head));
        }
        if claim.floor == StreamPoint::START {
            self.unused.extend(claim.lanes.iter().filter(|it| it.head == StreamPoint::START).map(|it| it.lane_id));
        }
        Ok(())
    }

    pub fn span(&mut self, chain: Chain) -> &mut Span {
        self.spans.entry(chain).or_insert(Span::EMPTY)
    }

    /// Advances a chain past a receipt or a checkpoint.
    pub fn pass(&mut self, Boundary { chain, after, at_ms }: Boundary) {
        let span = self.span(chain);
        let is_start = span.start.is_some_and(|start| start.after == after);
        let is_future = span.head.is_some_and(|head| at_ms > latest_date_ms(head.as_of_ms));
        span.reached = after;
        if !is_future && self.claimed.is_some_and(|(earliest, _)| after <= earliest) {
            self.latest_ms = self.latest_ms.max(at_ms);
        }
        if !is_start {
            let went_back = at_ms.saturating_add(CLAIM_MARGIN_MS) < self.previous_ms;
            self.has_clock_step |= is_future || went_back || at_ms >= self.to_ms;
            self.previous_ms = at_ms;
        }
    }

    /// Whether the record before this point existed when the claims were signed.
    pub fn is_claimed(&self, point: StreamPoint) -> bool {
        self.claimed.is_some_and(|(_, latest)| point <= latest)
    }

    /// Whether a claim rules out the lane's record that ends at this point.
    pub fn denies(&self, lane_id: Bytes32, after: StreamPoint) -> bool {
        self.vacant.get(&lane_id).into_iter().flatten().any(|(from, until)| *from < after && after <= *until)
    }

    /// Whether a claim or a start shows that a lane has had a record.
    pub fn is_used(&self, lane_id: Bytes32) -> bool {
        self.claimed_lanes.contains(&lane_id) || self.spans.get(&Some(lane_id)).is_some_and(|it| it.start.is_some())
    }

    /// The latest date of a claim. The file was made then or later.
    pub fn made_ms(&self) -> Option<u64> {
        self.spans.values().filter_map(|span| span.head).map(|head| head.as_of_ms).max()
    }

    /// The end of the period by the first claims, and then the claimed end of the stream. `None` without a claim.
    pub fn position(&self) -> Option<(u64, StreamPoint)> {
        let (_, head) = self.claimed?;
        let made_ms = self.made_ms().filter(|made_ms| *made_ms > 0);
        Some((made_ms.unwrap_or(u64::MAX).min(self.to_ms), head))
    }

    /// Whether every signed date of the file is after its period. Nothing then shows that the stream existed in it.
    pub fn begins_after_period(&self) -> bool {
        if let Some(created_ms) = self.created_ms {
            return created_ms >= self.to_ms;
        }
        let is_empty = self.spans.values().all(|span| span.start.is_none() && span.reached == StreamPoint::START);
        is_empty && self.spans.values().any(|span| span.end.is_some())
    }

    /// The date of a start that lies inside the period.
    pub fn late_start_ms(&self) -> Option<u64> {
        self.starts().map(|start| start.at_ms).max().filter(|at_ms| *at_ms >= self.from_ms)
    }

    pub fn has_start(&self) -> bool {
        let start = self.starts().map(|start| start.after).max().unwrap_or(StreamPoint::START);
        // A lane without a retained record may have had some, unless the floor is before the period.
        self.late_start_ms().is_none() && self.spans.values().filter_map(Span::empty_from).all(|floor| floor <= start)
    }

    pub fn is_from_genesis(&self) -> bool {
        self.has_start() && self.starts().next().is_none()
    }

    /// The end of the covered period. `None` if a chain has no signed end.
    pub fn end_ms(&self) -> Option<u64> {
        let mut open = self.spans.values().filter(|span| span.end.is_none());
        open.try_fold(self.to_ms, |to_ms, span| Some(to_ms.min(span.claimed_end()?.as_of_ms.max(self.latest_ms))))
    }

    /// Whether an end has a date that had not come when its claim was signed. Entries of the period may follow it.
    pub fn has_future_end(&self) -> bool {
        let mut ends = self.spans.values().filter_map(|span| span.end.zip(span.head));
        ends.any(|(end, head)| end.at_ms > latest_date_ms(head.as_of_ms))
    }

    fn starts(&self) -> impl Iterator<Item = Boundary> + '_ {
        self.spans.values().filter_map(|span| span.start)
    }
}
