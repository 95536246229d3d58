//! The origin allow-list and the request rate limit, applied before every route.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{header, HeaderValue, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::registry::Problem;

pub(super) struct Guard {
    origins: Vec<HeaderValue>,
    requests_per_second: u32,
    trusts_proxy: bool,
    /// The start of the current one-second window, and the requests of each client in it.
    window: Mutex<(Instant, HashMap<IpAddr, u32>)>,
}

impl Guard {
    pub(super) fn new(origins: Vec<HeaderValue>, requests_per_second: u32, trusts_proxy: bool) -> Self {
        Self { origins, requests_per_second, trusts_proxy, window: Mutex::new((Instant::now(), HashMap::new())) }
    }

    fn forwarded_for(&self, request: &Request) -> Option<IpAddr> {
        let header = request.headers().get_all("x-forwarded-for").iter().next_back().filter(|_| self.trusts_proxy)?;
        header.to_str().ok()?.rsplit(',').next()?.trim().parse().ok()
    }

    fn is_within_rate(&self, client: IpAddr) -> bool {
        let mut window = self.window.lock().unwrap_or_else(PoisonError::into_inner);
        if window.0.elapsed() >= Duration::from_secs(1) {
            *window = (Instant::now(), HashMap::new());
        }
        let count = window.1.entry(client).or_default();
        *count += 1;
        *count <= self.requests_per_second
    }
}

pub(super) async fn admit(
    State(guard): State<Arc<Guard>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let origin = request.headers().get(header::ORIGIN).cloned();
    if !guard.is_within_rate(guard.forwarded_for(&request).unwrap_or(peer.ip())) {
        let message = format!("The limit is {} requests per second. Retry in a second.", guard.requests_per_second);
        let readable = origin.map(|origin| [(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin)]);
        let retry = [(header::RETRY_AFTER, "1"), (header::ACCESS_CONTROL_EXPOSE_HEADERS, "retry-after")];
        return (readable, retry, Problem::new(StatusCode::TOO_MANY_REQUESTS, "rate-limited", message)).into_response();
    }
    if let Some(origin) = origin.filter(|origin| !guard.origins.contains(origin)) {
        // A browser hides this response from the page, so the log is where an operator finds the cause.
        let message = format!("The origin {origin:?} is not allowed. Add it with --origin.");
        tracing::warn!("{message}");
        return Problem::new(StatusCode::FORBIDDEN, "origin-denied", message).into_response();
    }
    next.run(request).await
}
