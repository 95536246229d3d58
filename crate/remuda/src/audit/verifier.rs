//! Checks single objects against a pinned key. The rules are those of [`Bundle`], which the package calls too.

use remuda_verify::authentic::{Authority, OneKey};
use remuda_verify::bundle::Bundle;
use remuda_verify::signature::PublicKey;
use remuda_wire::context::SigningContext;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::preimage::keccak256;
use remuda_wire::signed::digest;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical, Refusal};

use super::{Unproven, VerifiedAnchor, VerifiedLaneProof, VerifiedReceipt};
use crate::Failure;

/// Checks what one provider has signed for one stream. It needs no network, storage or browser.
///
/// A forged object fails with a `verify/…` code. An object of another stream or chain fails with
/// `verify/stream-mismatch` or `verify/context-mismatch`. Bytes of another kind fail with `misuse/argument`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verifier {
    pub(super) provider_key: Bytes32,
    pub(super) stream_id: Bytes32,
    pub(super) context: Option<SigningContext>,
}

impl Verifier {
    /// Trusts this provider key for this stream. Both are 64 hexadecimal digits.
    ///
    /// # Errors
    /// `misuse/argument`.
    pub fn pinned(provider_key: &str, stream_id: &str) -> Result<Self, Failure> {
        let provider_key = from_hex(provider_key, "The provider key must be 64 hexadecimal digits.")?;
        let stream_id = from_hex(stream_id, "The stream id must be 64 hexadecimal digits.")?;
        Ok(Self { provider_key, stream_id, context: None })
    }

    /// Also pins the chain. `context` is its number and instance, as 82 hexadecimal digits.
    ///
    /// # Errors
    /// `misuse/argument`.
    pub fn on_chain(self, context: &str) -> Result<Self, Failure> {
        let context = from_hex(context, "The chain context must be 82 hexadecimal digits that start with 01.")?;
        Ok(Self { context: Some(context), ..self })
    }

    /// The trusted key. It displays as [`Self::pinned`] takes it.
    pub const fn provider_key(&self) -> Bytes32 {
        self.provider_key
    }

    /// The stream. It displays as [`Self::pinned`] takes it.
    pub const fn stream_id(&self) -> Bytes32 {
        self.stream_id
    }

    /// Checks an append receipt, a checkpoint or another object that a provider signs.
    ///
    /// # Errors
    /// See [`Verifier`].
    pub fn receipt(&self, receipt: impl AsRef<[u8]>) -> Result<VerifiedReceipt, Failure> {
        let bundle = Bundle::decode(receipt.as_ref());
        let bundle = bundle.ok_or_else(|| Failure::argument("Pass the bytes of one whole receipt."))?;
        Ok(self.verify(&bundle, None)?)
    }

    /// Checks a checkpoint with the proofs of one or more lanes.
    ///
    /// # Errors
    /// See [`Verifier`].
    pub fn lane_proof(&self, frame: impl AsRef<[u8]>) -> Result<VerifiedLaneProof, Failure> {
        let bundle = Bundle::decode(frame.as_ref()).filter(|bundle| !bundle.proofs.is_empty());
        let bundle = bundle.ok_or_else(|| Failure::argument("Pass the bytes of a checkpoint with its lane proofs."))?;
        Ok(VerifiedLaneProof {
            checkpoint: self.verify(&bundle, None)?,
            lanes: bundle.proofs.iter().map(|proof| (proof.lane_id, proof.payload)).collect(),
            unproven: self.unproven(&[Unproven::Records, Unproven::Partition]),
        })
    }

    /// Checks that a snapshot's manifest ends at this receipt, and that the provider signed the receipt.
    ///
    /// # Errors
    /// See [`Verifier`].
    pub fn anchor(&self, manifest: impl AsRef<[u8]>, receipt: impl AsRef<[u8]>) -> Result<VerifiedAnchor, Failure> {
        self.check_anchor(manifest.as_ref(), receipt.as_ref(), None)
    }

    /// As [`Self::anchor`]. It also checks that `signer` signed the manifest, and that `content` has its hash.
    ///
    /// # Errors
    /// See [`Verifier`].
    pub fn snapshot(
        &self,
        manifest: impl AsRef<[u8]>,
        receipt: impl AsRef<[u8]>,
        content: &[u8],
        signer: Bytes32,
    ) -> Result<VerifiedAnchor, Failure> {
        self.check_anchor(manifest.as_ref(), receipt.as_ref(), Some((keccak256(content), signer)))
    }

    fn check_anchor(
        &self,
        manifest: &[u8],
        receipt: &[u8],
        hash_and_signer: Option<(Bytes32, Bytes32)>,
    ) -> Result<VerifiedAnchor, Failure> {
        let invalid = || Failure::argument("Pass the bytes of a snapshot's manifest, and those of its receipt.");
        let mut bundle = Bundle::decode(&[manifest, receipt].concat()).ok_or_else(invalid)?;
        let manifest = bundle.manifest.clone().ok_or_else(invalid)?;
        let (hash, signer) = hash_and_signer.unzip();
        bundle.snapshot_hash = hash.or(bundle.snapshot_hash);
        let limits: &[Unproven] = match signer {
            Some(_) => &[Unproven::Content],
            None => &[Unproven::Signer, Unproven::ContentHash, Unproven::Content],
        };
        Ok(VerifiedAnchor { receipt: self.verify(&bundle, signer)?, manifest, unproven: self.unproven(limits) })
    }

    /// A bundle is verified for the chain and stream that it names, so those are compared with the pins first.
    fn verify(&self, bundle: &Bundle, signer: Option<Bytes32>) -> Result<VerifiedReceipt, Refusal> {
        let signed = bundle.receipt.signed();
        match &bundle.manifest {
            Some(manifest) if self.context.is_some_and(|context| context != manifest.context) => {
                return Err(VerifyError::ContextMismatch.into());
            }
            Some(manifest) if manifest.stream_id != self.stream_id => return Err(VerifyError::StreamMismatch.into()),
            // The anchor's check binds the receipt to the manifest's chain and stream.
            Some(_) => {}
            None => {
                let context = self.context.as_ref().unwrap_or(signed.context());
                let keys = OneKey(PublicKey::from_signing_key(&SigningPublicKey(self.provider_key)));
                Authority { context, stream_id: &self.stream_id, keys: &keys }.authenticate_held(bundle.receipt)?;
            }
        }
        bundle.verify(self.provider_key, signer)?;
        Ok(VerifiedReceipt {
            digest: digest(signed),
            object: bundle.receipt,
            unproven: self.unproven(&[Unproven::Records]),
        })
    }

    fn unproven(&self, own: &[Unproven]) -> Vec<Unproven> {
        let chain = self.context.is_none().then_some(Unproven::Chain);
        own.iter().copied().chain(chain).chain([Unproven::NoFork]).collect()
    }
}

fn from_hex<T: Canonical>(text: &str, advice: &str) -> Result<T, Failure> {
    let bytes = hex::decode(text.trim()).map_err(|_| Failure::argument(advice))?;
    T::from_bytes(&bytes).map_err(|_| Failure::argument(advice))
}
