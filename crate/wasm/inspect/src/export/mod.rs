//! Exports (`spec/EXPORTS.md`): the entries of some lanes, with their proofs and one key for each entry.
//!
//! ```text
//! range pages ─▶ writer ─▶ frames ─▶ reader ─▶ history ─▶ the verifiers of a subscription
//! ```
//! The writer only selects. An exporter passes its output to the reader, as an auditor does.

mod format;
mod history;
mod reader;
mod subkey;
mod writer;
