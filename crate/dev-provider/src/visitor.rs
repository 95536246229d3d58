//! `POST /demo/lie`: the one control that a visitor of the demo's first page has.
//!
//! ```text
//! {"lie": "withhold-record"}   the demo stream's provider tells this lie about new records
//! {"lie": null}                it is honest again
//! ```
//!
//! The route exists only while the built-in writer fills the demo stream. It answers only the provider's own pages.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{header, HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use remuda_provider::http::is_loopback_host;
use serde::Deserialize;

use crate::lie::Lie;
use crate::site::Site;

/// None of them changes a stored record.
const OFFERED: [Lie; 3] = [Lie::UnlinkedReceipt, Lie::WithholdRecord, Lie::WrongKey];

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Request {
    lie: Option<String>,
}

/// The route.
pub fn routes() -> Router<Arc<Site>> {
    Router::new().route("/demo/lie", post(lie))
}

/// A page of another origin can reach a loopback address too.
fn is_from_own_page(site: &Site, headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let host = text(header::HOST).filter(|host| is_loopback_host(host));
    let origin = text(header::ORIGIN).and_then(|origin| origin.strip_prefix("http://"));
    is_loopback_host(&site.address) && host.is_some() && origin == host
}

async fn lie(State(site): State<Arc<Site>>, headers: HeaderMap, Json(request): Json<Request>) -> Response {
    if !is_from_own_page(&site, &headers) {
        return (StatusCode::FORBIDDEN, "only this provider's own page on loopback can ask for a lie").into_response();
    }
    let lies: Vec<_> = OFFERED.into_iter().filter(|lie| Some(lie.name()) == request.lie).collect();
    if lies.is_empty() && request.lie.is_some() {
        return (StatusCode::BAD_REQUEST, "the demo does not offer this lie; use --control for it").into_response();
    }
    // Without `--control` and `--lie`, the streams of applications have no liar.
    if !lies.is_empty() && !site.hosted.streams().is_empty() {
        return (StatusCode::CONFLICT, "the lie would reach other streams; start without --control").into_response();
    }
    site.liar.tell(lies, Some(0));
    site.exchange.env.signal.raise();
    StatusCode::NO_CONTENT.into_response()
}
