//! The client's exports: every one converts, calls and converts. What they mean is in the crates that they call.

mod access;
mod archive;
mod authors;
mod calls;
mod client;
mod config;
mod coverage;
mod earlier;
mod endpoint;
mod erasure;
mod group;
mod inbox;
mod list_host;
mod list_view;
mod lists;
mod membership;
mod observer;
mod options;
mod outbox;
mod page;
mod promise;
mod reader;
mod secret;
mod snapshots;
mod source;
mod spans;
mod storage;
mod stretch;
mod subscriptions;
mod succession;
mod to_js;
mod unsent;

pub use client::Client;
use remuda_wasm_js::{object, thrown};
pub use remuda_wasm_simd_link::use_kernels;
