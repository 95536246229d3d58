//! Proves many lanes in one replay of their stream.

use alloc::vec::Vec;

use remuda_wire::range::StreamPoint;

use super::{Coverage, Link, Point, Verdict};

/// Tells a caller where to replay from, and judges each lane by the replay. It does no I/O.
#[derive(Clone, Debug, Default)]
pub struct LaneReader {
    lanes: Vec<(Coverage, Point)>,
    replay: Coverage,
}

impl LaneReader {
    /// Adds a lane with the evidence that it has so far, and the checkpoint through which it is to be proven.
    pub fn add_lane(&mut self, coverage: Coverage, goal: Point) {
        self.lanes.push((coverage, goal));
    }

    /// Takes a batch of a replay that covers every lane.
    pub fn take_batch(&mut self, link: Link) {
        self.replay.add_batch(link);
    }

    /// Takes a signed floor that the replay has passed.
    pub fn take_floor(&mut self, position: StreamPoint) {
        self.replay.add_floor(position);
    }

    /// The verdict of each lane in the order of [`Self::add_lane`], and the start of the next replay if one is needed.
    pub fn finish(self) -> (Vec<Verdict>, Option<Point>) {
        let mut next: Option<Point> = None;
        let mut verdicts = Vec::new();
        for (mut coverage, goal) in self.lanes {
            self.replay.links.iter().for_each(|link| coverage.add_batch(*link));
            coverage.floor = coverage.floor.max(self.replay.floor);
            let verdict = coverage.verdict(goal);
            if let Verdict::Pending { after, .. } = verdict {
                next = next.filter(|it| it.position <= after.position).or(Some(after));
            }
            verdicts.push(verdict);
        }
        (verdicts, next)
    }
}
