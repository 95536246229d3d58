//! The fast appends that may be retried (`spec/RETRIES.md`). A row is written in the commit of its record's batch.

use anyhow::Result;
use remuda_store::{Read, Store, Transaction};
use remuda_wire::preimage::keccak256;
use remuda_wire::record::FastRecordId;
use remuda_wire::{object, Bytes32, Canonical, ProviderEpoch};

use crate::expiry::Cutoff;
use crate::grant::MAX_CLOCK_SKEW_MS;
use crate::quota::Member;
use crate::record::StoredRecord;
use crate::table::{Step, Table};

/// A record's date, and a digest of its member and its bytes. The date makes neighbours of the rows of one commit.
pub(crate) type RetryKey = (u64, Bytes32);

const STORED: Table<RetryKey, Stored> = Table::new("fast-retries");

object! {
    /// Where and when an append was stored.
    pub struct Stored { epoch: u64, sequence: u64, at_ms: u64, }
}

pub(crate) fn key(member: Member, record: &StoredRecord) -> RetryKey {
    (record.header.created_at_ms, keccak256(&[member.to_bytes(), record.to_bytes()].concat()))
}

pub(crate) fn find(source: &dyn Read, key: RetryKey) -> Result<Option<FastRecordId>> {
    let id = |it: Stored| FastRecordId { provider_epoch: ProviderEpoch, broker_epoch: it.epoch, sequence: it.sequence };
    Ok(STORED.get(source, key)?.map(id))
}

pub(crate) fn add(transaction: &Transaction<'_>, key: RetryKey, (epoch, sequence): (u64, u64), at_ms: u64) {
    STORED.put(transaction, key, &Stored { epoch, sequence, at_ms });
}

/// Deletes the rows that were stored before the cutoff. Those whose date lies between the cutoff and now are not visited.
pub(crate) fn prune(store: &Store, cutoff: Cutoff) -> Result<()> {
    let future_ms = cutoff.now_ms.saturating_add(MAX_CLOCK_SKEW_MS);
    for (first_ms, last_ms) in [(0, cutoff.before_ms), (future_ms, u64::MAX)] {
        let mut next = (first_ms, Bytes32::ZERO);
        Step::repeat(store, |transaction, step| {
            for row in STORED.range(transaction, next..=(last_ms, Bytes32([u8::MAX; 32]))) {
                let (key, stored) = row?;
                next = key;
                if step.is_full() {
                    break;
                }
                if stored.at_ms < cutoff.before_ms {
                    STORED.delete(transaction, key);
                }
                step.spend(0);
            }
            Ok(())
        })?;
    }
    Ok(())
}
