//! Which fast batches have records of which lane, and who wrote them. The index moves in the same transaction as the batches.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::range::StreamPoint;
use remuda_wire::{object, Bytes32, Canonical, List, VersionOne};

use crate::quota::{Budget, Member};
use crate::record::StoredRecord;
use crate::table::{fixed_keys, size, Key, Table};

pub(crate) const BATCHES: Table<(Bytes32, Place), Entry> = Table::new("lane-batches");
pub(crate) const LANES: Table<Bytes32, LaneState> = Table::new("snapshot-lanes");
/// What a record's header and key add to its payload.
const RECORD_BYTES: u64 = 200;
/// What an index entry and the batch's checkpoint add.
const ENTRY_BYTES: u64 = 450;

object! {
    /// The end of a batch.
    #[derive(Copy, PartialOrd, Ord)]
    pub struct Place {
        epoch: u64,
        sequence: u64,
    }
}

fixed_keys!(Place);

impl Place {
    pub(crate) const FIRST: Self = Self { epoch: 0, sequence: 0 };
    pub(crate) const LAST: Self = Self { epoch: u64::MAX, sequence: u64::MAX };

    pub(crate) const fn of(receipt: &CheckpointReceipt) -> Self {
        Self { epoch: receipt.broker_epoch, sequence: receipt.last_sequence }
    }

    /// The last place before a point. `None` for the start of the stream.
    pub(crate) fn before(point: StreamPoint) -> Option<Self> {
        match point.next_sequence.checked_sub(1) {
            Some(sequence) => Some(Self { epoch: point.broker_epoch, sequence }),
            None => point.broker_epoch.checked_sub(1).map(|epoch| Self { epoch, ..Self::LAST }),
        }
    }

    /// The point before the record at this place.
    pub(crate) const fn start(self) -> StreamPoint {
        StreamPoint { broker_epoch: self.epoch, next_sequence: self.sequence }
    }

    /// The keys of a lane through this place.
    pub(crate) const fn keys_through(self, lane: Bytes32) -> RangeInclusive<(Bytes32, Self)> {
        (lane, Self::FIRST)..=(lane, self)
    }
}

object! {
    pub struct Share { member: Member, bytes: u64, }
}

object! {
    /// One lane's part of one batch.
    pub struct Entry {
        /// The charges to the records budget, or to the archive once the batch is pruned.
        shares: List<Share, 65_536>,
        /// The length of the archived `LaneBatch`.
        archived: Option<u64>,
    }
}

impl Entry {
    const fn budget(&self) -> Budget {
        if self.archived.is_some() {
            Budget::Archive
        } else {
            Budget::Records
        }
    }

    /// The members who have written its records.
    pub(crate) fn members(&self) -> Vec<Member> {
        self.shares.iter().map(|share| share.member).collect()
    }

    pub(crate) fn insert(&self, transaction: &Transaction<'_>, key: (Bytes32, Place)) -> Result<()> {
        BATCHES.put(transaction, key, self);
        self.shares.iter().try_for_each(|share| self.budget().charge(transaction, share.member, share.bytes))
    }

    pub(crate) fn remove(&self, transaction: &Transaction<'_>, key: (Bytes32, Place)) -> Result<()> {
        BATCHES.delete(transaction, key);
        self.shares.iter().try_for_each(|share| self.budget().refund(transaction, share.member, share.bytes))
    }

    /// The entry after an erasure has freed `bytes`. It does not know a record's author, so the largest share gets them first.
    pub(crate) fn without(&self, mut bytes: u64) -> Result<Self> {
        let mut shares = self.shares.to_vec();
        shares.sort_by_key(|share| Reverse(share.bytes));
        for share in &mut shares {
            let freed = bytes.min(share.bytes);
            share.bytes -= freed;
            bytes -= freed;
        }
        Ok(Self { shares: List::new(shares)?, archived: self.archived })
    }

    /// The entry of an archived copy of `length` bytes. The authors pay for it in proportion.
    pub(crate) fn archive(&self, length: u64) -> Result<Self> {
        let total = self.shares.iter().map(|share| share.bytes).sum::<u64>().max(1);
        let part = |share: &Share| Share { member: share.member, bytes: (length + RECORD_BYTES) * share.bytes / total };
        Ok(Self { shares: List::new(self.shares.iter().map(part).collect())?, archived: Some(length) })
    }
}

object! {
    pub struct LaneState {
        version: VersionOne,
        /// Whether its batches outlive retention.
        is_document: bool,
        /// Its last batch that is gone.
        expired: Option<Place>,
        snapshot: Option<Place>,
        /// The encryption generation of the snapshot.
        generation: u64,
    }
}

impl LaneState {
    pub(crate) fn read(source: &dyn Read, lane: Bytes32) -> Result<Self> {
        let new = Self { version: VersionOne, is_document: false, expired: None, snapshot: None, generation: 0 };
        Ok(LANES.get(source, lane)?.unwrap_or(new))
    }

    pub(crate) fn update(transaction: &Transaction<'_>, lane: Bytes32, change: impl FnOnce(&mut Self)) -> Result<()> {
        let mut state = Self::read(transaction, lane)?;
        change(&mut state);
        LANES.put(transaction, lane, &state);
        Ok(())
    }

    pub(crate) fn note_expired(transaction: &Transaction<'_>, lane: Bytes32, place: Place) -> Result<()> {
        Self::update(transaction, lane, |state| state.expired = state.expired.max(Some(place)))
    }
}

/// The charge for one fast record.
pub(crate) fn record_bytes(record: &StoredRecord) -> u64 {
    size(record.payload.len()) + RECORD_BYTES
}

/// Indexes a batch and charges its authors.
pub(crate) fn add<'a>(
    transaction: &Transaction<'_>,
    place: Place,
    records: impl Iterator<Item = (&'a StoredRecord, Member)>,
) -> Result<()> {
    let mut lanes: BTreeMap<Bytes32, BTreeMap<Member, u64>> = BTreeMap::new();
    for (record, member) in records {
        *lanes.entry(record.header.lane_id).or_default().entry(member).or_insert(ENTRY_BYTES) += record_bytes(record);
    }
    for (lane, members) in lanes {
        let shares = List::new(members.into_iter().map(|(member, bytes)| Share { member, bytes }).collect())?;
        Entry { shares, archived: None }.insert(transaction, (lane, place))?;
    }
    Ok(())
}
