//! Many hashes at once: with the SIMD kernels if they are installed, and otherwise one by one.

use alloc::boxed::Box;
use alloc::vec::Vec;

use once_cell::race::OnceBox;

use super::{empty_subtree, keccak256, merkle_node, FAST_RECORD, LANE_LEAF, MERKLE_NODE};
use crate::accelerator::{self, Accelerator, Kernel};
use crate::checkpoint::bit;
use crate::context::SigningContext;
use crate::record::{FastRecordId, RecordHeader};
use crate::{Bytes32, Canonical, Payload, Writer};

/// The kernels hash two inputs at a time, so one input is faster without them.
fn accelerator_for(inputs: usize) -> Option<&'static Accelerator> {
    accelerator::installed().filter(|_| inputs > 1)
}

fn digests(bytes: &[u8], count: usize) -> Vec<Bytes32> {
    bytes.as_chunks().0.iter().take(count).map(|digest| Bytes32(*digest)).collect()
}

/// Messages in the layout of [`Kernel::Messages`].
#[derive(Clone, Debug, Default)]
struct Messages {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl Messages {
    fn push(&mut self, message: &[u8], suffix: &[u8]) {
        let mut head = [0; 32];
        // Payloads are bounded far below 4 GiB.
        head[..4].copy_from_slice(&u32::try_from(message.len() + suffix.len()).unwrap_or(u32::MAX).to_be_bytes());
        self.bytes.extend_from_slice(&head);
        self.bytes.extend_from_slice(message);
        self.bytes.extend_from_slice(suffix);
        self.ends.push(self.bytes.len());
    }

    /// Hashes and removes the messages.
    fn hash(&mut self) -> Vec<Bytes32> {
        let hashes = if let Some(run) = accelerator_for(self.ends.len()) {
            run(Kernel::Messages, &[], &mut self.bytes);
            digests(&self.bytes, self.ends.len())
        } else {
            let mut start = 0;
            self.ends
                .iter()
                .map(|end| keccak256(&self.bytes[core::mem::replace(&mut start, *end) + 32..*end]))
                .collect()
        };
        self.bytes.clear();
        self.ends.clear();
        hashes
    }
}

/// The [`keccak256`] of each message.
pub fn hash_all(messages: impl Iterator<Item = Vec<u8>>) -> Vec<Bytes32> {
    let mut all = Messages::default();
    messages.for_each(|message| all.push(&message, &[]));
    all.hash()
}

/// Computes [`super::lane_leaf_digest`] of [`super::fast_record_digest`] for many records.
#[derive(Clone, Debug, Default)]
pub struct LeafHasher {
    payloads: Messages,
    /// Each ends with room for the hash of its payload.
    records: Messages,
    /// The index and the hash of each erased payload.
    erased: Vec<(usize, Bytes32)>,
}

impl LeafHasher {
    /// Adds a record, and copies its payload.
    pub fn push(&mut self, context: &SigningContext, id: &FastRecordId, header: &RecordHeader, payload: &Payload) {
        if let Payload::Erased(erased) = payload {
            self.erased.push((self.payloads.ends.len(), erased.payload_hash));
        }
        self.payloads.push(payload, &[]);
        self.records.push(super::Preimage::new(FAST_RECORD).put(context).put(id).put(header).0.as_slice(), &[0; 32]);
    }

    /// Whether more records would only cost memory.
    pub fn is_full(&self) -> bool {
        self.payloads.ends.len().is_multiple_of(2) && self.payloads.bytes.len() + self.records.bytes.len() > 32 * 1024
    }

    /// Removes the records and returns their leaves in order.
    pub fn finish(&mut self) -> Vec<Bytes32> {
        let Self { payloads, records, erased } = self;
        let mut hashes = payloads.hash();
        for (index, hash) in core::mem::take(erased) {
            hashes[index] = hash;
        }
        for (end, hash) in records.ends.iter().zip(&hashes) {
            records.bytes[end - 32..*end].copy_from_slice(&hash.0);
        }
        for digest in &records.hash() {
            records.push(LANE_LEAF.as_bytes(), &digest.0);
        }
        records.hash()
    }
}

/// Writes the [`merkle_node`] of each pair of digests into the first half of `digests`. An odd last digest is left alone.
pub fn merkle_level(digests: &mut [[u8; 32]]) {
    let pairs = digests.len() / 2;
    if let Some(run) = accelerator_for(pairs) {
        return run(Kernel::Level, MERKLE_NODE, digests[..2 * pairs].as_flattened_mut());
    }
    for pair in 0..pairs {
        digests[pair] = merkle_node(&Bytes32(digests[2 * pair]), &Bytes32(digests[2 * pair + 1])).0;
    }
}

/// A subtree of the lane map that holds one leaf.
#[derive(Clone, Copy, Debug)]
pub struct LoneLeaf {
    /// The leaf's key.
    pub key: Bytes32,
    /// The leaf.
    pub leaf: Bytes32,
    /// The depth of the subtree's root, from 0 to 256.
    pub depth: u16,
}

/// The root of each subtree.
pub fn subtree_roots(subtrees: &[LoneLeaf]) -> Vec<Bytes32> {
    static PARAMETERS: OnceBox<Writer> = OnceBox::new();
    let Some(run) = accelerator_for(subtrees.len()) else {
        return subtrees.iter().map(|it| raise(it.leaf, &it.key, 256, it.depth)).collect();
    };
    let parameters = PARAMETERS.get_or_init(|| {
        let mut writer = Box::new(Writer::new());
        writer.raw(MERKLE_NODE);
        (0..=256).for_each(|depth| empty_subtree(depth).encode(&mut writer));
        writer
    });
    let mut writer = Writer::new();
    for LoneLeaf { key, leaf, depth } in subtrees {
        key.encode(&mut writer);
        leaf.encode(&mut writer);
        depth.encode(&mut writer);
    }
    let mut data = writer.into_bytes();
    run(Kernel::Paths, parameters.as_slice(), &mut data);
    digests(&data, subtrees.len())
}

/// The root at depth `top` of a subtree that holds only `node`, at depth `bottom` on the path of `key`.
pub fn raise(node: Bytes32, key: &Bytes32, bottom: u16, top: u16) -> Bytes32 {
    (top..bottom).rev().fold(node, |node, depth| {
        let sibling = empty_subtree(depth + 1);
        if u8::try_from(depth).is_ok_and(|depth| bit(key, depth)) {
            merkle_node(&sibling, &node)
        } else {
            merkle_node(&node, &sibling)
        }
    })
}
