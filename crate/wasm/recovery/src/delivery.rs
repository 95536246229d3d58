//! The steps of key delivery. Each returns `undefined` for input that it refuses, and the caller names the cause.

use remuda_verify::hpke;
use remuda_verify::secret::SecretBytes;
use remuda_watchtower::cbor::decode;
use remuda_watchtower::content_key::derive_content_key;
use remuda_watchtower::mirror::ContentKeyIdentity;
use remuda_watchtower::partial::Envelope;
use remuda_watchtower::recovery::{point, point_bytes};
use remuda_watchtower::{threshold, StreamId};
use remuda_wire::Bytes32;
use wasm_bindgen::prelude::wasm_bindgen;

const G1_BYTES: usize = 48;

fn bytes32(bytes: &[u8]) -> Option<Bytes32> {
    bytes.try_into().ok().map(Bytes32)
}

fn secret(bytes: &[u8]) -> Option<SecretBytes> {
    bytes.try_into().ok().map(SecretBytes::new)
}

/// One wrapping of one epoch's content key.
#[wasm_bindgen]
#[derive(Debug)]
pub struct Wrapping(ContentKeyIdentity);

#[wasm_bindgen]
impl Wrapping {
    /// `stream` is the stream id as CBOR.
    pub fn of(chain_id: u64, stream: &[u8], key_epoch: u64, generation: u64) -> Option<Wrapping> {
        let stream_id = decode(stream).and_then(StreamId::from_value).ok()?;
        Some(Self(ContentKeyIdentity { chain_id, stream_id, key_epoch, generation }))
    }

    /// `content_key_identity_bytes`.
    pub fn identity(&self) -> Vec<u8> {
        self.0.to_bytes()
    }

    /// `base_wrapped_dek_aad`. An empty `override_hash` stands for the default committee.
    #[wasm_bindgen(js_name = baseAad)]
    pub fn base_aad(&self, committee_epoch: u64, override_hash: &[u8], material_hash: &[u8]) -> Option<Vec<u8>> {
        Some(self.0.wrapped_dek_aad(committee_epoch, bytes32(override_hash).as_ref(), &bytes32(material_hash)?))
    }

    /// `derive_content_key`.
    #[wasm_bindgen(js_name = contentKey)]
    pub fn content_key(&self, stream_secret: &[u8]) -> Option<Vec<u8>> {
        let ContentKeyIdentity { chain_id, stream_id, key_epoch, .. } = &self.0;
        Some(derive_content_key(&secret(stream_secret)?, *chain_id, stream_id, *key_epoch).expose().to_vec())
    }
}

/// X25519, for browsers whose WebCrypto has none.
#[wasm_bindgen]
pub fn x25519(secret_key: &[u8], public_key: &[u8]) -> Option<Vec<u8>> {
    Some(hpke::agree(&secret(secret_key)?, &bytes32(public_key)?)?.expose().to_vec())
}

/// Opens a sealed partial. `agreed` is X25519 of the account key and `encapsulated`.
#[wasm_bindgen(js_name = openPartial)]
pub fn open_partial(
    agreed: &[u8],
    recipient: &[u8],
    seal_request_id: &[u8],
    index: u8,
    encapsulated: &[u8],
    ciphertext: &[u8],
) -> Option<Vec<u8>> {
    let envelope = Envelope {
        seal_request_id: bytes32(seal_request_id)?,
        index,
        encapsulated: bytes32(encapsulated)?,
        recipient: bytes32(recipient)?,
    };
    envelope.open(&secret(agreed)?, ciphertext)
}

/// Whether `signature` signs `identity` under a member's commitment or the committee's key.
#[wasm_bindgen(js_name = verifySignature)]
pub fn verify_signature(identity: &[u8], public_key: &[u8], signature: &[u8]) -> bool {
    threshold::verify(identity, public_key, signature).is_ok()
}

/// Combines verified partials. `signatures` has 48 bytes for each index.
#[wasm_bindgen(js_name = combinePartials)]
pub fn combine_partials(indexes: &[u8], signatures: &[u8]) -> Option<Vec<u8>> {
    let pairs = indexes.iter().zip(signatures.chunks(G1_BYTES));
    let partials: Vec<_> = pairs.map(|(index, bytes)| Some((*index, point(bytes).ok()?))).collect::<Option<_>>()?;
    threshold::combine(&partials).ok().as_ref().map(point_bytes)
}
