//! The hashes of a summary. Each preimage starts with a byte that says what it is.

use remuda_wire::preimage::keccak256;
use remuda_wire::Bytes32;

#[derive(Clone, Copy)]
pub(super) enum Tag {
    Entry,
    Entries,
    Series,
    Key,
    Lane,
    Lanes,
    Root,
}

#[allow(clippy::as_conversions, reason = "the number of a variant")]
pub(super) fn hash(tag: Tag, parts: &[&[u8]]) -> Bytes32 {
    let mut bytes = parts.concat();
    bytes.insert(0, tag as u8);
    keccak256(&bytes)
}
