//! HTTP refusals as `{ "code", "message" }`.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::Json;
use remuda_store::Error;

const MOVING: &str = "stream-moving";
/// Marks a response to a request that was not performed, and that the stream's next owner can take.
pub(crate) const MOVING_HEADER: &str = "remuda-moving";

/// A refused request. Nothing was changed.
#[derive(Debug)]
pub struct Problem {
    status: StatusCode,
    pub(crate) code: &'static str,
    pub(crate) message: String,
}

impl Problem {
    /// `code` is stable, and `message` gives the cause and the fix.
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self { status, code, message: message.into() }
    }

    pub(crate) fn no_stream(id: &remuda_wire::Bytes32) -> Self {
        Self::new(StatusCode::NOT_FOUND, "no-stream", format!("There is no stream {id} here."))
    }

    pub(crate) fn deleted() -> Self {
        Self::new(StatusCode::NOT_FOUND, "stream-deleted", "The stream's owner has deleted it.")
    }

    pub(crate) fn quarantined() -> Self {
        let message = "The provider cannot open this stream's database. Its log has the cause.";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "stream-quarantined", message)
    }

    pub(crate) fn moving() -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, MOVING, "Another node is taking over. Retry in a second.")
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "invalid-instruction", message)
    }
}

impl From<anyhow::Error> for Problem {
    fn from(error: anyhow::Error) -> Self {
        let status = match error.downcast_ref() {
            Some(Error::InUse) => return Self::moving(),
            Some(Error::Unavailable(_) | Error::Closed) => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        tracing::error!("a request failed: {error:#}");
        Self::new(status, "storage-failed", "The provider's storage failed. See its log.")
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let moving = (self.code == MOVING).then_some([(MOVING_HEADER, "1")]);
        (self.status, moving, Json(serde_json::json!({ "code": self.code, "message": self.message }))).into_response()
    }
}
