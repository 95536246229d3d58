//! The canonical transport (§13), `GET /cbqs`: one canonical frame in each binary message, both ways.

use std::sync::Arc;

use axum::extract::ws::{close_code, CloseFrame, Message, WebSocket, WebSocketUpgrade};
use axum::extract::{Request, State};
use axum::http::{header, StatusCode};
use axum::middleware::{from_fn, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::Router;
use futures_util::SinkExt;
use remuda_wire::bound::MAX_WIRE_FRAME_BYTES;

use crate::exchange::{Connection, Exchange};
use crate::http::is_loopback;
use crate::site::Site;

/// The route, at `path`. Its caller checks the origin, because CORS does not cover WebSockets.
pub fn routes(site: Arc<Site>, path: &str) -> Router {
    Router::new().route(path, get(upgrade)).with_state(site)
}

/// The route, for pages of this machine only.
pub fn loopback_routes(site: Arc<Site>, path: &str) -> Router {
    routes(site, path).route_layer(from_fn(async |request: Request, next: Next| {
        if request.headers().get(header::ORIGIN).is_some_and(|origin| !is_loopback(origin)) {
            return (StatusCode::FORBIDDEN, "not from this origin").into_response();
        }
        next.run(request).await
    }))
}

async fn upgrade(State(site): State<Arc<Site>>, upgrade: WebSocketUpgrade) -> Response {
    if site.exchange.faults.is_offline() {
        return (StatusCode::SERVICE_UNAVAILABLE, "offline").into_response();
    }
    let upgrade = upgrade.max_message_size(MAX_WIRE_FRAME_BYTES).max_frame_size(MAX_WIRE_FRAME_BYTES);
    // The default of 128 KiB is allocated for each idle connection.
    upgrade.read_buffer_size(16 << 10).on_upgrade(async move |socket| serve(&site.exchange, socket).await)
}

/// Serves one connection until either side ends it.
async fn serve(exchange: &Exchange, mut socket: WebSocket) {
    let ended = match converse(exchange, &mut socket).await {
        Ok(ended) => ended,
        Err(error) => {
            tracing::error!(%error, "a connection failed");
            Some((close_code::ERROR, "the provider failed"))
        }
    };
    if let Some((code, reason)) = ended {
        let close = Message::Close(Some(CloseFrame { code, reason: reason.into() }));
        // The peer may be gone already.
        let _ = tokio::time::timeout(exchange.slow_consumer, SinkExt::send(&mut socket, close)).await;
    }
}

/// Answers why we end it; `None` when the peer did.
async fn converse(exchange: &Exchange, socket: &mut WebSocket) -> anyhow::Result<Option<(u16, &'static str)>> {
    let mut connection = Connection::new(exchange);
    loop {
        let frames = tokio::select! {
            message = socket.recv() => match message {
                None | Some(Err(_) | Ok(Message::Close(_))) => return Ok(None),
                Some(Ok(Message::Ping(_) | Message::Pong(_))) => continue,
                Some(Ok(Message::Text(_))) => return Ok(Some((close_code::UNSUPPORTED, "binary messages only"))),
                Some(Ok(Message::Binary(bytes))) => match connection.take(&bytes).await? {
                    Ok(frames) => frames,
                    Err(ended) => return Ok(Some(ended)),
                },
            },
            frames = connection.ready() => match frames? {
                frames if frames.is_empty() => return Ok(Some((close_code::AWAY, "the connection is over"))),
                frames => frames,
            },
        };
        if tokio::time::timeout(exchange.slow_consumer, send(socket, frames)).await.is_err() {
            return Ok(Some((close_code::POLICY, "the peer takes nothing")));
        }
    }
}

/// Sends a round with one flush. A failure shows at the next read.
async fn send(socket: &mut WebSocket, frames: Vec<Vec<u8>>) {
    for frame in frames {
        if socket.feed(Message::Binary(frame.into())).await.is_err() {
            return;
        }
    }
    let _ = socket.flush().await;
}
