//! Checkpoints that are hashed and checked together, before each is judged in its turn.

use alloc::vec::Vec;

use remuda_wire::checkpoint::{CheckpointFrame, CheckpointReceipt, LaneProof};
use remuda_wire::preimage::bulk::hash_all;
use remuda_wire::{Bytes32, Signed};

use crate::fast::candidate_roots;
use crate::signature::{PublicKey, ValidSignature};

/// Frames whose signatures share one inversion, and whose paths are hashed in pairs.
const FRAMES: usize = 32;
/// The pages of many lanes have the same checkpoints. This many are remembered, so that each is checked once.
const REMEMBERED: usize = 512;

/// The results for a few frames. A result counts only for an equal receipt and the same key, or for equal proofs.
#[derive(Clone, Debug, Default)]
pub struct CheckpointBatch {
    /// Ascending by signature.
    signed: Vec<(CheckpointReceipt, ValidSignature)>,
    /// The frames of the last check, each with the root that its proofs fold to.
    folded: Vec<(CheckpointFrame, Option<Bytes32>)>,
}

impl CheckpointBatch {
    /// A batch without frames.
    pub const EMPTY: Self = Self { signed: Vec::new(), folded: Vec::new() };

    /// Checks the first of the frames that come next, unless the last check had the very first.
    /// It refuses nothing: a frame that fails here is checked alone in its turn.
    pub fn check(&mut self, next: &mut dyn Iterator<Item = &CheckpointFrame>, key: &PublicKey) {
        let Some(first) = next.next().filter(|first| self.folded.iter().all(|(frame, _)| frame != *first)) else {
            return;
        };
        let mut frames = alloc::vec![first];
        frames.extend(next.take(FRAMES - 1));
        self.check_signatures(&frames, key);
        let roots = candidate_roots(&frames.iter().map(|frame| &frame.lanes[..]).collect::<Vec<_>>());
        self.folded = frames.into_iter().cloned().zip(roots).collect();
    }

    fn check_signatures(&mut self, frames: &[&CheckpointFrame], key: &PublicKey) {
        if self.signed.len() > REMEMBERED {
            self.signed.clear();
        }
        let new: Vec<_> = frames.iter().map(|frame| &frame.receipt).filter(|it| self.find(it).is_err()).collect();
        let digests = hash_all(new.iter().map(|receipt| receipt.signing_bytes()));
        let signed: Vec<_> = digests.iter().zip(&new).map(|(digest, it)| (*digest, it.signature)).collect();
        for (receipt, valid) in new.into_iter().zip(key.verify_ahead(&signed)) {
            if let (Err(place), Some(valid)) = (self.find(receipt), valid) {
                self.signed.insert(place, (*receipt, valid));
            }
        }
    }

    /// The receipt's digest, if `key` is known to have signed it.
    pub(crate) fn signed_digest(&self, receipt: &CheckpointReceipt, key: &PublicKey) -> Option<Bytes32> {
        let (checked, valid) = self.signed.get(self.find(receipt).ok()?)?;
        (checked == receipt && valid.key == key.bytes()).then_some(valid.digest)
    }

    /// The one root that these proofs are known to fold to.
    pub(crate) fn root(&self, proofs: &[LaneProof]) -> Option<Bytes32> {
        self.folded.iter().find(|(frame, _)| *frame.lanes == *proofs)?.1
    }

    fn find(&self, receipt: &CheckpointReceipt) -> Result<usize, usize> {
        self.signed.binary_search_by(|(checked, _)| checked.signature.0.cmp(&receipt.signature.0))
    }
}
