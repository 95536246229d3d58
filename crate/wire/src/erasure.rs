//! The owner's orders to erase payloads. They are Remuda's extension of CIP-39, and `spec/ERASURE.md` has the rules.

use alloc::vec::Vec;

use crate::bound::MAX_ERASURE_TARGETS;
use crate::bytes::{Bytes32, Signature};
use crate::codec::{Canonical, List};
use crate::error::DecodeError;
use crate::preimage::{erased_record_digest, keccak256};
use crate::range::StreamPoint;
use crate::reader::Reader;
use crate::record::{RecordHeader, RecordId, RecordKind};
use crate::writer::Writer;

/// The most orders in one page of a stream's list.
pub const MAX_PAGE_ORDERS: usize = 1_024;

/// The first four bytes of an order without an asker, and of one with an asker.
const OWN_MAGIC: u32 = 0xa745_5201;
const ASKED_MAGIC: u32 = 0xa745_5202;
const DOMAIN: &[u8] = b"remuda/erasure-order/v1\n";
const READER_MARK: [u8; 8] = *b"erasures";

object! {
    /// One record of an order.
    #[derive(Copy)]
    pub struct NamedRecord {
        /// Its broker epoch and sequence.
        place: StreamPoint,
        /// Its [`erased_record_digest`].
        digest: Bytes32,
    }
}

object! {
    /// The owner's word that a lane has only edits of a document between these two places, inclusive.
    #[derive(Copy)]
    pub struct Edits {
        first: StreamPoint,
        last: StreamPoint,
    }
}

union! {
    /// The part of a lane that an order erases.
    pub enum Target: u8 {
        Records(records: List<NamedRecord, MAX_ERASURE_TARGETS>) = 1,
        /// Every record through the one with this broker epoch and sequence, and the lane's snapshots and files.
        Through(place: StreamPoint) = 2,
        Files(hashes: List<Bytes32, MAX_ERASURE_TARGETS>) = 3,
        /// It erases nothing. The provider may give members the hashes of these records, and keeps their payloads.
        Edits(edits: Edits) = 4,
    }
}

/// An order, signed by the stream's authority key. Decoding checks no signature.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct Order {
    pub stream_id: Bytes32,
    pub lane_id: Bytes32,
    /// The owner's date, in milliseconds since 1970.
    pub at_ms: u64,
    pub target: Target,
    /// The id of a certificate that names the user who has asked for it. The owner's own orders have none.
    pub asker: Option<[u8; 16]>,
    pub signature: Signature,
}

impl Canonical for Order {
    const MIN_BYTES: usize = 4 + 32 + 32 + 8 + Target::MIN_BYTES + Signature::MIN_BYTES;

    fn read(reader: &mut Reader<'_>) -> Self {
        let magic = u32::read(reader);
        let order = Self {
            stream_id: Canonical::read(reader),
            lane_id: Canonical::read(reader),
            at_ms: Canonical::read(reader),
            target: Canonical::read(reader),
            asker: (magic == ASKED_MAGIC).then(|| reader.array()),
            signature: Canonical::read(reader),
        };
        reader.require(matches!(magic, OWN_MAGIC | ASKED_MAGIC), DecodeError::UnknownVersion);
        order
    }

    fn encode(&self, writer: &mut Writer) {
        if self.asker.is_some() { ASKED_MAGIC } else { OWN_MAGIC }.encode(writer);
        self.stream_id.encode(writer);
        self.lane_id.encode(writer);
        self.at_ms.encode(writer);
        self.target.encode(writer);
        if let Some(asker) = &self.asker {
            writer.raw(asker);
        }
        self.signature.encode(writer);
    }
}

impl Order {
    /// The order that a record carries, if its payload is an order of its own lane.
    pub fn in_record(header: &RecordHeader, payload: &[u8]) -> Option<Self> {
        if header.kind != RecordKind::Application || !payload.starts_with(&OWN_MAGIC.to_be_bytes()[..3]) {
            return None;
        }
        Self::from_bytes(payload).ok().filter(|order| order.is_of_lane(header) && !order.only_hides())
    }

    /// Whether it is a statement about edits. Members see such statements, so none may ever delete anything.
    pub const fn only_hides(&self) -> bool {
        matches!(self.target, Target::Edits(_))
    }

    /// The bytes that the authority signs.
    pub fn statement(&self) -> Vec<u8> {
        let mut bytes = [DOMAIN, &self.to_bytes()].concat();
        bytes.truncate(bytes.len() - self.signature.0.len());
        bytes
    }

    /// The hash of its bytes. The record that carries it has this message id.
    pub fn id(&self) -> Bytes32 {
        keccak256(&self.to_bytes())
    }

    /// Whether it orders the erasure of this record. `payload_hash` is called only for a record that it lists.
    pub fn covers(&self, id: RecordId, header: &RecordHeader, payload_hash: &dyn Fn() -> Bytes32) -> bool {
        if header.kind != RecordKind::Application || !self.is_of_lane(header) {
            return false;
        }
        let place = StreamPoint::before(id);
        match &self.target {
            Target::Records(records) => {
                records.iter().any(|it| it.place == place && it.digest == erased_record_digest(header, &payload_hash()))
            }
            Target::Through(last) => place <= *last,
            Target::Edits(Edits { first, last }) => *first <= place && place <= *last,
            Target::Files(_) => false,
        }
    }

    fn is_of_lane(&self, header: &RecordHeader) -> bool {
        self.stream_id == header.stream_id && self.lane_id == header.lane_id
    }
}

/// Makes a random subscription id say that its reader can verify erased records.
#[must_use]
pub fn mark_reader(mut subscription_id: Bytes32) -> Bytes32 {
    subscription_id.0[8..16].copy_from_slice(&READER_MARK);
    subscription_id
}

/// Whether a subscription's reader can verify erased records.
pub fn is_marked(subscription_id: &Bytes32) -> bool {
    subscription_id.0[8..16] == READER_MARK
}
