//! The appends of one connection that wait for the signature of a later one (`spec/PIPELINING.md`).

use std::sync::Arc;

use remuda_wire::frame::{ClientFrame, ClientMessage};
use remuda_wire::pipelining::Position;
use remuda_wire::request::{AuthenticatedRequest, RequestBody};
use remuda_wire::shared_proof::{self, MAX_APPENDS, MAX_WAITING_BYTES};
use remuda_wire::{joined, Signature, Signed};

use crate::session::{Proof, Session};

#[derive(Debug, Default)]
pub(super) struct SharedProofs {
    waiting: Vec<AuthenticatedRequest>,
    payload_bytes: usize,
}

impl SharedProofs {
    /// Returns the frames that can be performed now, in their order.
    pub fn take(&mut self, frames: Vec<ClientFrame>, sessions: &[Arc<Session>]) -> Vec<(ClientMessage, Proof)> {
        let mut ready = Vec::new();
        for ClientFrame(message) in frames {
            let session = match &message {
                ClientMessage::Request(request) => sessions.iter().find(|it| it.id == request.proof.session_id),
                _ => None,
            };
            match (message, session.filter(|it| joined::is_offered(&it.id))) {
                (ClientMessage::Request(request), Some(_)) if self.has_room_for(&request) => {
                    self.payload_bytes += payload_bytes(&request).unwrap_or(0);
                    self.waiting.push(request);
                }
                (message, session) => {
                    let proof = self.judge(&message, session);
                    self.payload_bytes = 0;
                    ready.extend(self.waiting.drain(..).map(|request| (ClientMessage::Request(request), proof)));
                    ready.push((message, proof));
                }
            }
        }
        ready
    }

    /// Whether it is an append without a signature that may still wait.
    fn has_room_for(&self, request: &AuthenticatedRequest) -> bool {
        let fits = payload_bytes(request).is_some_and(|bytes| self.payload_bytes + bytes <= MAX_WAITING_BYTES);
        fits && request.proof.signature == Signature::ZERO && self.waiting.len() + 1 < MAX_APPENDS
    }

    fn judge(&self, last: &ClientMessage, session: Option<&Arc<Session>>) -> Proof {
        let (ClientMessage::Request(last), Some(session)) = (last, session) else { return Proof::Own };
        if self.waiting.is_empty() || self.waiting.iter().any(|it| it.proof.session_id != session.id) {
            return Proof::Own;
        }
        let digest = shared_proof::digest(self.waiting.iter().chain([last]).map(|it| it.proof.digest()));
        session.admitted.holder.verify_digest(&last.proof, &digest).map_or(Proof::Own, |()| Proof::Shared)
    }
}

/// `None` unless it is a pipelined append.
fn payload_bytes(request: &AuthenticatedRequest) -> Option<usize> {
    let RequestBody::Append(append) = &request.body else { return None };
    Position::of(&request.request_id).map(|_| append.payload.len())
}
