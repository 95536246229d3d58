//! Topics: receipt, processing and delivery, rule by rule, and then against a naive model.

mod batches;
mod costs;
mod delivery;
mod memory_store;
mod model;
mod processing;
mod receipt;
mod recent;
mod redb;
mod review;
mod sealed;
mod sending;
mod support;
mod turns;
mod waits;
mod welcomes;
