//! Deleting and measuring the items of a feed or broadcast. The cursor is never pruned.

use alloc::vec::Vec;

use remuda_position::retention::{ItemSize, Retention, Usage};
use remuda_position::StoreError;

use super::{cursor_row, items_after, parse, SourceKey};
use crate::position::key::Key;
use crate::position::store::{Change, TopicStore};

const PAGE_BYTES: usize = 1 << 20;

/// Reads the creation time of a stored item, if it has one.
pub type CreatedAt = fn(&[u8]) -> Option<u64>;

async fn sizes(store: &impl TopicStore, source: SourceKey, created_at: CreatedAt) -> Result<Vec<ItemSize>, StoreError> {
    let mut sizes: Vec<ItemSize> = Vec::new();
    loop {
        let page = items_after(store, source, sizes.last().map_or(0, |item| item.number), PAGE_BYTES).await?;
        if page.is_empty() {
            return Ok(sizes);
        }
        sizes.extend(page.into_iter().map(|(number, row)| ItemSize {
            number,
            bytes: row.len(),
            created_at_ms: created_at(&row),
        }));
    }
}

/// Deletes the oldest items and returns how many were deleted.
///
/// # Errors
/// [`StoreError`].
pub async fn prune(
    store: &impl TopicStore,
    source: SourceKey,
    retention: Retention,
    created_at: CreatedAt,
) -> Result<usize, StoreError> {
    let sizes = sizes(store, source, created_at).await?;
    let expired = retention.expired(&sizes);
    let writes = expired.iter().map(|item| (Key::feed_item(&source.0, item.number), None)).collect();
    store.commit(&Change { expected: Vec::new(), writes }).await?;
    Ok(expired.len())
}

/// The stored items and their bytes.
///
/// # Errors
/// [`StoreError`].
pub async fn usage(store: &impl TopicStore, source: SourceKey) -> Result<Usage, StoreError> {
    Ok(Usage::of(&sizes(store, source, |_| None).await?))
}

/// Deletes every item and the cursor.
///
/// # Errors
/// [`StoreError::Conflict`] if the source stored more meanwhile, or another [`StoreError`].
pub async fn remove(store: &impl TopicStore, source: SourceKey) -> Result<(), StoreError> {
    let cursor = Key::feed_cursor(&source.0);
    let expected = [(cursor.clone(), cursor_row(store, source).await?)].into();
    let items = sizes(store, source, |_| None).await?.into_iter().map(|item| Key::feed_item(&source.0, item.number));
    store.commit(&Change { expected, writes: items.chain([cursor]).map(|key| (key, None)).collect() }).await
}

/// The first and last possible key of a cursor.
pub fn cursor_keys() -> [Key; 2] {
    [0, u8::MAX].map(|byte| Key::feed_cursor(&remuda_wire::Bytes32([byte; 32])))
}

/// Whether a cursor row belongs to a source that never stored an item, such as a BPS publisher.
pub fn has_no_items(cursor_row: &[u8]) -> bool {
    parse(Some(cursor_row)).is_ok_and(|standing| standing.last_item == 0)
}
