//! A verified run of the outline, in the form that a reader stores (`spec/OUTLINE.md`).

use alloc::vec::Vec;

use remuda_wire::outline::{OutlineRun, MAX_OUTLINE_BATCHES};
use remuda_wire::preimage::checkpoint_genesis;
use remuda_wire::range::StreamPoint;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::{object, Bytes, Bytes32, Canonical, DecodeError, List, VersionOne};

use super::{verify_outline, Point};
use crate::authentic::{Authority, KeySource};
use crate::sorted::SortedMap;

/// A page ends with the batch that reaches 1,024 listed lanes, and a batch has at most 65,536.
const MAX_LANES: usize = MAX_OUTLINE_BATCHES + 65_536;
const MAX_BATCHES_BYTES: usize = 1 << 20;

object! {
    /// One batch of a stored run.
    pub struct RunBatch {
        record_count: u32,
        digest: Bytes32,
        /// Indexes into the lanes of the run.
        lanes: List<u32, MAX_LANES>,
    }
}

pub(super) type RunBatches = List<RunBatch, MAX_OUTLINE_BATCHES>;

object! {
    /// The encoding of a [`VerifiedRun`].
    pub struct RunRow {
        version: VersionOne,
        transition: Option<BrokerEpochTransition>,
        start: StreamPoint,
        /// The last checkpoint before the run, or zero if the stream has none.
        previous: Bytes32,
        /// The checkpoint or transition that the first batch names.
        predecessor: Bytes32,
        end: Point,
        committed_at_ms: Option<u64>,
        lanes: List<Bytes32, MAX_LANES>,
        /// Encoded [`RunBatches`]. Most readers pass a run without decoding them.
        batches: Bytes<MAX_BATCHES_BYTES>,
    }
}

/// Proof of the lanes that have records in consecutive batches of one epoch. A run without batches is only a transition.
#[derive(Clone, Debug)]
pub struct VerifiedRun(pub(super) RunRow);

impl VerifiedRun {
    /// Verifies a run of an outline page.
    ///
    /// # Errors
    /// Those of [`verify_outline`], and [`VerifyError::TransitionLineage`] unless exactly the start of an epoch has its transition.
    pub fn verify(authority: &Authority<'_, impl KeySource>, run: &OutlineRun) -> Result<Self, Refusal> {
        let start = StreamPoint { broker_epoch: run.broker_epoch, next_sequence: run.first_sequence };
        let entered = run.transition.map(|transition| transition.replacement_broker_epoch);
        if entered != (start.next_sequence == 0).then_some(start.broker_epoch) {
            return Err(VerifyError::TransitionLineage.into());
        }
        let links = verify_outline(authority, run, Point::START)?;
        let genesis = checkpoint_genesis(authority.context, authority.stream_id);
        let previous = match links.first() {
            Some(first) => first.previous,
            None => run.transition.map(|transition| Point::digest_of(transition.last_durable_checkpoint, genesis)),
        };
        let previous = previous.ok_or(VerifyError::CheckpointPredecessor)?;
        let mut indexes = SortedMap::new();
        let mut lanes = Vec::new();
        let mut batches = Vec::new();
        for (batch, link) in run.batches.iter().zip(&links) {
            let listed = batch.lanes.iter().map(|lane| {
                *indexes.get_or_insert_with(lane.lane_id, || {
                    lanes.push(lane.lane_id);
                    u32::try_from(lanes.len() - 1).unwrap_or(u32::MAX)
                })
            });
            let lanes = List::new(listed.collect()).map_err(too_long)?;
            batches.push(RunBatch { record_count: batch.record_count, digest: link.end.digest, lanes });
        }
        Ok(Self(RunRow {
            version: VersionOne,
            transition: run.transition,
            start,
            previous,
            predecessor: run.previous_checkpoint,
            end: links.last().map_or(Point { position: start, digest: previous }, |last| last.end),
            committed_at_ms: run.batches.last().map(|last| last.committed_at_ms),
            lanes: List::new(lanes).map_err(too_long)?,
            batches: Bytes::new(RunBatches::new(batches).map_err(too_long)?.to_bytes()).map_err(too_long)?,
        }))
    }

    /// The position after its last batch or its transition. Stored runs are ordered by it.
    pub const fn end(&self) -> StreamPoint {
        self.0.end.position
    }

    /// The provider's date of its last batch.
    pub const fn committed_at_ms(&self) -> Option<u64> {
        self.0.committed_at_ms
    }

    /// The bytes for the reader's own storage.
    pub fn export(&self) -> Vec<u8> {
        self.0.to_bytes()
    }

    /// Reads the result of [`Self::export`]. It verifies nothing, so the bytes must come from the reader's own storage.
    ///
    /// # Errors
    /// For any other bytes.
    pub fn import(bytes: &[u8]) -> Result<Self, DecodeError> {
        RunRow::from_bytes(bytes).map(Self)
    }
}

fn too_long<E>(_: E) -> DecodeError {
    DecodeError::LengthOverBound
}
