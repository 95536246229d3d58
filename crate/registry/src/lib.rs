//! Stream Registry rules of CIP-39 (§4.2 to §6), shared by stream owners and the provider.

#![no_std]

extern crate alloc;

pub mod config;
pub mod instruction;
pub mod rent;

use remuda_wire::preimage::keccak256;
use remuda_wire::Bytes32;

/// The nonce of the lane with this name, or the id of the group. This convention is Remuda's, not CIP-39's.
pub fn name_digest(name: &str) -> Bytes32 {
    keccak256(&[b"remuda/name/v1", name.as_bytes()].concat())
}
