//! Compares signed claims with the records that the same key has signed (`spec/CLAIMS.md`).

use remuda_wire::claim::HeadClaim;
use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::Contradiction;
use remuda_wire::Bytes32;

use crate::evidence::GENERATION_OBJECTS;
use crate::sorted::SortedMap;

/// Stands for the whole stream. No lane has this id, because lane ids are hashes.
pub(super) const STREAM: Bytes32 = Bytes32([0xff; 32]);

/// Something that the provider has signed.
#[derive(Clone, Copy, Debug)]
pub(super) enum Statement<'a> {
    /// A record, by the point before it.
    Record {
        lane: Bytes32,
        at: StreamPoint,
        time_ms: u64,
    },
    Claim(&'a HeadClaim),
}

/// A record at `point`, or a claim whose head is `point`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    pub item: usize,
    pub point: StreamPoint,
    pub time_ms: u64,
}

pub(super) type Entries = SortedMap<(Bytes32, StreamPoint), Entry>;

/// A contradiction, and the earlier item.
type Found = Option<(Contradiction, usize)>;

/// The claims and records of one signer.
#[derive(Debug, Default)]
pub(super) struct ClaimPool {
    records: Entries,
    /// By the point from which each claims that its lane is empty.
    claims: Entries,
    /// The claim with the highest floor, and that floor.
    floor: Option<(StreamPoint, Entry)>,
    has_forgotten: bool,
}

impl ClaimPool {
    /// Whether it is certain that no record of the lane at this point was added.
    pub fn lacks(&self, lane: Bytes32, at: StreamPoint) -> bool {
        !self.has_forgotten && self.records.get(&(lane, at)).is_none()
    }

    /// Adds an authentic statement.
    pub fn add(&mut self, item: usize, statement: Statement<'_>) -> Found {
        if self.records.len() + self.claims.len() > 2 * GENERATION_OBJECTS {
            *self = Self { has_forgotten: true, ..Self::default() };
        }
        match statement {
            Statement::Record { lane, at, time_ms } => {
                let record = Entry { item, point: at, time_ms };
                self.record(lane, record).or(self.record(STREAM, record))
            }
            Statement::Claim(claim) => {
                let entry = Entry { item, point: claim.head, time_ms: claim.as_of_ms };
                let mut found = self.claim(STREAM, claim.head, entry);
                for lane in claim.lanes.iter() {
                    found = self.claim(lane.lane_id, lane.head.max(claim.floor), entry).or(found);
                }
                let (floor, highest) = *self.floor.get_or_insert((claim.floor, entry));
                if claim.floor > floor {
                    self.floor = Some((claim.floor, entry));
                }
                // The claim of a skip names no request, and states no floor.
                let has_regressed = claim.request != Bytes32::ZERO && highest.point < claim.head && floor > claim.floor;
                found.or(has_regressed.then_some((Contradiction::FloorRegression, highest.item)))
            }
        }
    }

    #[inline(never)]
    fn record(&mut self, lane: Bytes32, record: Entry) -> Found {
        if self.records.insert((lane, record.point), record).is_some() {
            return None;
        }
        let (_, claim) = self.claims.before(&(lane, record.point.next())).filter(|((of, _), _)| *of == lane)?;
        Some((judge(claim, &record)?, claim.item))
    }

    #[inline(never)]
    fn claim(&mut self, lane: Bytes32, from: StreamPoint, claim: Entry) -> Found {
        let known = self.claims.get(&(lane, from));
        if known.is_none_or(|known| (claim.point, claim.time_ms) > (known.point, known.time_ms)) {
            self.claims.insert((lane, from), claim);
        }
        let (_, record) = self.records.since(&(lane, from)).next().filter(|((of, _), _)| *of == lane)?;
        Some((judge(&claim, record)?, record.item))
    }
}

/// Judges a record that lies after the last one that a claim admits.
fn judge(claim: &Entry, record: &Entry) -> Option<Contradiction> {
    if record.point < claim.point {
        return Some(Contradiction::FalseClaim);
    }
    (record.time_ms < claim.time_ms).then_some(Contradiction::StaleHead)
}
