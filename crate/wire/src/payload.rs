//! The payload of a stored or delivered record: its bytes, or their hash with the order that erased them.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Deref;

use crate::bound::MAX_INLINE_MESSAGE_BYTES;
use crate::bytes::Bytes32;
use crate::codec::{Bytes, Canonical, OverBound};
use crate::erasure::Order;
use crate::preimage::keccak256;
use crate::reader::Reader;
use crate::record::{RecordHeader, RecordId};
use crate::writer::Writer;

/// Stands in place of an erased payload's length. It is above every bound, so no payload of CIP-39 starts with it.
const ERASED: [u8; 4] = *b"ERS1";

object! {
    /// The remains of an erased payload.
    pub struct Erased {
        payload_hash: Bytes32,
        order: Order,
    }
}

/// A payload. As a slice, an erased one is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Payload {
    /// The bytes, encoded as in CIP-39.
    Present(Bytes<MAX_INLINE_MESSAGE_BYTES>),
    /// Their remains.
    Erased(Box<Erased>),
}

impl Payload {
    /// Takes the bytes of a payload.
    ///
    /// # Errors
    /// [`OverBound`].
    pub fn new(bytes: Vec<u8>) -> Result<Self, OverBound> {
        Bytes::new(bytes).map(Self::Present)
    }

    /// The order that it was erased by. `None` while it is present.
    pub fn order(&self) -> Option<&Order> {
        match self {
            Self::Present(_) => None,
            Self::Erased(erased) => Some(&erased.order),
        }
    }

    /// The hash that the provider has signed.
    pub fn hash(&self) -> Bytes32 {
        match self {
            Self::Present(bytes) => keccak256(bytes),
            Self::Erased(erased) => erased.payload_hash,
        }
    }

    /// Whether it is these bytes, or was before its erasure.
    pub fn is(&self, bytes: &[u8]) -> bool {
        match self {
            Self::Present(own) => **own == *bytes,
            Self::Erased(erased) => erased.payload_hash == keccak256(bytes),
        }
    }

    /// Whether it is a member's content: neither erased nor an order.
    pub fn is_content(&self, header: &RecordHeader) -> bool {
        self.order().is_none() && Order::in_record(header, self).is_none()
    }

    /// Replaces the bytes by their hash, if `order` covers its record. Returns the number of bytes that it has dropped.
    pub fn erase(&mut self, id: RecordId, header: &RecordHeader, order: &Order) -> Option<usize> {
        if self.order().is_some() || !order.covers(id, header, &|| self.hash()) {
            return None;
        }
        let length = self.len();
        *self = Self::Erased(Box::new(Erased { payload_hash: self.hash(), order: order.clone() }));
        Some(length)
    }

    /// The bytes. An erased payload has none.
    pub fn into_vec(self) -> Vec<u8> {
        match self {
            Self::Present(bytes) => bytes.into_vec(),
            Self::Erased(_) => Vec::new(),
        }
    }
}

impl From<Bytes<MAX_INLINE_MESSAGE_BYTES>> for Payload {
    fn from(bytes: Bytes<MAX_INLINE_MESSAGE_BYTES>) -> Self {
        Self::Present(bytes)
    }
}

impl Default for Payload {
    fn default() -> Self {
        Self::Present(Bytes::default())
    }
}

impl Deref for Payload {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Self::Present(bytes) => bytes,
            Self::Erased(_) => &[],
        }
    }
}

impl Canonical for Payload {
    const MIN_BYTES: usize = 4;

    fn read(reader: &mut Reader<'_>) -> Self {
        if reader.take_prefix(&ERASED) {
            Self::Erased(Box::new(Erased::read(reader)))
        } else {
            Self::Present(Bytes::read(reader))
        }
    }

    fn encode(&self, writer: &mut Writer) {
        match self {
            Self::Present(bytes) => bytes.encode(writer),
            Self::Erased(erased) => {
                writer.raw(&ERASED);
                erased.encode(writer);
            }
        }
    }
}
