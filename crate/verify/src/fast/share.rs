//! One reader's share of a subscription that verifies more lanes than the reader's own.

use alloc::vec::Vec;

use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::VerifyError;

use super::{AdoptedTransition, Assurance, FastState, VerifiedBatch};
use crate::coverage::{EmptySpan, Point};

/// Follows the batches of a wider subscription by their digests. That subscription may start earlier, or start again.
///
/// A batch without a record of the reader's lanes only extends a span. The reader gets that span before its next batch.
#[derive(Clone, Copy, Debug)]
pub struct Share {
    /// The end of the evidence that the reader has taken.
    taken: Point,
    /// The end of the span that follows it.
    reached: Point,
}

/// The span before a batch or a transition, if there is one.
pub type Lead = Option<EmptySpan>;

impl Share {
    /// Starts after the checkpoint or transition at `start`.
    pub const fn new(start: Point) -> Self {
        Self { taken: start, reached: start }
    }

    /// Every record of the reader's lanes before this position has been given to it.
    pub const fn reached(&self) -> StreamPoint {
        self.reached.position
    }

    /// Takes the batches that have had no record for the reader since its last evidence.
    pub fn take_span(&mut self) -> Lead {
        let taken = core::mem::replace(&mut self.taken, self.reached);
        (taken != self.reached).then(|| EmptySpan::between(taken, self.reached))
    }

    /// Takes a batch whose subscription covers the reader's lanes. `is_own` selects their records, and is `None` if it has none.
    /// Returns the batch as those lanes have it, unless it is a repeat or has no such record.
    ///
    /// # Errors
    /// [`VerifyError::CheckpointPredecessor`] if the batch is of another history, or does not follow the last one.
    pub fn take_batch<R: Clone>(
        &mut self,
        batch: &VerifiedBatch<R>,
        is_own: Option<impl Fn(&R) -> bool>,
    ) -> Result<Option<(Lead, VerifiedBatch<R>)>, VerifyError> {
        let Some(end) = self.end_if_new(batch.state())? else { return Ok(None) };
        if batch.receipt.previous_checkpoint != self.reached.digest {
            return Err(VerifyError::CheckpointPredecessor);
        }
        let Some(is_own) = is_own else {
            self.reached = end;
            return Ok(None);
        };
        let records: Vec<_> = batch.records.iter().filter(|record| is_own(record)).cloned().collect();
        let lead = self.take_span();
        *self = Self::new(end);
        let receipt = batch.receipt.clone();
        Ok(Some((lead, VerifiedBatch { receipt, records, assurance: Assurance::LaneSet, ..*batch })))
    }

    /// Takes a transition. Returns `None` for a repeat. The reader's position must still check the transition's link.
    ///
    /// # Errors
    /// [`VerifyError::CheckpointPredecessor`] for another history, and [`VerifyError::TransitionLineage`] after a hole.
    pub fn take_transition(&mut self, adopted: &AdoptedTransition) -> Result<Option<Lead>, VerifyError> {
        let Some(end) = self.end_if_new(adopted.state())? else { return Ok(None) };
        let previous = adopted.transition().previous_lineage.map(|lineage| lineage.broker_epoch);
        if previous != Some(self.reached.position.broker_epoch) {
            return Err(VerifyError::TransitionLineage);
        }
        let lead = self.take_span();
        *self = Self::new(end);
        Ok(Some(lead))
    }

    fn end_if_new(&self, after: &FastState) -> Result<Option<Point>, VerifyError> {
        let (position, digest) = after.position().zip(after.tail).ok_or(VerifyError::CheckpointPredecessor)?;
        if position == self.reached.position && digest != self.reached.digest {
            return Err(VerifyError::CheckpointPredecessor);
        }
        Ok((position > self.reached.position).then_some(Point { position, digest }))
    }
}
