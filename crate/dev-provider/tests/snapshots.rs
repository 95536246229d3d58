//! The snapshot store: who may use it, what it accepts, and what outlives retention.

use ed25519_dalek::{Signer, SigningKey};
use remuda_watchtower::signing::sha256;
use remuda_wire::archive::{HistoryPage, SnapshotFile};
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::grant::StreamGrant;
use remuda_wire::preimage::keccak256;
use remuda_wire::snapshot::{SnapshotCoverage, SnapshotManifest, SnapshotScope};
use remuda_wire::{Bytes, Bytes32, Canonical, Signature, Signed, VersionOne};
use serde_json::{json, Value};

use crate::common::{fresh_directory, holder, sign, Provider, Session};
use crate::host::{now_ms, sleep};

struct Member<'a> {
    provider: &'a Provider,
    key: SigningKey,
    grant: StreamGrant,
    clock_behind_ms: u64,
}

impl<'a> Member<'a> {
    fn new(provider: &'a Provider, grant: &str) -> Self {
        Self { provider, key: holder(1), grant: provider.grant(&holder(1), grant), clock_behind_ms: 0 }
    }

    fn signed(&self, route: &str, body: &[u8]) -> Vec<u8> {
        let facts = [&(now_ms() - self.clock_behind_ms).to_be_bytes()[..], &sha256(body).0].concat();
        let request = format!("remuda/snapshots/v1\nPOST /snapshots/{}/{route}\n", self.grant.stream_id);
        let signature = self.key.sign(&sha256(&[request.as_bytes(), &facts].concat()).0).to_bytes();
        [&Bytes::<4096>::new(self.grant.to_bytes()).unwrap().to_bytes()[..], &facts, &signature, body].concat()
    }

    fn post(&self, route: &str, body: &[u8]) -> (u16, Vec<u8>) {
        let path = format!("/snapshots/{}/{route}", self.grant.stream_id);
        let (status, _, answer) = self.provider.http("POST", &path, "application/octet-stream", body);
        (status, answer)
    }

    fn ask(&self, route: &str, body: &[u8]) -> (u16, Vec<u8>) {
        self.post(route, &self.signed(route, body))
    }

    fn json(&self, route: &str, query: &Value) -> Value {
        serde_json::from_slice(&self.ask(route, query.to_string().as_bytes()).1).unwrap()
    }

    fn history(&self, lane: Bytes32) -> HistoryPage {
        HistoryPage::from_bytes(&self.ask(&format!("{lane}/history"), b"").1).unwrap()
    }

    /// Appends a record and returns its checkpoint.
    fn write(&self, lane: Bytes32, text: &str) -> CheckpointReceipt {
        let before = self.history(lane).batches.len();
        Session::open(self.provider, 2).append(lane, text);
        eventually(|| self.history(lane).batches.get(before).map(|batch| batch.checkpoint.receipt))
    }

    /// Lets retention pass for every record. `lane` must not be a document.
    fn expire(&self, lane: Bytes32) {
        self.write(lane, "no document");
        eventually(|| {
            self.provider.control("collect", r#"{"keepMs": 0}"#);
            self.history(lane).batches.is_empty().then_some(())
        });
    }

    fn snapshot(&self, lane: Bytes32, receipt: CheckpointReceipt, content: &[u8]) -> SnapshotFile {
        let mut manifest = SnapshotManifest {
            context: receipt.context,
            stream_id: receipt.stream_id,
            scope: SnapshotScope::Lane(lane),
            snapshot_hash: keccak256(content),
            cbfs_reference: Bytes::new(lane.0.to_vec()).unwrap(),
            covered_through: SnapshotCoverage::CheckpointReceiptDigest(receipt.digest()),
            encryption_generation: 0,
            provider_anchor: receipt.digest(),
            application_signature: Signature::ZERO,
        };
        manifest.application_signature = sign(&self.key, &manifest);
        let content = Bytes::new(content.to_vec()).unwrap();
        SnapshotFile { version: VersionOne, receipt, grant: self.grant.clone(), content, manifest }
    }
}

fn eventually<T>(attempt: impl Fn() -> Option<T>) -> T {
    let mut paced = (0..3_000).inspect(|_| sleep(std::time::Duration::from_millis(10)));
    paced.find_map(|_| attempt()).expect("within 30 seconds")
}

#[test]
fn every_route_needs_fresh_proof_of_a_grant_that_covers_the_lane() {
    let provider = Provider::start(&fresh_directory("store-proof"), &["--control"]);
    let (member, lanes) = (Member::new(&provider, ""), provider.stream().lanes);
    let narrow = Member::new(&provider, &format!(r#", "lanes": ["{}"]"#, lanes[1]));
    let other_key = Member { key: holder(9), ..Member::new(&provider, "") };
    let late = Member { clock_behind_ms: 600_000, ..Member::new(&provider, "") };
    let [get, put, history] = ["get", "put", "history"].map(|action| format!("{}/{action}", lanes[0]));
    let query = json!({ "lanes": [lanes[0].to_string()] }).to_string();
    for route in ["heads", "due", &get, &put, &history] {
        let other_body = [member.signed(route, b""), b"more".to_vec()].concat();
        let other_route = member.signed("other", b"");
        for body in
            [vec![], vec![255; 8], other_key.signed(route, b""), late.signed(route, b""), other_route, other_body]
        {
            assert_eq!(member.post(route, &body).0, 401, "{route}");
        }
        assert_eq!(narrow.ask(route, query.as_bytes()).0, if route == "due" { 200 } else { 403 }, "{route}");
    }
    assert_eq!(Member::new(&provider, r#", "verbs": ["CONSUME", "REPLAY"]"#).ask(&put, b"").0, 403);
    assert_eq!(Member::new(&provider, r#", "verbs": ["APPEND", "CONSUME"]"#).ask(&get, b"").0, 403);
    assert_eq!(member.ask("heads", &vec![b' '; (512 << 10) + 1]).0, 413);
    assert_eq!(member.ask(&get, b""), (200, vec![]));
    provider.control("chain", r#"{"operation": "bump-authorization"}"#);
    assert_eq!(member.ask(&get, b"").0, 401);
}

#[test]
fn records_of_a_document_outlive_retention_until_a_sound_snapshot_covers_them() {
    let provider = Provider::start(&fresh_directory("store-archive"), &["--control", "--retained-bytes", "20000"]);
    let (member, lanes) = (Member::new(&provider, ""), provider.stream().lanes);
    let (lane, other) = (lanes[0], lanes[1]);
    member.json("heads", &json!({ "lanes": [], "documents": [lane.to_string()] }));
    let (first, second) = (member.write(lane, "first"), member.write(lane, "second"));
    let retained = member.history(lane);
    member.expire(other);
    assert_eq!(member.json("due", &json!({}))["lanes"][0]["lane"], lane.to_string());

    let put = |file: &SnapshotFile| member.ask(&format!("{lane}/put"), &file.to_bytes()).0;
    let sound = member.snapshot(lane, second, b"both");
    assert_eq!(put(&SnapshotFile { content: Bytes::new(vec![]).unwrap(), ..sound.clone() }), 400);
    assert_eq!(put(&member.snapshot(other, second, b"both")), 400);
    assert_eq!(put(&member.snapshot(lane, CheckpointReceipt { broker_epoch: 7, ..second }, b"both")), 400);
    assert_eq!(put(&member.snapshot(lane, second, &vec![0; 20_000])), 507);
    let expired = format!(r#", "expiresAtMs": {}"#, second.committed_at_ms - 600_000);
    let unsigned = StreamGrant { signature: Signature::ZERO, ..member.grant.clone() };
    for grant in [provider.grant(&member.key, &expired), unsigned] {
        assert_eq!(put(&SnapshotFile { grant, ..sound.clone() }), 409, "readers would refuse it");
    }
    assert_eq!(member.history(lane), retained);

    assert_eq!((put(&sound), put(&member.snapshot(lane, first, b"older"))), (200, 200));
    assert_eq!(member.ask(&format!("{lane}/get"), b"").1, sound.to_bytes());
    assert_eq!(member.history(lane), retained, "the records that it covers are kept as history");
    member.expire(other);
    assert!(member.history(lane).batches.is_empty());
    assert_eq!(member.json("due", &json!({}))["lanes"], json!([]));

    for _ in 0..2 {
        member.write(lane, &"x".repeat(12_000));
        member.expire(other);
    }
    assert_eq!(member.history(lane).batches.len(), 2, "an only copy is kept, even beyond the budget");
}
