//! The routes of range reads, the snapshot store (§15), files (`files.rs`) and presence (`presence.rs`).
//!
//! ```text
//! POST /snapshots/STREAM/range          REPLAY    a RangeQuery in, a RangePage out; both stream classes
//! POST /snapshots/STREAM/ranges         REPLAY    several of each
//! POST /snapshots/STREAM/erasures       any       the id of an order in, the list of the next orders out; both classes
//! POST /snapshots/STREAM/inbox          REPLAY    and CONSUME; JSON: unread counts and changed lanes; held; both classes
//! POST /snapshots/STREAM/seek           REPLAY    JSON: a place further on in a lane; both classes
//! POST /snapshots/STREAM/marks          owner     JSON: the members' read marks in some lanes; both classes
//! POST /snapshots/STREAM/group          CONSUME   or GROUP_ADMIN; a lane id and a group id in, JSON out: settings and depth
//! POST /snapshots/STREAM/groups/list    owner     JSON: every group's settings
//! POST /snapshots/STREAM/groups/jobs    owner     JSON: a page of a group's unfinished jobs and dead letters
//! POST /snapshots/STREAM/groups/import  owner     JSON in: a group of the preceding stream, with a page of its jobs
//! POST /snapshots/STREAM/heads          CONSUME   JSON: where the stream and the given lanes end
//! POST /snapshots/STREAM/open           CONSUME   JSON in; the heads out, and with REPLAY the documents' contents
//! POST /snapshots/STREAM/outline        REPLAY    of all lanes; JSON in, an OutlinePage out
//! POST /snapshots/STREAM/summary        REPLAY    JSON in, an optional SummaryProof out
//! POST /snapshots/STREAM/summary/next   owner     a SummaryWork out
//! POST /snapshots/STREAM/summary/put    owner     a Summary in
//! POST /snapshots/STREAM/summary/hideable  owner  JSON: the documents whose old edits wait for a statement
//! POST /snapshots/STREAM/summary/hide   owner     JSON in: the answer for one of them
//! POST /snapshots/STREAM/summary/ages   owner     JSON: since when snapshots cover each document's edits
//! POST /snapshots/STREAM/summary/inherit  owner   JSON in: the same for the edits of a copy
//! POST /snapshots/STREAM/due            CONSUME   JSON: the document lanes that need a snapshot
//! POST /snapshots/STREAM/LANE/get       REPLAY    nothing or a version number in, a SnapshotFile or nothing out
//! POST /snapshots/STREAM/LANE/versions  REPLAY    JSON: the stored snapshots
//! POST /snapshots/STREAM/LANE/history   REPLAY    a place in, a HistoryPage out
//! POST /snapshots/STREAM/LANE/put       APPEND    a SnapshotFile in
//! ```
//! Every body starts with the proof of a grant (`proof.rs`). `spec/SNAPSHOTS.md` has the formats.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, RawQuery, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use remuda_broker::documents::{
    ages, bundle, files as snapshots, heads, hiding, history, outline, parse_lane, parse_place,
};
use remuda_broker::exchange::Exchange;
use remuda_broker::groups::GroupId;
use remuda_broker::quota::Member;
use remuda_broker::{claim, erasure, summary};
use remuda_wire::archive::MAX_SNAPSHOT_BYTES;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::erasure::MAX_PAGE_ORDERS;
use remuda_wire::grant::Verb;
use remuda_wire::preimage::signing_key_id;
use remuda_wire::summary::Summary;
use remuda_wire::{Bytes32, Canonical, List};
use tracing::Instrument;

use self::denied::Denied;
pub use self::presence_link::PresenceLink;
use self::proof::Caller;
use crate::stream::Endpoint;

mod compression;
mod denied;
mod files;
mod inbox;
mod presence;
mod presence_link;
mod proof;
mod ranges;

/// The limit of a query, and of everything in a snapshot file but its content.
const MAX_QUERY_BYTES: usize = 512 << 10;

/// The routes. They enforce their own body limits.
pub fn routes(endpoint: Arc<dyn Endpoint>) -> Router {
    Router::new().route("/snapshots/{stream}/{*route}", post(request)).with_state(endpoint)
}

async fn request(
    State(endpoint): State<Arc<dyn Endpoint>>,
    Path((stream, route)): Path<(String, String)>,
    RawQuery(query): RawQuery,
    headers: axum::http::HeaderMap,
    body: Body,
) -> Result<Response, Denied> {
    let exchange = Arc::clone(endpoint.exchange());
    let span = tracing::error_span!("stream", id = %exchange.env.stream_id());
    let answer = async {
        let mut caller = Caller::authenticate(&exchange.env, &stream, &route, body).await?;
        match route.split('/').collect::<Vec<_>>()[..] {
            ["range"] => return ranges::one(endpoint, caller, query.unwrap_or_default(), headers).await,
            ["ranges"] => return ranges::several(endpoint, caller).await,
            ["expiry"] => {
                caller.require(Verb::Replay, None)?;
                caller.body(0).await?;
                let read = |it: &Exchange| Ok(Json(remuda_broker::range::expiry(it)?).into_response());
                return blocking(exchange, caller.admitted.member(), read).await;
            }
            ["erasures"] => return erasures_request(exchange, caller).await,
            ["inbox"] => return inbox::poll(&exchange, caller).await,
            ["seek"] => return inbox::seek(exchange, caller).await,
            ["marks"] => return inbox::marks(exchange, caller).await,
            ["group"] => return group_request(exchange, caller).await,
            ["groups", action] => return transfer_request(exchange, caller, action.to_owned()).await,
            ["presence-set"] => return presence::set(&exchange, caller).await,
            ["presence-poll"] => return presence::poll(&exchange, caller).await,
            ["presence-link"] => return Ok(().into_response()),
            ["files", ref path @ ..] => {
                let request = files::Request::read(&mut caller, path).await?;
                return blocking(exchange, caller.admitted.member(), move |exchange| {
                    request.answer(&exchange.env, &caller)
                })
                .await;
            }
            _ => {}
        }
        if exchange.env.stream().delivery_class != DeliveryClass::Fast {
            return Err(Denied::new(StatusCode::NOT_FOUND, "no fast stream has this id; documents need one"));
        }
        match route.split_once('/') {
            None => stream_request(exchange, caller, route).await,
            Some(("summary", action)) => summary_request(exchange, caller, action.to_owned()).await,
            Some((lane, action)) => lane_request(exchange, caller, lane, action.to_owned()).await,
        }
    };
    async { answer.await.inspect_err(Denied::log) }.instrument(span).await
}

/// Any member may read every order, because a device can have records of a lane that it has lost since.
async fn erasures_request(exchange: Arc<Exchange>, mut caller: Caller) -> Result<Response, Denied> {
    let after = Bytes32::from_bytes(&caller.body(Bytes32::MIN_BYTES).await?).map_err(Denied::malformed)?;
    blocking(exchange, caller.admitted.member(), move |exchange| {
        let orders = List::<_, MAX_PAGE_ORDERS>::new(erasure::page(&*exchange.env.store, after)?);
        Ok(orders.map_err(anyhow::Error::from)?.to_bytes().into_response())
    })
    .await
}

async fn group_request(exchange: Arc<Exchange>, mut caller: Caller) -> Result<Response, Denied> {
    let group = GroupId::from_bytes(&caller.body(MAX_QUERY_BYTES).await?).map_err(Denied::malformed)?;
    let grant = &caller.admitted.grant;
    let verb = if grant.verbs.contains(Verb::GroupAdmin) { Verb::GroupAdmin } else { Verb::Consume };
    caller.require(verb, Some(&group.lane_id))?;
    if !grant.group_scope.contains(&group.group_id) {
        return Err(Denied::new(StatusCode::FORBIDDEN, "the group is outside the grant"));
    }
    blocking(exchange, caller.admitted.member(), move |exchange| {
        Ok(Json(exchange.groups.status(group)?).into_response())
    })
    .await
}

async fn transfer_request(exchange: Arc<Exchange>, mut caller: Caller, action: String) -> Result<Response, Denied> {
    caller.require(Verb::GroupAdmin, None)?;
    if !caller.admitted.is_owner() || exchange.env.stream().delivery_class != DeliveryClass::Standard {
        return Err(Denied::new(StatusCode::FORBIDDEN, "only the owner of a standard stream moves groups"));
    }
    let body = caller.body(MAX_QUERY_BYTES).await?;
    let holder = signing_key_id(&caller.admitted.grant.holder_signing_key);
    blocking(exchange, caller.admitted.member(), move |Exchange { groups, .. }| match action.as_str() {
        "list" => Ok(Json(groups.export()?).into_response()),
        "jobs" => Ok(Json(groups.export_jobs(&body)?).into_response()),
        "import" => Ok(groups.import(&body, &holder)?.into_response()),
        _ => Err(Denied::no_route()),
    })
    .await
}

async fn stream_request(exchange: Arc<Exchange>, mut caller: Caller, action: String) -> Result<Response, Denied> {
    caller
        .require(if matches!(action.as_str(), "outline" | "summary") { Verb::Replay } else { Verb::Consume }, None)?;
    let body = caller.body(MAX_QUERY_BYTES).await?;
    let Caller { admitted, digest, .. } = caller;
    blocking(exchange, admitted.member(), move |exchange| {
        let sign = |lanes: &[_]| claim::sign(exchange, digest, lanes);
        let (broker, is_compact) = (&exchange.broker, compression::is_wanted(&body));
        let answer = match action.as_str() {
            "heads" if !is_compact => return Ok(Json(heads::read(broker, &admitted, &body, sign)?).into_response()),
            "heads" => {
                serde_json::to_vec(&heads::read(broker, &admitted, &body, sign)?).map_err(anyhow::Error::from)?
            }
            "open" => bundle::read(broker, &admitted, &body, sign)?,
            "outline" => outline::read(broker, &admitted.grant, &body)?.to_bytes(),
            "summary" => summary::reader::read(broker, &admitted.grant, &body)?.to_bytes(),
            "due" => return Ok(Json(heads::due(broker, &admitted.grant)?).into_response()),
            _ => return Err(Denied::no_route()),
        };
        Ok(if is_compact { compression::compress(&answer)? } else { answer.into_response() })
    })
    .await
}

async fn summary_request(exchange: Arc<Exchange>, mut caller: Caller, action: String) -> Result<Response, Denied> {
    if !caller.admitted.is_owner() {
        return Err(Denied::new(StatusCode::FORBIDDEN, "only the owner extends a stream's summary"));
    }
    let body = caller.body(MAX_QUERY_BYTES).await?;
    blocking(exchange, caller.admitted.member(), move |exchange @ Exchange { broker, .. }| match action.as_str() {
        "next" => Ok(compression::compress(&exchange.summary_work()?.to_bytes())?),
        "hideable" => Ok(Json(hiding::due(broker)?).into_response()),
        "ages" => Ok(Json(exchange.edit_ages()?).into_response()),
        "inherit" => Ok(ages::inherit(&exchange.env, &body)?.into_response()),
        "hide" => Ok(hiding::hide(broker, &body)?.into_response()),
        "put" => {
            Ok(summary::owner::put(broker, &Summary::from_bytes(&body).map_err(Denied::malformed)?)?.into_response())
        }
        _ => Err(Denied::no_route()),
    })
    .await
}

async fn lane_request(
    exchange: Arc<Exchange>,
    mut caller: Caller,
    lane: &str,
    action: String,
) -> Result<Response, Denied> {
    let (lane, is_put) = (parse_lane(lane)?, action == "put");
    caller.require(if is_put { Verb::Append } else { Verb::Replay }, Some(&lane))?;
    let _upload = if is_put && caller.exceeds(MAX_QUERY_BYTES).await? {
        Some(exchange.uploads.of(caller.admitted.member()).acquire_owned().await.map_err(anyhow::Error::from)?)
    } else {
        None
    };
    let body = caller.body(MAX_QUERY_BYTES + if is_put { MAX_SNAPSHOT_BYTES } else { 0 }).await?;
    let admitted = caller.admitted;
    blocking(exchange, admitted.member(), move |Exchange { env, broker, .. }| match action.as_str() {
        "get" => Ok(snapshots::get(env, lane, parse_number(&body)?)?.into_response()),
        "versions" => Ok(Json(snapshots::versions(env, lane)?).into_response()),
        "put" => Ok(snapshots::put(env, &admitted, lane, &body)?.into_response()),
        "history" => Ok(history::page(broker, hiding::Sight::of(&admitted.grant), lane, parse_place(&body)?)?
            .to_bytes()
            .into_response()),
        _ => Err(Denied::no_route()),
    })
    .await
}

/// Runs `work` in one of the member's slots. The work keeps the slot even if its request is dropped.
async fn blocking(
    exchange: Arc<Exchange>,
    member: Member,
    work: impl FnOnce(&Exchange) -> Result<Response, Denied> + Send + 'static,
) -> Result<Response, Denied> {
    let slot = exchange.requests.of(member).acquire_owned().await.map_err(anyhow::Error::from)?;
    let run = {
        let exchange = Arc::clone(&exchange);
        move || {
            let _slot = slot;
            Ok(work(&exchange))
        }
    };
    exchange.env.clock.write(run).await?
}

fn parse_number(text: &[u8]) -> Result<Option<u64>, Denied> {
    let parse = || std::str::from_utf8(text).ok()?.parse().ok();
    (!text.is_empty())
        .then(|| parse().ok_or_else(|| Denied::malformed("a version is empty or a decimal number")))
        .transpose()
}
