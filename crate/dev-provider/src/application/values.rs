//! Small named values with versions: titles, trees, the newest snapshot. Two writers never undo each other, by the
//! conditional requests of RFC 9110 §13.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::{header, HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::Json;
use serde_json::Value;

use super::{answer, Denied};
use crate::site::Site;
use remuda_broker::table::{Table, Value as Row};

const VALUES: Table<String, Versioned> = Table::new("app-values");
pub(super) const MAX_VALUE_BYTES: usize = 1 << 20;
const MAX_VALUES: u64 = 1_024;
const MAX_NAME_BYTES: usize = 200;

/// A version and JSON.
struct Versioned(u64, Vec<u8>);

impl Row for Versioned {
    fn to_row(&self) -> Vec<u8> {
        [&self.0.to_be_bytes(), self.1.as_slice()].concat()
    }

    fn from_row(bytes: Vec<u8>) -> anyhow::Result<Self> {
        let (version, json) = bytes.split_first_chunk().ok_or_else(|| anyhow::anyhow!("a value has no version"))?;
        Ok(Self(u64::from_be_bytes(*version), json.to_vec()))
    }
}

/// The version of every value.
pub(super) async fn list(State(site): State<Arc<Site>>) -> Response {
    let read = || {
        let versions = VALUES.all(&*site.exchange.env.store).map(|row| row.map(|(name, row)| (name, row.0)));
        Ok(Ok(Json(versions.collect::<Result<BTreeMap<_, _>, _>>()?)))
    };
    answer(read())
}

pub(super) async fn get(State(site): State<Arc<Site>>, Path(name): Path<String>) -> Response {
    let read = || {
        let row = VALUES.get(&*site.exchange.env.store, name)?;
        let Some(Versioned(version, json)) = row else {
            return Ok(Err(Denied(StatusCode::NOT_FOUND, "no such value")));
        };
        let headers = [(header::CONTENT_TYPE, "application/json"), (header::CACHE_CONTROL, "no-cache")];
        Ok(Ok((headers, [(header::ETAG, tag(version))], json)))
    };
    answer(read())
}

/// Replaces the version that `If-Match` names, or makes a new value with `If-None-Match: *`.
pub(super) async fn put(
    State(site): State<Arc<Site>>,
    Path(name): Path<String>,
    headers: HeaderMap,
    Json(value): Json<Value>,
) -> Response {
    let is_new = headers.get(header::IF_NONE_MATCH).is_some_and(|tag| tag == "*");
    let replaced = headers.get(header::IF_MATCH).cloned();
    if is_new == replaced.is_some() {
        return (StatusCode::PRECONDITION_REQUIRED, "If-Match with a version, or If-None-Match: *").into_response();
    }
    let clock = site.exchange.env.clock.clone();
    let work = move || {
        site.exchange.env.store.write(|transaction| {
            let version = VALUES.get(transaction, name.clone())?.map(|row| row.0);
            if version.map(tag).as_deref().map(str::as_bytes) != replaced.as_ref().map(|tag| tag.as_bytes()) {
                return Ok(Err(Denied(StatusCode::PRECONDITION_FAILED, "somebody else was here: read it again")));
            }
            if name.len() > MAX_NAME_BYTES || (is_new && VALUES.count(transaction)? >= MAX_VALUES) {
                return Ok(Err(Denied(StatusCode::INSUFFICIENT_STORAGE, "1,024 values with names of 200 bytes")));
            }
            let version = version.unwrap_or(0).saturating_add(1);
            VALUES.put(transaction, name, &Versioned(version, serde_json::to_vec(&value)?));
            Ok(Ok((StatusCode::NO_CONTENT, [(header::ETAG, tag(version))])))
        })
    };
    answer(clock.write(work).await)
}

fn tag(version: u64) -> String {
    format!("\"{version}\"")
}
