//! The crate's integration tests, linked as one binary.

mod bounds;
mod canonical;
mod support;
mod verdicts;
