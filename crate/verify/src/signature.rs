//! Strict Ed25519 (§9.1): the one place where a signature is judged.
//!
//! Browsers disagree on Ed25519's edge cases, so verification is never left to the platform.

mod recent;
mod table;

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use ed25519_dalek::VerifyingKey;
pub use remuda_curve::TableSize;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Signature, Signed};

pub(crate) use self::recent::RecentKeys;
use self::table::Tables;

/// A public key that is a canonical point, parsed once for all the signatures of its owner.
///
/// `ed25519-dalek`'s `verify_strict` judges its first signatures, and confirms every rejection. Later valid signatures are
/// accepted faster with a table of 60 KiB, and then with one of 480 KiB, which the key's clones share.
#[derive(Clone)]
pub struct PublicKey(Arc<Parsed>);

struct Parsed {
    key: VerifyingKey,
    tables: Tables,
    /// A pointer, so that a module whose keys have no table does not link the table's code.
    fast_path: Option<FastPath>,
}

type FastPath = fn(&PublicKey, &[(&[u8], &Signature)]) -> Vec<bool>;

/// A signature that [`PublicKey::verify_ahead`] found valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ValidSignature {
    pub(crate) digest: Bytes32,
    pub(crate) signature: Signature,
    pub(crate) key: Bytes32,
}

impl PublicKey {
    /// Parses 32 bytes. `None` when they are no point, or not the canonical bytes of one: such a key verifies nothing.
    pub fn parse(bytes: &Bytes32) -> Option<Self> {
        Self::with_fast_path(bytes, Some(Self::accepts))
    }

    /// As [`Self::parse`], for a key with few signatures. [`Self::verify`] then always asks the library.
    pub fn parse_without_table(bytes: &Bytes32) -> Option<Self> {
        Self::with_fast_path(bytes, None)
    }

    fn with_fast_path(bytes: &Bytes32, fast_path: Option<FastPath>) -> Option<Self> {
        let key = VerifyingKey::from_bytes(&bytes.0).ok()?;
        // Decompression reduces an over-long coordinate silently; admitting it would give one key several names.
        let canonical = key.to_edwards().compress().to_bytes() == bytes.0;
        canonical.then(|| Self(Arc::new(Parsed { key, tables: Tables::new(), fast_path })))
    }

    /// Parses a tagged key.
    pub fn from_signing_key(key: &SigningPublicKey) -> Option<Self> {
        Self::parse(&key.0)
    }

    /// Its bytes.
    pub fn bytes(&self) -> Bytes32 {
        Bytes32(self.0.key.to_bytes())
    }

    /// Computes a table now. Verdicts are the same before and after.
    pub fn prepare(&self, size: TableSize) {
        self.0.tables.prepare(&self.0.key, size);
    }

    /// How many signatures it has judged, its clones included: for tests that none is judged twice.
    pub fn judged(&self) -> u32 {
        self.0.tables.signatures()
    }

    /// Judges a signature over `message` itself.
    ///
    /// # Errors
    /// [`VerifyError::Signature`], for whatever reason: `ed25519-dalek`'s `verify_strict` says no.
    pub fn verify(&self, message: &[u8], signature: &Signature) -> Result<(), VerifyError> {
        if self.0.fast_path.is_some_and(|accepts| accepts(self, &[(message, signature)]) == [true]) {
            return Ok(());
        }
        self.ask_library(message, signature)
    }

    /// As [`Self::verify`] for each, at about two thirds of the cost.
    fn verify_all(&self, signed: &[(&[u8], &Signature)]) -> Vec<bool> {
        let mut verdicts = self.accepts(signed);
        for (is_valid, (message, signature)) in verdicts.iter_mut().zip(signed) {
            *is_valid = *is_valid || self.ask_library(message, signature).is_ok();
        }
        verdicts
    }

    fn ask_library(&self, message: &[u8], signature: &Signature) -> Result<(), VerifyError> {
        let signature = ed25519_dalek::Signature::from_bytes(&signature.0);
        self.0.key.verify_strict(message, &signature).map_err(|_| VerifyError::Signature)
    }

    /// Checks many signatures over digests at about two thirds of the cost of checking each. A [`crate::authentic::KeySource`]
    /// can offer the valid ones. `None` is no verdict: the signature still needs [`Self::verify`].
    pub fn verify_ahead(&self, signed: &[(Bytes32, Signature)]) -> Vec<Option<ValidSignature>> {
        let messages: Vec<_> = signed.iter().map(|(digest, signature)| (&digest.0[..], signature)).collect();
        let valid = signed.iter().map(|&(digest, signature)| ValidSignature { digest, signature, key: self.bytes() });
        self.accepts(&messages).into_iter().zip(valid).map(|(is_valid, valid)| is_valid.then_some(valid)).collect()
    }

    /// Without a table it accepts nothing.
    fn accepts(&self, signed: &[(&[u8], &Signature)]) -> Vec<bool> {
        self.0.tables.accepts(&self.0.key, signed)
    }

    /// Judges a signed object over its already computed digest.
    ///
    /// # Errors
    /// [`VerifyError::Signature`].
    pub fn verify_digest(&self, object: &dyn Signed, digest: &Bytes32) -> Result<(), VerifyError> {
        self.verify(&digest.0, object.signature())
    }
}

impl PartialEq for PublicKey {
    fn eq(&self, other: &Self) -> bool {
        self.0.key == other.0.key
    }
}

impl Eq for PublicKey {}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PublicKey").field(&self.bytes()).finish()
    }
}

/// Judges a signature under a key that may be no point at all.
///
/// # Errors
/// [`VerifyError::Signature`].
///
/// # Examples
/// ```
/// use ed25519_dalek::{Signer, SigningKey};
/// use remuda_verify::signature::verify_signature;
/// use remuda_wire::{Bytes32, Signature};
///
/// let signer = SigningKey::from_bytes(&[7; 32]);
/// let key = Bytes32(signer.verifying_key().to_bytes());
/// let signature = Signature(signer.sign(b"hello").to_bytes());
/// assert!(verify_signature(&key, b"hello", &signature).is_ok());
/// assert!(verify_signature(&key, b"hullo", &signature).is_err());
/// ```
pub fn verify_signature(public_key: &Bytes32, message: &[u8], signature: &Signature) -> Result<(), VerifyError> {
    PublicKey::parse_without_table(public_key).ok_or(VerifyError::Signature)?.verify(message, signature)
}
