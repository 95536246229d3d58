//! The registry and its brokers on a simulated disk and clock.

mod faults;
mod retention;
mod world;
