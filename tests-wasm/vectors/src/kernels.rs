//! Compares each SIMD kernel with its library, at every block boundary and on random inputs.

// The kernel derives its Poly1305 key, so only the source can be given the keys of the edge cases.
#[path = "../../../crate/wasm/simd/src/poly1305.rs"]
mod kernel_mac;

use poly1305::universal_hash::{KeyInit, UniversalHash};
use remuda_testkit::builder::Provider;
use remuda_testkit::random::Random;
use remuda_verify::payload::{open_payload, open_payloads, seal_payload, SealedPayload};
use remuda_verify::secret::SecretBytes;
use remuda_wire::accelerator::{self, Kernel};
use remuda_wire::preimage::bulk::{merkle_level, raise, subtree_roots, LeafHasher, LoneLeaf};
use remuda_wire::preimage::{fast_record_digest, keccak256, lane_leaf_digest, merkle_node};
use remuda_wire::record::{FastRecordId, RecordHeader, RecordKind, RecordOrigin};
use remuda_wire::{Bytes24, Bytes32, Canonical, ProviderEpoch};
use wasm_bindgen::prelude::wasm_bindgen;

/// Names each comparison that differs.
#[wasm_bindgen(js_name = compareKernels)]
pub fn compare_kernels(seed: u32) -> Vec<String> {
    let random = &mut Random::new(seed.into());
    let lengths = || (0..700).chain([1_024, 16_383, 16_384, 262_144]);
    let mut differing = Vec::new();
    differing.extend(lengths().filter(|length| !leaves_agree(random, *length)).map(|it| format!("leaves {it}")));
    differing.extend(lengths().filter(|length| !cipher_agrees(random, *length)).map(|it| format!("cipher {it}")));
    differing.extend(mac_differences(random));
    differing.extend((0..70).filter(|count| !level_agrees(random, *count)).map(|it| format!("level {it}")));
    differing.extend((0..=256).filter(|depth| !paths_agree(random, *depth)).map(|it| format!("paths {it}")));
    differing
}

fn record(random: &mut Random, length: usize) -> (RecordHeader, Vec<u8>) {
    let header = RecordHeader {
        stream_id: Bytes32(random.bytes()),
        lane_id: Bytes32(random.bytes()),
        origin: RecordOrigin::Client,
        kind: RecordKind::Application,
        client_message_id: Bytes32(random.bytes()),
        created_at_ms: 1,
        visible_after_ms: 0,
        expires_at_ms: 2,
        encryption_generation: 3,
        nonce: Bytes24(random.bytes()),
    };
    (header, std::iter::repeat_with(|| random.bytes::<32>()).flatten().take(length).collect())
}

fn leaves_agree(random: &mut Random, length: usize) -> bool {
    let (context, mut hasher) = (Provider::new().context, LeafHasher::default());
    let id = FastRecordId { provider_epoch: ProviderEpoch, broker_epoch: 1, sequence: 2 };
    // The length meets both halves of the vector, and ends an odd count.
    let expected = [length, random.below(500), random.below(500), length, length].map(|length| {
        let (header, payload) = record(random, length);
        hasher.push(&context, &id, &header, &remuda_wire::Payload::new(payload.clone()).expect("a short payload"));
        lane_leaf_digest(&fast_record_digest(&context, &id, &header, &keccak256(&payload)))
    });
    hasher.finish() == expected
}

fn cipher_agrees(random: &mut Random, length: usize) -> bool {
    let key = SecretBytes::new(random.bytes());
    // The length meets each lane of the vector, in groups of one to six records.
    let mut lengths: Vec<_> = (0..length % 6).map(|_| random.below(300)).collect();
    let place = random.below(lengths.len() + 1);
    lengths.insert(place, length);
    let records: Vec<_> = lengths.into_iter().map(|length| record(random, length)).collect();
    let sealed: Vec<_> =
        records.iter().map(|(header, text)| seal_payload(&key, header, text).expect("short")).collect();

    // The kernel alone, because `open_payloads` turns to the library after a wrong tag.
    let (mut data, mut expected) = (Vec::new(), Vec::new());
    for ((header, text), sealed) in records.iter().zip(&sealed) {
        let head = [&u32::try_from(text.len()).expect("short").to_be_bytes()[..], &header.to_bytes()].concat();
        let (ciphertext, tag) = sealed.split_at(text.len());
        data.extend([&head, ciphertext, &[0; 16]].concat());
        expected.extend([&head, text, tag].concat());
    }
    accelerator::installed().expect("kernels")(Kernel::Open, key.expose(), &mut data);

    let opens_only_others = |changed: SealedPayload<'_>| {
        let mut page: Vec<_> = records.iter().zip(&sealed).map(|((header, _), it)| (header, &it[..])).collect();
        page[place] = changed;
        let texts = records.iter().enumerate().map(|(index, (_, text))| (index != place).then(|| text.clone()));
        open_payloads(&key, &page).map(Result::ok).eq(texts)
    };
    let ((header, text), good) = (&records[place], &sealed[place]);
    let mut flipped = good.clone();
    flipped[random.below(length + 16)] ^= 1 << random.below(8);
    data == expected
        && open_payload(&key, header, good).as_ref() == Ok(text)
        && opens_only_others((&RecordHeader { created_at_ms: 0, ..*header }, good))
        && [&flipped, &good[..15], &[&good[..length], &[0; 16]].concat()]
            .iter()
            .all(|bad| opens_only_others((header, bad)))
}

/// Extreme limbs reach every carry. With `r` = 1 the accumulator is the blocks' sum, which passes through the prime 2^130 - 5.
fn mac_differences(random: &mut Random) -> Vec<String> {
    let max = u128::MAX;
    let mut values =
        vec![0, 1, 2, 3, 4, 5, 1 << 96, 1 << 127, max >> 32, max << 32, u128::from_le_bytes(random.bytes())];
    values.extend((0..6).map(|less| max - less));
    let mut messages = vec![vec![max; 64]];
    for (&first, &second) in values.iter().flat_map(|first| values.iter().map(move |second| (first, second))) {
        messages.extend([
            vec![first, second],
            vec![first, second, 0],
            vec![max, first, second],
            vec![first, second, max, max, 0],
        ]);
    }
    let mut differing = Vec::new();
    for (r, s) in values.iter().flat_map(|r| [(*r, 0), (*r, max)]) {
        let key = [r, s].map(u128::to_le_bytes);
        for message in &messages {
            let bytes: Vec<_> = message.iter().flat_map(|block| block.to_le_bytes()).collect();
            let (mut ours, mut library) =
                (kernel_mac::Poly1305::new(key), poly1305::Poly1305::new(key.as_flattened().into()));
            ours.update_padded(&bytes);
            library.update_padded(&bytes);
            if library.verify(&ours.finish().into()).is_err() {
                differing.push(format!("mac {r:x} {s:x} {message:x?}"));
            }
        }
    }
    differing
}

fn level_agrees(random: &mut Random, count: usize) -> bool {
    let children: Vec<_> = (0..count).map(|_| random.bytes()).collect();
    let mut level = children.clone();
    merkle_level(&mut level);
    let (pairs, odd) = children.as_chunks();
    level.ends_with(odd)
        && pairs.iter().zip(level).all(|([a, b], node)| merkle_node(&Bytes32(*a), &Bytes32(*b)).0 == node)
}

fn paths_agree(random: &mut Random, depth: u16) -> bool {
    let subtrees = [
        (random.bytes(), depth),
        (random.bytes(), 256 - depth),
        ([0; 32], depth),
        ([0xff; 32], depth),
        (random.bytes(), 250),
    ]
    .map(|(key, depth)| LoneLeaf { key: Bytes32(key), leaf: Bytes32(random.bytes()), depth });
    subtree_roots(&subtrees) == subtrees.map(|it| raise(it.leaf, &it.key, 256, it.depth))
}
