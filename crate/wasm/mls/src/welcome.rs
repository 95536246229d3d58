//! One invitee's copy of a welcome.

use ::tls_codec::{Deserialize, Serialize, TlsDeserialize, TlsSerialize, TlsSize, VLBytes};
use openmls::messages::EncryptedGroupSecrets;
use wasm_bindgen::prelude::{wasm_bindgen, JsError};

/// An `MLSMessage` that holds a welcome (RFC 9420 section 12.4.3.1). openmls has no public constructor for it.
#[derive(TlsDeserialize, TlsSerialize, TlsSize)]
struct WelcomeMessage {
    version: u16,
    wire_format: u16,
    cipher_suite: u16,
    secrets: Vec<EncryptedGroupSecrets>,
    encrypted_group_info: VLBytes,
}

/// Removes the secrets of every invitee except the one whose key package has this reference.
#[wasm_bindgen(js_name = welcomeFor)]
pub fn welcome_for(welcome: &[u8], reference: &[u8]) -> Result<Vec<u8>, JsError> {
    let mut message = WelcomeMessage::tls_deserialize_exact(welcome)?;
    message.secrets.retain(|secrets| secrets.new_member().as_slice() == reference);
    if message.secrets.is_empty() {
        return Err(JsError::new("the welcome has no secrets for this key package"));
    }
    Ok(message.tls_serialize_detached()?)
}
