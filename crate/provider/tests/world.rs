use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::Arc;

use axum::body::{to_bytes, Body};
use axum::http::Request;
use axum::Router;
use ed25519_dalek::SigningKey;
use remuda_broker::clock::Clock;
use remuda_broker::exchange::{self, Exchange};
use remuda_broker::grant::{admit, AdmittedGrant};
use remuda_broker::record::{application_header, StoredRecord};
use remuda_broker::signer::{random32, sign};
use remuda_provider::chain::standard_config;
use remuda_provider::identity::{public_key, Identity};
use remuda_provider::registry::{Options, Registry};
use remuda_registry::instruction::{Action, CreateStream, Instruction, StreamRef};
use remuda_store::conformance::{FaultyVolume, Harness};
use remuda_store::Catalog;
use remuda_wire::chain::{DeliveryClass, StreamConfig};
use remuda_wire::grant::{StreamGrant, Verb, Verbs};
use remuda_wire::preimage::stream_id;
use remuda_wire::scope::{GroupScope, LaneScope};
use remuda_wire::{Address, Bytes32, Canonical, Payload, Signature, VersionOne};
use serde_json::Value;
use tokio::time::{sleep, Duration, Instant};
use tower::ServiceExt;

pub const RETENTION: Duration = Duration::from_secs(10);
pub const CLASSES: [DeliveryClass; 2] = [DeliveryClass::Fast, DeliveryClass::Standard];

pub struct World {
    pub volume: FaultyVolume,
    pub registry: Arc<Registry>,
    pub clock: Clock,
    /// The retention of new streams.
    pub retention_ms: u64,
    step_ms: Arc<AtomicI64>,
}

pub fn open(volume: &FaultyVolume, clock: &Clock) -> anyhow::Result<Arc<Registry>> {
    open_on(volume.connect(), clock)
}

pub fn open_on(catalog: Arc<dyn Catalog>, clock: &Clock) -> anyhow::Result<Arc<Registry>> {
    Registry::open(options(catalog, clock))
}

pub fn options(catalog: Arc<dyn Catalog>, clock: &Clock) -> Options {
    Options {
        address: "127.0.0.1:1".into(),
        operator_tokens: Vec::new(),
        max_streams: 10,
        idle_ms: None,
        // The records that a test writes together then share a batch.
        streams: exchange::Options { history_ms: 60_000, holds_batches: true, ..exchange::Options::DEFAULT },
        cors: remuda_provider::http::cors(),
        catalog,
        backups: None,
        spawn: |task| drop(tokio::spawn(task)),
        sockets: |_, _| Router::new(),
        decorator: None,
        clock: clock.clone(),
    }
}

pub fn record(stream: &Bytes32, lane: &Bytes32, now_ms: u64) -> StoredRecord {
    let header = application_header(stream, lane, &random32().unwrap(), now_ms);
    StoredRecord { header, payload: Payload::new(vec![7; 100]).unwrap() }
}

impl World {
    pub fn new() -> Self {
        let (volume, step_ms, start) = (FaultyVolume::default(), Arc::new(AtomicI64::new(0)), Instant::now());
        let step = Arc::clone(&step_ms);
        let clock = Clock::Virtual(Arc::new(move || {
            (1_900_000_000_000 + u64::try_from(start.elapsed().as_millis()).unwrap())
                .saturating_add_signed(step.load(Ordering::Relaxed))
        }));
        Self { registry: open(&volume, &clock).unwrap(), volume, clock, retention_ms: 10_000, step_ms }
    }

    pub fn step_clock(&self, by_ms: i64) {
        self.step_ms.fetch_add(by_ms, Ordering::Relaxed);
    }

    pub async fn stop(&self) {
        self.registry.close().await.unwrap();
        self.registry.release().unwrap();
    }

    pub fn start(&mut self) {
        self.registry = open(&self.volume, &self.clock).unwrap();
    }

    pub async fn call(&self, method: &str, path: &str, body: Vec<u8>) -> (u16, Value) {
        let request = Request::builder().method(method).uri(path).header("content-type", "application/octet-stream");
        let routes = self.registry.routes(Router::new(), Router::new());
        let response = routes.oneshot(request.body(Body::from(body)).unwrap()).await.unwrap();
        let status = response.status().as_u16();
        (status, serde_json::from_slice(&to_bytes(response.into_body(), usize::MAX).await.unwrap()).unwrap_or_default())
    }

    pub async fn get(&self, path: &str) -> (u16, Value) {
        self.call("GET", path, Vec::new()).await
    }

    pub async fn submit(&self, action: Action) -> (u16, Value) {
        let body = Instruction { version: VersionOne, action }.to_bytes();
        self.call("POST", &format!("/instructions?sender={}", "00".repeat(20)), body).await
    }

    /// Returns the stream's id, or the code of the refusal.
    pub async fn try_create(&self, owner_nonce: u64, class: DeliveryClass) -> Result<Bytes32, Value> {
        let identity = Identity::open(self.registry.root()).unwrap();
        let config = StreamConfig {
            retention_ms: self.retention_ms,
            retained_bytes_limit: 10 << 20,
            fast_batch_max_ms: 100,
            fast_batch_max_records: 64,
            ..standard_config()
        };
        let args = CreateStream {
            owner_nonce,
            initial_escrow: 0,
            admin_key: public_key(&SigningKey::from_bytes(&[1; 32])),
            rotation_key: None,
            delivery_class: class,
            encrypted: false,
            provider: identity.account(),
            config,
            price_quote: None,
        };
        match self.submit(Action::CreateStream(args)).await {
            (204, _) => Ok(stream_id(
                identity.context.chain_id,
                &identity.context.chain_instance_id,
                &Address::ZERO,
                owner_nonce,
            )),
            (_, problem) => Err(problem["code"].clone()),
        }
    }

    pub async fn create(&self, owner_nonce: u64, class: DeliveryClass) -> Bytes32 {
        self.try_create(owner_nonce, class).await.unwrap()
    }

    pub async fn close(&self, stream_id: Bytes32) {
        assert_eq!(self.submit(Action::CloseStream(StreamRef { stream_id })).await.0, 204);
    }

    pub fn exchange(&self, id: Bytes32) -> Arc<Exchange> {
        Arc::clone(
            &self.registry.stream(&format!("/streams/{id}/cbqs").parse().unwrap()).expect("it is served").exchange,
        )
    }

    /// A grant for every lane, to the holder key of `seed`.
    pub fn admit(&self, id: Bytes32, seed: u8, verbs: &[Verb]) -> AdmittedGrant {
        let (key, exchange) = (SigningKey::from_bytes(&[seed; 32]), self.exchange(id));
        let mut grant = StreamGrant {
            context: exchange.env.chain.context().clone(),
            stream_id: id,
            authorization_generation: 1,
            grant_nonce: Bytes32::ZERO,
            holder_signing_key: public_key(&key),
            holder_hpke_key: None,
            verbs: Verbs::of(verbs),
            lane_scope: LaneScope::Any,
            group_scope: GroupScope::Any,
            not_before_ms: self.clock.now_ms(),
            expires_at_ms: self.clock.now_ms() + 3_600_000,
            max_message_bytes: 1,
            max_append_bytes_per_sec: 1,
            max_in_flight: 1,
            max_lane_creates_per_min: 1,
            signature: Signature::ZERO,
        };
        grant.signature = sign(&SigningKey::from_bytes(&[1; 32]), &grant);
        admit(grant, exchange.env.chain.context(), &exchange.env.stream(), self.clock.now_ms()).unwrap()
    }

    /// Appends to the default lane, and waits until a fast batch is due.
    pub async fn write(&self, id: Bytes32, text: &str) -> anyhow::Result<()> {
        let header = application_header(&id, &Bytes32::ZERO, &random32()?, self.clock.now_ms());
        self.exchange(id).write(StoredRecord { header, payload: Payload::new(text.into())? }).await?;
        sleep(Duration::from_millis(150)).await;
        Ok(())
    }

    pub fn record_bytes(&self, id: Bytes32) -> u64 {
        self.exchange(id).usage().unwrap().record_bytes
    }
}
