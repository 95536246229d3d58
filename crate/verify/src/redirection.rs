//! The owner's signed statement that a stream succeeds others (`spec/REDIRECTIONS.md`).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use remuda_wire::grant::StreamGrant;
use remuda_wire::{Bytes32, Signature, Signed};

use crate::signature::verify_signature;

/// A stream that has been replaced.
#[derive(Clone, Copy, Debug)]
pub struct Predecessor {
    /// The stream.
    pub stream_id: Bytes32,
    /// Whether each of its lanes without a name was copied to the lane whose nonce is the old id.
    pub is_copied_by_id: bool,
}

/// The statement, as an access endpoint gives it.
#[derive(Clone, Debug)]
pub struct Redirection {
    /// The successor's signing context, in hexadecimal.
    pub context: String,
    /// The successor.
    pub stream_id: Bytes32,
    /// The owner's time.
    pub issued_at_ms: u64,
    /// Oldest first.
    pub predecessors: Vec<Predecessor>,
    /// Each admin key with its signature.
    pub signatures: Vec<(Bytes32, Signature)>,
}

impl Redirection {
    /// The admin key that has signed both a stored grant and this replacement of the grant's stream.
    /// `earlier` is the statement that came with the grant. After `None`, a client must move no data.
    pub fn signer(&self, grant: &StreamGrant, earlier: Option<&Self>) -> Option<Bytes32> {
        if !self.replaces(&grant.stream_id) && !earlier.is_some_and(|earlier| self.is_later_sibling(earlier)) {
            return None;
        }
        let digest = grant.digest();
        let has_signed_grant = |key| verify_signature(key, &digest.0, &grant.signature).is_ok();
        let (key, signature) = self.signatures.iter().find(|(key, _)| has_signed_grant(key))?;
        verify_signature(key, self.message().as_bytes(), signature).is_ok().then_some(*key)
    }

    fn replaces(&self, stream_id: &Bytes32) -> bool {
        self.predecessors.iter().any(|it| it.stream_id == *stream_id)
    }

    /// A backup from before a recovery leads to a second successor of the same stream. The later one counts.
    fn is_later_sibling(&self, other: &Self) -> bool {
        other.issued_at_ms < self.issued_at_ms && other.predecessors.iter().any(|it| self.replaces(&it.stream_id))
    }

    fn message(&self) -> String {
        let Self { context, stream_id, issued_at_ms, .. } = self;
        let mut message = format!("remuda/redirection/v1\n[\"{context}\",\"{stream_id}\",{issued_at_ms},[");
        let mut separator = "";
        for Predecessor { stream_id, is_copied_by_id } in &self.predecessors {
            message += &format!("{separator}[\"{stream_id}\",{is_copied_by_id}]");
            separator = ",";
        }
        message + "]]"
    }
}
