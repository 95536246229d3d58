//! The crate's integration tests, linked as one binary.

mod bounds;
mod evidence;
mod known_answers;
mod properties;
mod publisher;
mod stored;
mod subscriber;
mod support;
mod verdicts;
