//! The XChaCha20 key stream (RFC 8439, draft-irtf-cfrg-xchacha), with one row of the state in each vector.

use core::arch::wasm32::{
    u32x4, u32x4_add, u32x4_shl, u32x4_shr, u32x4_shuffle, u64x2, u64x2_extract_lane, v128, v128_or, v128_xor,
};

type Block = [v128; 4];

/// Blocks computed side by side. Three hide the latency of each step and still fit into 16 registers.
const WIDTH: usize = 3;
const CONSTANTS: v128 = u32x4(0x6170_7865, 0x3320_646e, 0x7962_2d32, 0x6b20_6574);

#[target_feature(enable = "simd128")]
#[inline]
fn rounds<const N: usize>(mut blocks: [Block; N]) -> [Block; N] {
    let rotate = |row, bits| v128_or(u32x4_shl(row, bits), u32x4_shr(row, 32 - bits));
    let half_round = |[a, b, c, d]: Block, d_bits, b_bits| {
        let a = u32x4_add(a, b);
        let d = rotate(v128_xor(d, a), d_bits);
        let c = u32x4_add(c, d);
        [a, rotate(v128_xor(b, c), b_bits), c, d]
    };
    let left = |row| u32x4_shuffle::<1, 2, 3, 0>(row, row);
    let across = |row| u32x4_shuffle::<2, 3, 0, 1>(row, row);
    let right = |row| u32x4_shuffle::<3, 0, 1, 2>(row, row);
    for _ in 0..10 {
        // Row `b` is ready last, so the other rows move to form the diagonals.
        for block in &mut blocks {
            let [a, b, c, d] = half_round(half_round(*block, 16, 12), 8, 7);
            *block = [right(a), b, left(c), across(d)];
        }
        for block in &mut blocks {
            let [a, b, c, d] = half_round(half_round(*block, 16, 12), 8, 7);
            *block = [left(a), b, right(c), across(d)];
        }
    }
    blocks
}

/// XORs `data` with the key stream from block zero, and erases `parameters`.
#[target_feature(enable = "simd128")]
pub fn apply(parameters: &mut [u8], data: &mut [u8]) -> usize {
    let word = |index: usize| u64::from_le_bytes(parameters.as_chunks().0[index]);
    let row = |index: usize| u64x2(word(2 * index), word(2 * index + 1));
    let [[low_key, _, _, high_key]] = rounds([[CONSTANTS, row(0), row(1), row(2)]]);
    let mut counter = u64x2(0, word(6));
    parameters.fill(0);
    for chunk in data.chunks_mut(64 * WIDTH) {
        let mut inputs = [[CONSTANTS, low_key, high_key, counter]; WIDTH];
        for input in &mut inputs {
            input[3] = counter;
            counter = u32x4_add(counter, u32x4(1, 0, 0, 0));
        }
        let mut stream = [[[0; 8]; 2]; 4 * WIDTH];
        for ((bytes, input), mixed) in stream.iter_mut().zip(inputs.as_flattened()).zip(rounds(inputs).as_flattened()) {
            let sum = u32x4_add(*input, *mixed);
            *bytes = [u64x2_extract_lane::<0>(sum).to_le_bytes(), u64x2_extract_lane::<1>(sum).to_le_bytes()];
        }
        for (byte, key) in chunk.iter_mut().zip(stream.as_flattened().as_flattened()) {
            *byte ^= key;
        }
    }
    data.len()
}
