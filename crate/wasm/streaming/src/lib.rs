//! The exports for topics of the streaming document: every one converts, calls and converts. What they mean is in the crates
//! that they call.

mod delivery;
mod from_js;
mod grpc;
mod keys;
mod processor;
mod sends;
mod store;
mod to_js;
mod topics;

pub use topics::Topics;
