//! Gives the benchmark of breadth its loops, so that no record crosses into JavaScript.

use std::future::ready;

use futures_util::{StreamExt, TryStreamExt};
use remuda::topics::{Options, Plaintext, Scope, Topic, TopicKind, Topics};
use remuda::Callback;
use wasm_bindgen::prelude::wasm_bindgen;

use crate::code;

/// One group without encryption.
#[wasm_bindgen]
pub struct Group {
    topics: Topics,
    topic: Topic,
}

#[wasm_bindgen]
impl Group {
    /// Opens the database. The group is followed after [`Self::join`].
    pub async fn open(endpoint: String, token: String, id: Vec<u8>) -> Result<Group, String> {
        let mut options = Options::new(endpoint, "member");
        options.token = Some(Callback::new(move |()| ready(Ok(token.clone()))));
        let topic = Topic::new(TopicKind::Group, &id).map_err(|error| error.to_string())?;
        let topics = Topics::open(options, Plaintext).await.map_err(code)?;
        Ok(Self { topics, topic })
    }

    /// Follows the group, and processes the messages that the backend has.
    pub async fn join(&self) -> Result<(), String> {
        self.topics.join(self.topic, Vec::new()).await.map_err(code)?;
        self.topics.sync(None, None).await.map_err(|error| error.to_string())
    }

    /// Queues a message, and returns its number.
    pub async fn send(&self, text: &str) -> Result<u64, String> {
        self.topics.send(self.topic, text.as_bytes()).await.map_err(code)
    }

    /// Waits until a queued message has come back.
    pub async fn confirmed(&self, number: u64) -> Result<(), String> {
        self.topics.confirmed(self.topic, number).await.map_err(code)
    }

    /// Reads the first `count` stored messages.
    pub async fn history(&self, count: usize) -> Result<(), String> {
        let messages = self.topics.replay(Scope::AllGroups, None);
        messages.take(count).try_for_each(|_| ready(Ok(()))).await.map_err(code)
    }

    /// Reads `count` messages, and stores the position after each.
    pub async fn consume(&self, count: usize) -> Result<(), String> {
        let messages = self.topics.messages(Scope::AllGroups);
        messages.take(count).try_for_each(|_| ready(Ok(()))).await.map_err(code)
    }
}
