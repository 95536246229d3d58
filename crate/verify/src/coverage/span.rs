//! Consecutive batches as one piece of evidence, so that a proof does not grow with the batches of other lanes.

use alloc::vec::Vec;
use core::ops::Range;

use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::{Link, Point};

/// Consecutive batches. Only the last one may have a record of the lanes that were asked about.
#[derive(Clone, Debug)]
pub struct Span {
    pub(super) link: Link,
    pub(super) lanes: Vec<Bytes32>,
}

impl Span {
    pub(crate) const fn between(start: Point, end: Point, lanes: Vec<Bytes32>) -> Self {
        Self { link: Link { previous: Some(start.digest), start: start.position, end }, lanes }
    }

    /// Evidence for those lanes. It holds for one of [`Self::lanes`] only if the reader has taken that lane's records.
    pub const fn link(&self) -> Link {
        self.link
    }

    /// Those of the lanes that have a record in it.
    pub fn lanes(&self) -> &[Bytes32] {
        &self.lanes
    }
}

/// Proof that consecutive batches of one epoch have no record of some lanes.
/// Only [`crate::summary::VerifiedSummary`] and [`crate::fast::Share`] make one.
#[derive(Clone, Copy, Debug)]
pub struct EmptySpan {
    first: StreamPoint,
    predecessor: Bytes32,
    end: Point,
}

impl EmptySpan {
    pub(crate) const fn between(start: Point, end: Point) -> Self {
        Self { first: start.position, predecessor: start.digest, end }
    }

    /// The positions before its first record and after its last.
    pub const fn range(&self) -> Range<StreamPoint> {
        self.first..self.end.position
    }

    /// The checkpoint or transition that its first batch names.
    pub const fn predecessor(&self) -> Bytes32 {
        self.predecessor
    }

    /// The digest of its last checkpoint.
    pub const fn digest(&self) -> Bytes32 {
        self.end.digest
    }
}
