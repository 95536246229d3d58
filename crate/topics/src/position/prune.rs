//! Deleting and measuring stored messages. Positions, group state and unsent messages are never pruned.

use alloc::vec::Vec;

use remuda_position::retention::{ItemSize, Retention, Usage};
use remuda_position::StoreError;
use remuda_wire::Canonical;

use super::key::Key;
use super::limits::MAX_LOCAL_READ;
use super::message::read_messages;
use super::place::DeliveryNumber;
use super::store::{Change, TopicStore};

async fn sizes(store: &impl TopicStore) -> Result<Vec<ItemSize>, StoreError> {
    let mut sizes: Vec<ItemSize> = Vec::new();
    loop {
        let (page, _) =
            read_messages(store, DeliveryNumber(sizes.last().map_or(0, |item| item.number)), MAX_LOCAL_READ).await?;
        if page.is_empty() {
            return Ok(sizes);
        }
        sizes.extend(page.iter().map(|(number, message)| ItemSize {
            number: number.0,
            bytes: message.to_bytes().len(),
            created_at_ms: None,
        }));
    }
}

/// Deletes the oldest messages and returns their count. Their ids stay, because a duplicate must get no second number (STR-090).
///
/// # Errors
/// [`StoreError`].
pub async fn prune(store: &impl TopicStore, retention: Retention) -> Result<usize, StoreError> {
    let sizes = sizes(store).await?;
    let expired = retention.expired(&sizes);
    let writes = expired.iter().map(|item| (Key::message(DeliveryNumber(item.number)), None)).collect();
    store.commit(&Change { expected: Vec::new(), writes }).await?;
    Ok(expired.len())
}

/// The stored messages and their bytes.
///
/// # Errors
/// [`StoreError`].
pub async fn usage(store: &impl TopicStore) -> Result<Usage, StoreError> {
    Ok(Usage::of(&sizes(store).await?))
}
