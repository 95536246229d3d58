//! The engine on a real PostgreSQL server, which each test starts. `cargo xtask test --full` installs it.
#![cfg(unix)]

mod failover;
mod leases;
mod server;
mod settings;
mod suite;
mod tls;
