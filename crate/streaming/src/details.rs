//! The `google.rpc` messages in `grpc-status-details-bin`.

use alloc::string::String;
use alloc::vec::Vec;

use base64::prelude::{Engine, BASE64_STANDARD_NO_PAD};
use prost::Message;

use crate::proto::PublishError;

/// A longer retry delay is shortened to this, so that one bad response cannot disable a page.
const MAX_RETRY_DELAY_MS: u64 = 3_600_000;

/// `google.rpc.Status`.
#[derive(Clone, PartialEq, Message)]
pub struct RpcStatus {
    /// The gRPC code.
    #[prost(int32, tag = "1")]
    pub code: i32,
    /// The message for developers.
    #[prost(string, tag = "2")]
    pub message: String,
    /// The details.
    #[prost(message, repeated, tag = "3")]
    pub details: Vec<Any>,
}

/// `google.protobuf.Any`.
#[derive(Clone, PartialEq, Message)]
pub struct Any {
    /// Ends in the full name of the message type.
    #[prost(string, tag = "1")]
    pub type_url: String,
    /// The encoded message.
    #[prost(bytes, tag = "2")]
    pub value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct RetryInfo {
    #[prost(message, optional, tag = "1")]
    retry_delay: Option<Duration>,
}

#[derive(Clone, PartialEq, Message)]
struct Duration {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int32, tag = "2")]
    nanos: i32,
}

#[derive(Clone, PartialEq, Message)]
struct ErrorInfo {
    #[prost(string, tag = "1")]
    reason: String,
}

/// The details of a refusal that can be retried after `delay_ms`: an `ErrorInfo` with `reason`, and a `RetryInfo`.
pub fn retry_details(reason: &str, delay_ms: u64) -> Vec<Any> {
    let seconds = i64::try_from(delay_ms / 1_000).unwrap_or(i64::MAX);
    let nanos = i32::try_from(delay_ms % 1_000 * 1_000_000).unwrap_or(0);
    let (error, retry) =
        (ErrorInfo { reason: reason.into() }, RetryInfo { retry_delay: Some(Duration { seconds, nanos }) });
    alloc::vec![
        Any { type_url: "type.googleapis.com/google.rpc.ErrorInfo".into(), value: error.encode_to_vec() },
        Any { type_url: "type.googleapis.com/google.rpc.RetryInfo".into(), value: retry.encode_to_vec() },
    ]
}

/// The details that the client acts on or reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatusDetails {
    /// The time to wait before the next attempt, in milliseconds.
    pub retry_after_ms: Option<u64>,
    /// The reason in a `PublishError` or an `ErrorInfo`, such as `RATE_LIMITED`.
    pub reason: Option<String>,
}

impl StatusDetails {
    /// Decodes the header. Details are optional, so unknown or malformed ones are skipped.
    pub(crate) fn from_header(value: &str) -> Self {
        let bytes = BASE64_STANDARD_NO_PAD.decode(value.trim_end_matches('=')).unwrap_or_default();
        let details = RpcStatus::decode(bytes.as_slice()).unwrap_or_default().details;
        let delay = find::<RetryInfo>(&details, "google.rpc.RetryInfo").and_then(|info| info.retry_delay);
        let retry_after_ms = delay.map(|Duration { seconds, nanos }| {
            let whole = u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000);
            whole.saturating_add(u64::try_from(nanos).unwrap_or(0).div_ceil(1_000_000)).min(MAX_RETRY_DELAY_MS)
        });
        let reason = find::<PublishError>(&details, "xmtp.backend.v1.PublishError")
            .map(|error| error.reason().as_str_name().into())
            .or_else(|| find::<ErrorInfo>(&details, "google.rpc.ErrorInfo").map(|info| info.reason));
        Self { retry_after_ms, reason }
    }
}

fn find<T: Message + Default>(details: &[Any], name: &str) -> Option<T> {
    let detail = details.iter().find(|detail| detail.type_url.rsplit('/').next() == Some(name))?;
    T::decode(detail.value.as_slice()).ok()
}
