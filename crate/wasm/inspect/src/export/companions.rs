//! Shows whether a file has all edits and reactions of a lane whose companion it does not list.
//!
//! An exporter lists only the companions that have a record, so the others use none of its 512 lanes.

use std::collections::{BTreeMap, BTreeSet};

use remuda_wire::checkpoint::{bit, set_bits, CheckpointFrame};
use remuda_wire::claim::HeadClaim;
use remuda_wire::companion::{companion_of, is_companion};
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::coverage::Span;

/// How many of a lane's changes a file has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Changes {
    All,
    /// The file's own proofs or claims show that it may lack some.
    Lacking,
    /// A file of a standard stream has no claim about the companion. Release 0.8.0 asked for none.
    Unknown,
}

/// The part of a claim that is about one companion.
#[derive(Clone, Copy, Debug)]
struct Claimed {
    is_empty: bool,
    floor: StreamPoint,
    head: StreamPoint,
}

#[derive(Debug, Default)]
pub struct Companions {
    /// The lanes whose companion has a record in a batch of the file.
    changed: BTreeSet<Bytes32>,
    /// By companion.
    claims: BTreeMap<Bytes32, Claimed>,
    /// The point after the earliest record of a standard stream's file.
    first_record: Option<StreamPoint>,
}

impl Companions {
    /// Both ids share their first 192 bits. A deeper sibling in a lane's proof can therefore only be its companion.
    pub fn checkpoint(&mut self, frame: &CheckpointFrame) {
        for proof in frame.lanes.iter() {
            let companion = companion_of(&proof.lane_id);
            if set_bits(&proof.bitmap).any(|depth| bit(&proof.lane_id, depth) != bit(&companion, depth)) {
                self.changed.insert(proof.lane_id);
            }
        }
    }

    pub fn claim(&mut self, claim: &HeadClaim) {
        for lane in claim.lanes.iter().filter(|it| is_companion(&it.lane_id)) {
            let claimed = Claimed { is_empty: lane.head == StreamPoint::START, floor: claim.floor, head: claim.head };
            self.claims.insert(lane.lane_id, claimed);
        }
    }

    pub fn record(&mut self, after: StreamPoint) {
        self.first_record = Some(self.first_record.map_or(after, |first| first.min(after)));
    }

    pub fn of_fast_lane(&self, lane_id: &Bytes32) -> Changes {
        if self.changed.contains(lane_id) {
            Changes::Lacking
        } else {
            Changes::All
        }
    }

    /// The claim must reach from the file's first record to the end of the lane's `span`. A change follows its message.
    pub fn of_standard_lane(&self, lane_id: &Bytes32, span: &Span) -> Changes {
        let Some(claimed) = self.claims.get(&companion_of(lane_id)) else { return Changes::Unknown };
        let end = span.end.map_or_else(|| span.last(), |end| end.after);
        let is_from_start = self.first_record.is_none_or(|first| claimed.floor < first);
        if claimed.is_empty && is_from_start && claimed.head >= end {
            Changes::All
        } else {
            Changes::Lacking
        }
    }
}
