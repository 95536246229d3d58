//! Appends a greeting, then shows every verified record of the lane.

use futures_util::TryStreamExt;
use remuda::{Failure, Item};
use wasm_bindgen::prelude::wasm_bindgen;

#[wasm_bindgen]
extern "C" {
    /// Adds a line to the page. In Leptos or Yew this would update a signal.
    fn show(line: &str);
}

/// Runs until the connection fails.
#[wasm_bindgen]
pub async fn start(url: String) {
    if let Err(failure) = greet(&url).await {
        show(&failure.to_string());
    }
}

async fn greet(url: &str) -> Result<(), Failure> {
    let remuda = remuda::connect(url).await?;
    let lane = remuda.lane("greetings");
    let mut items = remuda.subscribe(&[lane]);
    remuda.append(lane, "Hello from Rust").await?.durable().await?;
    while let Some(item) = items.try_next().await? {
        match item {
            Item::Record(record) => show(&format!("Verified: {}", String::from_utf8_lossy(&record.payload?))),
            Item::Gap { .. } => show("Some records are missing."),
            Item::Other { .. } => {}
        }
    }
    Ok(())
}
