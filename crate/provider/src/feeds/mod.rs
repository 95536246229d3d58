//! Open Watchtower feeds (CIP-7) on one store. The provider holds no publisher's key, so readers need not trust it.
//!
//! | Modules, lowest first | Job |
//! |---|---|
//! | [`call`], [`http`] | The arguments, refusals and routes of a call |
//! | [`log`], [`actor`] | The rows of one feed, and the calls on them |
//! | [`settings`], `ledger` | Flags, and transactions with each user's share of the storage |

pub mod actor;
pub mod call;
pub mod http;
mod ledger;
pub mod log;
pub mod settings;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use axum::body::to_bytes;
use axum::extract::{Path, Request, State};
use axum::http::{header, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::Router;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry as Metrics;
use remuda_broker::clock::Clock;
use remuda_store::Store;
use remuda_watchtower::cbor::Map;
use tokio::sync::watch;

use self::call::Refusal;
use self::ledger::Ledger;
pub use self::settings::{FeedLimits, FeedsSettings};
use crate::admission::quota::Rate;
use crate::admission::token::Tokens;
use crate::admission::{by_reason, Refusals};
use crate::problem::Problem;

/// The name of the service's engine in a catalog.
pub const ENGINE: &str = "feeds";
/// The largest payload, and 8 KiB of headers. A full page of such messages fits a reader's limit.
const MAX_CALL_BYTES: usize = 24 << 10;
const MAINTENANCE: Duration = Duration::from_secs(5);

/// The service with its tokens and limits.
#[derive(Debug)]
pub struct Feeds {
    ledger: Arc<Ledger>,
    tokens: Tokens,
    requests: Rate,
    bytes: Rate,
    admitted: AtomicU64,
    published: AtomicU64,
    refusals: Refusals,
    clock: Clock,
    stop: watch::Receiver<bool>,
}

impl Feeds {
    /// Opens the service for tokens that one of `secrets` signed. Nothing else may write to `store`.
    ///
    /// # Errors
    /// When the storage fails or has a later format.
    pub fn open(
        store: Arc<Store>,
        secrets: &[String],
        limits: FeedLimits,
        clock: Clock,
        stop: watch::Receiver<bool>,
    ) -> Result<Arc<Self>> {
        let (requests, bytes) = (Rate::new(limits.requests_per_second), Rate::new(limits.bytes_per_second));
        let (ledger, tokens) = (Arc::new(Ledger::open(store, limits)?), Tokens::new(secrets)?);
        let (admitted, published, refusals) = Default::default();
        Ok(Arc::new(Self { ledger, tokens, requests, bytes, admitted, published, refusals, clock, stop }))
    }

    /// The routes below `/watchtower/`.
    pub fn routes(self: &Arc<Self>) -> Router {
        Router::new().route(http::QUERY, post(query)).route(http::SUBMIT, post(submit)).with_state(Arc::clone(self))
    }

    /// Maintains the store until the stop signal.
    pub async fn run(self: Arc<Self>) {
        let mut stop = self.stop.clone();
        while tokio::time::timeout(MAINTENANCE, stop.wait_for(|stop| *stop)).await.is_err() {
            let store = Arc::clone(&self.ledger.store);
            if let Err(error) = self.clock.write(move || Ok(store.maintain()?)).await {
                tracing::error!("the feeds database cannot be maintained: {error:#}");
            }
        }
    }

    /// Adds the figures to a scrape, under the prefix `feeds`.
    pub fn register(&self, metrics: &mut Metrics) {
        let (metrics, totals) = (metrics.sub_registry_with_prefix("feeds"), self.ledger.totals());
        for (name, help, value) in [
            ("up", "1 unless the storage of the feeds fails", self.ledger.store.failure().is_none().into()),
            ("streams", "Feeds", totals.feeds),
            ("messages", "Retained messages", totals.messages),
            ("used_bytes", "The use of --feeds-max-bytes", totals.bytes),
            ("limit_bytes", "The value of --feeds-max-bytes", self.ledger.limits.max_bytes),
        ] {
            metrics.register(name, help, ConstGauge::new(value));
        }
        let counter = |count: &AtomicU64| ConstCounter::new(count.load(Ordering::Relaxed));
        metrics.register("requests", "Calls with a valid token, within the rates", counter(&self.admitted));
        metrics.register("published", "Messages that were stored", counter(&self.published));
        metrics.register("refusals", "Refused calls", by_reason(&self.refusals.counts()));
    }

    /// Checks the token and the rates, and passes the user and the body to `work`.
    async fn serve(
        &self,
        request: Request,
        work: impl FnOnce(&Ledger, &str, &[u8]) -> Result<Map> + Send + 'static,
    ) -> Response {
        let (head, body) = request.into_parts();
        // A browser that is still uploading when the response comes may see a network error instead.
        let body = to_bytes(body, MAX_CALL_BYTES).await;
        let authorization = head.headers.get(header::AUTHORIZATION).map(HeaderValue::as_bytes);
        let user = match self.tokens.verify(authorization, self.clock.now_ms()) {
            Ok(caller) => caller.user,
            Err(cause) => return self.respond(Err(Refusal::new("UNAUTHENTICATED").with("reason", cause).into())),
        };
        let now_ms = self.clock.steady_ms();
        if let Some(delay_ms) = self.requests.delay_ms(&user, now_ms).max(self.bytes.delay_ms(&user, now_ms)) {
            self.refusals.count("rate");
            let message = "This user is over --feeds-requests-per-second or --feeds-bytes-per-second. Retry later.";
            let retry = [(header::RETRY_AFTER, delay_ms.div_ceil(1_000).to_string())];
            return (retry, Problem::new(StatusCode::TOO_MANY_REQUESTS, "rate-limited", message)).into_response();
        }
        self.requests.charge(&user, 1, now_ms);
        self.admitted.fetch_add(1, Ordering::Relaxed);
        let Ok(body) = body else {
            let refusal = Refusal::new("PAYLOAD_TOO_LARGE").with("max_message_bytes", size(MAX_CALL_BYTES));
            return self.respond(Err(refusal.into()));
        };
        let (ledger, caller, sent) = (Arc::clone(&self.ledger), user.clone(), body.len());
        let answer = self.clock.write(move || Ok(work(&ledger, &caller, &body)?.to_bytes())).await;
        self.bytes.charge(&user, size(sent + answer.as_ref().map_or(0, Vec::len)), self.clock.steady_ms());
        self.respond(answer)
    }

    fn respond(&self, answer: Result<Vec<u8>>) -> Response {
        if let Err(error) = &answer {
            self.refusals.count(match error.downcast_ref::<Refusal>().map(|refusal| refusal.code) {
                Some("UNAUTHENTICATED") => "token",
                Some("STORAGE_FULL") => "full",
                Some("CURSOR_TOO_OLD") => "too-old",
                Some(_) => "invalid",
                None => "unavailable",
            });
        }
        http::respond(answer)
    }
}

fn size(bytes: usize) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

async fn query(
    State(feeds): State<Arc<Feeds>>,
    Path((name, query)): Path<(String, String)>,
    call: Request,
) -> Response {
    feeds.serve(call, move |ledger, _, body| ledger.query(&name, &format!("get_{query}"), body)).await
}

/// The token names the sender, so the `sender` parameter is ignored.
async fn submit(
    State(feeds): State<Arc<Feeds>>,
    Path((name, method)): Path<(String, String)>,
    call: Request,
) -> Response {
    let is_publish = method == "publish";
    let response = feeds.serve(call, move |ledger, user, body| ledger.submit(user, &name, &method, body)).await;
    feeds.published.fetch_add((is_publish && response.status().is_success()).into(), Ordering::Relaxed);
    response
}
