//! `merkle_root_v1` (§12.2): an ordered, non-empty list, odd nodes promoted.
//!
//! A root alone does not commit its list: `[a, b]` and `[node(a, b)]` share one. Whoever uses a root commits the count
//! beside it.

use alloc::vec::Vec;

use remuda_wire::preimage::bulk::merkle_level;
use remuda_wire::Bytes32;

/// The root of `leaves`, or `None` for no leaf: an empty list has no root.
pub fn merkle_root(leaves: Vec<Bytes32>) -> Option<Bytes32> {
    let mut level: Vec<_> = leaves.into_iter().map(|leaf| leaf.0).collect();
    while level.len() > 1 {
        let pairs = level.len() / 2;
        merkle_level(&mut level);
        // A trailing odd node is promoted unchanged, never duplicated.
        level.drain(pairs..2 * pairs);
    }
    level.pop().map(Bytes32)
}
