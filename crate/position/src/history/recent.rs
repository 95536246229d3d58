//! The rows of the latest commits, in memory. A reader that keeps up gets its items from them.

use alloc::vec::Vec;

use remuda_wire::Canonical;

use crate::{PositionKey, RowBytes, StoredItem, StoredRow};

/// The bounds cover all subscriptions together. Beyond them, the oldest rows are dropped.
const MAX_BYTES: usize = 4 * 1024 * 1024;
const MAX_ROWS: usize = 256;

/// For each position, either no row or consecutive rows through its last item.
///
/// That holds only in the stream's one writer. It must add every commit, and start anew when rows are deleted.
#[derive(Default)]
pub struct RecentRows(Vec<(PositionKey, RowBytes)>);

impl RecentRows {
    /// Adds the rows of a write set whose transaction has completed.
    pub fn add(&mut self, key: PositionKey, rows: &[RowBytes]) {
        for row in rows {
            self.0.push((key, row.clone()));
            while self.0.len() > MAX_ROWS || self.0.iter().map(|(_, it)| it.bytes.len()).sum::<usize>() > MAX_BYTES {
                self.0.remove(0);
            }
        }
    }

    /// As [`super::read`], or `None` if only the database can answer.
    pub fn read(&self, key: PositionKey, after: u64, max_bytes: usize) -> Option<Vec<(u64, StoredItem)>> {
        let first = self.0.iter().rposition(|(own, row)| *own == key && row.first_item <= after.saturating_add(1))?;
        let (mut page, mut bytes) = (Vec::new(), 0);
        for (_, row) in self.0.get(first..)?.iter().filter(|(own, _)| *own == key) {
            bytes += row.bytes.len();
            if bytes > max_bytes && !page.is_empty() {
                break;
            }
            for numbered in (row.first_item..).zip(StoredRow::from_bytes(&row.bytes).ok()?.items.into_vec()) {
                if numbered.0 > after {
                    page.push(numbered);
                }
            }
        }
        Some(page)
    }
}
