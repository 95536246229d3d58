//! Signing, and the random values that sessions need.

use ed25519_dalek::SigningKey;
use remuda_wire::{Bytes32, Signature, Signed};

/// The provider's key.
pub trait Signer: Send + Sync {
    /// The Ed25519 signature of a signing digest.
    fn sign_digest(&self, digest: &Bytes32) -> Signature;
}

impl Signer for SigningKey {
    fn sign_digest(&self, digest: &Bytes32) -> Signature {
        Signature(ed25519_dalek::Signer::sign(self, &digest.0).to_bytes())
    }
}

/// The signature over the object's signing digest (§14).
pub fn sign<T: Signed>(key: &dyn Signer, object: &T) -> Signature {
    key.sign_digest(&object.digest())
}

/// 32 unpredictable bytes.
///
/// # Errors
/// When the operating system has none.
pub fn random32() -> anyhow::Result<Bytes32> {
    let mut bytes = Bytes32::ZERO;
    getrandom::fill(&mut bytes.0).map_err(|error| anyhow::anyhow!("no randomness: {error}"))?;
    Ok(bytes)
}
