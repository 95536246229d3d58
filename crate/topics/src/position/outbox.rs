//! Listing and cancelling the sends of a group.

use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::Topic;
use remuda_wire::codec::Bytes;
use remuda_wire::Canonical;

use super::key::{Key, KeyRange};
use super::limits::Limit;
use super::row::decode;
use super::sending::{SendRefusal, SendRow, SendState};
use super::store::TopicStore;
use super::transaction::{Transaction, ATTEMPTS};

/// How far an unconfirmed send is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It has no attempt, and can be cancelled.
    Waiting,
    /// The backend may have it.
    Sending,
    /// It is applied, and its follow-up envelopes are not all published.
    FollowUp,
    /// It will not be sent.
    Refused(SendRefusal),
}

/// A send that is neither confirmed, cancelled nor dismissed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsent {
    /// Its number in its group.
    pub number: u64,
    /// The queued content.
    pub content: Vec<u8>,
    /// How far it is.
    pub stage: Stage,
}

/// The open and refused sends of a group, in order.
///
/// # Errors
/// [`StoreError`].
pub async fn outbox(store: &impl TopicStore, group: &Topic) -> Result<Vec<Unsent>, StoreError> {
    let limit = Limit { rows: usize::MAX, bytes: usize::MAX };
    let range = KeyRange { first: Key::send(group, 0), last: Key::send(group, u64::MAX), limit };
    let mut unsent = Vec::new();
    for (key, value) in store.read(&[range]).await?.into_iter().flatten() {
        let row: SendRow = decode(&value)?;
        let stage = match row.state {
            SendState::Waiting => Stage::Waiting,
            SendState::Prepared(_) => Stage::Sending,
            SendState::FollowUp(_) => Stage::FollowUp,
            SendState::Refused(_) if row.content.is_empty() => continue,
            SendState::Refused(refusal) => Stage::Refused(refusal),
        };
        let number = key.last_number().ok_or(StoreError::Corrupt)?;
        unsent.push(Unsent { number, content: row.content.to_vec(), stage });
    }
    Ok(unsent)
}

/// Cancels a waiting send and deletes its content. Returns whether the send is now certain never to be published.
///
/// # Errors
/// [`StoreError`].
pub async fn cancel(store: &impl TopicStore, group: &Topic, number: u64) -> Result<bool, StoreError> {
    let key = Key::send(group, number);
    for _ in 0..ATTEMPTS {
        let mut transaction = Transaction::default();
        transaction.load(store, core::slice::from_ref(&key), &[]).await?;
        let state = SendState::Refused(SendRefusal::Cancelled);
        match transaction.decoded::<SendRow>(&key)? {
            Some(row @ SendRow { state: SendState::Waiting, .. }) => {
                transaction.put(key.clone(), SendRow { content: Bytes::default(), state, ..row }.to_bytes());
            }
            row => return Ok(row.is_some_and(|row| row.state == state)),
        }
        transaction.count(store, Key::sends()).await?;
        match transaction.commit(store).await {
            Err(StoreError::Conflict) => {}
            committed => return committed.map(|()| true),
        }
    }
    Err(StoreError::Conflict)
}
