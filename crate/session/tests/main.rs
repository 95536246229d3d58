//! The crate's integration tests, linked as one binary.

mod channel;
mod handshake;
mod link;
mod long_poll;
mod parts;
mod support;
