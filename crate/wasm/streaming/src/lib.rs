//! The exports for topics of the streaming document: every one converts, calls and converts. What they mean is in
//! `remuda::topics`.

mod delivery;
mod from_js;
mod keys;
mod open;
mod processor;
mod sends;
mod to_js;
mod topics;

pub use topics::Topics;
