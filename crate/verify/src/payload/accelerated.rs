//! XChaCha20-Poly1305 decryption (RFC 8439 §2.8) with the key stream from the SIMD kernel.

use alloc::vec::Vec;

use poly1305::universal_hash::{KeyInit, UniversalHash};
use poly1305::{Block, Poly1305};
use remuda_wire::accelerator::{self, Kernel};
use remuda_wire::Bytes24;
use zeroize::{Zeroize, Zeroizing};

use crate::secret::SecretBytes;

/// For a shorter ciphertext the call to the kernel costs more than it saves.
const MIN_BYTES: usize = 256;
/// Block zero of the key stream gives the Poly1305 key.
const BLOCK_BYTES: usize = 64;

/// Returns `None` if the library is to decide: without kernels, for a short payload, and for a wrong tag.
pub(super) fn open(key: &SecretBytes, nonce: &Bytes24, associated_data: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
    let (ciphertext, tag) = sealed.split_last_chunk::<16>()?;
    let run = accelerator::installed().filter(|_| ciphertext.len() >= MIN_BYTES)?;
    let mut parameters = Zeroizing::new([0; 56]);
    parameters[..32].copy_from_slice(key.expose());
    parameters[32..].copy_from_slice(&nonce.0);
    let mut data = [&[0; BLOCK_BYTES], ciphertext].concat();
    run(Kernel::XChaCha20, &*parameters, &mut data);

    let mut mac = Poly1305::new(data.first_chunk::<32>()?.into());
    mac.update_padded(associated_data);
    mac.update_padded(ciphertext);
    let lengths = [u64::try_from(associated_data.len()).ok()?, u64::try_from(ciphertext.len()).ok()?];
    mac.update(&[*Block::from_slice(lengths.map(u64::to_le_bytes).as_flattened())]);
    if mac.verify(tag.into()).is_err() {
        data.zeroize();
        return None;
    }
    data.drain(..BLOCK_BYTES);
    Some(data)
}
