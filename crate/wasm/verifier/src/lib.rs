//! The verifier's exports: bytes in, verdicts out. What they mean is in `remuda-verify`.
//!
//! Everything crosses as bytes, numbers and strings, so that the module needs nothing of its host but the optional SIMD kernels:
//! no object is built
//! in JavaScript and nothing is thrown.
//!
//! Only the release build omits the standard library. The development build shares its dependencies with the other modules.

#![cfg_attr(all(target_arch = "wasm32", not(debug_assertions)), no_std)]
extern crate alloc;

pub mod audit;
pub mod describe;
pub mod object;
pub mod result;

use alloc::borrow::ToOwned;
use alloc::string::String;

use remuda_verify::authentic::{Authority, KeySource, OneKey};
use remuda_verify::evidence;
use remuda_verify::signature::{self, PublicKey};
pub use remuda_wasm_simd_link::use_kernels;
use remuda_wire::audit::HeldObject;
use remuda_wire::context::SigningContext;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::{Bytes32, Canonical, DecodeError, Refusal, Signature};
use wasm_bindgen::prelude::wasm_bindgen;

#[cfg(all(target_arch = "wasm32", not(debug_assertions)))]
mod host {
    //! What the standard library would bring: an allocator, and what is left to do after a panic.

    #[global_allocator]
    static ALLOCATOR: rlsf::SmallGlobalTlsf = rlsf::SmallGlobalTlsf::new();

    #[panic_handler]
    fn trap(_: &core::panic::PanicInfo<'_>) -> ! {
        core::arch::wasm32::unreachable()
    }
}

/// Judges two provider objects, each in the canonical bytes of `HeldObjectV1`, under one key: `evidence/…` where they
/// contradict each other, another code where one of them is no object of that key, context and stream, and `undefined`
/// where both are and get along.
#[wasm_bindgen(js_name = checkEvidence)]
pub fn check_evidence(context: &[u8], stream_id: &[u8], provider_key: &[u8], a: &[u8], b: &[u8]) -> Option<String> {
    let found = contradiction(context, stream_id, provider_key, [a, b]);
    found.err().map(|refusal| refusal.code().to_owned())
}

fn contradiction(context: &[u8], stream_id: &[u8], provider_key: &[u8], pair: [&[u8]; 2]) -> Result<(), Refusal> {
    let context = SigningContext::from_bytes(context)?;
    let stream_id = Bytes32::from_bytes(stream_id)?;
    let keys = OneKey(PublicKey::from_signing_key(&SigningPublicKey::from_bytes(provider_key)?));
    let [a, b] = pair.map(HeldObject::from_bytes);
    let (a, b) = (a?, b?);
    let authority = Authority::<dyn KeySource> { context: &context, stream_id: &stream_id, keys: &keys };
    let (a, b) = (authority.authenticate_held(a)?, authority.authenticate_held(b)?);
    evidence::contradiction(&a, &b).map_or(Ok(()), |contradiction| Err(contradiction.into()))
}

/// Strict Ed25519 over the message itself. False also where a key is not 32 bytes, or a signature not 64.
#[wasm_bindgen(js_name = verifySignature)]
pub fn verify_signature(public_key: &[u8], message: &[u8], signature: &[u8]) -> bool {
    let decoded = || Ok::<_, DecodeError>((Bytes32::from_bytes(public_key)?, Signature::from_bytes(signature)?));
    decoded().is_ok_and(|(key, signature)| signature::verify_signature(&key, message, &signature).is_ok())
}
