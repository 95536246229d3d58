//! The routes of the presence relay. `spec/PRESENCE.md` has the format.
//!
//! ```text
//! presence-set   CONSUME or APPEND   JSON in
//! presence-poll  CONSUME             JSON in and out; held until there is a change
//! presence-link  any grant           nothing; success means that a WebSocket carries both (`presence_link.rs`)
//! ```

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::Json;
use remuda_broker::exchange::Exchange;
use remuda_broker::presence::MAX_BODY_BYTES;
use serde::de::DeserializeOwned;

use super::denied::Denied;
use super::proof::Caller;

pub(super) async fn set(exchange: &Exchange, mut caller: Caller) -> Result<Response, Denied> {
    let update = read(&mut caller).await?;
    Ok(exchange.presence.set(&exchange.env, &caller.admitted, update, None)?.into_response())
}

pub(super) async fn poll(exchange: &Exchange, mut caller: Caller) -> Result<Response, Denied> {
    let poll = read(&mut caller).await?;
    let mut closing = exchange.closing.clone();
    tokio::select! {
        answer = exchange.presence.poll(&exchange.env, &caller.admitted, &poll, None) => Ok(Json(answer?).into_response()),
        true = async { closing.wait_for(|is_closing| *is_closing).await.is_ok() } => {
            Ok((StatusCode::SERVICE_UNAVAILABLE, "the provider is closing").into_response())
        }
    }
}

async fn read<T: DeserializeOwned>(caller: &mut Caller) -> Result<T, Denied> {
    serde_json::from_slice(&caller.body(MAX_BODY_BYTES).await?).map_err(Denied::malformed)
}
