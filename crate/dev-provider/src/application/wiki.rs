//! The demo wiki's routes. They answer as the team server in `www/server` does, but need no invite.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::Json;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::Canonical;
use serde::Deserialize;
use serde_json::{json, Value};

use super::{answer, members, Decided, Denied};
use crate::owner::Owner;
use crate::site::Site;

/// The tree, the cursors and 463 sample pages.
const MIN_LANES: usize = 465;
/// The lanes that the wiki of release c33c22d subscribed to.
const MAX_LANES: usize = 512;
const NO_WIKI: Denied =
    Denied(StatusCode::NOT_FOUND, "This provider has no wiki. Start a fast stream with --encrypted --lanes 512.");

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AccessRequest {
    holder_key: String,
}

fn has_wiki(site: &Site) -> bool {
    let is_fast = site.exchange.env.stream().delivery_class == DeliveryClass::Fast;
    is_fast && site.exchange.key_stream.is_some() && site.lanes.len() >= MIN_LANES
}

pub(super) async fn info(State(site): State<Arc<Site>>) -> Response {
    let lanes: Vec<_> = site.lanes.iter().take(MAX_LANES).map(|lane| lane.id.to_string()).collect();
    let info = json!({ "kind": "demo", "title": "Harbour Line", "lanes": lanes });
    answer(Ok(has_wiki(&site).then_some(Json(info)).ok_or(NO_WIKI)))
}

/// The access endpoint of `connect(url)`.
pub(super) async fn access(State(site): State<Arc<Site>>, Json(request): Json<AccessRequest>) -> Response {
    for_member(site, request.holder_key, |site, owner, member| {
        let env = &site.exchange.env;
        let (stream, joined) = (env.stream(), members::with_grants(site, member)?);
        let keys = (0..=stream.encryption_generation).map(|generation| {
            let key = hex::encode(owner.data_key(site, generation)?.expose());
            Ok(json!({ "generation": generation.to_string(), "key": key }))
        });
        Ok(json!({
            "version": 1,
            "context": hex::encode(env.chain.context().to_bytes()),
            "streamId": stream.stream_id.to_string(),
            "class": "fast",
            "providerKey": stream.provider_signing_key.0.to_string(),
            "node": "..",
            "endpoint": "../cbqs",
            "grant": joined.grant,
            "keyGrant": joined.key_grant,
            "dataKeys": keys.collect::<anyhow::Result<Vec<_>>>()?,
        }))
    })
    .await
}

pub(super) async fn snapshot_keys(State(site): State<Arc<Site>>, Path(holder): Path<String>) -> Response {
    for_member(site, holder, |site, owner, _| {
        Ok(owner.legacy_snapshot_keys(site)?.iter().map(|key| hex::encode(key.expose())).collect())
    })
    .await
}

/// Runs `reply` if `holder` is a current member. The transaction orders it before or after any removal.
async fn for_member(
    site: Arc<Site>,
    holder: String,
    reply: fn(&Site, &Owner, members::Member) -> anyhow::Result<Value>,
) -> Response {
    let clock = site.exchange.env.clock.clone();
    let work = move || -> Decided<Json<Value>> {
        if !has_wiki(&site) {
            return Ok(Err(NO_WIKI));
        }
        let owner = Owner::claim(&site)?;
        site.exchange.env.store.write(|transaction| match members::current(transaction, &holder)? {
            Some(member) => Ok(Ok(Json(reply(&site, &owner, member)?))),
            None => Ok(Err(Denied(StatusCode::FORBIDDEN, "You are not a member of this wiki."))),
        })
    };
    answer(clock.write(work).await)
}
