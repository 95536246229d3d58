//! The routes of the chain. All of them are Remuda's own.
//!
//! ```text
//! POST /watchtower/{stream}/get_{query}                 deterministic CBOR both ways; 400, 404 or 409
//! POST /watchtower/{stream}/submit/{method}?sender=HEX  the same, for a transaction
//! POST /demo/watchtower/wrap                            the same: wraps a content key for the committee
//! POST /demo/watchtower/paid                            JSON {text?}: keeps the demo's paid feed on sale
//! POST /demo/watchtower/advance                         JSON {blocks}
//! POST /demo/control/committee                          JSON {offline?, faulty?, reshare?}, only with --control
//! ```

use std::sync::{Arc, Mutex, PoisonError};

use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use remuda_provider::feeds::call::{Account, Args, Refusal};
use remuda_provider::feeds::http::{respond, QUERY, SUBMIT};
use remuda_watchtower::cbor::{Map, Value};
use serde::Deserialize;
use serde_json::json;

use super::chain::Chain;
use super::seller;

type Shared = Arc<Mutex<Chain>>;

/// The routes of `chain`. With `control`, they include the committee's faults.
pub fn routes(chain: Chain, control: bool) -> Router {
    let router = if control { Router::new().route("/demo/control/committee", post(committee)) } else { Router::new() };
    router
        .route(QUERY, post(read))
        .route(SUBMIT, post(submit))
        .route("/demo/watchtower/wrap", post(wrap))
        .route("/demo/watchtower/paid", post(sell))
        .route("/demo/watchtower/advance", post(advance))
        .with_state(Arc::new(Mutex::new(chain)))
}

/// Runs `task` on a thread of its own, because pairings and disk writes block.
async fn run(chain: Shared, task: impl FnOnce(&mut Chain) -> anyhow::Result<Response> + Send + 'static) -> Response {
    let locked = move || task(&mut chain.lock().unwrap_or_else(PoisonError::into_inner));
    let ended = tokio::task::spawn_blocking(locked).await.unwrap_or_else(|panic| Err(panic.into()));
    ended.unwrap_or_else(|error| respond(Err(error)))
}

fn ok(answer: Map) -> Response {
    respond(Ok(answer.to_bytes()))
}

fn no_content(_: Map) -> Response {
    StatusCode::NO_CONTENT.into_response()
}

async fn read(State(chain): State<Shared>, Path((stream, query)): Path<(String, String)>, body: Bytes) -> Response {
    run(chain, move |chain| Ok(ok(chain.read(&stream, &format!("get_{query}"), &body)?))).await
}

#[derive(Deserialize)]
struct Sender {
    sender: String,
}

async fn submit(
    State(chain): State<Shared>,
    Path((stream, method)): Path<(String, String)>,
    Query(Sender { sender }): Query<Sender>,
    body: Bytes,
) -> Response {
    run(chain, move |chain| {
        let mut account = Account::default();
        hex::decode_to_slice(sender, &mut account).map_err(|_| Refusal::argument("sender"))?;
        if stream.is_empty() {
            return Err(Refusal::argument("stream_id").into());
        }
        Ok(ok(chain.submit(&stream, &method, account, &body)?))
    })
    .await
}

async fn wrap(State(chain): State<Shared>, body: Bytes) -> Response {
    run(chain, move |chain| {
        let args = Args::decode(&body)?;
        let (identity, base_aad) = (args.get("identity", Value::as_bytes)?, args.get("base_aad", Value::as_bytes)?);
        chain.committee().wrap(identity, base_aad, &args.fixed("content_key")?).map(ok)
    })
    .await
}

#[derive(Deserialize)]
struct Sale {
    text: Option<String>,
}

async fn sell(State(chain): State<Shared>, Json(Sale { text }): Json<Sale>) -> Response {
    run(chain, |chain| {
        let name = seller::stream_name(chain);
        seller::sell(chain, &name, text)?;
        Ok(Json(json!({ "streamId": name })).into_response())
    })
    .await
}

#[derive(Deserialize)]
struct Advance {
    blocks: u64,
}

async fn advance(State(chain): State<Shared>, Json(Advance { blocks }): Json<Advance>) -> Response {
    run(chain, move |chain| {
        chain.advance(blocks)?;
        Ok(Json(json!({ "blockHeight": chain.block().to_string() })).into_response())
    })
    .await
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Faults {
    offline: Vec<u8>,
    faulty: Vec<u8>,
    reshare: bool,
}

async fn committee(State(chain): State<Shared>, Json(faults): Json<Faults>) -> Response {
    run(chain, move |chain| Ok(no_content(chain.set_committee(&faults.offline, &faults.faulty, faults.reshare)?))).await
}
