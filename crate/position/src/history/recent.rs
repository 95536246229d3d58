//! The positions and the rows of the latest commits, in memory. A reader that keeps up gets its items from them.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use remuda_wire::Canonical;

use crate::{PositionKey, RowBytes, StoredItem, StoredPosition, StoredRow};

/// The bounds cover all subscriptions together. Beyond them, the oldest rows are dropped.
const MAX_BYTES: usize = 4 * 1024 * 1024;
const MAX_ROWS: usize = 2_048;

/// For each position, either no row or consecutive rows through its last item.
///
/// That holds only in the stream's one writer. It must add every commit, and forget a position that changes otherwise.
#[derive(Default)]
pub struct Recent {
    rows: VecDeque<(PositionKey, RowBytes)>,
    bytes: usize,
    /// Ascending by key. `None` says that the store has no such position.
    positions: Vec<(PositionKey, Option<StoredPosition>)>,
}

impl Recent {
    /// Adds the rows of a write set whose transaction has completed.
    pub fn add_rows(&mut self, key: PositionKey, rows: &[RowBytes]) {
        for row in rows {
            self.bytes += row.bytes.len();
            self.rows.push_back((key, row.clone()));
        }
        while self.rows.len() > MAX_ROWS || self.bytes > MAX_BYTES {
            self.bytes -= self.rows.pop_front().map_or(self.bytes, |(_, row)| row.bytes.len());
        }
    }

    /// Notes a position as it was just read or committed.
    pub fn set_position(&mut self, key: PositionKey, position: Option<StoredPosition>) {
        let place = self.find(key);
        if let Some((_, known)) = place.ok().and_then(|at| self.positions.get_mut(at)) {
            *known = position;
        } else if let Err(at) = place {
            self.positions.insert(at, (key, position));
        }
    }

    /// Drops a position and its rows.
    pub fn forget(&mut self, key: PositionKey) {
        if let Ok(at) = self.find(key) {
            self.positions.remove(at);
        }
        let bytes = &mut self.bytes;
        self.rows.retain(|(own, row)| {
            *bytes -= if *own == key { row.bytes.len() } else { 0 };
            *own != key
        });
    }

    /// As [`crate::Store::load`], or `None` if only the database can answer.
    pub fn position(&self, key: PositionKey) -> Option<&Option<StoredPosition>> {
        self.positions.get(self.find(key).ok()?).map(|(_, position)| position)
    }

    /// As [`super::read`], or `None` if only the database can answer.
    pub fn read(&self, key: PositionKey, after: u64, max_bytes: usize) -> Option<Vec<(u64, StoredItem)>> {
        if self.position(key).is_some_and(|it| it.as_ref().map_or(0, StoredPosition::last_item) <= after) {
            return Some(Vec::new());
        }
        let first =
            self.rows.iter().rposition(|(own, row)| *own == key && row.first_item <= after.saturating_add(1))?;
        let (mut page, mut bytes) = (Vec::new(), 0);
        for (_, row) in self.rows.iter().skip(first).filter(|(own, _)| *own == key) {
            bytes += row.bytes.len();
            if bytes > max_bytes && !page.is_empty() {
                break;
            }
            page.extend(StoredRow::from_bytes(&row.bytes).ok()?.numbered().filter(|(number, _)| *number > after));
        }
        Some(page)
    }

    fn find(&self, key: PositionKey) -> Result<usize, usize> {
        self.positions.binary_search_by_key(&key, |(own, _)| *own)
    }
}
