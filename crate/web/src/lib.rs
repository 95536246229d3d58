//! `remuda-web`: the browser, behind small typed functions.
//!
//! ```text
//! IdbStore ── one strict transaction a call ──▶ IndexedDB        Endpoint ── post, get ──▶ fetch, cut at a cap
//! Socket ── binary messages within a bound ──▶ WebSocket
//! now_ms, sleep_until, random_bytes                               (a page or a worker: nothing here needs a window)
//! ```
//! Everything runs in a page and in a worker. Nothing here judges what a peer says: bytes come out as they came in.

mod callback;
pub mod chain_nodes;
pub mod clock;
mod database;
pub mod dial;
pub mod driver;
mod event;
#[cfg(feature = "feeds")]
pub mod feeds;
pub mod fetch;
pub mod locks;
pub mod network;
mod ordered_store;
mod poll_slots;
mod script;
pub mod store;
pub mod tabs;
pub mod topics;
pub mod web_socket;

pub use callback::Callback;
pub use database::{IdbStore, Notes, Sessions, SignOut};
pub use ordered_store::OrderedStore;
