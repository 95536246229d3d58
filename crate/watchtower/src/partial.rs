//! A partial signature on its way to an account key (feature `recovery`).
//!
//! CIP-7 says that partials travel under HPKE, and gives no format. This one is Remuda's own: base mode,
//! `X25519-HKDF-SHA256/ChaCha20Poly1305`, and the associated data `seal_request_id || u8(index)`.

use alloc::vec::Vec;

use remuda_verify::hpke::MessageKey;
use remuda_verify::secret::SecretBytes;
use remuda_wire::Bytes32;

const INFO: &[u8] = b"remuda/watchtower/partial/v1";

/// The public values that a sealed partial is bound to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// The request that the partial answers.
    pub seal_request_id: Bytes32,
    /// The member's position in the committee, from 1.
    pub index: u8,
    /// The member's ephemeral X25519 public key.
    pub encapsulated: Bytes32,
    /// The account's X25519 public key.
    pub recipient: Bytes32,
}

impl Envelope {
    /// Seals a partial. `agreed` is X25519 of the two keys. `None` if that is all zero.
    pub fn seal(&self, agreed: &SecretBytes, partial: &[u8]) -> Option<Vec<u8>> {
        self.key(agreed)?.seal(partial, &self.associated_data())
    }

    /// Opens a partial. `None` if it was changed, or sealed for another key, request or member.
    pub fn open(&self, agreed: &SecretBytes, ciphertext: &[u8]) -> Option<Vec<u8>> {
        self.key(agreed)?.open(ciphertext, &self.associated_data()).map(|partial| partial.to_vec())
    }

    fn key(&self, agreed: &SecretBytes) -> Option<MessageKey> {
        MessageKey::derive(agreed, &self.encapsulated, &self.recipient, INFO)
    }

    fn associated_data(&self) -> Vec<u8> {
        [self.seal_request_id.0.as_slice(), &[self.index]].concat()
    }
}
