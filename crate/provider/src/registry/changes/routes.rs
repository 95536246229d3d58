//! The routes of changes and heads. They need the operator token, and answer for one owner's streams.

use std::sync::Arc;

use anyhow::Result;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use remuda_broker::exchange::LaneHead;
use remuda_wire::{Address, Bytes32, Canonical};
use serde::de::DeserializeOwned;
use serde::Deserialize;
use serde_json::{json, Value};

use super::log::{Cursor, Entry};
use super::rows::{owner_key, GENERATIONS, HEADS, ORDERS, STREAMS};
use crate::http::bytes32;
use crate::problem::Problem;
use crate::registry::Registry;

const MAX_HEADS: usize = 1_000;

pub(in crate::registry) fn routes() -> Router<Arc<Registry>> {
    Router::new()
        .route("/admin/changes", post(changes))
        .route("/admin/lane-heads", post(heads))
        .route("/admin/streams/{id}/announce", post(announce))
        .layer(DefaultBodyLimit::max(256 << 10))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ChangesRequest {
    owner: String,
    cursor: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HeadsRequest {
    owner: String,
    /// Pairs of a stream id and a lane id.
    lanes: Vec<(String, String)>,
}

fn bad_request(message: impl Into<String>) -> Problem {
    Problem::new(StatusCode::BAD_REQUEST, "invalid-request", message)
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(body).map_err(|error| bad_request(format!("The JSON of the request is wrong: {error}")))
}

fn parse_id(text: &str) -> Result<Bytes32, Problem> {
    bytes32(text).map_err(|_| bad_request("A stream or lane id is 64 hexadecimal digits."))
}

fn parse_owner(text: &str) -> Result<Bytes32, Problem> {
    let mut owner = Address::ZERO;
    hex::decode_to_slice(text, &mut owner.0).map_err(|_| bad_request("`owner` must be 40 hexadecimal digits."))?;
    Ok(owner_key(&owner))
}

fn parse_cursor(text: &str) -> Result<Cursor, Problem> {
    let cursor = hex::decode(text).ok().and_then(|bytes| Cursor::from_bytes(&bytes).ok());
    cursor.ok_or_else(|| bad_request("`cursor` must come from an earlier answer."))
}

fn describe(LaneHead { last, is_document, is_deleted }: LaneHead) -> Value {
    let last = last.map(|last| {
        let place = hex::encode(last.place.to_bytes());
        json!({ "place": place, "messageId": last.message_id.to_string(), "committedAtMs": last.committed_at_ms })
    });
    json!({ "last": last, "isDocument": is_document, "isDeleted": is_deleted })
}

impl Registry {
    /// `None` for a lane whose stream has been deleted since.
    fn describe_entry(&self, Entry { stream, lane }: Entry) -> Result<Option<Value>> {
        let change = match lane {
            Some(lane) => {
                let order = ORDERS.get(&*self.root, (stream, lane))?;
                HEADS.get(&*self.root, (stream, lane))?.map(|row| {
                    let last = row.head.last.clone().into_iter().chain(order).max_by_key(|it| it.place);
                    let mut change = describe(LaneHead { last, ..row.head });
                    change["lane"] = lane.to_string().into();
                    change
                })
            }

            None => STREAMS.get(&*self.root, stream)?.map(|row| json!({ "isDeleted": row.is_deleted })),
        };
        Ok(change.map(|mut change| {
            change["streamId"] = stream.to_string().into();
            change
        }))
    }

    /// Null for a stream that has published nothing, does not exist or has another owner.
    fn describe_head(&self, owner: Bytes32, stream: Bytes32, lane: Bytes32) -> Result<Value> {
        if STREAMS.get(&*self.root, stream)?.is_none_or(|it| it.owner != owner) {
            return Ok(Value::Null);
        }
        let empty = LaneHead { last: None, is_document: false, is_deleted: false };
        let mut head = describe(HEADS.get(&*self.root, (stream, lane))?.map_or(empty, |row| row.head));
        if let Some(generation) = GENERATIONS.get(&*self.root, stream)? {
            head["generation"] = generation.into();
        }
        Ok(head)
    }
}

async fn changes(State(registry): State<Arc<Registry>>, body: Bytes) -> Result<Json<Value>, Problem> {
    let ChangesRequest { owner, cursor } = parse(&body)?;
    let (owner, after) = (parse_owner(&owner)?, cursor.as_deref().map(parse_cursor).transpose()?);
    let clock = registry.options.clock.clone();
    let read = move || {
        let page = registry.read_changes(owner, after)?;
        let changes = page.entries.into_iter().filter_map(|entry| registry.describe_entry(entry).transpose());
        let changes = changes.collect::<Result<Vec<_>>>()?;
        let cursor = page.cursor.map(|cursor| hex::encode(cursor.to_bytes()));
        Ok(json!({ "changes": changes, "cursor": cursor, "hasMore": page.has_more }))
    };
    Ok(Json(clock.write(read).await?))
}

async fn heads(State(registry): State<Arc<Registry>>, body: Bytes) -> Result<Json<Value>, Problem> {
    let HeadsRequest { owner, lanes } = parse(&body)?;
    if lanes.len() > MAX_HEADS {
        return Err(bad_request(format!("Name at most {MAX_HEADS} lanes at once, not {}.", lanes.len())));
    }
    let ids = lanes.iter().map(|(stream, lane)| Ok((parse_id(stream)?, parse_id(lane)?)));
    let (owner, ids) = (parse_owner(&owner)?, ids.collect::<Result<Vec<_>, Problem>>()?);
    let clock = registry.options.clock.clone();
    let read = move || {
        registry.publish_heads()?;
        ids.into_iter().map(|(stream, lane)| registry.describe_head(owner, stream, lane)).collect::<Result<Vec<_>>>()
    };
    Ok(Json(json!({ "heads": clock.write(read).await? })))
}

/// Like every route that names a stream, it opens the stream on its node.
async fn announce(State(registry): State<Arc<Registry>>, Path(id): Path<String>) -> Result<StatusCode, Problem> {
    let (id, clock) = (parse_id(&id)?, registry.options.clock.clone());
    let write = move || {
        registry.publish_stream(&id)?;
        let Some(stream) = STREAMS.get(&*registry.root, id)? else { return Ok(Err(registry.find(&id).is_some())) };
        registry.announce(stream.owner, &[id]).map(Ok)
    };
    let refusal = |exists| if exists { Problem::quarantined() } else { Problem::no_stream(&id) };
    clock.write(write).await?.map(|()| StatusCode::NO_CONTENT).map_err(refusal)
}
