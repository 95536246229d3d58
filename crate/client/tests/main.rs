//! The crate's integration tests, linked as one binary.

mod chain_quorum;
mod member_keys;
