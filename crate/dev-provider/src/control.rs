//! `POST /demo/control/…`, only with `--control`: faults and lies by name, at run time.
//!
//! ```text
//! lies    {"lies": ["withhold-record"], "after": 3}   tell these, to each holder after so many honest frames
//! chain   {"operation": "rotate-admin", "times": 1}   one more block with this change
//! node    {"fault": "behind"}                         behind, unreachable, inconsistent or null
//! refuse  {"code": 3933, "times": 1}                  the next requests are refused with this number or error code
//! link    {"delayMs": 0, "offline": false, "cut": true}
//! collect {"keepMs": 0}                               prune now what is older, or than the retention without it
//! write   {"lane": "chat", "text": "…", "times": 1}       another writer's records
//! ```
//!
//! They act on every stream. `write`, and operations that need the owner's keys, act only on the demo stream.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use clap::ValueEnum;
use remuda_registry::name_digest;
use remuda_wire::preimage::lane_id;
use remuda_wire::Bytes;
use serde::Deserialize;

use crate::fault::Kind;
use crate::lanes::lane_of;
use crate::lie::Lie;
use crate::node::NodeFault;
use crate::operation::Operation;
use crate::site::Site;
use remuda_broker::record::application_header;
use remuda_broker::record::StoredRecord;
use remuda_broker::refusal::Code;
use remuda_broker::signer::random32;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Lies {
    lies: Vec<String>,
    after: Option<u64>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct OnChain {
    operation: Operation,
    times: Option<u32>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Node {
    fault: Option<NodeFault>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Refuse {
    code: NamedCode,
    times: Option<u8>,
}

/// A number of §17, or the error code that a page sees, such as `provider/rate-limited`.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum NamedCode {
    Number(u16),
    Text(String),
}

impl NamedCode {
    fn is(&self, code: Code) -> bool {
        match self {
            Self::Number(number) => code.number() == *number,
            Self::Text(text) => {
                text.strip_prefix("provider/").is_some_and(|it| it.replace('-', "").eq_ignore_ascii_case(code.name()))
            }
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Link {
    delay_ms: Option<u64>,
    offline: Option<bool>,
    cut: Option<bool>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Collect {
    keep_ms: Option<u64>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Write {
    lane: String,
    text: String,
    times: Option<u16>,
}

/// The routes.
pub fn routes() -> Router<Arc<Site>> {
    Router::new()
        .route("/demo/control/lies", post(lies))
        .route("/demo/control/chain", post(on_chain))
        .route("/demo/control/node", post(node))
        .route("/demo/control/refuse", post(refuse))
        .route("/demo/control/link", post(link))
        .route("/demo/control/collect", post(collect))
        .route("/demo/control/write", post(write))
}

/// Whoever waits looks again.
fn done(site: &Site) -> Response {
    site.exchange.env.signal.raise();
    site.hosted.streams().iter().for_each(|stream| stream.exchange.env.signal.raise());
    StatusCode::NO_CONTENT.into_response()
}

fn wrong(message: impl Into<String>) -> Response {
    (StatusCode::BAD_REQUEST, message.into()).into_response()
}

async fn lies(State(site): State<Arc<Site>>, Json(body): Json<Lies>) -> Response {
    let named: Result<Vec<_>, _> = body.lies.iter().map(|name| Lie::from_str(name, false)).collect();
    match named {
        Ok(lies) => {
            site.liar.tell(lies, body.after);
            done(&site)
        }
        Err(error) => wrong(error),
    }
}

async fn on_chain(State(site): State<Arc<Site>>, Json(body): Json<OnChain>) -> Response {
    for _ in 0..body.times.unwrap_or(1) {
        let done = match body.operation {
            Operation::ActivateGeneration => site.activate_generation(),
            operation if operation.needs_owner() => site.perform(operation).map(|()| true),
            operation => site.perform(operation).and_then(|()| site.hosted.perform(operation)).map(|()| true),
        };
        match done {
            Ok(true) => {}
            Ok(false) => return wrong("no batch of the next generation is committed (§9.4)"),
            Err(error) => return failed(&error),
        }
    }
    done(&site)
}

async fn node(State(site): State<Arc<Site>>, Json(body): Json<Node>) -> Response {
    if body.fault.is_some() {
        site.faults.note(Kind::Node, false);
    }
    site.node.set_fault(body.fault);
    site.hosted.set_node_fault(body.fault);
    done(&site)
}

async fn refuse(State(site): State<Arc<Site>>, Json(body): Json<Refuse>) -> Response {
    let Some(code) = Code::ALL.iter().copied().find(|code| body.code.is(*code)) else {
        return wrong("`refuse` takes an error code such as provider/rate-limited, or its number in §17");
    };
    site.faults.refuse(code, usize::from(body.times.unwrap_or(1)));
    done(&site)
}

async fn link(State(site): State<Arc<Site>>, Json(body): Json<Link>) -> Response {
    let faults = &site.faults;
    body.delay_ms.into_iter().for_each(|delay| faults.set_delay(Duration::from_millis(delay)));
    match (body.offline, body.cut) {
        // Going offline cuts the connections too.
        (Some(true), _) => faults.set_offline(true),
        (offline, cut) => {
            offline.into_iter().for_each(|offline| faults.set_offline(offline));
            if cut == Some(true) {
                faults.cut();
            }
        }
    }
    done(&site)
}

async fn collect(State(site): State<Arc<Site>>, Json(body): Json<Collect>) -> Response {
    let streams = [vec![site.served()], site.hosted.streams()].concat();
    let collect = move || streams.iter().try_for_each(|stream| stream.exchange.collect(body.keep_ms).map(drop));
    match site.exchange.env.clock.write(collect).await {
        Ok(()) => done(&site),
        Err(error) => failed(&error),
    }
}

async fn write(State(site): State<Arc<Site>>, Json(body): Json<Write>) -> Response {
    let env = &site.exchange.env;
    let (Ok(lane), Ok(payload)) = (lane_of(&env.stream_id(), &body.lane), Bytes::new(body.text.into_bytes())) else {
        return wrong("a lane is a name or 64 hexadecimal digits, and a text is within a message's bound");
    };
    // A page's first append creates a named lane too.
    if lane == lane_id(&env.stream_id(), &name_digest(&body.lane)) {
        if let Err(error) = site.exchange.lanes.preset(&env.stream_id(), [lane].into_iter()) {
            return failed(&error);
        }
    }
    match remuda_broker::lane_book::check_open(&*env.store, &lane) {
        Ok(Ok(())) if !env.stream().encrypted => {}
        Ok(Ok(())) => return wrong("nobody but a member has a key of an encrypted stream"),
        Ok(Err(refusal)) => return wrong(refusal.message),
        Err(error) => return failed(&error),
    }
    for _ in 0..body.times.unwrap_or(1) {
        let record = random32().map(|id| StoredRecord {
            header: application_header(&env.stream_id(), &lane, &id, env.now_ms()),
            payload: payload.clone().into(),
        });
        let written = match record {
            Ok(record) => site.write(record).await,
            Err(error) => Err(error),
        };
        if let Err(error) = written {
            return failed(&error);
        }
    }
    done(&site)
}

fn failed(error: &anyhow::Error) -> Response {
    (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response()
}
