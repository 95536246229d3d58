//! The items of a subscription.

use remuda_client::{Failure, Keyring, OpenedPayload};
use remuda_position::{ItemAssurance, StoredItem, StoredItemBody};
use remuda_wire::record::{RecordHeader, RecordId, RecordKind};
use remuda_wire::{Refusal, Remedy};

/// One verified and stored item.
#[derive(Clone, Debug)]
pub enum Item {
    /// A record that a client appended.
    Record(Box<Record>),
    /// Records are missing here.
    Gap {
        /// The item's number in its subscription.
        number: u64,
    },
    /// A lane event, a provider restart or a snapshot.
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

impl Item {
    pub(crate) fn new(number: u64, item: StoredItem, keyring: Option<&Keyring>) -> Self {
        let (id, header, payload) = match item.body {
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
