//! The verifier against the conformance vectors, which an independent implementation made.

use remuda_wire::chain::BrokerState;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::record::{FastRecordId, RecordId};
use remuda_wire::{Bytes32, Canonical};
use serde_json::Value;

use super::{Unproven, Verifier};
use crate::Failure;

fn vectors(family: &str) -> Vec<Value> {
    let path = format!("{}/../../vectors/{family}.json", env!("CARGO_MANIFEST_DIR"));
    let mut file: Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    serde_json::from_value(file["vectors"].take()).unwrap()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn bytes(value: &Value) -> Vec<u8> {
    hex::decode(text(value)).unwrap()
}

/// A vector's keys start with the byte of their algorithm.
fn key(value: &Value) -> &str {
    &text(value)[2..]
}

fn verifier(input: &Value, provider_key: &str) -> Verifier {
    Verifier::pinned(provider_key, text(&input["stream_id"])).unwrap().on_chain(text(&input["context"])).unwrap()
}

fn code<T>(outcome: Result<T, Failure>) -> Option<String> {
    outcome.err().map(|failure| failure.code)
}

fn expected(vector: &Value) -> Option<&str> {
    vector["expect"]["err"].as_str()
}

fn frames(input: &Value) -> Vec<(Vec<u8>, ServerMessage)> {
    let frames = input["frames"].as_array().into_iter().flatten().filter(|frame| frame.is_string()).map(bytes);
    frames.filter_map(|frame| Some((frame.clone(), ServerFrame::from_bytes(&frame).ok()?.0))).collect()
}

/// The verdicts that one object earns without the history before it.
const OWN_FAULTS: [&str; 7] = [
    "verify/context-mismatch",
    "verify/stream-mismatch",
    "verify/served-at-mismatch",
    "verify/signature",
    "verify/presence-empty-leaf",
    "verify/proof-disagreement",
    "verify/range-root",
];

#[test]
fn receipts_get_the_verdicts_of_their_vectors() {
    let (mut accepted, mut refused) = (0, 0);
    for vector in vectors("evidence") {
        let input = &vector["in"];
        let verifier = verifier(input, key(&input["provider_key"]));
        let found = ["a", "b"].iter().find_map(|name| code(verifier.receipt(bytes(&input[name]["bytes"]))));
        // Each half of a fork is authentic.
        let own = expected(&vector).filter(|code| !code.starts_with("evidence/"));
        // The verifier tries each framing, so no single decoder's error is the right one.
        let own = own.map(|code| if code.starts_with("decode/") { "misuse/argument" } else { code });
        assert_eq!(found.as_deref(), own, "{}", vector["name"]);
        *(if own.is_some() { &mut refused } else { &mut accepted }) += 1;
    }
    assert!(accepted > 20 && refused > 2, "{accepted} and {refused}");
}

#[test]
fn lane_proofs_get_the_verdicts_of_their_vectors() {
    let (mut accepted, mut refused) = (0, 0);
    for vector in vectors("fast-scoped") {
        let (input, name) = (&vector["in"], text(&vector["name"]));
        let is_own_fault = |code| OWN_FAULTS.contains(&code) && !name.contains("record-foreign-stream");
        if !expected(&vector).is_none_or(is_own_fault) {
            continue;
        }
        let verifier = verifier(input, key(&input["provider_key"]));
        let (mut found, mut records) = (None, Vec::new());
        for (frame, message) in frames(input) {
            match message {
                ServerMessage::Delivery(it) => records.push((it.header.lane_id, it.record_id)),
                ServerMessage::BrokerEpochTransition(_) => found = found.or(code(verifier.receipt(&frame))),
                ServerMessage::Checkpoint(_) if found.is_none() => match verifier.lane_proof(&frame) {
                    Ok(proof) if expected(&vector).is_none() => {
                        for lane in proof.lanes.keys() {
                            let count = records.iter().filter(|(own, _)| own == lane).count();
                            assert_eq!(proof.count(*lane), Ok(count.try_into().unwrap()), "{name}");
                        }
                        assert!(records.drain(..).all(|(_, id)| proof.checkpoint.covers(id)), "{name}");
                    }
                    outcome => found = code(outcome),
                },
                _ => {}
            }
        }
        assert_eq!(found.as_deref(), expected(&vector), "{name}");
        *(if found.is_some() { &mut refused } else { &mut accepted }) += 1;
    }
    assert!(accepted >= 10 && refused > 40, "{accepted} and {refused}");
}

#[test]
fn snapshots_get_the_verdicts_of_their_vectors() {
    let mut checked = 0;
    for vector in vectors("snapshot") {
        let input = &vector["in"];
        // A pinned key stands for the chain reads, and the caller compares the manifest with its own expectations.
        let is_about_caller = expected(&vector).is_some_and(|code| code.starts_with("admission/"));
        let [read] = &input["chain"].as_array().unwrap()[..] else { continue };
        if is_about_caller || expected(&vector) == Some("verify/key-unresolved") {
            continue;
        }
        let stream = BrokerState::from_bytes(&bytes(read)).unwrap().stream.unwrap();
        let verifier = verifier(input, &stream.provider_signing_key.0.to_string());
        let signer = Bytes32::from_bytes(&bytes(&input["application_key"])[1..]).unwrap();
        let (manifest, receipt) = (bytes(&input["manifest"]), bytes(&input["receipt"]));
        let whole = verifier.snapshot(&manifest, &receipt, &bytes(&input["bytes"]), signer);
        assert_eq!(code(whole.clone()).as_deref(), expected(&vector), "{}", vector["name"]);
        if let Ok(whole) = whole {
            assert_eq!(whole.receipt.digest.to_string(), text(&vector["expect"]["ok"]["provider_anchor"]));
            assert_eq!(whole.unproven, [Unproven::Content, Unproven::NoFork]);
            let limits = [Unproven::Signer, Unproven::ContentHash, Unproven::Content, Unproven::NoFork];
            assert_eq!(verifier.anchor(&manifest, &receipt).unwrap().unproven, limits);
        }
        checked += 1;
    }
    assert!(checked > 25, "{checked}");
}

#[test]
fn a_proof_says_nothing_of_other_lanes_batches_or_unpinned_chains() {
    let input = &vectors("fast-scoped")[0]["in"];
    let verifier = Verifier::pinned(key(&input["provider_key"]), text(&input["stream_id"])).unwrap();
    let frames = frames(input);
    let proof = verifier.lane_proof(&frames.last().unwrap().0).unwrap();
    assert_eq!(proof.unproven, [Unproven::Records, Unproven::Partition, Unproven::Chain, Unproven::NoFork]);
    assert_eq!(code(proof.count(Bytes32([7; 32]))).unwrap(), "protocol/coverage-missing");
    let ServerMessage::Delivery(delivery) = &frames[0].1 else { panic!("the vector starts with a record") };
    let RecordId::Fast(id) = delivery.record_id else { panic!("the stream is fast") };
    for other in [FastRecordId { sequence: 6, ..id }, FastRecordId { sequence: 16, ..id }] {
        assert!(!proof.checkpoint.covers(RecordId::Fast(other)));
    }
    assert!(!proof.checkpoint.covers(RecordId::Fast(FastRecordId { broker_epoch: 1, ..id })));
}

#[test]
fn bytes_of_another_kind_and_bad_pins_are_refused() {
    let input = &vectors("evidence")[0]["in"];
    let (verifier, receipt) = (verifier(input, key(&input["provider_key"])), bytes(&input["a"]["bytes"]));
    let refusals = [
        code(verifier.receipt([])),
        code(verifier.receipt(&receipt[1..])),
        code(verifier.lane_proof(&receipt)),
        code(verifier.anchor([], &receipt)),
        code(Verifier::pinned("00", text(&input["stream_id"]))),
        code(Verifier::pinned(key(&input["provider_key"]), "stream")),
        code(verifier.on_chain("01")),
    ];
    assert_eq!(refusals.map(Option::unwrap), ["misuse/argument"; 7]);
}
