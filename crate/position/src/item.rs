//! What is stored: rows of items, each as canonical bytes of our own versioned format.
//!
//! A row holds consecutive items of one transaction, at most [`ROW_BYTES`] where it can: measured, a value above 64 KiB costs
//! an external file, and a row per record costs ten times a row per batch.

use alloc::vec::Vec;

use remuda_verify::fast::Assurance;
use remuda_wire::audit::HeldObject;
use remuda_wire::codec::{Canonical, List, VersionOne};
use remuda_wire::erasure::Order;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::record::{FastRecordId, RecordHeader, RecordId, StandardRecordId};
use remuda_wire::snapshot::SnapshotManifest;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::{bound, object, tags, union, Bytes32, Payload};

use crate::dead_letter::Death;

/// Where a row is closed: below the size at which the database would put it into a file of its own.
pub(crate) const ROW_BYTES: usize = 62 * 1024;

tags! {
    /// What was verified of an item, as data: nothing can turn one into another.
    pub enum ItemAssurance: u8 {
        /// Its lane set was complete under a signed root.
        LaneSet = 1,
        /// Its whole batch was complete under a signed root.
        FullBatch = 2,
        /// A signed transition, linked to our history.
        Transition = 3,
        /// A signed receipt, linked in its chains: its own lane's, and the stream's where every lane is followed.
        Receipt = 4,
        /// A signed floor: what lay behind it is gone, and was not seen.
        RetentionAnchor = 5,
        /// An authorized application key signed it, bound to an authentic receipt: what it holds is that signer's word.
        Snapshot = 6,
        /// Nothing but where the provider chose to go on.
        None = 7,
        /// A signed receipt of the record, and one in the verified chain of its group that says what became of it. Where it is in the chains
        /// of its stream and lane was not looked at.
        GroupReceipt = 8,
        /// As `LaneSet`, but only signed claims say that the batches around its own have no record of its lanes.
        Claimed = 9,
        /// A verified record whose payload is an erasure order that the stream's authority has signed.
        Order = 10,
    }
}

impl From<Assurance> for ItemAssurance {
    fn from(assurance: Assurance) -> Self {
        match assurance {
            Assurance::LaneSet => Self::LaneSet,
            Assurance::FullBatch => Self::FullBatch,
        }
    }
}

object! {
    /// A record as it was verified.
    pub struct StoredRecord {
        record_id: FastRecordId,
        checkpoint: Bytes32,
        header: RecordHeader,
        payload: Payload,
    }
}

object! {
    /// A record of a standard stream, with the digest of its append receipt.
    pub struct StoredStandardRecord {
        record_id: StandardRecordId,
        receipt: Bytes32,
        header: RecordHeader,
        payload: Payload,
    }
}

object! {
    /// An epoch transition as it was adopted.
    pub struct StoredTransition {
        digest: Bytes32,
        transition: BrokerEpochTransition,
    }
}

object! {
    /// A hole: records that were not seen, and that a snapshot does not stand for either.
    pub struct StoredGap {
        /// The last record before it; `None` where there was none.
        after: Option<RecordId>,
        /// The first record that may come behind it.
        before: RecordId,
        /// The signed floor that gives the reason, where there is one.
        anchor: Option<HeldObject>,
    }
}

object! {
    /// Snapshots that stand for everything up to their receipt: what came before is superseded by what they hold.
    pub struct StoredSnapshot {
        /// Their bundled receipt.
        receipt: HeldObject,
        /// One of the stream, or one for each lane of the scope.
        manifests: List<SnapshotManifest, { bound::MAX_PROOF_LANES_PER_SUBSCRIPTION }>,
    }
}

object! {
    /// A dead letter of a group: its record, and how it died.
    pub struct StoredDeadLetter {
        death: Death,
        record: StoredStandardRecord,
    }
}

object! {
    /// The rotation key of a stream's record at one height.
    #[derive(Copy)]
    pub struct RotationKeyAt {
        height: u64,
        key: SigningPublicKey,
    }
}

object! {
    /// The header of a key batch, with the key that had to sign it: that of the stream's record at the view of its receipt (§9.3, §14). It can
    /// be another one since, and the view be gone.
    pub struct StoredKeyBatchHeader {
        rotation_key: RotationKeyAt,
        record: StoredStandardRecord,
    }
}

union! {
    /// The body of an item.
    pub enum StoredItemBody: u8 {
        Record(record: StoredRecord) = 1,
        Transition(transition: StoredTransition) = 2,
        StandardRecord(record: StoredStandardRecord) = 3,
        Gap(gap: StoredGap) = 4,
        Snapshot(snapshot: StoredSnapshot) = 5,
        DeadLetter(letter: StoredDeadLetter) = 6,
        KeyBatchHeader(header: StoredKeyBatchHeader) = 7,
    }
}

object! {
    /// One item of a subscription, in local order.
    pub struct StoredItem {
        assurance: ItemAssurance,
        body: StoredItemBody,
    }
}

object! {
    /// Consecutive items. `first_item` counts from 1 and is the key of the row.
    pub struct StoredRow {
        version: VersionOne,
        first_item: u64,
        items: List<StoredItem, 65_536>,
    }
}

impl StoredItem {
    /// The id, the digest of the checkpoint or receipt, the header and the payload of a record or a dead letter.
    pub const fn record(&self) -> Option<(RecordId, &Bytes32, &RecordHeader, &Payload)> {
        match &self.body {
            StoredItemBody::Record(it) => Some((RecordId::Fast(it.record_id), &it.checkpoint, &it.header, &it.payload)),
            StoredItemBody::StandardRecord(it) | StoredItemBody::DeadLetter(StoredDeadLetter { record: it, .. }) => {
                Some((RecordId::Standard(it.record_id), &it.receipt, &it.header, &it.payload))
            }
            _ => None,
        }
    }

    /// The erasure order that a record carries, if its signature was verified.
    pub fn erasure_order(&self) -> Option<Order> {
        let (_, _, header, payload) = self.record().filter(|_| self.assurance == ItemAssurance::Order)?;
        Order::in_record(header, payload)
    }

    /// A hole, with what gives its reason.
    pub(crate) const fn gap(gap: StoredGap) -> Self {
        let assurance = if gap.anchor.is_some() { ItemAssurance::RetentionAnchor } else { ItemAssurance::None };
        Self { assurance, body: StoredItemBody::Gap(gap) }
    }
}

impl StoredRow {
    /// The items with their local numbers.
    pub fn numbered(self) -> impl Iterator<Item = (u64, StoredItem)> {
        (self.first_item..).zip(self.items.into_vec())
    }
}

/// A row ready to be written: its key and its bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowBytes {
    /// Number of its first item.
    pub first_item: u64,
    /// [`StoredRow`], canonical.
    pub bytes: Vec<u8>,
}

/// A row starts with its version and its first item's number. The count of its items follows, and then the items.
const COUNT_AT: usize = 9;
const ITEMS_AT: usize = 13;

impl RowBytes {
    /// Adds the items of the next row, if they fit. Both rows must be from [`pack`].
    pub(crate) fn absorb(&mut self, next: &Self) -> bool {
        let (Some((count, items)), Some((added, more))) = (self.items(), next.items()) else { return false };
        if items.len() + more.len() > ROW_BYTES {
            return false;
        }
        self.bytes.splice(COUNT_AT..ITEMS_AT, (count + added).to_be_bytes());
        self.bytes.extend_from_slice(more);
        true
    }

    /// The count of its items, and their bytes.
    fn items(&self) -> Option<(u32, &[u8])> {
        let (count, items) = self.bytes.get(COUNT_AT..)?.split_first_chunk()?;
        Some((u32::from_be_bytes(*count), items))
    }
}

/// Packs items into rows, in order, the first numbered `first_item`.
pub(crate) fn pack(first_item: u64, items: impl IntoIterator<Item = StoredItem>) -> Vec<RowBytes> {
    let mut rows = Vec::new();
    let mut open = OpenRow::new(first_item);
    for item in items {
        let bytes = item.to_bytes();
        if open.count > 0 && open.items.len() + bytes.len() > ROW_BYTES {
            let next = open.first_item + u64::from(open.count);
            rows.push(core::mem::replace(&mut open, OpenRow::new(next)).close());
        }
        open.items.extend_from_slice(&bytes);
        open.count += 1;
    }
    if open.count > 0 {
        rows.push(open.close());
    }
    rows
}

struct OpenRow {
    first_item: u64,
    count: u32,
    items: Vec<u8>,
}

impl OpenRow {
    const fn new(first_item: u64) -> Self {
        Self { first_item, count: 0, items: Vec::new() }
    }

    /// The canonical bytes of the [`StoredRow`] that these items make, without decoding them again.
    fn close(self) -> RowBytes {
        let mut bytes = Vec::with_capacity(ITEMS_AT + self.items.len());
        bytes.extend_from_slice(&VersionOne.to_bytes());
        bytes.extend_from_slice(&self.first_item.to_be_bytes());
        bytes.extend_from_slice(&self.count.to_be_bytes());
        bytes.extend_from_slice(&self.items);
        RowBytes { first_item: self.first_item, bytes }
    }
}
