//! Row formats. Version 1 ([`StoredRow`]) holds items. Version 2 also holds references to another subscription's items, and holes.

use alloc::boxed::Box;
use alloc::vec::Vec;

use remuda_wire::audit::HeldObject;
use remuda_wire::codec::{Canonical, List};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::{RecordHeader, RecordId};
use remuda_wire::{object, union, Bytes32};

use super::hole::Hole;
use crate::item::{ItemAssurance, RowBytes, StoredItem, StoredItemBody, StoredRow, ROW_BYTES};
use crate::{PositionKey, StoreError};

const VERSION: u8 = 2;

object! {
    /// An item's place in its stream. The items of a subscription ascend by it.
    #[derive(Copy, PartialOrd, Ord, Default)]
    pub struct Order {
        broker_epoch: u64,
        sequence: u64,
        /// False for a gap, transition or snapshot, which precedes the record with this sequence.
        is_record: bool,
    }
}

impl Order {
    pub(super) const fn of(id: RecordId) -> Self {
        match id {
            RecordId::Fast(id) => Self { broker_epoch: id.broker_epoch, sequence: id.sequence, is_record: true },
            RecordId::Standard(id) => Self { broker_epoch: 0, sequence: id.sequence, is_record: true },
        }
    }

    /// The record that follows a point.
    pub(super) const fn at(point: StreamPoint) -> Self {
        Self { broker_epoch: point.broker_epoch, sequence: point.next_sequence, is_record: true }
    }

    const fn before(broker_epoch: u64, sequence: u64) -> Self {
        Self { broker_epoch, sequence, is_record: false }
    }
}

impl StoredItem {
    pub(super) fn order(&self) -> Order {
        match &self.body {
            StoredItemBody::Record(record) => Order::of(RecordId::Fast(record.record_id)),
            StoredItemBody::StandardRecord(record) => Order::of(RecordId::Standard(record.record_id)),
            StoredItemBody::KeyBatchHeader(header) => Order::of(RecordId::Standard(header.record.record_id)),
            StoredItemBody::DeadLetter(letter) => Order::of(RecordId::Standard(letter.record.record_id)),
            StoredItemBody::Transition(adopted) => Order::before(adopted.transition.replacement_broker_epoch, 0),
            StoredItemBody::Gap(gap) => Order { is_record: false, ..Order::of(gap.before) },
            StoredItemBody::Snapshot(snapshot) => match &snapshot.receipt {
                HeldObject::CheckpointReceipt(it) => Order::before(it.broker_epoch, it.last_sequence.saturating_add(1)),
                HeldObject::AppendReceipt(it) => Order::before(0, Order::of(it.record_id).sequence.saturating_add(1)),
                _ => Order::default(),
            },
        }
    }

    /// The header of a record; `None` for any other item.
    pub const fn header(&self) -> Option<&RecordHeader> {
        match &self.body {
            StoredItemBody::Record(record) => Some(&record.header),
            StoredItemBody::StandardRecord(record) => Some(&record.header),
            StoredItemBody::KeyBatchHeader(header) => Some(&header.record.header),
            StoredItemBody::DeadLetter(letter) => Some(&letter.record.header),
            StoredItemBody::Transition(_) | StoredItemBody::Gap(_) | StoredItemBody::Snapshot(_) => None,
        }
    }
}

object! {
    /// Consecutive records whose bytes another subscription stores.
    #[derive(Copy)]
    pub struct Reference {
        position: Bytes32,
        first_item: u64,
        count: u64,
        last: Order,
        /// What the referring subscription verified.
        assurance: ItemAssurance,
    }
}

union! {
    /// An entry of a version 2 row.
    pub enum StoredEntry: u8 {
        Item(item: StoredItem) = 1,
        Reference(reference: Reference) = 2,
        Hole(hole: Hole) = 3,
    }
}

object! {
    /// A version 2 row.
    pub struct SharedRow {
        version: u8,
        first_item: u64,
        entries: List<StoredEntry, 65_536>,
    }
}

/// A [`StoredEntry`] in memory, where a long list of references must stay small.
#[derive(Clone, PartialEq)]
pub(super) enum Entry {
    Item(Box<StoredItem>),
    Reference(Reference),
    Hole(Hole),
}

impl Entry {
    /// A reference to `item`, whose bytes are item `number` of `owner`.
    pub fn referring_to(item: &StoredItem, (owner, number): (PositionKey, u64)) -> Self {
        let (last, assurance) = (item.order(), item.assurance);
        Self::Reference(Reference { position: owner.0, first_item: number, count: 1, last, assurance })
    }

    pub const fn count(&self) -> u64 {
        match self {
            Self::Item(_) => 1,
            Self::Reference(Reference { count, .. }) | Self::Hole(Hole { count, .. }) => *count,
        }
    }

    pub fn last(&self) -> Order {
        match self {
            Self::Item(item) => item.order(),
            Self::Reference(reference) => reference.last,
            Self::Hole(hole) => Order { is_record: false, ..Order::of(hole.from) },
        }
    }
}

/// A row of either version.
pub(super) struct Row {
    pub first_item: u64,
    pub entries: Vec<Entry>,
}

impl Row {
    pub fn decode(bytes: &[u8]) -> Result<Self, StoreError> {
        if bytes.first() != Some(&VERSION) {
            let row = StoredRow::from_bytes(bytes).map_err(|_| StoreError::Corrupt)?;
            let entries = row.items.into_vec().into_iter().map(|item| Entry::Item(Box::new(item))).collect();
            return Ok(Self { first_item: row.first_item, entries });
        }
        let row = SharedRow::from_bytes(bytes).map_err(|_| StoreError::Corrupt)?;
        let entries = row.entries.into_vec().into_iter().map(|entry| match entry {
            StoredEntry::Item(item) => Entry::Item(Box::new(item)),
            StoredEntry::Reference(reference) => Entry::Reference(reference),
            StoredEntry::Hole(hole) => Entry::Hole(hole),
        });
        Ok(Self { first_item: row.first_item, entries: entries.collect() })
    }

    pub fn last_item(&self) -> u64 {
        self.entries.iter().map(Entry::count).fold(self.first_item, u64::saturating_add).saturating_sub(1)
    }

    pub fn stored_items(&self) -> u64 {
        self.entries.iter().filter(|entry| !matches!(entry, Entry::Hole(_))).map(Entry::count).sum()
    }

    /// Drops the items numbered up to `after`.
    pub fn skip_through(&mut self, after: u64) {
        let next = &mut self.first_item;
        self.entries.retain_mut(|entry| {
            let count = entry.count();
            let skipped = after.saturating_add(1).saturating_sub(*next).min(count);
            *next = next.saturating_add(skipped);
            match entry {
                Entry::Item(_) => {}
                Entry::Reference(reference) => {
                    reference.first_item = reference.first_item.saturating_add(skipped);
                    reference.count -= skipped;
                }
                Entry::Hole(hole) => hole.count -= skipped,
            }
            skipped < count
        });
    }

    /// Encodes it as version 2 rows of bounded size, merging adjacent references.
    pub fn encode(mut self) -> Result<Vec<RowBytes>, StoreError> {
        self.entries.dedup_by(|next, previous| {
            let (Entry::Reference(next), Entry::Reference(previous)) = (next, previous) else { return false };
            let expected = (previous.position, previous.assurance, previous.first_item.saturating_add(previous.count));
            let follows = (next.position, next.assurance, next.first_item) == expected;
            if follows {
                (previous.count, previous.last) = (previous.count.saturating_add(next.count), next.last);
            }
            follows
        });
        let mut rows: Vec<(u64, Vec<StoredEntry>)> = Vec::new();
        let (mut number, mut row_bytes) = (self.first_item, 0);
        for entry in self.entries {
            let count = entry.count();
            let stored = match entry {
                Entry::Item(item) => StoredEntry::Item(*item),
                Entry::Reference(reference) => StoredEntry::Reference(reference),
                Entry::Hole(hole) => StoredEntry::Hole(hole),
            };
            // A hole fills its row.
            let bytes = if matches!(stored, StoredEntry::Hole(_)) { ROW_BYTES } else { stored.to_bytes().len() };
            row_bytes += bytes;
            if let Some((_, entries)) = rows.last_mut().filter(|_| row_bytes <= ROW_BYTES) {
                entries.push(stored);
            } else {
                rows.push((number, alloc::vec![stored]));
                row_bytes = bytes;
            }
            number = number.saturating_add(count);
        }
        let encode = |(first_item, entries)| {
            let entries = List::new(entries).map_err(|_| StoreError::Corrupt)?;
            Ok(RowBytes { first_item, bytes: SharedRow { version: VERSION, first_item, entries }.to_bytes() })
        };
        rows.into_iter().map(encode).collect()
    }
}
