//! A service with a gRPC-Web client for it.

use std::sync::Arc;

use axum::body::{to_bytes, Body, BodyDataStream, Bytes};
use axum::http::{HeaderValue, Request, Response};
use base64::prelude::{Engine, BASE64_URL_SAFE_NO_PAD};
use futures_util::StreamExt;
use hmac::{Hmac, Mac};
use prost::Message;
use remuda_broker::clock::Clock;
use remuda_provider::topics::settings::TopicLimits;
use remuda_provider::topics::{Options, Topics, ENGINE};
use remuda_store::conformance::{CountingCatalog, FaultyVolume, Harness};
use remuda_store::{Catalog, Store};
use remuda_streaming::bound::MAX_MESSAGE_BYTES;
use remuda_streaming::grpc_web::{request_body, GrpcWebBody, CONTENT_TYPE};
use remuda_streaming::method::Method;
use remuda_streaming::proto::client_envelope::Payload;
use remuda_streaming::proto::subscribe_static_response::Response as Event;
use remuda_streaming::proto::{self, ClientEnvelope, GroupMessage, ServerEnvelope};
use remuda_streaming::GrpcStatus;
use serde_json::{json, Value};
use sha2::Sha256;
use tokio::sync::watch;
use tokio::time::Instant;
use tower::ServiceExt;

pub const SECRETS: [&str; 2] = ["0123456789abcdef0123456789abcdef", "the next secret, also of 32 bytes"];
pub const START_S: u64 = 1_900_000_000;
pub const APPLICATION: u8 = 1;
pub const COMMIT: u8 = 3;

pub fn jwt(header: &Value, claims: &Value, secret: &str) -> String {
    let signed = [header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let tag = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).unwrap().chain_update(&signed).finalize();
    format!("Bearer {signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(tag.into_bytes()))
}

pub fn token(user: &str, lifetime_s: u64) -> String {
    let claims = json!({ "sub": user, "aud": "remuda-topics", "exp": START_S + lifetime_s });
    jwt(&json!({ "alg": "HS256" }), &claims, SECRETS[0])
}

/// An MLS private message as far as a backend reads it.
pub fn group_message(group: &[u8], content_type: u8, rest: &[u8]) -> GroupMessage {
    let data = [&[0, 1, 0, 2, group.len().try_into().unwrap()], group, &[0; 8], &[content_type], rest].concat();
    GroupMessage { data: data.into(), ..Default::default() }
}

pub fn envelope(message: GroupMessage) -> ClientEnvelope {
    ClientEnvelope { payload: Some(Payload::GroupMessage(message)) }
}

pub fn text(group: u8, text: &str) -> ClientEnvelope {
    envelope(group_message(&[group; 16], APPLICATION, text.as_bytes()))
}

pub fn topic(group: u8) -> proto::Topic {
    proto::Topic { topic: [&[0][..], &[group; 16]].concat().into() }
}

pub fn ids(rows: &[ServerEnvelope]) -> Vec<u64> {
    rows.iter().map(|row| row.meta.as_ref().unwrap().cursor.unwrap().sequence_id).collect()
}

pub struct Backend {
    pub volume: FaultyVolume,
    pub catalog: CountingCatalog,
    pub store: Arc<Store>,
    pub topics: Arc<Topics>,
    pub stop: watch::Sender<bool>,
    pub authorization: Option<String>,
    options: Options,
    clock: Clock,
}

impl Backend {
    pub fn new(limits: TopicLimits) -> Self {
        let start = Instant::now();
        let clock =
            Clock::Virtual(Arc::new(move || START_S * 1_000 + u64::try_from(start.elapsed().as_millis()).unwrap()));
        Self::open(FaultyVolume::default(), Options { secrets: SECRETS.map(String::from).into(), limits }, clock)
    }

    fn open(volume: FaultyVolume, options: Options, clock: Clock) -> Self {
        let (catalog, (stop, stopped)) = (CountingCatalog::new(volume.connect()), watch::channel(false));
        let engine = catalog.open(ENGINE).unwrap().unwrap_or_else(|| catalog.create(ENGINE).unwrap());
        let store = Arc::new(Store::new(engine));
        let topics = Topics::open(Arc::clone(&store), &options, clock.clone(), stopped).unwrap();
        tokio::spawn(Arc::clone(&topics).run());
        Self { volume, catalog, store, topics, stop, authorization: Some(token("alice", 86_400)), options, clock }
    }

    /// Ends this service as a power loss does, and opens another on `volume`.
    pub fn crash_and_open(&mut self, volume: FaultyVolume) {
        self.stop.send_replace(true);
        self.volume.crash();
        *self = Self::open(volume, self.options.clone(), self.clock.clone());
    }

    pub async fn post(&self, method: Method, body: Vec<u8>) -> Response<Body> {
        let mut request = Request::post(method.path()).header("content-type", CONTENT_TYPE);
        if let Some(authorization) = &self.authorization {
            request = request.header("authorization", authorization);
        }
        let routes = self.topics.routes(Vec::<HeaderValue>::new());
        routes.oneshot(request.body(Body::from(body)).unwrap()).await.unwrap()
    }

    pub async fn call_raw(&self, method: Method, body: Vec<u8>) -> Result<Bytes, GrpcStatus> {
        let response = self.post(method, body).await;
        let mut reader = reader_of(&response);
        reader.handle_chunk(&to_bytes(response.into_body(), usize::MAX).await.unwrap()).unwrap();
        reader.poll_message().ok_or_else(|| reader.end().unwrap())
    }

    pub async fn call<T: Message + Default>(&self, method: Method, request: impl Message) -> Result<T, GrpcStatus> {
        Ok(T::decode(self.call_raw(method, request_body(&request.encode_to_vec()).unwrap()).await?).unwrap())
    }

    pub async fn publish(&self, envelopes: impl Into<Vec<ClientEnvelope>>) -> Result<Vec<u64>, GrpcStatus> {
        let request = proto::PublishRequest { envelopes: envelopes.into() };
        let response: proto::PublishResponse = self.call(Method::Publish, request).await?;
        Ok(response.envelope_metas.iter().map(|meta| meta.cursor.unwrap().sequence_id).collect())
    }

    pub async fn query(&self, group: u8) -> Result<Vec<ServerEnvelope>, GrpcStatus> {
        let queries = vec![proto::TopicQuery { topic: Some(topic(group)), cursor: None }];
        let page: proto::QueryResponse = self.call(Method::Query, proto::QueryRequest { queries, limit: 0 }).await?;
        Ok(page.envelopes)
    }

    pub async fn head(&self, group: u8) -> Option<u64> {
        let request = proto::QueryNewestRequest { topics: vec![topic(group)], include_full_envelope: false };
        let newest: proto::QueryNewestResponse = self.call(Method::QueryNewest, request).await.unwrap();
        newest.results.first().map(|result| result.meta.as_ref().unwrap().cursor.unwrap().sequence_id)
    }

    /// Returns after `Started`.
    pub async fn subscribe(&self, group: u8) -> Result<Subscription, GrpcStatus> {
        let topics = vec![proto::TopicQuery { topic: Some(topic(group)), cursor: None }];
        let body = request_body(&proto::SubscribeStaticRequest { topics }.encode_to_vec()).unwrap();
        let response = self.post(Method::SubscribeStatic, body).await;
        let mut stream =
            Subscription { reader: Some(reader_of(&response)), body: response.into_body().into_data_stream() };
        assert!(matches!(stream.next().await?, Event::Started(_)));
        Ok(stream)
    }
}

fn reader_of(response: &Response<Body>) -> GrpcWebBody {
    let headers: Vec<_> = response.headers().iter().map(|(name, it)| (name.as_str(), it.to_str().unwrap())).collect();
    GrpcWebBody::new(response.status().as_u16(), headers.iter().copied(), MAX_MESSAGE_BYTES).unwrap()
}

#[derive(Debug)]
pub struct Subscription {
    body: BodyDataStream,
    reader: Option<GrpcWebBody>,
}

impl Subscription {
    pub async fn next(&mut self) -> Result<Event, GrpcStatus> {
        loop {
            let reader = self.reader.as_mut().unwrap();
            if let Some(message) = reader.poll_message() {
                return Ok(proto::SubscribeStaticResponse::decode(message).unwrap().response.unwrap());
            }
            match self.body.next().await {
                Some(chunk) => reader.handle_chunk(&chunk.unwrap()).unwrap(),
                None => return Err(self.reader.take().unwrap().end().unwrap()),
            }
        }
    }

    pub async fn rows(&mut self) -> Vec<u64> {
        match self.next().await {
            Ok(Event::Messages(messages)) => ids(&messages.envelopes),
            other => panic!("expected rows, not {other:?}"),
        }
    }
}
