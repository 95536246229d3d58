//! The snapshot and the batches of one lane, as a snapshot store returns them (§15, `spec/SNAPSHOTS.md`).
//!
//! Any member whose grant allows APPEND on a lane may sign its snapshot: that member can change the content anyway.

use remuda_wire::archive::{LaneBatch, SnapshotFile};
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::context::SigningContext;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::{RecordHeader, RecordKind, RecordOrigin};
use remuda_wire::scope::LaneScope;
use remuda_wire::snapshot::SnapshotScope;
use remuda_wire::verdict::{ProtocolViolation, Refusal, VerifyError};
use remuda_wire::{Bytes24, Bytes32, Signed};

use crate::authentic::KeySource;
use crate::fast::{FastState, FastSubscription, FastSubscriptionConfig, Verification, VerifiedBatch};
use crate::signature::verify_signature;
use crate::snapshot::SnapshotExpectation;

/// What a reader knows of a lane before it asks the store.
#[derive(Clone, Copy, Debug)]
pub struct ArchivedLane<'a> {
    /// The chain.
    pub context: &'a SigningContext,
    /// The stream.
    pub stream_id: &'a Bytes32,
    /// The lane.
    pub lane_id: &'a Bytes32,
    /// Whether the stream is encrypted.
    pub encrypted: bool,
    /// The key that signs erasure orders, if the reader has it.
    pub authority: Option<Bytes32>,
}

impl ArchivedLane<'_> {
    /// Checks that each batch has exactly the lane's records under a signed checkpoint, and passes it to `take`.
    /// It does not check that no batch was left out.
    ///
    /// # Errors
    /// Those of a subscription with scoped proofs, and `protocol/record-order` unless the batches ascend.
    pub fn verify_batches(
        &self,
        batches: &[LaneBatch],
        keys: &impl KeySource,
        mut take: impl FnMut(&VerifiedBatch<()>),
    ) -> Result<(), Refusal> {
        if !batches.is_sorted_by(|one, next| {
            StreamPoint::before_batch(&one.checkpoint.receipt) < StreamPoint::before_batch(&next.checkpoint.receipt)
        }) {
            return Err(ProtocolViolation::RecordOrder.into());
        }
        let config = FastSubscriptionConfig {
            context: self.context.clone(),
            stream_id: *self.stream_id,
            encrypted: self.encrypted,
            authority: self.authority,
            subscription_id: Bytes32::ZERO,
            verification: Verification::ScopedProofs(LaneScope::Exact(*self.lane_id)),
        };
        let mut verifier = FastSubscription::new(config, FastState::default());
        for batch in batches {
            verifier.forget();
            batch.records.iter().try_for_each(|record| verifier.handle_delivery(record, ()))?;
            take(&verifier.handle_scoped_checkpoint(&batch.checkpoint, keys)?);
        }
        Ok(())
    }

    /// The holder of the file's grant, if `admin` let it append to the lane and the grant had not expired before the checkpoint.
    pub fn publisher(&self, file: &SnapshotFile, admin: &SigningPublicKey) -> Option<SigningPublicKey> {
        let grant = &file.grant;
        let is_authorized = (&grant.context, &grant.stream_id) == (self.context, self.stream_id)
            && file.grant_covers(self.lane_id)
            && verify_signature(&admin.0, &grant.digest().0, &grant.signature).is_ok();
        is_authorized.then_some(grant.holder_signing_key)
    }

    /// Makes every check of §15. `publisher` is the result of [`Self::publisher`].
    ///
    /// # Errors
    /// Those of [`SnapshotExpectation::verify`].
    pub fn verify_snapshot(
        &self,
        file: &SnapshotFile,
        publisher: Option<SigningPublicKey>,
        keys: &dyn KeySource,
    ) -> Result<(), Refusal> {
        let expected = SnapshotExpectation {
            context: self.context,
            stream_id: self.stream_id,
            authorized_keys: publisher.as_slice(),
            scope: &SnapshotScope::Lane(*self.lane_id),
            cbfs_reference: &self.lane_id.0,
            encryption_generation: if self.encrypted { file.manifest.encryption_generation } else { 0 },
        };
        expected.verify_file(file, keys)
    }

    /// The header and the ciphertext of an encrypted snapshot.
    ///
    /// # Errors
    /// [`VerifyError::Aead`] if the content is shorter than a nonce.
    pub fn sealed_content<'f>(&self, file: &'f SnapshotFile) -> Result<(RecordHeader, &'f [u8]), VerifyError> {
        let (nonce, sealed) = file.content.split_first_chunk().ok_or(VerifyError::Aead)?;
        Ok((self.snapshot_header(&file.receipt, file.manifest.encryption_generation, Bytes24(*nonce)), sealed))
    }

    /// The associated data of a snapshot. Only client records are decrypted, so a snapshot cannot pass for a record.
    pub fn snapshot_header(&self, receipt: &CheckpointReceipt, generation: u64, nonce: Bytes24) -> RecordHeader {
        RecordHeader {
            stream_id: receipt.stream_id,
            lane_id: *self.lane_id,
            origin: RecordOrigin::ProviderEvent,
            kind: RecordKind::Application,
            client_message_id: receipt.digest(),
            created_at_ms: 0,
            visible_after_ms: 0,
            expires_at_ms: 0,
            encryption_generation: generation,
            nonce,
        }
    }
}
