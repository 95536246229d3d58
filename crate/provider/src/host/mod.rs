//! The provider for a team: its flags, and its start from them.

mod address;
mod backups;
mod database;
mod environment;
mod guard;
mod import;
mod key;
mod metrics;
mod services;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{ensure, Context, Result};
use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::routing::get;
use axum::Router;
use clap::Args;
use remuda_broker::clock::Clock;
use remuda_broker::exchange;
use remuda_store::embedded::{DataFolder, Directory};
use remuda_store::Catalog;
use tower_http::cors::CorsLayer;

use self::address::{OriginPattern, Origins, PublicUrl};
use self::backups::BackupFolder;
use self::database::{DatabaseSettings, Joined};
use self::guard::Guard;
use self::metrics::Sources;
use self::services::ServiceSettings;
use crate::cluster::{Caller, Node, PeerKey};
use crate::problem::Problem;
use crate::registry::{Backups, Options, Registry, MAX_STREAMS};
use crate::server::{self, bind, serve_peers, serve_until_stopped, LogFormat};
use crate::service::Service;
use crate::{http, websocket};

/// Arguments of `host`.
#[derive(Clone, Debug, Args)]
#[command(mut_args = environment::with_variable)]
pub struct HostSettings {
    /// The folder for the provider key and all streams; created when missing.
    #[arg(long, required_unless_present = "database")]
    data: Option<PathBuf>,
    /// The address to listen on. Put a proxy with TLS in front of it.
    #[arg(long, default_value = "127.0.0.1:8339")]
    listen: SocketAddr,
    /// The public URL, with any path prefix that the proxy removes. Pages are sent there. Defaults to the listening address.
    #[arg(long)]
    url: Option<PublicUrl>,
    /// An origin whose pages may connect; repeat it or use commas for several. Requests from other pages are refused.
    /// `https://*.example.com` allows every subdomain, but not the domain itself.
    #[arg(long = "origin", value_name = "ORIGIN", value_delimiter = ',')]
    origins: Vec<OriginPattern>,
    /// The limit on streams that are not closed.
    #[arg(long, default_value_t = MAX_STREAMS)]
    max_streams: usize,
    /// How long a stream stays open without a request or a connection, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 60_000, value_parser = clap::value_parser!(u64).range(1_000..))]
    idle_ms: u64,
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
    /// A file with the operator token, instead of REMUDA_OPERATOR_TOKEN. Further lines are accepted as tokens too.
    #[arg(long, value_name = "FILE", env = "REMUDA_OPERATOR_TOKEN_FILE")]
    operator_token_file: Option<PathBuf>,
    /// The format of the log.
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t)]
    log_format: LogFormat,
    #[command(flatten)]
    services: ServiceSettings,
    /// Offsets the clock, to open data from another time.
    #[arg(long, default_value_t = 0, allow_negative_numbers = true, hide = true)]
    clock_ahead_ms: i64,
    /// Shut down when standard input closes.
    #[arg(long)]
    stop_on_stdin_close: bool,
    #[command(flatten)]
    database: DatabaseSettings,
}

/// Serves until SIGTERM or SIGINT. With `--import` it returns after the import instead.
/// It fails without a usable token, address or storage.
pub fn run(program: &str, host: HostSettings) -> ExitCode {
    server::run(host.log_format, serve(program, host))
}

async fn serve(program: &str, host: HostSettings) -> Result<()> {
    #[cfg(unix)]
    server::ignore_hangups()?;
    if host.database.import()? {
        return Ok(());
    }
    let operator_tokens = environment::operator_tokens(host.operator_token_file.as_deref())?;
    ensure!(
        host.url.is_some() || host.listen.ip().is_loopback(),
        "Pass --url with the provider's public https:// URL."
    );
    let secrets = host.services.secrets()?;
    let listener = bind(host.listen)?;
    let guard = Arc::new(Guard::new(
        Origins::new(&host.origins),
        host.requests_per_second,
        host.trust_proxy,
        operator_tokens.clone(),
    ));
    let (listening, clock) = (listener.local_addr()?, Clock::ahead_by(host.clock_ahead_ms));
    let start = Start { host: &host, operator_tokens, secrets, listening, guard: Arc::clone(&guard), clock };
    let (registry, routes, node) = match host.database.join(host.listen.ip(), host.idle_ms)? {
        Some(joined) => start.node(joined)?,
        None => start.alone(host.data.as_deref().context("Pass --data or --database.")?)?,
    };
    let greeting = format!("{program} listening on http://{listening}\nprovider key: {}\n", registry.provider_key());
    let close = async {
        match node {
            Some(node) => node.leave().await,
            None => registry.close().await,
        }
    };
    // A proxy asks this before each request, so it is outside the limits.
    let alive = Router::new().route("/alive", get(StatusCode::NO_CONTENT));
    let routes = routes.layer(from_fn_with_state(host.url.clone(), address::announce));
    let routes = alive.fallback_service(routes.layer(from_fn_with_state(guard, guard::admit)));
    let served = serve_until_stopped(listener, routes, &greeting, host.stop_on_stdin_close, close).await;
    served.and(registry.release())
}

/// What a provider starts from, whatever its storage.
struct Start<'a> {
    host: &'a HostSettings,
    operator_tokens: Vec<String>,
    /// The keys that may sign a user's token.
    secrets: Vec<String>,
    listening: SocketAddr,
    guard: Arc<Guard>,
    clock: Clock,
}

/// The registry, the routes for clients, and the node if there is a cluster.
type Started = (Arc<Registry>, Router, Option<Arc<Node>>);

impl Start<'_> {
    fn alone(&self, folder: &Path) -> Result<Started> {
        backups::mark_if_backup(folder)?;
        let volume = Directory::new(folder);
        volume.create_ignored().context("cannot open the data folder")?;
        let catalog = Arc::new(DataFolder::new(volume));
        let registry = Registry::open(self.options(catalog.clone()))?;
        let running = services::start(&registry, &*catalog, &self.services(&registry))?;
        let other = running.iter().fold(Router::new(), |routes, service| routes.merge(service.routes.clone()));
        let routes = self.routes(&registry, Sources::Alone(running), other);
        Ok((registry, routes, None))
    }

    fn node(&self, Joined { database, identity, peers, timeouts }: Joined) -> Result<Started> {
        let key = PeerKey::of(&identity)?;
        let registry = Registry::join(self.options(database.clone()), identity)?;
        let node = Node::start(Arc::clone(&registry), self.services(&registry), database, &key, timeouts)?;
        let local = self.routes(&registry, Sources::Node(Arc::clone(&node)), Router::new());
        tokio::spawn(serve_peers(peers, key.acceptor()?, node.routes(local.clone(), Caller::Peer)));
        Ok((registry, node.routes(local, Caller::Client), Some(node)))
    }

    fn services(&self, registry: &Registry) -> Vec<Service> {
        self.host.services.services(&self.secrets, &self.guard.origins, registry, &self.clock)
    }

    fn cors(&self) -> CorsLayer {
        http::cors().allow_origin(self.guard.origins.for_cors())
    }

    fn options(&self, catalog: Arc<dyn Catalog>) -> Options {
        let host = self.host;
        Options {
            address: host.url.as_ref().map_or_else(|| self.listening.to_string(), |url| url.address().to_owned()),
            operator_tokens: self.operator_tokens.clone(),
            max_streams: host.max_streams,
            idle_ms: Some(host.idle_ms),
            streams: exchange::Options { history_ms: host.history_ms, ..exchange::Options::DEFAULT },
            cors: self.cors(),
            catalog,
            backups: host.backups.clone().map(|folder| -> Box<dyn Backups> { Box::new(BackupFolder(folder)) }),
            spawn: |task| drop(tokio::spawn(task)),
            sockets: websocket::routes,
            decorator: None,
            clock: self.clock.clone(),
        }
    }

    fn routes(&self, registry: &Arc<Registry>, sources: Sources, other: Router) -> Router {
        let unknown =
            async || Problem::new(StatusCode::NOT_FOUND, "not-found", "This provider has no such route or stream.");
        let metrics = metrics::routes(Arc::clone(registry), Arc::clone(&self.guard), sources);
        registry.routes(metrics, Router::new().fallback(unknown).layer(self.cors()).merge(other))
    }
}
