//! The stored rows. A key is a tag byte and its fields, with numbers in big-endian order. Values are protobuf.
//!
//! | Key | Value |
//! |---|---|
//! | `t` | [`Totals`] |
//! | `e`, topic, id | [`Stored`] |
//! | `c`, id, index | A chunk of a large envelope |
//! | `h`, topic | The `EnvelopeMeta` of the topic's newest envelope |
//! | `d`, hash | The `EnvelopeMeta` of the envelope with this hash |
//! | `s`, topic | Empty. The group has published a signed message. It never expires. |
//! | `u`, publisher | The bytes that a user's envelopes count against the limit |
//! | `x`, class, id | [`Expiry`] |

use std::ops::{Range, RangeInclusive};

use anyhow::{Context, Result};
use prost::Message;
use remuda_store::{Read, Rows, Scan, Transaction};
use remuda_streaming::proto::{ClientEnvelope, EnvelopeMeta, ServerEnvelope};
use remuda_streaming::{Bytes, Topic};
use remuda_wire::Canonical;

/// The version of this layout.
pub(super) const FORMAT: u32 = 1;
pub(super) const TOTALS: &[u8] = b"t";
/// A larger envelope is stored in chunks, so the rows of a scan bound its memory.
const INLINE_BYTES: usize = 8 << 10;
/// A chunk and its key fit in a 64 KiB page.
const CHUNK_BYTES: usize = 63 << 10;
/// Small rows that one call to the storage returns.
const PAGE_ROWS: usize = 1_024;

#[derive(Clone, Copy, Message)]
pub(super) struct Totals {
    #[prost(uint32, tag = "1")]
    pub format: u32,
    /// Rises with each change.
    #[prost(uint64, tag = "2")]
    pub revision: u64,
    #[prost(uint64, tag = "3")]
    pub last_id: u64,
    #[prost(uint64, tag = "4")]
    pub envelopes: u64,
    #[prost(uint64, tag = "5")]
    pub envelope_bytes: u64,
    #[prost(uint64, tag = "6")]
    pub signed_groups: u64,
}

#[derive(Message)]
pub(super) struct Stored {
    #[prost(message, required, tag = "1")]
    pub meta: EnvelopeMeta,
    /// The length of the encoded `ClientEnvelope`.
    #[prost(uint64, tag = "2")]
    length: u64,
    /// Empty if the envelope is in chunks.
    #[prost(bytes = "bytes", tag = "3")]
    inline: Bytes,
}

/// All that is needed to delete an envelope without reading it.
#[derive(Message)]
pub(super) struct Expiry {
    #[prost(message, required, tag = "1")]
    pub meta: EnvelopeMeta,
    #[prost(uint64, tag = "2")]
    pub length: u64,
    /// Empty in rows of release 0.3.0 and earlier, which count against no user.
    #[prost(bytes = "bytes", tag = "3")]
    pub publisher: Bytes,
}

/// The two retention periods.
#[derive(Clone, Copy, Debug)]
pub(super) enum Class {
    Message,
    /// Commits, proposals, key packages, identity updates and commit logs. Later messages depend on them.
    Key,
}

impl Class {
    const fn prefix(self) -> &'static [u8] {
        match self {
            Self::Message => b"x\0",
            Self::Key => b"x\x01",
        }
    }
}

pub(super) fn id_of(meta: &EnvelopeMeta) -> u64 {
    meta.cursor.unwrap_or_default().sequence_id
}

pub(super) fn topic_in(meta: &EnvelopeMeta) -> Result<Topic> {
    meta.topic.as_ref().and_then(|topic| Topic::from_bytes(&topic.topic).ok()).context("a stored row has no topic")
}

pub(super) fn head_key(topic: &Topic) -> Vec<u8> {
    [b"h", &topic.to_bytes()[..]].concat()
}

pub(super) fn signed_key(topic: &Topic) -> Vec<u8> {
    [b"s", &topic.to_bytes()[..]].concat()
}

pub(super) fn publisher_key(publisher: &[u8]) -> Vec<u8> {
    [b"u", publisher].concat()
}

pub(super) fn hash_key(meta: &EnvelopeMeta) -> Vec<u8> {
    [b"d", &meta.message_hash.clone().unwrap_or_default().encode_to_vec()[..]].concat()
}

fn envelope_key(topic: &Topic, id: u64) -> Vec<u8> {
    [b"e", &topic.to_bytes()[..], &id.to_be_bytes()].concat()
}

fn chunk_key(id: u64, index: u8) -> Vec<u8> {
    [b"c", &id.to_be_bytes()[..], &[index]].concat()
}

fn expiry_key(class: Class, id: u64) -> Vec<u8> {
    [class.prefix(), &id.to_be_bytes()].concat()
}

/// No key continues with 0xff after its tag.
fn tagged(tag: &[u8]) -> Range<Vec<u8>> {
    tag.to_vec()..[tag, &[0xff]].concat()
}

fn chunk_count(length: u64) -> Result<u8> {
    let length = usize::try_from(length)?;
    Ok(if length <= INLINE_BYTES { 0 } else { length.div_ceil(CHUNK_BYTES).try_into()? })
}

pub(super) fn get<T: Message + Default>(source: &dyn Read, key: &[u8]) -> Result<Option<T>> {
    source.get(key)?.map(decode).transpose()
}

fn decode<T: Message + Default>(value: Vec<u8>) -> Result<T> {
    T::decode(Bytes::from(value)).context("a stored row is malformed")
}

fn scan<T: Message + Default>(source: &dyn Read, keys: Range<Vec<u8>>, reverse: bool, limit: usize) -> Result<Vec<T>> {
    source.scan(&Scan { keys, reverse, limit })?.into_iter().map(|(_, value)| decode(value)).collect()
}

/// Writes an encoded `ClientEnvelope` as the newest of its topic.
pub(super) fn insert(
    transaction: &Transaction<'_>,
    class: Class,
    publisher: Bytes,
    meta: &EnvelopeMeta,
    envelope: &[u8],
) -> Result<()> {
    let (topic, id, length) = (topic_in(meta)?, id_of(meta), u64::try_from(envelope.len())?);
    let chunks = chunk_count(length)?;
    for (index, chunk) in (0..chunks).zip(envelope.chunks(CHUNK_BYTES)) {
        transaction.put(chunk_key(id, index), chunk.to_vec());
    }
    let inline = if chunks == 0 { Bytes::copy_from_slice(envelope) } else { Bytes::new() };
    transaction.put(envelope_key(&topic, id), Stored { meta: meta.clone(), length, inline }.encode_to_vec());
    transaction.put(expiry_key(class, id), Expiry { meta: meta.clone(), length, publisher }.encode_to_vec());
    transaction.put(hash_key(meta), meta.encode_to_vec());
    transaction.put(head_key(&topic), meta.encode_to_vec());
    Ok(())
}

/// Deletes an envelope. The caller updates the topic's head.
pub(super) fn delete(transaction: &Transaction<'_>, class: Class, Expiry { meta, length, .. }: &Expiry) -> Result<()> {
    let id = id_of(meta);
    (0..chunk_count(*length)?).for_each(|index| transaction.delete(chunk_key(id, index)));
    for key in [envelope_key(&topic_in(meta)?, id), expiry_key(class, id), hash_key(meta)] {
        transaction.delete(key);
    }
    Ok(())
}

pub(super) fn oldest(source: &dyn Read, class: Class, limit: usize) -> Result<Vec<Expiry>> {
    scan(source, tagged(class.prefix()), false, limit)
}

pub(super) fn range(source: &dyn Read, topic: &Topic, ids: RangeInclusive<u64>, limit: usize) -> Result<Vec<Stored>> {
    scan(source, envelope_key(topic, *ids.start())..envelope_key(topic, ids.end().saturating_add(1)), false, limit)
}

pub(super) fn last(source: &dyn Read, topic: &Topic) -> Result<Option<Stored>> {
    Ok(scan(source, envelope_key(topic, 0)..envelope_key(topic, u64::MAX), true, 1)?.pop())
}

/// Passes the head of every topic to `visit`.
pub(super) fn heads(source: &dyn Read, mut visit: impl FnMut(Topic, &EnvelopeMeta)) -> Result<()> {
    let mut keys = tagged(b"h");
    loop {
        let page: Vec<EnvelopeMeta> = scan(source, keys.clone(), false, PAGE_ROWS)?;
        for meta in &page {
            let topic = topic_in(meta)?;
            keys.start = [head_key(&topic), vec![0]].concat();
            visit(topic, meta);
        }
        if page.len() < PAGE_ROWS {
            return Ok(());
        }
    }
}

/// Every envelope in the rows of a topics store, by topic and then by sequence id.
///
/// # Errors
/// When the storage fails or a row is malformed.
pub fn all_envelopes(source: &dyn Read) -> Result<Vec<ServerEnvelope>> {
    let load = |row: remuda_store::Result<remuda_store::Row>| decode::<Stored>(row?.1)?.load(source);
    Rows::new(source, tagged(b"e"), false).filter_map(|row| load(row).transpose()).collect()
}

impl Stored {
    /// An upper bound for its size in a response.
    pub fn served_bytes(&self) -> usize {
        const FRAMING_BYTES: usize = 16;
        usize::try_from(self.length).unwrap_or(usize::MAX).saturating_add(self.meta.encoded_len() + FRAMING_BYTES)
    }

    /// Returns `None` if the envelope has expired since this row was read.
    pub fn load(self, source: &dyn Read) -> Result<Option<ServerEnvelope>> {
        let (id, count) = (id_of(&self.meta), chunk_count(self.length)?);
        let mut bytes = self.inline;
        if count > 0 {
            let keys = chunk_key(id, 0)..chunk_key(id, count);
            let chunks = source.scan(&Scan { keys, reverse: false, limit: count.into() })?;
            if chunks.is_empty() {
                return Ok(None);
            }
            bytes = chunks.into_iter().map(|(_, chunk)| chunk).collect::<Vec<_>>().concat().into();
        }
        let envelope = ClientEnvelope::decode(bytes).context("a stored envelope is malformed")?;
        Ok(Some(ServerEnvelope { meta: Some(self.meta), envelope: Some(envelope) }))
    }
}
