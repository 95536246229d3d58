//! The sender's way through an outbox. It gets each ordinary entry once, also one that was still held when it passed.

use alloc::vec::Vec;

use super::rows::{Address, Rows};
use super::OutboxEntry;
use crate::StoreError;

/// The numbers after `after`, through `last`.
#[derive(Clone, Copy, Debug)]
struct Gap {
    after: u64,
    last: u64,
}

/// What a sender knows about the held entries, as of its last read.
#[derive(Clone, Debug, Default)]
pub struct Cursor {
    /// How many held entries wait to be sent.
    pub waiting: u64,
    /// Entries through this number may rightly be stored out of their order.
    pub overtaken_through: u64,
    releases: u64,
    /// The numbers that were passed and may belong to held entries, ascending.
    gaps: Vec<Gap>,
}

impl Cursor {
    /// The entries that were released behind the cursor, and then a page of those after the number `after`.
    /// One transaction reads both, so the sender never has an entry without the earlier ones of its lane.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn read(
        mut self,
        rows: &impl Rows,
        outbox: &Address,
        after: u64,
        max_bytes: usize,
    ) -> Result<(Self, Vec<OutboxEntry>), StoreError> {
        let holds = outbox.holds(rows).await?;
        let mut entries = Vec::new();
        if holds.releases != self.releases {
            for gap in core::mem::take(&mut self.gaps) {
                let released = outbox.between(rows, gap.after, gap.last).await?;
                self.pass(gap, &released);
                entries.extend(released);
            }
        }
        let page = outbox.entries(rows, after, max_bytes).await?;
        self.pass(Gap { after, last: page.last().map_or(after, |entry| entry.number) }, &page);
        entries.extend(page);
        if holds.barriers.entries == 0 {
            self.gaps.clear();
        }
        self.releases = holds.releases;
        self.waiting = holds.barriers.waiting;
        self.overtaken_through = holds.overtaken_through;
        Ok((self, entries))
    }

    /// Notes the numbers of `range` that `found` lacks.
    fn pass(&mut self, mut range: Gap, found: &[OutboxEntry]) {
        for entry in found {
            if entry.number - 1 > range.after {
                self.gaps.push(Gap { after: range.after, last: entry.number - 1 });
            }
            range.after = entry.number;
        }
        if range.last > range.after {
            self.gaps.push(range);
        }
    }
}
