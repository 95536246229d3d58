//! The vectors of `spec/AUTHORS.md`, and the check for repeats.

use ed25519_dalek::{Signer, SigningKey};
use remuda_verify::authors::{
    dated_id, point_after, signed_payload, AuthorVerifier, Authorship, Binding, Carrier, Certificate, Envelope,
    Subject, UnsignedRecord,
};
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Canonical, Signature};
use serde_json::Value;

fn file() -> Value {
    serde_json::from_str(include_str!("../../../pkg/test/vectors/authors.json")).unwrap()
}

fn bytes(value: &Value) -> Vec<u8> {
    hex::decode(value.as_str().unwrap()).unwrap()
}

fn id(value: &Value) -> Bytes32 {
    Bytes32::from_bytes(&bytes(value)).unwrap()
}

fn certificate(value: &Value) -> Certificate {
    Certificate {
        user: value["user"].as_str().unwrap().into(),
        key: id(&value["key"]),
        tenure: value["tenure"].as_u64().unwrap().try_into().unwrap(),
        signature: Signature::from_bytes(&bytes(&value["signature"])).unwrap(),
        until: value["until"].as_str().and_then(point_after),
    }
}

fn verifier(file: &Value) -> AuthorVerifier {
    let mut verifier = AuthorVerifier::new(id(&file["streamId"]), id(&file["authority"]));
    verifier.admit(file["certificates"].as_array().unwrap().iter().map(certificate).collect()).unwrap();
    verifier
}

fn binding(file: &Value) -> Binding {
    Binding { lane_id: id(&file["lane"]), message_id: id(&file["messageId"]) }
}

fn record<'a>(file: &Value, payload: &'a [u8], next_sequence: u64) -> Subject<'a> {
    let end = StreamPoint { broker_epoch: 0, next_sequence };
    Subject { binding: binding(file), carrier: Carrier::Record, end, payload }
}

#[test]
fn each_vector_gets_its_verdict() {
    let file = file();
    for vector in file["vectors"].as_array().unwrap() {
        let payload = bytes(&vector["payload"]);
        let mut subject = record(&file, &payload, 0);
        subject.end = point_after(vector["place"].as_str().unwrap()).unwrap();
        if vector["isSnapshot"] == true {
            (subject.carrier, subject.binding.message_id) = (Carrier::Snapshot, Bytes32::ZERO);
        }
        let verdict = verifier(&file).judge(&subject);
        let expected = (vector["authorship"].as_str().unwrap(), vector["author"].as_str());
        assert_eq!((verdict.name(), verdict.author()), expected, "{}", vector["name"]);
    }
}

#[test]
fn rights_dates_and_stamps_decide_as_in_their_vectors() {
    let file = file();
    let rights: Value = serde_json::from_str(include_str!("../../../pkg/test/vectors/authors-rights.json")).unwrap();
    for vector in rights["vectors"].as_array().unwrap() {
        let (mut verifier, payload) = (verifier(&file), bytes(&vector["payload"]));
        let until = vector["until"].as_str().and_then(point_after);
        let signer = Certificate { until, ..certificate(&file["certificates"][0]) };
        verifier.restrict(&signer.id(&id(&file["streamId"])), bytes(&vector["rights"]));
        verifier.admit(vec![signer]).unwrap();
        let mut subject = record(&file, &payload, 0);
        subject.end = point_after(vector["place"].as_str().unwrap()).unwrap();
        subject.binding.message_id = id(vector.get("messageId").unwrap_or(&file["messageId"]));
        let receipt = vector.get("receipt").map(bytes);
        if receipt.is_some() {
            (subject.carrier, subject.binding.message_id) = (Carrier::Snapshot, Bytes32::ZERO);
        }
        let verdict = verifier.judge_anchored(&subject, &receipt.unwrap_or_default());
        assert_eq!(verdict.name(), vector["authorship"], "{}", vector["name"]);
        if verdict.author().is_some() {
            let envelope = Envelope::parse(&payload).unwrap();
            assert!(vector.get("content").is_none_or(|content| bytes(content) == envelope.content));
            let date = envelope.signed_at_ms(&subject.binding.message_id);
            assert_eq!(date, vector["signedAtMs"].as_u64(), "{}", vector["name"]);
            if let Some(expected) = vector.get("messageId") {
                assert_eq!(dated_id(date.unwrap(), id(&file["messageId"])), id(expected));
            }
        }
    }
}

#[test]
fn a_writer_signs_small_content_and_the_digest_of_large_content() {
    let file = file();
    let large: Value = serde_json::from_str(include_str!("../../../pkg/test/vectors/authors-digest.json")).unwrap();
    let (stream_id, key) = (id(&file["streamId"]), SigningKey::from_bytes(&id(&file["signerSeed"]).0));
    let own = certificate(&file["certificates"][0]).id(&stream_id);
    let sign = |content: &[u8]| {
        signed_payload(&stream_id, &binding(&file), own, content, |message| Signature(key.sign(message).to_bytes()))
    };
    assert_eq!(sign(b"hello"), bytes(&file["vectors"][0]["payload"]));
    let mut payload = sign(&vec![b'x'; large["bytes"].as_u64().unwrap().try_into().unwrap()]);
    assert!(payload.starts_with(&bytes(&large["header"])));
    assert_eq!(verifier(&file).judge(&record(&file, &payload, 1)).author(), Some("Zoë"));
    payload.push(0);
    assert_eq!(verifier(&file).judge(&record(&file, &payload, 1)), Authorship::Forged);
}

#[test]
fn a_record_that_is_signed_anew_keeps_its_date() {
    let file = file();
    let rights: Value = serde_json::from_str(include_str!("../../../pkg/test/vectors/authors-rights.json")).unwrap();
    let (stream_id, key) = (id(&file["streamId"]), SigningKey::from_bytes(&id(&file["signerSeed"]).0));
    let own = certificate(&file["certificates"][0]).id(&stream_id);
    for name in ["a date in the payload", "a date in the message id"] {
        let vector = rights["vectors"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap();
        let binding =
            Binding { message_id: id(vector.get("messageId").unwrap_or(&file["messageId"])), ..binding(&file) };
        let record = UnsignedRecord::new(binding, own, b"hello", vector["signedAtMs"].as_u64());
        let signature = Signature(key.sign(&record.message(&stream_id)).to_bytes());
        assert_eq!(record.with_signature(&signature), bytes(&vector["payload"]), "{name}");
    }
}

#[test]
fn content_that_ends_like_a_date_stays_whole() {
    let (file, content) = (file(), [&[b' '; 24][..], b"\r\t\r \r\r\t\n"].concat());
    let binding = Binding { message_id: dated_id(1_800_000_000_123, Bytes32::ZERO), ..binding(&file) };
    let payload = signed_payload(&id(&file["streamId"]), &binding, [1; 16], &content, |_| Signature::ZERO);
    let envelope = Envelope::parse(&payload).unwrap();
    assert_eq!((envelope.content, envelope.signed_at_ms(&binding.message_id)), (&content[..], Some(1_800_000_000_123)));
}

#[test]
fn a_signature_counts_only_at_its_first_durable_place() {
    let (file, mut verifier) = (file(), verifier(&file()));
    let payload = bytes(&file["vectors"][0]["payload"]);
    let mut judge = |carrier, at| verifier.judge(&Subject { carrier, ..record(&file, &payload, at) }).name();
    assert_eq!(
        [judge(Carrier::ProvisionalRecord, 1), judge(Carrier::Record, 2), judge(Carrier::Record, 2)],
        ["verified"; 3]
    );
    assert_eq!([judge(Carrier::Record, 3), judge(Carrier::ProvisionalRecord, 4)], ["repeated"; 2]);
    assert_eq!(judge(Carrier::DocumentRecord, 5), "verified");
}

#[test]
fn a_false_certificate_is_refused_and_a_removal_stays() {
    let (file, mut verifier) = (file(), verifier(&file()));
    assert!(verifier.admit(vec![certificate(&file["falseCertificate"])]).is_err());
    verifier.admit(vec![Certificate { until: None, ..certificate(&file["certificates"][1]) }]).unwrap();
    let removed = file["vectors"].as_array().unwrap().iter().find(|vector| vector["authorship"] == "removed").unwrap();
    let (payload, end) = (bytes(&removed["payload"]), point_after(removed["place"].as_str().unwrap()).unwrap());
    assert_eq!(verifier.judge(&Subject { end, ..record(&file, &payload, 0) }), Authorship::Removed);
}

#[test]
fn only_a_right_that_has_not_ended_makes_a_writer() {
    let file = file();
    let lane = binding(&file).lane_id;
    let [member, removed] = [0, 1].map(|at| certificate(&file["certificates"][at]).id(&id(&file["streamId"])));
    let span = |after: u128, until: u128| [&[0; 16][..], &after.to_be_bytes(), &until.to_be_bytes(), &[0; 4]].concat();
    for (name, signer, rights, expected) in [
        ("the owner", [0; 16], None, true),
        ("an unknown key", [1; 16], None, false),
        ("a member without listed rights", member, None, true),
        ("an editor", member, Some(span(0, u128::MAX)), true),
        ("a former editor", member, Some(span(0, 9)), false),
        ("a removed member", removed, Some(span(0, u128::MAX)), false),
        ("a readmitted member", removed, Some(span(u128::MAX / 2, u128::MAX)), true),
    ] {
        let mut verifier = verifier(&file);
        if let Some(rights) = rights {
            verifier.restrict(&signer, rights);
        }
        assert_eq!(verifier.is_writer(&signer, &lane), expected, "{name}");
    }
}

#[test]
fn the_package_refuses_the_same_verdicts() {
    use Authorship::{Forged, Owner, Relayed, Removed, Repeated, UnknownKey, Unsigned, User};
    let all = [User("alice".into()), Owner, Relayed, Unsigned, Forged, Repeated, Removed, UnknownKey];
    let refused: Vec<_> = all.iter().filter(|it| it.is_refused()).map(Authorship::name).collect();
    let list = format!("REFUSED_AUTHORSHIPS: unknown[] = {refused:?};");
    assert!(include_str!("../../../pkg/src/cbqs/messages/message.ts").contains(&list), "message.ts needs {list}");
}

#[test]
fn a_page_of_many_authors_has_the_verdicts_of_the_library() {
    let file = file();
    let (stream_id, owner) = (id(&file["streamId"]), SigningKey::from_bytes(&[255; 32]));
    let public = |signer: &SigningKey| Bytes32(signer.verifying_key().to_bytes());
    let mut verifier = AuthorVerifier::new(stream_id, public(&owner));
    let mut payloads = Vec::new();
    // These authors get no table, a small one and a large one. There are more of them than keys are kept.
    for (seed, count) in (0..110).map(|seed| (seed, 2)).chain([(110, 20), (111, 300)]) {
        let signer = SigningKey::from_bytes(&[seed; 32]);
        let key = public(&signer);
        let statement = [&b"remuda/author-certificate/v1\n"[..], &stream_id.0, &key.0, &[0; 4], b"ada"].concat();
        let signature = Signature(owner.sign(&statement).to_bytes());
        let certificate = Certificate { user: "ada".into(), key, tenure: 0, signature, until: None };
        let sign = |message: &[u8]| Signature(signer.sign(message).to_bytes());
        for number in 0..count {
            let content = format!("message {number}");
            let mut payload =
                signed_payload(&stream_id, &binding(&file), certificate.id(&stream_id), content.as_bytes(), sign);
            let is_honest = number % 7 != 1;
            *payload.last_mut().unwrap() ^= u8::from(!is_honest);
            payloads.push((number, payload, is_honest));
        }
        verifier.admit(vec![certificate]).unwrap();
    }
    payloads.push((5, b"unsigned".to_vec(), false));
    payloads.sort_by_key(|(number, ..)| *number);
    let subjects: Vec<_> = payloads.iter().map(|(_, payload, _)| record(&file, payload, 1)).collect();
    let expected: Vec<_> = payloads.iter().map(|(.., is_honest)| *is_honest).collect();
    assert_eq!(verifier.check_signatures(&subjects), expected);
    for subject in &subjects {
        assert_eq!(verifier.judge(subject), verifier.judge_without_table(subject, &[]));
    }
}
