//! Refusals of the snapshot routes.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use remuda_broker::documents;

/// A refused request: its status, and a sentence that names the cause.
#[derive(Debug)]
pub(super) struct Denied(pub StatusCode, pub String);

impl Denied {
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self(status, message.into())
    }

    pub fn malformed(cause: impl std::fmt::Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, format!("the request is malformed: {cause}"))
    }

    pub fn no_route() -> Self {
        Self::new(StatusCode::NOT_FOUND, "the snapshot store has no such route")
    }

    /// Anybody can cause a 401, so those are logged only at the debug level.
    pub fn log(&self) {
        if self.0 == StatusCode::UNAUTHORIZED {
            tracing::debug!("refused a snapshot request: {}", self.1);
        } else {
            tracing::info!(status = self.0.as_u16(), "refused a snapshot request: {}", self.1);
        }
    }
}

impl From<anyhow::Error> for Denied {
    fn from(error: anyhow::Error) -> Self {
        tracing::error!("the snapshot store failed: {error:#}");
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "the snapshot store failed")
    }
}

impl From<documents::Denied> for Denied {
    fn from(denied: documents::Denied) -> Self {
        match denied {
            documents::Denied::Malformed(cause) => Self::malformed(cause),
            documents::Denied::Forbidden(cause) => Self(StatusCode::FORBIDDEN, cause),
            documents::Denied::StaleGeneration => {
                Self::new(StatusCode::CONFLICT, "another encryption generation is active")
            }
            documents::Denied::StaleGrant => Self::new(
                StatusCode::CONFLICT,
                "the snapshot's grant was not valid at its checkpoint; renew the grant, and check the provider's clock",
            ),
            documents::Denied::LostCheckpoint => Self::new(
                StatusCode::CONFLICT,
                "the stream lacks the snapshot's checkpoint, as after a restored backup; open the document again",
            ),
            documents::Denied::NoLane => Self::new(StatusCode::CONFLICT, "the lane does not exist"),
            documents::Denied::NoFile => Self::new(StatusCode::GONE, "no complete file has this hash"),
            // Clients read this text (`spec/FILES.md`).
            documents::Denied::DeletedFile => Self::new(StatusCode::GONE, "the file was deleted"),
            documents::Denied::GrantEnded(cause) => Self(StatusCode::UNAUTHORIZED, cause),
            documents::Denied::Full(cause) => Self(StatusCode::INSUFFICIENT_STORAGE, cause),
            documents::Denied::Failed(error) => error.into(),
        }
    }
}

impl IntoResponse for Denied {
    fn into_response(self) -> Response {
        (self.0, self.1).into_response()
    }
}
