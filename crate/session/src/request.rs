//! One proof-bound request on its way to a signature (§7.1, §13.1).

use alloc::boxed::Box;
use alloc::vec::Vec;

use remuda_wire::context::SigningContext;
use remuda_wire::frame::{ClientFrame, ClientMessage};
use remuda_wire::pipelining::{self, Position};
use remuda_wire::preimage::request_body_hash;
use remuda_wire::request::{AuthenticatedRequest, RequestBody};
use remuda_wire::session::RequestProof;
use remuda_wire::{group_revision, Bytes32, Signature, Signed};

use crate::conversation::Pending;
use crate::handshake::Open;
use crate::output::{Conditions, RequestHandle};

/// A request that awaits its signature, or that of another request.
#[derive(Debug)]
pub(crate) struct Signing {
    pub pending: Pending,
    pub request: Box<UnsignedRequest>,
    pub digest: Bytes32,
    pub signature: Option<Signature>,
}

impl Signing {
    /// `None` when the session's counters are used up.
    pub fn new(open: &mut Open, handle: RequestHandle, body: RequestBody, request_id: Bytes32) -> Option<Self> {
        let request = Box::new(open.request(body, request_id)?);
        Some(Self { pending: Pending::new(handle, &request), digest: request.digest(), request, signature: None })
    }
}

/// A request id that states what the request follows. `None` if this session cannot state that.
pub(crate) fn request_id(open: &Open, handle: RequestHandle, body: &RequestBody, unique: Bytes32) -> Option<Bytes32> {
    let Conditions { after, once } = handle.conditions;
    match body {
        RequestBody::Append(_) if pipelining::is_offered(&open.session_id()) => {
            let id = Position { after, serial: handle.number }.request_id(unique);
            Some(once.map_or(id, |once| once.mark(id)))
        }
        _ if after == 0 => Some(unique),
        RequestBody::CreateGroup(_) | RequestBody::UpdateGroup(_) => Some(group_revision::request_id(after, unique)),
        _ => None,
    }
}

/// A request with its counter, before the holder signed it. Made only by [`crate::handshake::Open::request`].
#[derive(Debug)]
pub struct UnsignedRequest {
    request: AuthenticatedRequest,
    digest: Bytes32,
}

impl UnsignedRequest {
    pub(crate) fn new(
        context: SigningContext,
        session_id: Bytes32,
        counter: u64,
        request_id: Bytes32,
        body: RequestBody,
    ) -> Self {
        let (method, body_hash) = (body.method(), request_body_hash(&body));
        let proof = RequestProof { context, session_id, counter, method, body_hash, signature: Signature::ZERO };
        let digest = proof.digest();
        Self { request: AuthenticatedRequest { request_id, proof, body }, digest }
    }

    /// The digest of the proof's signing bytes: what the holder key signs.
    pub const fn digest(&self) -> Bytes32 {
        self.digest
    }

    /// The body.
    pub const fn body(&self) -> &RequestBody {
        &self.request.body
    }

    /// The correlation id.
    pub const fn request_id(&self) -> Bytes32 {
        self.request.request_id
    }

    /// Puts the signature in: the bytes of the `Request` frame.
    pub fn sign(mut self, signature: Signature) -> Vec<u8> {
        self.request.proof.signature = signature;
        ClientFrame(ClientMessage::Request(self.request)).to_bytes()
    }
}
