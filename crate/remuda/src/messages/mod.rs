//! A lane of JSON messages as one list: [`Remuda::messages`](crate::Remuda::messages).
//!
//! The npm package runs the same reader and the same list in its worker.

#[cfg(feature = "access")]
mod change;
#[cfg(feature = "access")]
mod companions;
#[cfg(feature = "access")]
mod connected;
#[cfg(feature = "access")]
mod entry;
#[cfg(feature = "access")]
mod handle;
#[cfg(feature = "access")]
mod inbox;
#[doc(hidden)]
pub mod lineage;
#[cfg(feature = "access")]
mod open_list;
#[cfg(feature = "access")]
mod poll;
#[cfg(feature = "access")]
mod poll_json;
#[doc(hidden)]
pub mod position;
pub(crate) mod repeats;
#[cfg(feature = "access")]
mod request;
#[cfg(feature = "access")]
mod task;

use remuda_position::StoredItemBody;
use remuda_verify::authors::{date_in, Authorship};
use remuda_wire::record::{RecordHeader, RecordKind};

#[cfg(feature = "access")]
pub(crate) use self::change::is_change_of;
#[cfg(feature = "access")]
pub(crate) use self::companions::Companions;
#[cfg(feature = "access")]
pub(crate) use self::connected::OutboxReads;
#[cfg(feature = "access")]
pub use self::entry::{Entry, Skipped};
#[cfg(feature = "access")]
pub use self::handle::Messages;
#[cfg(feature = "access")]
pub use self::inbox::{Inbox, InboxRow};
#[doc(hidden)]
pub use self::lineage::Lineage;
#[cfg(feature = "access")]
pub use self::request::MessagesRequest;
#[cfg(feature = "access")]
pub use crate::access::Erasure;
use crate::{Failure, ReadItem};

/// One text with which users have reacted to a message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reaction {
    /// Usually an emoji.
    pub reaction: String,
    /// In the order in which they reacted.
    pub users: Vec<String>,
}

/// How far a message has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// It is stored on this device, and the client is sending it.
    Unsent,
    /// It will not be sent. It stays until it is dismissed.
    Failed(Failure),
    /// It is durable at the provider, by the provider's signature.
    Confirmed,
}

/// The reason why a list lacks something that may have been a message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Skip {
    /// Records expired before this device read them.
    Gap,
    /// The record cannot be decrypted.
    Sealed,
    /// The record is unsigned or forged, is a copy of another, or its author had no right to write it.
    Author,
    /// The payload is not JSON of the list's type. This has the parser's message.
    Invalid(String),
    /// The stream's owner has erased the record.
    Erased,
}

impl Skip {
    /// `None` for a message, and for an item that hides none, such as a lane event. It does not parse the payload.
    #[doc(hidden)]
    pub fn of(item: &ReadItem) -> Option<Self> {
        if matches!(item.stored.body, StoredItemBody::Gap(_) | StoredItemBody::Snapshot(_)) {
            return Some(Self::Gap);
        }
        if item.stored.record()?.3.order().is_some() {
            return Some(Self::Erased);
        }
        item.record().filter(|(header, _)| header.kind == RecordKind::Application)?;
        if item.plaintext().is_none() {
            return Some(Self::Sealed);
        }
        let verdict = item.verdict.as_ref()?;
        (verdict.is_refused || verdict.authorship == Some(Authorship::Repeated)).then_some(Self::Author)
    }
}

/// A message's date is its writer's. The header has the provider's time, or that of a copy.
pub(crate) fn date_of(header: &RecordHeader, signed_at_ms: Option<u64>) -> u64 {
    signed_at_ms.or_else(|| date_in(&header.client_message_id)).unwrap_or(header.created_at_ms)
}
