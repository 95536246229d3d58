//! Two Keccak-256 hashes at a time, one in each half of a vector (FIPS 202).

use core::arch::wasm32::{u64x2, u64x2_extract_lane, u64x2_shl, u64x2_shr, v128, v128_andnot, v128_or, v128_xor};

use remuda_wire::accelerator::{NODE_DOMAIN_BYTES, PATH_BYTES};

type State = [[v128; 5]; 5];
/// One digest in each half.
type Digests = [v128; 4];

const RATE: usize = 136;
const EMPTY: State = [[u64x2(0, 0); 5]; 5];

/// FIPS 202 §3.2.5.
static ROUND_CONSTANTS: [v128; 24] = {
    let (mut constants, mut register, mut step, mut word) = ([u64x2(0, 0); 24], 1u64, 0, 0);
    while step < 24 * 7 {
        word = if step % 7 == 0 { 0 } else { word } | (register & 1) << ((1 << (step % 7)) - 1);
        constants[step / 7] = u64x2(word, word);
        register = (register << 1) ^ ((register >> 7) * 0x171);
        step += 1;
    }
    constants
};

#[target_feature(enable = "simd128")]
#[inline(never)]
fn permute(state: &mut State) {
    let rotate = |word, bits| if bits == 0 { word } else { v128_or(u64x2_shl(word, bits), u64x2_shr(word, 64 - bits)) };
    let chi = |row: [v128; 5]| {
        let mix = |x: usize| v128_xor(row[x], v128_andnot(row[(x + 2) % 5], row[(x + 1) % 5]));
        [mix(0), mix(1), mix(2), mix(3), mix(4)]
    };
    // The state has more words than a processor has registers. Alternating two buffers beats the engine's own spilling.
    let mut spare = EMPTY;
    let (mut a, mut next) = (state, &mut spare);
    let parity = |x: usize| v128_xor(v128_xor(v128_xor(a[0][x], a[1][x]), v128_xor(a[2][x], a[3][x])), a[4][x]);
    let mut c = [parity(0), parity(1), parity(2), parity(3), parity(4)];
    for constant in &ROUND_CONSTANTS {
        let theta = |x: usize| v128_xor(c[(x + 4) % 5], rotate(c[(x + 1) % 5], 1));
        let d = [theta(0), theta(1), theta(2), theta(3), theta(4)];
        let lane = |at: usize, bits| rotate(v128_xor(a[at / 5][at % 5], d[at % 5]), bits);
        c = chi([lane(0, 0), lane(6, 44), lane(12, 43), lane(18, 21), lane(24, 14)]);
        c[0] = v128_xor(c[0], *constant);
        next[0] = c;
        let mut put = |y: usize, row: [v128; 5]| {
            for (parity, word) in c.iter_mut().zip(&row) {
                *parity = v128_xor(*parity, *word);
            }
            next[y] = row;
        };
        put(1, chi([lane(3, 28), lane(9, 20), lane(10, 3), lane(16, 45), lane(22, 61)]));
        put(2, chi([lane(1, 1), lane(7, 6), lane(13, 25), lane(19, 8), lane(20, 18)]));
        put(3, chi([lane(4, 27), lane(5, 36), lane(11, 10), lane(17, 15), lane(23, 56)]));
        put(4, chi([lane(2, 62), lane(8, 55), lane(14, 39), lane(15, 41), lane(21, 2)]));
        (a, next) = core::hint::black_box((next, a));
    }
}

#[inline(always)]
fn word(bytes: &[u8], index: usize) -> u64 {
    u64::from_le_bytes(bytes.as_chunks().0[index])
}

#[target_feature(enable = "simd128")]
#[inline]
fn load(one: &[u8], other: &[u8]) -> Digests {
    let pair = |index| u64x2(word(&one[..32], index), word(&other[..32], index));
    [pair(0), pair(1), pair(2), pair(3)]
}

/// Writes the digest in one half of `digests` as result number `index`.
#[target_feature(enable = "simd128")]
#[inline]
fn store(digests: &[v128], half: usize, results: &mut [u8], index: usize) {
    for (bytes, pair) in results.as_chunks_mut::<32>().0[index].as_chunks_mut().0.iter_mut().zip(digests) {
        *bytes = if half == 0 { u64x2_extract_lane::<0>(*pair) } else { u64x2_extract_lane::<1>(*pair) }.to_le_bytes();
    }
}

/// Hashes `domain || left || right`. The 19 bytes of the domain shift each word of the children by three bytes.
#[target_feature(enable = "simd128")]
#[inline]
fn node(domain: &[u8], left: &Digests, right: &Digests) -> Digests {
    const { assert!(NODE_DOMAIN_BYTES == 19) };
    let both = |value| u64x2(value, value);
    let join = |low, high| v128_or(u64x2_shr(low, 40), u64x2_shl(high, 24));
    let ([a, b, c, d], [e, f, g, h], zero) = (*left, *right, both(0));
    let mut state = [
        [both(word(domain, 0)), both(word(domain, 1)), join(both(word(&domain[11..], 0)), a), join(a, b), join(b, c)],
        [join(c, d), join(d, e), join(e, f), join(f, g), join(g, h)],
        [join(h, both(1)), zero, zero, zero, zero],
        [zero, both(1 << 63), zero, zero, zero],
        [zero; 5],
    ];
    permute(&mut state);
    [state[0][0], state[0][1], state[0][2], state[0][3]]
}

#[target_feature(enable = "simd128")]
pub fn level(domain: &[u8], data: &mut [u8]) -> usize {
    let count = data.len() / 64;
    for first in (0..count).step_by(2) {
        let second = (first + 1).min(count - 1);
        let (one, other) = (&data[64 * first..][..64], &data[64 * second..][..64]);
        let digests = node(domain, &load(one, other), &load(&one[32..], &other[32..]));
        store(&digests, 0, data, first);
        store(&digests, 1, data, second);
    }
    32 * count
}

#[target_feature(enable = "simd128")]
pub fn paths(parameters: &[u8], data: &mut [u8]) -> usize {
    let (domain, empty_subtrees) = parameters.split_at(NODE_DOMAIN_BYTES);
    let count = data.len() / PATH_BYTES;
    for first in (0..count).step_by(2) {
        let second = (first + 1).min(count - 1);
        let paths = [&data.as_chunks::<PATH_BYTES>().0[first], &data.as_chunks().0[second]];
        let tops = paths.map(|path| usize::from(u16::from_be_bytes([path[64], path[65]])));
        let mask = |[one, other]: [bool; 2]| u64x2(u64::MAX * u64::from(one), u64::MAX * u64::from(other));
        let mut nodes = load(&paths[0][32..], &paths[1][32..]);
        for depth in (tops[0].min(tops[1])..256).rev() {
            let sibling = &empty_subtrees[32 * (depth + 1)..];
            let siblings = load(sibling, sibling);
            let is_right = mask(paths.map(|key| key[depth / 8] & (0x80 >> (depth % 8)) != 0));
            let parents = node(domain, &select(is_right, &siblings, &nodes), &select(is_right, &nodes, &siblings));
            nodes = select(mask(tops.map(|top| depth >= top)), &parents, &nodes);
        }
        store(&nodes, 0, data, first);
        store(&nodes, 1, data, second);
    }
    32 * count
}

#[target_feature(enable = "simd128")]
#[inline]
fn select(mask: v128, set: &Digests, clear: &Digests) -> Digests {
    let pick = |at: usize| core::arch::wasm32::v128_bitselect(set[at], clear[at], mask);
    [pick(0), pick(1), pick(2), pick(3)]
}

#[target_feature(enable = "simd128")]
pub fn messages(data: &mut [u8]) -> usize {
    let (mut end, mut count) = (0, 0);
    while end < data.len() {
        let (mut pair, mut found): ([&[u8]; 2], _) = ([&[]; 2], 0);
        while let Some(length) = data[end..].first_chunk().filter(|_| found < 2) {
            pair[found] = &data[end + 32..][..usize::from_be_bytes(*length)];
            end += 32 + pair[found].len();
            found += 1;
        }
        assert!(found > 0);
        let digests = hash_pair(pair);
        for (half, digests) in digests.iter().enumerate().take(found) {
            store(digests, half, data, count + half);
        }
        count += found;
    }
    32 * count
}

/// For each message, the start of the state after its last block.
#[target_feature(enable = "simd128")]
fn hash_pair(messages: [&[u8]; 2]) -> [[v128; 5]; 2] {
    let split = messages.map(<[u8]>::as_chunks::<RATE>);
    let mut padded = [[0; RATE]; 2];
    for (block, (_, rest)) in padded.iter_mut().zip(split) {
        block[..rest.len()].copy_from_slice(rest);
        block[rest.len()] = 1;
        block[RATE - 1] |= 0x80;
    }
    let (mut state, mut digests) = (EMPTY, [EMPTY[0]; 2]);
    for index in 0..=split[0].0.len().max(split[1].0.len()) {
        let [one, other] = [0, 1].map(|half| split[half].0.get(index).unwrap_or(&padded[half]));
        for (at, lane) in state.as_flattened_mut()[..RATE / 8].iter_mut().enumerate() {
            *lane = v128_xor(*lane, u64x2(word(one, at), word(other, at)));
        }
        permute(&mut state);
        for (digest, (blocks, _)) in digests.iter_mut().zip(split) {
            if blocks.len() == index {
                *digest = state[0];
            }
        }
    }
    digests
}
