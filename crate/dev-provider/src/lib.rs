//! `remuda-dev-provider`: the production provider with a demo stream, faults and lies around it. It is for demos and tests.
//!
//! | Modules | Job |
//! |---|---|
//! | [`settings`], [`keys`], [`lanes`], [`operation`], [`site`] | The demo stream, its keys and its chain operations |
//! | [`fault`], [`node`], [`lie`], [`control`] | Faults and lies, and their routes |
//! | [`served`], [`hosted`], [`wrapper`], [`gateway`] | Applying them to the demo stream and to the streams of applications |
//! | [`demo`], [`access`], [`http`], `pages`, [`writer`], `server` | Demo grants, routes, static files and a writer |
//! | [`application`] | The demo wiki's backend (§16.2) |
//! | `watchtower`, `bps`, `backend` | The provider's feeds, BPS broker and topics with lies and faults, and the mock chain of paid feeds |
//!
//! Everything that needs no socket also runs in WebAssembly (`crate/wasm/testing`).

pub mod access;
pub mod application;
#[cfg(not(target_arch = "wasm32"))]
pub mod backend;
#[cfg(not(target_arch = "wasm32"))]
pub mod bps;
pub mod control;
pub mod demo;
pub mod fault;
pub mod gateway;
pub mod hosted;
pub mod http;
pub mod keys;
pub mod lanes;
pub mod lie;
pub mod node;
pub mod operation;
mod owner;
#[cfg(not(target_arch = "wasm32"))]
pub mod pages;
pub mod served;
#[cfg(not(target_arch = "wasm32"))]
pub mod server;
pub mod settings;
pub mod site;
mod visitor;
#[cfg(not(target_arch = "wasm32"))]
pub mod watchtower;
pub mod wrapper;
pub mod writer;
