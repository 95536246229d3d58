//! Proves many lanes in one replay of their stream.

use alloc::vec::Vec;

use remuda_wire::range::StreamPoint;

use super::{Coverage, Point, Step, Verdict};

/// The replay that the pending lanes need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// It starts after this checkpoint.
    pub after: Point,
    /// It ends with the batch that reaches this position.
    pub through: StreamPoint,
}

#[derive(Clone, Debug)]
struct Lane {
    coverage: Coverage,
    goal: Point,
    taken_after: StreamPoint,
}

/// Tells a caller which stretch to replay, and judges each lane by the replay. It does no I/O.
#[derive(Clone, Debug, Default)]
pub struct LaneReader {
    lanes: Vec<Lane>,
}

impl LaneReader {
    /// Adds a lane with the evidence that it has so far, and the checkpoint through which it is to be proven.
    /// The caller takes the lane's records only from the batches that end after `taken_after`, so only those count.
    pub fn add_lane(&mut self, coverage: Coverage, goal: Point, taken_after: StreamPoint) {
        self.lanes.push(Lane { coverage, goal, taken_after });
    }

    /// Takes a step of a replay that covers every lane added so far.
    pub fn take(&mut self, step: Step) {
        for Lane { coverage, taken_after, .. } in &mut self.lanes {
            match step {
                Step::Batch(link) if link.end.position > *taken_after => coverage.add_batch(link),
                Step::Batch(_) => {}
                Step::Floor(floor) => coverage.add_floor(floor),
            }
        }
    }

    /// The verdict of each lane in the order of [`Self::add_lane`], and the next replay if one is needed.
    pub fn finish(self) -> (Vec<Verdict>, Option<Request>) {
        let mut next: Option<Request> = None;
        let mut verdicts = Vec::new();
        for Lane { coverage, goal, .. } in self.lanes {
            let verdict = coverage.verdict(goal);
            if let Verdict::Pending { after, .. } = verdict {
                let request = next.get_or_insert(Request { after, through: goal.position });
                request.through = request.through.max(goal.position);
                if after.position < request.after.position {
                    request.after = after;
                }
            }
            verdicts.push(verdict);
        }
        (verdicts, next)
    }
}
