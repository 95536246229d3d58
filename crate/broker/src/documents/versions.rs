//! The rows of stored snapshots.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::{object, Bytes32};

use crate::lane_index::Place;
use crate::quota::{Budget, Member};
use crate::table::{Blobs, Table};

/// By lane and number. The last of a lane is its current snapshot.
pub(crate) const VERSIONS: Table<(Bytes32, u64), Version> = Table::new("snapshot-versions");
pub(crate) const FILES: Blobs<(Bytes32, u64)> = Blobs::new("snapshot-chunks");
/// Lanes that the owner deleted. The value is true while their records may still be on disk.
pub(crate) const DELETED: Table<Bytes32, bool> = Table::new("deleted-lanes");
/// What the keys and index rows of a document or a version add.
pub(crate) const ROW_BYTES: u64 = 200;

object! {
    pub struct Version {
        place: Place,
        generation: u64,
        member: Member,
        stored_at_ms: u64,
        bytes: u64,
        /// Whether it is the first of its day. Its member's next upload then leaves it.
        is_daily: bool,
    }
}

impl Version {
    /// All versions of a lane, oldest first.
    pub fn list(source: &dyn Read, lane: Bytes32) -> Result<Vec<(u64, Self)>> {
        VERSIONS
            .range(source, (lane, 0)..=(lane, u64::MAX))
            .map(|row| row.map(|((_, number), it)| (number, it)))
            .collect()
    }

    pub fn insert(&self, transaction: &Transaction<'_>, key: (Bytes32, u64), file: &[u8]) -> Result<()> {
        FILES.put(transaction, key, file);
        VERSIONS.put(transaction, key, self);
        Budget::Snapshots.charge(transaction, self.member, self.bytes + ROW_BYTES)
    }

    pub fn remove(&self, transaction: &Transaction<'_>, key: (Bytes32, u64)) -> Result<()> {
        FILES.delete(transaction, key, self.bytes);
        VERSIONS.delete(transaction, key);
        Budget::Snapshots.refund(transaction, self.member, self.bytes + ROW_BYTES)
    }
}
