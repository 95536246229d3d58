//! The crate's integration tests, linked as one binary.

mod backend;
mod edge_signatures;
mod envelopes;
mod evidence_audit;
mod mutation;
mod nothing_twice;
mod promises;
mod samples;
mod simulation;
