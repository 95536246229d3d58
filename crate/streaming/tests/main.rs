//! The crate's integration tests, linked as one binary.

mod bounds;
mod grpc_web;
mod static_stream;
mod verdicts;
