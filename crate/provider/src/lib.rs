//! The provider: many streams under one key, with their routes and the operator's tools.
//!
//! | Modules, lowest first | Job |
//! |---|---|
//! | [`identity`], [`chain`] | The provider's key, and the registry's stand-in for the chain (§4) |
//! | [`stream`] | One open stream, and the interface that routes serve |
//! | [`http`], [`snapshots`], `websocket` | The routes of a stream |
//! | [`registry`] | Instructions (§5), quarantine, deletion, usage and backups |
//! | `service`, `admission` | The interface, tokens and limits of the optional services |
//! | `topics`, `feeds`, `bps` | The backend of gRPC-Web topics and MLS groups, open Watchtower feeds, and a BPS broker |
//! | `cluster` | Several nodes on PostgreSQL: leases, forwarding and idle streams |
//! | `log`, `server`, `host` | The log, the listener, and the command with its limits and metrics |
//!
//! Everything that needs no socket also builds for WebAssembly.

#[cfg(not(target_arch = "wasm32"))]
mod admission;
#[cfg(not(target_arch = "wasm32"))]
pub mod bps;
pub mod chain;
#[cfg(not(target_arch = "wasm32"))]
pub mod cluster;
#[cfg(not(target_arch = "wasm32"))]
pub mod feeds;
#[cfg(not(target_arch = "wasm32"))]
pub mod host;
pub mod http;
pub mod identity;
#[cfg(not(target_arch = "wasm32"))]
mod log;
pub mod problem;
pub mod registry;
#[cfg(not(target_arch = "wasm32"))]
pub mod server;
#[cfg(not(target_arch = "wasm32"))]
pub mod service;
pub mod snapshots;
pub mod stream;
#[cfg(not(target_arch = "wasm32"))]
pub mod topics;
#[cfg(not(target_arch = "wasm32"))]
pub mod websocket;
