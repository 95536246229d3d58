//! The shares of sessions, challenges, groups and bookkeeping. The world's `shares.test.ts` has the other limits.

use std::time::Duration;

use ed25519_dalek::{Signer, SigningKey};
use remuda_broker::exchange::{Connection, Exchange};
use remuda_broker::groups::Settlement;
use remuda_broker::signer::{random32, sign};
use remuda_registry::instruction::{Action, RotationKeyUpdate, UpdateStream};
use remuda_wire::chain::DeliveryClass::{Fast, Standard};
use remuda_wire::frame::{ClientFrame, ClientMessage, ServerFrame, ServerFrameBatch, ServerMessage};
use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::group::GroupConfig;
use remuda_wire::preimage::signing_key_id;
use remuda_wire::request::{CreateGroupRequest, FastSource, RequestBody, SubscriptionSource};
use remuda_wire::scope::LaneScope;
use remuda_wire::session::{CompleteSession, OpenSession, SessionChallenge, SessionProof};
use remuda_wire::{Bytes32, Canonical, ProviderEpoch, Signature};
use sha2::{Digest, Sha256};
use tokio::time::timeout;

use crate::cost::{create_group, lease, leases};
use crate::peer::Peer;
use crate::world::World;

const ALICE: u8 = 2;
const MALLORY: u8 = 3;
/// Four fifths of 4,096.
const SHARE: usize = 3_276;

fn refusal(answer: ServerMessage) -> String {
    let ServerMessage::Error(error) = answer else { panic!("{answer:?}") };
    format!("{error:?}")
}

fn opening(grant: &StreamGrant) -> ClientMessage {
    ClientMessage::OpenSession(OpenSession {
        request_id: Bytes32::ZERO,
        stream_id: grant.stream_id,
        grant: grant.clone(),
    })
}

async fn poll(exchange: &Exchange, message: ClientMessage) -> ServerMessage {
    ServerFrameBatch::from_bytes(&exchange.answer(vec![ClientFrame(message)]).await.unwrap()).unwrap().0.remove(0).0
}

async fn challenge(exchange: &Exchange, grant: &StreamGrant) -> SessionChallenge {
    let ServerMessage::SessionChallenge(challenge) = poll(exchange, opening(grant)).await else { panic!("refused") };
    challenge
}

fn answer(challenge: SessionChallenge, seed: u8) -> ClientMessage {
    let SessionChallenge { context, stream_id, grant_id, session_id, challenge, request_id, .. } = challenge;
    let (provider_epoch, signature) = (ProviderEpoch, Signature::ZERO);
    let mut proof = SessionProof { context, stream_id, provider_epoch, grant_id, session_id, challenge, signature };
    proof.signature = sign(&SigningKey::from_bytes(&[seed; 32]), &proof);
    ClientMessage::CompleteSession(CompleteSession { request_id, proof })
}

/// Whether a long-poll session opens.
async fn complete(exchange: &Exchange, challenge: SessionChallenge, seed: u8) -> bool {
    matches!(poll(exchange, answer(challenge, seed)).await, ServerMessage::SessionOpened(_))
}

/// Opens sessions until one is refused or `most` are open, and returns their number.
async fn open_sessions(exchange: &Exchange, grant: &StreamGrant, seed: u8, most: usize) -> usize {
    let mut count = 0;
    while count < most && complete(exchange, challenge(exchange, grant).await, seed).await {
        count += 1;
    }
    count
}

#[tokio::test(start_paused = true)]
async fn flooding_members_lose_sessions_to_the_others_and_a_revocation_frees_all() {
    let world = World::new();
    let stream_id = world.create(1, Fast).await;
    let (exchange, grant) = (world.exchange(stream_id), |seed| world.admit(stream_id, seed, &[Verb::Consume]).grant);
    let mut oldest = Peer::connect_as(&world, &exchange, LaneScope::Any, MALLORY).await;
    tokio::time::sleep(Duration::from_millis(1)).await;
    assert_eq!(open_sessions(&exchange, &grant(MALLORY), MALLORY, usize::MAX).await, 4_096 - 1);
    // A member alone has every session, so the second member takes the first one's.
    assert_eq!(open_sessions(&exchange, &grant(4), 4, 660).await, 660);
    assert_eq!(exchange.usage().unwrap().sessions, 4_096);
    assert!(oldest.has_ended());
    assert_eq!(open_sessions(&exchange, &grant(MALLORY), MALLORY, 1).await, 0);
    assert_eq!(open_sessions(&exchange, &grant(ALICE), ALICE, 3).await, 3);

    let revocation = UpdateStream {
        stream_id,
        config: None,
        admin_key: None,
        rotation_key: RotationKeyUpdate::Keep,
        price_quote: None,
        bump_authorization_generation: true,
    };
    let mut renewed = StreamGrant { authorization_generation: 2, ..grant(MALLORY) };
    renewed.signature = sign(&SigningKey::from_bytes(&[1; 32]), &renewed);
    assert_eq!(world.submit(Action::UpdateStream(revocation)).await.0, 204);
    assert_eq!(exchange.usage().unwrap().sessions, 0);
    assert_eq!(open_sessions(&exchange, &renewed, MALLORY, 5).await, 5);
}

#[tokio::test(start_paused = true)]
async fn unanswered_challenges_keep_nobody_out() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (exchange, grant) = (world.exchange(id), |seed| world.admit(id, seed, &[Verb::Consume]).grant);
    let (alices, mallorys) = (challenge(&exchange, &grant(ALICE)).await, grant(MALLORY));
    let mut socket = Connection::new(&exchange);
    let frames = socket.receive(vec![ClientFrame(opening(&mallorys))]).await.unwrap();
    let ServerMessage::SessionChallenge(on_socket) = ServerFrame::from_bytes(&frames[0]).unwrap().0 else {
        panic!("refused")
    };
    let first = challenge(&exchange, &mallorys).await;
    for _ in 0..4_096 {
        challenge(&exchange, &mallorys).await;
    }
    assert!(complete(&exchange, alices, ALICE).await);
    let mut frames = socket.receive(vec![ClientFrame(answer(on_socket, MALLORY))]).await.unwrap();
    assert!(matches!(ServerFrame::from_bytes(&frames.remove(0)).unwrap().0, ServerMessage::SessionOpened(_)));
    assert!(!complete(&exchange, first, MALLORY).await);
    // A snapshot shows its writer's grant, so another member may have asked for those challenges.
    assert_eq!(open_sessions(&exchange, &mallorys, MALLORY, 1).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_connection_and_a_session_fill_only_their_own_limits() {
    let world = World::new();
    let exchange = world.exchange(world.create(1, Fast).await);
    let source = || SubscriptionSource::Fast(FastSource { scope: LaneScope::Exact(Bytes32::ZERO), after: None });
    let mallory = Peer::connect_as(&world, &exchange, LaneScope::Any, MALLORY).await;
    for peer in &mut [mallory, Peer::connect(&world, &exchange, LaneScope::Any).await] {
        for _ in 1..16 {
            assert!(matches!(peer.send(opening(&peer.grant)).await, ServerMessage::SessionChallenge(_)));
        }
        assert!(refusal(peer.send(opening(&peer.grant)).await).contains("too many sessions on this connection"));
        for _ in 0..256 {
            peer.subscribe(source()).await;
        }
        let more = peer.opening(random32().unwrap(), source(), None);
        assert!(refusal(peer.try_ask(more).await).contains("too many subscriptions"));
    }
}

#[tokio::test(start_paused = true)]
async fn the_sessions_of_a_member_share_a_limit_on_subscriptions() {
    let world = World::new();
    let exchange = world.exchange(world.create(1, Fast).await);
    let source = || SubscriptionSource::Fast(FastSource { scope: LaneScope::Exact(Bytes32::ZERO), after: None });
    let member = world.admit(exchange.env.stream_id(), MALLORY, &[]).member();
    let _others = exchange.subscriptions.of(member).try_acquire_many_owned(16_384 - 1).unwrap();
    let mut first = Peer::connect_as(&world, &exchange, LaneScope::Any, MALLORY).await;
    let mut second = Peer::connect_as(&world, &exchange, LaneScope::Any, MALLORY).await;
    first.subscribe(source()).await;
    let more = second.opening(random32().unwrap(), source(), None);
    assert!(refusal(second.try_ask(more).await).contains("too many subscriptions of this member"));
    Peer::connect(&world, &exchange, LaneScope::Any).await.subscribe(source()).await;
    drop(first);
    second.subscribe(source()).await;
}

/// The status of a signed request under `/snapshots`.
async fn post(world: &World, id: Bytes32, seed: u8, route: &str, body: &[u8]) -> u16 {
    let (grant, path) =
        (world.admit(id, seed, &[Verb::Append, Verb::Replay]).grant.to_bytes(), format!("/snapshots/{id}/{route}"));
    let signed = [&world.clock.now_ms().to_be_bytes()[..], &Sha256::digest(body)[..]].concat();
    let digest = Sha256::digest([format!("remuda/snapshots/v1\nPOST {path}\n").as_bytes(), &signed].concat());
    let signature = SigningKey::from_bytes(&[seed; 32]).sign(&digest).to_bytes();
    let length = u32::try_from(grant.len()).unwrap().to_be_bytes();
    world.call("POST", &path, [&length[..], &grant, &signed, &signature, body].concat()).await.0
}

#[tokio::test(start_paused = true)]
async fn the_requests_of_a_member_wait_only_for_each_other() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (exchange, put) = (world.exchange(id), format!("{}/put", Bytes32::ZERO));
    // The large body is no snapshot, which the provider finds only after it has read all of it.
    for (slots, limit, route, body, status) in
        [(&exchange.requests, 32, "files", vec![], 200), (&exchange.uploads, 4, put.as_str(), vec![0; 1 << 20], 400)]
    {
        let slots = slots.of(world.admit(id, MALLORY, &[]).member());
        let _running = slots.try_acquire_many(limit - 1).unwrap();
        assert_eq!(post(&world, id, MALLORY, route, &body).await, status);
        let last = slots.try_acquire().unwrap();
        let mut waiting = std::pin::pin!(post(&world, id, MALLORY, route, &body));
        assert!(timeout(Duration::from_secs(1), &mut waiting).await.is_err());
        assert_eq!(post(&world, id, ALICE, route, &body).await, status);
        drop(last);
        assert_eq!(waiting.await, status);
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_has_a_share_of_the_groups_and_a_deletion_returns_one() {
    let world = World::new();
    let stream_id = world.create(1, Standard).await;
    let exchange = world.exchange(stream_id);
    let mut mallory = Peer::connect_as(&world, &exchange, LaneScope::Any, MALLORY).await;
    let mut alice = Peer::connect(&world, &exchange, LaneScope::Any).await;
    let (first, groups) = (create_group(&mut mallory).await, &exchange.groups);
    let (config, member) = (groups.row(&first).unwrap().unwrap().config, world.admit(stream_id, MALLORY, &[]).member());
    let another = || GroupConfig { group_id: random32().unwrap(), ..config.clone() };
    let creation = || RequestBody::CreateGroup(CreateGroupRequest { stream_id, config: another() });
    let fill = |transaction: &remuda_store::Transaction<'_>| {
        anyhow::Ok((1..).find(|_| groups.create(transaction, another(), false, member).unwrap().is_err()))
    };
    assert_eq!(exchange.env.write(fill).unwrap(), Some(SHARE));
    assert!(refusal(mallory.try_ask(creation()).await).contains("share of the stream's groups"));
    exchange.env.write(|transaction| groups.delete(transaction, &first, member)).unwrap().unwrap();
    mallory.ask(creation()).await;
    alice.ask(creation()).await;
}

#[tokio::test(start_paused = true)]
async fn a_worker_pays_for_its_extensions_until_they_are_pruned() {
    let world = World::new();
    let id = world.create(1, Standard).await;
    let exchange = world.exchange(id);
    let mut alice = Peer::connect(&world, &exchange, LaneScope::Any).await;
    let mut mallory = Peer::connect_as(&world, &exchange, LaneScope::Any, MALLORY).await;
    let group = create_group(&mut alice).await;
    alice.append(group.lane_id).await;
    let subscription = mallory.subscribe(leases(group)).await;
    let (held, holder) = (lease(&mut mallory, subscription).await, signing_key_id(&mallory.grant.holder_signing_key));
    drop(mallory);
    let extension = Settlement::Extend { extend_by_ms: 1, by: world.admit(id, MALLORY, &[]).member() };
    let flood = |transaction: &remuda_store::Transaction<'_>| loop {
        if let Err(refusal) = exchange.groups.settle(transaction, &held, &holder, extension)? {
            return anyhow::Ok(refusal.message);
        }
    };
    assert!(exchange.env.write(flood).unwrap().starts_with("this member's share"));
    alice.append(group.lane_id).await;

    tokio::time::sleep(Duration::from_secs(15)).await;
    assert!(exchange.usage().unwrap().bookkeeping_bytes < 10_000);
    Peer::connect_as(&world, &exchange, LaneScope::Any, MALLORY).await.append(group.lane_id).await;
}
