//! The crate's integration tests, linked as one binary.

mod application;
mod backend;
mod bps;
mod common;
mod control;
mod errors;
mod groups;
mod honest;
mod keys;
mod library;
mod lies;
mod refusals;
mod retention;
mod snapshots;
mod standard;
mod watchtower;
mod websocket;
