//! Reading a topic again after the backend lost rows.
//!
//! A restored backend reuses sequence ids, so a cursor from before the restore would skip new rows.
//! Each topic therefore stores marks of recent rows. The cursor returns to the newest mark that the backend still has.

use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::{ReceivedEnvelope, SequenceId, Topic};
use remuda_wire::codec::VersionOne;
use remuda_wire::{object, Bytes32, Canonical};

use super::key::{Key, KeyRange};
use super::limits::Limit;
use super::row::{decode, Phase};
use super::store::TopicStore;
use super::transaction::Transaction;

/// The topic's revision selects a slot, so a receipt needs no read. A prime count uses every slot at any regular stride.
const SLOTS: u8 = 31;

object! {
    /// The last row of one receipt.
    #[derive(Copy)]
    pub struct MarkRow {
        version: VersionOne,
        sequence_id: u64,
        message_hash: Bytes32,
    }
}

/// A row that the backend once had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark {
    /// Its position.
    pub sequence_id: SequenceId,
    /// `None` for a join anchor, and for a position that an earlier release stored.
    pub message_hash: Option<[u8; 32]>,
}

impl Mark {
    /// Whether a row that the backend has now is this one.
    pub fn is(&self, sequence_id: SequenceId, message_hash: Option<&[u8; 32]>) -> bool {
        self.sequence_id == sequence_id && self.message_hash.as_ref().zip(message_hash).is_none_or(|(a, b)| a == b)
    }
}

pub(crate) fn put_mark(transaction: &mut Transaction, topic: &Topic, row: &ReceivedEnvelope) -> Result<(), StoreError> {
    let slot = transaction.topic(topic)?.revision % u64::from(SLOTS);
    let (sequence_id, message_hash) = (row.sequence_id().get(), Bytes32(*row.message_hash()));
    transaction.put(Key::mark(topic, slot), MarkRow { version: VersionOne, sequence_id, message_hash }.to_bytes());
    Ok(())
}

fn slots(topic: &Topic) -> KeyRange {
    let limit = Limit { rows: SLOTS.into(), bytes: usize::MAX };
    KeyRange { first: Key::mark(topic, 0), last: Key::mark(topic, SLOTS.into()), limit }
}

/// The marks of each topic, ascending. The last one is at the received position, unless that is the beginning.
///
/// # Errors
/// [`StoreError`].
pub async fn marks(store: &impl TopicStore, topics: &[Topic]) -> Result<Vec<Vec<Mark>>, StoreError> {
    let mut transaction = Transaction::default();
    let keys: Vec<_> = topics.iter().map(Key::topic).collect();
    let stored = transaction.load(store, &keys, &topics.iter().map(slots).collect::<Vec<_>>()).await?;
    let mut all = Vec::with_capacity(topics.len());
    for (topic, rows) in topics.iter().zip(stored) {
        let received = transaction.topic(topic)?.received();
        let mut marks = Vec::new();
        for (_, value) in rows {
            let row: MarkRow = decode(&value)?;
            let sequence_id = SequenceId::new(row.sequence_id).map_err(|_| StoreError::Corrupt)?;
            if sequence_id <= received {
                marks.push(Mark { sequence_id, message_hash: Some(row.message_hash.0) });
            }
        }
        marks.sort_unstable();
        if marks.last().map_or(SequenceId::BEGINNING, |mark| mark.sequence_id) < received {
            marks.push(Mark { sequence_id: received, message_hash: None });
        }
        all.push(marks);
    }
    Ok(all)
}

/// The result of [`rewind`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rewind {
    /// The positions moved back.
    Moved,
    /// They were not beyond the target, or the group is not active.
    Needless,
    /// Rows await processing. The backend may no longer have them, so they must be processed first.
    Pending,
}

/// Moves the received and processed positions back to `to`. The processor's state and the stored messages stay.
///
/// # Errors
/// [`StoreError`]; [`StoreError::Conflict`] when another tab changed the topic.
pub async fn rewind(store: &impl TopicStore, topic: &Topic, to: SequenceId) -> Result<Rewind, StoreError> {
    let mut transaction = Transaction::default();
    transaction.load(store, &[Key::topic(topic)], &[]).await?;
    let mut row = transaction.topic(topic)?;
    if row.received() <= to || row.phase != Phase::Active {
        return Ok(Rewind::Needless);
    }
    if row.pending_rows > 0 {
        return Ok(Rewind::Pending);
    }
    (row.received, row.processed) = (to.get(), row.processed.min(to.get()));
    transaction.put_topic(topic, row);
    record_rewind(&mut transaction, store, topic, to).await?;
    transaction.commit(store).await.map(|()| Rewind::Moved)
}

/// Deletes the marks after `to`, and signals every tab to reload its cursors.
pub(crate) async fn record_rewind(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    topic: &Topic,
    to: SequenceId,
) -> Result<(), StoreError> {
    for (key, value) in transaction.load(store, &[], &[slots(topic)]).await?.into_iter().flatten() {
        if decode::<MarkRow>(&value)?.sequence_id > to.get() {
            transaction.remove(key);
        }
    }
    transaction.count(store, Key::rewinds()).await
}
