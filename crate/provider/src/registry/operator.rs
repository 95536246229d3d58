//! The routes under `/admin`, which need the operator token. `spec/ROUTES.md` describes them.

use std::collections::HashMap;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::http::{header, HeaderMap, StatusCode};
use axum::routing::{get, post};
use axum::{Json, Router};
use remuda_broker::exchange::{Exchange, Usage};
use remuda_broker::quota::Member;
use remuda_wire::chain::StreamStatus;
use remuda_wire::{Bytes32, Canonical};
use serde::{Deserialize, Serialize};
use serde_json::{json, Value};

use super::restored::LAST_START;
use super::{certificates, changes, erasure, Entry, Registry, Status};
use crate::http::bytes32;
use crate::problem::Problem;

const MAX_LANES: usize = 64;
/// The owner's state in a backup, which is compressed.
const MAX_STATE_BYTES: usize = 1 << 30;
pub(super) const LOSS_ADVICE: &str = "The stream can be read, but takes no more records. Run `remuda stream recover`.";

/// The state of one stream.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Its id in hexadecimal digits.
    pub stream_id: String,
    /// `active`, `closed` or `quarantined`. A stream whose storage has lost commits is quarantined, but can be read.
    pub status: &'static str,
    /// Why it is quarantined, or why its storage fails.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// `fast` or `standard`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<String>,
    /// Its sizes.
    #[serde(flatten)]
    pub usage: Usage,
}

impl Report {
    pub(super) fn of(id: &Bytes32, entry: Entry) -> Self {
        let stream_id = id.to_string();
        let exchange = match entry {
            Entry::Serving(serving) => Arc::clone(&serving.stream.exchange),
            Entry::Quarantined { cause, .. } => {
                return Self { stream_id, status: "quarantined", problem: Some(cause), ..Self::default() }
            }
        };
        let (stream, store, usage) = (exchange.env.stream(), &exchange.env.store, exchange.usage());
        let (is_active, failure) = (stream.status == StreamStatus::Active, store.failure());
        let loss = store.loss().filter(|_| is_active).map(|cause| format!("{cause}. {LOSS_ADVICE}"));
        Self {
            stream_id,
            status: match (is_active, &loss) {
                (true, None) => "active",
                (true, Some(_)) => "quarantined",
                (false, _) => "closed",
            },
            problem: loss.or(failure.map(|error| error.to_string())).or(usage.as_ref().err().map(ToString::to_string)),
            class: Some(stream.delivery_class.name().to_lowercase()),
            usage: usage.unwrap_or_default(),
        }
    }
}

impl Registry {
    /// The state of every stream. One that is not open here has its last stored report.
    fn list(&self) -> anyhow::Result<Vec<Value>> {
        let existing = self.index.existing()?;
        let mut open = HashMap::new();
        for id in existing.keys() {
            if let Some((entry, _held)) = self.hold(id) {
                open.insert(*id, Report::of(id, entry));
            }
        }
        let mut notes: HashMap<_, _> = self.latest_notes().collect::<anyhow::Result<_>>()?;
        let report = |(id, status): (Bytes32, Status)| {
            if let Some(report) = open.remove(&id) {
                return Ok(serde_json::to_value(report)?);
            }
            let unopened =
                || serde_json::to_value(Report { stream_id: id.to_string(), status: "active", ..Report::default() });
            let mut report = notes.remove(&id).and_then(|note| note.report).map_or_else(unopened, Ok)?;
            if status == Status::Closed && report["status"] == "active" {
                report["status"] = "closed".into();
            }
            Ok(report)
        };
        existing.into_iter().map(report).collect()
    }

    pub(super) fn main_stream(&self, id: &str) -> Result<(Bytes32, Entry), Problem> {
        let id = parse_id(id)?;
        let streams = self.streams.read().unwrap_or_else(std::sync::PoisonError::into_inner);
        Ok((id, streams.entries.get(&id).cloned().ok_or_else(|| Problem::no_stream(&id))?))
    }

    fn active_stream(&self, id: &str) -> Result<Arc<Exchange>, Problem> {
        match self.main_stream(id)? {
            (_, Entry::Serving(serving)) if serving.stream.exchange.env.store.loss().is_some() => {
                Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "stream-quarantined", LOSS_ADVICE))
            }
            (_, Entry::Serving(serving)) if serving.stream.exchange.env.stream().status == StreamStatus::Active => {
                Ok(Arc::clone(&serving.stream.exchange))
            }
            (_, Entry::Serving(_)) => Err(Problem::new(
                StatusCode::CONFLICT,
                "stream-closed",
                "The stream is closed. It can only be deleted as a whole.",
            )),
            (_, Entry::Quarantined { .. }) => Err(Problem::quarantined()),
        }
    }
}

pub(super) fn routes() -> Router<Arc<Registry>> {
    Router::new()
        .route("/admin/streams", get(list))
        .route("/admin/streams/{id}", get(report).delete(delete))
        .route("/admin/streams/{id}/locate", post(erasure::locate))
        .route("/admin/streams/{id}/reopen-lanes", post(reopen_lanes))
        .route("/admin/streams/{id}/compact", post(compact))
        .route("/admin/announce-deletion", post(changes::announce_deletion))
        .route("/admin/last-start", get(last_start))
        .layer(DefaultBodyLimit::max(32 << 10))
        .route("/admin/streams/{id}/erase", post(erasure::erase).layer(DefaultBodyLimit::max(1 << 20)))
        .route("/admin/backups", post(back_up).layer(DefaultBodyLimit::max(MAX_STATE_BYTES)))
        .route("/admin/streams/{id}/removed-members", post(set_removed).layer(DefaultBodyLimit::max(1 << 20)))
        .route(
            "/admin/streams/{id}/certificates",
            post(exchange_certificates).layer(DefaultBodyLimit::max(certificates::MAX_BODY_BYTES)),
        )
}

pub(super) fn bad_request(message: impl Into<String>) -> Problem {
    Problem::new(StatusCode::BAD_REQUEST, "invalid-request", message)
}

fn parse_id(text: &str) -> Result<Bytes32, Problem> {
    bytes32(text).map_err(|_| bad_request("A stream or lane id is 64 hexadecimal digits."))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Lanes {
    lanes: Vec<String>,
}

fn parse_lanes(body: &[u8]) -> Result<Vec<Bytes32>, Problem> {
    let Lanes { lanes } = serde_json::from_slice(body)
        .map_err(|error| bad_request(format!("Send JSON such as {{ \"lanes\": [ID] }}: {error}")))?;
    if lanes.len() > MAX_LANES {
        return Err(bad_request(format!("Name at most {MAX_LANES} lanes at once, not {}.", lanes.len())));
    }
    lanes.iter().map(|lane| parse_id(lane)).collect()
}

async fn list(State(registry): State<Arc<Registry>>) -> Result<Json<Value>, Problem> {
    let clock = registry.options.clock.clone();
    Ok(Json(json!({ "streams": clock.write(move || registry.list()).await? })))
}

async fn report(State(registry): State<Arc<Registry>>, Path(id): Path<String>) -> Result<Json<Report>, Problem> {
    let missing = match registry.main_stream(&id) {
        Ok((id, entry)) => return Ok(Json(Report::of(&id, entry))),
        Err(missing) => missing,
    };
    let (id, clock) = (parse_id(&id)?, registry.options.clock.clone());
    Err(match clock.write(move || registry.index.status(&id)).await? {
        Some(Status::Deleted) => {
            Problem::new(StatusCode::NOT_FOUND, "no-stream", format!("The stream {id} was deleted."))
        }
        _ => missing,
    })
}

async fn delete(State(registry): State<Arc<Registry>>, Path(id): Path<String>) -> Result<StatusCode, Problem> {
    let (id, clock) = (parse_id(&id)?, registry.options.clock.clone());
    let existed = clock.write(move || registry.delete(&id)).await?;
    existed.then_some(StatusCode::NO_CONTENT).ok_or_else(|| Problem::no_stream(&id))
}

async fn reopen_lanes(
    State(registry): State<Arc<Registry>>,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<StatusCode, Problem> {
    let (exchange, lanes) = (registry.active_stream(&id)?, parse_lanes(&body)?);
    let deleted = |lane| {
        Problem::new(StatusCode::CONFLICT, "lane-deleted", format!("The lane {lane} was deleted. Use another name."))
    };
    exchange.reopen_lanes(&lanes).await?.map(|()| StatusCode::NO_CONTENT).map_err(deleted)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Members {
    members: Vec<String>,
}

async fn set_removed(
    State(registry): State<Arc<Registry>>,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<StatusCode, Problem> {
    let Members { members } = serde_json::from_slice(&body)
        .map_err(|error| bad_request(format!("Send JSON such as {{ \"members\": [TAG] }}: {error}")))?;
    let parse = |tag: &String| Member::from_bytes(&hex::decode(tag).ok()?).ok();
    let members = members.iter().map(parse).collect::<Option<_>>();
    let members = members.ok_or_else(|| bad_request("A member's tag is 24 hexadecimal digits."))?;
    registry.main_stream(&id)?;
    // A closed or quarantined stream takes no writes, so it has no shares to free.
    if let Ok(exchange) = registry.active_stream(&id) {
        registry.options.clock.write(move || exchange.set_removed(members)).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

async fn exchange_certificates(
    State(registry): State<Arc<Registry>>,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Json<Value>, Problem> {
    let (_, Entry::Serving(serving)) = registry.main_stream(&id)? else { return Err(Problem::quarantined()) };
    let request = certificates::Request::parse(&body).map_err(bad_request)?;
    let store = Arc::clone(&serving.stream.exchange.env.store);
    Ok(Json(json!(registry.options.clock.write(move || request.apply(&store)).await?)))
}

async fn compact(State(registry): State<Arc<Registry>>, Path(id): Path<String>) -> Result<Json<Value>, Problem> {
    let (id, Entry::Serving(serving)) = registry.main_stream(&id)? else { return Err(Problem::quarantined()) };
    let store = Arc::clone(&serving.stream.exchange.env.store);
    let rewrite = move || Ok((store.stored_bytes()?, store.erase().and_then(|()| store.stored_bytes())?));
    let (before, after) = registry.options.clock.write(rewrite).await?;
    tracing::info!(stream = %id, before, after, "the stream was compacted");
    Ok(Json(json!({ "diskBytes": after, "freedBytes": before.saturating_sub(after) })))
}

async fn last_start(State(registry): State<Arc<Registry>>) -> Result<Json<Value>, Problem> {
    let clock = registry.options.clock.clone();
    Ok(Json(json!({ "id": clock.write(move || LAST_START.get(&*registry.root)).await? })))
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct BackupQuery {
    without_state: u64,
}

fn backup_failed(error: anyhow::Error) -> Problem {
    if matches!(error.downcast_ref(), Some(remuda_store::Error::InUse)) {
        return error.into();
    }
    tracing::error!("a backup failed: {error:#}");
    let advice = "Check that the --backups folder has room, and that the provider's user can write it.";
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "backup-failed", format!("The backup failed: {error:#}. {advice}"))
}

async fn back_up(
    State(registry): State<Arc<Registry>>,
    Query(query): Query<BackupQuery>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Json<Value>, Problem> {
    let has_state =
        headers.get(header::CONTENT_TYPE).is_some_and(|it| it == "application/octet-stream") && !body.is_empty();
    let state = if has_state { body } else { Bytes::new() };
    let clock = registry.options.clock.clone();
    let written = clock.write(move || {
        registry
            .options
            .backups
            .as_deref()
            .map(|backups| registry.back_up(backups, &state, query.without_state))
            .transpose()
    });
    let unset = || Problem::new(StatusCode::CONFLICT, "no-backup-folder", "Start the provider with --backups FOLDER.");
    let (folder, skipped) = written.await.map_err(backup_failed)?.ok_or_else(unset)?;
    let mut answer =
        json!({ "folder": folder, "skipped": skipped.iter().map(ToString::to_string).collect::<Vec<_>>() });
    if has_state {
        answer["hasState"] = true.into();
    }
    Ok(Json(answer))
}
