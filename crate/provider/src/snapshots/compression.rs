//! Compresses answers about many documents, which repeat their contexts, grants and places.
//! The format is that of a snapshot's content, so it passes any proxy unchanged.

use std::io::Write;

use axum::response::{IntoResponse, Response};
use flate2::write::GzEncoder;
use flate2::Compression;
use serde::Deserialize;

const MAGIC: u32 = u32::MAX;
/// Most of a bundle is ciphertext, on which a higher level only spends time. Level 1 cannot shorten hexadecimal digits.
const LEVEL: Compression = Compression::new(3);

#[derive(Deserialize)]
struct Query {
    compact: bool,
}

/// Whether a JSON query accepts a compressed answer.
pub(super) fn is_wanted(query: &[u8]) -> bool {
    serde_json::from_slice(query).is_ok_and(|Query { compact }| compact)
}

pub(super) fn compress(answer: &[u8]) -> anyhow::Result<Response> {
    let header = [MAGIC, u32::try_from(answer.len())?].map(u32::to_be_bytes).concat();
    let mut encoder = GzEncoder::new(header, LEVEL);
    encoder.write_all(answer)?;
    Ok(encoder.finish()?.into_response())
}
