//! `host`: the provider for a team. It has no demo stream, no control routes and no lies, and it issues no grants.

mod guard;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{ensure, Context};
use axum::http::{HeaderValue, StatusCode, Uri};
use axum::middleware::from_fn_with_state;
use axum::Router;
use clap::Args;
use tokio::sync::watch;

use self::guard::Guard;
use crate::registry::{Options, Problem, Registry, MAX_STREAMS};
use crate::server::{bind, registry_options, serve_until_stopped};
use crate::settings::Settings;
use crate::store::Store;
use crate::{http, websocket};

const MIN_TOKEN_BYTES: usize = 32;

/// Arguments of `host`.
#[derive(Clone, Debug, Args)]
pub struct HostSettings {
    /// The folder for the provider key and all streams; created when missing.
    #[arg(long)]
    data: PathBuf,
    /// The address to listen on. Put a proxy with TLS in front of it.
    #[arg(long, default_value = "127.0.0.1:8339")]
    listen: SocketAddr,
    /// The public URL, with any path prefix that the proxy removes. Defaults to the listening address.
    #[arg(long, value_parser = public_address)]
    url: Option<String>,
    /// An origin whose pages may connect; repeat it for several. Requests from other pages are refused.
    #[arg(long = "origin", value_name = "ORIGIN", value_parser = origin)]
    origins: Vec<HeaderValue>,
    /// The limit on streams that are not closed.
    #[arg(long, default_value_t = MAX_STREAMS)]
    max_streams: usize,
    /// The limit on HTTP requests and new WebSockets per second from one client address.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    requests_per_second: u32,
    /// Take the client address from the last entry of X-Forwarded-For.
    #[arg(long)]
    trust_proxy: bool,
    /// Shut down when standard input closes.
    #[arg(long)]
    stop_on_stdin_close: bool,
}

/// Serves until SIGTERM or SIGINT.
///
/// # Errors
/// Without a usable token, address or data folder.
pub async fn serve(host: HostSettings) -> anyhow::Result<()> {
    let token = std::env::var("REMUDA_OPERATOR_TOKEN").unwrap_or_default().trim().to_owned();
    ensure!(
        token.len() >= MIN_TOKEN_BYTES && token.bytes().all(|byte| byte.is_ascii_graphic()),
        "Set REMUDA_OPERATOR_TOKEN to at least {MIN_TOKEN_BYTES} random ASCII characters, such as the output of `openssl rand -hex 32`."
    );
    ensure!(
        host.url.is_some() || host.listen.ip().is_loopback(),
        "Pass --url with the provider's public https:// URL."
    );
    let listener = bind(host.listen).await?;
    create_private(&host.data).with_context(|| format!("cannot create {}", host.data.display()))?;
    let root = Arc::new(Store::open(&host.data)?);
    let (stop, closing) = watch::channel(false);
    let cors = http::cors().allow_origin(host.origins.clone());
    let address = host.url.unwrap_or(listener.local_addr()?.to_string());
    let options = Options {
        operator_token: Some(token),
        max_streams: host.max_streams,
        cors: cors.clone(),
        sockets: websocket::routes,
        ..registry_options(Settings { data: host.data, ..Settings::default() }, address, closing)
    };
    let registry = Registry::open(root, options)?;
    let unknown =
        async || Problem::new(StatusCode::NOT_FOUND, "not-found", "This provider has no such route or stream.");
    let guard = Arc::new(Guard::new(host.origins, host.requests_per_second, host.trust_proxy));
    let routes =
        registry.routes(Router::new().fallback(unknown).layer(cors)).layer(from_fn_with_state(guard, guard::admit));
    let details = format!("provider key: {}\n", registry.provider_key());
    serve_until_stopped(listener, routes, &details, host.stop_on_stdin_close, registry.close(), stop).await
}

/// The folder holds the provider's private key.
fn create_private(folder: &Path) -> std::io::Result<()> {
    let mut builder = std::fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(folder)
}

/// The origin as a browser writes it, and the path without its final slash.
fn split_url(text: &str) -> anyhow::Result<(String, String)> {
    let uri: Uri = text.parse()?;
    let (Some(scheme @ ("http" | "https")), Some(authority), None) = (uri.scheme_str(), uri.authority(), uri.query())
    else {
        anyhow::bail!("expected a URL such as https://example.com");
    };
    ensure!(!authority.as_str().contains(['*', '@']), "expected a host name without a wildcard or a user");
    let authority = authority.as_str().trim_end_matches(if scheme == "https" { ":443" } else { ":80" });
    Ok((format!("{scheme}://{}", authority.to_lowercase()), uri.path().trim_end_matches('/').to_owned()))
}

fn origin(text: &str) -> anyhow::Result<HeaderValue> {
    let (origin, path) = split_url(text)?;
    ensure!(path.is_empty(), "an origin has no path; use {origin}");
    Ok(origin.parse()?)
}

fn public_address(text: &str) -> anyhow::Result<String> {
    let (origin, path) = split_url(text)?;
    ensure!(
        origin.starts_with("https:") || http::is_loopback(&origin.parse()?),
        "clients need TLS; use an https:// URL"
    );
    Ok(origin.trim_start_matches("https://").trim_start_matches("http://").to_owned() + &path)
}
