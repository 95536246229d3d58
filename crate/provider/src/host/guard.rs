//! The origin allow-list and the request rate limit, applied before every route.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{header, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use super::address::Origins;
use crate::http::bears_token;
use crate::problem::Problem;

pub(super) struct Guard {
    pub(super) origins: Origins,
    requests_per_second: u32,
    trusts_proxy: bool,
    operator_tokens: Vec<String>,
    /// The start of the current one-second window, and the requests of each client in it.
    window: Mutex<(Instant, HashMap<IpAddr, u32>)>,
    /// The requests that were refused for their rate.
    pub(super) rate_limited: AtomicU64,
}

impl Guard {
    pub(super) fn new(
        origins: Origins,
        requests_per_second: u32,
        trusts_proxy: bool,
        operator_tokens: Vec<String>,
    ) -> Self {
        Self {
            origins,
            requests_per_second,
            trusts_proxy,
            operator_tokens,
            rate_limited: AtomicU64::new(0),
            window: Mutex::new((Instant::now(), HashMap::new())),
        }
    }

    fn forwarded_for(&self, request: &Request) -> Option<IpAddr> {
        let header = request.headers().get_all("x-forwarded-for").iter().next_back().filter(|_| self.trusts_proxy)?;
        parse_client(header.to_str().ok()?.rsplit(',').next()?.trim())
    }

    fn is_within_rate(&self, client: IpAddr) -> bool {
        let mut window = self.window.lock().unwrap_or_else(PoisonError::into_inner);
        if window.0.elapsed() >= Duration::from_secs(1) {
            *window = (Instant::now(), HashMap::new());
        }
        let count = window.1.entry(client).or_default();
        *count += 1;
        if *count > self.requests_per_second {
            self.rate_limited.fetch_add(1, Ordering::Relaxed);
        }
        if *count - 1 == self.requests_per_second {
            tracing::warn!(%client, "a client reached --requests-per-second. Behind a proxy, pass --trust-proxy.");
        }
        *count <= self.requests_per_second
    }
}

/// Some proxies add the port, and write an IPv6 address in brackets.
fn parse_client(entry: &str) -> Option<IpAddr> {
    entry.parse().map(|address: SocketAddr| address.ip()).or_else(|_| entry.trim_matches(['[', ']']).parse()).ok()
}

pub(super) async fn admit(
    State(guard): State<Arc<Guard>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let origin = request.headers().get(header::ORIGIN).cloned();
    // The owner's server asks on behalf of all members, so one of them could use up its rate.
    let is_operator = bears_token(request.headers(), &guard.operator_tokens) == Some(true);
    if !is_operator && !guard.is_within_rate(guard.forwarded_for(&request).unwrap_or(peer.ip())) {
        let message = format!("The limit is {} requests per second. Retry in a second.", guard.requests_per_second);
        let readable = origin.map(|origin| [(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin)]);
        let retry = [(header::RETRY_AFTER, "1"), (header::ACCESS_CONTROL_EXPOSE_HEADERS, "retry-after")];
        return (readable, retry, Problem::new(StatusCode::TOO_MANY_REQUESTS, "rate-limited", message)).into_response();
    }
    if let Some(origin) = origin.filter(|origin| !guard.origins.allows(origin)) {
        // A browser hides this response from the page, so the log is where an operator finds the cause.
        let message = format!("The origin {origin:?} is not allowed. Add it with --origin.");
        tracing::warn!("{message}");
        return Problem::new(StatusCode::FORBIDDEN, "origin-denied", message).into_response();
    }
    next.run(request).await
}

#[cfg(test)]
mod tests {
    use super::parse_client;

    #[test]
    fn a_forwarded_address_may_have_a_port() {
        for (entry, address) in [
            ("192.0.2.1", "192.0.2.1"),
            ("192.0.2.1:4711", "192.0.2.1"),
            ("2001:db8::1", "2001:db8::1"),
            ("[2001:db8::1]", "2001:db8::1"),
            ("[2001:db8::1]:4711", "2001:db8::1"),
        ] {
            assert_eq!(parse_client(entry), Some(address.parse().unwrap()), "{entry}");
        }
        assert_eq!(parse_client("unknown"), None);
    }
}
