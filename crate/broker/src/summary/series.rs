//! The stored series of a summary. A block has 64 entries, and the hashes of whole blocks and larger subtrees are stored.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Context, Result};
use remuda_store::{Read, Transaction};
use remuda_verify::summary::series::{halves, leaf_hash, node_hash, series_root};
use remuda_wire::range::StreamPoint;
use remuda_wire::summary::{SeriesEntry, SeriesLeaf, SeriesProof};
use remuda_wire::{object, union, Bytes32, Canonical, List};

use crate::lane_index::Place;
use crate::table::{fixed_keys, size, Key, Step, Table};

const BLOCK_ENTRIES: u64 = 64;
const END: StreamPoint = StreamPoint { broker_epoch: u64::MAX, next_sequence: u64::MAX };

/// By series and the start of the first entry.
const BLOCKS: Table<(Bytes32, StreamPoint), Block> = Table::new("summary-blocks");
/// By series, number of entries and first index.
const SUBTREES: Table<(Bytes32, u64, u64), Bytes32> = Table::new("summary-subtrees");

fixed_keys!(StreamPoint);

object! {
    /// The rest of an entry that starts where the one before it ends.
    pub struct Adjacent {
        record_count: u32,
        digest: Bytes32,
    }
}

union! {
    pub enum StoredEntry: u8 {
        Whole(entry: SeriesEntry) = 1,
        Adjacent(entry: Adjacent) = 2,
    }
}

object! {
    pub struct Block {
        first_index: u64,
        entries: List<StoredEntry, 64>,
    }
}

impl Block {
    fn new(leaves: &[SeriesLeaf]) -> Result<Self> {
        let mut end = None;
        let stored = |&SeriesLeaf { entry, .. }| {
            let SeriesEntry { start, record_count, previous, digest } = entry;
            if end.replace((entry.end(), digest)) == Some((start, previous)) {
                StoredEntry::Adjacent(Adjacent { record_count, digest })
            } else {
                StoredEntry::Whole(entry)
            }
        };
        let first_index = leaves.first().context("a block is empty")?.index;
        Ok(Self { first_index, entries: List::new(leaves.iter().map(stored).collect())? })
    }

    fn leaves(&self) -> Result<Vec<SeriesLeaf>> {
        let mut leaves: Vec<SeriesLeaf> = Vec::new();
        for (stored, index) in self.entries.iter().zip(self.first_index..) {
            let entry = match *stored {
                StoredEntry::Whole(entry) => entry,
                StoredEntry::Adjacent(Adjacent { record_count, digest }) => {
                    let last = leaves.last().context("a block starts with a partial entry")?.entry;
                    SeriesEntry { start: last.end(), record_count, previous: last.digest, digest }
                }
            };
            leaves.push(SeriesLeaf { index, entry });
        }
        Ok(leaves)
    }
}

/// One series. It keeps the blocks that it has read, because a proof needs the neighbours of its leaves.
pub(super) struct Stored<'a> {
    source: &'a dyn Read,
    key: Bytes32,
    count: u64,
    entries: BTreeMap<u64, SeriesEntry>,
}

impl<'a> Stored<'a> {
    pub fn read(source: &'a dyn Read, key: Bytes32) -> Result<Self> {
        let mut series = Self { source, key, count: 0, entries: BTreeMap::new() };
        series.count = series.last_through(END)?.map_or(0, |last| last.index + 1);
        Ok(series)
    }

    pub fn last(&self) -> Option<SeriesLeaf> {
        self.entries.last_key_value().map(|(&index, &entry)| SeriesLeaf { index, entry })
    }

    /// The last entry that starts at or before a point.
    pub fn last_through(&mut self, point: StreamPoint) -> Result<Option<SeriesLeaf>> {
        let Some((_, block)) = BLOCKS.last(self.source, (self.key, StreamPoint::START)..=(self.key, point))? else {
            return Ok(None);
        };
        Ok(self.keep(&block)?.into_iter().rfind(|leaf| leaf.entry.start <= point))
    }

    /// The last entry before `from`, and the following ones through the first at or after `to`. At most `limit` follow.
    pub fn around(
        &mut self,
        Range { start: from, end: to }: Range<StreamPoint>,
        limit: usize,
    ) -> Result<Vec<SeriesLeaf>> {
        let earlier = Place::before(from).map(|place| self.last_through(place.start())).transpose()?.flatten();
        let first_index = earlier.map_or(0, |leaf| leaf.index / BLOCK_ENTRIES * BLOCK_ENTRIES);
        let first = earlier.and(self.entries.get(&first_index)).map_or(StreamPoint::START, |entry| entry.start);
        let mut leaves = Vec::from_iter(earlier);
        let most = leaves.len() + limit;
        for row in BLOCKS.range(self.source, (self.key, first)..=(self.key, END)) {
            for leaf in self.keep(&row?.1)?.into_iter().filter(|leaf| leaf.entry.start >= from) {
                if leaves.len() < most {
                    leaves.push(leaf);
                }
                if leaves.len() == most || leaf.entry.start >= to {
                    return Ok(leaves);
                }
            }
        }
        Ok(leaves)
    }

    fn keep(&mut self, block: &Block) -> Result<Vec<SeriesLeaf>> {
        let leaves = block.leaves()?;
        self.entries.extend(leaves.iter().map(|leaf| (leaf.index, leaf.entry)));
        Ok(leaves)
    }

    /// The proof of some leaves that it has returned.
    pub fn prove(&self, mut leaves: Vec<SeriesLeaf>) -> Result<SeriesProof> {
        leaves.sort_by_key(|leaf| leaf.index);
        leaves.dedup();
        let mut hashes = Vec::new();
        if self.count > 0 {
            self.add_hashes(0..self.count, &leaves, &mut hashes)?;
        }
        Ok(SeriesProof { count: self.count, leaves: List::new(leaves)?, hashes: List::new(hashes)? })
    }

    fn add_hashes(&self, entries: Range<u64>, leaves: &[SeriesLeaf], hashes: &mut Vec<Bytes32>) -> Result<()> {
        if leaves.is_empty() {
            hashes.push(self.hash(entries)?);
        } else if entries.end - entries.start > 1 {
            let [left, right] = halves(&entries);
            let (earlier, later) = leaves.split_at(leaves.partition_point(|leaf| leaf.index < left.end));
            self.add_hashes(left, earlier, hashes)?;
            self.add_hashes(right, later, hashes)?;
        }
        Ok(())
    }

    fn hash(&self, entries: Range<u64>) -> Result<Bytes32> {
        let length = entries.end - entries.start;
        if length >= BLOCK_ENTRIES && length.is_power_of_two() {
            return SUBTREES.get(self.source, (self.key, length, entries.start))?.context("a summary lacks a hash");
        }
        self.compute_hash(entries)
    }

    fn compute_hash(&self, entries: Range<u64>) -> Result<Bytes32> {
        if entries.end - entries.start == 1 {
            return self.entries.get(&entries.start).map(leaf_hash).context("a summary lacks an entry");
        }
        let [left, right] = halves(&entries);
        Ok(node_hash(&self.hash(left)?, &self.hash(right)?))
    }

    /// Appends entries, and returns the root. `transaction` must be its source.
    pub fn append(mut self, transaction: &Transaction<'_>, entries: &[SeriesEntry]) -> Result<Bytes32> {
        let first_changed = self.count / BLOCK_ENTRIES * BLOCK_ENTRIES;
        self.entries.extend((self.count..).zip(entries.iter().copied()));
        self.count += size(entries.len());
        let changed = self.entries.range(first_changed..).map(|(&index, &entry)| SeriesLeaf { index, entry });
        for leaves in changed.collect::<Vec<_>>().chunks(usize::try_from(BLOCK_ENTRIES)?) {
            BLOCKS.put(transaction, (self.key, leaves[0].entry.start), &Block::new(leaves)?);
            let end = leaves[0].index + size(leaves.len());
            for length in (BLOCK_ENTRIES.ilog2()..=end.trailing_zeros()).map(|level| 1 << level) {
                SUBTREES.put(transaction, (self.key, length, end - length), &self.compute_hash(end - length..end)?);
            }
        }
        let tree = if self.count == 0 { Bytes32::ZERO } else { self.hash(0..self.count)? };
        Ok(series_root(self.count, &tree))
    }
}

/// Deletes the blocks of a series that no reader after `floor` needs.
pub(super) fn prune(transaction: &Transaction<'_>, key: Bytes32, floor: StreamPoint) -> Result<()> {
    let expired = BLOCKS.range(transaction, (key, StreamPoint::START)..=(key, floor)).map(|row| Ok(row?.0));
    // A proof from the floor opens the last entry before it, which may end the block before the last.
    for key in expired.collect::<Result<Vec<_>>>()?.into_iter().rev().skip(2) {
        BLOCKS.delete(transaction, key);
    }
    Ok(())
}

/// One step of deleting every series.
pub(super) fn clear(transaction: &Transaction<'_>, step: &mut Step) -> Result<()> {
    BLOCKS.clear(transaction, step)?;
    SUBTREES.clear(transaction, step)
}
