//! The sealed inputs of a coverage, and the points that they join at.

use alloc::vec::Vec;
use core::ops::Range;

use remuda_wire::audit::HeldObject;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::preimage::checkpoint_genesis;
use remuda_wire::range::StreamPoint;
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::{object, union, Bytes32, Canonical, DecodeError};

use crate::authentic::Verified;
use crate::fast::{FastState, VerifiedBatch};
use crate::retention::JustifiedRefusal;
use crate::sorted::SortedMap;

object! {
    /// The end of a checkpoint. Two histories may share a position, but never a digest.
    #[derive(Copy)]
    pub struct Point {
        position: StreamPoint,
        digest: Bytes32,
    }
}

impl Point {
    /// The start of every history. No checkpoint has the digest zero.
    pub const START: Self = Self { position: StreamPoint::START, digest: Bytes32::ZERO };

    /// The end of a checkpoint, whether it is authentic or not.
    pub fn after(receipt: &CheckpointReceipt) -> Self {
        let last = StreamPoint { broker_epoch: receipt.broker_epoch, next_sequence: receipt.last_sequence };
        Self { position: last.next(), digest: remuda_wire::Signed::digest(receipt) }
    }

    /// The digest by which a point names a checkpoint. A transition names `genesis` where a point has zero.
    pub fn digest_of(checkpoint: Bytes32, genesis: Bytes32) -> Bytes32 {
        if checkpoint == genesis {
            Self::START.digest
        } else {
            checkpoint
        }
    }
}

/// Proof that a reader has its lanes' records of one batch. In an audit it stands for any unbroken part of a chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link {
    pub(super) previous: Option<Bytes32>,
    /// No record lies between this position and the batch.
    pub(super) start: StreamPoint,
    pub(super) end: Point,
}

impl Link {
    /// `before` is the verifier's state before the batch, and `passed` the end of the batch or floor that it stood at.
    /// Only the first batch of an epoch needs them, because it names a transition and not a checkpoint.
    pub fn new<R>(batch: &VerifiedBatch<R>, before: &FastState, passed: Option<StreamPoint>) -> Self {
        Self::of(batch.receipt(), batch.receipt().digest(), before, passed)
    }

    /// The caller has authenticated `receipt`, whose digest is `digest`.
    pub(super) fn of(
        receipt: &CheckpointReceipt,
        digest: Bytes32,
        before: &FastState,
        passed: Option<StreamPoint>,
    ) -> Self {
        let first = StreamPoint::before_batch(receipt);
        let end = Point { position: StreamPoint { next_sequence: receipt.last_sequence, ..first }.next(), digest };
        if first.next_sequence > 0 {
            return Self { previous: Some(receipt.previous_checkpoint), start: first, end };
        }
        let previous = before.last_checkpoint.filter(|_| before.tail == Some(receipt.previous_checkpoint));
        if first == StreamPoint::START || previous == Some(checkpoint_genesis(&receipt.context, &receipt.stream_id)) {
            return Self { previous: Some(Point::START.digest), start: StreamPoint::START, end };
        }
        Self { previous, start: previous.and(passed).unwrap_or(first), end }
    }

    /// The link of one batch as an audit sees it: its predecessor may be a transition.
    pub(crate) fn of_checkpoint(receipt: &Verified<CheckpointReceipt>) -> Self {
        let start = StreamPoint::before_batch(receipt);
        let position = StreamPoint { next_sequence: receipt.last_sequence, ..start }.next();
        Self { previous: Some(receipt.previous_checkpoint), start, end: Point { position, digest: receipt.digest() } }
    }

    /// The links of a standard stream's record in the chain of its stream, and in that of its lane.
    pub(crate) fn of_receipt(receipt: &Verified<AppendReceipt>) -> [Self; 2] {
        let start = StreamPoint::before(receipt.record_id);
        let end = Point { position: start.next(), digest: receipt.digest() };
        [receipt.previous_global_receipt, receipt.previous_lane_receipt].map(|it| Self {
            previous: Some(it),
            start,
            end,
        })
    }

    /// Extends it through `next`, which a verifier has accepted as its successor.
    pub(crate) const fn extend(&mut self, next: Self) {
        self.end = next.end;
    }

    /// The same link, with a predecessor that is a transition replaced by the checkpoint that the transition names.
    pub(crate) fn resolve(self, transitions: &SortedMap<Bytes32, Bytes32>) -> Self {
        Self { previous: self.previous.map(|it| transitions.get(&it).copied().unwrap_or(it)), ..self }
    }

    /// The positions before its first record and after its last.
    pub(crate) const fn range(&self) -> Range<StreamPoint> {
        self.start..self.end.position
    }

    /// The digest of the checkpoint before the batch, or zero for the stream's first batch.
    /// `None` for the first batch of an epoch whose transition was not seen.
    pub const fn previous(&self) -> Option<Bytes32> {
        self.previous
    }

    /// The digest that a reader's content must end with for the batch to continue it, if that content ends at `position`.
    pub fn previous_at(&self, position: StreamPoint) -> Option<Bytes32> {
        self.previous.filter(|&digest| self.follows(&Point { position, digest }))
    }

    pub(super) fn names(&self, point: &Point) -> bool {
        self.previous == Some(point.digest)
    }

    /// The batch's checkpoint.
    pub const fn end(&self) -> Point {
        self.end
    }

    /// Whether the batch comes directly after `point`.
    pub fn follows(&self, point: &Point) -> bool {
        self.names(point) && (self.start <= point.position || self.start.next_sequence == 0)
    }
}

/// Proof that the provider has signed a floor of a fast stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Floor(pub(super) StreamPoint);

impl Floor {
    /// `None` for the floor of a standard stream or of a group.
    pub fn new(refusal: &JustifiedRefusal) -> Option<Self> {
        let HeldObject::FastRetentionAnchor(anchor) = &**refusal.anchor() else { return None };
        Some(Self(StreamPoint { broker_epoch: anchor.broker_epoch, next_sequence: anchor.first_retained_sequence }))
    }

    /// The batches before this position have expired.
    pub const fn position(self) -> StreamPoint {
        self.0
    }
}

/// One verified step of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// It has delivered a batch.
    Batch(Link),
    /// It has passed expired batches.
    Floor(Floor),
}

impl Step {
    /// The bytes in which a step travels between a worker and its page. They are never stored or sent.
    pub fn export(self) -> Vec<u8> {
        match self {
            Self::Batch(Link { previous, start, end }) => Exported::Batch(ExportedLink { previous, start, end }),
            Self::Floor(Floor(position)) => Exported::Floor(position),
        }
        .to_bytes()
    }

    /// Reads the result of [`Step::export`].
    ///
    /// # Errors
    /// For any other bytes.
    pub fn import(bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(match Exported::from_bytes(bytes)? {
            Exported::Batch(ExportedLink { previous, start, end }) => Self::Batch(Link { previous, start, end }),
            Exported::Floor(position) => Self::Floor(Floor(position)),
        })
    }
}

object! {
    /// The encoding of a link.
    pub struct ExportedLink {
        previous: Option<Bytes32>,
        start: StreamPoint,
        end: Point,
    }
}

union! {
    /// The encoding of a step.
    pub enum Exported: u8 {
        Batch(link: ExportedLink) = 1,
        Floor(position: StreamPoint) = 2,
    }
}
