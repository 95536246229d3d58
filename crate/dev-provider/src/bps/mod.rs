//! The provider's BPS broker without tokens, and with lies. `GET /demo/bps` has its address, counters and open streams.

pub mod lie;

use std::sync::Arc;

use axum::extract::State;
use axum::routing::get;
use axum::{Json, Router};
use clap::Args;
use remuda_broker::clock::Clock;
use remuda_broker::signer::random32;
use remuda_provider::bps::broker::{Bounds, Broker};
use remuda_provider::bps::Node;
use remuda_provider::websocket::loopback_only;
use serde_json::{json, Value};
use tokio::sync::watch;

use self::lie::{BrokerLie, LyingRelay};

/// What the broker is like.
#[derive(Clone, Debug, Args)]
pub struct BrokerSettings {
    /// Subscribers of a cohort.
    #[arg(long, default_value_t = 64)]
    pub bps_subscribers: usize,
    /// Cohorts of the broker.
    #[arg(long, default_value_t = 64)]
    pub bps_cohorts: usize,
    /// A cohort without accepted frames ends after so many milliseconds.
    #[arg(long, default_value_t = 600_000)]
    pub bps_inactivity_ms: u64,
    /// A stream that may publish claims within so many milliseconds.
    #[arg(long, default_value_t = 30_000)]
    pub bps_claim_ms: u64,
    /// The broker tells this lie.
    #[arg(long, value_enum)]
    pub bps_lie: Option<BrokerLie>,
}

/// Opens the broker and its routes. Its connections end when `stop` becomes true.
///
/// # Errors
/// When the operating system has no randomness.
pub fn open(settings: &BrokerSettings, clock: Clock, stop: watch::Receiver<bool>) -> anyhow::Result<Router> {
    let bounds = Bounds {
        subscribers: settings.bps_subscribers,
        cohorts: settings.bps_cohorts,
        inactivity_ms: settings.bps_inactivity_ms,
        claim_ms: settings.bps_claim_ms,
        ..Bounds::default()
    };
    let relay = Box::new(LyingRelay(settings.bps_lie));
    let node = Arc::new(Node::new(Broker::new(bounds, clock), random32()?, relay, stop));
    tokio::spawn(Arc::clone(&node).run());
    Ok(loopback_only(node.routes()).merge(Router::new().route("/demo/bps", get(info)).with_state(node)))
}

async fn info(State(node): State<Arc<Node>>) -> Json<Value> {
    let (counters, streams) = (node.broker.counters(), node.broker.streams());
    Json(json!({ "broker": node.overlay.to_string(), "counters": counters, "streams": streams }))
}
