//! The paths and responses of actor calls. `spec/WATCHTOWER.md` has the formats.

use anyhow::Result;
use axum::http::{header, StatusCode};
use axum::response::{IntoResponse, Response};

use super::call::Refusal;
use crate::problem::Problem;

/// The route of a query. Its method is `get_` and the second parameter.
pub const QUERY: &str = "/watchtower/{stream}/get_{query}";
/// The route of a transaction.
pub const SUBMIT: &str = "/watchtower/{stream}/submit/{method}";

/// Responds with a CBOR body, with the [`Refusal`] in the error, or with a storage failure.
pub fn respond(answer: Result<Vec<u8>>) -> Response {
    let (status, body) = match answer.map_err(anyhow::Error::downcast::<Refusal>) {
        Ok(body) => (StatusCode::OK, body),
        Err(Ok(refusal)) => (status_of(&refusal), refusal.to_bytes()),
        Err(Err(error)) => return Problem::from(error).into_response(),
    };
    (status, [(header::CONTENT_TYPE, "application/cbor"), (header::CACHE_CONTROL, "no-store")], body).into_response()
}

fn status_of(refusal: &Refusal) -> StatusCode {
    match refusal.code {
        "INVALID_ARGUMENT" => StatusCode::BAD_REQUEST,
        "UNAUTHENTICATED" => StatusCode::UNAUTHORIZED,
        "NO_STREAM" => StatusCode::NOT_FOUND,
        _ => StatusCode::CONFLICT,
    }
}
