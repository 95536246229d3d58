//! XChaCha20-Poly1305 decryption (RFC 8439, draft-irtf-cfrg-xchacha).
//!
//! Each vector holds one state word of four blocks: the first blocks of four records, or four consecutive blocks of one.
//! Poly1305 runs between the rounds, on the scalar units that they leave idle.

use core::arch::wasm32::{
    i8x16_swizzle, u16x8_shuffle, u32x4, u32x4_add, u32x4_shl, u32x4_shr, u32x4_shuffle, u32x4_splat, u64x2,
    u64x2_extract_lane, u64x2_shuffle, u8x16, v128, v128_or, v128_xor,
};
use core::hint::black_box;

use remuda_wire::accelerator::ASSOCIATED_BYTES;

use crate::poly1305::Poly1305;

/// The sixteen words of four blocks, by row and column.
type Words = [[v128; 4]; 4];

const CONSTANTS: v128 = u32x4(0x6170_7865, 0x3320_646e, 0x7962_2d32, 0x6b20_6574);
const ROTATE_8: v128 = u8x16(3, 0, 1, 2, 7, 4, 5, 6, 11, 8, 9, 10, 15, 12, 13, 14);
const CHUNK_BYTES: usize = 256;

#[target_feature(enable = "simd128")]
#[inline]
fn load(bytes: &[u8; 16]) -> v128 {
    let half = |index: usize| u64::from_le_bytes(bytes.as_chunks().0[index]);
    u64x2(half(0), half(1))
}

#[target_feature(enable = "simd128")]
#[inline]
fn store(vector: v128) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&u64x2_extract_lane::<0>(vector).to_le_bytes());
    bytes[8..].copy_from_slice(&u64x2_extract_lane::<1>(vector).to_le_bytes());
    bytes
}

#[target_feature(enable = "simd128")]
#[inline]
fn quarter_round([a, b, c, d]: [v128; 4], rotate_8: v128) -> [v128; 4] {
    let rotate = |words, bits| v128_or(u32x4_shl(words, bits), u32x4_shr(words, 32 - bits));
    let a = u32x4_add(a, b);
    let d = v128_xor(d, a);
    let d = u16x8_shuffle::<1, 0, 3, 2, 5, 4, 7, 6>(d, d);
    let c = u32x4_add(c, d);
    let b = rotate(v128_xor(b, c), 12);
    let a = u32x4_add(a, b);
    let d = i8x16_swizzle(v128_xor(d, a), rotate_8);
    let c = u32x4_add(c, d);
    [a, rotate(v128_xor(b, c), 7), c, d]
}

/// A round on columns if `STEP` is 0, and on diagonals if it is 1.
#[target_feature(enable = "simd128")]
#[inline]
fn round<const STEP: usize>([a, b, c, d]: &mut Words, rotate_8: v128) {
    for (i, a) in a.iter_mut().enumerate() {
        let (j, k, l) = ((i + STEP) % 4, (i + 2 * STEP) % 4, (i + 3 * STEP) % 4);
        [*a, b[j], c[k], d[l]] = quarter_round([*a, b[j], c[k], d[l]], rotate_8);
    }
}

#[target_feature(enable = "simd128")]
#[inline]
fn transpose([a, b, c, d]: [v128; 4]) -> [v128; 4] {
    let (ab_low, ab_high) = (u32x4_shuffle::<0, 4, 1, 5>(a, b), u32x4_shuffle::<2, 6, 3, 7>(a, b));
    let (cd_low, cd_high) = (u32x4_shuffle::<0, 4, 1, 5>(c, d), u32x4_shuffle::<2, 6, 3, 7>(c, d));
    [
        u64x2_shuffle::<0, 2>(ab_low, cd_low),
        u64x2_shuffle::<1, 3>(ab_low, cd_low),
        u64x2_shuffle::<0, 2>(ab_high, cd_high),
        u64x2_shuffle::<1, 3>(ab_high, cd_high),
    ]
}

/// The twenty rounds. `after_round` gets the number of each.
#[target_feature(enable = "simd128")]
#[inline]
fn permute(mut words: Words, rotate_8: v128, mut after_round: impl FnMut(usize)) -> Words {
    for pair in 0..10 {
        round::<0>(&mut words, rotate_8);
        after_round(2 * pair);
        round::<1>(&mut words, rotate_8);
        after_round(2 * pair + 1);
    }
    words
}

/// One row of the key stream of each of the four blocks.
#[target_feature(enable = "simd128")]
#[inline]
fn stream_row(input: &Words, mixed: &Words, row: usize) -> [v128; 4] {
    let sum = |column: usize| u32x4_add(input[row][column], mixed[row][column]);
    transpose([sum(0), sum(1), sum(2), sum(3)])
}

/// Adds the first `used` blocks of 16 bytes to `mac`, and decrypts the whole chunk.
#[target_feature(enable = "simd128")]
fn open_chunk(input: &Words, chunk: &mut [u8; CHUNK_BYTES], used: usize, mac: &mut Poly1305, rotate_8: v128) {
    let blocks = chunk.as_chunks_mut::<16>().0;
    let mixed = permute(*input, rotate_8, |round| {
        if round < used.min(16) {
            mac.update(&blocks[round]);
        }
    });
    for row in 0..4 {
        for (block, stream) in stream_row(input, &mixed, row).into_iter().enumerate() {
            let bytes = &mut blocks[4 * block + row];
            *bytes = store(v128_xor(load(bytes), stream));
        }
    }
}

struct Record<'a> {
    associated_data: &'a [u8],
    nonce: &'a [u8],
    text: &'a mut [u8],
    tag: &'a mut [u8],
}

impl<'a> Record<'a> {
    fn split_off(data: &mut &'a mut [u8]) -> Option<Self> {
        let length = u32::from_be_bytes(*data.split_off_mut(..4)?.first_chunk()?);
        Some(Self {
            associated_data: data.split_off_mut(..ASSOCIATED_BYTES)?,
            nonce: data.split_off_mut(..24)?,
            text: data.split_off_mut(..usize::try_from(length).ok()?)?,
            tag: data.split_off_mut(..16)?,
        })
    }

    /// `rows` is the state of block zero.
    #[target_feature(enable = "simd128")]
    fn open(self, rows: [v128; 4], mut mac: Poly1305, rotate_8: v128) {
        let length = |bytes: &[u8]| u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        let lengths = u64x2(length(self.associated_data), length(self.text));
        mac.update_padded(self.associated_data);
        let mut input = rows.map(|row| transpose([row; 4]));
        input[3][0] = u32x4(1, 2, 3, 4);
        let (chunks, rest) = self.text.as_chunks_mut();
        for chunk in chunks {
            open_chunk(&input, chunk, 16, &mut mac, rotate_8);
            input[3][0] = u32x4_add(input[3][0], u32x4_splat(4));
        }
        if !rest.is_empty() {
            let mut chunk = [0; CHUNK_BYTES];
            chunk[..rest.len()].copy_from_slice(rest);
            open_chunk(&input, &mut chunk, rest.len().div_ceil(16), &mut mac, rotate_8);
            rest.copy_from_slice(&chunk[..rest.len()]);
        }
        mac.update(&store(lengths));
        self.tag.copy_from_slice(&mac.finish());
    }
}

/// Runs [`remuda_wire::accelerator::Kernel::Open`], and erases the key.
#[target_feature(enable = "simd128")]
pub fn open(key: &mut [u8], mut data: &mut [u8]) -> usize {
    // A mask that the compiler knows becomes a shuffle, and V8 builds that mask again at each use.
    let rotate_8 = black_box(ROTATE_8);
    let spread = |row| transpose([row; 4]);
    let (constants, halves) = (spread(CONSTANTS), key.as_chunks().0);
    let (low_key, high_key, length) = (spread(load(&halves[0])), spread(load(&halves[1])), data.len());
    key.fill(0);
    loop {
        let records: [_; 4] = core::array::from_fn(|_| Record::split_off(&mut data));
        if records[0].is_none() {
            return length;
        }
        let nonces = records.each_ref().map(|record| record.as_ref().map_or(&[0; 24][..], |it| it.nonce));
        let heads = transpose(nonces.map(|nonce| load(&nonce.as_chunks().0[0])));
        let tails = nonces.map(|nonce| u64x2(0, u64::from_le_bytes(nonce.as_chunks().0[2])));
        // HChaCha20 gives each record's key, and that key's block zero gives its Poly1305 key.
        let [low, _, _, high] = permute([constants, low_key, high_key, heads], rotate_8, drop);
        let input = [constants, low, high, transpose(tails)];
        let mixed = permute(input, rotate_8, drop);
        let (r, s) = (stream_row(&input, &mixed, 0), stream_row(&input, &mixed, 1));
        let (low, high) = (transpose(low), transpose(high));
        for (lane, record) in records.into_iter().flatten().enumerate() {
            let mac = Poly1305::new([store(r[lane]), store(s[lane])]);
            record.open([CONSTANTS, low[lane], high[lane], tails[lane]], mac, rotate_8);
        }
    }
}
