//! The digests of a file that a comparison needs. Payloads and proofs are not kept.

use std::collections::{BTreeMap, BTreeSet};

use remuda_verify::authors::Authorship;
use remuda_wire::audit::HeldObject;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::reader::Output;

/// A verified application record.
#[derive(Debug)]
pub struct Entry {
    pub lane_id: Bytes32,
    pub message_id: Bytes32,
    /// The point after the record.
    pub after: StreamPoint,
    pub at_ms: u64,
    pub signed_at_ms: Option<u64>,
    /// The digest of the application's bytes.
    pub content: Bytes32,
    /// `None` if the record is erased, or the file lacks its key or certificate.
    pub authorship: Option<Authorship>,
    /// The owner's terms make readers skip it.
    pub is_excluded: bool,
    /// It starts like a part of a document's update.
    pub is_part: bool,
    /// The date of its order, if this file has it as erased.
    pub erased_at_ms: Option<u64>,
    /// In an earlier file that has the payload: the date of an order in a later file that covers the record.
    pub erased_later_ms: Option<u64>,
}

impl Entry {
    pub const fn is_erased(&self) -> bool {
        self.erased_at_ms.is_some()
    }

    pub const fn is_unreadable(&self) -> bool {
        self.authorship.is_none() && !self.is_erased()
    }
}

/// An entry, and its index among those of its file.
pub type Indexed<'a> = (usize, &'a Entry);

/// An append receipt or a checkpoint.
#[derive(Clone, Copy, Debug)]
pub struct Receipt {
    /// `None` for a checkpoint.
    pub lane_id: Option<Bytes32>,
    pub before: StreamPoint,
    pub after: StreamPoint,
    pub at_ms: u64,
}

impl Receipt {
    pub fn of(object: &HeldObject) -> Option<Self> {
        match object {
            HeldObject::AppendReceipt(it) => {
                let before = StreamPoint::before(it.record_id);
                Some(Self { lane_id: Some(it.lane_id), before, after: before.next(), at_ms: it.committed_at_ms })
            }
            HeldObject::CheckpointReceipt(it) => {
                let after = StreamPoint { broker_epoch: it.broker_epoch, next_sequence: it.last_sequence }.next();
                Some(Self { lane_id: None, before: StreamPoint::before_batch(it), after, at_ms: it.committed_at_ms })
            }
            _ => None,
        }
    }
}

#[derive(Debug, Default)]
pub struct Ledger {
    pub entries: Vec<Entry>,
    /// By digest.
    pub receipts: BTreeMap<Bytes32, Receipt>,
    /// The digests of the other signed objects.
    others: BTreeSet<Bytes32>,
    /// The point after each record that carries an order.
    pub orders: BTreeSet<StreamPoint>,
}

impl Ledger {
    pub fn add(&mut self, output: &mut Output) {
        self.entries.append(&mut output.entries);
        self.orders.extend(&output.orders);
        for object in &output.signed {
            if let Some(receipt) = Receipt::of(object) {
                self.receipts.insert(object.digest(), receipt);
            } else {
                self.others.insert(object.digest());
            }
        }
    }

    pub fn has(&self, digest: &Bytes32) -> bool {
        self.receipts.contains_key(digest) || self.others.contains(digest)
    }

    /// The entries that pass a test, in the order of each lane.
    pub fn lanes(&self, mut test: impl FnMut(&Entry) -> bool) -> BTreeMap<Bytes32, Vec<Indexed<'_>>> {
        let mut lanes = BTreeMap::<_, Vec<_>>::new();
        for (index, entry) in self.entries.iter().enumerate().filter(|(_, entry)| test(entry)) {
            lanes.entry(entry.lane_id).or_default().push((index, entry));
        }
        lanes
    }
}
