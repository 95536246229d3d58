//! The rows of an outbox, and the transactions that a store offers on them.
//!
//! | Key after the outbox's prefix | Row |
//! |---|---|
//! | 0 | [`OutboxHead`], with the states of the entries on their way (`progress.rs`) |
//! | n | The ordinary entry n, perhaps with those just before it (`blocks.rs`) |
//! | 2⁶⁴ − 1, then 0 | [`Holds`] |
//! | 2⁶⁴ − 1, then n | The held entry n |

use alloc::vec::Vec;

use remuda_wire::{object, Bytes, Bytes32, Canonical};

use super::blocks::unpack;
use super::hold::{HeldEntry, Hold, Holds, WITHDRAWN};
use super::{OutboxEntry, OutboxHead, OutboxKey, OutboxState, HEAD};
use crate::StoreError;

const HELD: [u8; 8] = u64::MAX.to_be_bytes();

/// The rows of all outboxes of a store, inside a transaction.
#[allow(async_fn_in_trait, reason = "a page has one thread")]
#[allow(clippy::missing_errors_doc, reason = "each fails with the store's error")]
pub trait Rows {
    /// Reads one row.
    async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;
    /// The rows from `first` through `last`. At least one where there is one, then no more than `max_bytes`.
    async fn range(&self, first: &[u8], last: &[u8], max_bytes: usize) -> Result<Vec<Vec<u8>>, StoreError>;
    /// Writes one row.
    fn put(&self, key: &[u8], row: &[u8]) -> Result<(), StoreError>;
    /// Deletes one row.
    fn delete(&self, key: &[u8]) -> Result<(), StoreError>;
}

/// One transaction on all outboxes of a store.
#[allow(async_fn_in_trait, reason = "a page has one thread")]
#[allow(clippy::missing_errors_doc, reason = "it fails with the store's error")]
pub trait Transaction: Rows {
    /// Waits until all writes are strictly durable.
    async fn commit(self) -> Result<(), StoreError>;
}

object! {
    /// Where the outbox of one user and stream lies in a store.
    pub struct Address {
        user_prefix: Bytes<32>,
        key: Bytes32,
        stream_id: Bytes32,
    }
}

/// An entry, and why it is held if it is.
pub type Listed = (Option<Hold>, OutboxEntry);

impl Address {
    /// The address in a store that does not separate users.
    pub fn new(key: OutboxKey, stream_id: Bytes32) -> Self {
        Self { user_prefix: Bytes::default(), key: key.0, stream_id }
    }

    pub(super) fn entry_key(&self, number: u64) -> Vec<u8> {
        [&self.user_prefix[..], &self.key.0, &number.to_be_bytes()].concat()
    }

    pub(super) fn held_key(&self, number: u64) -> Vec<u8> {
        [&self.user_prefix[..], &self.key.0, &HELD, &number.to_be_bytes()].concat()
    }

    pub(super) async fn head(&self, rows: &impl Rows) -> Result<OutboxHead, StoreError> {
        OutboxHead::stored(rows.get(&self.entry_key(HEAD)).await?.as_deref())
    }

    pub(super) async fn holds(&self, rows: &impl Rows) -> Result<Holds, StoreError> {
        rows.get(&self.held_key(HEAD)).await?.map_or_else(|| Ok(Holds::default()), |row| decode(&row))
    }

    /// The tenant's outbox: this one, or its last successor.
    pub(super) async fn current(&self, rows: &impl Rows) -> Result<(Self, Holds), StoreError> {
        let mut address = self.clone();
        loop {
            let holds = address.holds(rows).await?;
            match holds.successor {
                Some(successor) => address = successor,
                None => return Ok((address, holds)),
            }
        }
    }

    pub(super) async fn held_entries(
        &self,
        rows: &impl Rows,
        after: u64,
        max_bytes: usize,
    ) -> Result<Vec<HeldEntry>, StoreError> {
        let found = rows.range(&self.held_key(after.saturating_add(1)), &self.held_key(u64::MAX), max_bytes).await?;
        found.iter().map(|row| decode(row)).collect()
    }

    /// A page of the ordinary and held entries after the number `after`, ascending.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn list(&self, rows: &impl Rows, after: u64, max_bytes: usize) -> Result<Vec<Listed>, StoreError> {
        let mut listed = Vec::new();
        let ordinary = self.entries(rows, after, max_bytes).await?;
        // Tabs look up each of their open entries several times a second.
        if ordinary.first().is_some_and(|first| max_bytes <= 1 && first.number - 1 == after) {
            return Ok(ordinary.into_iter().map(|entry| (None, entry)).collect());
        }
        let held = self.held_entries(rows, after, max_bytes).await?;
        // Either range may continue behind its page.
        let ends = [ordinary.last().map(|it| it.number), held.last().map(|it| it.entry.number)];
        let end = ends.into_iter().flatten().min().filter(|_| max_bytes < usize::MAX).unwrap_or(u64::MAX);
        let mut ordinary = ordinary.into_iter().peekable();
        for HeldEntry { hold, entry } in held {
            while let Some(earlier) = ordinary.next_if(|it| it.number < entry.number) {
                listed.push((None, earlier));
            }
            listed.push((Some(hold), entry));
        }
        listed.extend(ordinary.map(|entry| (None, entry)));
        listed.retain(|(_, entry)| entry.number <= end);
        Ok(listed)
    }

    /// All held entries of the tenant, ascending.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn list_held(&self, rows: &impl Rows) -> Result<Vec<HeldEntry>, StoreError> {
        let (current, holds) = self.current(rows).await?;
        if holds.barriers.entries == 0 {
            return Ok(Vec::new());
        }
        current.held_entries(rows, HEAD, usize::MAX).await
    }

    /// Whether another outbox has taken this one over.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn has_successor(&self, rows: &impl Rows) -> Result<bool, StoreError> {
        Ok(self.holds(rows).await?.successor.is_some())
    }
}

/// Adds the lane of each of a row's appends that is neither durable nor withdrawn. `key` lacks the user's prefix.
///
/// # Errors
/// [`StoreError::Corrupt`].
pub fn add_unsent_lanes(key: &[u8], row: &[u8], lanes: &mut Vec<Bytes32>) -> Result<(), StoreError> {
    if key.ends_with(&HEAD.to_be_bytes()) {
        return Ok(());
    }
    let mut add = |entry: OutboxEntry| match entry.state {
        OutboxState::Durable(_) => {}
        OutboxState::Failed(failure) if &*failure.code == WITHDRAWN => {}
        _ => lanes.push(entry.request.lane_id),
    };
    let is_held = key.get(size_of::<Bytes32>()..).is_some_and(|rest| rest.starts_with(&HELD));
    if is_held {
        add(decode::<HeldEntry>(row)?.entry);
    } else {
        unpack(row)?.into_iter().for_each(|(entry, _)| add(entry));
    }
    Ok(())
}

pub(super) fn decode<T: Canonical>(row: &[u8]) -> Result<T, StoreError> {
    T::from_bytes(row).map_err(|_| StoreError::Corrupt)
}
