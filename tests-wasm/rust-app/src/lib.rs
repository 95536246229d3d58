//! Gives `rust-connect.spec.ts` the public API of `remuda`. Each call rejects with its failure's code.
//!
//! `manual.rs` has the manual's example of a stream.

pub mod access;
pub mod audit;
pub mod breadth;
mod chat;
mod group;
mod inbox;
pub mod manual;
mod server;
pub mod snapshot;
mod tabs;
pub mod topic;

use futures_util::TryStreamExt;
use remuda::{Access, Failure, Item, Remuda, Transport};
use wasm_bindgen::prelude::wasm_bindgen;

#[wasm_bindgen]
extern "C" {
    fn show(line: &str);
}

/// One connection.
#[wasm_bindgen]
pub struct App(Remuda);

#[wasm_bindgen]
impl App {
    /// Connects to the page's own endpoint.
    pub async fn connect(is_polling: bool) -> Result<App, String> {
        // Programs of earlier releases can name every field.
        let access = Access { token: None, storage: None, provider_key: None };
        let connected = if is_polling {
            access.connect_over("/access", Transport::LongPoll).await
        } else {
            access.connect("/access").await
        };
        connected.map(Self).map_err(code)
    }

    /// Stores an append.
    pub async fn queue(&self, lane: &str, text: &str) -> Result<(), String> {
        self.0.append(self.0.lane(lane), text).await.map(drop).map_err(code)
    }

    /// Appends, and waits until the record is durable.
    pub async fn put(&self, lane: &str, text: &str) -> Result<(), String> {
        let ticket = self.0.append(self.0.lane(lane), text).await.map_err(code)?;
        ticket.durable().await.map(drop).map_err(code)
    }

    /// Shows each record of a lane.
    pub async fn follow(&self, lane: &str) -> Result<(), String> {
        let mut items = self.0.subscribe(&[self.0.lane(lane)]);
        while let Some(item) = items.try_next().await.map_err(code)? {
            if let Item::Record(record) = item {
                show(&String::from_utf8_lossy(&record.payload.map_err(code)?));
            }
        }
        Ok(())
    }

    /// Counts the unsent appends.
    pub async fn unsent(&self) -> Result<usize, String> {
        self.0.count_unsent().await.map_err(code)
    }

    /// Signs out this connection's user.
    #[wasm_bindgen(js_name = signOut)]
    pub async fn sign_out(&self) -> Result<(), String> {
        self.0.sign_out().await.map_err(code)
    }
}

/// Signs a user out without a connection.
#[wasm_bindgen(js_name = signOut)]
pub async fn sign_out(user: &str) -> Result<(), String> {
    remuda::sign_out(remuda::DATABASE, user).await.map_err(code)
}

fn code(failure: Failure) -> String {
    failure.code
}
