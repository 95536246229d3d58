//! One signature for several pipelined appends (`spec/PIPELINING.md`). A session with joined frames offers it.

use alloc::vec::Vec;

use crate::preimage::keccak256;
use crate::Bytes32;

/// The most appends that share a signature.
pub const MAX_APPENDS: usize = 32;
/// The most bytes of the payloads before the last one. The provider holds those appends until the signature arrives.
pub const MAX_WAITING_BYTES: usize = 16 * 1024;

/// The digest that the last append's signature is of. It takes the signing digests of all proofs, in their order.
pub fn digest(proofs: impl Iterator<Item = Bytes32>) -> Bytes32 {
    let mut preimage = Vec::from(*b"remuda/shared-proof/v1");
    for proof in proofs {
        preimage.extend_from_slice(&proof.0);
    }
    keccak256(&preimage)
}
