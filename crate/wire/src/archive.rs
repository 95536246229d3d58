//! The formats of Remuda's snapshot store. CIP-39 §15 leaves them to the application.

use crate::checkpoint::{CheckpointFrame, CheckpointReceipt};
use crate::codec::{Bytes, List, VersionOne};
use crate::delivery::RecordDelivery;
use crate::grant::StreamGrant;
use crate::record::FastRecordId;
use crate::snapshot::SnapshotManifest;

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
