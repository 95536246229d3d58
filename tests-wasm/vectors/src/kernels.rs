//! Compares each SIMD kernel with its library, at every block boundary and on random inputs.

use remuda_testkit::builder::Provider;
use remuda_testkit::random::Random;
use remuda_verify::payload::{open_payload, seal_payload};
use remuda_verify::secret::SecretBytes;
use remuda_wire::accelerator::{self, Kernel};
use remuda_wire::preimage::bulk::{merkle_level, raise, subtree_roots, LeafHasher, LoneLeaf};
use remuda_wire::preimage::{fast_record_digest, lane_leaf_digest, merkle_node};
use remuda_wire::record::{FastRecordId, RecordHeader, RecordKind, RecordOrigin};
use remuda_wire::{Bytes24, Bytes32, ProviderEpoch};
use wasm_bindgen::prelude::wasm_bindgen;

/// Names each comparison that differs.
#[wasm_bindgen(js_name = compareKernels)]
pub fn compare_kernels(seed: u32) -> Vec<String> {
    let random = &mut Random::new(seed.into());
    let lengths = || (0..700).chain([1_024, 16_383, 16_384, 262_144]);
    let mut differing = Vec::new();
    differing.extend(lengths().filter(|length| !leaves_agree(random, *length)).map(|it| format!("leaves {it}")));
    differing.extend(lengths().filter(|length| !cipher_agrees(random, *length)).map(|it| format!("cipher {it}")));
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
        hasher.push(&context, &id, &header, &payload);
        lane_leaf_digest(&fast_record_digest(&context, &id, &header, &payload))
    });
    hasher.finish() == expected
}

fn cipher_agrees(random: &mut Random, length: usize) -> bool {
    let (key, (header, plaintext)) = (SecretBytes::new(random.bytes()), record(random, length));
    let mut sealed = seal_payload(&key, &header, &plaintext).expect("a short payload");
    // The kernel alone too, because `open_payload` turns to the library after a wrong tag.
    let mut data = [&[0; 64], &plaintext[..]].concat();
    accelerator::installed().expect("kernels")(
        Kernel::XChaCha20,
        &[&key.expose()[..], &header.nonce.0].concat(),
        &mut data,
    );
    let opens = data[64..] == sealed[..length] && open_payload(&key, &header, &sealed) == Ok(plaintext);
    let is_bound = open_payload(&key, &RecordHeader { created_at_ms: 0, ..header }, &sealed).is_err();
    sealed[random.below(length + 16)] ^= 1 << random.below(8);
    opens && is_bound && open_payload(&key, &header, &sealed).is_err()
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
