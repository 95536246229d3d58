//! Gives the release fixtures one group of a topics backend.

use std::future::ready;

use futures_util::{StreamExt, TryStreamExt};
use remuda::topics::{Delivery, Options, Plaintext, Scope, Topic, TopicKind, Topics};
use remuda::Callback;
use wasm_bindgen::prelude::wasm_bindgen;

use crate::code;

/// One user's view of the group.
#[wasm_bindgen]
pub struct Conversation {
    topics: Topics,
    topic: Topic,
}

#[wasm_bindgen]
impl Conversation {
    /// Opens the user's topics with the default storage key.
    pub async fn open(endpoint: &str, user: &str, token: String) -> Result<Conversation, String> {
        let mut options = Options::new(endpoint, user);
        options.token = Some(Callback::new(move |()| ready(Ok(token.clone()))));
        let topics = Topics::open(options, Plaintext).await.map_err(code)?;
        let topic = Topic::new(TopicKind::Group, b"remuda fixtures.").map_err(|it| it.to_string())?;
        Ok(Self { topics, topic })
    }

    /// Joins the group.
    pub async fn join(&self) -> Result<(), String> {
        self.topics.join(self.topic, Vec::new()).await.map_err(code)
    }

    /// Stores a send, and returns its number.
    pub async fn queue(&self, text: &str) -> Result<u64, String> {
        self.topics.send(self.topic, text.as_bytes()).await.map_err(code)
    }

    /// Sends, and waits for the confirmation.
    pub async fn put(&self, text: &str) -> Result<(), String> {
        let number = self.queue(text).await?;
        self.topics.confirmed(self.topic, number).await.map_err(code)
    }

    /// The texts of the unconfirmed sends.
    pub async fn unsent(&self) -> Result<Vec<String>, String> {
        let sends = self.topics.outbox(self.topic).await.map_err(code)?;
        Ok(sends.iter().map(|send| text(&send.content)).collect())
    }

    /// Takes unacknowledged messages, and acknowledges all but the last.
    pub async fn take(&self, count: usize) -> Result<Vec<String>, String> {
        let messages = self.topics.messages(Scope::AllGroups);
        messages.take(count).map_ok(text_of).try_collect().await.map_err(code)
    }

    /// The first stored messages.
    pub async fn replay(&self, count: usize) -> Result<Vec<String>, String> {
        let messages = self.topics.replay(Scope::AllGroups, None);
        messages.take(count).map_ok(text_of).try_collect().await.map_err(code)
    }
}

fn text_of(Delivery { message, .. }: Delivery) -> String {
    text(&message.content)
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
