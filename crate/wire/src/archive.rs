//! The formats of Remuda's snapshot store. CIP-39 §15 leaves them to the application.

use crate::bound::MAX_CLOCK_SKEW_MS;
use crate::checkpoint::{CheckpointFrame, CheckpointReceipt};
use crate::codec::{Bytes, List, VersionOne};
use crate::delivery::RecordDelivery;
use crate::grant::{StreamGrant, Verb};
use crate::record::FastRecordId;
use crate::snapshot::SnapshotManifest;
use crate::Bytes32;

/// The largest content of a snapshot, after encryption.
pub const MAX_SNAPSHOT_BYTES: usize = 64 << 20;
/// The most batches in one page of history.
pub const MAX_PAGE_BATCHES: usize = 1_024;

object! {
    /// A snapshot of one lane. The holder of `grant` signs the manifest, whose signature is the file's last 64 bytes.
    pub struct SnapshotFile {
        version: VersionOne,
        receipt: CheckpointReceipt,
        grant: StreamGrant,
        /// In an encrypted stream: a 24-byte nonce, the ciphertext and its tag.
        content: Bytes<MAX_SNAPSHOT_BYTES>,
        manifest: SnapshotManifest,
    }
}

impl SnapshotFile {
    /// Whether the grant lets its holder append to the lane, and had not expired before the checkpoint. It checks no signature.
    pub fn grant_covers(&self, lane: &Bytes32) -> bool {
        let Self { grant, receipt, .. } = self;
        grant.verbs.contains(Verb::Append)
            && grant.lane_scope.contains(lane)
            && receipt.committed_at_ms <= grant.expires_at_ms.saturating_add(MAX_CLOCK_SKEW_MS)
    }
}

object! {
    /// One lane's records of one batch with their proof, as a subscription with the id zero would receive them.
    pub struct LaneBatch {
        records: List<RecordDelivery, 65_536>,
        checkpoint: CheckpointFrame,
    }
}

object! {
    /// The batches that have records of one lane, in order.
    pub struct HistoryPage {
        version: VersionOne,
        /// The end of the lane's last batch that the store no longer has.
        expired: Option<FastRecordId>,
        batches: List<LaneBatch, MAX_PAGE_BATCHES>,
    }
}
