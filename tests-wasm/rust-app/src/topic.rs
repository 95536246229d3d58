//! Shows each message of a topic once. Each page load sends one message.

use futures_util::TryStreamExt;
use remuda::topics::{Options, Plaintext, Scope, Topic, TopicKind, Topics};
use remuda::Callback;
use wasm_bindgen::prelude::wasm_bindgen;

use crate::server::{self, Result};
use crate::show;

/// Runs until the connection ends, and shows why.
#[wasm_bindgen(js_name = startTopic)]
pub async fn start_topic(user: &str) {
    if let Err(error) = run(user).await {
        show(&format!("Stopped: {error}"));
    }
}

async fn run(user: &str) -> Result<()> {
    let mut options = Options::new(server::text("/provider").await?, user);
    let token = |()| async { server::text("/topics-token").await.map_err(|error| error.to_string()) };
    options.token = Some(Callback::new(token));
    let topics = Topics::open(options, Plaintext).await?;
    let group = Topic::new(TopicKind::Group, b"remuda greetings")?;
    topics.join(group, Vec::new()).await?;

    let delivered = topics.positions(group).await?.delivered.number().get();
    show(&format!("Messages shown before this page load: {delivered}"));
    topics.send(group, b"Hello from Rust").await?;
    // Asking for the next message stores the position of the last one.
    let mut messages = topics.messages(Scope::AllGroups);
    while let Some(delivery) = messages.try_next().await? {
        show(&format!("New: {}", String::from_utf8_lossy(&delivery.message.content)));
    }
    Ok(())
}
