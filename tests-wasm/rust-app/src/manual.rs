//! Appends a greeting, then shows every verified record of the lane.

use futures_util::TryStreamExt;
use remuda::{Authorship, Failure, Item};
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
            Item::Erased(_) => show("The owner has erased a record."),
            Item::Gap { .. } => show("Some records are missing."),
            Item::Other { .. } => {}
        }
    }
    Ok(())
}

/// As [`start`], on a stream with verified authors. Each line names the record's author.
#[wasm_bindgen(js_name = startWithAuthors)]
pub async fn start_with_authors(url: String) {
    if let Err(failure) = greet_with_authors(&url).await {
        show(&failure.to_string());
    }
}

async fn greet_with_authors(url: &str) -> Result<(), Failure> {
    let remuda = remuda::connect(url).await?;
    let lane = remuda.lane("greetings");
    let mut items = remuda.subscribe_with_authors(&[lane], 0);
    remuda.append(lane, "Hello from Rust").await?.durable().await?;
    while let Some((item, authorship)) = items.try_next().await? {
        let Item::Record(record) = item else { continue };
        let author = match &authorship {
            Some(Authorship::User(user)) => user,
            Some(other) => other.name(),
            None => "unknown",
        };
        show(&format!("{author}: {}", String::from_utf8_lossy(&record.payload?)));
    }
    Ok(())
}
