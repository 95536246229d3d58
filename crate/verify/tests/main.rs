//! The crate's integration tests, linked as one binary.

mod attacks;
mod audit_details;
mod folding;
mod lookahead;
mod signatures;
mod vectors;
