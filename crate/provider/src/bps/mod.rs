//! A BPS-lite broker (SWIP-74), and the bridge of a node in front of it. It stores nothing. `spec/BPS.md` has the formats.
//!
//! | Modules, lowest first | Job |
//! |---|---|
//! | [`broker`] | Cohorts, roles, cursors and bounds, without I/O |
//! | [`settings`], `peer` | Flags, and one WebSocket with its token and limits |
//! | `socket` | The framing of each route |

pub mod broker;
mod peer;
pub mod settings;
mod socket;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use axum::extract::ws::{WebSocket, WebSocketUpgrade};
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::Router;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry as Metrics;
use remuda_bps::message::Join;
use remuda_bps::soc::MAX_SOC_BYTES;
use remuda_bps::{Address, Cohort};
use remuda_broker::clock::Clock;
use remuda_wire::Bytes32;
use serde::Deserialize;
use tokio::sync::watch;

use self::broker::{Bounds, Broker};
use self::peer::{Gate, Peer, BROKER_GONE};
pub use self::settings::{BpsLimits, BpsSettings};
pub use self::socket::Relay;
use self::socket::Route;
use crate::admission::by_reason;
use crate::admission::quota::{Rate, Slots};
use crate::admission::token::Tokens;
use crate::http::bytes32;

/// The largest message: a broadcast with room for unknown fields, or a token.
const MAX_MESSAGE_BYTES: usize = 2 * MAX_SOC_BYTES;
/// How often the broker's deadlines are checked.
const TICK: Duration = Duration::from_millis(250);

struct Unchanged;

impl Relay for Unchanged {}

/// A broker with its routes.
pub struct Node {
    /// The broker.
    pub broker: Broker,
    /// The address that the bridge routes expect as `broker`.
    pub overlay: Bytes32,
    relay: Box<dyn Relay>,
    gate: Option<Gate>,
    stop: watch::Receiver<bool>,
}

impl Node {
    /// A node that admits everyone. Its connections end once `stop` is true or its sender is dropped.
    pub fn new(broker: Broker, overlay: Bytes32, relay: Box<dyn Relay>, stop: watch::Receiver<bool>) -> Self {
        Self { broker, overlay, relay, gate: None, stop }
    }

    /// A node for the holders of tokens that one of `secrets` signed.
    ///
    /// # Errors
    /// When a secret is empty.
    pub fn with_tokens(
        secrets: &[String],
        limits: &BpsLimits,
        overlay: Bytes32,
        clock: Clock,
        stop: watch::Receiver<bool>,
    ) -> Result<Self> {
        let bounds = Bounds {
            subscribers: limits.subscribers.try_into()?,
            cohorts: limits.cohorts.try_into()?,
            // Subscribers of a quiet cohort would miss any update that is published while they reconnect.
            inactivity_ms: u64::MAX,
            ..Bounds::default()
        };
        let gate = Gate {
            tokens: Tokens::new(secrets)?,
            messages: Rate::new(limits.messages_per_second),
            slots: Arc::new(Slots::new(limits.connections)),
            refusals: Default::default(),
            clock: clock.clone(),
        };
        Ok(Self { gate: Some(gate), ..Self::new(Broker::new(bounds, clock), overlay, Box::new(Unchanged), stop) })
    }

    /// The routes below `/bps/`. The caller checks the origin, because CORS does not cover WebSockets.
    pub fn routes(self: &Arc<Self>) -> Router {
        Router::new()
            .route("/bps/direct", get(direct))
            .route("/bps/subscribe/{owner}/{topic}", get(subscribe))
            .route("/bps/publish/{owner}/{topic}", get(publish))
            .with_state(Arc::clone(self))
    }

    /// Enforces the broker's deadlines until the stop signal.
    pub async fn run(self: Arc<Self>) {
        let mut stop = self.stop.clone();
        while tokio::time::timeout(TICK, stop.wait_for(|stop| *stop)).await.is_err() {
            self.broker.expire();
        }
    }

    /// Adds the figures to a scrape, under the prefix `bps`.
    pub fn register(&self, metrics: &mut Metrics) {
        let (metrics, usage, counters) =
            (metrics.sub_registry_with_prefix("bps"), self.broker.usage(), self.broker.counters());
        let gauge = |count: usize| ConstGauge::new(u64::try_from(count).unwrap_or(u64::MAX));
        metrics.register("connections", "Subscribers and publishers", gauge(self.broker.streams()));
        metrics.register("cohorts", "Cohorts that the broker remembers", gauge(usage.cohorts));
        metrics.register("published", "Updates that were accepted", ConstCounter::new(usage.published));
        let invalid = counters.wrong_stream + counters.unknown_kind + counters.wrong_challenge + counters.invalid_soc;
        let mut refusals = vec![
            ("full", usage.refused_joins),
            ("invalid", invalid + counters.claim_timeout),
            ("repeated", counters.retransmit),
            ("slow", counters.queue_reset),
        ];
        refusals.extend(self.gate.iter().flat_map(|gate| gate.refusals.counts()));
        metrics.register("refusals", "Refused or delayed connections and messages", by_reason(&refusals));
    }

    fn upgrade(self: Arc<Self>, upgrade: WebSocketUpgrade, route: Route, extensions: Extensions) -> Response {
        let upgrade = upgrade.max_message_size(MAX_MESSAGE_BYTES).max_frame_size(MAX_MESSAGE_BYTES);
        // The default of 128 KiB is allocated for each idle connection.
        upgrade.read_buffer_size(MAX_MESSAGE_BYTES).on_upgrade(move |socket| self.serve(socket, route, extensions))
    }

    async fn serve(self: Arc<Self>, socket: WebSocket, route: Route, extensions: Extensions) {
        let (mut peer, mut stop) = (Peer::new(socket), self.stop.clone());
        let conversation = async {
            if let Some(gate) = &self.gate {
                peer.admit(gate).await?;
            }
            if extensions.keepalive.is_some() {
                peer.keep_alive().await?;
            }
            socket::converse(&self.broker, &*self.relay, route, &mut peer).await
        };
        let end = tokio::select! {
            () = async { drop(stop.wait_for(|stop| *stop).await) } => BROKER_GONE,
            ended = conversation => ended.err().flatten(),
        };
        peer.close(end).await;
    }
}

/// Remuda's own query parameters, on every route.
#[derive(Deserialize)]
struct Extensions {
    keepalive: Option<String>,
}

#[derive(Deserialize)]
struct Bridge {
    broker: String,
    identity: Option<String>,
    cursor: Option<u64>,
}

impl Bridge {
    /// The stream that a bridge URL asks for. `None` if it is malformed or names another broker.
    fn join(&self, node: &Node, owner: &str, topic: &str) -> Option<Join> {
        let address = |text: &str| {
            let mut address = Address::ZERO;
            hex::decode_to_slice(text, &mut address.0).ok().map(|()| address)
        };
        let cohort = Cohort { topic: bytes32(topic).ok()?, admin: address(owner)? };
        let addr = self.identity.as_deref().map_or(Some(cohort.admin), address)?;
        (bytes32(&self.broker).ok()? == node.overlay).then_some(Join { cohort, addr })
    }
}

async fn direct(
    State(node): State<Arc<Node>>,
    Query(extensions): Query<Extensions>,
    upgrade: WebSocketUpgrade,
) -> Response {
    node.upgrade(upgrade, Route::Direct, extensions)
}

async fn subscribe(
    State(node): State<Arc<Node>>,
    Path((owner, topic)): Path<(String, String)>,
    Query(bridge): Query<Bridge>,
    Query(extensions): Query<Extensions>,
    upgrade: WebSocketUpgrade,
) -> Response {
    match bridge.join(&node, &owner, &topic).filter(|_| bridge.identity.is_some()) {
        Some(join) => node.upgrade(upgrade, Route::Subscribe(join, bridge.cursor), extensions),
        None => (StatusCode::BAD_REQUEST, "no such stream, broker or identity").into_response(),
    }
}

async fn publish(
    State(node): State<Arc<Node>>,
    Path((owner, topic)): Path<(String, String)>,
    Query(bridge): Query<Bridge>,
    Query(extensions): Query<Extensions>,
    upgrade: WebSocketUpgrade,
) -> Response {
    let Some(join) = bridge.join(&node, &owner, &topic) else {
        return (StatusCode::BAD_REQUEST, "no such stream or broker").into_response();
    };
    let route = Route::Publish(join, node.overlay);
    node.upgrade(upgrade, route, extensions)
}
