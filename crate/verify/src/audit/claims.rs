//! Compares signed claims with the records that the same key has signed (`spec/CLAIMS.md`).
//!
//! Statements are only collected as they come, and judged together. No verdict can therefore depend on their order.

use alloc::vec::Vec;
use core::mem::{replace, take};

use remuda_wire::claim::HeadClaim;
use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::Contradiction;
use remuda_wire::Bytes32;

use super::report::Evidence;
use crate::evidence::GENERATION_OBJECTS;
use crate::sorted::SortedMap;

/// Something that the provider has signed.
#[derive(Clone, Copy, Debug)]
pub(super) enum Statement<'a> {
    Record(Record),
    Claim(&'a HeadClaim),
}

/// A record that a receipt or a checkpoint proves.
#[derive(Clone, Copy, Debug)]
pub(super) struct Record {
    /// `None` if only a checkpoint's end is known.
    pub lane: Option<Bytes32>,
    /// The point before it.
    pub at: StreamPoint,
    pub time_ms: u64,
    /// A later record of its batch has the same lane. Such records are forgotten first.
    pub is_inner: bool,
}

/// A claim that a lane has no record from one point up to another.
#[derive(Clone, Copy, Debug)]
struct Stretch {
    item: usize,
    lane: Bytes32,
    from: StreamPoint,
    to: StreamPoint,
}

/// A claim about the whole stream.
#[derive(Clone, Copy, Debug)]
struct Head {
    item: usize,
    point: StreamPoint,
    /// Zero states no time, and also marks a claim that was reported as stale.
    as_of_ms: u64,
    /// The claim of a skip states none.
    floor: Option<StreamPoint>,
    is_floor_reported: bool,
}

/// Numbers in one of the pool's lists, by a point and a second key.
type Index = SortedMap<(Option<Bytes32>, StreamPoint, usize), ()>;

/// The claims and records of one signer.
#[derive(Debug, Default)]
pub(super) struct ClaimPool {
    records: Vec<(usize, Record)>,
    stretches: Vec<Stretch>,
    heads: Vec<Head>,
    found: Vec<Evidence>,
    forgot: bool,
}

impl ClaimPool {
    /// Whether statements were dropped to bound memory.
    pub const fn forgot(&self) -> bool {
        self.forgot
    }

    /// Adds an authentic statement.
    #[inline(never)]
    pub fn add(&mut self, item: usize, statement: Statement<'_>) {
        if self.records.len().max(self.stretches.len()).max(self.heads.len()) >= 2 * GENERATION_OBJECTS {
            self.make_room();
        }
        match statement {
            Statement::Record(record) => self.records.push((item, record)),
            Statement::Claim(claim) => {
                let floor = (claim.request != Bytes32::ZERO).then_some(claim.floor);
                let (point, as_of_ms) = (claim.head, claim.as_of_ms);
                self.heads.push(Head { item, point, as_of_ms, floor, is_floor_reported: false });
                for lane in claim.lanes.iter() {
                    let from = lane.head.max(claim.floor);
                    self.stretches.push(Stretch { item, lane: lane.lane_id, from, to: claim.head });
                }
            }
        }
    }

    /// The contradictions that no earlier call has returned. Every claim that breaks a rule is in one of them.
    pub fn convict(&mut self) -> Vec<Evidence> {
        self.judge();
        take(&mut self.found)
    }

    /// A test of whether it is certain that no record of a lane at a point was added.
    pub fn absence(&self) -> impl Fn(Bytes32, StreamPoint) -> bool {
        let (index, forgot) = (self.records_by(|record| record.lane), self.forgot);
        move |lane, at| !forgot && first_record(&index, lane, at).is_none_or(|(point, _)| point != at)
    }

    fn make_room(&mut self) {
        fn keep_newest<T>(list: &mut Vec<T>) {
            list.drain(..list.len().saturating_sub(GENERATION_OBJECTS));
        }
        self.judge();
        self.records.retain(|(_, record)| !record.is_inner);
        keep_newest(&mut self.records);
        keep_newest(&mut self.stretches);
        keep_newest(&mut self.heads);
        self.forgot = true;
    }

    #[inline(never)]
    fn judge(&mut self) {
        if !self.heads.is_empty() {
            self.judge_lanes();
            self.judge_times();
            self.judge_floors();
        }
    }

    #[inline(never)]
    fn records_by(&self, key: fn(&Record) -> Option<Bytes32>) -> Index {
        self.records.iter().enumerate().map(|(number, (_, record))| ((key(record), record.at, number), ())).collect()
    }

    fn judge_lanes(&mut self) {
        let index = self.records_by(|record| record.lane);
        let Self { records, stretches, found, .. } = self;
        let mut convicted = None;
        stretches.retain(|stretch| {
            let first = first_record(&index, stretch.lane, stretch.from).filter(|(at, _)| *at < stretch.to);
            if let Some((item, _)) = first.and_then(|(_, number)| records.get(number)) {
                // One pair for each item is enough.
                if convicted.replace(stretch.item) != Some(stretch.item) {
                    report(found, Contradiction::FalseClaim, stretch.item, *item);
                }
            }
            first.is_none()
        });
    }

    fn judge_times(&mut self) {
        let index = self.records_by(|_| None);
        // The records that are older than all after them. The first one from a point on is the oldest from there on.
        let mut oldest: Vec<&(usize, Record)> = Vec::new();
        for entry in index.iter().filter_map(|((_, _, number), ())| self.records.get(*number)) {
            while oldest.last().is_some_and(|(_, record)| record.time_ms > entry.1.time_ms) {
                oldest.pop();
            }
            oldest.push(entry);
        }
        for head in &mut self.heads {
            let first = oldest.get(oldest.partition_point(|(_, record)| record.at < head.point));
            if let Some((item, _)) = first.filter(|(_, record)| record.time_ms < head.as_of_ms) {
                head.as_of_ms = 0;
                report(&mut self.found, Contradiction::StaleHead, head.item, *item);
            }
        }
    }

    /// Either claim of a pair may be the false one. One pass therefore goes up the heads, and another down.
    fn judge_floors(&mut self) {
        let index: Index = self.heads.iter().enumerate().map(|(number, it)| ((None, it.point, number), ())).collect();
        let mut order: Vec<usize> = index.iter().map(|((_, _, number), ())| *number).collect();
        for is_upward in [true, false] {
            let exceeds = |a: Option<StreamPoint>, b: Option<StreamPoint>| if is_upward { a > b } else { a < b };
            // The claim with the most extreme floor so far, and the same among those with another head.
            let (mut extreme, mut before, mut point) = (None::<(usize, Head)>, None, None);
            for &number in &order {
                let Some(head) = self.heads.get(number).copied().filter(|it| it.floor.is_some()) else { continue };
                if point.replace(head.point) != Some(head.point) {
                    before = extreme;
                }
                if let Some((other, rival)) = before.filter(|(_, rival)| exceeds(rival.floor, head.floor)) {
                    if !self.mark_floor(number) {
                        self.mark_floor(other);
                        report(&mut self.found, Contradiction::FloorRegression, head.item, rival.item);
                    }
                }
                if extreme.is_none_or(|(_, it)| exceeds(head.floor, it.floor)) {
                    extreme = Some((number, head));
                }
            }
            order.reverse();
        }
    }

    /// Returns whether the floor was reported before.
    fn mark_floor(&mut self, number: usize) -> bool {
        self.heads.get_mut(number).is_some_and(|head| replace(&mut head.is_floor_reported, true))
    }
}

/// The point and the number of a lane's first record from a point on.
fn first_record(index: &Index, lane: Bytes32, from: StreamPoint) -> Option<(StreamPoint, usize)> {
    let (&(of, at, number), ()) = index.since(&(Some(lane), from, 0)).next()?;
    (of == Some(lane)).then_some((at, number))
}

#[inline(never)]
fn report(found: &mut Vec<Evidence>, code: Contradiction, one: usize, other: usize) {
    found.push(Evidence { code, items: [one.min(other), one.max(other)] });
}
