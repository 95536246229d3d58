//! Keys of rows: one ordered space of byte strings, a table byte first.
//!
//! ```text
//! table || topic (kind byte, identifier) || u64 big-endian
//! ```
//! A topic's length follows from its stored kind byte, so no key is a prefix of another topic's.

use alloc::vec::Vec;

use remuda_streaming::{SequenceId, Topic, TopicKind};
use remuda_wire::{Bytes32, Canonical};

use super::limits::Limit;
use super::place::DeliveryNumber;

/// A row's key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(Vec<u8>);

macro_rules! tables {
    ($($name:ident = $tag:literal;)+) => { $(const $name: u8 = $tag;)+ };
}

tables! {
    DATABASE = 0;
    TOPIC = 1;
    KIND = 2;
    PENDING = 3;
    STATE = 4;
    REJECTED = 5;
    SNAPSHOT = 6;
    MESSAGE = 7;
    STABLE_ID = 8;
    DELIVERED = 9;
    LEASE = 10;
    DISCOVERED = 11;
    FEED_CURSOR = 12;
    FEED_ITEM = 13;
    FOLLOWED = 14;
    CHANGES = 15;
    SENDING = 16;
    SEND = 17;
    MARK = 18;
    SEAL = 19;
    REVISION = 20;
    DEADLINE = 21;
    DEADLINES_INDEXED = 22;
    BACKENDS = 23;
    BATCH_END = 24;
}

/// The tables that hold keys, plaintext or envelopes.
const SECRET_TABLES: [u8; 5] = [PENDING, STATE, SNAPSHOT, MESSAGE, SEND];

/// The numbers of [`CHANGES`]: each rises with what whoever owns the network has to look at.
const INTERESTS: u8 = 0;
const SENDS: u8 = 1;
const REWINDS: u8 = 2;

impl Key {
    /// Its bytes, in whose order rows are.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// A key as a store kept it.
    pub const fn from_bytes(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }

    fn of(parts: &[&[u8]]) -> Self {
        Self(parts.concat())
    }

    pub(crate) fn database() -> Self {
        Self::of(&[&[DATABASE]])
    }

    pub(crate) fn lease() -> Self {
        Self::of(&[&[LEASE]])
    }

    pub(crate) fn topic(topic: &Topic) -> Self {
        Self::of(&[&[TOPIC], &topic.to_bytes()])
    }

    pub(crate) fn kind(kind: TopicKind) -> Self {
        Self::of(&[&[KIND, kind.tag()]])
    }

    pub(crate) fn state(topic: &Topic) -> Self {
        Self::of(&[&[STATE], &topic.to_bytes()])
    }

    pub(crate) fn pending(topic: &Topic, place: SequenceId) -> Self {
        Self::placed(PENDING, topic, place)
    }

    pub(crate) fn rejected(topic: &Topic, place: SequenceId) -> Self {
        Self::placed(REJECTED, topic, place)
    }

    pub(crate) fn snapshot(topic: &Topic, place: SequenceId) -> Self {
        Self::placed(SNAPSHOT, topic, place)
    }

    pub(crate) fn message(number: DeliveryNumber) -> Self {
        Self::of(&[&[MESSAGE], &number.0.to_be_bytes()])
    }

    pub(crate) fn deadline(deadline_ms: u64, number: DeliveryNumber) -> Self {
        Self::of(&[&[DEADLINE], &deadline_ms.to_be_bytes(), &number.0.to_be_bytes()])
    }

    pub(crate) fn deadlines_indexed() -> Self {
        Self::of(&[&[DEADLINES_INDEXED]])
    }

    pub(crate) fn stable_id(id: &Bytes32) -> Self {
        Self::of(&[&[STABLE_ID], &id.0])
    }

    pub(crate) fn delivered(group: &Topic) -> Self {
        Self::of(&[&[DELIVERED], &group.to_bytes()])
    }

    pub(crate) fn discovered(group: &Topic) -> Self {
        Self::of(&[&[DISCOVERED], &group.to_bytes()])
    }

    pub(crate) fn followed(topic: &Topic) -> Self {
        Self::of(&[&[FOLLOWED], &topic.to_bytes()])
    }

    pub(crate) fn interests() -> Self {
        Self::of(&[&[CHANGES, INTERESTS]])
    }

    pub(crate) fn sends() -> Self {
        Self::of(&[&[CHANGES, SENDS]])
    }

    pub(crate) fn rewinds() -> Self {
        Self::of(&[&[CHANGES, REWINDS]])
    }

    pub(crate) fn mark(topic: &Topic, slot: u64) -> Self {
        Self::of(&[&[MARK], &topic.to_bytes(), &slot.to_be_bytes()])
    }

    pub(crate) fn backends() -> Self {
        Self::of(&[&[BACKENDS]])
    }

    pub(crate) fn seal() -> Self {
        Self::of(&[&[SEAL]])
    }

    pub(crate) fn revision() -> Self {
        Self::of(&[&[REVISION]])
    }

    /// Whether its row is encrypted at rest.
    pub(crate) fn is_secret(&self) -> bool {
        self.0.first().is_some_and(|table| SECRET_TABLES.contains(table))
    }

    pub(crate) fn is_message(&self) -> bool {
        self.0.first() == Some(&MESSAGE)
    }

    pub(crate) fn batch_end(group: &Topic) -> Self {
        Self::of(&[&[BATCH_END], &group.to_bytes()])
    }

    pub(crate) fn sending(group: &Topic) -> Self {
        Self::of(&[&[SENDING], &group.to_bytes()])
    }

    pub(crate) fn send(group: &Topic, number: u64) -> Self {
        Self::of(&[&[SEND], &group.to_bytes(), &number.to_be_bytes()])
    }

    pub(crate) fn feed_cursor(source: &Bytes32) -> Self {
        Self::of(&[&[FEED_CURSOR], &source.0])
    }

    pub(crate) fn feed_item(source: &Bytes32, item: u64) -> Self {
        Self::of(&[&[FEED_ITEM], &source.0, &item.to_be_bytes()])
    }

    fn placed(table: u8, topic: &Topic, place: SequenceId) -> Self {
        Self::of(&[&[table], &topic.to_bytes(), &place.get().to_be_bytes()])
    }

    /// Whether its row is the position of a topic or the budget of a kind: small, and compared by every commit that it decides.
    pub(crate) fn is_position(&self) -> bool {
        matches!(self.0.first(), Some(&TOPIC | &KIND))
    }

    /// The number at the end of a key that has one.
    pub(crate) fn last_number(&self) -> Option<u64> {
        self.0.last_chunk::<8>().map(|number| u64::from_be_bytes(*number))
    }

    /// The topic behind the table byte.
    pub(crate) fn only_topic(&self) -> Option<Topic> {
        super::row::decode(self.0.get(1..)?).ok()
    }
}

/// Consecutive keys, both ends included, read ascending: at least one row where there is one, then no more than `limit`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRange {
    /// Where it begins.
    pub first: Key,
    /// Where it ends.
    pub last: Key,
    /// How much one read takes of it.
    pub limit: Limit,
}

impl KeyRange {
    /// One key.
    pub fn one(key: Key) -> Self {
        Self { first: key.clone(), last: key, limit: Limit { rows: 1, bytes: usize::MAX } }
    }

    /// Pending rows behind `after`, up to `through`.
    pub(crate) fn pending(topic: &Topic, after: SequenceId, through: SequenceId, limit: Limit) -> Self {
        let first = SequenceId::new(after.get().saturating_add(1)).unwrap_or(SequenceId::MAX);
        Self { first: Key::pending(topic, first), last: Key::pending(topic, through), limit }
    }

    /// Every pending row up to `through`.
    pub(crate) fn all_pending(topic: &Topic, through: SequenceId) -> Self {
        Self::pending(topic, SequenceId::BEGINNING, through, Limit { rows: usize::MAX, bytes: usize::MAX })
    }

    /// Messages numbered above `after`, up to `through`.
    pub(crate) fn messages(after: DeliveryNumber, through: DeliveryNumber, limit: Limit) -> Self {
        let first = DeliveryNumber(after.0.saturating_add(1));
        Self { first: Key::message(first), last: Key::message(through), limit }
    }

    pub(crate) fn rejections(topic: &Topic) -> Self {
        let unlimited = Limit { rows: usize::MAX, bytes: usize::MAX };
        let (first, last) = (SequenceId::BEGINNING, SequenceId::MAX);
        Self { first: Key::rejected(topic, first), last: Key::rejected(topic, last), limit: unlimited }
    }

    pub(crate) fn discoveries() -> Self {
        Self::table(DISCOVERED)
    }

    pub(crate) fn all_followed() -> Self {
        Self::table(FOLLOWED)
    }

    pub(crate) fn all_topics() -> Self {
        Self::table(TOPIC)
    }

    pub(crate) fn all_sending() -> Self {
        Self::table(SENDING)
    }

    pub(crate) fn secret_tables() -> [Self; 5] {
        SECRET_TABLES.map(Self::table)
    }

    /// Every row of a table: no key is as short as the end.
    fn table(table: u8) -> Self {
        let unlimited = Limit { rows: usize::MAX, bytes: usize::MAX };
        Self { first: Key::of(&[&[table]]), last: Key::of(&[&[table + 1]]), limit: unlimited }
    }

    /// Items of a source above `after`.
    pub(crate) fn feed_items(source: &Bytes32, after: u64, limit: Limit) -> Self {
        let first = Key::feed_item(source, after.saturating_add(1));
        Self { first, last: Key::feed_item(source, u64::MAX), limit }
    }

    /// True when no key can be in it.
    pub fn is_empty(&self) -> bool {
        self.first > self.last
    }
}
