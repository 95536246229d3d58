//! Gives `rust-conversations.spec.ts` an inbox of texts.

use remuda::messages::{Inbox, InboxRow};
use remuda::{Access, Storage};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::chat::line;
use crate::{code, App};

/// One inbox.
#[wasm_bindgen]
pub struct Rooms(Inbox<String>);

#[wasm_bindgen]
impl App {
    /// Opens an inbox.
    pub async fn inbox(&self, lanes: Vec<String>) -> Result<Rooms, String> {
        self.0.inbox(&lanes).await.map(Rooms).map_err(code)
    }

    /// Marks a lane with a client that stores nothing, and drops that client.
    #[wasm_bindgen(js_name = markOnce)]
    pub async fn mark_once(lane: &str) -> Result<(), String> {
        let access = Access { token: None, storage: Some(Storage::Memory), provider_key: None };
        let remuda = access.connect("/access").await.map_err(code)?;
        let inbox = remuda.inbox::<String>(&[lane]).await.map_err(code)?;
        while !inbox.is_caught_up() {
            inbox.changed().await.map_err(code)?;
        }
        inbox.mark_read(lane, None).await.map_err(code)
    }
}

#[wasm_bindgen]
impl Rooms {
    /// A line for each row.
    pub fn lines(&self) -> Vec<String> {
        let describe =
            |InboxRow { lane, last, unread, .. }| format!("{lane} {unread} {}", last.as_ref().map_or("-".into(), line));
        self.0.rows().into_iter().map(describe).collect()
    }

    /// Whether the rows are current.
    #[wasm_bindgen(js_name = isCaughtUp)]
    pub fn is_caught_up(&self) -> bool {
        self.0.is_caught_up()
    }

    /// Adds one lane, and removes another.
    pub async fn swap(&self, added: &str, removed: &str) -> Result<(), String> {
        self.0.remove(&[removed]).await;
        self.0.add(&[added]).await.map_err(code)
    }

    /// Moves the user's mark.
    #[wasm_bindgen(js_name = markRead)]
    pub async fn mark_read(&self, lane: &str, position: Option<String>) -> Result<(), String> {
        self.0.mark_read(lane, position.as_deref()).await.map_err(code)
    }
}
