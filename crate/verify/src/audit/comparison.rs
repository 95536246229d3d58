//! Finds split views: contradictions between the signed objects of several files.

use alloc::vec::Vec;

use remuda_wire::context::SigningContext;
use remuda_wire::verdict::Contradiction;
use remuda_wire::Bytes32;

use super::claims::ClaimPool;
use crate::evidence::EvidencePool;

/// Chain, stream and provider key. A file signed with another key must never accuse a provider.
type Signer = (SigningContext, Bytes32, Bytes32);

type Pools = (EvidencePool, ClaimPool);

/// Adds an item under a number, and returns the earlier numbers that it contradicts.
pub(super) type Insert<'a> = &'a dyn Fn(&mut Pools, usize) -> Vec<(Contradiction, usize)>;

/// An item of the current file that contradicts an earlier item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fork {
    /// How.
    pub code: Contradiction,
    /// The file of the earlier item, counted from zero. It may be the current file.
    pub file: usize,
    /// The earlier item and the later one, each numbered within its file.
    pub items: [usize; 2],
}

/// Signed objects that outlive the audit of their file. The default compares only held objects.
#[derive(Debug, Default)]
pub struct Comparison {
    spans_files: bool,
    pools: Vec<(Signer, Pools)>,
    /// The total count of items at the end of each finished file.
    ends: Vec<usize>,
}

impl Comparison {
    /// Compares every signed object.
    pub fn across_files() -> Self {
        Self { spans_files: true, ..Self::default() }
    }

    /// Whether old objects were dropped to bound memory.
    pub fn forgot(&self) -> bool {
        self.pools.iter().any(|(_, (pool, _))| pool.forgot())
    }

    pub(super) const fn spans_files(&self) -> bool {
        self.spans_files
    }

    pub(super) fn end_file(&mut self, items: usize) {
        self.ends.push(self.start_of(self.ends.len()).saturating_add(items));
    }

    fn start_of(&self, file: usize) -> usize {
        file.checked_sub(1).and_then(|before| self.ends.get(before)).copied().unwrap_or(0)
    }

    pub(super) fn insert(&mut self, signer: Signer, item: usize, insert: Insert<'_>) -> Vec<Fork> {
        let number = self.start_of(self.ends.len()).saturating_add(item);
        let at = self.pools.iter().position(|(known, _)| *known == signer).unwrap_or(self.pools.len());
        if at == self.pools.len() {
            self.pools.push((signer, Pools::default()));
        }
        let found = self.pools.get_mut(at).map(|(_, pools)| insert(pools, number));
        let locate = |(code, earlier): (Contradiction, usize)| {
            let file = self.ends.partition_point(|end| *end <= earlier);
            Fork { code, file, items: [earlier - self.start_of(file), item] }
        };
        found.unwrap_or_default().into_iter().map(locate).collect()
    }
}
