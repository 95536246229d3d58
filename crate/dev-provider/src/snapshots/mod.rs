//! The snapshot store of a fast stream (§15): the newest snapshot of each lane, and the batches after it.
//!
//! ```text
//! POST /snapshots/STREAM/heads          CONSUME   JSON: where the stream and the given lanes end
//! POST /snapshots/STREAM/due            CONSUME   JSON: the document lanes that need a snapshot
//! POST /snapshots/STREAM/LANE/get       REPLAY    a SnapshotFile, or an empty body
//! POST /snapshots/STREAM/LANE/history   REPLAY    a place in, a HistoryPage out
//! POST /snapshots/STREAM/LANE/put       APPEND    a SnapshotFile in
//! ```
//! Every body starts with the proof of a grant (`proof.rs`). `pkg/docs/snapshots.md` has the formats.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use remuda_wire::archive::MAX_SNAPSHOT_BYTES;
use remuda_wire::grant::Verb;
use remuda_wire::{Bytes32, Canonical};

use self::proof::Caller;
use crate::site::Site;

mod files;
mod heads;
pub(crate) mod history;
pub(crate) mod index;
mod proof;

/// The limit of a query, and of everything in a snapshot file but its content.
const MAX_QUERY_BYTES: usize = 512 << 10;

/// A refused request: its status, and a sentence that names the cause.
#[derive(Debug)]
struct Denied(StatusCode, String);

impl Denied {
    fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self(status, message.into())
    }

    fn malformed(cause: impl std::fmt::Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, format!("the request is malformed: {cause}"))
    }
}

impl From<anyhow::Error> for Denied {
    fn from(error: anyhow::Error) -> Self {
        tracing::error!(%error, "the snapshot store failed");
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "the snapshot store failed")
    }
}

impl IntoResponse for Denied {
    fn into_response(self) -> Response {
        (self.0, self.1).into_response()
    }
}

/// The routes. They enforce their own body limits.
pub fn routes() -> Router<Arc<Site>> {
    Router::new()
        .route("/snapshots/{stream}/{action}", post(stream_request))
        .route("/snapshots/{stream}/{lane}/{action}", post(lane_request))
}

async fn stream_request(
    State(site): State<Arc<Site>>,
    Path((stream, action)): Path<(String, String)>,
    body: Body,
) -> Result<Response, Denied> {
    let mut caller = Caller::authenticate(&site, &stream, &action, body).await?;
    caller.require(Verb::Consume, None)?;
    let body = caller.body(MAX_QUERY_BYTES).await?;
    let (broker, grant) = (Arc::clone(&site.exchange.broker), caller.admitted.grant);
    blocking(&site, move || match action.as_str() {
        "heads" => Ok(Json(heads::read(&broker, &grant, &body)?).into_response()),
        "due" => Ok(Json(heads::due(&broker, &grant)?).into_response()),
        _ => Err(no_route()),
    })
    .await
}

async fn lane_request(
    State(site): State<Arc<Site>>,
    Path((stream, lane, action)): Path<(String, String, String)>,
    body: Body,
) -> Result<Response, Denied> {
    let mut caller = Caller::authenticate(&site, &stream, &format!("{lane}/{action}"), body).await?;
    let (lane, is_put) = (parse_lane(&lane)?, action == "put");
    caller.require(if is_put { Verb::Append } else { Verb::Replay }, Some(&lane))?;
    let body = caller.body(MAX_QUERY_BYTES + if is_put { MAX_SNAPSHOT_BYTES } else { 0 }).await?;
    let (broker, admitted) = (Arc::clone(&site.exchange.broker), caller.admitted);
    blocking(&site, move || match action.as_str() {
        "get" => Ok(files::get(&broker, &lane)?.into_response()),
        "put" => Ok(files::put(&broker, &admitted, &lane, &body)?.into_response()),
        "history" => Ok(history::page(&broker, &lane, parse_place(&body)?)?.to_bytes().into_response()),
        _ => Err(no_route()),
    })
    .await
}

async fn blocking(
    site: &Site,
    work: impl FnOnce() -> Result<Response, Denied> + Send + 'static,
) -> Result<Response, Denied> {
    site.exchange.broker.chain.clock().write(move || Ok(work())).await?
}

fn no_route() -> Denied {
    Denied::new(StatusCode::NOT_FOUND, "the snapshot store has no such route")
}

fn parse_lane(text: &str) -> Result<Bytes32, Denied> {
    let mut lane = Bytes32::ZERO;
    hex::decode_to_slice(text, &mut lane.0).map_err(|_| Denied::malformed("a lane is 64 hexadecimal digits"))?;
    Ok(lane)
}

fn parse_place(text: &[u8]) -> Result<Option<index::Place>, Denied> {
    let parse = || index::Place::from_bytes(&hex::decode(text).ok()?).ok();
    let wrong = || Denied::malformed("a place is empty or 32 hexadecimal digits");
    (!text.is_empty()).then(|| parse().ok_or_else(wrong)).transpose()
}
