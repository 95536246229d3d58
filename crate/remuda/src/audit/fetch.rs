//! Fetches signed objects from the provider. Each is verified before it is returned.

use remuda_client::{Archive, CommandId};
use remuda_wire::archive::SnapshotFile;
use remuda_wire::audit::HeldObject;
use remuda_wire::codec::VersionOne;
use remuda_wire::preimage::lane_id;
use remuda_wire::range::{RangeEnd, RangeEntry, RangeQuery, RangeStart, StreamPoint, MAX_PAGE_BYTES};
use remuda_wire::record::RecordId;
use remuda_wire::scope::LaneScope;
use remuda_wire::snapshot::SnapshotScope;
use remuda_wire::verdict::AdmissionRefused;
use remuda_wire::{Bytes32, Canonical, Refusal, Remedy};
use sha2::{Digest, Sha256};

use super::verdict::covers;
use super::Verifier;
use crate::{closed, Command, Failure, Outcome, Remuda};

/// The largest batch of CIP-39 fits in this many pages.
const MAX_PAGES: usize = 128;

/// The snapshot of a document, as the provider stores it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Snapshot {
    /// The signed manifest.
    pub manifest: Vec<u8>,
    /// The checkpoint at which the snapshot ends.
    pub receipt: Vec<u8>,
    /// The bytes that the manifest's hash covers. On an encrypted stream they are ciphertext.
    pub content: Vec<u8>,
    /// The key that signed the manifest, if the stream's current admin key had granted it appends to the lane.
    /// With `None`, only the anchor is proven.
    pub signer: Option<Bytes32>,
}

impl Remuda {
    /// A verifier of this stream. It trusts the provider key that this connection trusts.
    /// With an access endpoint or a pinned key, it needs no network.
    ///
    /// # Errors
    /// `client/no-session` while the key has yet to be read from the chain.
    pub async fn verifier(&self) -> Result<Verifier, Failure> {
        let client = self.client();
        let provider_key = match client.addresses.provider_key() {
            Some(key) => key,
            None => self.archive(|id| Command::Archive(id, None)).await?.provider_key.0,
        };
        Ok(Verifier { provider_key, stream_id: client.stream_id, context: Some(client.context) })
    }

    /// Fetches the append receipt of a lane's record. On a fast stream, that is the checkpoint of the record's batch.
    ///
    /// # Errors
    /// `client/no-proof`, `client/range-read`, `client/no-range-reads`, or a `verify/…` for a false answer.
    pub async fn receipt(&self, lane: Bytes32, record: RecordId) -> Result<Vec<u8>, Failure> {
        let pick = |entry: &RangeEntry| match entry {
            RangeEntry::Record(it) => it.append_receipt.filter(|it| it.lane_id == lane).map(HeldObject::from),
            RangeEntry::Checkpoint(frame) => Some(frame.receipt.into()),
            _ => None,
        };
        let receipt = self.find(lane, record, |entry| pick(entry).filter(|it| covers(it, record))).await?.to_bytes();
        self.verifier().await?.receipt(&receipt)?;
        Ok(receipt)
    }

    /// Fetches the checkpoint of a record's batch, with the proof of a lane. Only a fast stream has lane proofs.
    ///
    /// # Errors
    /// As [`Self::receipt`], and `misuse/argument` for a record of a standard stream.
    pub async fn lane_proof(&self, lane: Bytes32, record: RecordId) -> Result<Vec<u8>, Failure> {
        if matches!(record, RecordId::Standard(_)) {
            return Err(Failure::argument("A standard stream has no lane proofs. Check the record's receipt instead."));
        }
        let pick = |entry: &RangeEntry| match entry {
            RangeEntry::Checkpoint(frame) if covers(&frame.receipt.into(), record) => Some(frame.to_bytes()),
            _ => None,
        };
        let frame = self.find(lane, record, pick).await?;
        self.verifier().await?.lane_proof(&frame)?.count(lane)?;
        Ok(frame)
    }

    /// The id of the lane in which the package keeps the Yjs document with this name.
    pub fn document_lane(&self, name: &str) -> Bytes32 {
        let nonce = Sha256::digest(format!("remuda/yjs/document/{name}"));
        lane_id(&self.client().stream_id, &Bytes32(nonce.into()))
    }

    /// Fetches the current snapshot of the document in this lane. `None` if the provider says that it has none.
    ///
    /// # Errors
    /// `client/no-session`, `client/snapshot-store` or `client/snapshot-refused`.
    /// A `verify/…`, `decode/…` or `admission/…` for a false snapshot.
    pub async fn snapshot(&self, lane: Bytes32) -> Result<Option<Snapshot>, Failure> {
        let archive = self.archive(Command::Permit).await?;
        let route = format!("{lane}/get");
        let answer = self.client().post_to_store(&archive, &route, Vec::new(), self.provider_ms()).await?;
        if answer.is_empty() {
            return Ok(None);
        }
        let file = SnapshotFile::from_bytes(&answer).map_err(Refusal::from)?;
        let (manifest, receipt) = (file.manifest.to_bytes(), HeldObject::from(file.receipt).to_bytes());
        let holder = file.grant.holder_signing_key.0;
        self.verifier().await?.snapshot(&manifest, &receipt, &file.content, holder)?;
        if file.manifest.scope != SnapshotScope::Lane(lane) {
            return Err(Refusal::from(AdmissionRefused::SnapshotExpectation).into());
        }
        let signer = archive.authorizes(&lane, &file).then_some(holder);
        Ok(Some(Snapshot { manifest, receipt, content: file.content.into_vec(), signer }))
    }

    async fn archive(&self, command: impl FnOnce(CommandId) -> Command) -> Result<Archive, Failure> {
        match self.client().call(command).await? {
            Outcome::Archive(archive) => Ok(*archive?),
            _ => Err(closed()),
        }
    }

    /// Reads a lane from a record to the end of its batch, and returns the first entry that `pick` takes.
    async fn find<T>(
        &self,
        lane: Bytes32,
        record: RecordId,
        pick: impl Fn(&RangeEntry) -> Option<T>,
    ) -> Result<T, Failure> {
        let mut start = StreamPoint::before(record);
        let until = Some(start.next());
        for _ in 0..MAX_PAGES {
            let (scope, max_bytes) = (LaneScope::Exact(lane), MAX_PAGE_BYTES);
            let query = RangeQuery { version: VersionOne, scope, start: RangeStart::Continue(start), until, max_bytes };
            let Outcome::Range(page) = self.client().call(|id| Command::ReadRange(id, Box::new(query))).await? else {
                return Err(closed());
            };
            let page = page?;
            if let Some(found) = page.entries.iter().find_map(&pick) {
                return Ok(found);
            }
            match page.end {
                RangeEnd::More(next) => start = next,
                _ => break,
            }
        }
        Err(no_proof())
    }
}

fn no_proof() -> Failure {
    Failure::new(
        "client/no-proof",
        Remedy::Surface,
        "The provider served no proof of this record. Check its lane and id. An expired record has no proof any more.",
    )
}
