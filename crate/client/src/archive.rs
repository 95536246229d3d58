//! Writing snapshots of single lanes, and verifying what a snapshot store returns (§15).

use alloc::rc::Rc;
use alloc::vec::Vec;

use remuda_verify::archive::ArchivedLane;
use remuda_verify::authentic::{Authority, KeySource, Verified};
use remuda_verify::checkpoint_batch::CheckpointBatch;
use remuda_verify::coverage::{outline_spans, Link, Point, Span};
use remuda_verify::fast::FastState;
use remuda_verify::payload::{open_payload, seal_payload};
use remuda_verify::signature::PublicKey;
use remuda_wire::archive::{LaneBatch, SnapshotFile};
use remuda_wire::audit::{AuditItem, AuditSnapshot, HeldObject};
use remuda_wire::chain::BrokerState;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::context::FinalizedView;
use remuda_wire::grant::StreamGrant;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::outline::OutlineRun;
use remuda_wire::preimage::keccak256;
use remuda_wire::range::{RangeEntry, StreamPoint};
use remuda_wire::scope::LaneScope;
use remuda_wire::snapshot::{SnapshotCoverage, SnapshotManifest, SnapshotScope};
use remuda_wire::verdict::{AdmissionRefused, Refusal};
use remuda_wire::{object, Bytes, Bytes24, Bytes32, Signature, Signed, VersionOne};

use crate::keyring::no_key;
use crate::recorder::Recorder;
use crate::trail::{Frame, Trail, MAX_FILE_BYTES};
use crate::{Failure, Finding, Keyring, SnapshotPart, Subscription, SubscriptionSpec};

object! {
    /// The client's grant and the stream's keys, from verified chain reads.
    pub struct Archive {
        grant: StreamGrant,
        provider_key: SigningPublicKey,
        /// `None` if the owner does not vouch for the key that the provider names.
        admin_key: Option<SigningPublicKey>,
        /// The admin key at the view that was asked for, once that view has been read.
        earlier_admin_key: Option<SigningPublicKey>,
        /// The key that signs erasure orders.
        authority: Option<Bytes32>,
        encrypted: bool,
        generation: u64,
        retention_ms: u64,
        /// By the owner's last answer, no record can have expired yet.
        keeps_all: bool,
        /// The latest chain read, for the head of an audit file.
        read: Option<BrokerState>,
    }
}

/// Version 1 never changes a stream's provider key (`RESOLUTIONS.md` §9), so one key serves every view.
#[derive(Clone)]
pub(crate) struct ProviderKey(Option<PublicKey>, CheckpointBatch);

impl ProviderKey {
    /// Checks the first of these entries together with the next ones, if it is a checkpoint.
    pub(crate) fn verify_ahead(&mut self, entries: &[RangeEntry]) {
        let (Some(key), Some(RangeEntry::Checkpoint(_))) = (&self.0, entries.first()) else { return };
        let mut frames = entries.iter().filter_map(|entry| match entry {
            RangeEntry::Checkpoint(frame) => Some(frame),
            _ => None,
        });
        self.1.check(&mut frames, key);
    }
}

impl KeySource for ProviderKey {
    fn key_at(&self, _: &FinalizedView) -> Option<&PublicKey> {
        self.0.as_ref()
    }

    fn checkpoint_batch(&self) -> Option<&CheckpointBatch> {
        Some(&self.1)
    }
}

impl Archive {
    pub(crate) fn keys(&self) -> ProviderKey {
        ProviderKey(PublicKey::from_signing_key(&self.provider_key), CheckpointBatch::EMPTY)
    }

    fn lane<'a>(&'a self, lane_id: &'a Bytes32) -> ArchivedLane<'a> {
        let StreamGrant { context, stream_id, .. } = &self.grant;
        ArchivedLane { context, stream_id, lane_id, encrypted: self.encrypted, authority: self.authority }
    }

    /// Checks that the provider signed `object` for this stream.
    ///
    /// # Errors
    /// Those of [`Authority::authenticate`].
    pub fn authenticate(&self, object: HeldObject) -> Result<Verified<HeldObject>, Refusal> {
        let StreamGrant { context, stream_id, .. } = &self.grant;
        Ok(Authority { context, stream_id, keys: &self.keys() }.authenticate_held(object)?)
    }

    /// Makes a failure whose evidence is one item.
    pub fn prove(&self, refusal: Refusal, item: &AuditItem) -> Finding {
        let mut recorder = self.recorder();
        recorder.item(item);
        let recording = recorder.finish(&self.grant.context, self.grant.stream_id);
        Finding { failure: refusal.into(), evidence: recording.is_complete.then_some(recording.file) }
    }

    /// Makes the failure of a page that [`Self::verify_batches`] has refused. Its evidence is the first batch that fails alone.
    pub fn prove_batches(&self, refusal: Refusal, lane: Bytes32, batches: &[LaneBatch]) -> Finding {
        let failed = batches.iter().find(|batch| self.verify_batches(lane, core::slice::from_ref(batch)).is_err());
        let (Some(batch), Ok(spec)) = (failed, SubscriptionSpec::scoped(LaneScope::Exact(lane))) else {
            return refusal.into();
        };
        let mut trail = Trail::default();
        batch.records.iter().for_each(|record| trail.push(Frame::Delivery(Rc::new(record.clone()))));
        trail.push(Frame::Checkpoint(batch.checkpoint.clone()));
        let request = Subscription::new(spec, crate::earlier::NOWHERE).request(self.grant.stream_id, Bytes32::ZERO);
        trail.prove(refusal.into(), &self.grant.context, request, &|_| self.read.clone())
    }

    /// The bytes of an audit file of this stream before its count of items.
    pub fn audit_head(&self) -> Vec<u8> {
        let mut file = self.recorder().finish(&self.grant.context, self.grant.stream_id).file;
        file.truncate(file.len().saturating_sub(4));
        file
    }

    fn recorder(&self) -> Recorder {
        let mut recorder = Recorder::new(MAX_FILE_BYTES);
        self.read.iter().for_each(|read| recorder.chain_read(read.clone()));
        recorder
    }

    /// Checks that each batch has exactly the lane's records under a signed checkpoint.
    /// Only the links that it returns can show that no batch was left out.
    ///
    /// # Errors
    /// Those of a subscription with scoped proofs, and `protocol/record-order` unless the batches ascend.
    pub fn verify_batches(&self, lane: Bytes32, batches: &[LaneBatch]) -> Result<Vec<Link>, Refusal> {
        let mut links = Vec::new();
        self.lane(&lane).verify_batches(batches, &self.keys(), |batch| {
            links.push(Link::new(batch, &FastState::default(), None));
        })?;
        Ok(links)
    }

    /// Checks the runs of an outline, and returns their spans for some lanes.
    ///
    /// # Errors
    /// Those of [`outline_spans`].
    pub fn verify_outline(
        &self,
        runs: &[OutlineRun],
        lanes: &[Bytes32],
        after: Point,
        points: &[StreamPoint],
    ) -> Result<Vec<Span>, Refusal> {
        let StreamGrant { context, stream_id, .. } = &self.grant;
        Ok(outline_spans(&Authority { context, stream_id, keys: &self.keys() }, runs, lanes, after, points)?)
    }

    /// An unsigned manifest that binds `part` to a checkpoint.
    pub fn manifest(receipt: &CheckpointReceipt, part: &SnapshotPart<'_>) -> SnapshotManifest {
        SnapshotManifest {
            context: receipt.context.clone(),
            stream_id: receipt.stream_id,
            scope: part.lane_id.map_or(SnapshotScope::Stream, SnapshotScope::Lane),
            snapshot_hash: keccak256(part.bytes),
            cbfs_reference: part.cbfs_reference.clone(),
            covered_through: SnapshotCoverage::CheckpointReceiptDigest(receipt.digest()),
            encryption_generation: part.encryption_generation,
            provider_anchor: receipt.digest(),
            application_signature: Signature::ZERO,
        }
    }

    /// An unsigned snapshot, encrypted under the active data key if the stream is encrypted. `nonce` must be random.
    ///
    /// # Errors
    /// `encryption/no-key`, `encryption/generation-conflict`; `admission/batch-too-large` above 64 MiB.
    pub fn seal(
        &self,
        lane: Bytes32,
        receipt: CheckpointReceipt,
        mut content: Vec<u8>,
        keyring: Option<&Keyring>,
        nonce: Bytes24,
    ) -> Result<SnapshotFile, Failure> {
        if self.encrypted {
            let key = keyring.ok_or_else(no_key)?.sealing_key(self.generation)?;
            let header = self.lane(&lane).snapshot_header(&receipt, self.generation, nonce);
            let sealed = seal_payload(key, &header, &content);
            content = [&nonce.0[..], &sealed.map_err(Refusal::from)?].concat();
        }
        let too_large = |_| Refusal::from(AdmissionRefused::BatchTooLarge);
        let part = SnapshotPart {
            lane_id: Some(lane),
            bytes: &content,
            cbfs_reference: Bytes::new(lane.0.to_vec()).map_err(too_large)?,
            encryption_generation: self.generation,
        };
        let manifest = Self::manifest(&receipt, &part);
        let content = Bytes::new(content).map_err(too_large)?;
        Ok(SnapshotFile { version: VersionOne, receipt, grant: self.grant.clone(), content, manifest })
    }

    /// Whether the file's grant let its holder append to the lane, and had not expired before the checkpoint.
    pub fn authorizes(&self, lane: &Bytes32, file: &SnapshotFile) -> bool {
        self.publisher(lane, file).is_some()
    }

    fn publisher(&self, lane: &Bytes32, file: &SnapshotFile) -> Option<SigningPublicKey> {
        let mut admins = [self.admin_key, self.earlier_admin_key].into_iter().flatten();
        admins.find_map(|admin| self.lane(lane).publisher(file, &admin))
    }

    /// Makes every check of §15, then returns the decrypted content.
    ///
    /// # Errors
    /// Those of [`ArchivedLane::verify_snapshot`]; `encryption/no-key`; `verify/aead`.
    pub fn open(&self, lane: Bytes32, file: SnapshotFile, keyring: Option<&Keyring>) -> Result<Vec<u8>, Finding> {
        let (authorized, generation) = (self.publisher(&lane, &file), file.manifest.encryption_generation);
        if let Err(refusal) = self.lane(&lane).verify_snapshot(&file, authorized, &self.keys()) {
            let receipt = HeldObject::CheckpointReceipt(file.receipt);
            // An audit cannot tell who may sign a snapshot.
            let (Some(application_key), Ok(bytes)) = (authorized, Bytes::new(file.content.into_vec())) else {
                return Err(refusal.into());
            };
            let snapshot = AuditSnapshot { manifest: file.manifest, receipt, bytes, application_key };
            return Err(self.prove(refusal, &AuditItem::Snapshot(snapshot)));
        }
        if !self.encrypted {
            return Ok(file.content.into_vec());
        }
        let key = keyring.and_then(|keyring| keyring.key(generation)).ok_or_else(no_key)?;
        let (header, sealed) = self.lane(&lane).sealed_content(&file).map_err(Refusal::from)?;
        Ok(open_payload(key, &header, sealed).map_err(Refusal::from)?)
    }
}
