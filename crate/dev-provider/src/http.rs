//! The routes of demo mode that need no socket.
//!
//! ```text
//! /cbqs, /cbqs/broker-state, /snapshots/…     those of every stream, through the wrapper
//! GET /demo/info, POST /demo/grant, /access   JSON
//! POST /demo/control/…                        JSON, only with --control
//! POST /demo/lie                              JSON, only with --writer
//! /app/…                                      the demo wiki's backend
//! ```

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, State};
use axum::http::{header, HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use remuda_provider::http::{cors, is_loopback_host, stream_routes};
use remuda_provider::stream::Endpoint;
use remuda_wire::bound::MAX_WIRE_FRAME_BYTES;

use crate::settings::Settings;
use crate::site::Site;
use crate::{access, application, control, demo, visitor};

/// All routes of a site, those of what is beside it, and, with `--control`, those that set faults and lies.
pub fn router(site: Arc<Site>, endpoint: Arc<dyn Endpoint>, beside: Router, settings: &Settings) -> Router {
    let router = if settings.control { control::routes() } else { Router::new() };
    router
        .merge(if settings.writer > 0 { visitor::routes() } else { Router::new() })
        .route("/access", post(access::answer))
        .route("/demo/info", get(info))
        .route("/demo/grant", post(grant))
        .merge(application::routes())
        .with_state(site)
        .merge(stream_routes(endpoint, "/cbqs"))
        .merge(beside)
        .layer(DefaultBodyLimit::max(MAX_WIRE_FRAME_BYTES))
        .layer(cors())
}

async fn info(State(site): State<Arc<Site>>, headers: HeaderMap) -> Response {
    // Its port may be forwarded: whoever came by another one of this machine goes on by that.
    let asked = headers.get(header::HOST).and_then(|host| host.to_str().ok()).filter(|host| is_loopback_host(host));
    Json(demo::info(&site, asked.unwrap_or(&site.address))).into_response()
}

async fn grant(State(site): State<Arc<Site>>, Json(request): Json<demo::GrantRequest>) -> Response {
    match demo::grant(&request, &site) {
        Ok(answer) => Json(answer).into_response(),
        Err(error) => (StatusCode::BAD_REQUEST, error.to_string()).into_response(),
    }
}
