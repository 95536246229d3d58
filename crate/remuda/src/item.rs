//! The items of a subscription.

use remuda_client::{Failure, Keyring, OpenedPayload};
use remuda_position::{ItemAssurance, StoredItem, StoredItemBody};
use remuda_wire::record::{RecordHeader, RecordId, RecordKind};
use remuda_wire::{Payload, Refusal, Remedy};

use crate::ReadItem;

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

impl From<ReadItem> for Item {
    fn from(read: ReadItem) -> Self {
        let number = read.number;
        match (read.stored.record(), &read.stored.body) {
            (Some((id, _, header, Payload::Erased(erased))), _) => {
                Self::Erased(Box::new(Erased { number, id, header: *header, erased_at_ms: erased.order.at_ms }))
            }
            (Some((id, _, header, _)), StoredItemBody::Record(_) | StoredItemBody::StandardRecord(_))
                if header.kind == RecordKind::Application && read.record().is_some() =>
            {
                let signed_at_ms = read.verdict.as_ref().and_then(|it| it.signed_at_ms);
                let header = RecordHeader { created_at_ms: signed_at_ms.unwrap_or(header.created_at_ms), ..*header };
                let payload = read.content().map(<[u8]>::to_vec).ok_or_else(|| unreadable(&read.opened));
                Self::Record(Box::new(Record { number, id, header, assurance: read.stored.assurance, payload }))
            }
            (_, StoredItemBody::Gap(_)) => Self::Gap { number },
            _ => Self::Other { number, item: Box::new(read.stored) },
        }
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
        Some(opened) => Err(unreadable(&opened)),
    }
}

fn unreadable(opened: &OpenedPayload) -> Failure {
    if let OpenedPayload::Unreadable(error) = opened {
        return Refusal::from(*error).into();
    }
    let meaning = "This member lacks the data key. Wait for it, or ask the owner to add the member.";
    Failure::new("encryption/no-key", Remedy::Surface, meaning)
}
