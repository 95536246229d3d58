//! Exports (`spec/EXPORTS.md`): the entries of some lanes, with their proofs and one key for each entry.
//!
//! ```text
//! range pages ─▶ writer ─▶ frames ─▶ audit ─▶ reader ─▶ history ─▶ the verifiers of a subscription
//!                                      ├────▶ comparison ◀─ earlier
//!                                      └────▶ verdict
//! ```
//! The writer only selects. An exporter passes its output to the audit, as an auditor does.

mod archive;
mod audit;
mod companions;
mod comparison;
mod coverage;
mod damage;
mod earlier;
mod erasures;
mod format;
mod history;
mod ledger;
mod order;
mod prelude;
mod reader;
mod records;
mod signers;
mod subkey;
mod survey;
mod terms;
mod verdict;
mod writer;
