//! The tests that start the provider as a process. `cargo xtask test --full` runs them.

mod application;
mod bps;
mod common;
mod control;
mod errors;
mod foreign;
mod groups;
mod honest;
mod keys;
mod lies;
mod refusals;
mod retention;
mod snapshots;
mod standard;
mod watchtower;
mod websocket;
