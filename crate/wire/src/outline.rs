//! The outline of a fast stream: which lanes have records in each batch. It is Remuda's extension of CIP-39.
//!
//! A reader rebuilds each checkpoint from these fields, so one pass proves any number of lanes.
//! `spec/OUTLINE.md` has the rules.

use crate::bound::MAX_BATCH_RECORDS;
use crate::bytes::{Bytes32, Signature};
use crate::codec::{List, VersionOne};
use crate::context::FinalizedView;
use crate::error::DecodeError;
use crate::transition::BrokerEpochTransition;

/// The most batches in a run, and the most runs in a page.
pub const MAX_OUTLINE_BATCHES: usize = 1_024;

object! {
    /// A lane that has records in a batch.
    pub struct OutlineLane {
        lane_id: Bytes32,
        /// The digest of its `LanePayloadV1`.
        leaf: Bytes32,
    }
}

object! {
    /// The fields of a checkpoint that do not follow from the one before it.
    pub struct OutlineBatch {
        served_at: FinalizedView,
        record_count: u32,
        committed_at_ms: u64,
        lanes: List<OutlineLane, 65_536>,
    }
    check |batch: &OutlineBatch| {
        let is_legal = (1..=MAX_BATCH_RECORDS).contains(&u64::from(batch.record_count));
        if is_legal { Ok(()) } else { Err(DecodeError::CheckpointShape) }
    };
}

object! {
    /// Consecutive batches of one broker epoch.
    pub struct OutlineRun {
        /// The transition into the epoch, if the run starts with its first batch.
        transition: Option<BrokerEpochTransition>,
        broker_epoch: u64,
        first_sequence: u64,
        previous_checkpoint: Bytes32,
        batches: List<OutlineBatch, MAX_OUTLINE_BATCHES>,
        /// The signature of the last checkpoint, whose digest covers the earlier ones.
        signature: Signature,
    }
}

object! {
    /// Ascending runs. The provider chooses where they start and end.
    pub struct OutlinePage {
        version: VersionOne,
        runs: List<OutlineRun, MAX_OUTLINE_BATCHES>,
    }
}
