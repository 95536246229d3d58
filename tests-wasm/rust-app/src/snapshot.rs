//! Shows a lane as its snapshot and the verified records after it. Each page load appends one record.

use futures_util::TryStreamExt;
use remuda::wire::{Bytes32, Canonical};
use remuda::{Access, FetchedSnapshot, Item, SnapshotGeneration, Transport};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::server::{self, Result};
use crate::show;

const CONTENT: &str = "/snapshot/content";

/// Runs until the connection ends, and shows why.
#[wasm_bindgen(js_name = startSnapshot)]
pub async fn start_snapshot() {
    if let Err(error) = run().await {
        show(&format!("Stopped: {error}"));
    }
}

async fn run() -> Result<()> {
    let remuda = Access::default().connect_over("/access", Transport::LongPoll).await?;
    let lane = remuda.lane("greetings");
    let (contents, mut items) = remuda.subscribe_from_snapshot(&[lane], fetch_snapshot(lane).await?).await?;
    for line in str::from_utf8(&contents[0])?.lines() {
        show(&format!("Snapshot: {line}"));
    }
    remuda.append(lane, "Hello from Rust").await?.durable().await?;
    while let Some(item) = items.try_next().await? {
        match item {
            Item::Record(record) => show(&format!("Verified: {}", String::from_utf8_lossy(&record.payload?))),
            Item::Erased(_) => show("The owner has erased a record."),
            Item::Gap { .. } => show("Some records are missing."),
            Item::Other { .. } => {}
        }
    }
    Ok(())
}

/// Only the signer's key must come from a source that the page trusts. Any store can serve the other files.
async fn fetch_snapshot(lane: Bytes32) -> Result<SnapshotGeneration> {
    let key = fetch("/snapshot-key").await?;
    let snapshot = FetchedSnapshot {
        manifest: fetch("/snapshot/manifest").await?,
        application_key: key,
        bytes: server::bytes(CONTENT).await?,
        lane_id: Some(lane),
        cbfs_reference: CONTENT.into(),
        encryption_generation: 0,
    };
    let receipt = fetch("/snapshot/receipt").await?;
    Ok(SnapshotGeneration { receipt, snapshots: vec![snapshot], authorized_keys: vec![key] })
}

async fn fetch<T: Canonical>(path: &str) -> Result<T> {
    Ok(T::from_bytes(&server::bytes(path).await?)?)
}
