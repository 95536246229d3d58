//! The tests of `main.rs` against a provider process, with real sockets, threads and signals, and the tests that need one.
//! `cargo xtask test --full` runs them.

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
mod process;
mod refusals;
mod retention;
mod snapshots;
mod standard;
mod watchtower;
mod websocket;

use process as host;
