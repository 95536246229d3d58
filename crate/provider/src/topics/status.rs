//! Refusals with the details that clients act on.

use prost::{Message, Name};
use remuda_streaming::details::{retry_details, Any, RpcStatus};
use remuda_streaming::proto::publish_error::Reason;
use remuda_streaming::proto::PublishError;
use tonic::{Code, Status};

/// Refuses a publish because of its envelope at `index`.
pub(super) fn invalid_envelope(index: usize, reason: Reason) -> Status {
    let message = format!("envelope {index} is refused: {}", reason.as_str_name());
    let error = PublishError { index: index.try_into().ok(), reason: reason.into(), message: message.clone() };
    let detail = Any { type_url: PublishError::type_url(), value: error.encode_to_vec() };
    with_details(Code::InvalidArgument, message, vec![detail])
}

/// Refuses a call that can succeed after `delay_ms`. Clients keep their queued sends.
pub(super) fn exhausted(reason: &str, message: String, delay_ms: u64) -> Status {
    with_details(Code::ResourceExhausted, message, retry_details(reason, delay_ms))
}

/// Logs the cause, which may name paths or hosts, and tells the caller to retry.
pub(super) fn storage_failed(error: &anyhow::Error) -> Status {
    tracing::error!("a topics call failed: {error:#}");
    Status::unavailable("the provider's storage failed; its log has the cause")
}

pub(super) fn stopping() -> Status {
    Status::unavailable("the provider stops")
}

fn with_details(code: Code, message: String, details: Vec<Any>) -> Status {
    let status = RpcStatus { code: code.into(), message: message.clone(), details };
    Status::with_details(code, message, status.encode_to_vec().into())
}
