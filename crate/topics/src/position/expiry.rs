//! Deletes disappearing messages after their deadline. Their ids stay, so no copy of one comes back (STR-090, STR-102).
//!
//! An index orders these messages by deadline. One row holds the delivery number up to which the index is complete.
//! Releases before 0.7.0 write neither, so a sweep also indexes the messages above that number.

use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_wire::codec::VersionOne;
use remuda_wire::Canonical;

use super::key::{Key, KeyRange};
use super::limits::{Limit, MAX_LOCAL_READ};
use super::message::{load_messages, Message};
use super::place::DeliveryNumber;
use super::row::{decode, DatabaseRow, NumberRow};
use super::store::{Entry, TopicStore};
use super::transaction::Transaction;

/// The deletions of one sweep.
const MAX_SWEEP: Limit = Limit { rows: 1_024, bytes: usize::MAX };

/// Indexes a message that the transaction has just numbered.
pub(crate) fn index_new(
    transaction: &mut Transaction,
    number: DeliveryNumber,
    message: &Message,
) -> Result<(), StoreError> {
    index(transaction, number, message);
    let indexed = transaction.decoded::<NumberRow>(&Key::deadlines_indexed())?.map_or(0, |row| row.number);
    if indexed.checked_add(1) == Some(number.0) {
        set_indexed(transaction, number.0);
    }
    Ok(())
}

fn index(transaction: &mut Transaction, number: DeliveryNumber, message: &Message) {
    if let Some(deadline_ms) = message.disappears_at_ms {
        transaction.put(Key::deadline(deadline_ms, number), Vec::new());
    }
}

fn set_indexed(transaction: &mut Transaction, number: u64) {
    transaction.put(Key::deadlines_indexed(), NumberRow { version: VersionOne, number }.to_bytes());
}

/// One bounded step of deleting and indexing. [`super::interest::poll`] plans it.
#[derive(Debug)]
pub struct Sweep {
    /// The index keys of expired messages.
    expired: Vec<Key>,
    /// The messages after this one may be missing from the index.
    unindexed_after: Option<DeliveryNumber>,
}

impl Sweep {
    /// The ranges that [`Self::plan`] needs.
    pub(crate) fn ranges(date_ms: u64) -> [KeyRange; 3] {
        let first = Key::deadline(0, DeliveryNumber(0));
        let last = Key::deadline(date_ms, DeliveryNumber(u64::MAX));
        let expired = KeyRange { first, last, limit: MAX_SWEEP };
        [expired, KeyRange::one(Key::deadlines_indexed()), KeyRange::one(Key::database())]
    }

    pub(crate) fn plan([expired, indexed, database]: &[Vec<Entry>; 3]) -> Result<Self, StoreError> {
        let indexed: Option<NumberRow> = indexed.first().map(|(_, value)| decode(value)).transpose()?;
        let database: Option<DatabaseRow> = database.first().map(|(_, value)| decode(value)).transpose()?;
        let indexed = indexed.map_or(0, |row| row.number);
        let is_behind = database.is_some_and(|database| indexed < database.last_number);
        Ok(Self {
            expired: expired.iter().map(|(key, _)| key.clone()).collect(),
            unindexed_after: is_behind.then_some(DeliveryNumber(indexed)),
        })
    }

    /// Makes at most one commit. With nothing to do, it does not touch the store.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn run(self, store: &impl TopicStore) -> Result<(), StoreError> {
        let mut transaction = Transaction::default();
        for key in self.expired {
            let number = key.last_number().ok_or(StoreError::Corrupt)?;
            transaction.remove(Key::message(DeliveryNumber(number)));
            transaction.remove(key);
        }
        // A full database accepts only deletions, so those get a commit of their own.
        if let Some(after) = self.unindexed_after.filter(|_| transaction.is_empty()) {
            let (messages, database) = load_messages(&mut transaction, store, &[], after, MAX_LOCAL_READ).await?;
            for (number, message) in &messages {
                index(&mut transaction, *number, message);
            }
            set_indexed(&mut transaction, messages.last().map_or(database.last_number, |(number, _)| number.0));
        }
        match transaction.commit(store).await {
            // A full database must stay readable. The next poll plans the same step.
            Err(StoreError::Quota) => Ok(()),
            committed => committed,
        }
    }
}
