//! The transport that the driver calls. `remuda::topics` implements it, so that only that feature links tonic.

use futures_util::future::LocalBoxFuture;
use futures_util::stream::LocalBoxStream;
use remuda_streaming::method::Method;
use remuda_streaming::Bytes;
use remuda_topics::receiver::{CallFailure, StreamEnd};

/// One event of a stream.
#[derive(Debug)]
pub enum StreamPart {
    /// An encoded `SubscribeStaticResponse`.
    Message(Bytes),
    /// The last event.
    End(StreamEnd),
}

/// A connection to `xmtp.backend.v1`. Dropping a future or a stream aborts its request.
pub trait Backend {
    /// Makes a unary call with an encoded request.
    fn call(&self, method: Method, request: Bytes) -> LocalBoxFuture<'static, Result<Bytes, CallFailure>>;

    /// Calls `SubscribeStatic`. The response is read only while the stream is polled.
    fn subscribe(&self, request: Bytes) -> LocalBoxStream<'static, StreamPart>;
}
