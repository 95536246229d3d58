//! What an engine keeps of a record until its evidence is whole.

use alloc::rc::Rc;

use remuda_verify::erasure::signed_order;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::record::{RecordId, StandardRecordId};
use remuda_wire::Bytes32;

use crate::item::{
    ItemAssurance, RotationKeyAt, StoredItemBody, StoredKeyBatchHeader, StoredRecord, StoredStandardRecord,
};

/// The delivery itself, shared and never copied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveredRecord {
    delivery: Rc<RecordDelivery>,
    rotation_key: Option<RotationKeyAt>,
    is_order: bool,
}

impl DeliveredRecord {
    /// Keeps a delivery.
    pub const fn new(delivery: Rc<RecordDelivery>) -> Self {
        Self { delivery, rotation_key: None, is_order: false }
    }

    /// The same, marked as an erasure order if `authority` has signed its payload.
    #[must_use]
    pub fn under_authority(mut self, authority: Option<&Bytes32>) -> Self {
        self.is_order = signed_order(authority, &self.delivery).is_some();
        self
    }

    /// Whether it carries an erasure order that the stream's authority has signed.
    pub const fn is_order(&self) -> bool {
        self.is_order
    }

    /// The assurance of its item, when its evidence gives `assurance`.
    pub(crate) const fn assurance(&self, assurance: ItemAssurance) -> ItemAssurance {
        if self.is_order {
            ItemAssurance::Order
        } else {
            assurance
        }
    }

    /// The same, with the key that signed it where it is the header of a key batch.
    #[must_use]
    pub const fn signed_under(mut self, rotation_key: Option<RotationKeyAt>) -> Self {
        self.rotation_key = rotation_key;
        self
    }

    /// The record as it came.
    pub fn delivery(&self) -> &RecordDelivery {
        &self.delivery
    }

    /// Its id in a standard stream; `None` for a fast one.
    pub fn standard_id(&self) -> Option<StandardRecordId> {
        match self.delivery.record_id {
            RecordId::Standard(id) => Some(id),
            RecordId::Fast(_) => None,
        }
    }

    /// A record of a fast stream as it is stored; `None` for one of a standard stream, which no batch holds.
    pub(crate) fn into_fast(self, checkpoint: Bytes32) -> Option<StoredRecord> {
        // Whoever verified it has let go of it by now, so this moves the payload; else it copies, and is as right.
        let delivery = Rc::unwrap_or_clone(self.delivery);
        let RecordId::Fast(record_id) = delivery.record_id else { return None };
        Some(StoredRecord { record_id, checkpoint, header: delivery.header, payload: delivery.payload })
    }

    /// A record of a standard stream as an item, under its receipt.
    pub(crate) fn into_standard_item(self, receipt: Bytes32) -> Option<StoredItemBody> {
        let rotation_key = self.rotation_key;
        let record = self.into_standard(receipt)?;
        Some(match rotation_key {
            Some(rotation_key) => StoredItemBody::KeyBatchHeader(StoredKeyBatchHeader { rotation_key, record }),
            None => StoredItemBody::StandardRecord(record),
        })
    }

    /// A record of a standard stream as it is stored; `None` for one of a fast stream, which no receipt chain holds.
    pub(crate) fn into_standard(self, receipt: Bytes32) -> Option<StoredStandardRecord> {
        let delivery = Rc::unwrap_or_clone(self.delivery);
        let RecordId::Standard(record_id) = delivery.record_id else { return None };
        Some(StoredStandardRecord { record_id, receipt, header: delivery.header, payload: delivery.payload })
    }
}
