//! The outbox: what was asked to be appended, kept in the database until it is known what came of it.
//!
//! ```text
//! enqueue ─▶ Queued ─▶ Sent ─▶ Provisional ─▶ Durable       a fast stream; a void makes of Provisional Queued again, or Void
//!                        └──────────────────▶ Durable       a standard stream
//!            each of the first three ───────▶ Failed
//! ```
//! The request is stored as it is sent, sealed already, and changes only where it had no effect: a retry that is not byte-identical
//! is another message (CIP-39 §11.1). Numbers ascend in the order of [`crate::Store::enqueue`], from 1, and are not used again.
//! An entry may be [held](hold) before it is queued. A connected owner stores its own new entries as `Sent`.

mod blocks;
pub mod cursor;
pub mod hold;
mod progress;
pub mod rows;
pub mod writes;

use alloc::vec::Vec;

use remuda_wire::codec::{Canonical, VersionOne};
use remuda_wire::context::SigningContext;
use remuda_wire::preimage::keccak256;
use remuda_wire::record::{FastRecordId, RecordId};
use remuda_wire::request::AppendRequest;
use remuda_wire::{object, tags, union, Bytes, Bytes32, Reader, Remedy, Text, Writer};

use self::progress::Progress;
use crate::store::{Fence, StoreError};
use crate::CheckpointEnd;

/// Entries that may wait for their outcome.
pub const MAX_OPEN_ENTRIES: u32 = 1_024;
/// Bytes of the requests that may wait for their outcome.
pub const MAX_OPEN_BYTES: u64 = 16 * 1024 * 1024;
/// The number under which the head is stored, before every entry.
pub const HEAD: u64 = 0;

/// Names the outbox of one stream of one chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OutboxKey(pub Bytes32);

impl OutboxKey {
    /// `keccak("remuda/outbox/v1" || context || stream_id)`.
    pub fn derive(context: &SigningContext, stream_id: &Bytes32) -> Self {
        let mut writer = Writer::new();
        writer.raw(b"remuda/outbox/v1");
        context.encode(&mut writer);
        stream_id.encode(&mut writer);
        Self(keccak256(writer.as_slice()))
    }
}

object! {
    /// A record that is durable at the provider, by evidence of its signature.
    #[derive(Copy)]
    pub struct DurableAppend {
        record_id: RecordId,
        /// The digest of its append receipt, or of the checkpoint that covers it.
        evidence: Bytes32,
    }
}

object! {
    /// Why an entry ended without a durable record.
    pub struct AppendFailure {
        code: Text<64>,
        remedy: Text<32>,
        rule: Text<64>,
        meaning: Text<65_536>,
    }
}

impl AppendFailure {
    /// A failure; a text that is too long is left out, and its code says the same.
    pub fn new(code: &str, remedy: Remedy, rule: &str, meaning: &str) -> Self {
        Self { code: fitting(code), remedy: fitting(remedy.name()), rule: fitting(rule), meaning: fitting(meaning) }
    }
}

fn fitting<const MAX: usize>(text: &str) -> Text<MAX> {
    Text::new(text.into()).unwrap_or_default()
}

union! {
    /// Where an entry stands.
    pub enum OutboxState: u8 {
        /// It was never sent.
        Queued = 1,
        /// It is being sent, or was: its outcome is not known.
        Sent = 2,
        /// The provider acknowledged it and has not shown it durable (§12).
        Provisional(record_id: FastRecordId) = 3,
        /// It is durable at the provider.
        Durable(durable: DurableAppend) = 4,
        /// It ended otherwise.
        Failed(failure: AppendFailure) = 5,
        /// It was acknowledged, and its lineage ended before it was durable: whether it is sent again is for the application to
        /// decide (§12.1).
        Void(record_id: FastRecordId) = 6,
    }
}

impl OutboxState {
    /// Whether its outcome is known for good.
    pub const fn is_ended(&self) -> bool {
        matches!(self, Self::Durable(_) | Self::Failed(_))
    }
}

tags! {
    /// Whether an append keeps its place in its lane. It is the version byte of an entry: version 1 had no choice.
    pub enum AppendOrder: u8 {
        /// It is taken after all earlier entries of its lane, and before any later one.
        Ordered = 1,
        /// It may be in flight together with its unordered neighbours.
        Unordered = 2,
    }
}

/// For each request, its entry number or [`StoreError::OutboxFull`].
pub type Enqueued = Vec<Result<u64, StoreError>>;

/// An entry as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxEntry {
    /// Whether it keeps its place in its lane.
    pub order: AppendOrder,
    /// Its place in the outbox.
    pub number: u64,
    /// Where it stands.
    pub state: OutboxState,
    /// The exact body that is sent. Without its payload once it is durable.
    pub request: AppendRequest,
    /// A checkpoint before its record, from which a later session can look for it. The row ends without it if there is none.
    pub after: Option<CheckpointEnd>,
}

impl Canonical for OutboxEntry {
    const MIN_BYTES: usize =
        AppendOrder::MIN_BYTES + u64::MIN_BYTES + OutboxState::MIN_BYTES + AppendRequest::MIN_BYTES;

    fn read(reader: &mut Reader<'_>) -> Self {
        Self {
            order: Canonical::read(reader),
            number: Canonical::read(reader),
            state: Canonical::read(reader),
            request: Canonical::read(reader),
            after: (reader.remaining() > 0).then(|| Canonical::read(reader)),
        }
    }

    fn encode(&self, writer: &mut Writer) {
        self.order.encode(writer);
        self.number.encode(writer);
        self.state.encode(writer);
        self.request.encode(writer);
        if let Some(after) = &self.after {
            after.encode(writer);
        }
    }
}

object! {
    /// What an outbox holds, so that no write needs to count.
    pub struct OutboxHead {
        version: VersionOne,
        /// The number of the newest entry that there was.
        last_number: u64,
        open_entries: u32,
        open_bytes: u64,
        progress: Progress,
    }
}

impl Default for OutboxHead {
    fn default() -> Self {
        Self { version: VersionOne, last_number: HEAD, open_entries: 0, open_bytes: 0, progress: Progress::default() }
    }
}

impl OutboxHead {
    /// The head that is stored; a new one where there is none.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`].
    pub fn stored(row: Option<&[u8]>) -> Result<Self, StoreError> {
        row.map_or_else(|| Ok(Self::default()), |row| Self::from_bytes(row).map_err(|_| StoreError::Corrupt))
    }

    fn next_number(&self) -> Result<u64, StoreError> {
        self.last_number.checked_add(1).ok_or(StoreError::Corrupt)
    }

    /// Counts an entry that waits for its outcome. Returns false if it does not fit.
    fn open(&mut self, entry: &OutboxEntry) -> bool {
        let open_bytes = self.open_bytes.saturating_add(size(&entry.request));
        let fits = self.open_entries < MAX_OPEN_ENTRIES && open_bytes <= MAX_OPEN_BYTES;
        if fits {
            self.open_entries += 1;
            self.open_bytes = open_bytes;
        }
        fits
    }

    /// Applies a change to a stored entry. Repeating it changes nothing, and an entry that has ended stays as it ended.
    fn change(&mut self, entry: &mut OutboxEntry, change: &OutboxChange) -> EntryChange {
        match change {
            OutboxChange::Forget { .. } if entry.state.is_ended() => EntryChange::Delete,
            OutboxChange::Forget { .. } if matches!(entry.state, OutboxState::Void(_)) => {
                self.close(entry);
                EntryChange::Delete
            }
            OutboxChange::Forget { .. } => EntryChange::Keep,
            OutboxChange::Become { .. } | OutboxChange::Seal { .. } if entry.state.is_ended() => EntryChange::Keep,
            OutboxChange::Become { state, after, .. } | OutboxChange::Seal { state, after, .. } => {
                if let OutboxChange::Seal { request, .. } = change {
                    let others = self.open_bytes.saturating_sub(size(&entry.request));
                    self.open_bytes = others.saturating_add(size(request));
                    entry.request = request.clone();
                }
                if state.is_ended() {
                    self.close(entry);
                }
                if matches!(state, OutboxState::Durable(_)) {
                    entry.request.payload = Bytes::default();
                }
                entry.state = state.clone();
                entry.after = after.filter(|_| !state.is_ended());
                EntryChange::Put
            }
        }
    }

    /// It no longer waits.
    fn close(&mut self, entry: &OutboxEntry) {
        self.open_entries = self.open_entries.saturating_sub(1);
        self.open_bytes = self.open_bytes.saturating_sub(size(&entry.request));
    }
}

fn size(request: &AppendRequest) -> u64 {
    u64::try_from(request.to_bytes().len()).unwrap_or(u64::MAX)
}

/// A change of one entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutboxChange {
    /// It stands elsewhere.
    Become {
        /// Which entry.
        number: u64,
        /// Its new state.
        state: OutboxState,
        /// Its new [`OutboxEntry::after`].
        after: Option<CheckpointEnd>,
    },
    /// The same message has another seal, and stands elsewhere.
    Seal {
        /// Which entry.
        number: u64,
        /// Its new state.
        state: OutboxState,
        /// Its new [`OutboxEntry::after`].
        after: Option<CheckpointEnd>,
        /// What is sent from now on.
        request: AppendRequest,
    },
    /// It has ended or is void, and nobody asks for it any more.
    Forget {
        /// Which entry.
        number: u64,
    },
}

impl OutboxChange {
    /// The new state and `after`, if the head can hold this change without a look at the entry.
    const fn progress(&self) -> Option<(&OutboxState, Option<CheckpointEnd>)> {
        match self {
            Self::Become {
                state: state @ (OutboxState::Queued | OutboxState::Sent | OutboxState::Provisional(_)),
                after,
                ..
            } => Some((state, *after)),
            _ => None,
        }
    }

    /// Which entry.
    pub const fn number(&self) -> u64 {
        match self {
            Self::Become { number, .. } | Self::Seal { number, .. } | Self::Forget { number } => *number,
        }
    }
}

/// The effect of a change on a stored entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EntryChange {
    Keep,
    Put,
    Delete,
}

/// Changes of one outbox, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxChanges {
    /// Which outbox.
    pub key: OutboxKey,
    /// The changes.
    pub changes: Vec<OutboxChange>,
}

/// Changes of an outbox by themselves: one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxWrite {
    /// The owner that writes.
    pub fence: Fence,
    /// What it writes.
    pub changes: OutboxChanges,
}
