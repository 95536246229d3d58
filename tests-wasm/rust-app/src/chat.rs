//! Gives `rust-messages.spec.ts` a list of texts.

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

    /// Dismisses every unsent or failed entry.
    pub async fn dismiss(&self) -> Result<(), String> {
        for entry in self.0.list().iter().filter(|entry| entry.state != State::Confirmed) {
            self.0.dismiss(entry).await.map_err(code)?;
        }
        Ok(())
    }
}

fn line(Entry { author, data, state, .. }: &Entry<String>) -> String {
    let state = match state {
        State::Unsent => " (unsent)".into(),
        State::Failed(failure) => format!(" ({})", failure.code),
        State::Confirmed => String::new(),
    };
    format!("{}: {data}{state}", author.as_deref().unwrap_or("nobody"))
}
