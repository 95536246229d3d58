//! The crate's integration tests, linked as one binary.

mod budget;
mod groups;
mod holds;
mod memory_store;
mod model;
mod outbox;
