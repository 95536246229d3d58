//! The crate's integration tests, linked as one binary.

mod bounds;
mod canonical;
mod packed_pages;
mod support;
mod verdicts;
