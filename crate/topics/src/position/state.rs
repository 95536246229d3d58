//! Access to a processor's state outside of processing.

use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::{SequenceId, Topic};

use super::interest::mark_changed;
use super::key::Key;
use super::row::Phase;
use super::sending::discard_attempt;
use super::store::TopicStore;
use super::transaction::Transaction;

/// The stored state of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicState {
    /// The processor's bytes.
    pub state: Option<Vec<u8>>,
    /// The epoch that the processor reported with them.
    pub epoch: u64,
    /// False for a group that was never joined, or that removed this installation.
    pub is_active: bool,
}

/// Reads the state of a topic.
///
/// # Errors
/// [`StoreError`].
pub async fn read_state(store: &impl TopicStore, topic: &Topic) -> Result<TopicState, StoreError> {
    let mut transaction = Transaction::default();
    transaction.load(store, &[Key::topic(topic), Key::state(topic)], &[]).await?;
    let row = transaction.topic(topic)?;
    let state = transaction.get(&Key::state(topic)).map(<[u8]>::to_vec);
    Ok(TopicState { state, epoch: row.epoch, is_active: row.phase == Phase::Active })
}

/// Replaces the state of a topic if it still equals `expected`. This is the write path for key maintenance (STR-070).
///
/// # Errors
/// [`StoreError::Conflict`] when another writer changed the topic; any other [`StoreError`].
pub async fn replace_state(
    store: &impl TopicStore,
    topic: &Topic,
    expected: Option<&[u8]>,
    state: Vec<u8>,
) -> Result<(), StoreError> {
    let mut transaction = Transaction::default();
    transaction.load(store, &[Key::topic(topic), Key::state(topic)], &[]).await?;
    if transaction.get(&Key::state(topic)) != expected {
        return Err(StoreError::Conflict);
    }
    transaction.put_state(topic, state)?;
    transaction.commit(store).await
}

/// Ends this installation's part in a group without telling its members. The state becomes `state` if it still equals `expected`.
/// Pending envelopes are deleted. Stored messages and queued sends stay, and a later welcome can install the group again.
///
/// # Errors
/// [`StoreError::Conflict`] when another writer changed the group; any other [`StoreError`].
pub async fn deactivate(
    store: &impl TopicStore,
    group: &Topic,
    expected: &[u8],
    state: Vec<u8>,
) -> Result<(), StoreError> {
    let mut transaction = Transaction::default();
    transaction.load(store, &[Key::topic(group), Key::state(group)], &[]).await?;
    if transaction.get(&Key::state(group)) != Some(expected) {
        return Err(StoreError::Conflict);
    }
    let mut row = transaction.topic(group)?;
    transaction.drop_pending(store, group, &mut row, SequenceId::MAX).await?;
    // A later join must fetch the deleted rows again.
    (row.phase, row.processed) = (Phase::Inactive, row.received);
    transaction.put_topic(group, row);
    transaction.put(Key::state(group), state);
    discard_attempt(&mut transaction, store, group).await?;
    mark_changed(&mut transaction, store).await?;
    transaction.commit(store).await
}
