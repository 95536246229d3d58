//! The map from lanes to the roots of their series. It is a binary trie, in which a lone lane stands for its subtree.

use alloc::vec::Vec;

use remuda_wire::checkpoint::bit;
use remuda_wire::summary::MapNode;
use remuda_wire::Bytes32;

use super::hash::{hash, Tag};

/// The depth of a [`MapNode`] that is one lane.
pub const LANE_DEPTH: u16 = 256;

/// The place of a lane in the map. It is a hash, so that a proof names no other lane.
pub fn lane_key(lane_id: &Bytes32) -> Bytes32 {
    hash(Tag::Key, &[&lane_id.0])
}

/// The hash of a subtree with one lane.
pub fn lane_hash(key: &Bytes32, series_root: &Bytes32) -> Bytes32 {
    hash(Tag::Lane, &[&key.0, &series_root.0])
}

/// The hash of a subtree with several lanes. That of an empty one is zero.
pub fn lanes_hash(left: &Bytes32, right: &Bytes32) -> Bytes32 {
    hash(Tag::Lanes, &[&left.0, &right.0])
}

/// The root of a summary.
pub fn summary_root(batches: &Bytes32, transitions: &Bytes32, map: &Bytes32) -> Bytes32 {
    hash(Tag::Root, &[&batches.0, &transitions.0, &map.0])
}

/// The hash of the subtree that has exactly these nodes. A lane with the root zero is absent from it.
/// `None` if two nodes overlap, because one could then hide the lane that the other calls absent.
pub(super) fn fold(nodes: &[MapNode], depth: u16) -> Option<Bytes32> {
    match nodes {
        [] => return Some(Bytes32::ZERO),
        [lane] if lane.depth == LANE_DEPTH && lane.hash.is_zero() => return Some(Bytes32::ZERO),
        [lane] if lane.depth == LANE_DEPTH => return Some(lane_hash(&lane.prefix, &lane.hash)),
        [subtree] if subtree.depth == depth => return Some(subtree.hash),
        _ if nodes.iter().any(|node| node.depth <= depth) => return None,
        _ => {}
    }
    let index = u8::try_from(depth).ok()?;
    let (right, left): (Vec<_>, Vec<_>) = nodes.iter().partition(|node| bit(&node.prefix, index));
    let (left, right) = (fold(&left, depth + 1)?, fold(&right, depth + 1)?);
    let mut present = nodes.iter().filter(|node| !node.hash.is_zero());
    Some(match (present.next(), present.next()) {
        (None, _) => Bytes32::ZERO,
        (Some(lane), None) if lane.depth == LANE_DEPTH => lane_hash(&lane.prefix, &lane.hash),
        _ => lanes_hash(&left, &right),
    })
}
