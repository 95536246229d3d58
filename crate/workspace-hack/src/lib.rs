//! This crate has no code, and nothing links it. xtask selects it beside other crates, so that cargo resolves its features too.
//!
//! If one cold build compiles a slow crate twice for one target, compare `cargo tree --format '{p} {f}'` of both selections.
//! Then add the features that differ to this crate's manifest, unless they enlarge a module.
#![no_std]
