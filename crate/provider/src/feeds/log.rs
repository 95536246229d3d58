//! The stored messages and key schedule of one feed. Every function fails with a [`Refusal`], or when the storage does.

use anyhow::{anyhow, Context, Result};
use remuda_broker::table::{Raw, Table};
use remuda_store::{Read, Transaction};
use remuda_verify::signature::verify_signature;
use remuda_watchtower::cbor::decode;
use remuda_watchtower::message::MAX_INLINE_PAYLOAD_BYTES;
use remuda_watchtower::schedule::{KeyEntry, MAX_ENTRIES};
use remuda_watchtower::signing::{sha256, Profile};
use remuda_watchtower::{StreamId, StreamMessage};
use remuda_wire::codec::{Bytes, VersionOne};
use remuda_wire::{object, Address, Bytes32};

use super::call::{limit, path_segment, require, Account, Outcome, Refusal};

/// The hash of a feed's name -> the feed
const FEEDS: Table<Bytes32, FeedRow> = Table::new("feeds");
/// Feed and signing key id -> the key
const KEYS: Table<(Bytes32, u64), KeyRow> = Table::new("keys");
/// Feed and sequence -> the message as deterministic CBOR
const MESSAGES: Table<(Bytes32, u64), Raw> = Table::new("messages");

/// What a row counts against the limits beside its value.
const ROW_OVERHEAD_BYTES: u64 = 128;
const FEED_OVERHEAD_BYTES: u64 = 4_096;
/// The most messages that one publish deletes. A lowered limit is reached gradually.
const MAX_EVICTIONS: usize = 256;

object! {
    /// The key schedule's entry without its id.
    pub struct KeyRow {
        /// The format of the row.
        version: VersionOne,
        /// The Ed25519 key.
        pubkey: Bytes32,
        /// The first sequence that it signs.
        effective_sequence: u64,
    }
}

object! {
    /// A feed without its messages and keys.
    pub struct FeedRow {
        /// The format of the row.
        version: VersionOne,
        /// The stream id as CBOR.
        id: Bytes<{ 1 << 20 }>,
        /// The account that may publish.
        owner: Address,
        /// The most messages that are retained.
        capacity: u64,
        /// The last sequence, or 0.
        head_sequence: u64,
        /// The oldest retained sequence.
        floor_sequence: u64,
        /// The id of the active key.
        signing_key_id: u64,
        /// What it counts against the limits.
        bytes: u64,
    }
}

/// A feed as it was read, with the changes made through it.
#[derive(Debug)]
pub struct Feed {
    /// The id that its messages carry.
    pub id: StreamId,
    key: Bytes32,
    row: FeedRow,
}

fn charge(row: &Raw) -> u64 {
    u64::try_from(row.0.len()).unwrap_or(u64::MAX).saturating_add(ROW_OVERHEAD_BYTES)
}

fn key_entry((_, signing_key_id): (Bytes32, u64), row: &KeyRow) -> KeyEntry {
    KeyEntry { signing_key_id, pubkey: row.pubkey, effective_sequence: row.effective_sequence }
}

impl Feed {
    /// Creates a feed that retains `capacity` messages. Refuses with `ALREADY_INITIALIZED`.
    pub fn create(
        transaction: &Transaction<'_>,
        id: StreamId,
        owner: Account,
        pubkey: Bytes32,
        capacity: u64,
    ) -> Result<Self> {
        let key = sha256(path_segment(&id).as_bytes());
        require(FEEDS.get(transaction, key)?.is_none(), "ALREADY_INITIALIZED")?;
        let row = FeedRow {
            version: VersionOne,
            id: Bytes::new(id.to_value().to_bytes()).map_err(|_| Refusal::argument("stream_id"))?,
            owner: Address(owner),
            capacity,
            head_sequence: 0,
            floor_sequence: 1,
            signing_key_id: 0,
            bytes: FEED_OVERHEAD_BYTES,
        };
        let mut feed = Self { id, key, row };
        feed.add_key(transaction, pubkey)?;
        Ok(feed)
    }

    /// Reads the feed with this name in a URL. Refuses with `NO_STREAM`.
    pub fn load(source: &dyn Read, name: &str) -> Result<Self> {
        let key = sha256(name.as_bytes());
        let row = FEEDS.get(source, key)?.ok_or_else(|| Refusal::new("NO_STREAM"))?;
        let id = decode(&row.id).and_then(StreamId::from_value).map_err(|_| anyhow!("a stored id is malformed"))?;
        Ok(Self { id, key, row })
    }

    /// The account that may publish.
    pub const fn owner(&self) -> Account {
        self.row.owner.0
    }

    /// The last sequence, or 0.
    pub const fn head_sequence(&self) -> u64 {
        self.row.head_sequence
    }

    /// The oldest retained sequence.
    pub const fn floor_sequence(&self) -> u64 {
        self.row.floor_sequence
    }

    /// The number of retained messages.
    pub const fn messages(&self) -> u64 {
        self.row.head_sequence + 1 - self.row.floor_sequence
    }

    /// What it counts against the limits.
    pub const fn bytes(&self) -> u64 {
        self.row.bytes
    }

    /// The key that signs the next message.
    pub fn active_key(&self, source: &dyn Read) -> Result<KeyEntry> {
        let key = (self.key, self.row.signing_key_id);
        Ok(key_entry(key, &KEYS.get(source, key)?.context("a feed's active key is missing")?))
    }

    /// The key schedule from one id on.
    pub fn keys<'a>(&self, source: &'a dyn Read, from: u64) -> impl Iterator<Item = Result<KeyEntry>> + 'a {
        let rows = KEYS.range(source, (self.key, from)..=(self.key, self.row.signing_key_id));
        rows.map(|row| row.map(|(key, row)| key_entry(key, &row)))
    }

    /// Activates a key from the next message on. Refuses a schedule that readers would not accept.
    pub fn add_key(&mut self, transaction: &Transaction<'_>, pubkey: Bytes32) -> Result<KeyEntry> {
        if self.row.signing_key_id >= u64::try_from(MAX_ENTRIES)? {
            return Err(Refusal::argument("new_key").with("max_keys", self.row.signing_key_id).into());
        }
        self.row.signing_key_id += 1;
        self.row.bytes += ROW_OVERHEAD_BYTES;
        let key = (self.key, self.row.signing_key_id);
        let row = KeyRow { version: VersionOne, pubkey, effective_sequence: self.row.head_sequence + 1 };
        KEYS.put(transaction, key, &row);
        FEEDS.put(transaction, self.key, &self.row);
        Ok(key_entry(key, &row))
    }

    /// Appends a message that the active key signed for the next sequence.
    /// The oldest messages are deleted while the feed exceeds its capacity or `max_bytes`.
    pub fn append(&mut self, transaction: &Transaction<'_>, message: &StreamMessage, max_bytes: u64) -> Result<()> {
        require(message.payload_inline.len() <= MAX_INLINE_PAYLOAD_BYTES, "PAYLOAD_TOO_LARGE")?;
        let (active, signed) = (self.active_key(transaction)?, Profile::default().signing_bytes(message));
        let is_signed = message.stream_id == self.id
            && message.sequence == self.row.head_sequence + 1
            && message.signing_key_id == active.signing_key_id
            && message.payload_hash == sha256(&message.payload_inline)
            && verify_signature(&active.pubkey, &signed, &message.publisher_sig).is_ok();
        require(is_signed, "INVALID_SIGNATURE")?;
        let row = Raw(message.to_value().to_bytes());
        MESSAGES.put(transaction, (self.key, message.sequence), &row);
        self.row.head_sequence = message.sequence;
        self.row.bytes += charge(&row);
        for _ in 0..MAX_EVICTIONS {
            if self.messages() == 1 || (self.messages() <= self.row.capacity && self.row.bytes <= max_bytes) {
                break;
            }
            let oldest = (self.key, self.row.floor_sequence);
            let row = MESSAGES.get(transaction, oldest)?.context("a retained message is missing")?;
            MESSAGES.delete(transaction, oldest);
            self.row.floor_sequence += 1;
            self.row.bytes = self.row.bytes.saturating_sub(charge(&row));
        }
        FEEDS.put(transaction, self.key, &self.row);
        Ok(())
    }

    /// The refusal of a cursor below the floor.
    pub fn too_old(&self) -> Refusal {
        let refusal = Refusal::new("CURSOR_TOO_OLD").with("floor_sequence", self.row.floor_sequence);
        refusal.with("head_sequence", self.row.head_sequence)
    }

    /// Refuses a cursor whose next message is no longer retained.
    pub fn check_cursor(&self, cursor: u64) -> Outcome<()> {
        (cursor >= self.row.floor_sequence - 1).then_some(()).ok_or_else(|| self.too_old())
    }

    /// At most `most` consecutive messages after `cursor`. The page ends early if a publish has deleted the next one meanwhile.
    pub fn page(&self, source: &dyn Read, cursor: u64, most: u64) -> Result<Vec<StreamMessage>> {
        limit(most)?;
        self.check_cursor(cursor)?;
        if cursor >= self.row.head_sequence {
            return Ok(Vec::new());
        }
        let (first, last) = (cursor + 1, self.row.head_sequence.min(cursor + most));
        let mut page = Vec::new();
        for (row, expected) in MESSAGES.range(source, (self.key, first)..=(self.key, last)).zip(first..) {
            let ((_, sequence), Raw(bytes)) = row?;
            if sequence != expected {
                break;
            }
            let message = decode(&bytes).and_then(StreamMessage::from_value);
            page.push(message.map_err(|_| anyhow!("a stored message is malformed"))?);
        }
        Ok(page)
    }
}
