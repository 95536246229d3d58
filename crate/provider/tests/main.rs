//! The registry and its brokers on a simulated disk and clock.

mod faults;
mod files;
mod presence;
mod retention;
mod topics;
mod world;
