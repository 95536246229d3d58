//! The topics service through its routes, on a simulated disk and clock.

mod admission;
mod backend;
mod cost;
mod signatures;
mod storage;
