//! The parts of an access answer that the reader needs. `pkg/src/first-reader/input.ts` encodes them.

use alloc::string::String;
use alloc::vec::Vec;

use remuda_verify::authors::Certificate;
use remuda_verify::payload::open_by_library;
use remuda_verify::secret::SecretBytes;
use remuda_wire::archive::MAX_SNAPSHOT_BYTES;
use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::preimage::lane_id;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordHeader;
use remuda_wire::{object, Bytes, Bytes32, Signature};

/// One bound for all, so that they share a decoder.
type Blob = Bytes<MAX_SNAPSHOT_BYTES>;

object! {
    /// The owner's facts, and the document to read.
    pub struct Access {
        grant: StreamGrant,
        /// By the owner's clock.
        now_ms: u64,
        /// Whether `name` is the lane's nonce, and not its id.
        is_nonce: bool,
        name: Bytes32,
        provider_key: Bytes32,
        /// The current one. Only a chain read shows whether an earlier key was valid at a checkpoint.
        admin_key: Option<Bytes32>,
        /// The key that signs certificates, on a stream with authors.
        authority: Option<Bytes32>,
        /// Whether every payload must have an author.
        is_strict: bool,
        encrypted: bool,
        /// A generation of 8 bytes and a key of 32, for each data key.
        data_keys: Blob,
    }
}

impl Access {
    /// The document's lane, if the grant lets its holder read that lane's history now.
    pub fn readable_lane(&self) -> Option<Bytes32> {
        let StreamGrant { stream_id, verbs, lane_scope, expires_at_ms, .. } = &self.grant;
        let lane = if self.is_nonce { lane_id(stream_id, &self.name) } else { self.name };
        let may_read = verbs.contains(Verb::Consume) && verbs.contains(Verb::Replay) && lane_scope.contains(&lane);
        (may_read && self.now_ms < *expires_at_ms).then_some(lane)
    }

    pub fn decrypt(&self, header: &RecordHeader, sealed: &[u8]) -> Option<Vec<u8>> {
        let generation = header.encryption_generation.to_be_bytes();
        let entry = self.data_keys.as_chunks::<40>().0.iter().find(|entry| entry.starts_with(&generation))?;
        open_by_library(&SecretBytes::new(*entry.last_chunk()?), (header, sealed)).ok()
    }
}

object! {
    /// A certificate as the access endpoint gives it.
    pub struct GivenCertificate {
        key: Bytes32,
        tenure: u32,
        signature: Signature,
        is_removed: bool,
        /// The last place before the removal, if the stream had one.
        last_place: Option<StreamPoint>,
        rights: Option<Blob>,
        user: Blob,
    }
}

impl GivenCertificate {
    /// The certificate and its rights.
    pub fn split(self) -> Option<(Certificate, Option<Vec<u8>>)> {
        let Self { key, tenure, signature, is_removed, last_place, rights, user } = self;
        let user = String::from_utf8(user.into_vec()).ok()?;
        let until = is_removed.then(|| last_place.map_or(StreamPoint::START, StreamPoint::next));
        Some((Certificate { user, key, tenure, signature, until }, rights.map(Bytes::into_vec)))
    }
}
