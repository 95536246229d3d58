//! Blobs by the SHA-256 of their bytes: where snapshots are kept (CIP-39 §15). What is there never changes.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{header, StatusCode};
use axum::response::Response;
use remuda_broker::table::{Cell, Raw, Table};
use remuda_watchtower::signing::sha256;
use remuda_wire::Bytes32;

use super::{answer, Denied};
use crate::site::Site;
use remuda_provider::http::bytes32;

/// SHA-256 -> bytes
const BLOBS: Table<Bytes32, Raw> = Table::new("app-blobs");
pub(super) const MAX_BLOB_BYTES: usize = 16 << 20;
/// The length of all blobs together, a named value of the store.
const TOTAL: Cell<u64> = Cell::new("app-blob-bytes");

const WRONG: Denied = Denied(StatusCode::UNPROCESSABLE_ENTITY, "the address of a blob is the SHA-256 of its bytes");

pub(super) async fn put(State(site): State<Arc<Site>>, Path(address): Path<String>, body: Bytes) -> Response {
    let clock = site.exchange.env.clock.clone();
    let work = move || {
        let hash = sha256(&body);
        if bytes32(&address).ok() != Some(hash) {
            return Ok(Err(WRONG));
        }
        site.exchange.env.store.write(|transaction| {
            if BLOBS.get(transaction, hash)?.is_some() {
                return Ok(Ok(StatusCode::NO_CONTENT));
            }
            let total = TOTAL.get(transaction)?.unwrap_or(0);
            let total = total.saturating_add(u64::try_from(body.len())?);
            if total > site.blob_bytes {
                return Ok(Err(Denied(StatusCode::INSUFFICIENT_STORAGE, "no room for this blob")));
            }
            TOTAL.put(transaction, &total);
            BLOBS.put(transaction, hash, &Raw(body.into()));
            Ok(Ok(StatusCode::CREATED))
        })
    };
    answer(clock.write(work).await)
}

pub(super) async fn get(State(site): State<Arc<Site>>, Path(address): Path<String>) -> Response {
    let read = || {
        let absent = Denied(StatusCode::NOT_FOUND, "no such blob");
        let Ok(hash) = bytes32(&address) else { return Ok(Err(absent)) };
        let row = BLOBS.get(&*site.exchange.env.store, hash)?;
        let Some(row) = row else { return Ok(Err(absent)) };
        let headers = [
            (header::CONTENT_TYPE, "application/octet-stream"),
            (header::CACHE_CONTROL, "public, max-age=31536000, immutable"),
        ];
        Ok(Ok((headers, row.0)))
    };
    answer(read())
}
