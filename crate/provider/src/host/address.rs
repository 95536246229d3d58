//! The addresses in the flags: the provider's public URL, and the origins of its pages.

use std::net::Ipv4Addr;
use std::str::FromStr;
use std::sync::Arc;

use anyhow::{bail, ensure, Result};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Uri};
use axum::middleware::Next;
use axum::response::Response;
use tower_http::cors::AllowOrigin;

use crate::http;

/// The value of `--url`, without a final slash.
#[derive(Clone, Debug)]
pub(super) struct PublicUrl(String);

impl PublicUrl {
    /// The host, port and path.
    pub(super) fn address(&self) -> &str {
        self.0.trim_start_matches("https://").trim_start_matches("http://")
    }
}

impl FromStr for PublicUrl {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (origin, path) = split_url(text)?;
        ensure!(!origin.contains('*'), "expected a host name without a wildcard");
        ensure!(
            origin.starts_with("https:") || origin.strip_prefix("http://").is_some_and(http::is_loopback_host),
            "clients need TLS; use an https:// URL"
        );
        Ok(Self(origin + &path))
    }
}

/// Adds the public URL to chain reads. A server that uses a private address sends its pages there.
pub(super) async fn announce(State(url): State<Option<PublicUrl>>, request: Request, next: Next) -> Response {
    let url = url.filter(|_| request.uri().path() == "/cbqs/broker-state");
    let mut response = next.run(request).await;
    if let Some(Ok(value)) = url.map(|url| HeaderValue::try_from(url.0)) {
        response.headers_mut().insert("remuda-url", value);
    }
    response
}

/// One value of `--origin`. A leading `*.` in its host stands for one or more labels.
/// A native shell has a scheme of its own, as in `capacitor://localhost`.
#[derive(Clone, Debug)]
pub(super) struct OriginPattern(String);

impl OriginPattern {
    fn matches(&self, origin: &str) -> bool {
        let Some((scheme, parent)) = self.0.split_once('*') else { return origin == self.0 };
        let is_label = |label: &str| {
            !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        let labels = origin.strip_prefix(scheme).and_then(|rest| rest.strip_suffix(parent));
        labels.is_some_and(|labels| labels.split('.').all(is_label))
    }
}

impl FromStr for OriginPattern {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (origin, path) = split_url(text)?;
        ensure!(path.is_empty(), "an origin has no path; use {origin}");
        if origin.contains('*') {
            let parent = origin.split_once("://*.").and_then(|(_, rest)| rest.split(':').next()).unwrap_or_default();
            let is_domain = parent.contains('.') && parent.split('.').all(|label| !label.is_empty());
            ensure!(
                (is_domain || parent == "localhost")
                    && origin.matches('*').count() == 1
                    && parent.parse::<Ipv4Addr>().is_err(),
                "a wildcard stands for the subdomains of one domain, as in https://*.example.com"
            );
        }
        Ok(Self(origin))
    }
}

/// The origins whose pages may connect.
#[derive(Clone)]
pub(super) struct Origins(Arc<[OriginPattern]>);

impl Origins {
    pub(super) fn new(patterns: &[OriginPattern]) -> Self {
        Self(patterns.into())
    }

    pub(super) fn allows(&self, origin: &HeaderValue) -> bool {
        origin.to_str().is_ok_and(|origin| self.0.iter().any(|pattern| pattern.matches(origin)))
    }

    pub(super) fn for_cors(&self) -> AllowOrigin {
        let origins = self.clone();
        AllowOrigin::predicate(move |origin, _| origins.allows(origin))
    }
}

/// The origin as a browser writes it, and the path without its final slash.
fn split_url(text: &str) -> Result<(String, String)> {
    let uri: Uri = text.trim().parse()?;
    let (Some(scheme), Some(authority), None) = (uri.scheme_str(), uri.authority(), uri.query()) else {
        bail!("expected a URL such as https://example.com");
    };
    let scheme = scheme.to_lowercase();
    ensure!(is_page_scheme(&scheme), "no page has an origin with the scheme {scheme:?}; expected one such as https");
    ensure!(!authority.as_str().contains('@'), "expected a host name without a user");
    let is_host = |host: &str| {
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.*[:]".contains(&byte))
    };
    ensure!(is_host(authority.host()), "expected a host name such as example.com");
    ensure!(authority.as_str() == authority.host() || authority.port().is_some(), "expected a port up to 65535");
    let authority = match (scheme.as_str(), authority.port_u16()) {
        ("https", Some(443)) | ("http", Some(80)) => authority.host(),
        _ => authority.as_str(),
    };
    Ok((format!("{scheme}://{}", authority.to_lowercase()), uri.path().trim_end_matches('/').to_owned()))
}

/// Any scheme can be a native shell's, except a misspelling of `https` and those that never appear in `Origin`.
fn is_page_scheme(scheme: &str) -> bool {
    match scheme {
        "http" | "https" => true,
        "about" | "blob" | "data" | "file" | "ftp" | "javascript" | "ws" | "wss" => false,
        _ => !scheme.chars().all(|letter| "htps".contains(letter)),
    }
}

#[cfg(test)]
mod tests {
    use super::{OriginPattern, PublicUrl};

    #[test]
    fn a_wildcard_matches_only_subdomains() {
        let pattern: OriginPattern = "https://*.Example.com:443/".parse().unwrap();
        for origin in ["https://acme.example.com", "https://eu.acme-1.example.com"] {
            assert!(pattern.matches(origin), "{origin}");
        }
        for origin in [
            "https://example.com",
            "https://.example.com",
            "https://*.example.com",
            "https://acmeexample.com",
            "http://acme.example.com",
            "https://acme.example.com:8443",
            "https://acme.example.com.other.test",
            "https://other.test/.example.com",
            "null",
        ] {
            assert!(!pattern.matches(origin), "{origin}");
        }
        assert!("http://*.localhost:3000".parse::<OriginPattern>().unwrap().matches("http://acme.localhost:3000"));
    }

    #[test]
    fn a_native_shell_has_an_origin() {
        for origin in ["capacitor://localhost", "tauri://localhost", "app://host:80", "http://[::1]:3000"] {
            let pattern: OriginPattern = format!("{}/", origin.to_uppercase()).parse().unwrap();
            assert!(pattern.matches(origin) && !pattern.matches("null"), "{origin}");
        }
        assert!("capacitor://localhost".parse::<PublicUrl>().is_err());
    }

    #[test]
    fn a_malformed_origin_is_refused() {
        let texts = "null localhost:3000 capacitor:// capacitor://localhost/app file:// file://localhost \
            htps://example.com wss://example.com https://:80 https://example.com:99999 https://a.test;b.test";
        for text in texts.split(' ') {
            assert!(text.parse::<OriginPattern>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_wildcard_needs_a_domain() {
        for text in [
            "*",
            "*.example.com",
            "https://*",
            "https://*.com",
            "https://*.com.",
            "https://*example.com",
            "https://app.*.example.com",
            "https://*.*.example.com",
            "https://*.example.com:*",
            "https://*.127.0.0.1",
        ] {
            assert!(text.parse::<OriginPattern>().is_err(), "{text}");
        }
        assert!("https://*.example.com".parse::<PublicUrl>().is_err());
    }
}
