//! Logging the deletion of a stream that the provider has never published, or has lost in a restore.

use std::sync::Arc;

use anyhow::Result;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use remuda_wire::{Address, Bytes32};
use serde_json::Value;

use super::rows::{owner_key, Published, STREAMS};
use crate::http::bytes32;
use crate::problem::Problem;
use crate::registry::{Registry, Status};

/// It does nothing while the stream exists.
pub(in crate::registry) async fn announce_deletion(
    State(registry): State<Arc<Registry>>,
    body: Bytes,
) -> Result<StatusCode, Problem> {
    let advice = r#"Send JSON such as { "owner": ADDRESS, "stream": ID }, in hexadecimal digits."#;
    let (owner, id) = parse(&body).ok_or_else(|| Problem::new(StatusCode::BAD_REQUEST, "invalid-request", advice))?;
    let clock = registry.options.clock.clone();
    let write = move || {
        let _one_at_a_time = registry.lock(&id);
        if registry.index.status(&id)?.is_some_and(|status| status != Status::Deleted) {
            return Ok(());
        }
        registry.root.write(|transaction| {
            STREAMS.put(transaction, id, &Published { owner, through: None, is_deleted: true });
            anyhow::Ok(())
        })?;
        registry.announce(owner, &[id])
    };
    clock.write(write).await?;
    Ok(StatusCode::NO_CONTENT)
}

fn parse(body: &[u8]) -> Option<(Bytes32, Bytes32)> {
    let (request, mut owner) = (serde_json::from_slice::<Value>(body).ok()?, Address::ZERO);
    hex::decode_to_slice(request["owner"].as_str()?, &mut owner.0).ok()?;
    Some((owner_key(&owner), bytes32(request["stream"].as_str()?).ok()?))
}
