//! The engines against the conformance suite, group commit, and the files of the embedded engine.

mod engines;
mod files;
mod group_commit;
