//! An application's service, beside the provider and no part of it (CIP-39 §16.2): who a member is, what they may do,
//! small named values, and blobs. A provider knows keys and sealed bytes; this knows names. It asks nobody who they are.
//!
//! ```text
//! POST   /app/join            a name and keys in, a member with grants out
//! GET    /app/members         PUT, DELETE /app/members/HOLDER_KEY
//! POST   /app/generation      activates the encryption generation whose key batch was committed (§9.4)
//! GET    /app/wiki            POST /app/access              the demo wiki and its access endpoint
//! GET    /app/members/HOLDER_KEY/snapshot-keys              keys of the wiki snapshots of release c33c22d
//! GET    /app/values          GET, PUT /app/values/NAME     JSON with a version
//! GET    /app/blobs/SHA256    PUT the same                  immutable bytes: snapshots, attachments
//! ```

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post, put};
use axum::{Json, Router};

use crate::operation::Operation;
use crate::owner::Owner;
use crate::site::Site;
use remuda_provider::http::bytes32;

mod blobs;
mod members;
mod values;
mod wiki;

/// What the service does not do, with the status that says so.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Denied(StatusCode, &'static str);

/// The outer error when the store fails.
type Decided<T> = anyhow::Result<Result<T, Denied>>;

fn answer<T: IntoResponse>(decided: Decided<T>) -> Response {
    match decided {
        Ok(Ok(answer)) => answer.into_response(),
        Ok(Err(Denied(status, sentence))) => (status, sentence).into_response(),
        Err(error) => {
            tracing::error!(%error, "the application's service failed");
            (StatusCode::INTERNAL_SERVER_ERROR, "the service failed").into_response()
        }
    }
}

/// The routes.
pub fn routes() -> Router<Arc<Site>> {
    let blob = put(blobs::put).get(blobs::get).layer(DefaultBodyLimit::max(blobs::MAX_BLOB_BYTES));
    let value = put(values::put).get(values::get).layer(DefaultBodyLimit::max(values::MAX_VALUE_BYTES));
    Router::new()
        .route("/app/wiki", get(wiki::info))
        .route("/app/access", post(wiki::access))
        .route("/app/members/{holder}/snapshot-keys", get(wiki::snapshot_keys))
        .route("/app/join", post(join))
        .route("/app/members", get(list))
        .route("/app/members/{holder}", put(admit).delete(remove))
        .route("/app/generation", post(activate))
        .route("/app/values", get(values::list))
        .route("/app/values/{name}", value)
        .route("/app/blobs/{hash}", blob)
}

async fn join(State(site): State<Arc<Site>>, Json(request): Json<members::Join>) -> Response {
    let clock = site.exchange.env.clock.clone();
    answer(clock.write(move || members::join(&site, request)).await.map(|joined| joined.map(Json)))
}

async fn list(State(site): State<Arc<Site>>) -> Response {
    answer(members::list(&site).map(|members| Ok(Json(members))))
}

async fn admit(
    State(site): State<Arc<Site>>,
    Path(holder): Path<String>,
    Json(profile): Json<members::Profile>,
) -> Response {
    let clock = site.exchange.env.clock.clone();
    answer(clock.write(move || members::admit(&site, &holder, profile)).await.map(|member| member.map(Json)))
}

/// Every grant given before is void in the next block; whoever is still a member gets another by joining again.
async fn remove(State(site): State<Arc<Site>>, Path(holder): Path<String>) -> Response {
    let Ok(holder) = bytes32(&holder) else { return answer::<()>(Ok(Err(members::NO_MEMBER))) };
    let removing = Arc::clone(&site);
    let work = move || {
        let site = &*removing;
        if let Err(denied) = members::remove(site, &holder)? {
            return Ok(Err(denied));
        }
        if let Some(owner) = Owner::stored(site)? {
            owner.rotate(site, members::recipients(site)?)?;
        }
        site.perform(Operation::BumpAuthorization)?;
        Ok(Ok(StatusCode::NO_CONTENT))
    };
    let removed = site.exchange.env.clock.write(work).await;
    site.exchange.env.signal.raise();
    answer(removed)
}

async fn activate(State(site): State<Arc<Site>>) -> Response {
    let activating = Arc::clone(&site);
    let work = move || {
        let no_batch = Denied(StatusCode::CONFLICT, "no batch of the next generation is committed (§9.4)");
        Ok(if activating.activate_generation()? {
            let generation = activating.exchange.env.stream().encryption_generation;
            Ok(Json(serde_json::json!({ "generation": generation })))
        } else {
            Err(no_batch)
        })
    };
    let activated = site.exchange.env.clock.write(work).await;
    site.exchange.env.signal.raise();
    answer(activated)
}
