//! `POST /access` of demo mode: the access endpoint of `connect(url)`, which admits everybody.

use std::sync::atomic::Ordering;
use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::Json;
use remuda_wire::grant::Verb;
use remuda_wire::Canonical;
use serde::Deserialize;
use serde_json::{json, Value};

use crate::demo::{self, GrantRequest};
use crate::site::Site;

/// The public keys of a client.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Keys {
    holder_key: String,
    member_key: Option<String>,
}

pub(crate) async fn answer(
    State(site): State<Arc<Site>>,
    Json(keys): Json<Keys>,
) -> Result<Json<Value>, (StatusCode, String)> {
    site.is_visited.store(true, Ordering::Relaxed);
    let request = GrantRequest {
        holder_key: keys.holder_key,
        hpke_key: keys.member_key,
        verbs: Some(Verb::ALL.iter().map(|verb| verb.name().to_owned()).collect()),
        lane_creates_per_min: Some(256),
        ..GrantRequest::default()
    };
    let granted = demo::grant(&request, &site);
    let stream = site.exchange.env.stream();
    let data_key = |generation: u64| json!({ "generation": generation.to_string(), "key": site.keys.demo_data_key(generation).to_string() });
    Ok(Json(json!({
        "version": 1,
        "context": hex::encode(site.keys.identity.context.to_bytes()),
        "streamId": stream.stream_id.to_string(),
        "class": stream.delivery_class.name().to_lowercase(),
        "providerKey": stream.provider_signing_key.0.to_string(),
        "authority": hex::encode(site.keys.authority().verifying_key()),
        "node": ".",
        "endpoint": "cbqs",
        "grant": granted.map_err(|error| (StatusCode::BAD_REQUEST, error.to_string()))?.grant,
        "dataKeys": stream.encrypted.then(|| (0..=stream.encryption_generation).map(data_key).collect::<Vec<_>>()),
    })))
}
