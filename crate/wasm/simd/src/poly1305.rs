//! Poly1305 (RFC 8439 §2.5) one block at a time, so that the caller can interleave it with the cipher.
//!
//! The `poly1305` crate needs 25 multiplications for a block. Limbs of 32 bits need 20, and fewer registers.

const LIMB: u64 = 0xffff_ffff;
const CLAMP: u128 = 0x0fff_fffc_0fff_fffc_0fff_fffc_0fff_ffff;

/// The state for one message. No branch or address depends on the key or the data.
pub struct Poly1305 {
    /// Each limb is below 2^28, and all but the first are multiples of four.
    r: [u64; 4],
    s: u128,
    /// The accumulator, below 5 * 2^128. Only `finish` reduces it fully.
    h: [u64; 5],
}

#[inline]
fn limbs(bytes: &[u8; 16]) -> [u64; 4] {
    let limb = |index: usize| u64::from(u32::from_le_bytes(bytes.as_chunks().0[index]));
    [limb(0), limb(1), limb(2), limb(3)]
}

impl Poly1305 {
    /// Takes the two halves of a one-time key.
    #[inline]
    pub fn new([r, s]: [[u8; 16]; 2]) -> Self {
        Self { r: limbs(&(u128::from_le_bytes(r) & CLAMP).to_le_bytes()), s: u128::from_le_bytes(s), h: [0; 5] }
    }

    /// Adds one whole block.
    #[inline(always)]
    pub fn update(&mut self, block: &[u8; 16]) {
        let ([r0, r1, r2, r3], [m0, m1, m2, m3], h) = (self.r, limbs(block), self.h);
        let [a0, a1, a2, a3, a4] = [h[0] + m0, h[1] + m1, h[2] + m2, h[3] + m3, h[4] + 1];
        // 2^130 is 5 modulo the prime, so a product that passes 2^128 comes back times 5/4.
        let wrap = |limb: u64| (limb >> 2) * 5;
        let [w0, w1, w2, w3] = [wrap(r0), wrap(r1), wrap(r2), wrap(r3)];
        // The factors are below 2^33 and 1.25 * 2^28, so each sum is below 5 * 2^61.
        let p0 = a0 * r0 + a1 * w3 + a2 * w2 + a3 * w1 + a4 * w0;
        let p1 = a0 * r1 + a1 * r0 + a2 * w3 + a3 * w2 + a4 * w1;
        let p2 = a0 * r2 + a1 * r1 + a2 * r0 + a3 * w3 + a4 * w2;
        let p3 = a0 * r3 + a1 * r2 + a2 * r1 + a3 * r0 + a4 * w3;
        let top = a4 * (r0 & 3) + (p3 >> 32);
        let c0 = p0 + wrap(top);
        let c1 = p1 + (c0 >> 32);
        let c2 = p2 + (c1 >> 32);
        let c3 = (p3 & LIMB) + (c2 >> 32);
        self.h = [c0 & LIMB, c1 & LIMB, c2 & LIMB, c3 & LIMB, (top & 3) + (c3 >> 32)];
    }

    /// Adds `bytes`, padded with zeros to whole blocks.
    pub fn update_padded(&mut self, bytes: &[u8]) {
        let (blocks, rest) = bytes.as_chunks();
        let mut last = [0; 16];
        last[..rest.len()].copy_from_slice(rest);
        for block in blocks.iter().chain((!rest.is_empty()).then_some(&last)) {
            self.update(block);
        }
    }

    /// The tag.
    pub fn finish(self) -> [u8; 16] {
        let low = self.h[..4].iter().rev().fold(0, |sum, limb| sum << 32 | u128::from(*limb));
        // One if the accumulator has reached the prime 2^130 - 5. It is below twice the prime.
        let excess = (self.h[4] + u64::from(low.overflowing_add(5).1)) >> 2;
        low.wrapping_add(u128::from(5 * excess)).wrapping_add(self.s).to_le_bytes()
    }
}
