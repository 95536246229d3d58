//! The provider for a team: its flags, and its start from them.

mod backups;
mod guard;
mod metrics;
mod topics;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::ensure;
use axum::http::{HeaderValue, StatusCode, Uri};
use axum::middleware::from_fn_with_state;
use axum::Router;
use clap::Args;
use remuda_broker::clock::Clock;
use remuda_broker::exchange;
use remuda_store::embedded::{DataFolder, Directory};

use self::backups::BackupFolder;
use self::guard::Guard;
use crate::problem::Problem;
use crate::registry::{Options, Registry, MAX_STREAMS};
use crate::server::{bind, serve_until_stopped};
use crate::topics::TopicsSettings;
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
    /// How long replaced snapshots and the records between them are kept, in milliseconds.
    #[arg(long, default_value_t = exchange::Options::DEFAULT.history_ms)]
    history_ms: u64,
    /// The folder that `POST /admin/backups` writes to.
    #[arg(long, value_name = "FOLDER")]
    backups: Option<PathBuf>,
    #[command(flatten)]
    topics: TopicsSettings,
    /// Offsets the clock, to open data from another time.
    #[arg(long, default_value_t = 0, allow_negative_numbers = true, hide = true)]
    clock_ahead_ms: i64,
    /// Shut down when standard input closes.
    #[arg(long)]
    stop_on_stdin_close: bool,
}

/// Serves until SIGTERM or SIGINT.
///
/// # Errors
/// Without a usable token, address or data folder.
pub async fn serve(program: &str, host: HostSettings) -> anyhow::Result<()> {
    const NEXT: &str = "REMUDA_OPERATOR_TOKEN_NEXT";
    let mut operator_tokens = vec![token("REMUDA_OPERATOR_TOKEN")?];
    operator_tokens.extend(std::env::var_os(NEXT).filter(|next| !next.is_empty()).map(|_| token(NEXT)).transpose()?);
    ensure!(
        host.url.is_some() || host.listen.ip().is_loopback(),
        "Pass --url with the provider's public https:// URL."
    );
    let topics_options = host.topics.options()?;
    let listener = bind(host.listen)?;
    let (listening, cors) = (listener.local_addr()?, http::cors().allow_origin(host.origins.clone()));
    let (catalog, clock) = (Arc::new(DataFolder::new(Directory::new(host.data))), Clock::ahead_by(host.clock_ahead_ms));
    let registry = Registry::open(Options {
        address: host.url.unwrap_or(listening.to_string()),
        operator_tokens,
        max_streams: host.max_streams,
        streams: exchange::Options { history_ms: host.history_ms, ..exchange::Options::DEFAULT },
        cors: cors.clone(),
        catalog: catalog.clone(),
        backups: host.backups.map(|folder| -> Box<dyn crate::registry::Backups> { Box::new(BackupFolder(folder)) }),
        spawn: |task| drop(tokio::spawn(task)),
        sockets: websocket::routes,
        clock: clock.clone(),
    })?;
    let topics = topics::start(&registry, &*catalog, topics_options.as_ref(), clock)?;
    let topic_routes = topics.as_ref().map(|topics| topics.routes(host.origins.clone())).unwrap_or_default();
    let unknown =
        async || Problem::new(StatusCode::NOT_FOUND, "not-found", "This provider has no such route or stream.");
    let guard = Arc::new(Guard::new(host.origins, host.requests_per_second, host.trust_proxy));
    let routes = registry
        .routes(
            metrics::routes(Arc::clone(&registry), Arc::clone(&guard), topics),
            Router::new().fallback(unknown).layer(cors).merge(topic_routes),
        )
        .layer(from_fn_with_state(guard, guard::admit));
    let greeting = format!("{program} listening on http://{listening}\nprovider key: {}\n", registry.provider_key());
    let served = serve_until_stopped(listener, routes, &greeting, host.stop_on_stdin_close, registry.close()).await;
    served.and(registry.release())
}

fn token(variable: &str) -> anyhow::Result<String> {
    let token = std::env::var(variable).unwrap_or_default().trim().to_owned();
    ensure!(
        token.len() >= MIN_TOKEN_BYTES && token.bytes().all(|byte| byte.is_ascii_graphic()),
        "Set {variable} to at least {MIN_TOKEN_BYTES} random ASCII characters, such as the output of `openssl rand -hex 32`."
    );
    Ok(token)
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
