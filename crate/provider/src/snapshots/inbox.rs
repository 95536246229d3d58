//! The routes of conversations. `spec/CONVERSATIONS.md` has the formats.

use std::sync::Arc;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::Json;
use remuda_broker::exchange::Exchange;
use remuda_broker::inbox::routes;
use remuda_wire::grant::Verb;

use super::denied::Denied;
use super::proof::Caller;
use super::{blocking, MAX_QUERY_BYTES};

pub(super) async fn poll(exchange: &Exchange, mut caller: Caller) -> Result<Response, Denied> {
    let poll = serde_json::from_slice(&caller.body(MAX_QUERY_BYTES).await?).map_err(Denied::malformed)?;
    Ok(Json(exchange.inbox(&caller.admitted, &poll).await?).into_response())
}

pub(super) async fn seek(exchange: Arc<Exchange>, mut caller: Caller) -> Result<Response, Denied> {
    caller.require(Verb::Replay, None)?;
    let body = caller.body(MAX_QUERY_BYTES).await?;
    let admitted = caller.admitted;
    blocking(exchange, admitted.member(), move |exchange| {
        Ok(Json(routes::seek(&exchange.env, &admitted.grant, &body)?).into_response())
    })
    .await
}

pub(super) async fn marks(exchange: Arc<Exchange>, mut caller: Caller) -> Result<Response, Denied> {
    if !caller.admitted.is_owner() {
        return Err(Denied::new(StatusCode::FORBIDDEN, "only the owner lists the members' marks"));
    }
    let body = caller.body(MAX_QUERY_BYTES).await?;
    let list = move |exchange: &Exchange| Ok(Json(routes::list_marks(&exchange.env, &body)?).into_response());
    blocking(exchange, caller.admitted.member(), list).await
}
