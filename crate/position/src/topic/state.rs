//! Access to a processor's state outside of processing.

use alloc::vec::Vec;

use remuda_streaming::Topic;

use super::key::Key;
use super::row::Phase;
use super::store::TopicStore;
use super::transaction::Transaction;
use crate::store::StoreError;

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
