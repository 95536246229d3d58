//! The routes that need no socket: a browser answers them from memory as well.
//!
//! ```text
//! GET  /cbqs/broker-state?stream=<64 hex>[&block=<64 hex>]   canonical BrokerState; 400, 404 or 410
//! POST /cbqs                                                 ClientFrame -> ServerFrameBatch; 400, 413 or 500
//! GET  /demo/info        POST /demo/grant                    JSON
//! POST /demo/control/...                                     JSON, only with --control
//! /app/...                                                   an application's service: application/mod.rs
//! ```

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Query, State};
use axum::http::{header, HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use remuda_wire::bound::MAX_WIRE_FRAME_BYTES;
use remuda_wire::frame::ClientFrame;
use remuda_wire::Canonical;
use serde::Deserialize;
use tower_http::cors::{AllowHeaders, AllowOrigin, CorsLayer};

use crate::access;
use crate::application;
use crate::chain::NodeFault;
use crate::control;
use crate::demo;
use crate::site::Site;

/// All routes of a site, those of what is beside it, and, with `control`, those that set faults and lies.
pub fn router(site: Arc<Site>, beside: Router, control: bool) -> Router {
    let router = if control { control::routes() } else { Router::new() };
    router
        .merge(stream_routes("/cbqs"))
        .route("/access", post(access::answer))
        .route("/demo/info", get(info))
        .route("/demo/grant", post(grant))
        .merge(application::routes())
        .with_state(site)
        .merge(beside)
        .layer(DefaultBodyLimit::max(MAX_WIRE_FRAME_BYTES))
        .layer(cors())
}

/// The routes that every stream has. `endpoint` is the path of its long-poll transport.
pub(crate) fn stream_routes(endpoint: &str) -> Router<Arc<Site>> {
    Router::new()
        .route(endpoint, post(exchange))
        .route("/cbqs/broker-state", get(broker_state))
        .merge(crate::snapshots::routes())
}

/// Any page of this machine, without credentials; preflights are kept for a day.
pub fn cors() -> CorsLayer {
    CorsLayer::new()
        .allow_origin(AllowOrigin::predicate(|origin, _| is_loopback(origin)))
        .allow_methods([Method::GET, Method::POST, Method::PUT, Method::DELETE])
        .allow_headers(AllowHeaders::mirror_request())
        .expose_headers([header::ETAG, header::RETRY_AFTER])
        .max_age(std::time::Duration::from_secs(86_400))
}

/// Whether a page of this machine asks.
pub fn is_loopback(origin: &HeaderValue) -> bool {
    origin.to_str().ok().and_then(|origin| origin.strip_prefix("http://")).is_some_and(is_loopback_host)
}

/// Whether a host, with its port or without, is this machine.
fn is_loopback_host(authority: &str) -> bool {
    let host = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    };
    matches!(host, "127.0.0.1" | "localhost" | "[::1]")
}

#[derive(Debug, Deserialize)]
pub(crate) struct StateQuery {
    pub(crate) stream: String,
    block: Option<String>,
}

async fn broker_state(State(site): State<Arc<Site>>, Query(query): Query<StateQuery>) -> Response {
    let block = query.block.as_deref().map(demo::bytes32).transpose();
    let (Ok(stream), Ok(block)) = (demo::bytes32(&query.stream), block) else {
        return (StatusCode::BAD_REQUEST, "stream and block are 64 hexadecimal digits").into_response();
    };
    let chain = &site.exchange.broker.chain;
    if chain.records().of(&stream).is_none() {
        return (StatusCode::NOT_FOUND, "no such stream").into_response();
    }
    if chain.node_fault() == Some(NodeFault::Unreachable) {
        return (StatusCode::SERVICE_UNAVAILABLE, "the node is unreachable").into_response();
    }
    match chain.broker_state_of(&stream, block.as_ref()) {
        Some(state) => octets(state.to_bytes()),
        None => (StatusCode::GONE, "this block cannot be served").into_response(),
    }
}

async fn exchange(State(site): State<Arc<Site>>, body: Bytes) -> Response {
    let frame = match ClientFrame::from_bytes(&body) {
        Ok(frame) => frame,
        Err(error) => return (StatusCode::BAD_REQUEST, error.code()).into_response(),
    };
    site.exchange.broker.chain.clock().sleep(site.exchange.faults.delay()).await;
    if site.exchange.faults.is_offline() {
        return (StatusCode::SERVICE_UNAVAILABLE, "offline").into_response();
    }
    match site.exchange.answer(frame).await {
        Ok(bytes) => octets(bytes),
        Err(error) => {
            tracing::error!(%error, "a request failed");
            (StatusCode::INTERNAL_SERVER_ERROR, "the provider failed").into_response()
        }
    }
}

async fn info(State(site): State<Arc<Site>>, headers: HeaderMap) -> Response {
    // Its port may be forwarded: whoever came by another one of this machine goes on by that.
    let asked = headers.get(header::HOST).and_then(|host| host.to_str().ok()).filter(|host| is_loopback_host(host));
    Json(demo::info(&site.exchange.broker.chain, &site, asked.unwrap_or(&site.address))).into_response()
}

async fn grant(State(site): State<Arc<Site>>, Json(request): Json<demo::GrantRequest>) -> Response {
    let broker = &site.exchange.broker;
    match demo::grant(&request, &broker.chain, &broker.keys) {
        Ok(answer) => Json(answer).into_response(),
        Err(error) => (StatusCode::BAD_REQUEST, error.to_string()).into_response(),
    }
}

fn octets(bytes: Vec<u8>) -> Response {
    let headers = [(header::CONTENT_TYPE, "application/octet-stream"), (header::CACHE_CONTROL, "no-store")];
    (headers, bytes).into_response()
}
