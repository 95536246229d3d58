//! The canonical transport (§13), `GET /cbqs`: one canonical frame in each binary message, both ways, unless the client joins them.

mod deflate;
mod flags;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{header, HeaderValue, StatusCode};
use axum::middleware::{from_fn, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::Router;
use futures_util::{FutureExt, SinkExt, StreamExt};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use remuda_broker::exchange::Ended;
use remuda_wire::bound::MAX_WIRE_FRAME_BYTES;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{CloseCode, Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::WebSocketStream;

use self::deflate::Deflater;
use self::flags::Flagged;
use crate::http::is_loopback;
use crate::snapshots::PresenceLink;
use crate::stream::Endpoint;

/// The most messages, and about the most bytes, that are taken together.
const MAX_WAITING: usize = 128;
const MAX_WAITING_BYTES: usize = 1 << 20;
/// A longer round is a catch-up, which is sent uncompressed to save processor time.
const MAX_COMPRESSED_ROUND: usize = 32;

type WebSocket = WebSocketStream<Flagged<TokioIo<Upgraded>>>;

/// The route, at `path`. Its caller checks the origin, because CORS does not cover WebSockets.
pub fn routes(endpoint: Arc<dyn Endpoint>, path: &str) -> Router {
    Router::new().route(path, get(upgrade)).with_state(endpoint)
}

/// The route, for pages of this machine only.
pub fn loopback_routes(endpoint: Arc<dyn Endpoint>, path: &str) -> Router {
    loopback_only(routes(endpoint, path))
}

/// Refuses pages of other machines, because CORS does not cover WebSockets.
pub fn loopback_only(routes: Router) -> Router {
    routes.route_layer(from_fn(async |request: Request, next: Next| {
        if request.headers().get(header::ORIGIN).is_some_and(|origin| !is_loopback(origin)) {
            return (StatusCode::FORBIDDEN, "not from this origin").into_response();
        }
        next.run(request).await
    }))
}

async fn upgrade(State(endpoint): State<Arc<dyn Endpoint>>, mut request: Request) -> Response {
    let mut response = match create_response_with_body(&request, Body::empty) {
        Ok(response) => response,
        Err(error) => return (StatusCode::BAD_REQUEST, error.to_string()).into_response(),
    };
    let Some(upgrade) = request.extensions_mut().remove::<OnUpgrade>() else {
        return (StatusCode::UPGRADE_REQUIRED, "this connection cannot become a WebSocket").into_response();
    };
    let deflates = deflate::is_offered(request.headers());
    if deflates {
        response.headers_mut().insert(header::SEC_WEBSOCKET_EXTENSIONS, HeaderValue::from_static(deflate::AGREEMENT));
    }
    tokio::spawn(async move {
        let upgraded = match upgrade.await {
            Ok(upgraded) => Flagged::new(TokioIo::new(upgraded), deflates),
            Err(error) => return tracing::debug!("a client left before its WebSocket opened: {error}"),
        };
        let config = WebSocketConfig::default()
            .max_message_size(Some(MAX_WIRE_FRAME_BYTES))
            .max_frame_size(Some(MAX_WIRE_FRAME_BYTES))
            // The default of 128 KiB is allocated for each idle connection.
            .read_buffer_size(16 << 10);
        let socket = WebSocketStream::from_raw_socket(upgraded, Role::Server, Some(config)).await;
        let deflater = deflates.then(|| Deflater::new(endpoint.exchange().env.chain.records().stream.encrypted));
        serve(&*endpoint, socket, deflater).await;
    });
    response
}

/// Serves one connection until either side ends it.
async fn serve(endpoint: &dyn Endpoint, mut socket: WebSocket, deflater: Option<Deflater>) {
    let ended = match converse(endpoint, &mut socket, deflater).await {
        Ok(ended) => ended,
        Err(error) => {
            tracing::error!(stream = %endpoint.exchange().env.stream_id(), "a connection failed: {error:#}");
            Some((CloseCode::Error.into(), "the provider failed"))
        }
    };
    if let Some((code, reason)) = ended {
        let close = Message::Close(Some(CloseFrame { code: code.into(), reason: reason.into() }));
        // The peer may be gone already.
        let _ =
            tokio::time::timeout(endpoint.exchange().options.slow_consumer, SinkExt::send(&mut socket, close)).await;
    }
}

/// Answers why we end it; `None` when the peer did.
async fn converse(
    endpoint: &dyn Endpoint,
    socket: &mut WebSocket,
    mut deflater: Option<Deflater>,
) -> anyhow::Result<Option<Ended>> {
    let mut connection = PresenceLink::new(endpoint);
    loop {
        let mut end = None;
        let frames = tokio::select! {
            message = socket.next() => {
                let (messages, ended) = waiting(socket, message);
                let frames = match connection.take(messages).await? {
                    Ok(frames) => frames,
                    Err(ended) => return Ok(Some(ended)),
                };
                end = ended;
                frames
            }
            frames = connection.ready() => match frames? {
                frames if frames.is_empty() => return Ok(Some((CloseCode::Away.into(), "the connection is over"))),
                frames => frames,
            },
        };
        let round = messages(frames, deflater.as_mut())?;
        if tokio::time::timeout(endpoint.exchange().options.slow_consumer, send(socket, round)).await.is_err() {
            return Ok(Some((CloseCode::Policy.into(), "the peer takes nothing")));
        }
        if let Some(end) = end {
            return Ok(end);
        }
    }
}

/// `first` and the binary messages that have arrived behind it. The second value is set if the connection ends after them.
fn waiting(socket: &mut WebSocket, first: Option<Result<Message, Error>>) -> (Vec<Vec<u8>>, Option<Option<Ended>>) {
    let (mut messages, mut bytes, mut next) = (Vec::new(), 0, Some(first));
    while let Some(message) = next {
        match message {
            None | Some(Err(_) | Ok(Message::Close(_))) => return (messages, Some(None)),
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => {}
            Some(Ok(Message::Text(_))) => {
                return (messages, Some(Some((CloseCode::Unsupported.into(), "binary messages only"))))
            }
            Some(Ok(Message::Binary(message))) => {
                let is_compressed = socket.get_mut().take_flag();
                let frame =
                    if is_compressed { deflate::inflate(&message, MAX_WIRE_FRAME_BYTES) } else { Some(message.into()) };
                let Some(frame) = frame else {
                    let reason = "a compressed message is damaged or too large";
                    return (messages, Some(Some((CloseCode::Invalid.into(), reason))));
                };
                bytes += frame.len();
                messages.push(frame);
            }
        }
        next =
            if messages.len() < MAX_WAITING && bytes < MAX_WAITING_BYTES { socket.next().now_or_never() } else { None };
    }
    (messages, None)
}

/// The messages of a round.
fn messages(frames: Vec<Vec<u8>>, deflater: Option<&mut Deflater>) -> anyhow::Result<Vec<Message>> {
    let Some(deflater) = deflater.filter(|_| frames.len() <= MAX_COMPRESSED_ROUND) else {
        return Ok(frames.into_iter().map(Message::binary).collect());
    };
    let message = |frame: Vec<u8>| {
        let Some(compressed) = deflater.compress(&frame)? else { return Ok(Message::binary(frame)) };
        let mut frame = Frame::message(compressed, OpCode::Data(Data::Binary), true);
        frame.header_mut().rsv1 = true;
        Ok(Message::Frame(frame))
    };
    frames.into_iter().map(message).collect()
}

/// Sends a round with one flush. A failure shows at the next read.
async fn send(socket: &mut WebSocket, round: Vec<Message>) {
    for message in round {
        if socket.feed(message).await.is_err() {
            return;
        }
    }
    let _ = socket.flush().await;
}
