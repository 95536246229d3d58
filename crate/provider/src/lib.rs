//! The provider: many streams under one key, with their routes and the operator's tools.
//!
//! | Modules, lowest first | Job |
//! |---|---|
//! | [`identity`], [`chain`] | The provider's key, and the registry's stand-in for the chain (§4) |
//! | [`stream`] | One open stream, and the interface that routes serve |
//! | [`http`], [`snapshots`], `websocket` | The routes of a stream |
//! | [`registry`] | Instructions (§5), quarantine, deletion, usage and backups |
//! | `topics` | The backend of gRPC-Web topics and MLS groups |
//! | `cluster` | Several nodes on PostgreSQL: leases, forwarding and idle streams |
//! | `server`, `host` | The listener, and the command with its limits and metrics |
//!
//! Everything that needs no socket also builds for WebAssembly.

pub mod chain;
#[cfg(not(target_arch = "wasm32"))]
pub mod cluster;
#[cfg(not(target_arch = "wasm32"))]
pub mod host;
pub mod http;
pub mod identity;
pub mod problem;
pub mod registry;
#[cfg(not(target_arch = "wasm32"))]
pub mod server;
pub mod snapshots;
pub mod stream;
#[cfg(not(target_arch = "wasm32"))]
pub mod topics;
#[cfg(not(target_arch = "wasm32"))]
pub mod websocket;
