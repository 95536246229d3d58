//! A stream that the current one has verifiably replaced, as this device last knew it.

use std::collections::BTreeMap;

use remuda_client::{Append, Keyring};
use remuda_verify::authors::Envelope;
use remuda_verify::redirection::Redirection;
use remuda_wire::grant::StreamGrant;
use remuda_wire::preimage::lane_id;
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes, Bytes32, Remedy};

use super::answer::StoredAnswer;
use crate::authors::Authors;
use crate::item::plaintext;
use crate::{too_large, Failure};

pub struct Former {
    pub grant: StreamGrant,
    /// When it replaced its own predecessor. Zero for a tenant's first stream.
    pub since_ms: u64,
    keyring: Option<Keyring>,
    has_authors: bool,
    /// The nonces of named lanes, by their ids in this stream.
    nonces: BTreeMap<Bytes32, Bytes32>,
    replaced_by: Redirection,
}

impl Former {
    /// `None` unless the owner has signed that the stream of the `stored` answer is replaced.
    pub fn verify(stored: &StoredAnswer, now: &Redirection, nonces: &[Bytes32]) -> Result<Option<Self>, Failure> {
        let grant = stored.grant.clone();
        let earlier = stored.redirection.as_ref();
        if grant.stream_id == now.stream_id || now.signer(&grant, earlier).is_none() {
            return Ok(None);
        }
        Ok(Some(Self {
            since_ms: earlier.map_or(0, |it| it.issued_at_ms),
            keyring: stored.keyring()?,
            has_authors: stored.has_authors,
            nonces: nonces.iter().map(|nonce| (lane_id(&grant.stream_id, nonce), *nonce)).collect(),
            replaced_by: now.clone(),
            grant,
        }))
    }

    /// The same message for the successor, with a new signature if that has `authors`.
    pub fn moved(&self, request: &AppendRequest, authors: Option<&Authors>) -> Result<Append, Failure> {
        let AppendRequest { client_message_id, client_created_at_ms, expires_at_ms, .. } = *request;
        let lane_id = self.successor_lane(request.lane_id).ok_or_else(no_lane)?;
        let opened = plaintext(&request.header(), request.payload.to_vec(), self.keyring.as_ref())?;
        let envelope = Envelope::parse(&opened).filter(|_| self.has_authors);
        let content = envelope.map_or(&opened[..], |it| it.content);
        let payload = match authors {
            Some(authors) => authors.sign(lane_id, client_message_id, content)?,
            None => content.to_vec(),
        };
        let payload = Bytes::new(payload).map_err(|_| too_large())?;
        Ok(Append { lane_id, client_message_id, client_created_at_ms, expires_at_ms, payload })
    }

    /// The default lane keeps its id, and a named lane its nonce. The copy of any other has the old id as its nonce.
    fn successor_lane(&self, lane: Bytes32) -> Option<Bytes32> {
        let Redirection { stream_id, predecessors, .. } = &self.replaced_by;
        if lane.is_zero() {
            return Some(lane);
        }
        if let Some(nonce) = self.nonces.get(&lane) {
            return Some(lane_id(stream_id, nonce));
        }
        let moves = &predecessors[predecessors.iter().position(|it| it.stream_id == self.grant.stream_id)?..];
        let nonce = moves[1..].iter().fold(lane, |nonce, next| lane_id(&next.stream_id, &nonce));
        moves.iter().all(|it| it.is_copied_by_id).then(|| lane_id(stream_id, &nonce))
    }
}

pub fn no_lane() -> Failure {
    let meaning = "The lane of this append has no known successor. Append it again to a lane of the new stream.";
    Failure::new("client/stream-changed", Remedy::FixRequest, meaning)
}
