//! The envelopes of all topics under one sequence. Its methods block on the storage.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use anyhow::{anyhow, Context, Result};
use prost::Message;
use remuda_broker::clock::Clock;
use remuda_broker::safeguards::Safeguards;
use remuda_store::{Read, Store, Transaction};
use remuda_streaming::proto::{self, message_hash, EnvelopeMeta, ServerEnvelope};
use remuda_streaming::{Bytes, Topic, TopicKind};
use sha2::{Digest, Sha256};

use super::entry::Entry;
use super::heads::{lock, Heads};
use super::mls;
pub use super::rows::all_envelopes;
use super::rows::{self, id_of, topic_in, Class, Expiry, Totals, FORMAT, TOTALS};
use crate::admission::quota::is_fair_share;

/// What the index rows of an envelope count against the limits.
pub(super) const ENVELOPE_OVERHEAD_BYTES: u64 = 512;
/// The same for the row that marks a signed group.
const SIGNED_GROUP_BYTES: u64 = 64;
/// The most envelopes of one class that one transaction deletes.
const PRUNE_ROWS: usize = 256;
const NANOS_PER_MS: u64 = 1_000_000;

/// How envelopes are numbered, and how long they are kept.
pub struct Policy {
    /// Returns a sequence id above its first argument, the last id. The second is the time in milliseconds.
    pub next_id: Box<dyn Fn(u64, u64) -> u64 + Send + Sync>,
    /// The retention of messages and welcomes. `None` keeps them.
    pub retention_ms: Option<u64>,
    /// The retention of all other envelopes. `None` keeps them.
    pub key_retention_ms: Option<u64>,
    /// The limit on stored bytes.
    pub max_bytes: u64,
}

impl Policy {
    /// When an envelope that was stored at `server_ns` expires.
    fn expiry_ns(&self, class: Class, server_ns: u64) -> Option<u64> {
        let retention_ms = match class {
            Class::Message => self.retention_ms,
            Class::Key => self.key_retention_ms,
        };
        retention_ms.map(|ms| server_ns.saturating_add(ms.saturating_mul(NANOS_PER_MS)))
    }
}

/// Why nothing was appended.
#[derive(Debug)]
pub enum Refusal {
    /// The entry at this index has no signature, but its group has signed before.
    Unsigned(usize),
    /// The entries would exceed their publisher's share of [`Policy::max_bytes`].
    Full,
    /// The storage failed.
    Storage(anyhow::Error),
}

impl<E: Into<anyhow::Error>> From<E> for Refusal {
    fn from(error: E) -> Self {
        Self::Storage(error.into())
    }
}

/// How much one read may return.
#[derive(Clone, Copy, Debug)]
pub(super) struct Budget {
    pub rows: usize,
    pub bytes: usize,
}

pub(super) struct Usage {
    pub envelopes: u64,
    pub bytes: u64,
    pub limit_bytes: u64,
    pub published: u64,
}

/// The stored topics.
pub struct Log {
    store: Arc<Store>,
    policy: Policy,
    pub(super) clock: Clock,
    pub(super) heads: Arc<Heads>,
    /// The latest durable totals, for reports only.
    totals: Mutex<Totals>,
    published: AtomicU64,
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log").field("totals", &self.totals).finish_non_exhaustive()
    }
}

impl Log {
    /// Reads the head of every topic.
    ///
    /// # Errors
    /// When the storage fails, or a later release wrote it.
    pub fn open(store: Arc<Store>, policy: Policy, clock: Clock) -> Result<Self> {
        let totals = read_totals(&*store)?;
        if totals.format != FORMAT {
            return Err(remuda_store::Error::NewerFormat(totals.format.into()).into());
        }
        let heads = Arc::new(Heads::default());
        rows::heads(&*store, |topic, meta| heads.advance(topic, meta))?;
        Ok(Self { store, policy, clock, heads, totals: Mutex::new(totals), published: AtomicU64::new(0) })
    }

    /// Stores all entries or none, and returns their metadata after the commit.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub fn append(&self, entries: &[Entry]) -> Result<Vec<EnvelopeMeta>, Refusal> {
        let now_ms = self.clock.now_ms();
        let described: Vec<_> = entries.iter().map(|entry| self.describe(entry, now_ms)).collect();
        let (metas, added, totals) = self.store.write(|transaction| {
            let mut totals = read_totals(transaction)?;
            let (mut metas, before) = (Vec::new(), totals.envelopes);
            for (index, (entry, (mut meta, bytes))) in entries.iter().zip(described).enumerate() {
                if entry.is_unique {
                    if let Some(stored) = rows::get(transaction, &rows::hash_key(&meta))? {
                        metas.push(stored);
                        continue;
                    }
                }
                if !record_signature(transaction, entry, &mut totals)? {
                    return Err(Refusal::Unsigned(index));
                }
                meta.cursor = Some(proto::Cursor { sequence_id: (self.policy.next_id)(totals.last_id, now_ms) });
                insert(transaction, entry, &meta, &bytes, &mut totals)?;
                let charge = u64::try_from(bytes.len())? + ENVELOPE_OVERHEAD_BYTES;
                let held = adjust_share(transaction, &entry.publisher, |held| held + charge)?;
                if !is_fair_share(held, used_bytes(&totals), self.policy.max_bytes) {
                    return Err(Refusal::Full);
                }
                metas.push(meta);
            }
            let added = totals.envelopes - before;
            if added > 0 {
                write_totals(transaction, &mut totals);
            }
            Ok((metas, added, totals))
        })?;
        self.published.fetch_add(added, Ordering::Relaxed);
        self.cache(totals);
        entries.iter().zip(&metas).for_each(|(entry, meta)| self.heads.advance(entry.topic, meta));
        Ok(metas)
    }

    /// Stores envelopes that another log has numbered. Their ids must ascend from this log's last one.
    ///
    /// # Errors
    /// When the storage fails, or an envelope is incomplete or out of order.
    pub fn import(&self, envelopes: Vec<ServerEnvelope>) -> Result<()> {
        let mut imported = Vec::new();
        for ServerEnvelope { meta, envelope } in envelopes {
            let (meta, envelope) = meta.zip(envelope).context("an imported envelope is incomplete")?;
            imported.push((Entry::accepted(topic_in(&meta)?, envelope), meta));
        }
        let totals = self.store.write(|transaction| {
            let mut totals = read_totals(transaction)?;
            for (entry, meta) in &imported {
                record_signature(transaction, entry, &mut totals)?;
                insert(transaction, entry, meta, &entry.envelope.encode_to_vec(), &mut totals)?;
            }
            write_totals(transaction, &mut totals);
            anyhow::Ok(totals)
        })?;
        self.cache(totals);
        imported.iter().for_each(|(entry, meta)| self.heads.advance(entry.topic, meta));
        Ok(())
    }

    /// The metadata of an entry without its sequence id, and its encoding.
    fn describe(&self, entry: &Entry, now_ms: u64) -> (EnvelopeMeta, Vec<u8>) {
        let (bytes, server_ns) = (entry.envelope.encode_to_vec(), now_ms.saturating_mul(NANOS_PER_MS));
        let hash = message_hash::Hash::Sha256(Bytes::copy_from_slice(&Sha256::digest(&bytes)));
        let meta = EnvelopeMeta {
            cursor: None,
            server_ns,
            message_hash: Some(proto::MessageHash { hash: Some(hash) }),
            topic: Some(wire_topic(&entry.topic)),
            expiry_ns: self.policy.expiry_ns(class_of(entry), server_ns).unwrap_or(0),
            is_commit_or_proposal: mls::is_handshake(&entry.envelope),
        };
        (meta, bytes)
    }

    /// Returns the envelopes of a topic above `after` that fit the budget, and whether there are more. Deducts them.
    pub(super) fn read(&self, topic: &Topic, after: u64, budget: &mut Budget) -> Result<(Vec<ServerEnvelope>, bool)> {
        let head = self.heads.id(topic);
        if head <= after || budget.rows == 0 || budget.bytes == 0 {
            return Ok((Vec::new(), head > after));
        }
        let mut envelopes = Vec::new();
        for stored in rows::range(&*self.store, topic, after + 1..=head, budget.rows + 1)? {
            let bytes = stored.served_bytes();
            if budget.rows == 0 || bytes > budget.bytes {
                return Ok((envelopes, true));
            }
            *budget = Budget { rows: budget.rows - 1, bytes: budget.bytes - bytes };
            envelopes.extend(stored.load(&*self.store)?);
        }
        Ok((envelopes, false))
    }

    /// The newest envelope of a topic.
    ///
    /// # Errors
    /// When the storage fails.
    pub fn newest(&self, topic: &Topic) -> Result<Option<ServerEnvelope>> {
        let after = self.heads.id(topic).saturating_sub(1);
        Ok(self.read(topic, after, &mut Budget { rows: 1, bytes: usize::MAX })?.0.pop())
    }

    /// Deletes a bounded number of expired envelopes, and returns how many. Only one call may run at a time.
    pub(super) fn prune(&self, safeguards: Option<&Safeguards>) -> Result<usize> {
        let (now_ms, mut deleted) = (self.clock.now_ms(), 0);
        for class in [Class::Message, Class::Key] {
            let Some(retention_ns) = self.policy.expiry_ns(class, 0) else { continue };
            let skipped_ms = safeguards.map_or(0, |it| it.skipped_ms(retention_ns / NANOS_PER_MS));
            let now_ns = now_ms.saturating_sub(skipped_ms).saturating_mul(NANOS_PER_MS);
            let is_due = |row: &Expiry| self.policy.expiry_ns(class, row.meta.server_ns).is_some_and(|ns| ns <= now_ns);
            let due: Vec<_> = rows::oldest(&*self.store, class, PRUNE_ROWS)?.into_iter().take_while(is_due).collect();
            if !due.is_empty() {
                self.delete(class, &due)?;
                deleted += due.len();
            }
        }
        Ok(deleted)
    }

    fn delete(&self, class: Class, due: &[Expiry]) -> Result<()> {
        let newest_due: Result<HashMap<_, _>> =
            due.iter().map(|row| Ok((topic_in(&row.meta)?, id_of(&row.meta)))).collect();
        let deleted_heads = newest_due?.into_iter().filter(|(topic, id)| self.heads.id(topic) <= *id);
        let (heads, totals) = self.store.write(|transaction| {
            let mut totals = read_totals(transaction)?;
            for row in due {
                rows::delete(transaction, class, row)?;
                let charge = row.length + ENVELOPE_OVERHEAD_BYTES;
                adjust_share(transaction, &row.publisher, |held| held.saturating_sub(charge))?;
                totals.envelopes = totals.envelopes.saturating_sub(1);
                totals.envelope_bytes = totals.envelope_bytes.saturating_sub(row.length);
            }
            let mut heads = Vec::new();
            for (topic, id) in deleted_heads {
                let remaining = rows::last(transaction, &topic)?.map(|stored| stored.meta);
                match &remaining {
                    Some(meta) => transaction.put(rows::head_key(&topic), meta.encode_to_vec()),
                    None => transaction.delete(rows::head_key(&topic)),
                }
                heads.push((topic, id, remaining));
            }
            write_totals(transaction, &mut totals);
            anyhow::Ok((heads, totals))
        })?;
        self.cache(totals);
        for (topic, id, remaining) in heads {
            // A newer envelope becomes the head through its own publish, which also wakes the subscriptions.
            if remaining.as_ref().is_none_or(|meta| id_of(meta) < id) {
                self.heads.retreat(topic, id, remaining.as_ref());
            }
        }
        Ok(())
    }

    pub(super) fn usage(&self) -> Usage {
        let totals = *lock(&self.totals);
        Usage {
            envelopes: totals.envelopes,
            bytes: used_bytes(&totals),
            limit_bytes: self.policy.max_bytes,
            published: self.published.load(Ordering::Relaxed),
        }
    }

    fn cache(&self, totals: Totals) {
        let mut cached = lock(&self.totals);
        if totals.revision > cached.revision {
            *cached = totals;
        }
    }
}

pub(super) fn wire_topic(topic: &Topic) -> proto::Topic {
    proto::Topic { topic: Bytes::copy_from_slice(topic.as_bytes()) }
}

fn class_of(entry: &Entry) -> Class {
    match entry.topic.kind() {
        TopicKind::Group if !mls::is_handshake(&entry.envelope) => Class::Message,
        TopicKind::Welcome => Class::Message,
        _ => Class::Key,
    }
}

fn read_totals(source: &dyn Read) -> Result<Totals> {
    Ok(rows::get(source, TOTALS)?.unwrap_or(Totals { format: FORMAT, ..Totals::default() }))
}

fn write_totals(transaction: &Transaction<'_>, totals: &mut Totals) {
    totals.revision += 1;
    transaction.put(TOTALS.to_vec(), totals.encode_to_vec());
}

const fn used_bytes(totals: &Totals) -> u64 {
    totals.envelope_bytes + totals.envelopes * ENVELOPE_OVERHEAD_BYTES + totals.signed_groups * SIGNED_GROUP_BYTES
}

/// Changes the bytes that a publisher holds, and returns them.
fn adjust_share(transaction: &Transaction<'_>, publisher: &[u8], change: impl FnOnce(u64) -> u64) -> Result<u64> {
    if publisher.is_empty() {
        return Ok(0);
    }
    let key = rows::publisher_key(publisher);
    let held = change(rows::get::<u64>(transaction, &key)?.unwrap_or(0));
    match held {
        0 => transaction.delete(key),
        _ => transaction.put(key, held.encode_to_vec()),
    }
    Ok(held)
}

/// A group's first signed message makes signatures mandatory, so older groups with 32 random bytes as id keep working.
/// Returns false for an entry that lacks a mandatory signature.
fn record_signature(transaction: &Transaction<'_>, entry: &Entry, totals: &mut Totals) -> Result<bool> {
    if !entry.is_keyed_group() {
        return Ok(true);
    }
    let key = rows::signed_key(&entry.topic);
    if transaction.get(&key)?.is_some() {
        return Ok(entry.is_signed);
    }
    if entry.is_signed {
        transaction.put(key, Vec::new());
        totals.signed_groups += 1;
    }
    Ok(true)
}

fn insert(
    transaction: &Transaction<'_>,
    entry: &Entry,
    meta: &EnvelopeMeta,
    bytes: &[u8],
    totals: &mut Totals,
) -> Result<()> {
    let id = id_of(meta);
    if id <= totals.last_id {
        return Err(anyhow!("sequence id {id} does not follow {}", totals.last_id));
    }
    totals.last_id = id;
    totals.envelopes += 1;
    totals.envelope_bytes += u64::try_from(bytes.len())?;
    rows::insert(transaction, class_of(entry), entry.publisher.clone(), meta, bytes)
}
