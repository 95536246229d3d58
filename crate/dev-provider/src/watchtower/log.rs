//! The messages and the key schedule of one stream actor.

use std::collections::VecDeque;

use remuda_verify::signature::verify_signature;
use remuda_watchtower::cbor::{map, Map, Value};
use remuda_watchtower::message::MAX_INLINE_PAYLOAD_BYTES;
use remuda_watchtower::schedule::KeyEntry;
use remuda_watchtower::signing::{sha256, Profile};
use remuda_watchtower::StreamMessage;
use remuda_wire::Bytes32;

use super::call::{require, Outcome, Refusal};

/// `MAX_GET_SINCE_LIMIT`.
const MAX_LIMIT: usize = 500;

/// Checks the `limit` of a query.
pub(super) fn limit(limit: u64) -> Outcome<usize> {
    let limit = usize::try_from(limit).ok().filter(|limit| (1..=MAX_LIMIT).contains(limit));
    limit.ok_or_else(|| Refusal::new("LIMIT_EXCEEDED"))
}

#[derive(Debug)]
pub(super) struct MessageLog {
    schedule: Vec<KeyEntry>,
    /// The last entry of the schedule.
    active: KeyEntry,
    /// Messages from `floor_sequence` to `head_sequence`.
    ring: VecDeque<StreamMessage>,
    capacity: u64,
    head_sequence: u64,
    floor_sequence: u64,
}

impl MessageLog {
    pub fn new(pubkey: Bytes32, capacity: u64) -> Self {
        let active = KeyEntry { signing_key_id: 1, pubkey, effective_sequence: 1 };
        Self { schedule: vec![active], active, ring: VecDeque::new(), capacity, head_sequence: 0, floor_sequence: 1 }
    }

    pub const fn head_sequence(&self) -> u64 {
        self.head_sequence
    }

    pub const fn floor_sequence(&self) -> u64 {
        self.floor_sequence
    }

    pub const fn active_key(&self) -> KeyEntry {
        self.active
    }

    pub fn schedule(&self) -> &[KeyEntry] {
        &self.schedule
    }

    pub fn last(&self) -> Option<&StreamMessage> {
        self.ring.back()
    }

    /// Activates a key from the next message on.
    pub fn rotate(&mut self, pubkey: Bytes32) -> KeyEntry {
        let signing_key_id = self.active.signing_key_id + 1;
        self.active = KeyEntry { signing_key_id, pubkey, effective_sequence: self.head_sequence + 1 };
        self.schedule.push(self.active);
        self.active
    }

    /// Appends a message that the active key signed for the next sequence, and prunes the ring buffer.
    pub fn accept(&mut self, message: StreamMessage) -> Outcome<()> {
        require(message.payload_inline.len() <= MAX_INLINE_PAYLOAD_BYTES, "PAYLOAD_TOO_LARGE")?;
        let signed = Profile::default().signing_bytes(&message);
        let is_signed = message.sequence == self.head_sequence + 1
            && message.signing_key_id == self.active.signing_key_id
            && message.payload_hash == sha256(&message.payload_inline)
            && verify_signature(&self.active.pubkey, &signed, &message.publisher_sig).is_ok();
        require(is_signed, "INVALID_SIGNATURE")?;
        self.head_sequence = message.sequence;
        self.ring.push_back(message);
        if self.head_sequence - self.floor_sequence + 1 > self.capacity {
            self.ring.pop_front();
            self.floor_sequence += 1;
        }
        Ok(())
    }

    pub fn too_old(&self) -> Refusal {
        let refusal = Refusal::new("CURSOR_TOO_OLD").with("floor_sequence", self.floor_sequence);
        refusal.with("head_sequence", self.head_sequence)
    }

    pub fn check_cursor(&self, cursor: u64) -> Outcome<()> {
        (cursor >= self.floor_sequence - 1).then_some(()).ok_or_else(|| self.too_old())
    }

    /// The messages of `get_since`.
    pub fn page(&self, cursor: u64, most: u64) -> Outcome<Vec<StreamMessage>> {
        let most = limit(most)?;
        self.check_cursor(cursor)?;
        Ok(self.ring.iter().filter(|message| message.sequence > cursor).take(most).cloned().collect())
    }

    pub fn page_answer(&self, messages: Vec<Value>) -> Map {
        map([
            ("messages", Value::Array(messages)),
            ("head_sequence", self.head_sequence.into()),
            ("floor_sequence", self.floor_sequence.into()),
        ])
    }

    /// `get_key_history`.
    pub fn key_history(&self, from: u64, most: u64) -> Outcome {
        let entries = self.schedule.iter().filter(|entry| entry.signing_key_id >= from).take(limit(most)?);
        Ok(map([("entries", Value::Array(entries.map(KeyEntry::to_value).collect()))]))
    }

    /// `get_key_at_sequence`.
    pub fn key_at(&self, sequence: u64) -> Outcome {
        let entry = self.schedule.iter().rfind(|entry| entry.effective_sequence <= sequence);
        let entry = entry.ok_or_else(|| Refusal::argument("sequence"))?;
        Ok(map([
            ("signing_key_id", entry.signing_key_id.into()),
            ("publisher_key", entry.pubkey.0.as_slice().into()),
            ("effective_sequence", entry.effective_sequence.into()),
        ]))
    }
}
