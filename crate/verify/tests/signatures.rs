//! The table of a key beside the library. `testkit/tests/edge_signatures.rs` compares many more cases.

use ed25519_dalek::{Signer, SigningKey};
use remuda_testkit::edge_signature::{Comparison, EdgeCases};
use remuda_verify::signature::PublicKey;
use remuda_wire::{Bytes32, Signature};

fn key(seed: u8) -> (SigningKey, PublicKey) {
    let signer = SigningKey::from_bytes(&[seed; 32]);
    let key = PublicKey::parse(&Bytes32(signer.verifying_key().to_bytes())).unwrap();
    (signer, key)
}

#[test]
fn edge_cases_get_the_strict_verdict() {
    assert!(Comparison::of(EdgeCases::new(1).take(300)).differing.is_empty());
    assert!(key(1).1 == key(1).1 && key(1).1 != key(2).1);
}

#[test]
fn busy_keys_get_a_bounded_number_of_tables_and_each_signature_its_own_verdict() {
    if remuda_testkit::isolation::ran_in_own_process() {
        return;
    }
    let signature = Signature(key(1).0.sign(&[1; 32]).to_bytes());
    let signed = [1, 2, 1].map(|digest| (Bytes32([digest; 32]), signature));
    let accepts = |key: &PublicKey| key.verify_ahead(&signed).iter().map(Option::is_some).collect::<Vec<_>>();
    let mut keys: Vec<_> = (0..128).map(|_| key(1).1).collect();
    for (number, key) in keys.iter().enumerate() {
        assert!((0..2).all(|_| accepts(key) == [false; 3]), "the library judges the first ones");
        // The base point has one of the 128 small tables.
        assert_eq!(accepts(key), [number < 127, false, number < 127]);
    }
    keys.swap_remove(0);
    assert_eq!(accepts(&keys[0]), [true, false, true], "a dropped key makes room");
}
