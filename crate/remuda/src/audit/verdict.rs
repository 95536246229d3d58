//! The results of a [`super::Verifier`].

use std::collections::BTreeMap;
use std::fmt;

use remuda_wire::audit::HeldObject;
use remuda_wire::checkpoint::LanePayload;
use remuda_wire::record::RecordId;
use remuda_wire::snapshot::SnapshotManifest;
use remuda_wire::verdict::ProtocolViolation;
use remuda_wire::{Bytes32, Refusal};

use crate::Failure;

/// The provider signed this object for the verifier's stream.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct VerifiedReceipt {
    /// The signed digest, by which other objects name this one.
    pub digest: Bytes32,
    /// The signed fields.
    pub object: HeldObject,
    /// The limits of this check.
    pub unproven: Vec<Unproven>,
}

impl VerifiedReceipt {
    /// Whether this is the record's append receipt, or the checkpoint of its batch.
    pub fn covers(&self, record: RecordId) -> bool {
        covers(&self.object, record)
    }
}

pub(super) fn covers(object: &HeldObject, record: RecordId) -> bool {
    match (object, record) {
        (HeldObject::AppendReceipt(receipt), _) => receipt.record_id == record,
        (HeldObject::CheckpointReceipt(batch), RecordId::Fast(id)) => {
            id.broker_epoch == batch.broker_epoch && (batch.first_sequence..=batch.last_sequence).contains(&id.sequence)
        }
        _ => false,
    }
}

/// A signed checkpoint commits to these lanes' records in its batch.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct VerifiedLaneProof {
    /// The checkpoint of the batch.
    pub checkpoint: VerifiedReceipt,
    /// The count, range and root of each lane's records. `None` proves that the batch has no record of the lane.
    pub lanes: BTreeMap<Bytes32, Option<LanePayload>>,
    /// The limits of this check.
    pub unproven: Vec<Unproven>,
}

impl VerifiedLaneProof {
    /// How many records of the lane the batch has.
    ///
    /// # Errors
    /// `protocol/coverage-missing` if the proof is about other lanes.
    pub fn count(&self, lane: Bytes32) -> Result<u32, Failure> {
        let missing = Refusal::from(ProtocolViolation::CoverageMissing);
        Ok(self.lanes.get(&lane).ok_or(missing)?.map_or(0, |records| records.lane_record_count))
    }
}

/// A manifest ends at a receipt that the provider signed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct VerifiedAnchor {
    /// The receipt at which the snapshot ends.
    pub receipt: VerifiedReceipt,
    /// With [`Unproven::Signer`], anybody could have written the manifest for this receipt.
    pub manifest: SnapshotManifest,
    /// The limits of this check.
    pub unproven: Vec<Unproven>,
}

/// A fact that a check did not prove. It displays as a phrase for people.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unproven {
    /// That the provider signed no conflicting object. Compare objects with other readers for that.
    NoFork,
    /// That the object is of the intended chain. [`super::Verifier::on_chain`] checks that.
    Chain,
    /// That the records which you hold are the signed ones. A subscription checks that.
    Records,
    /// That the provider put each record in the lane that its writer named.
    Partition,
    /// Who signed the manifest. [`super::Verifier::snapshot`] checks that.
    Signer,
    /// That the snapshot's bytes have the manifest's hash. [`super::Verifier::snapshot`] checks that.
    ContentHash,
    /// That the snapshot is the result of its records. Every reader trusts the signer for that.
    Content,
}

impl fmt::Display for Unproven {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoFork => "that the provider signed no conflicting object",
            Self::Chain => "that the object is of the intended chain",
            Self::Records => "that the records you hold are the signed ones",
            Self::Partition => "that the provider put each record in its own lane",
            Self::Signer => "who signed the manifest",
            Self::ContentHash => "that the snapshot has the manifest's hash",
            Self::Content => "that the snapshot is the result of its records",
        })
    }
}
