//! An identity in a basic credential: as it is, or inside XMTP's protobuf message.

use openmls::prelude::{ExtensionType, LeafNode};
use prost::Message;

/// A capability from the private range that marks a wrapped identity. Any bytes can be a plain one, so they cannot tell.
pub const WRAPPED_IDENTITY: ExtensionType = ExtensionType::Unknown(0xf7d1);

/// `xmtp.identity.MlsCredential`.
#[derive(Message)]
struct MlsCredential {
    #[prost(string, tag = "1")]
    inbox_id: String,
}

pub fn wrap(identity: String) -> Vec<u8> {
    MlsCredential { inbox_id: identity }.encode_to_vec()
}

/// The identity that the leaf's owner gave.
pub fn identity_of(leaf: &LeafNode) -> Vec<u8> {
    let content = leaf.credential().serialized_content();
    let is_wrapped = leaf.capabilities().extensions().contains(&WRAPPED_IDENTITY);
    let unwrapped = is_wrapped.then(|| MlsCredential::decode(content).ok()).flatten();
    unwrapped.map_or_else(|| content.to_vec(), |credential| credential.inbox_id.into_bytes())
}
