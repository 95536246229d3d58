//! The storage engine on PostgreSQL. Any number of processes may share one database.
//!
//! Opening a store takes its lease and raises its fencing number. Every commit and every read checks that number, so a process
//! that was paused or cut off cannot write after another has taken over. PostgreSQL's clock decides when a lease has expired.
//!
//! Each process remembers its commits. A store that has lost some opens with [`remuda_store::Engine::loss`] set, on every process.
//!
//! The root store has no lease. All processes read and write it, so its rows must not depend on the order of writes.

mod cache;
mod catalog;
mod engine;
mod hosts;
mod leases;
mod migrations;
mod mutex;
mod parameters;
mod password_file;
mod pool;
mod rows;
mod session;
mod settings;
mod tls;
mod witness;

pub use catalog::{Database, Owner};
pub use settings::{ConnectError, Settings};
