//! The topics service: `xmtp.backend.v1` over gRPC-Web, on one store.
//!
//! | Modules, lowest first | Job |
//! |---|---|
//! | `mls`, `signature`, [`entry`] | The topic and signature of an envelope |
//! | `rows`, `heads`, [`log`] | Stored envelopes, the cache of each topic's newest one, and their transactions |
//! | `turns`, [`service`] | The four methods, for a caller who is already admitted |
//! | `gate` | Bearer tokens and each user's limits |
//! | [`settings`], [`transport`], `report` | Flags, gRPC-Web, CORS and metrics |
//!
//! All state is in the store, so any node can open the service after another has died.

pub mod entry;
mod gate;
mod heads;
pub mod log;
mod mls;
mod report;
mod rows;
pub mod service;
pub mod settings;
mod signature;
mod status;
pub mod transport;
mod turns;

use std::sync::atomic::Ordering;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use axum::middleware::from_fn_with_state;
use axum::Router;
use remuda_broker::clock::Clock;
use remuda_broker::safeguards::Safeguards;
use remuda_store::Store;
use remuda_streaming::bound::DEFAULT_KEEPALIVE_INTERVAL_MS;
use tokio::sync::watch;
use tower_http::cors::AllowOrigin;

use self::gate::Gate;
use self::log::{Log, Policy};
pub use self::report::Report;
use self::service::Service;
pub use self::settings::{Options, TopicsSettings};

/// The name of the service's engine in a catalog.
pub const ENGINE: &str = "topics";
/// How often expired envelopes are deleted and the store is maintained.
const MAINTENANCE: Duration = Duration::from_secs(5);

/// The service with its tokens and limits.
#[derive(Debug)]
pub struct Topics {
    gate: Arc<Gate>,
    store: Arc<Store>,
    clock: Clock,
    stop: watch::Receiver<bool>,
}

impl Topics {
    /// Opens the service, and blocks while it reads one row for each topic. Nothing else may write to `store`.
    ///
    /// Once `stop` is true or its sender is dropped, subscriptions end and calls are refused with UNAVAILABLE.
    ///
    /// # Errors
    /// When the storage fails or has a later format, or a secret is empty.
    pub fn open(store: Arc<Store>, options: &Options, clock: Clock, stop: watch::Receiver<bool>) -> Result<Arc<Self>> {
        let limits = &options.limits;
        let policy = Policy {
            next_id: Box::new(next_id),
            retention_ms: Some(limits.retention_ms),
            key_retention_ms: limits.key_retention_ms,
            max_bytes: limits.max_bytes,
        };
        let log = Log::open(Arc::clone(&store), policy, clock.clone())?;
        let service = Service::new(log, DEFAULT_KEEPALIVE_INTERVAL_MS, stop.clone());
        Ok(Arc::new(Self { gate: Arc::new(Gate::new(service, options, clock.clone())?), store, clock, stop }))
    }

    /// The routes below `/xmtp.backend.v1.*`, for pages of `origins`. They have no fallback.
    pub fn routes(&self, origins: impl Into<AllowOrigin>) -> Router {
        transport::routes(&self.gate)
            .layer(from_fn_with_state(Arc::clone(&self.gate), gate::admit))
            .layer(transport::cors(origins))
    }

    /// Deletes expired envelopes and maintains the store, until the stop signal.
    pub async fn run(self: Arc<Self>) {
        self.run_with(None).await;
    }

    /// As [`Self::run`]. With safeguards, time that the clock has skipped expires nothing.
    pub(crate) async fn run_with(self: Arc<Self>, safeguards: Option<Arc<Safeguards>>) {
        let mut stop = self.stop.clone();
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => {}
            () = self.maintain(safeguards) => {}
        }
    }

    async fn maintain(&self, safeguards: Option<Arc<Safeguards>>) {
        loop {
            let (log, store) = (Arc::clone(self.gate.service.log()), Arc::clone(&self.store));
            let safeguards = safeguards.clone();
            let step = self.clock.write(move || {
                store.maintain()?;
                log.prune(safeguards.as_deref())
            });
            match step.await {
                Ok(0) => self.clock.sleep(MAINTENANCE).await,
                Ok(_) => tokio::task::yield_now().await,
                Err(error) => {
                    tracing::error!("the topics database cannot be maintained: {error:#}");
                    self.clock.sleep(MAINTENANCE).await;
                }
            }
        }
    }

    /// The current figures. It makes no storage call.
    pub fn report(&self) -> Report {
        let usage = self.gate.service.log().usage();
        Report {
            is_up: self.store.failure().is_none(),
            envelopes: usage.envelopes,
            used_bytes: usage.bytes,
            limit_bytes: usage.limit_bytes,
            subscriptions: self.gate.subscriptions(),
            requests: self.gate.admitted.load(Ordering::Relaxed),
            published: usage.published,
            refusals: self.gate.refusals.counts(),
        }
    }
}

/// Sequence ids follow the clock, so a restored backup does not reuse ids that clients have already passed.
fn next_id(last: u64, now_ms: u64) -> u64 {
    last.saturating_add(1).max(now_ms.saturating_mul(1_000))
}
