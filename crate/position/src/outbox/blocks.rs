//! The rows of ordinary entries. A database request costs more than a short append, so the entries of a burst share rows.
//!
//! ```text
//! row = entry | 00 || count (u32) || count × ( length (u32) || entry )
//! ```
//! A row has consecutive numbers, and its key has the last one. An entry that is released later thus lies between two rows.

use alloc::vec::Vec;

use remuda_wire::{Bytes, Canonical, List, Writer};

use super::rows::{decode, Address, Rows};
use super::{EntryChange, OutboxChange, OutboxEntry, OutboxHead};
use crate::StoreError;

/// No entry starts with this byte.
const BLOCK: u8 = 0;
/// A change of one entry writes its whole row again.
const MAX_BLOCK_BYTES: usize = 32 * 1024;

/// The entries of one row, ascending, each with the length of its bytes.
pub(super) fn unpack(row: &[u8]) -> Result<Vec<(OutboxEntry, usize)>, StoreError> {
    let Some((&BLOCK, list)) = row.split_first() else { return Ok(alloc::vec![(decode(row)?, row.len())]) };
    let mut entries = Vec::new();
    for bytes in decode::<List<Bytes<MAX_BLOCK_BYTES>, MAX_BLOCK_BYTES>>(list)?.iter() {
        entries.push((decode(bytes)?, bytes.len()));
    }
    Ok(entries)
}

fn pack(entries: &[Vec<u8>]) -> Vec<u8> {
    if let [lone] = entries {
        return lone.clone();
    }
    let mut row = Writer::new();
    row.raw(&[BLOCK]);
    row.length(entries.len());
    for entry in entries {
        row.length(entry.len());
        row.raw(entry);
    }
    row.as_slice().to_vec()
}

/// A row that a transaction has read.
struct Block {
    first: u64,
    last: u64,
    entries: Vec<OutboxEntry>,
    has_changed: bool,
}

impl Block {
    fn read(row: &[u8]) -> Result<Self, StoreError> {
        let mut entries = Vec::new();
        for (entry, _) in unpack(row)? {
            entries.push(entry);
        }
        let (first, last) = entries.first().zip(entries.last()).ok_or(StoreError::Corrupt)?;
        Ok(Self { first: first.number, last: last.number, entries, has_changed: false })
    }

    const fn covers(&self, number: u64) -> bool {
        self.first <= number && number <= self.last
    }
}

/// The rows that one transaction has read in order to change them.
#[derive(Default)]
struct Edits(Vec<Block>);

impl Edits {
    fn covers(&self, number: u64) -> bool {
        self.0.iter().any(|block| block.covers(number))
    }

    fn add(&mut self, rows: &[Vec<u8>]) -> Result<(), StoreError> {
        for row in rows {
            let block = Block::read(row)?;
            if !self.covers(block.last) {
                self.0.push(block);
            }
        }
        Ok(())
    }

    /// `None` if no row has the entry.
    fn edit(&mut self, number: u64, edit: &mut dyn FnMut(&mut OutboxEntry) -> EntryChange) -> Option<EntryChange> {
        let block = self.0.iter_mut().find(|block| block.covers(number))?;
        let at = block.entries.iter().position(|entry| entry.number == number)?;
        let change = edit(&mut block.entries[at]);
        if change == EntryChange::Delete {
            block.entries.remove(at);
        }
        block.has_changed |= change != EntryChange::Keep;
        Some(change)
    }
}

impl Address {
    /// The ordinary entries after the number `after`. At least one where there is one, then no more than `max_bytes`.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn entries(
        &self,
        rows: &impl Rows,
        after: u64,
        max_bytes: usize,
    ) -> Result<Vec<OutboxEntry>, StoreError> {
        let found = rows.range(&self.entry_key(after.saturating_add(1)), &self.entry_key(u64::MAX), max_bytes).await?;
        self.with_progress(rows, page(&found, after, u64::MAX, max_bytes)?).await
    }

    /// The ordinary entries after the number `after`, through the number `last`.
    pub(super) async fn between(
        &self,
        rows: &impl Rows,
        after: u64,
        last: u64,
    ) -> Result<Vec<OutboxEntry>, StoreError> {
        let found = self.rows_with(rows, after.saturating_add(1), last).await?;
        self.with_progress(rows, page(&found, after, last, usize::MAX)?).await
    }

    async fn with_progress(
        &self,
        rows: &impl Rows,
        mut entries: Vec<OutboxEntry>,
    ) -> Result<Vec<OutboxEntry>, StoreError> {
        if entries.iter().any(|entry| !entry.state.is_ended()) {
            let head = self.head(rows).await?;
            entries.iter_mut().for_each(|entry| head.progress.apply(entry));
        }
        Ok(entries)
    }

    /// The rows that have the numbers from `first` through `last`, and perhaps the next row.
    async fn rows_with(&self, rows: &impl Rows, first: u64, last: u64) -> Result<Vec<Vec<u8>>, StoreError> {
        let mut found = Vec::new();
        if first < last {
            found = rows.range(&self.entry_key(first), &self.entry_key(last - 1), usize::MAX).await?;
        }
        found.append(&mut rows.range(&self.entry_key(last), &self.entry_key(u64::MAX), 1).await?);
        Ok(found)
    }

    /// Stores entries that no row has. They must ascend.
    pub(super) fn put_entries(&self, rows: &impl Rows, entries: &[OutboxEntry]) -> Result<(), StoreError> {
        into_rows(entries, &mut |last, row| rows.put(&self.entry_key(last), row))
    }

    /// The caller stores the head.
    pub(super) async fn delete_entries(
        &self,
        rows: &impl Rows,
        head: &mut OutboxHead,
        numbers: &[u64],
    ) -> Result<(), StoreError> {
        let mut edits = Edits::default();
        for (index, &number) in numbers.iter().enumerate() {
            self.read_for(rows, &mut edits, &numbers[index..]).await?;
            edits.edit(number, &mut |_| EntryChange::Delete);
            head.progress.remove(number);
        }
        self.write(rows, &edits)
    }

    /// Makes the changes in their order. The caller commits them.
    ///
    /// # Errors
    /// [`StoreError`]. It writes only after it has read every row.
    pub async fn change(&self, rows: &impl Rows, changes: &[OutboxChange]) -> Result<(), StoreError> {
        let (mut head, mut edits) = (self.head(rows).await?, Edits::default());
        let numbers: Vec<_> = changes.iter().filter(|it| it.progress().is_none()).map(OutboxChange::number).collect();
        let mut unread = numbers.as_slice();
        for change in changes {
            let number = change.number();
            if let Some((state, after)) = change.progress() {
                if number <= head.last_number {
                    head.progress.set(number, state.clone(), after);
                }
                continue;
            }
            self.read_for(rows, &mut edits, unread).await?;
            unread.split_off_first();
            let edit = &mut |entry: &mut OutboxEntry| {
                head.progress.apply(entry);
                head.change(entry, change)
            };
            if edits.edit(number, edit) != Some(EntryChange::Keep) {
                head.progress.remove(number);
            }
        }
        self.write(rows, &edits)?;
        self.put_head(rows, &head)
    }

    /// Reads the row of the first number if `edits` lacks it, together with those of the numbers that directly follow.
    async fn read_for(&self, rows: &impl Rows, edits: &mut Edits, numbers: &[u64]) -> Result<(), StoreError> {
        let Some(&first) = numbers.first().filter(|first| !edits.covers(**first)) else { return Ok(()) };
        let run = numbers.iter().zip(first..=u64::MAX).take_while(|(number, next)| *number == next);
        edits.add(&self.rows_with(rows, first, run.last().map_or(first, |(_, last)| last)).await?)
    }

    fn write(&self, rows: &impl Rows, edits: &Edits) -> Result<(), StoreError> {
        for Block { last, entries, .. } in edits.0.iter().filter(|block| block.has_changed) {
            if entries.last().is_none_or(|entry| entry.number != *last) {
                rows.delete(&self.entry_key(*last))?;
            }
            self.put_entries(rows, entries)?;
        }
        Ok(())
    }
}

fn page(rows: &[Vec<u8>], after: u64, last: u64, max_bytes: usize) -> Result<Vec<OutboxEntry>, StoreError> {
    let (mut entries, mut bytes) = (Vec::new(), 0_usize);
    for row in rows {
        for (entry, length) in unpack(row)?.into_iter().filter(|(entry, _)| entry.number > after) {
            bytes = bytes.saturating_add(length);
            if entry.number > last || bytes > max_bytes && !entries.is_empty() {
                return Ok(entries);
            }
            entries.push(entry);
        }
    }
    Ok(entries)
}

/// Takes the last number and the bytes of a row.
type Put<'a> = &'a mut dyn FnMut(u64, &[u8]) -> Result<(), StoreError>;

fn into_rows(entries: &[OutboxEntry], put: Put<'_>) -> Result<(), StoreError> {
    let (mut block, mut bytes, mut last) = (Vec::new(), 0, 0);
    for entry in entries {
        let encoded = entry.to_bytes();
        let fits = entry.number - 1 == last && bytes + encoded.len() <= MAX_BLOCK_BYTES;
        if !fits && !block.is_empty() {
            put(last, &pack(&core::mem::take(&mut block)))?;
            bytes = 0;
        }
        bytes += encoded.len();
        last = entry.number;
        block.push(encoded);
    }
    if block.is_empty() {
        return Ok(());
    }
    put(last, &pack(&block))
}
