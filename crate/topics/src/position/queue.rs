//! The front of a group's sends: the first open one, and the others of its batch.
//!
//! Only these rows can have an attempt. A send of a batch may be confirmed before an earlier one, which leaves a gap.

use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::Topic;
use remuda_wire::codec::VersionOne;
use remuda_wire::Canonical;

use super::key::Key;
use super::row::NumberRow;
use super::sending::{PreparedRow, SendRow, SendState, SendingRow};
use super::store::TopicStore;
use super::transaction::Transaction;

/// The loaded rows. Each change is also planned in the transaction that loaded them.
pub(super) struct Queue {
    pub group: Topic,
    pub sending: SendingRow,
    /// The number of the batch's last send. It is 0 without a batch.
    pub batch_end: u64,
    /// Ascending by number. Empty if nothing is open.
    pub rows: Vec<(u64, SendRow)>,
}

impl Queue {
    pub async fn load(
        transaction: &mut Transaction,
        store: &impl TopicStore,
        group: &Topic,
    ) -> Result<Self, StoreError> {
        transaction.load(store, &[Key::sending(group), Key::batch_end(group)], &[]).await?;
        let sending = load_sending(transaction, store, group).await?;
        let batch_end = transaction.decoded::<NumberRow>(&Key::batch_end(group))?.map_or(0, |row| row.number);
        let numbers = sending.first..sending.next.min(batch_end.max(sending.first).saturating_add(1));
        let keys: Vec<_> = numbers.clone().map(|number| Key::send(group, number)).collect();
        transaction.load(store, &keys, &[]).await?;
        let mut rows = Vec::with_capacity(keys.len());
        for (number, key) in numbers.zip(&keys) {
            match transaction.decoded(key)? {
                Some(row) => rows.push((number, row)),
                None if number > sending.first => {}
                // Another tab may have finished the send between the two reads.
                None if load_sending(&mut Transaction::default(), store, group).await?.first != sending.first => {
                    return Err(StoreError::Conflict);
                }
                None => return Err(StoreError::Corrupt),
            }
        }
        Ok(Self { group: *group, sending, batch_end, rows })
    }

    pub fn state(&self, number: u64) -> Option<&SendState> {
        self.rows.iter().find(|(known, _)| *known == number).map(|(_, row)| &row.state)
    }

    /// The sends that have an attempt, in order.
    pub fn attempts(&self) -> impl Iterator<Item = (u64, &PreparedRow)> {
        self.rows.iter().filter_map(|(number, row)| match &row.state {
            SendState::Prepared(attempt) => Some((*number, attempt)),
            _ => None,
        })
    }

    /// Gives each attempt the state that `change` returns for it. Returns whether it returned any.
    pub fn change_attempts(
        &mut self,
        transaction: &mut Transaction,
        change: impl Fn(u64, &PreparedRow) -> Option<SendState>,
    ) -> bool {
        let changes = self.attempts().filter_map(|(number, attempt)| Some((number, change(number, attempt)?)));
        let changes: Vec<_> = changes.collect();
        let has_changed = !changes.is_empty();
        for (number, state) in changes {
            self.set(transaction, number, state);
        }
        has_changed
    }

    pub fn set(&mut self, transaction: &mut Transaction, number: u64, state: SendState) {
        let Some((_, row)) = self.rows.iter_mut().find(|(known, _)| *known == number) else { return };
        row.state = state;
        transaction.put(Key::send(&self.group, number), row.to_bytes());
        self.advance(transaction);
    }

    /// Deletes a confirmed send.
    pub fn finish(&mut self, transaction: &mut Transaction, number: u64) {
        self.rows.retain(|(known, _)| *known != number);
        transaction.remove(Key::send(&self.group, number));
        self.advance(transaction);
    }

    /// Moves the first open number past the confirmed and refused sends.
    pub fn advance(&mut self, transaction: &mut Transaction) {
        let refused = self.rows.iter().take_while(|(_, row)| matches!(row.state, SendState::Refused(_))).count();
        self.rows.drain(..refused);
        let after_all = self.batch_end.max(self.sending.first).saturating_add(1);
        let first = self.rows.first().map_or(after_all, |(number, _)| *number);
        if first == self.sending.first {
            return;
        }
        self.sending.first = first;
        transaction.put(Key::sending(&self.group), self.sending.to_bytes());
        if self.batch_end != 0 && first > self.batch_end {
            transaction.remove(Key::batch_end(&self.group));
        }
    }

    /// Adds a send to the batch, unless it is part of it. Its row must be loaded.
    pub fn extend_batch(&mut self, transaction: &mut Transaction, number: u64, row: SendRow) {
        if number > self.batch_end {
            self.batch_end = number;
            self.rows.push((number, row));
            transaction.put(Key::batch_end(&self.group), NumberRow { version: VersionOne, number }.to_bytes());
        }
    }
}

pub(super) async fn load_sending(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    group: &Topic,
) -> Result<SendingRow, StoreError> {
    transaction.load(store, &[Key::sending(group)], &[]).await?;
    let none = SendingRow { version: VersionOne, first: 1, next: 1 };
    Ok(transaction.decoded(&Key::sending(group))?.unwrap_or(none))
}
