//! Which batches have records of which lane. The index moves in the same transaction as the batches.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use redb::{ReadableTable, TableDefinition, WriteTransaction};
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::record::RecordId;
use remuda_wire::{object, Bytes32, Canonical, VersionOne};

use crate::lane_book::{self, LaneRow};
use crate::store::{Store, StoredRecord};

/// A lane, an epoch and the last sequence of a batch.
pub(super) type BatchKey = ([u8; 32], u64, u64);

/// The value is empty while the broker retains the batch, and a `LaneBatch` after that.
pub(super) const BATCHES: TableDefinition<'_, BatchKey, &[u8]> = TableDefinition::new("snapshot-batches");
/// lane -> LaneState
pub(super) const LANES: TableDefinition<'_, [u8; 32], &[u8]> = TableDefinition::new("snapshot-lanes");
/// lane -> SnapshotFile
pub(super) const FILES: TableDefinition<'_, [u8; 32], &[u8]> = TableDefinition::new("snapshot-files");
/// The bytes that count against the quota. A folder without this value has no index yet.
const USED: &str = "snapshot-bytes";

object! {
    /// The end of a batch.
    #[derive(Copy, PartialOrd, Ord)]
    pub struct Place {
        epoch: u64,
        sequence: u64,
    }
}

impl Place {
    pub(super) const LAST: Self = Self { epoch: u64::MAX, sequence: u64::MAX };

    pub(super) const fn of(receipt: &CheckpointReceipt) -> Self {
        Self { epoch: receipt.broker_epoch, sequence: receipt.last_sequence }
    }

    pub(super) const fn of_key((_, epoch, sequence): BatchKey) -> Self {
        Self { epoch, sequence }
    }

    pub(super) const fn key(self, lane: &Bytes32) -> BatchKey {
        (lane.0, self.epoch, self.sequence)
    }

    /// The keys of a lane through this place.
    pub(super) const fn keys_through(self, lane: &Bytes32) -> RangeInclusive<BatchKey> {
        (lane.0, 0, 0)..=self.key(lane)
    }
}

object! {
    pub struct LaneState {
        version: VersionOne,
        /// Whether its batches outlive retention until a snapshot covers them.
        is_document: bool,
        /// Its last batch that is gone.
        expired: Option<Place>,
        snapshot: Option<Place>,
        /// The encryption generation of the snapshot.
        generation: u64,
    }
}

impl LaneState {
    pub(super) fn read(table: &impl ReadableTable<[u8; 32], &'static [u8]>, lane: &Bytes32) -> anyhow::Result<Self> {
        let new = Self { version: VersionOne, is_document: false, expired: None, snapshot: None, generation: 0 };
        Ok(table.get(lane.0)?.map_or(Ok(new), |row| Self::from_bytes(row.value()))?)
    }

    pub(super) fn update<T>(
        transaction: &WriteTransaction,
        lane: &Bytes32,
        change: impl FnOnce(&mut Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut table = transaction.open_table(LANES)?;
        let mut state = Self::read(&table, lane)?;
        let result = change(&mut state)?;
        table.insert(lane.0, state.to_bytes().as_slice())?;
        Ok(result)
    }
}

/// Accounts for added and freed bytes. Returns false, and changes nothing, if the store would grow beyond `quota`.
pub(super) fn charge(transaction: &WriteTransaction, added: usize, freed: usize, quota: u64) -> anyhow::Result<bool> {
    let before = Store::meta_in(transaction, USED)?.map_or(Ok(0), |used| u64::from_bytes(&used))?;
    let after = before.saturating_add(added.try_into()?).saturating_sub(freed.try_into()?);
    let fits = after <= quota.max(before);
    if fits {
        Store::put_meta_in(transaction, USED, &after.to_bytes())?;
    }
    Ok(fits)
}

pub(super) fn lanes_of(records: &[StoredRecord]) -> BTreeSet<Bytes32> {
    records.iter().map(|record| record.header.lane_id).collect()
}

/// Indexes a batch that `transaction` commits.
pub(crate) fn add(
    transaction: &WriteTransaction,
    receipt: &CheckpointReceipt,
    records: &[StoredRecord],
) -> anyhow::Result<()> {
    let mut table = transaction.open_table(BATCHES)?;
    for lane in lanes_of(records) {
        table.insert(Place::of(receipt).key(&lane), [].as_slice())?;
    }
    Ok(())
}

/// Creates the tables, and indexes the batches of a folder that was written without them.
pub(crate) fn open(store: &Store) -> anyhow::Result<()> {
    if store.meta(USED)?.is_some() {
        return Ok(());
    }
    store.write(|transaction| {
        transaction.open_table(BATCHES)?;
        transaction.open_table(LANES)?;
        transaction.open_table(FILES)?;
        let mut pruned = None;
        for epoch in 0..=store.last_run()?.map_or(0, |run| run.epoch) {
            let mut next = 0;
            while let Some(receipt) = store.checkpoint_covering(epoch, next)? {
                let records = store.records(&receipt)?;
                // Retention leaves the checkpoint before the floor, without its records.
                if records.is_empty() {
                    pruned = Some(Place::of(&receipt));
                }
                add(transaction, &receipt, &records)?;
                next = receipt.last_sequence + 1;
            }
        }
        if let Some(pruned) = pruned {
            assume_expired(transaction, pruned)?;
        }
        Store::put_meta_in(transaction, USED, &0_u64.to_bytes())
    })
}

/// Any lane that existed at `pruned` may have had records in the batches that were never indexed.
fn assume_expired(transaction: &WriteTransaction, pruned: Place) -> anyhow::Result<()> {
    let mut lanes = vec![Bytes32::ZERO];
    for row in transaction.open_table(lane_book::LANES)?.iter()? {
        let row = LaneRow::from_bytes(row?.1.value())?;
        match row.created.map(|receipt| receipt.record_id) {
            Some(RecordId::Fast(id)) if (id.broker_epoch, id.sequence) >= (pruned.epoch, pruned.sequence) => {}
            _ => lanes.push(row.lane.lane_id),
        }
    }
    for lane in lanes {
        LaneState::update(transaction, &lane, |state| Ok(state.expired.replace(pruned)))?;
    }
    Ok(())
}
