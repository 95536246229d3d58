//! The key with which an XMTP backend admits a group's messages. Its public half is the group id.

use ::tls_codec::{Serialize, VLByteSlice};
use ed25519_dalek::{Signer, SigningKey};
use openmls::prelude::{HashType, OpenMlsCrypto};
use openmls_rust_crypto::RustCrypto;
use wasm_bindgen::prelude::{wasm_bindgen, JsError};

use crate::installation::KEY_BYTES;

const SALT: &[u8] = b"xmtp group root";
const INFO: &[u8] = b"xmtp group signing key";
const LABEL: &[u8] = b"xmtp group message";
/// The kind byte of a group's topic.
const GROUP_TOPIC: u8 = 0;

/// A group's Ed25519 key.
#[wasm_bindgen]
pub struct GroupKey(SigningKey);

#[wasm_bindgen]
impl GroupKey {
    /// Derives the key from the group's root secret.
    #[wasm_bindgen(constructor)]
    pub fn new(root: &[u8]) -> Result<Self, JsError> {
        let crypto = RustCrypto::default();
        let extracted = crypto.hkdf_extract(HashType::Sha2_256, SALT, root)?;
        let seed = crypto.hkdf_expand(HashType::Sha2_256, extracted.as_slice(), INFO, KEY_BYTES)?;
        Ok(Self(SigningKey::from_bytes(seed.as_slice().try_into()?)))
    }

    /// The group id.
    pub fn id(&self) -> Vec<u8> {
        self.0.verifying_key().to_bytes().into()
    }

    /// The `signature` of a `GroupMessage` with an empty `sender_hmac`.
    pub fn sign(&self, data: &[u8], should_push: bool) -> Result<Vec<u8>, JsError> {
        let (topic, mut signed) = ([vec![GROUP_TOPIC], self.id()].concat(), Vec::new());
        for part in [LABEL, &topic, data, &[]] {
            VLByteSlice(part).tls_serialize(&mut signed)?;
        }
        signed.push(should_push.into());
        Ok(self.0.sign(&signed).to_vec())
    }
}
