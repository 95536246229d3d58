//! The tests of the default tier. The provider runs in the test's thread, on a virtual clock.
//! `full.rs` runs the same tests against a process.

mod application;
mod backend;
mod bps;
mod common;
mod control;
mod errors;
mod groups;
mod honest;
mod in_thread;
mod keys;
mod library;
mod lies;
mod refusals;
mod retention;
mod snapshots;
mod standard;
mod watchtower;
mod websocket;

use in_thread as host;
