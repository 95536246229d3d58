//! The items of a subscription.

use remuda_client::{Failure, Keyring, OpenedPayload};
use remuda_position::{ItemAssurance, StoredItem, StoredItemBody};
use remuda_wire::record::{RecordHeader, RecordId, RecordKind};
use remuda_wire::{Payload, Refusal, Remedy};

/// One verified and stored item.
#[derive(Clone, Debug)]
pub enum Item {
    /// A record that a client appended.
    Record(Box<Record>),
    /// A record whose payload the stream's owner has erased. Its proof and the owner's order were verified.
    Erased(Box<Erased>),
    /// Records are missing here.
    Gap {
        /// The item's number in its subscription.
        number: u64,
    },
    /// A lane event, an erasure order, a provider restart or a snapshot.
    Other {
        /// The item's number in its subscription.
        number: u64,
        /// The item as stored.
        item: Box<StoredItem>,
    },
}

/// A verified record.
#[derive(Clone, Debug)]
pub struct Record {
    /// The item's number in its subscription.
    pub number: u64,
    /// Its place in the stream.
    pub id: RecordId,
    /// Its lane, message id and times.
    pub header: RecordHeader,
    /// How it was verified.
    pub assurance: ItemAssurance,
    /// The plaintext, or why it cannot be decrypted.
    pub payload: Result<Vec<u8>, Failure>,
}

/// The remains of an erased record.
#[derive(Clone, Debug)]
pub struct Erased {
    /// The item's number in its subscription.
    pub number: u64,
    /// Its place in the stream.
    pub id: RecordId,
    /// Its lane, message id and times.
    pub header: RecordHeader,
    /// The date of the owner's order, in milliseconds since 1970.
    pub erased_at_ms: u64,
}

impl Item {
    pub(crate) fn new(number: u64, item: StoredItem, keyring: Option<&Keyring>) -> Self {
        if let Some((id, _, header, Payload::Erased(erased))) = item.record() {
            return Self::Erased(Box::new(Erased { number, id, header: *header, erased_at_ms: erased.order.at_ms }));
        }
        let (id, header, payload) = match item.body {
            _ if item.assurance == ItemAssurance::Order => return Self::Other { number, item: Box::new(item) },
            StoredItemBody::Record(it) if it.header.kind == RecordKind::Application => {
                (RecordId::Fast(it.record_id), it.header, it.payload)
            }
            StoredItemBody::StandardRecord(it) if it.header.kind == RecordKind::Application => {
                (RecordId::Standard(it.record_id), it.header, it.payload)
            }
            StoredItemBody::Gap(_) => return Self::Gap { number },
            _ => return Self::Other { number, item: Box::new(item) },
        };
        let payload = plaintext(&header, payload.into_vec(), keyring);
        Self::Record(Box::new(Record { number, id, header, assurance: item.assurance, payload }))
    }
}

pub(crate) fn plaintext(
    header: &RecordHeader,
    payload: Vec<u8>,
    keyring: Option<&Keyring>,
) -> Result<Vec<u8>, Failure> {
    match keyring.map(|keyring| keyring.open(header, &payload)) {
        None | Some(OpenedPayload::Clear) => Ok(payload),
        Some(OpenedPayload::Opened(plaintext)) => Ok(plaintext),
        Some(OpenedPayload::Unreadable(error)) => Err(Refusal::from(error).into()),
        Some(OpenedPayload::Sealed) => Err(Failure::new(
            "encryption/no-key",
            Remedy::Surface,
            "This member lacks the data key. Wait for it, or ask the owner to add the member.",
        )),
    }
}
