//! The provider as a process, from its first transition to its clean marker.

use std::sync::Arc;

use axum::Router;
use clap::Args;
use remuda_broker::clock::Clock;
use remuda_provider::http::cors;
use remuda_provider::registry::{Options, Registry, MAX_STREAMS};
use remuda_provider::server::{bind, serve_until_stopped};
use remuda_provider::stream::Endpoint;
use remuda_provider::websocket;
use remuda_store::embedded::{DataFolder, Directory};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::backend::settings::BackendSettings;
use crate::backend::Backend;
use crate::bps::BrokerSettings;
use crate::hosted::Hosted;
use crate::http::router;
use crate::settings::Settings;
use crate::site::Site;
use crate::watchtower::chain::Chain;
use crate::watchtower::{chain_routes, FeedSettings};
use crate::wrapper::Wrapper;
use crate::{bps, gateway, pages, watchtower, writer};

/// Arguments of `serve` for what is beside the CBQS streams.
#[derive(Clone, Debug, Args)]
pub struct BesideSettings {
    /// The Watchtower feed.
    #[command(flatten)]
    pub watchtower: FeedSettings,
    /// The BPS broker.
    #[command(flatten)]
    pub bps: BrokerSettings,
    /// The backend of the streaming document.
    #[command(flatten)]
    pub backend: BackendSettings,
    /// Shut down when standard input closes, so that the provider does not outlive the process that started it.
    #[arg(long)]
    pub stop_on_stdin_close: bool,
}

/// Serves until SIGTERM or SIGINT, then commits what is open and says so durably.
///
/// # Errors
/// When the address or the store cannot be used.
pub async fn serve(settings: Settings, beside: BesideSettings) -> anyhow::Result<()> {
    let listener = bind(settings.listen)?;
    let address = listener.local_addr()?;
    if !address.ip().is_loopback() {
        eprintln!("WARNING: DEMO MODE IS LISTENING ON {address}, WHICH OTHER MACHINES CAN REACH.");
        eprintln!("WARNING: Anyone who connects gets full access and every key. Use `host` for real data.");
    }
    let stop_on_stdin_close = beside.stop_on_stdin_close;
    let clock = Clock::ahead_by(settings.clock_ahead_ms);
    let mut server = Server::open(&settings, beside, &address.to_string(), clock, Clock::System)?;
    let pages = settings.pages.iter().flat_map(|directory| pages::names(directory));
    let pages: String = pages.map(|page| format!("  http://{address}/{page}\n")).collect();
    let greeting = format!("remuda-dev-provider listening on http://{address}\n{pages}");
    let routes = server.routes.clone();
    let served = serve_until_stopped(listener, routes, &greeting, stop_on_stdin_close, server.close()).await;
    served.and(server.release())
}

/// Everything that `serve` runs, without its listener.
pub struct Server {
    /// Every route, including the WebSockets and the pages.
    pub routes: Router,
    site: Arc<Site>,
    registry: Arc<Registry>,
    running: JoinHandle<()>,
    stop: watch::Sender<bool>,
}

impl Server {
    /// Opens the data folder and starts the tasks on the current runtime. Clients reach it at `address`.
    /// The streams read `clock`. The feeds and the BPS broker read `feed_clock`.
    ///
    /// # Errors
    /// When the settings contradict each other, or the store cannot be used.
    pub fn open(
        settings: &Settings,
        beside: BesideSettings,
        address: &str,
        clock: Clock,
        feed_clock: Clock,
    ) -> anyhow::Result<Self> {
        let (stop, closing) = watch::channel(false);
        anyhow::ensure!(settings.writer == 0 || !settings.encrypted, "the writer has no key for an encrypted stream");
        let volume = Directory::new(&settings.data);
        volume.create_ignored()?;
        let hosted = Hosted::new(settings);
        let registry = Registry::open(Options {
            address: address.to_owned(),
            operator_tokens: Vec::new(),
            max_streams: MAX_STREAMS,
            idle_ms: None,
            streams: settings.options(),
            cors: cors(),
            catalog: Arc::new(DataFolder::new(volume)),
            backups: None,
            spawn: |task| drop(tokio::spawn(task)),
            sockets: websocket::loopback_routes,
            decorator: hosted.decorator(),
            clock: clock.clone(),
        })?;
        let root = Arc::clone(registry.root());
        let site = Arc::new(Site::open_beside(hosted, settings, root, clock, address, closing.clone())?);
        let running = tokio::spawn(writer::run_beside(Arc::clone(&site), settings.block_ms, settings.writer));
        let backend = Backend::open(beside.backend, Some(&settings.data), &closing)?;
        let feeds = watchtower::open(&beside.watchtower, feed_clock.clone())?.merge(bps::open(
            &beside.bps,
            feed_clock.clone(),
            closing.clone(),
        )?);
        let seed = site.keys.identity.derive("watchtower");
        let chain = Chain::open(&settings.data, seed, beside.watchtower.feed_block_ms, feed_clock)?;
        let feeds = feeds.merge(chain_routes::routes(chain, settings.control));
        let endpoint: Arc<dyn Endpoint> = Arc::new(Wrapper::new(site.served()));
        let routes = router(
            Arc::clone(&site),
            Arc::clone(&endpoint),
            websocket::loopback_routes(endpoint, "/cbqs").merge(feeds),
            settings,
        );
        let routes = match settings.pages.as_deref() {
            Some(directory) => pages::serve(routes, directory),
            None => routes,
        };
        let routes = registry.routes(Router::new(), routes.merge(backend.routes()));
        let routes = gateway::before(routes, Arc::clone(&site), websocket::loopback_routes, settings.control);
        Ok(Self { routes, site, registry, running, stop })
    }

    /// Commits the open batches, records the clean stop and ends the tasks. Call it at most once.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn close(&mut self) -> anyhow::Result<()> {
        let closed = self.site.exchange.broker.close().await.and(self.registry.close().await);
        self.running.abort();
        // An aborted task finishes its current write, which needs the store and the runtime.
        let ended = (&mut self.running).await.or_else(|error| if error.is_cancelled() { Ok(()) } else { Err(error) });
        self.stop.send_replace(true);
        closed.and(ended.map_err(Into::into))
    }

    /// Closes the databases, so that another provider can open them.
    ///
    /// # Errors
    /// When a database cannot be closed.
    pub fn release(&self) -> anyhow::Result<()> {
        self.registry.release()
    }
}
