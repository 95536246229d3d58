//! The provider as a process: its log, its listener and its shutdown.

use std::future::Future;
use std::io::{IsTerminal, Write};
use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Context;
use axum::extract::ConnectInfo;
use axum::{Extension, Router};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tower::Layer;
use tower_http::timeout::RequestBodyTimeoutLayer;

use crate::log::Log;

/// How long open responses may take after a signal.
const GRACE: Duration = Duration::from_secs(2);
/// A connection ends when it sends no request, or no more of a request's body, for this long.
const SILENCE: Duration = Duration::from_secs(30);
/// A failing `accept` is logged at most this often.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// The format of the log on standard error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// Lines for people.
    #[default]
    Text,
    /// One JSON object on each line.
    Json,
}

/// Sets up the log and the runtime, and runs a server to its end.
pub fn run(format: LogFormat, server: impl Future<Output = anyhow::Result<()>>) -> ExitCode {
    let log = tracing_subscriber::fmt()
        .with_env_filter(tracing_subscriber::EnvFilter::try_from_default_env().unwrap_or_else(|_| "info".into()))
        .with_ansi(std::io::stderr().is_terminal())
        .with_writer(Log::standard_error);
    match format {
        LogFormat::Text => log.init(),
        LogFormat::Json => log.json().flatten_event(true).with_span_list(false).init(),
    }
    // Services usually start with a soft limit of 1,024, which is fewer than one stream's sessions.
    if let Err(error) = rlimit::increase_nofile_limit(1 << 20) {
        tracing::warn!("the limit on open files could not be raised: {error}");
    }
    let code = match tokio::runtime::Runtime::new().map_err(Into::into).and_then(|runtime| runtime.block_on(server)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            match format {
                LogFormat::Text => Log::standard_error().push(format!("Error: {error:#}\n").into_bytes()),
                LogFormat::Json => tracing::error!("{error:#}"),
            }
            ExitCode::FAILURE
        }
    };
    Log::standard_error().settle();
    code
}

/// Listens on an address.
///
/// # Errors
/// When the address is in use or not local.
pub fn bind(address: SocketAddr) -> anyhow::Result<TcpListener> {
    let listen = || {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(cfg!(unix))?;
        socket.bind(address)?;
        // After a restart, all clients come back at once.
        socket.listen(4_096)
    };
    listen().with_context(|| format!("cannot listen on {address}"))
}

/// Prints `greeting` and serves until SIGTERM or SIGINT. It then stops accepting, awaits `close`, and lets open responses end.
///
/// # Errors
/// The error of `close`.
pub async fn serve_until_stopped(
    listener: TcpListener,
    routes: Router,
    greeting: &str,
    stop_on_stdin_close: bool,
    close: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let (stop, stopped) = watch::channel(false);
    let accepting = tokio::spawn(accept(listener, None, routes, stopped));
    let stop_asked = stop_signal()?;
    // The warnings of the start come before the greeting.
    Log::standard_error().settle();
    // Whoever started it may have read enough and closed its end: that is no reason not to serve.
    let _ = std::io::stdout().write_all(greeting.as_bytes());
    tokio::select! {
        () = stop_asked => {}
        () = stdin_closed(), if stop_on_stdin_close => {}
    }
    // A load balancer passes a refused connection to another node, whatever its request.
    accepting.abort();
    stop.send_replace(true);
    let closed = close.await;
    if tokio::time::timeout(GRACE, stop.closed()).await.is_err() {
        tracing::debug!("responses were still open at shutdown");
    }
    closed
}

/// Serves the other nodes of a cluster, until the process ends.
pub async fn serve_peers(listener: TcpListener, tls: TlsAcceptor, routes: Router) {
    let (_never, stopped) = watch::channel(false);
    accept(listener, Some(tls), routes, stopped).await;
}

async fn accept(listener: TcpListener, tls: Option<TlsAcceptor>, routes: Router, stopped: watch::Receiver<bool>) {
    let routes = routes.layer(RequestBodyTimeoutLayer::new(SILENCE));
    let mut logged_at: Option<Instant> = None;
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => drop(tokio::spawn(greet(stream, peer, tls.clone(), routes.clone(), stopped.clone()))),
            Err(error) => {
                if logged_at.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
                    logged_at = Some(Instant::now());
                    tracing::error!(
                        "connections cannot be accepted: {error}. If files ran out, raise the hard limit (ulimit -Hn)."
                    );
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

async fn greet(
    stream: TcpStream,
    peer: SocketAddr,
    tls: Option<TlsAcceptor>,
    routes: Router,
    stopped: watch::Receiver<bool>,
) {
    if let Err(error) = configure(&stream) {
        tracing::debug!(%peer, "socket options were refused: {error}");
    }
    let Some(tls) = tls else { return serve_connection(stream, peer, routes, stopped).await };
    // Boxed, so that connections without TLS do not reserve its memory.
    Box::pin(async {
        match tokio::time::timeout(SILENCE, tls.accept(stream)).await.unwrap_or_else(|late| Err(late.into())) {
            Ok(stream) => serve_connection(stream, peer, routes, stopped).await,
            Err(error) => tracing::debug!(%peer, "a connection to the peer port was refused: {error}"),
        }
    })
    .await;
}

/// Serves HTTP/1.1 on one connection. After `stopped` changes, it ends with the open response.
pub async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: SocketAddr,
    routes: Router,
    mut stopped: watch::Receiver<bool>,
) {
    let service = TowerToHyperService::new(Extension(ConnectInfo(peer)).layer(routes));
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(SILENCE);
    let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service).with_upgrades());
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        _ = stopped.changed() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%peer, "a connection ended: {error}");
    }
}

/// The kernel ends a connection whose peer has vanished or has stopped reading.
fn configure(stream: &TcpStream) -> std::io::Result<()> {
    let socket = SockRef::from(stream);
    socket.set_tcp_nodelay(true)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(4 * SILENCE))?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(2 * SILENCE))
}

async fn stdin_closed() {
    let (closed, wait) = tokio::sync::oneshot::channel();
    // A plain thread, because the runtime waits for its own blocking tasks when it shuts down.
    std::thread::spawn(move || closed.send(std::io::copy(&mut std::io::stdin(), &mut std::io::sink())));
    if let Ok(Err(error)) = wait.await {
        tracing::warn!(%error, "cannot read standard input");
    }
}

/// Log rotation and a closed terminal send SIGHUP, which would otherwise end the process.
#[cfg(unix)]
pub(crate) fn ignore_hangups() -> anyhow::Result<()> {
    let mut hangups = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::hangup())?;
    tokio::spawn(async move {
        while hangups.recv().await.is_some() {
            tracing::info!("SIGHUP was ignored. Restart the provider to change its settings.");
        }
    });
    Ok(())
}

/// Ends at the first SIGTERM or SIGINT after this call.
#[cfg(unix)]
fn stop_signal() -> anyhow::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{signal, SignalKind};
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    // With a handler, a write beyond the file size limit fails instead of ending the process.
    const SIGXFSZ: i32 = 25;
    drop(signal(SignalKind::from_raw(SIGXFSZ))?);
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
