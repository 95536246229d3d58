//! The crate's integration tests, linked as one binary.

mod attacks;
mod audit_details;
mod authors;
mod blame;
mod checkpoint_batch;
mod claims;
mod continuity;
mod erasure;
mod folding;
mod lookahead;
mod responses;
mod signatures;
mod snapshots;
mod subscriptions;
mod summary;
mod support;
mod trust;
mod vectors;
