//! Receipts, lane proofs and snapshot anchors: what a provider has signed, for a user to keep and to check later.
//!
//! Each is plain bytes, which the package's `remuda/verify` and the command `remuda verify` also accept.
//!
//! | Object | Get it with | Check it with |
//! |---|---|---|
//! | Receipt | [`Ticket::durable`](crate::Ticket::durable), [`Remuda::receipt`](crate::Remuda::receipt) | [`Verifier::receipt`] |
//! | Lane proof | [`Remuda::lane_proof`](crate::Remuda::lane_proof) | [`Verifier::lane_proof`] |
//! | Snapshot anchor | [`Remuda::snapshot`](crate::Remuda::snapshot) | [`Verifier::anchor`], [`Verifier::snapshot`] |

mod fetch;
#[cfg(test)]
mod tests;
mod verdict;
mod verifier;

pub use fetch::Snapshot;
pub use verdict::{Unproven, VerifiedAnchor, VerifiedLaneProof, VerifiedReceipt};
pub use verifier::Verifier;
