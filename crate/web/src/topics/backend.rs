//! gRPC-Web over fetch: a unary call under a bound, and a stream whose bytes come as they are read.
//!
//! What an answer's frames declare is judged by [`GrpcWebBody`] before any of it is kept; a library that buffers a declared
//! length first could not be bounded from here.

use futures_util::stream::{unfold, Stream};
use remuda_client::topic_engine::CallFailure;
use remuda_session::Transport;
use remuda_streaming::bound::MAX_MESSAGE_BYTES;
use remuda_streaming::grpc_web::{request_body, GrpcWebBody, CONTENT_TYPE};
use remuda_streaming::method::Method;
use remuda_streaming::{Bytes, GrpcCode, StreamRefused};

use crate::dial::{Endpoint, PlainLoopback};
use crate::fetch::{HttpFault, OpenAnswer, Upload};

/// Headers of an answer that are read: gRPC's own, and what its body is.
const READ_HEADERS: [&str; 3] = ["content-type", "grpc-status", "grpc-message"];
/// How long a unary call may take, in milliseconds.
const CALL_TIMEOUT_MS: u64 = 60_000;
/// A stream's silence is judged by the engine.
const STREAM_TIMEOUT_MS: u64 = u64::MAX;

/// Where the backend is, and as whom it is asked.
#[derive(Clone, Debug)]
pub struct Backend {
    /// Its address, without a path.
    pub endpoint: String,
    /// Whether this machine may be dialled without TLS.
    pub plain: PlainLoopback,
    /// The header `authorization`.
    pub authorization: Option<String>,
    /// The header `x-app-version`.
    pub app_version: Option<String>,
}

/// What comes of a stream.
#[derive(Debug)]
pub enum StreamPart {
    /// Its head.
    Head(u16, Vec<(&'static str, String)>),
    /// Bytes of its body.
    Chunk(Vec<u8>),
    /// Nothing more.
    End,
}

impl Backend {
    fn request(&self, method: Method, message: &[u8]) -> Result<(Endpoint, Upload), HttpFault> {
        let uri = format!("{}{}", self.endpoint.trim_end_matches('/'), method.path());
        let other = |words: String| HttpFault::Other(words);
        let endpoint =
            Endpoint::admit(&uri, Transport::LongPoll, self.plain).map_err(|fault| other(fault.to_string()))?;
        let body = request_body(message).ok_or_else(|| other("a message is longer than a frame".to_owned()))?;
        let headers = [
            ("x-grpc-web", Some("1")),
            ("authorization", self.authorization.as_deref()),
            ("x-app-version", self.app_version.as_deref()),
        ];
        let headers = headers.into_iter().filter_map(|(name, value)| Some((name, value?)));
        Ok((endpoint, Upload::new(CONTENT_TYPE, headers, &body)?))
    }

    /// Whether it may be dialled at all.
    ///
    /// # Errors
    /// [`HttpFault::Other`], which says why not.
    pub fn admit(&self) -> Result<(), HttpFault> {
        self.request(Method::Query, &[]).map(drop)
    }

    /// Posts a unary request.
    ///
    /// # Errors
    /// [`CallFailure`].
    pub async fn call(&self, method: Method, message: &[u8]) -> Result<Bytes, CallFailure> {
        let (endpoint, init) = self.request(method, message).map_err(|_| CallFailure::Unreachable)?;
        let answer = send(&endpoint, init, CALL_TIMEOUT_MS).await;
        let mut answer = answer.map_err(|_| CallFailure::Unreachable)?;
        let headers = read_headers(&answer);
        let headers = headers.iter().map(|(name, value)| (*name, value.as_str()));
        let mut body = GrpcWebBody::new(answer.status(), headers, MAX_MESSAGE_BYTES).map_err(CallFailure::Refused)?;
        while let Some(piece) = answer.next_piece().await.map_err(|_| CallFailure::Unreachable)? {
            body.handle_chunk(&piece.to_vec()).map_err(CallFailure::Refused)?;
        }
        let message = body.poll_message();
        let status = body.end().map_err(CallFailure::Refused)?;
        match (status.code(), message) {
            (GrpcCode::Ok, Some(message)) => Ok(message),
            (GrpcCode::Ok, None) => Err(CallFailure::Refused(StreamRefused::Protobuf)),
            _ => Err(CallFailure::Status(status)),
        }
    }

    /// Posts a request whose answer goes on. Nothing is read before it is asked for; dropping it aborts the request.
    pub fn open(self, method: Method, message: Vec<u8>) -> impl Stream<Item = StreamPart> {
        enum At {
            Request(Backend, Method, Vec<u8>),
            Body(Box<OpenAnswer>),
            Ended,
        }
        unfold(At::Request(self, method, message), |at| async move {
            match at {
                At::Request(backend, method, message) => {
                    let answer = match backend.request(method, &message) {
                        Ok((endpoint, init)) => send(&endpoint, init, STREAM_TIMEOUT_MS).await,
                        Err(fault) => Err(fault),
                    };
                    Some(match answer {
                        Ok(answer) => {
                            (StreamPart::Head(answer.status(), read_headers(&answer)), At::Body(Box::new(answer)))
                        }
                        Err(_) => (StreamPart::End, At::Ended),
                    })
                }
                At::Body(mut answer) => Some(match answer.next_piece().await {
                    Ok(Some(piece)) => (StreamPart::Chunk(piece.to_vec()), At::Body(answer)),
                    Ok(None) | Err(_) => (StreamPart::End, At::Ended),
                }),
                At::Ended => None,
            }
        })
    }
}

/// A successful response that is not gRPC at all comes from a proxy or a captive portal.
async fn send(endpoint: &Endpoint, upload: Upload, timeout_ms: u64) -> Result<OpenAnswer, HttpFault> {
    let answer = OpenAnswer::to(endpoint, Some(upload), timeout_ms).await?;
    let is_grpc =
        answer.header("content-type").is_some_and(|it| it.to_ascii_lowercase().starts_with("application/grpc"));
    if answer.status() == 200 && !is_grpc {
        return Err(HttpFault::Page { status: 200 });
    }
    Ok(answer)
}

fn read_headers(answer: &OpenAnswer) -> Vec<(&'static str, String)> {
    READ_HEADERS.into_iter().filter_map(|name| Some((name, answer.header(name)?))).collect()
}
