//! The provider as a process, from its first transition to its clean marker.

use std::future::Future;
use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::serve::ListenerExt;
use axum::Router;
use clap::Args;
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::backend::settings::BackendSettings;
use crate::backend::Backend;
use crate::bps::BrokerSettings;
use crate::http::{cors, router};
use crate::registry::{Options, Registry, MAX_STREAMS};
use crate::settings::Settings;
use crate::site::Site;
use crate::store::Store;
use crate::time::Clock;
use crate::watchtower::FeedSettings;
use crate::{bps, pages, watchtower, websocket};

/// How long open responses may take after a signal.
const GRACE: Duration = Duration::from_secs(2);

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
    let listener = bind(settings.listen).await?;
    let address = listener.local_addr()?;
    if !address.ip().is_loopback() {
        eprintln!("WARNING: DEMO MODE IS LISTENING ON {address}, WHICH OTHER MACHINES CAN REACH.");
        eprintln!("WARNING: Anyone who connects gets full access and every key. Use `host` for real data.");
    }
    let (stop, closing) = watch::channel(false);
    let store = Arc::new(Store::open(&settings.data)?);
    anyhow::ensure!(settings.writer == 0 || !settings.encrypted, "the writer has no key for an encrypted stream");
    let options = registry_options(settings.clone(), address.to_string(), closing.clone());
    let registry = Registry::open(Arc::clone(&store), options)?;
    let site = Arc::new(Site::open(
        &settings,
        store,
        Clock::ahead_by(settings.clock_ahead_ms),
        &address.to_string(),
        closing.clone(),
    )?);
    let broker = Arc::clone(&site.exchange.broker);
    tokio::spawn(Arc::clone(&site).run(settings.block_ms, settings.writer));
    let backend = Backend::new(beside.backend, closing);
    backend.rows.persist_in(&settings.data)?;
    let feeds = watchtower::open(&beside.watchtower, Clock::System)?.merge(bps::open(&beside.bps, Clock::System)?);
    let routes = router(Arc::clone(&site), websocket::loopback_routes(site, "/cbqs").merge(feeds), settings.control);
    let routes = match settings.pages.as_deref() {
        Some(directory) => pages::serve(routes, directory),
        None => routes,
    };
    let routes = registry.routes(routes.merge(backend.routes()));
    let pages = settings.pages.iter().flat_map(|directory| pages::names(directory));
    let pages: String = pages.map(|page| format!("  http://{address}/{page}\n")).collect();
    let close = async { broker.close().await.and(registry.close().await) };
    serve_until_stopped(listener, routes, &pages, beside.stop_on_stdin_close, close, stop).await
}

pub(crate) async fn bind(address: SocketAddr) -> anyhow::Result<TcpListener> {
    TcpListener::bind(address).await.with_context(|| format!("cannot listen on {address}"))
}

/// The options of a registry in demo mode.
pub(crate) fn registry_options(settings: Settings, address: String, closing: watch::Receiver<bool>) -> Options {
    let data = settings.data.clone();
    Options {
        address,
        operator_token: None,
        max_streams: MAX_STREAMS,
        cors: cors(),
        open_store: Box::new(move |folder| Store::open(&data.join(folder)).map(Arc::new)),
        spawn: |task| drop(tokio::spawn(task)),
        sockets: websocket::loopback_routes,
        clock: Clock::ahead_by(settings.clock_ahead_ms),
        settings,
        closing,
    }
}

/// Prints the address and `details`. At a signal it awaits `close`, then sets `stop`.
pub(crate) async fn serve_until_stopped(
    listener: TcpListener,
    routes: Router,
    details: &str,
    stop_on_stdin_close: bool,
    close: impl Future<Output = anyhow::Result<()>>,
    stop: watch::Sender<bool>,
) -> anyhow::Result<()> {
    let address = listener.local_addr()?;
    let routes = routes.into_make_service_with_connect_info::<SocketAddr>();
    let listener = listener.tap_io(|stream| {
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%error, "no TCP_NODELAY");
        }
    });
    let mut stopped = stop.subscribe();
    let serving = axum::serve(listener, routes).with_graceful_shutdown(async move {
        // An error means that the sender is gone, which is a stop as well.
        let _ = stopped.wait_for(|stop| *stop).await;
    });
    let serving = tokio::spawn(async move { serving.await });
    let stop_asked = stop_signal()?;
    let told = format!("remuda-dev-provider listening on http://{address}\n{details}");
    // Whoever started it may have read enough and closed its end: that is no reason not to serve.
    let _ = std::io::stdout().write_all(told.as_bytes());
    tokio::select! {
        () = stop_asked => {}
        () = stdin_closed(), if stop_on_stdin_close => {}
    }
    close.await?;
    stop.send_replace(true);
    let _ = tokio::time::timeout(GRACE, serving).await;
    Ok(())
}

async fn stdin_closed() {
    let (closed, wait) = tokio::sync::oneshot::channel();
    // A plain thread, because the runtime waits for its own blocking tasks when it shuts down.
    std::thread::spawn(move || closed.send(std::io::copy(&mut std::io::stdin(), &mut std::io::sink())));
    if let Ok(Err(error)) = wait.await {
        tracing::warn!(%error, "cannot read standard input");
    }
}

/// Ends at the first SIGTERM or SIGINT after this call.
#[cfg(unix)]
fn stop_signal() -> anyhow::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{signal, SignalKind};
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// Ends at the first Ctrl-C.
#[cfg(not(unix))]
fn stop_signal() -> anyhow::Result<impl Future<Output = ()>> {
    Ok(async {
        if let Err(error) = tokio::signal::ctrl_c().await {
            tracing::error!(%error, "no signals");
        }
    })
}
