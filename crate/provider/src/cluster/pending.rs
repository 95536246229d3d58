//! A request that waits for a node to perform it.

use axum::body::{to_bytes, Body, Bytes};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{header, StatusCode};

use crate::problem::Problem;

/// A body of up to this size is read before it is forwarded, so that its request can wait for the next owner.
const MAX_KEPT_BYTES: usize = 1 << 20;

/// A request that can be made again, unless its body is large and was used.
pub(super) struct Pending {
    pub parts: Parts,
    kept: Option<Bytes>,
    streamed: Option<Body>,
}

impl Pending {
    pub fn new(request: Request) -> Self {
        let (parts, body) = request.into_parts();
        Self { parts, kept: None, streamed: Some(body) }
    }

    /// Reads the body, which may have at most `limit` bytes.
    pub async fn keep(&mut self, limit: usize) -> Result<Bytes, Problem> {
        if let Some(body) = self.streamed.take() {
            let message = format!("The body is incomplete, or has more than {limit} bytes.");
            let too_large = |_| Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", message);
            self.kept = Some(to_bytes(body, limit).await.map_err(too_large)?);
        }
        self.kept.clone().ok_or_else(Problem::moving)
    }

    pub async fn keep_if_small(&mut self) -> Result<(), Problem> {
        let headers = &self.parts.headers;
        let length = match headers.get(header::CONTENT_LENGTH) {
            Some(length) => length.to_str().ok().and_then(|length| length.parse().ok()),
            None => (!headers.contains_key(header::TRANSFER_ENCODING)).then_some(0),
        };
        match length {
            Some(length @ 0..=MAX_KEPT_BYTES) => self.keep(length).await.map(drop),
            _ => Ok(()),
        }
    }

    /// The request for one more attempt.
    pub fn request(&mut self) -> Result<Request, Problem> {
        let body = self.kept.clone().map(Body::from).or_else(|| self.streamed.take());
        Ok(Request::from_parts(self.parts.clone(), body.ok_or_else(Problem::moving)?))
    }
}
