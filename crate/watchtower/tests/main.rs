//! The crate's integration tests, linked as one binary.

mod bounds;
mod feed;
mod known_answers;
mod properties;
mod refusals;
mod stored;
mod support;
mod verdicts;
