//! The rows of stored snapshots.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::{object, Bytes32};

use crate::lane_index::Place;
use crate::quota::{Budget, Member};
use crate::table::{Blobs, Table};

/// By lane and number. The last of a lane is its current snapshot.
pub(crate) const VERSIONS: Table<(Bytes32, u64), Version> = Table::new("snapshot-versions");
/// The versions that upkeep has yet to visit, by their time, lane and number.
pub(crate) const AGES: Table<(u64, Bytes32, u64), bool> = Table::new("snapshot-ages");
pub(crate) const FILES: Blobs<(Bytes32, u64)> = Blobs::new("snapshot-chunks");
/// Lanes that the owner deleted. The value means nothing.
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
        self.schedule(transaction, key);
        Budget::Snapshots.charge(transaction, self.member, self.bytes + ROW_BYTES)
    }

    /// Makes upkeep prune the lane's history once this version is old enough.
    pub fn schedule(&self, transaction: &Transaction<'_>, (lane, number): (Bytes32, u64)) {
        AGES.put(transaction, (self.stored_at_ms, lane, number), &true);
    }

    pub fn remove(&self, transaction: &Transaction<'_>, key: (Bytes32, u64)) -> Result<()> {
        FILES.delete(transaction, key, self.bytes);
        VERSIONS.delete(transaction, key);
        AGES.delete(transaction, (self.stored_at_ms, key.0, key.1));
        Budget::Snapshots.refund(transaction, self.member, self.bytes + ROW_BYTES)
    }
}
