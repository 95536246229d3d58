//! The provider as a library: one connection without a socket, on a clock that a test moves.

use std::sync::Arc;
use std::time::Duration;

use crate::common::group::{ack, config, create, Followed};
use crate::common::keys::{batch, requests};
use crate::common::standard::append_request;
use crate::common::{bytes32, holder, sign, Session, Stream};
use ed25519_dalek::SigningKey;
use remuda_broker::clock::Clock;
use remuda_broker::exchange::Connection;
use remuda_dev_provider::demo;
use remuda_dev_provider::settings::{Class, Settings};
use remuda_dev_provider::site::Site;
use remuda_store::Store;
use remuda_wire::frame::{ClientFrame, ClientMessage, ServerFrame, ServerMessage};
use remuda_wire::grant::StreamGrant;
use remuda_wire::group::{DeliveryStateAction as Action, GroupMode};
use remuda_wire::preimage::{keccak256, key_batch_genesis};
use remuda_wire::request::{
    AppendRequest, CloseLaneRequest, CreateLaneRequest, Credit, CreditRequest, OpenSubscriptionRequest, RequestBody,
    StandardGroupSource, SubscriptionSource, VerificationMode,
};
use remuda_wire::session::{CompleteSession, OpenSession, SessionProof};
use remuda_wire::{Bytes32, Canonical, ProviderEpoch, Signature, Signed};
use serde_json::json;
use tokio::sync::watch;
use tokio::time::Instant;

fn virtual_clock() -> Clock {
    let start = Instant::now();
    Clock::Virtual(Arc::new(move || {
        1_900_000_000_000 + u64::try_from(start.elapsed().as_millis()).expect("this millennium")
    }))
}

fn frames(bytes: Vec<Vec<u8>>) -> Vec<ServerMessage> {
    bytes.iter().map(|bytes| ServerFrame::from_bytes(bytes).expect("canonical").0).collect()
}

async fn ask(connection: &mut Connection<'_>, message: ClientMessage) -> Vec<ServerMessage> {
    frames(connection.receive(vec![ClientFrame(message)]).await.expect("a store"))
}

/// Opens a session with every verb of the main stream; `more` is of its grant.
async fn open(site: &Site, connection: &mut Connection<'_>, more: serde_json::Value) -> Session {
    let (env, key) = (&site.exchange.env, holder(1));
    let stream = Stream {
        context: env.chain.context().clone(),
        stream_id: env.stream_id(),
        provider_key: env.stream().provider_signing_key.0,
        authority: Bytes32(site.keys.authority().verifying_key().to_bytes()),
        lanes: site.lanes.iter().map(|lane| lane.id).collect(),
    };
    let verbs = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "LANE_ADMIN"];
    let mut request = json!({ "holderKey": hex::encode(key.verifying_key().to_bytes()), "verbs": verbs });
    request.as_object_mut().expect("an object").extend(more.as_object().cloned().into_iter().flatten());
    let request = serde_json::from_value(request).expect("a request");
    let answer = serde_json::to_value(demo::grant(&request, site).expect("a grant"));
    let bytes = hex::decode(answer.expect("JSON")["grant"].as_str().expect("text")).expect("hexadecimal");
    let grant = StreamGrant::from_bytes(&bytes).expect("a canonical grant");
    let (request_id, stream_id, grant_id) = (keccak256(b"open"), grant.stream_id, grant.digest());
    let mut answer = ask(connection, ClientMessage::OpenSession(OpenSession { request_id, stream_id, grant })).await;
    let Some(ServerMessage::SessionChallenge(challenge)) = answer.pop() else { panic!("{answer:?}") };
    let mut proof = SessionProof {
        context: challenge.context,
        stream_id,
        provider_epoch: ProviderEpoch,
        grant_id,
        session_id: challenge.session_id,
        challenge: challenge.challenge,
        signature: Signature::ZERO,
    };
    proof.signature = sign(&key, &proof);
    let mut answer = ask(connection, ClientMessage::CompleteSession(CompleteSession { request_id, proof })).await;
    let Some(ServerMessage::SessionOpened(opened)) = answer.pop() else { panic!("{answer:?}") };
    let (address, inbox) = (String::new(), Vec::new());
    Session { address, socket: None, stream, key, id: opened.session_id, counter: 0, inbox }
}

async fn request(connection: &mut Connection<'_>, session: &mut Session, body: RequestBody) -> Vec<ServerMessage> {
    session.counter += 1;
    let request = session.prepare(session.counter, body);
    let answer = ask(connection, ClientMessage::Request(request)).await;
    assert!(matches!(answer.first(), Some(ServerMessage::Response(_))), "{answer:?}");
    answer
}

#[tokio::test(start_paused = true)]
async fn a_lease_runs_out_when_the_virtual_clock_says_so() {
    let settings = Settings { class: Class::Standard, ..Settings::default() };
    let store = Arc::new(Store::in_memory());
    let clock = virtual_clock();
    let (_stop, closing) = watch::channel(false);
    let site = Site::open(&settings, store, clock.clone(), "127.0.0.1:1", closing).expect("a site");
    let mut connection = Connection::new(&site.exchange);
    let mut session = open(&site, &mut connection, json!({})).await;
    let mut config = config(session.stream.lanes[0], keccak256(b"group"), GroupMode::StrictFifo);
    config.visibility_timeout_ms = 30_000;
    config.max_attempts = 2;
    let body = create(&session, &config);
    request(&mut connection, &mut session, body).await;
    let id = keccak256(b"sub");
    let mut group = Followed::new(&session, id, &config, None);
    let source = StandardGroupSource { lane_id: config.lane_id, group_id: config.group_id };
    let open = OpenSubscriptionRequest {
        stream_id: session.stream.stream_id,
        subscription_id: id,
        source: SubscriptionSource::StandardGroup(source),
        after_group_receipt: None,
        verification: VerificationMode::None,
    };
    let answer = request(&mut connection, &mut session, RequestBody::OpenSubscription(open)).await;
    group.judge(answer).expect("honest");
    let credit = Credit { subscription_id: id, records: 10, bytes: 1_000 };
    let credit = RequestBody::Credit(CreditRequest { stream_id: session.stream.stream_id, credit });
    request(&mut connection, &mut session, credit).await;
    let mut append = append_request(&session, config.lane_id, "once");
    append.client_created_at_ms = clock.now_ms();
    let began = Instant::now();
    let answer = request(&mut connection, &mut session, RequestBody::Append(append)).await;
    group.judge(answer).expect("honest");
    // Nobody settles it: twice thirty seconds pass, of which this test waits for none.
    while group.verifier.chain().terminal() == 0 {
        let pushed = frames(connection.ready().await.expect("a store"));
        group.judge_pushed(pushed).expect("honest");
    }
    let lease = Action::LeaseIssue;
    assert_eq!(group.actions, [Action::GroupCreate, lease, Action::LeaseExpire, lease, Action::AttemptsExhaust]);
    let passed = began.elapsed();
    assert!((Duration::from_secs(60)..Duration::from_secs(61)).contains(&passed), "{passed:?}");
}

/// The operations of §14.3 that a request brings about, each with its method. What is acknowledged is all there or not at
/// all because it is one transaction.
#[tokio::test(start_paused = true)]
async fn each_commit_set_is_one_transaction() {
    let store = Arc::new(Store::in_memory());
    let (_stop, closing) = watch::channel(false);
    let settings = Settings { class: Class::Standard, encrypted: true, ..Settings::default() };
    let clock = virtual_clock();
    let site = Site::open(&settings, Arc::clone(&store), clock.clone(), "127.0.0.1:1", closing).expect("a site");
    let mut connection = Connection::new(&site.exchange);
    let hpke = json!({ "hpkeKey": keccak256(b"member").to_string() });
    let mut session = open(&site, &mut connection, hpke).await;
    let (stream_id, lane_id) = (session.stream.stream_id, session.stream.lanes[0]);
    let config = config(lane_id, keccak256(b"group"), GroupMode::StrictFifo);
    let id = keccak256(b"sub");
    let append = AppendRequest { client_created_at_ms: clock.now_ms(), ..append_request(&session, lane_id, "once") };
    let source = StandardGroupSource { lane_id, group_id: config.group_id };
    let lane_nonce = keccak256(b"lane");
    let created = remuda_wire::preimage::lane_id(&stream_id, &lane_nonce);
    let steps = [
        create(&session, &config),
        RequestBody::Append(append),
        RequestBody::CreateLane(CreateLaneRequest { stream_id, lane_nonce, metadata_hash: Bytes32::ZERO }),
        RequestBody::CloseLane(CloseLaneRequest { stream_id, lane_id: created }),
    ];
    for body in steps {
        let (method, before) = (body.method(), store.commits());
        request(&mut connection, &mut session, body).await;
        assert_eq!(store.commits(), before + 1, "{method:?}");
    }
    let opening = RequestBody::OpenSubscription(OpenSubscriptionRequest {
        stream_id,
        subscription_id: id,
        source: SubscriptionSource::StandardGroup(source),
        after_group_receipt: None,
        verification: VerificationMode::None,
    });
    request(&mut connection, &mut session, opening).await;
    let credit = Credit { subscription_id: id, records: 1, bytes: 1_000 };
    let before = store.commits();
    let answer = request(&mut connection, &mut session, RequestBody::Credit(CreditRequest { stream_id, credit })).await;
    assert_eq!(store.commits(), before + 1, "a lease is issued");
    let leased = answer.into_iter().find_map(|frame| match frame {
        ServerMessage::Delivery(delivery) => delivery.lease,
        _ => None,
    });
    request(&mut connection, &mut session, ack(&leased.expect("a lease").reference)).await;
    assert_eq!(store.commits(), before + 2, "and settled");

    let info = serde_json::to_value(demo::info(&site, &site.address)).expect("JSON");
    let text = |name: &str| info[name].as_str().expect("text").to_owned();
    let key_stream = bytes32(&text("keyStreamId"));
    let main = session.stream.clone();
    let mut session = open(&site, &mut connection, json!({ "stream": key_stream.to_string() })).await;
    session.stream.stream_id = key_stream;
    let rotation = SigningKey::from_bytes(&bytes32(&text("rotationSeed")).0);
    let (batch, envelopes) = batch(&main, &rotation, 1, key_batch_genesis(&main.context, &key_stream), 3);
    for body in requests(key_stream, &batch, &envelopes) {
        let (method, before) = (body.method(), store.commits());
        request(&mut connection, &mut session, body).await;
        assert_eq!(store.commits(), before + 1, "{method:?}");
    }
}
