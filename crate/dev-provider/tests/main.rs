//! The tests that run the provider as a library, on a virtual clock. `full.rs` has the others.

mod backend;
mod common;
mod library;
