//! The canonical transport (§13), `GET /cbqs`: one canonical frame in each binary message, both ways.

use std::sync::Arc;

use axum::extract::ws::{close_code, CloseFrame, Message, WebSocket, WebSocketUpgrade};
use axum::extract::{Request, State};
use axum::http::{header, StatusCode};
use axum::middleware::{from_fn, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::Router;
use futures_util::{FutureExt, SinkExt};
use remuda_broker::exchange::Ended;
use remuda_wire::bound::MAX_WIRE_FRAME_BYTES;

use crate::http::is_loopback;
use crate::stream::Endpoint;

/// The most messages, and about the most bytes, that are taken together.
const MAX_WAITING: usize = 128;
const MAX_WAITING_BYTES: usize = 1 << 20;

/// The route, at `path`. Its caller checks the origin, because CORS does not cover WebSockets.
pub fn routes(endpoint: Arc<dyn Endpoint>, path: &str) -> Router {
    Router::new().route(path, get(upgrade)).with_state(endpoint)
}

/// The route, for pages of this machine only.
pub fn loopback_routes(endpoint: Arc<dyn Endpoint>, path: &str) -> Router {
    routes(endpoint, path).route_layer(from_fn(async |request: Request, next: Next| {
        if request.headers().get(header::ORIGIN).is_some_and(|origin| !is_loopback(origin)) {
            return (StatusCode::FORBIDDEN, "not from this origin").into_response();
        }
        next.run(request).await
    }))
}

async fn upgrade(State(endpoint): State<Arc<dyn Endpoint>>, upgrade: WebSocketUpgrade) -> Response {
    let upgrade = upgrade.max_message_size(MAX_WIRE_FRAME_BYTES).max_frame_size(MAX_WIRE_FRAME_BYTES);
    // The default of 128 KiB is allocated for each idle connection.
    upgrade.read_buffer_size(16 << 10).on_upgrade(async move |socket| serve(&*endpoint, socket).await)
}

/// Serves one connection until either side ends it.
async fn serve(endpoint: &dyn Endpoint, mut socket: WebSocket) {
    let ended = match converse(endpoint, &mut socket).await {
        Ok(ended) => ended,
        Err(error) => {
            tracing::error!(stream = %endpoint.exchange().env.stream_id(), "a connection failed: {error:#}");
            Some((close_code::ERROR, "the provider failed"))
        }
    };
    if let Some((code, reason)) = ended {
        let close = Message::Close(Some(CloseFrame { code, reason: reason.into() }));
        // The peer may be gone already.
        let _ =
            tokio::time::timeout(endpoint.exchange().options.slow_consumer, SinkExt::send(&mut socket, close)).await;
    }
}

/// Answers why we end it; `None` when the peer did.
async fn converse(endpoint: &dyn Endpoint, socket: &mut WebSocket) -> anyhow::Result<Option<Ended>> {
    let mut connection = endpoint.connect();
    loop {
        let mut end = None;
        let frames = tokio::select! {
            message = socket.recv() => {
                let (messages, ended) = waiting(socket, message);
                let frames = match connection.take(&messages).await? {
                    Ok(frames) => frames,
                    Err(ended) => return Ok(Some(ended)),
                };
                end = ended;
                frames
            }
            frames = connection.ready() => match frames? {
                frames if frames.is_empty() => return Ok(Some((close_code::AWAY, "the connection is over"))),
                frames => frames,
            },
        };
        if tokio::time::timeout(endpoint.exchange().options.slow_consumer, send(socket, frames)).await.is_err() {
            return Ok(Some((close_code::POLICY, "the peer takes nothing")));
        }
        if let Some(end) = end {
            return Ok(end);
        }
    }
}

/// `first` and the binary messages that have arrived behind it. The second value is set if the connection ends after them.
fn waiting(
    socket: &mut WebSocket,
    first: Option<Result<Message, axum::Error>>,
) -> (Vec<Vec<u8>>, Option<Option<Ended>>) {
    let (mut messages, mut bytes, mut next) = (Vec::new(), 0, Some(first));
    while let Some(message) = next {
        match message {
            None | Some(Err(_) | Ok(Message::Close(_))) => return (messages, Some(None)),
            Some(Ok(Message::Ping(_) | Message::Pong(_))) => {}
            Some(Ok(Message::Text(_))) => {
                return (messages, Some(Some((close_code::UNSUPPORTED, "binary messages only"))))
            }
            Some(Ok(Message::Binary(message))) => {
                bytes += message.len();
                messages.push(message.into());
            }
        }
        next =
            if messages.len() < MAX_WAITING && bytes < MAX_WAITING_BYTES { socket.recv().now_or_never() } else { None };
    }
    (messages, None)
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
