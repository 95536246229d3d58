//! The rows of a fast stream. Only durable records are stored, so a void lineage needs no cleaning.
//! Every function fails when the store does.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::retention::FastRetentionAnchor;
use remuda_wire::transition::BrokerEpochTransition;

use crate::record::StoredRecord;
use crate::table::{Cell, Table};

/// By epoch and sequence.
pub(crate) const RECORDS: Table<(u64, u64), StoredRecord> = Table::new("records");
/// By epoch and last sequence.
pub(crate) const CHECKPOINTS: Table<(u64, u64), CheckpointReceipt> = Table::new("checkpoints");
/// By the epoch that they begin.
pub(crate) const TRANSITIONS: Table<u64, BrokerEpochTransition> = Table::new("transitions");
/// By epoch.
pub(crate) const FLOORS: Table<u64, FastRetentionAnchor> = Table::new("fast-floors");
/// The latest broker epoch. A new stream has none.
pub const EPOCH: Cell<u64> = Cell::new("epoch");
/// The last broker epoch that maintained the indexes of groups. Earlier releases begin epochs without doing so.
pub(crate) const INDEXED_EPOCH: Cell<u64> = Cell::new("groups-indexed");
/// Set when the latest epoch ended with nothing provisional.
pub(crate) const CLEAN: Cell<bool> = Cell::new("clean");

pub(crate) fn put(transaction: &Transaction<'_>, receipt: &CheckpointReceipt, records: &[StoredRecord]) {
    for (sequence, record) in (receipt.first_sequence..).zip(records) {
        RECORDS.put(transaction, (receipt.broker_epoch, sequence), record);
    }
    CHECKPOINTS.put(transaction, (receipt.broker_epoch, receipt.last_sequence), receipt);
}

/// The last checkpoint of any epoch.
pub(crate) fn last_checkpoint(source: &dyn Read) -> Result<Option<CheckpointReceipt>> {
    Ok(CHECKPOINTS.last(source, (0, 0)..=(u64::MAX, u64::MAX))?.map(|(_, receipt)| receipt))
}

/// The first checkpoint of `epoch` that ends at or after `sequence`.
pub fn checkpoint_covering(source: &dyn Read, epoch: u64, sequence: u64) -> Result<Option<CheckpointReceipt>> {
    Ok(CHECKPOINTS.first(source, (epoch, sequence)..=(epoch, u64::MAX))?.map(|(_, receipt)| receipt))
}

/// Whether the stream has this checkpoint, or may have had it before its place expired.
pub(crate) fn may_contain(source: &dyn Read, receipt: &CheckpointReceipt) -> Result<bool> {
    let (epoch, sequence) = (receipt.broker_epoch, receipt.last_sequence);
    Ok(match CHECKPOINTS.get(source, (epoch, sequence))? {
        Some(own) => own == *receipt,
        None => FLOORS.get(source, epoch)?.is_some_and(|floor| sequence < floor.first_retained_sequence),
    })
}

/// The records of one checkpoint, ascending.
pub fn records(source: &dyn Read, receipt: &CheckpointReceipt) -> Result<Vec<StoredRecord>> {
    let keys = (receipt.broker_epoch, receipt.first_sequence)..=(receipt.broker_epoch, receipt.last_sequence);
    RECORDS.range(source, keys).map(|row| Ok(row?.1)).collect()
}
