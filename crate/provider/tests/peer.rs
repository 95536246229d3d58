//! A client on a persistent connection, without a socket.

use ed25519_dalek::SigningKey;
use futures_util::FutureExt;
use remuda_broker::exchange::{Connection, Exchange};
use remuda_broker::signer::{random32, sign};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::frame::{ClientFrame, ClientMessage, ServerFrame, ServerMessage};
use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::group::DeliveryStateAction;
use remuda_wire::preimage::{lane_id, request_body_hash};
use remuda_wire::request::{
    AppendRequest, AuthenticatedRequest, CreateLaneRequest, Credit, CreditRequest, OpenSubscriptionRequest,
    RequestBody, SubscriptionSource, VerificationMode,
};
use remuda_wire::scope::LaneScope;
use remuda_wire::session::{CompleteSession, OpenSession, RequestProof, SessionProof};
use remuda_wire::{Bytes, Bytes24, Bytes32, ProviderEpoch, Signature, Signed};

use crate::world::World;

pub struct Peer<'a> {
    exchange: &'a Exchange,
    connection: Connection<'a>,
    pub grant: StreamGrant,
    holder: SigningKey,
    session_id: Bytes32,
    counter: u64,
    pub delivered: Vec<RecordDelivery>,
    pub actions: Vec<DeliveryStateAction>,
}

fn parse(frames: Vec<Vec<u8>>) -> Vec<ServerMessage> {
    frames.iter().map(|frame| ServerFrame::from_bytes(frame).unwrap().0).collect()
}

impl<'a> Peer<'a> {
    /// Its grant has every verb, and no limit that a test reaches.
    pub async fn connect(world: &World, exchange: &'a Exchange, lane_scope: LaneScope) -> Self {
        Self::connect_as(world, exchange, lane_scope, 2).await
    }

    /// The same for the holder key of `seed`.
    pub async fn connect_as(world: &World, exchange: &'a Exchange, lane_scope: LaneScope, seed: u8) -> Self {
        use Verb::{Acknowledge, Append, Consume, GroupAdmin, LaneAdmin, Replay};
        let (stream_id, request_id) = (exchange.env.stream_id(), Bytes32::ZERO);
        let mut grant = StreamGrant {
            lane_scope,
            max_message_bytes: 1_000,
            max_append_bytes_per_sec: 1 << 20,
            max_in_flight: 1_000,
            max_lane_creates_per_min: 100,
            ..world.admit(stream_id, seed, &[Append, Consume, Acknowledge, Replay, GroupAdmin, LaneAdmin]).grant
        };
        grant.signature = sign(&SigningKey::from_bytes(&[1; 32]), &grant);
        let (connection, open) =
            (Connection::new(exchange), OpenSession { request_id, stream_id, grant: grant.clone() });
        let mut peer = Self {
            exchange,
            connection,
            grant,
            holder: SigningKey::from_bytes(&[seed; 32]),
            session_id: Bytes32::ZERO,
            counter: 0,
            delivered: Vec::new(),
            actions: Vec::new(),
        };
        let answer = peer.send(ClientMessage::OpenSession(open)).await;
        let ServerMessage::SessionChallenge(challenge) = answer else { panic!("{answer:?}") };
        let mut proof = SessionProof {
            context: challenge.context,
            stream_id,
            provider_epoch: ProviderEpoch,
            grant_id: peer.grant.digest(),
            session_id: challenge.session_id,
            challenge: challenge.challenge,
            signature: Signature::ZERO,
        };
        proof.signature = sign(&peer.holder, &proof);
        let answer = peer.send(ClientMessage::CompleteSession(CompleteSession { request_id, proof })).await;
        assert!(matches!(answer, ServerMessage::SessionOpened(_)), "{answer:?}");
        Self { session_id: challenge.session_id, ..peer }
    }

    /// Returns the answer.
    pub async fn send(&mut self, message: ClientMessage) -> ServerMessage {
        let mut frames = parse(self.connection.receive(vec![ClientFrame(message)]).await.unwrap());
        let rest = frames.split_off(1);
        self.take(rest);
        frames.remove(0)
    }

    fn take(&mut self, frames: Vec<ServerMessage>) {
        for frame in frames {
            match frame {
                ServerMessage::Delivery(delivery) => self.delivered.push(delivery),
                ServerMessage::DeliveryState(update) => self.actions.push(update.state.action),
                ServerMessage::Error(error) => panic!("{error:?}"),
                _ => {}
            }
        }
    }

    /// Takes every frame that is owed now.
    pub fn receive(&mut self) {
        while let Some(frames) = self.connection.ready().now_or_never() {
            self.take(parse(frames.unwrap()));
        }
    }

    /// Whether the provider has ended the connection.
    pub fn has_ended(&mut self) -> bool {
        self.connection.ready().now_or_never().is_some_and(|frames| frames.unwrap().is_empty())
    }

    pub async fn try_ask(&mut self, body: RequestBody) -> ServerMessage {
        self.counter += 1;
        let mut proof = RequestProof {
            context: self.grant.context.clone(),
            session_id: self.session_id,
            counter: self.counter,
            method: body.method(),
            body_hash: request_body_hash(&body),
            signature: Signature::ZERO,
        };
        proof.signature = sign(&self.holder, &proof);
        self.send(ClientMessage::Request(AuthenticatedRequest { request_id: random32().unwrap(), proof, body })).await
    }

    pub async fn ask(&mut self, body: RequestBody) {
        let answer = self.try_ask(body).await;
        assert!(matches!(answer, ServerMessage::Response(_)), "{answer:?}");
    }

    pub async fn create_lane(&mut self) -> Bytes32 {
        let (stream_id, lane_nonce) = (self.grant.stream_id, random32().unwrap());
        self.ask(RequestBody::CreateLane(CreateLaneRequest { stream_id, lane_nonce, metadata_hash: Bytes32::ZERO }))
            .await;
        lane_id(&stream_id, &lane_nonce)
    }

    pub async fn append(&mut self, lane_id: Bytes32) {
        self.ask(RequestBody::Append(AppendRequest {
            stream_id: self.grant.stream_id,
            lane_id,
            client_message_id: random32().unwrap(),
            client_created_at_ms: self.exchange.env.now_ms(),
            visible_after_ms: 0,
            expires_at_ms: 0,
            encryption_generation: 0,
            nonce: Bytes24::ZERO,
            payload: Bytes::new(vec![7; 100]).unwrap(),
        }))
        .await;
    }

    /// Opens a subscription without credit, and returns its id.
    pub async fn subscribe(&mut self, source: SubscriptionSource) -> Bytes32 {
        let id = random32().unwrap();
        self.ask(self.opening(id, source, None)).await;
        id
    }

    pub fn opening(&self, subscription_id: Bytes32, source: SubscriptionSource, after: Option<Bytes32>) -> RequestBody {
        let is_fast = matches!(source, SubscriptionSource::Fast(_));
        RequestBody::OpenSubscription(OpenSubscriptionRequest {
            stream_id: self.grant.stream_id,
            subscription_id,
            source,
            after_group_receipt: after,
            verification: if is_fast { VerificationMode::ScopedProofs } else { VerificationMode::None },
        })
    }

    pub async fn credit(&mut self, subscription_id: Bytes32, records: u32) {
        let credit = Credit { subscription_id, records, bytes: 1 << 20 };
        self.ask(RequestBody::Credit(CreditRequest { stream_id: self.grant.stream_id, credit })).await;
        self.receive();
    }
}
