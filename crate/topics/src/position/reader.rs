//! Readers beside the default consumer: replay from a cursor, and history with a cursor of the same snapshot (STR-098 to
//! STR-102). They know no D and no lease.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_wire::Bytes32;

use super::consumer::{Delivery, DeliveryCursor, DeliveryError, DeliveryRefused, Scope};
use super::key::{Key, KeyRange};
use super::limits::MAX_LOCAL_READ;
use super::message::{read_messages, Message};
use super::place::DeliveryNumber;
use super::row::{decode, DatabaseRow};
use super::store::TopicStore;
use super::transaction::Transaction;

/// Reads retained messages in local order, strictly after a cursor.
#[derive(Debug)]
pub struct ReplayReader {
    database_id: Bytes32,
    scope: Scope,
    /// The end of the last page.
    after: DeliveryNumber,
    /// The messages of that page which are in scope, and not returned yet.
    ahead: VecDeque<DeliveryNumber>,
    /// Nothing above is read; `None`: what is new is read as it comes.
    through: Option<DeliveryNumber>,
}

impl ReplayReader {
    /// A reader that begins behind `cursor` and goes on with what is new.
    ///
    /// # Errors
    /// [`DeliveryRefused::CursorDatabase`], [`DeliveryRefused::CursorRange`]; [`StoreError`].
    pub async fn open(store: &impl TopicStore, cursor: DeliveryCursor, scope: Scope) -> Result<Self, DeliveryError> {
        check(cursor, &database(store).await?)?;
        let database_id = cursor.database_id;
        Ok(Self { database_id, scope, after: cursor.delivery_number, ahead: VecDeque::new(), through: None })
    }

    /// Everything that is there now, and the cursor behind it, both of one snapshot: what becomes deliverable later has a
    /// higher number, so that a reader which opens at that cursor misses nothing and repeats nothing.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn history(store: &impl TopicStore, scope: Scope) -> Result<(Self, DeliveryCursor), DeliveryError> {
        let database = database(store).await?;
        let through = DeliveryNumber(database.last_number);
        let database_id = database.database_id;
        let cursor = DeliveryCursor { database_id, delivery_number: through };
        let after = DeliveryNumber::default();
        Ok((Self { database_id, scope, after, ahead: VecDeque::new(), through: Some(through) }, cursor))
    }

    /// The next message that the scope and `filter` let through; `None` when there is none yet, or, of a history, none
    /// any more.
    ///
    /// It reads the disk once for each page. It then takes each message from the recent rows, so it skips one that was deleted since.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn next(
        &mut self,
        store: &impl TopicStore,
        filter: impl Fn(&Message) -> bool,
        now_ms: u64,
    ) -> Result<Option<Delivery>, DeliveryError> {
        loop {
            let Some(&number) = self.ahead.front() else {
                if self.read_page(store).await? {
                    continue;
                }
                return Ok(None);
            };
            let row = store.read_recent(&[KeyRange::one(Key::message(number))]).await?.into_iter().flatten().next();
            let message: Option<Message> = row.map(|(_, value)| decode(&value)).transpose()?;
            self.ahead.pop_front();
            if let Some(message) = message.filter(|message| !message.has_disappeared(now_ms) && filter(message)) {
                let cursor = DeliveryCursor { database_id: self.database_id, delivery_number: number };
                return Ok(Some(Delivery { message, cursor }));
            }
        }
    }

    /// Returns whether there was another page.
    async fn read_page(&mut self, store: &impl TopicStore) -> Result<bool, StoreError> {
        let (mut messages, _) = read_messages(store, self.after, MAX_LOCAL_READ).await?;
        messages.retain(|(number, _)| self.through.is_none_or(|through| *number <= through));
        let Some((last, _)) = messages.last() else { return Ok(false) };
        self.after = *last;
        let in_scope = messages.iter().filter(|(_, message)| self.scope.contains(&message.group));
        self.ahead.extend(in_scope.map(|(number, _)| *number));
        Ok(true)
    }
}

/// The messages of `scope` in one read after a cursor, and the number after which the next page starts.
/// A page may be empty although more follow. At the end, the number is the cursor's.
///
/// # Errors
/// As [`ReplayReader::open`].
pub async fn page(
    store: &impl TopicStore,
    cursor: DeliveryCursor,
    scope: &Scope,
    now_ms: u64,
) -> Result<(Vec<Delivery>, DeliveryNumber), DeliveryError> {
    let (messages, database) = read_messages(store, cursor.delivery_number, MAX_LOCAL_READ).await?;
    check(cursor, &database)?;
    let end = messages.last().map_or(cursor.delivery_number, |(number, _)| *number);
    let deliveries = messages
        .into_iter()
        .filter(|(_, message)| scope.contains(&message.group) && !message.has_disappeared(now_ms))
        .map(|(delivery_number, message)| Delivery { message, cursor: DeliveryCursor { delivery_number, ..cursor } });
    Ok((deliveries.collect(), end))
}

fn check(cursor: DeliveryCursor, database: &DatabaseRow) -> Result<(), DeliveryRefused> {
    if cursor.database_id != database.database_id {
        return Err(DeliveryRefused::CursorDatabase);
    }
    if cursor.delivery_number.0 > database.last_number {
        return Err(DeliveryRefused::CursorRange);
    }
    Ok(())
}

/// The cursor before every message of this database.
///
/// # Errors
/// [`StoreError`].
pub async fn beginning(store: &impl TopicStore) -> Result<DeliveryCursor, DeliveryError> {
    let database_id = database(store).await?.database_id;
    Ok(DeliveryCursor { database_id, delivery_number: DeliveryNumber::default() })
}

async fn database(store: &impl TopicStore) -> Result<DatabaseRow, StoreError> {
    let mut transaction = Transaction::default();
    transaction.load(store, &[Key::database()], &[]).await?;
    transaction.database()
}
