//! The registry and its brokers on a simulated disk and clock.

mod author;
mod budget_warning;
mod changes;
mod cost;
mod erasure;
mod faults;
mod files;
mod idle;
mod limits;
mod peer;
mod presence;
mod retention;
mod shares;
mod summary;
mod topics;
mod world;
