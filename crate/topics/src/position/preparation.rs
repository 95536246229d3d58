//! Preparing the first waiting sends of a group, which then share one commit and one Publish (STR-110).

use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_wire::codec::Bytes;

use super::key::{Key, KeyRange};
use super::limits::MAX_SEND_BATCH;
use super::processor::{Preparation, Prepared, Processor};
use super::queue::Queue;
use super::row::decode;
use super::sending::{bounded, payload_id, PreparedRow, SendRefusal, SendRow, SendState};
use super::store::TopicStore;
use super::transaction::Transaction;

/// Plans the attempts of sends before the number `before`, or the refusal of the first. The queue must have no attempt.
/// Returns false if the processor holds the first send back.
pub(super) async fn prepare(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    processor: &impl Processor,
    queue: &mut Queue,
    state: Option<&[u8]>,
    before: u64,
) -> Result<bool, StoreError> {
    let (group, number) = (queue.group, queue.sending.first);
    let epoch = transaction.topic(&group)?.epoch;
    let (_, row) = queue.rows.first().ok_or(StoreError::Corrupt)?;
    let preparation = Preparation { group, number, epoch, state, content: &row.content };
    if processor.holds(&preparation) {
        return Ok(false);
    }
    let prepared = processor.prepare(&preparation).ok();
    // After a rejection, the rest of a batch goes one by one, because each may depend on the outcome of the one before.
    // A strict processor rejects only what follows the end of an epoch.
    let may_batch = processor.is_strict() || number > queue.batch_end;
    let can_batch = may_batch && prepared.as_ref().is_some_and(|prepared| processor.can_batch(prepared));
    let Some(first) = prepared.and_then(|prepared| NewAttempt::of(prepared, epoch)) else {
        queue.set(transaction, number, SendState::Refused(SendRefusal::Processor));
        return Ok(true);
    };
    let has_room = 2 * first.row.envelope.len() <= MAX_SEND_BATCH.bytes;
    first.plan(transaction, queue, number)?;
    if can_batch && has_room {
        prepare_following(transaction, store, processor, queue, state, before).await?;
    }
    Ok(true)
}

/// Adds the sends after the first one to its batch, up to one that cannot be part of it.
async fn prepare_following(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    processor: &impl Processor,
    queue: &mut Queue,
    stored_state: Option<&[u8]>,
    before: u64,
) -> Result<(), StoreError> {
    let (group, first) = (queue.group, queue.sending.first);
    let epoch = transaction.topic(&group)?.epoch;
    let rows = u64::try_from(MAX_SEND_BATCH.rows).unwrap_or(u64::MAX);
    let last = before.min(first.saturating_add(rows)).saturating_sub(1);
    if last <= first {
        return Ok(());
    }
    let range = KeyRange { first: Key::send(&group, first + 1), last: Key::send(&group, last), limit: MAX_SEND_BATCH };
    let mut bytes: usize = queue.attempts().map(|(_, attempt)| attempt.envelope.len()).sum();
    for (key, value) in store.read_one(&range).await? {
        let number = key.last_number().ok_or(StoreError::Corrupt)?;
        let row: SendRow = decode(&value)?;
        // The send may be cancelled before the commit.
        transaction.assume(key, Some(value));
        match row.state {
            SendState::Waiting => {}
            SendState::Refused(_) => continue,
            SendState::Prepared(_) | SendState::FollowUp(_) => break,
        }
        let state = transaction.get(&Key::state(&group)).or(stored_state);
        let preparation = Preparation { group, number, epoch, state, content: &row.content };
        if processor.holds(&preparation) {
            break;
        }
        let prepared = processor.prepare_ahead(&preparation).filter(|prepared| processor.can_batch(prepared));
        let Some(next) = prepared.and_then(|prepared| NewAttempt::of(prepared, epoch)) else { break };
        bytes += next.row.envelope.len();
        // A backend stores equal bytes once, and a returning envelope must match one attempt.
        let is_repeated = queue.attempts().any(|(_, attempt)| attempt.payload_id == next.row.payload_id);
        if is_repeated || bytes > MAX_SEND_BATCH.bytes {
            break;
        }
        queue.extend_batch(transaction, number, row);
        next.plan(transaction, queue, number)?;
    }
    Ok(())
}

/// An attempt, and the group's state that commits with it.
struct NewAttempt {
    row: PreparedRow,
    state: Option<Vec<u8>>,
}

impl NewAttempt {
    /// `None` if it is too large to be stored.
    fn of(prepared: Prepared, base_epoch: u64) -> Option<Self> {
        let row = PreparedRow {
            payload_id: payload_id(&prepared.data),
            envelope: Bytes::new(prepared.envelope()).ok()?,
            staged: Bytes::new(prepared.staged).ok()?,
            base_epoch,
            follow_up: bounded(prepared.follow_up)?,
            published: None,
        };
        Some(Self { row, state: prepared.state })
    }

    fn plan(self, transaction: &mut Transaction, queue: &mut Queue, number: u64) -> Result<(), StoreError> {
        if let Some(state) = self.state {
            transaction.put_state(&queue.group, state)?;
        }
        queue.set(transaction, number, SendState::Prepared(self.row));
        Ok(())
    }
}
