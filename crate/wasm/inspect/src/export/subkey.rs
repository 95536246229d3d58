//! XChaCha20-Poly1305 in its two steps, so that one record opens without the data key.

use chacha20::cipher::consts::U10;
use chacha20poly1305::aead::{Aead as _, KeyInit as _, Payload};
use chacha20poly1305::{ChaCha20Poly1305, Nonce};
use remuda_verify::secret::SecretBytes;
use remuda_wire::preimage::aead_associated_data;
use remuda_wire::record::RecordHeader;
use remuda_wire::Bytes32;

/// The record's subkey and plaintext, if the record opens.
///
/// A provider could forge a record with the nonce of a secret one. Such a record does not open, so it gets no subkey.
pub fn disclose(data_key: &SecretBytes, header: &RecordHeader, payload: &[u8]) -> Option<(Bytes32, Vec<u8>)> {
    let prefix: &[u8; 16] = header.nonce.0.first_chunk()?;
    let subkey = Bytes32(chacha20::hchacha::<U10>(data_key.expose().into(), prefix.into()).into());
    Some((subkey, open(&subkey, header, payload)?))
}

pub fn open(subkey: &Bytes32, header: &RecordHeader, payload: &[u8]) -> Option<Vec<u8>> {
    // The records of an unencrypted stream have this nonce, and must not get a second reading.
    if header.nonce.is_zero() {
        return None;
    }
    let mut nonce = Nonce::default();
    nonce[4..].copy_from_slice(&header.nonce.0[16..]);
    let sealed = Payload { msg: payload, aad: &aead_associated_data(header) };
    ChaCha20Poly1305::new((&subkey.0).into()).decrypt(&nonce, sealed).ok()
}
