//! Proves many lanes in one replay of their stream.

use alloc::vec::Vec;

use remuda_wire::range::StreamPoint;

use super::{Coverage, Link, Point, Step, Verdict};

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
    replay: Coverage,
}

impl LaneReader {
    /// Adds a lane with the evidence that it has so far, and the checkpoint through which it is to be proven.
    /// The caller takes the lane's records only from the batches that end after `taken_after`, so only those count.
    pub fn add_lane(&mut self, coverage: Coverage, goal: Point, taken_after: StreamPoint) {
        self.lanes.push(Lane { coverage, goal, taken_after });
    }

    /// Takes a step of a replay that covers every lane.
    pub fn take(&mut self, step: Step) {
        match step {
            Step::Batch(link) => self.replay.add_batch(link),
            Step::Floor(floor) => self.replay.add_floor(floor),
        }
    }

    /// The verdict of each lane in the order of [`Self::add_lane`], and the next replay if one is needed.
    pub fn finish(self) -> (Vec<Verdict>, Option<Request>) {
        let mut next: Option<Request> = None;
        let mut verdicts = Vec::new();
        let all = &self.replay.links[..];
        let is_chain = all.is_sorted_by(|one, next| next.follows(&one.end));
        for Lane { mut coverage, goal, taken_after } in self.lanes {
            let may_join = is_chain && coverage.links.is_empty();
            let mut rest = &all[all.partition_point(|link| link.end.position <= taken_after)..];
            while let Some(first) = rest.first() {
                let count = if may_join { run_length(rest, &coverage, goal) } else { 1 };
                coverage.add_batch(Link { end: rest[count - 1].end, ..*first });
                rest = &rest[count..];
            }
            coverage.floor = coverage.floor.max(self.replay.floor);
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

/// How many links at the start of a chain act as one for a lane, because its evidence names no point between them.
/// Joining them keeps the work for a lane independent of the length of the replay.
fn run_length(chain: &[Link], coverage: &Coverage, goal: Point) -> usize {
    let mut count = chain.len();
    for points in [&coverage.bases[..], &coverage.claimed, &coverage.unreadable, &coverage.skipped, &[goal]] {
        for point in points.iter().filter(|point| point.position > chain[0].start) {
            count = count.min(1 + chain.partition_point(|link| link.end.position < point.position));
        }
    }
    count
}
