//! Checks one receipt, lane proof or snapshot anchor, in whichever framing it was copied.

use alloc::vec::Vec;

use remuda_wire::audit::{AuditItem, HeldObject};
use remuda_wire::checkpoint::{CheckpointFrame, LaneProof};
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::key::SigningPublicKey;
use remuda_wire::preimage::keccak256;
use remuda_wire::response::ResponseBody;
use remuda_wire::snapshot::SnapshotManifest;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical, Reader, Refusal, Signed};

use crate::authentic::{Authority, KeySource, OneKey};
use crate::fast::verify_lane_proofs;
use crate::signature::{verify_signature, PublicKey};
use crate::snapshot::verify_anchor;

/// The tags of `HeldObjectV1`.
const HELD_TAGS: core::ops::RangeInclusive<u8> = 1..=8;

/// A signed object and the claims that rest on it. Decoding checks no signature.
#[derive(Debug)]
pub struct Bundle {
    /// What the provider signed.
    pub receipt: HeldObject,
    /// The lane proofs of a checkpoint.
    pub proofs: Vec<LaneProof>,
    /// The manifest that the receipt anchors.
    pub manifest: Option<SnapshotManifest>,
    /// The hash of the snapshot's bytes, if they are known.
    pub snapshot_hash: Option<Bytes32>,
}

impl Bundle {
    const fn of(receipt: HeldObject) -> Self {
        Self { receipt, proofs: Vec::new(), manifest: None, snapshot_hash: None }
    }

    /// `None` unless the bytes are one whole object.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        Self::receipt(bytes)
            .or_else(|| Self::frame(bytes))
            .or_else(|| CheckpointFrame::from_bytes(bytes).ok().map(Self::checkpoint))
            .or_else(|| Self::manifest(bytes))
            .or_else(|| Self::item(bytes))
    }

    /// A receipt with or without its tag.
    fn receipt(bytes: &[u8]) -> Option<Self> {
        let tagged = |tag| Self::held(&[&[tag], bytes].concat());
        Self::held(bytes).or_else(|| HELD_TAGS.into_iter().find_map(tagged))
    }

    /// A tagged receipt. Lane proofs may follow a checkpoint.
    fn held(bytes: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let mut bundle = Self::of(HeldObject::read(&mut reader));
        while matches!(bundle.receipt, HeldObject::CheckpointReceipt(_))
            && reader.result().is_ok()
            && reader.remaining() > 0
        {
            bundle.proofs.push(LaneProof::read(&mut reader));
        }
        reader.finish().ok().map(|()| bundle)
    }

    fn checkpoint(frame: CheckpointFrame) -> Self {
        Self { proofs: frame.lanes.into_vec(), ..Self::of(frame.receipt.into()) }
    }

    fn frame(bytes: &[u8]) -> Option<Self> {
        Some(Self::of(match ServerFrame::from_bytes(bytes).ok()?.0 {
            ServerMessage::Checkpoint(frame) => return Some(Self::checkpoint(frame)),
            ServerMessage::Delivery(delivery) => delivery.append_receipt?.into(),
            ServerMessage::BrokerEpochTransition(transition) => transition.into(),
            ServerMessage::DeliveryState(update) => update.receipt.into(),
            ServerMessage::GroupState(update) => update.receipt.into(),
            ServerMessage::Response(response) => match response.body {
                ResponseBody::Append(result) => result.append_receipt?.into(),
                _ => return None,
            },
            _ => return None,
        }))
    }

    /// A manifest followed by its receipt.
    fn manifest(bytes: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let manifest = Some(SnapshotManifest::read(&mut reader));
        reader.result().ok()?;
        Some(Self { manifest, ..Self::receipt(reader.take(reader.remaining()))? })
    }

    /// An item of an audit file. Its application key is only the file's claim, and is not used.
    fn item(bytes: &[u8]) -> Option<Self> {
        match AuditItem::from_bytes(bytes).ok()? {
            AuditItem::Held(receipt) => Some(Self::of(receipt)),
            AuditItem::ServerFrame(frame) => Self::frame(&frame),
            AuditItem::Snapshot(it) => Some(Self {
                snapshot_hash: Some(keccak256(&it.bytes)),
                manifest: Some(it.manifest),
                ..Self::of(it.receipt)
            }),
            AuditItem::Subscription(_) | AuditItem::Claim(_) | AuditItem::Page(_) => None,
        }
    }

    /// Verifies it for the chain and stream that it names. Without `application_key`, a manifest's signer is not checked.
    ///
    /// # Errors
    /// [`VerifyError::Signature`], and those of [`verify_anchor`] and [`verify_lane_proofs`].
    pub fn verify(&self, provider_key: Bytes32, application_key: Option<Bytes32>) -> Result<(), Refusal> {
        let keys = OneKey(PublicKey::from_signing_key(&SigningPublicKey(provider_key)));
        if let Some(manifest) = &self.manifest {
            if let Some(key) = application_key {
                verify_signature(&key, &manifest.digest().0, &manifest.application_signature)?;
            }
            if self.snapshot_hash.is_some_and(|hash| hash != manifest.snapshot_hash) {
                return Err(VerifyError::SnapshotHash.into());
            }
            verify_anchor(manifest, &self.receipt, &keys)?;
        }
        let signed = self.receipt.signed();
        let authority =
            Authority::<dyn KeySource> { context: signed.context(), stream_id: signed.stream_id(), keys: &keys };
        match self.receipt {
            HeldObject::CheckpointReceipt(receipt) if !self.proofs.is_empty() => {
                verify_lane_proofs(&authority.authenticate(receipt)?, &self.proofs)?;
            }
            receipt => {
                authority.authenticate_held(receipt)?;
            }
        }
        Ok(())
    }
}
