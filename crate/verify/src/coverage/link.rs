//! The evidence of one batch, and the points that batches join at.

use alloc::vec::Vec;

use remuda_wire::preimage::checkpoint_genesis;
use remuda_wire::range::StreamPoint;
use remuda_wire::{object, Bytes32, Canonical, DecodeError};

use crate::fast::{FastState, VerifiedBatch};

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
}

/// Proof that a reader has its lanes' records of one batch.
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
        let receipt = batch.receipt();
        let first = StreamPoint::before_batch(receipt);
        let end = Point {
            position: StreamPoint { next_sequence: receipt.last_sequence, ..first }.next(),
            digest: receipt.digest(),
        };
        if first.next_sequence > 0 {
            return Self { previous: Some(receipt.previous_checkpoint), start: first, end };
        }
        let previous = before.last_checkpoint.filter(|_| before.tail == Some(receipt.previous_checkpoint));
        if first == StreamPoint::START || previous == Some(checkpoint_genesis(&receipt.context, &receipt.stream_id)) {
            return Self { previous: Some(Point::START.digest), start: StreamPoint::START, end };
        }
        Self { previous, start: previous.and(passed).unwrap_or(first), end }
    }

    /// The digest of the checkpoint before the batch, or zero for the stream's first batch.
    /// `None` for the first batch of an epoch whose transition was not seen.
    pub const fn previous(&self) -> Option<Bytes32> {
        self.previous
    }

    /// Whether the batch comes directly after `point`.
    pub fn follows(&self, point: &Point) -> bool {
        self.previous == Some(point.digest) && (self.start <= point.position || self.start.next_sequence == 0)
    }

    /// The bytes in which a link travels between a worker and its page. They are never stored or sent.
    pub fn export(&self) -> Vec<u8> {
        Exported { previous: self.previous, start: self.start, end: self.end }.to_bytes()
    }

    /// Reads the result of [`Link::export`].
    ///
    /// # Errors
    /// For any other bytes.
    pub fn import(bytes: &[u8]) -> Result<Self, DecodeError> {
        let Exported { previous, start, end } = Exported::from_bytes(bytes)?;
        Ok(Self { previous, start, end })
    }
}

object! {
    /// The encoding of a link.
    pub struct Exported {
        previous: Option<Bytes32>,
        start: StreamPoint,
        end: Point,
    }
}
