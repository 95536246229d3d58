//! The crate's integration tests, linked as one binary.

mod position;
mod receiver;
