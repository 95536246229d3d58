//! Decides whether a reader has every record of a lane of a fast stream.
//!
//! ```text
//! answers ─▶ verify ─▶ links, floors ─▶ Coverage ─▶ Verdict
//!    ▲                                     │
//!    └──────────── LaneReader ◀────────────┘   asks for what is missing
//! ```
//! A stretch without evidence is unknown. Evidence joins by digest, and its order does not matter.

mod import;
mod link;
mod outline;
mod reader;
mod span;
#[cfg(test)]
mod tests;

use alloc::vec::Vec;
use core::ops::Range;

use remuda_wire::claim::HeadClaim;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

pub use import::{is_whole_import, ImportedItem};
pub use link::{Floor, Link, Point, Step};
pub use outline::{outline_spans, verify_outline};
pub use reader::{LaneReader, Request};
pub use span::{EmptySpan, Span};

/// What the evidence shows about a lane from the start of its stream through a goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The reader has every record of the goal's history.
    Proven,
    /// The reader has every retained record that it can read. Others have expired or are unreadable.
    Expired,
    /// The batches after a point are unknown.
    Pending {
        /// The point at which the proof continues.
        after: Point,
        /// Whether the proof through that point has a hole that cannot be filled.
        is_unprovable: bool,
    },
    /// The batches and the reader's checkpoints belong to different histories.
    Forked,
    /// The goal's history is covered, but the reader has also taken content from another one.
    Mixed,
}

impl Verdict {
    /// The mark of content that ends at `goal` and has this verdict. `None` if the verdict has found two histories.
    pub const fn mark(self, goal: Point) -> Option<Mark> {
        match self {
            Self::Proven => Some(Mark { proven: goal, is_unprovable: false }),
            Self::Expired => Some(Mark { proven: goal, is_unprovable: true }),
            Self::Pending { after, is_unprovable } => Some(Mark { proven: after, is_unprovable }),
            Self::Forked | Self::Mixed => None,
        }
    }
}

/// How far the content of a snapshot or a stored copy is proven. Its author vouches for it, as for the content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    /// The proof has reached this point.
    pub proven: Point,
    /// Whether it has a hole. No later evidence fills it, because it may lie in a stream that this one was copied from.
    pub is_unprovable: bool,
}

/// Whether a claim says that a lane has no record in the batch that ends before `end` (`spec/CLAIMS.md`).
pub fn denies(claim: &HeadClaim, lane: Bytes32, end: StreamPoint) -> bool {
    claim.floor < end && end <= claim.head && claim.lanes.iter().any(|it| it.lane_id == lane && it.head < end)
}

/// The evidence about one lane.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// Ascending by the position of their ends. Each batch occurs once.
    links: Vec<Link>,
    /// The batches before this position have expired.
    floor: Option<StreamPoint>,
    /// The points through which snapshots are complete.
    bases: Vec<Point>,
    /// The checkpoints of content that the provider chose.
    claimed: Vec<Point>,
    unreadable: Vec<Point>,
    skipped: Vec<Point>,
    is_unprovable: bool,
}

/// A point that the evidence leads to, and whether no record is lacking on the way.
type Reached = (Point, bool);

impl Coverage {
    /// Adds a batch whose records of the lane the reader has taken.
    pub fn add_batch(&mut self, link: Link) {
        let at = self.links.partition_point(|it| it.end.position < link.end.position);
        let mut peers = self.links[at..].iter_mut().take_while(|it| it.end.position == link.end.position);
        match peers.find(|it| it.end == link.end) {
            Some(known) if link.start < known.start => {
                *known = Link { previous: link.previous.or(known.previous), ..link }
            }
            Some(known) => known.previous = known.previous.or(link.previous),
            None => self.links.insert(at, link),
        }
    }

    /// Adds a signed floor.
    pub fn add_floor(&mut self, Floor(position): Floor) {
        self.floor = self.floor.max(Some(position));
    }

    /// Adds content that ends at `end`, with its mark.
    pub fn add_snapshot(&mut self, end: Point, Mark { proven, is_unprovable }: Mark) {
        if proven == end || proven.position < end.position {
            self.bases.push(proven);
        }
        self.add_claimed(end);
        self.is_unprovable |= is_unprovable;
    }

    /// Notes content that the reader took from the provider's index. It proves nothing, and must lie in the goal's history.
    pub fn add_claimed(&mut self, end: Point) {
        self.claimed.push(end);
    }

    /// Notes a batch with a record of the lane that the reader cannot use.
    pub fn add_unreadable(&mut self, end: Point) {
        self.unreadable.push(end);
    }

    /// Notes a batch with records of the lane that the reader has not taken. No proof passes it.
    pub fn add_skipped(&mut self, end: Point) {
        self.skipped.push(end);
    }

    /// Judges the lane through `goal`. The goal's position may be that of any record under its checkpoint.
    pub fn verdict(&self, goal: Point) -> Verdict {
        let is_usable = |base: &&Point| base.position < goal.position || base.digest == goal.digest;
        let bases: Vec<Point> = [&Point::START].into_iter().chain(&self.bases).filter(is_usable).copied().collect();
        let reached = self.reach(&bases);
        let all = || bases.iter().map(|base| (*base, true)).chain(reached.iter().copied());
        let at_goal = all().find(|(point, _)| point.digest == goal.digest);
        match at_goal.or_else(|| self.has_expired(goal.position).then_some((goal, false))) {
            Some((end, _)) if self.has_foreign_claim(end) => return Verdict::Mixed,
            Some((_, true)) if !self.is_unprovable => return Verdict::Proven,
            Some(_) => return Verdict::Expired,
            None => {}
        }
        let rank = |(point, is_whole): &Reached| (point.position, *is_whole, point.digest);
        let (after, is_whole) = all().max_by_key(rank).unwrap_or((Point::START, true));
        if after.position >= goal.position || self.has_foreign_claim(after) {
            return Verdict::Forked;
        }
        Verdict::Pending { after, is_unprovable: self.is_unprovable || !is_whole }
    }

    /// The unknown stretches between its links, descending.
    /// Links that overlap need no digest here, because an audit reports two histories of one record as a fork.
    pub(crate) fn holes(&self) -> Vec<Range<StreamPoint>> {
        let (mut holes, mut earliest) = (Vec::new(), None::<&Link>);
        for link in self.links.iter().rev() {
            if let Some(next) = earliest.filter(|next| link.end.position <= next.start && !next.names(&link.end)) {
                holes.push(link.end.position..next.start);
            }
            earliest = earliest.filter(|next| next.start <= link.start).or(Some(link));
        }
        holes
    }

    fn has_expired(&self, position: StreamPoint) -> bool {
        self.floor >= Some(position)
    }

    /// The ends of the batches that follow a base, a floor or one another.
    fn reach(&self, bases: &[Point]) -> Vec<Reached> {
        let mut reached: Vec<Reached> = Vec::new();
        for link in self.links.iter().filter(|link| !self.skipped.contains(&link.end)) {
            let is_whole = if bases.iter().any(|base| link.follows(base)) {
                Some(true)
            } else {
                let previous = reached.iter().rev().find(|(point, _)| link.follows(point));
                previous.map(|(_, is_whole)| *is_whole).or_else(|| self.has_expired(link.start).then_some(false))
            };
            if let Some(is_whole) = is_whole {
                reached.push((link.end, is_whole && !self.unreadable.contains(&link.end)));
            }
        }
        reached
    }

    /// Whether the batches that lead to `end` pass a claimed checkpoint without containing it.
    fn has_foreign_claim(&self, end: Point) -> bool {
        let mut chain: Vec<&Link> = Vec::new();
        for link in self.links.iter().rev() {
            if chain.last().map_or(link.end == end, |next| next.follows(&link.end)) {
                chain.push(link);
            }
        }
        let Some(first) = chain.last() else { return false };
        self.claimed.iter().filter(|it| first.start < it.position && it.position <= end.position).any(|claim| {
            let at = chain.partition_point(|link| link.end.position > claim.position);
            chain.get(at).is_none_or(|link| link.end != *claim)
        })
    }
}
