//! The receiver against a model backend, in virtual time.

mod backend;
mod backlog;
mod dependencies;
mod engine;
mod letters;
mod simulation;
mod streams;
mod syncs;
mod world;
