//! Gives `rust-messages.spec.ts` and `rust-conversations.spec.ts` a list of texts.

use remuda::messages::{Entry, Messages, State};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::{code, App};

/// One list.
#[wasm_bindgen]
pub struct Chat(Messages<String>);

#[wasm_bindgen]
impl App {
    /// Opens a lane with its latest messages, or from its start.
    pub async fn chat(&self, lane: &str, last: Option<u32>) -> Result<Chat, String> {
        let request = self.0.messages(lane);
        let opened = match last {
            Some(count) => request.last(count).await,
            None => request.await,
        };
        opened.map(Chat).map_err(code)
    }

    /// Opens a lane around a position.
    pub async fn around(&self, lane: &str, position: &str) -> Result<Chat, String> {
        self.0.messages(lane).around(position).await.map(Chat).map_err(code)
    }

    /// Opens a lane after one position, and perhaps through another.
    pub async fn after(&self, lane: &str, after: &str, through: Option<String>) -> Result<Chat, String> {
        let request = self.0.messages(lane).after(after);
        let opened = match through {
            Some(position) => request.through(&position).await,
            None => request.await,
        };
        opened.map(Chat).map_err(code)
    }
}

#[wasm_bindgen]
impl Chat {
    /// A line for each entry.
    pub fn lines(&self) -> Vec<String> {
        self.0.list().iter().map(line).collect()
    }

    /// Counts the confirmed entries.
    pub fn confirmed(&self) -> usize {
        self.0.list().iter().filter(|entry| entry.state == State::Confirmed).count()
    }

    /// The reason of each skipped item.
    pub fn skipped(&self) -> Vec<String> {
        self.0.skipped().iter().map(|it| format!("{:?}", it.reason)).collect()
    }

    /// Resolves at the next change.
    pub async fn changed(&self) -> Result<(), String> {
        self.0.changed().await.map_err(code)
    }

    /// Adds earlier messages, and counts them.
    pub async fn earlier(&self, count: usize) -> Result<usize, String> {
        self.0.load_earlier(count).await.map_err(code)
    }

    /// Whether there may be earlier messages.
    #[wasm_bindgen(js_name = hasEarlier)]
    pub fn has_earlier(&self) -> bool {
        self.0.has_earlier()
    }

    /// Stores a message.
    pub async fn say(&self, text: String) -> Result<(), String> {
        self.0.append(&text).await.map(drop).map_err(code)
    }

    /// Appends a message, and resolves to the position of its receipt.
    pub async fn put(&self, text: String) -> Result<String, String> {
        Ok(self.0.append(&text).await.map_err(code)?.durable().await.map_err(code)?.position)
    }

    /// The position of each confirmed entry.
    pub fn positions(&self) -> Vec<String> {
        self.0.list().into_iter().filter_map(|entry| entry.position).collect()
    }

    /// The line of the message at a position.
    pub async fn get(&self, position: &str) -> Result<Option<String>, String> {
        Ok(self.0.get(position).await.map_err(code)?.as_ref().map(line))
    }

    /// Adds later messages, and counts them.
    pub async fn later(&self, count: usize) -> Result<usize, String> {
        self.0.load_later(count).await.map_err(code)
    }

    /// Whether there are later messages.
    #[wasm_bindgen(js_name = hasLater)]
    pub fn has_later(&self) -> bool {
        self.0.has_later()
    }

    /// Edits the entry with this index.
    pub async fn edit(&self, at: usize, text: String) -> Result<(), String> {
        self.0.edit(&self.0.list()[at], &text).await.map(drop).map_err(code)
    }

    /// Reacts to the entry with this index.
    pub async fn react(&self, at: usize, reaction: &str, is_on: bool) -> Result<(), String> {
        self.0.react(&self.0.list()[at], reaction, is_on).await.map(drop).map_err(code)
    }

    /// Erases the entry with this index.
    pub async fn erase(&self, at: usize) -> Result<(), String> {
        self.0.erase(&self.0.list()[at]).await.map(drop).map_err(code)
    }

    /// Dismisses every unsent or failed entry.
    pub async fn dismiss(&self) -> Result<(), String> {
        for entry in self.0.list().iter().filter(|entry| entry.state != State::Confirmed) {
            self.0.dismiss(entry).await.map_err(code)?;
        }
        Ok(())
    }
}

pub(crate) fn line(Entry { author, is_owner, data, edited_at_ms, reactions, state, .. }: &Entry<String>) -> String {
    let state = match state {
        State::Unsent => " (unsent)".into(),
        State::Failed(failure) => format!(" ({})", failure.code),
        State::Confirmed => String::new(),
    };
    let author = author.as_deref().unwrap_or(if *is_owner { "owner" } else { "nobody" });
    let edited = edited_at_ms.map_or("", |_| " (edited)");
    let reactions: String = reactions.iter().map(|it| format!(" {}{}", it.reaction, it.users.join(","))).collect();
    format!("{author}: {data}{edited}{reactions}{state}")
}
