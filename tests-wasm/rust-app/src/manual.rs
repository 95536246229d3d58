//! The manual's programs. `rust-manual.spec.ts` also builds this file alone, as the manual says.

use futures_util::TryStreamExt;
use remuda::{Authorship, Failure, Item};
use serde::{Deserialize, Serialize};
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

/// Runs the manual's chat until the connection fails.
#[wasm_bindgen(js_name = startChat)]
pub async fn start_chat() {
    if let Err(failure) = chat().await {
        show(&failure.to_string());
    }
}

#[derive(Clone, Deserialize, Serialize)]
struct Post {
    text: String,
}

async fn chat() -> Result<(), Failure> {
    let remuda = remuda::connect("/access").await?;
    let chat = remuda.messages::<Post>("chat").last(50).await?;
    chat.append(&Post { text: "Hello".into() }).await?;
    loop {
        for entry in chat.list() {
            show(&format!("{:?}: {} ({:?})", entry.author, entry.data.text, entry.state));
        }
        chat.changed().await?;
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
