//! A series is a list of entries that only grows. Its tree has the shape of RFC 6962.

use alloc::vec::Vec;
use core::ops::Range;

use remuda_wire::summary::{SeriesEntry, SeriesLeaf, SeriesProof};
use remuda_wire::{Bytes32, Canonical};

use super::hash::{hash, Tag};

/// The hash of one entry.
pub fn leaf_hash(entry: &SeriesEntry) -> Bytes32 {
    hash(Tag::Entry, &[&entry.to_bytes()])
}

/// The hash of two subtrees.
pub fn node_hash(left: &Bytes32, right: &Bytes32) -> Bytes32 {
    hash(Tag::Entries, &[&left.0, &right.0])
}

/// The root of a series whose tree has the hash `tree`. That of an empty series is zero.
pub fn series_root(count: u64, tree: &Bytes32) -> Bytes32 {
    if count == 0 {
        Bytes32::ZERO
    } else {
        hash(Tag::Series, &[&count.to_be_bytes(), &tree.0])
    }
}

/// The two subtrees of at least two entries. The left one is the largest power of two that leaves a rest.
pub const fn halves(entries: &Range<u64>) -> [Range<u64>; 2] {
    let middle = entries.start + (1 << (entries.end - entries.start - 1).ilog2());
    [entries.start..middle, middle..entries.end]
}

/// The root that a proof folds to. `None` unless it uses each leaf and hash exactly once.
pub(super) fn root(proof: &SeriesProof) -> Option<Bytes32> {
    let mut rest = (&proof.leaves[..], &proof.hashes[..]);
    let tree = if proof.count == 0 { Bytes32::ZERO } else { fold(0..proof.count, &mut rest)? };
    (rest.0.is_empty() && rest.1.is_empty()).then(|| series_root(proof.count, &tree))
}

fn fold(entries: Range<u64>, rest: &mut (&[SeriesLeaf], &[Bytes32])) -> Option<Bytes32> {
    if !rest.0.first().is_some_and(|leaf| entries.contains(&leaf.index)) {
        return rest.1.split_off_first().copied();
    }
    if entries.end - entries.start == 1 {
        return rest.0.split_off_first().map(|leaf| leaf_hash(&leaf.entry));
    }
    let [left, right] = halves(&entries);
    Some(node_hash(&fold(left, rest)?, &fold(right, rest)?))
}

/// The root after `entries` are appended. `None` unless the proof opens exactly the last entry.
/// The siblings of that entry are the perfect subtrees before it, and no later entry changes those.
pub(super) fn root_with(proof: &SeriesProof, entries: &[SeriesEntry]) -> Option<Bytes32> {
    let last = proof.count.checked_sub(1);
    if !proof.leaves.iter().map(|leaf| leaf.index).eq(last) {
        return None;
    }
    let mut count = last.unwrap_or(0);
    let mut subtrees: Vec<Bytes32> = proof.hashes.to_vec();
    for entry in proof.leaves.iter().map(|leaf| &leaf.entry).chain(entries) {
        let mut subtree = leaf_hash(entry);
        for _ in 0..count.trailing_ones() {
            subtree = node_hash(&subtrees.pop()?, &subtree);
        }
        subtrees.push(subtree);
        count += 1;
    }
    let tree = subtrees.into_iter().rev().reduce(|right, left| node_hash(&left, &right));
    Some(series_root(count, &tree.unwrap_or(Bytes32::ZERO)))
}
