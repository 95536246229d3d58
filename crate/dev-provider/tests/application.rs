//! The application's service: members, values and blobs, over real restarts.

use crate::common::keys::{batch, requests};
use crate::common::standard::{answered, append_request};
use crate::common::{bytes32, error_code, fresh_directory, holder, http, Provider, Session};
use ed25519_dalek::SigningKey;
use remuda_wire::grant::StreamGrant;
use remuda_wire::preimage::{keccak256, key_batch_genesis};
use remuda_wire::request::RequestBody;
use remuda_wire::Canonical;
use serde_json::{json, Value};

const JSON: &str = "application/json";

fn key(seed: u8) -> String {
    hex::encode(holder(seed).verifying_key().to_bytes())
}

fn ask(provider: &Provider, method: &str, path: &str, body: &Value) -> (u16, Value) {
    let (status, _, answer) = provider.http(method, path, JSON, body.to_string().as_bytes());
    (status, serde_json::from_slice(&answer).unwrap_or(Value::Null))
}

fn join(provider: &Provider, seed: u8, name: &str) -> (u16, Value) {
    let body = json!({ "name": name, "holderKey": key(seed), "hpkeKey": keccak256(&[seed]).to_string() });
    ask(provider, "POST", "/app/join", &body)
}

fn grant(joined: &Value, name: &str) -> StreamGrant {
    StreamGrant::from_bytes(&hex::decode(joined[name].as_str().expect("a grant")).expect("hex")).expect("canonical")
}

fn open(provider: &Provider, seed: u8, joined: &Value) -> Session {
    Session::with_grant(provider, holder(seed), grant(joined, "grant")).unwrap_or_else(|frames| panic!("{frames:?}"))
}

#[test]
fn whoever_was_removed_reads_and_writes_no_more_until_admitted() {
    let data = fresh_directory("members");
    let provider = Provider::start(&data, &["--class", "standard", "--encrypted", "--lanes", "463"]);
    let (status, _) = ask(&provider, "POST", "/app/join", &json!({ "name": "Ada", "holderKey": key(1) }));
    assert_eq!(status, 400, "no key to seal to");
    let (ada, eve) = (join(&provider, 1, "Ada").1, join(&provider, 2, "Eve").1);
    let mut eves = open(&provider, 2, &eve);
    assert_eq!(eves.stream.lanes.len(), 463);
    let body = RequestBody::Append(append_request(&eves, eves.stream.lanes[462], "hello"));
    assert!(answered(&mut eves, body).is_ok());

    assert_eq!(ask(&provider, "DELETE", &format!("/app/members/{}", key(2)), &Value::Null).0, 204);
    let body = RequestBody::Append(append_request(&eves, eves.stream.lanes[0], "still here"));
    assert_eq!(error_code(&eves.request(body)), 3904);
    assert_eq!(join(&provider, 2, "Eve").0, 403);
    provider.kill();
    let provider = Provider::start(&data, &["--class", "standard", "--encrypted", "--lanes", "463"]);
    assert_eq!(join(&provider, 2, "Eve").0, 403, "over a restart");
    open(&provider, 1, &join(&provider, 1, "Ada").1);
    let members = provider.json("GET", "/app/members", "");
    let removed = members["members"].as_array().expect("members").iter().filter(|it| !it["removedAtMs"].is_null());
    assert_eq!(removed.map(|member| member["name"].as_str()).collect::<Vec<_>>(), [Some("Eve")]);

    // The remaining members agree on the next generation; its batch comes first.
    assert_eq!(ask(&provider, "POST", "/app/generation", &Value::Null).0, 409);
    let info = provider.json("GET", "/demo/info", "");
    let rotation = SigningKey::from_bytes(&bytes32(info["rotationSeed"].as_str().expect("a seed")).0);
    let ada = if ada["member"]["addedAtMs"].is_u64() { join(&provider, 1, "Ada").1 } else { panic!("{ada}") };
    let mut session = Session::with_grant(&provider, holder(1), grant(&ada, "keyGrant")).expect("a session");
    let main = session.stream.clone();
    session.stream.stream_id = bytes32(info["keyStreamId"].as_str().expect("a key stream"));
    let genesis = key_batch_genesis(&main.context, &session.stream.stream_id);
    let (batch, envelopes) = batch(&main, &rotation, 1, genesis, 1);
    for body in requests(session.stream.stream_id, &batch, &envelopes) {
        answered(&mut session, body).expect("accepted");
    }
    assert_eq!(ask(&provider, "POST", "/app/generation", &Value::Null), (200, json!({ "generation": 1 })));

    let again = json!({ "name": "Eve again", "hpkeKey": keccak256(&[2]).to_string() });
    assert_eq!(ask(&provider, "PUT", &format!("/app/members/{}", key(2)), &again).0, 200);
    open(&provider, 2, &join(&provider, 2, "Eve").1);
}

/// A request with one more header: the version that its answer names.
fn put(provider: &Provider, name: &str, condition: &str, value: &str) -> (u16, Option<String>) {
    let mime = format!("{JSON}{condition}");
    let (status, headers, _) = http(&provider.address, "PUT", &format!("/app/values/{name}"), &mime, value.as_bytes());
    let tag = headers.lines().find_map(|line| line.strip_prefix("etag: "));
    (status, tag.map(str::to_owned))
}

#[test]
fn a_value_is_replaced_only_by_whoever_read_it() {
    let data = fresh_directory("values");
    let provider = Provider::start(&data, &[]);
    assert_eq!(put(&provider, "tree", "", "1").0, 428);
    assert_eq!(put(&provider, "tree", "\r\nif-match: \"1\"", "1").0, 412);
    assert_eq!(put(&provider, "tree", "\r\nif-none-match: *", "[1]"), (204, Some("\"1\"".into())));
    assert_eq!(put(&provider, "tree", "\r\nif-none-match: *", "[2]").0, 412);
    assert_eq!(put(&provider, "tree", "\r\nif-match: \"1\"", "[3]"), (204, Some("\"2\"".into())));
    assert_eq!(put(&provider, "tree", "\r\nif-match: \"1\"", "[4]").0, 412);
    assert_eq!(put(&provider, "tree", "\r\nif-match: \"2\"", "[4").0, 400);
    provider.kill();
    let provider = Provider::start(&data, &[]);
    assert_eq!(provider.json("GET", "/app/values", ""), json!({ "tree": 2 }));
    assert_eq!(provider.json("GET", "/app/values/tree", ""), json!([3]));
    assert_eq!(ask(&provider, "GET", "/app/values/other", &Value::Null).0, 404);
}

#[test]
fn a_blob_is_what_its_address_says_and_stays_within_its_room() {
    let data = fresh_directory("blobs");
    let provider = Provider::start(&data, &["--blob-bytes", "10"]);
    // SHA-256 of "abc" (FIPS 180-2, appendix B.1), of "" and of "hello world".
    let abc = "/app/blobs/ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    let empty = "/app/blobs/e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    let long = "/app/blobs/b94d27b9934d3e08a52e52d7da7dabfac484efe37a5380ee9088f7ace2efcde9";
    let put = |provider: &Provider, path: &str, body: &[u8]| provider.http("PUT", path, "", body).0;
    assert_eq!(
        [put(&provider, abc, b"abd"), put(&provider, abc, b"abc"), put(&provider, abc, b"abc")],
        [422, 201, 204]
    );
    assert_eq!([put(&provider, long, b"hello world"), put(&provider, empty, b"")], [507, 201]);
    provider.kill();
    let provider = Provider::start(&data, &["--blob-bytes", "14"]);
    assert_eq!(put(&provider, long, b"hello world"), 201, "what is there counts, and nothing twice");
    let (status, headers, body) = provider.http("GET", abc, "", &[]);
    assert_eq!((status, body.as_slice()), (200, b"abc".as_slice()));
    assert!(headers.contains("immutable"), "{headers}");
    assert_eq!(provider.http("GET", &abc.replace("ba", "bb"), "", &[]).0, 404);
}

#[test]
fn the_wiki_hides_its_root_and_changes_the_key_when_a_member_is_removed() {
    let (data, arguments) = (fresh_directory("wiki"), ["--encrypted", "--lanes", "465"]);
    let access =
        |provider: &Provider, number| ask(provider, "POST", "/app/access", &json!({ "holderKey": key(number) }));
    let provider = Provider::start(&data, &arguments);
    assert_eq!(access(&provider, 1).0, 403);
    join(&provider, 1, "Ada");
    join(&provider, 2, "Eve");
    let unusable = json!({ "name": "Zero", "hpkeKey": "00".repeat(32) });
    assert_eq!(ask(&provider, "PUT", &format!("/app/members/{}", key(3)), &unusable).0, 200);
    let before = access(&provider, 2).1["dataKeys"].clone();
    assert_eq!(before.as_array().map(Vec::len), Some(1));
    assert_eq!(ask(&provider, "DELETE", &format!("/app/members/{}", key(2)), &Value::Null).0, 204);

    provider.kill();
    let provider = Provider::start(&data, &arguments);
    assert_eq!(access(&provider, 2).0, 403);
    let after = access(&provider, 1).1["dataKeys"].clone();
    assert_eq!((&after[0], &after[1]["generation"]), (&before[0], &json!("1")));
    assert_ne!(after[1]["key"], before[0]["key"]);
    assert!(provider.json("GET", "/demo/info", "")["rotationSeed"].is_null());
}
