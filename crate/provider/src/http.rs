//! The routes that need no socket: a browser answers them from memory as well.
//!
//! ```text
//! GET  /cbqs/broker-state?stream=<64 hex>[&block=<64 hex>]   canonical BrokerState; 400, 404 or 410
//! POST /cbqs                                                 client frames -> ServerFrameBatch; 400, 413 or 500
//! ```

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Query, State};
use axum::http::{header, HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::Router;
use remuda_broker::exchange::decode_body;
use remuda_wire::claim::CLAIM_HEADER;
use remuda_wire::preimage::keccak256;
use remuda_wire::{Bytes32, Canonical};
use serde::Deserialize;
use tower_http::cors::{AllowHeaders, AllowOrigin, CorsLayer};

use crate::stream::Endpoint;

/// The provider's clock in milliseconds. An issuer of grants needs it when that clock is behind its own.
const TIME: header::HeaderName = header::HeaderName::from_static("remuda-time");

/// The routes that every stream has. `path` is that of its long-poll transport.
pub fn stream_routes(endpoint: Arc<dyn Endpoint>, path: &str) -> Router {
    let snapshots = crate::snapshots::routes(Arc::clone(&endpoint));
    Router::new()
        .route(path, post(exchange))
        .route("/cbqs/broker-state", get(broker_state))
        .with_state(endpoint)
        .merge(snapshots)
}

/// Parses 64 hexadecimal digits.
///
/// # Errors
/// For any other text.
pub fn bytes32(text: &str) -> anyhow::Result<Bytes32> {
    let mut bytes = Bytes32::ZERO;
    hex::decode_to_slice(text, &mut bytes.0).map_err(|_| anyhow::anyhow!("expected 64 hexadecimal digits"))?;
    Ok(bytes)
}

/// Whether the request's bearer token is one of `tokens`. `None` if it has none.
pub(crate) fn bears_token(headers: &HeaderMap, tokens: &[String]) -> Option<bool> {
    let given = headers.get(header::AUTHORIZATION)?.as_bytes().strip_prefix(b"Bearer ")?;
    // Comparing digests reveals nothing about the token through timing.
    Some(tokens.iter().any(|token| keccak256(given) == keccak256(token.as_bytes())))
}

/// Any page of this machine, without credentials; preflights are kept for a day.
pub fn cors() -> CorsLayer {
    CorsLayer::new()
        .allow_origin(AllowOrigin::predicate(|origin, _| is_loopback(origin)))
        .allow_methods([Method::GET, Method::POST, Method::PUT, Method::DELETE])
        .allow_headers(AllowHeaders::mirror_request())
        .expose_headers([header::ETAG, header::RETRY_AFTER, TIME, header::HeaderName::from_static(CLAIM_HEADER)])
        .max_age(std::time::Duration::from_secs(86_400))
}

/// Whether a page of this machine asks, also one in a native shell. Tauri has its own host name on Windows and Android.
pub fn is_loopback(origin: &HeaderValue) -> bool {
    let parts = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    parts.is_some_and(|(_, host)| is_loopback_host(host) || host == "tauri.localhost")
}

/// Whether a host, with its port or without, is this machine.
pub fn is_loopback_host(authority: &str) -> bool {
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

async fn broker_state(State(endpoint): State<Arc<dyn Endpoint>>, Query(query): Query<StateQuery>) -> Response {
    let block = query.block.as_deref().map(bytes32).transpose();
    let (Ok(stream), Ok(block)) = (bytes32(&query.stream), block) else {
        return (StatusCode::BAD_REQUEST, "stream and block are 64 hexadecimal digits").into_response();
    };
    if endpoint.exchange().env.chain.records().of(&stream).is_none() {
        return (StatusCode::NOT_FOUND, "no such stream").into_response();
    }
    match endpoint.broker_state(&stream, block.as_ref()) {
        Ok(Some(state)) => {
            ([(TIME, endpoint.exchange().env.now_ms().to_string())], octets(state.to_bytes())).into_response()
        }
        Ok(None) => (StatusCode::GONE, "this block cannot be served").into_response(),
        Err(error) => {
            tracing::error!(%stream, "a chain read failed: {error:#}");
            (StatusCode::SERVICE_UNAVAILABLE, "the chain cannot be read").into_response()
        }
    }
}

async fn exchange(State(endpoint): State<Arc<dyn Endpoint>>, body: Bytes) -> Response {
    let frames = match decode_body(&body) {
        Ok(frames) => frames,
        Err(error) => return (StatusCode::BAD_REQUEST, error.code()).into_response(),
    };
    match endpoint.answer(frames).await {
        Ok(bytes) => octets(bytes),
        Err(error) => {
            tracing::error!(stream = %endpoint.exchange().env.stream_id(), "a request failed: {error:#}");
            (StatusCode::INTERNAL_SERVER_ERROR, "the provider failed").into_response()
        }
    }
}

fn octets(bytes: Vec<u8>) -> Response {
    let headers = [(header::CONTENT_TYPE, "application/octet-stream"), (header::CACHE_CONTROL, "no-store")];
    (headers, bytes).into_response()
}
