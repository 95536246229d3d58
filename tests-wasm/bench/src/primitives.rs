//! The primitives as the verifier calls them, on inputs that `peers.mjs` also gives to other libraries.

use remuda_verify::merkle::merkle_root;
use remuda_verify::payload::open_payloads;
use remuda_verify::secret::SecretBytes;
use remuda_verify::signature::PublicKey;
use remuda_wire::record::RecordHeader;
use remuda_wire::{Bytes32, Canonical, Signature};
use wasm_bindgen::prelude::wasm_bindgen;

/// A provider's key.
#[wasm_bindgen]
pub struct ProviderKey(PublicKey);

#[wasm_bindgen]
impl ProviderKey {
    /// Parses 32 bytes.
    #[wasm_bindgen(constructor)]
    pub fn new(key: &[u8]) -> Self {
        Self(PublicKey::parse(&Bytes32::from_bytes(key).expect("32 bytes")).expect("a key"))
    }

    /// Counts the valid pairs of a digest and a signature, checking `group` at a time.
    pub fn verify(&self, pairs: &[u8], group: usize) -> usize {
        let decode = |pair: &[u8]| Bytes32::from_bytes(&pair[..32]).ok().zip(Signature::from_bytes(&pair[32..]).ok());
        let signed: Vec<_> = pairs.chunks(96).filter_map(decode).collect();
        signed.chunks(group).flat_map(|group| self.0.verify_ahead(group)).flatten().count()
    }
}

/// The Merkle root of digests.
#[wasm_bindgen(js_name = merkleRoot)]
pub fn root(leaves: &[u8]) -> Option<Vec<u8>> {
    merkle_root(leaves.as_chunks().0.iter().map(|leaf| Bytes32(*leaf)).collect()).map(|root| root.to_bytes())
}

/// Opens a page of `times` records with this payload, and counts the successes.
#[wasm_bindgen(js_name = openPayloads)]
pub fn open_page(key: &[u8], header: &[u8], sealed: &[u8], times: usize) -> usize {
    let key = SecretBytes::new(key.try_into().expect("32 bytes"));
    let header = RecordHeader::from_bytes(header).expect("a header");
    let page = vec![(&header, sealed); times];
    open_payloads(&key, &page).flatten().map(std::hint::black_box).count()
}
