//! XChaCha20-Poly1305 decryption by the SIMD kernel.

use alloc::vec::Vec;

use remuda_wire::accelerator::{self, Kernel, ASSOCIATED_BYTES};
use remuda_wire::record::RecordHeader;
use remuda_wire::{Canonical, Writer};
use subtle::ConstantTimeEq;

use super::SealedPayload;
use crate::secret::SecretBytes;

/// For less data the call to the kernel costs more than it saves.
const MIN_BYTES: usize = 512;
const TAG_BYTES: usize = 16;
/// A length and an encoded header, which is the associated data and then the nonce.
const HEAD_BYTES: usize = 4 + ASSOCIATED_BYTES + 24;
const _: () = assert!(HEAD_BYTES == 4 + RecordHeader::MIN_BYTES);

/// The plaintext of each payload, or `None` if the library is to decide: without kernels, for little data, and for a wrong tag.
pub(super) fn open<'a>(
    key: &SecretBytes,
    group: &'a [SealedPayload<'_>],
) -> impl Iterator<Item = Option<Vec<u8>>> + 'a {
    let (data, mut end) = (run(key, group).unwrap_or_default(), 0);
    group.iter().map(move |(_, sealed)| {
        let start = end + HEAD_BYTES;
        end = start + sealed.len();
        let (plaintext, computed) = data.get(start..end)?.split_last_chunk()?;
        let halves = |tag: &[u8; TAG_BYTES]| [0, 1].map(|half| u64::from_le_bytes(tag.as_chunks().0[half]));
        bool::from(halves(computed).ct_eq(&halves(sealed.last_chunk()?))).then(|| plaintext.to_vec())
    })
}

fn run(key: &SecretBytes, group: &[SealedPayload<'_>]) -> Option<Vec<u8>> {
    let length = group.iter().map(|(_, sealed)| HEAD_BYTES + sealed.len()).sum();
    let kernels = accelerator::installed().filter(|_| length >= MIN_BYTES)?;
    let mut writer = Writer::with_capacity(length);
    for (header, sealed) in group {
        let (ciphertext, _) = sealed.split_last_chunk::<TAG_BYTES>()?;
        writer.length(ciphertext.len());
        header.encode(&mut writer);
        writer.raw(ciphertext);
        writer.raw(&[0; TAG_BYTES]);
    }
    let mut data = writer.into_bytes();
    kernels(Kernel::Open, key.expose(), &mut data);
    Some(data)
}
