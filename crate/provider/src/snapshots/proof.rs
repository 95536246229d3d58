//! The proof that starts each request body. It is checked before the rest of the body is read.
//!
//! ```text
//! u32 length of the grant | grant | u64 time in ms | SHA-256 of the rest | signature | the rest
//! the holder signs SHA-256("remuda/snapshots/v1\nPOST /snapshots/...\n" | time | SHA-256 of the rest)
//! ```
//! A grant of many lanes does not fit in a header, and a request without custom headers needs no CORS preflight.

use axum::body::{Body, BodyDataStream};
use axum::http::StatusCode;
use futures_util::StreamExt;
use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::{object, Bytes, Bytes32, Canonical, Signature};

use remuda_broker::documents::require_lane;
use remuda_broker::env::Env;
use remuda_broker::grant::{admit, AdmittedGrant};
use sha2::{Digest, Sha256};

use super::denied::Denied;

const MAX_GRANT_BYTES: usize = 256 << 10;
/// How far the time of a proof may differ from the provider's.
const MAX_AGE_MS: u64 = 300_000;

object! {
    pub struct Proof {
        grant: Bytes<MAX_GRANT_BYTES>,
        time_ms: u64,
        body_hash: Bytes32,
        signature: Signature,
    }
}

/// A request whose sender holds a valid grant of the stream.
pub(super) struct Caller {
    pub(super) admitted: AdmittedGrant,
    /// The SHA-256 of the rest of the body. [`Self::body`] verifies it.
    pub(super) body_hash: Bytes32,
    /// The digest that the holder signed. A claim names it.
    pub(super) digest: Bytes32,
    incoming: Incoming,
}

impl Caller {
    /// `route` is the path after the stream id.
    pub(super) async fn authenticate(env: &Env, stream: &str, route: &str, body: Body) -> Result<Self, Denied> {
        let chain = &env.chain;
        let mut incoming = Incoming { chunks: body.into_data_stream(), bytes: Vec::new() };
        let proof = incoming.proof().await?;
        let grant = StreamGrant::from_bytes(&proof.grant).map_err(|_| unproven("the grant is malformed"))?;
        let (records, now_ms) = (chain.records(), env.now_ms());
        let admitted =
            admit(grant, chain.context(), &records.stream, now_ms).map_err(|refusal| unproven(&refusal.message))?;
        let request = format!("remuda/snapshots/v1\nPOST /snapshots/{stream}/{route}\n");
        let digest = sha256(&[request.as_bytes(), &proof.time_ms.to_be_bytes(), &proof.body_hash.0].concat());
        if admitted.holder.verify(&digest.0, &proof.signature).is_err() {
            return Err(unproven("the holder of the grant did not sign this request"));
        }
        if now_ms.abs_diff(proof.time_ms) > MAX_AGE_MS {
            return Err(unproven("the time of the request is more than five minutes off"));
        }
        if stream != records.stream.stream_id.to_string() {
            return Err(Denied::new(StatusCode::NOT_FOUND, "no stream has this id"));
        }
        Ok(Self { admitted, body_hash: proof.body_hash, digest, incoming })
    }

    pub(super) fn require(&self, verb: Verb, lane: Option<&Bytes32>) -> Result<(), Denied> {
        if !self.admitted.grant.verbs.contains(verb) {
            return Err(Denied::new(StatusCode::FORBIDDEN, format!("the grant lacks {}", verb.name())));
        }
        Ok(lane.map_or(Ok(()), |lane| require_lane(&self.admitted.grant, lane))?)
    }

    /// Whether the rest of the body is longer than `limit`. It reads no more than it needs to tell.
    pub(super) async fn exceeds(&mut self, limit: usize) -> Result<bool, Denied> {
        Ok(self.incoming.fill(limit + 1).await?.is_some())
    }

    /// Reads the signed rest of the body.
    pub(super) async fn body(&mut self, limit: usize) -> Result<Vec<u8>, Denied> {
        if self.exceeds(limit).await? {
            return Err(Denied::new(StatusCode::PAYLOAD_TOO_LARGE, format!("the body exceeds {limit} bytes")));
        }
        if sha256(&self.incoming.bytes) != self.body_hash {
            return Err(unproven("the body is not the one that was signed"));
        }
        Ok(std::mem::take(&mut self.incoming.bytes))
    }
}

fn sha256(bytes: &[u8]) -> Bytes32 {
    Bytes32(Sha256::digest(bytes).into())
}

struct Incoming {
    chunks: BodyDataStream,
    bytes: Vec<u8>,
}

impl Incoming {
    /// The next `length` bytes, or `None` if the body ends before.
    async fn fill(&mut self, length: usize) -> Result<Option<&[u8]>, Denied> {
        while self.bytes.len() < length {
            let Some(chunk) = self.chunks.next().await else { break };
            self.bytes.extend_from_slice(&chunk.map_err(Denied::malformed)?);
        }
        Ok(self.bytes.get(..length))
    }

    async fn proof(&mut self) -> Result<Proof, Denied> {
        let missing = || unproven("the body must start with the proof of a grant");
        let declared = self.fill(4).await?.and_then(|bytes| usize::try_from(u32::from_bytes(bytes).ok()?).ok());
        let length = Proof::MIN_BYTES + declared.filter(|length| *length <= MAX_GRANT_BYTES).ok_or_else(missing)?;
        let proof = self.fill(length).await?.and_then(|bytes| Proof::from_bytes(bytes).ok()).ok_or_else(missing)?;
        self.bytes.drain(..length);
        Ok(proof)
    }
}

fn unproven(message: &str) -> Denied {
    Denied::new(StatusCode::UNAUTHORIZED, message)
}
