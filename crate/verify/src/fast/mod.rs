//! Verified fast subscriptions (§12.1, §12.2, §12.2.1).
//!
//! ```text
//!  record ──▶ OpenBatch ──checkpoint──▶ VerifiedBatch      records of one lineage, ascending, then their checkpoint
//!                 │
//!           transition: only while nothing waits            predecessor batches, transition, new lineage from zero
//! ```
//! A refusal changes nothing: the state after it is the state before it.

mod batch;
mod share;
mod state;
mod subscription;
mod transition;

pub(crate) use batch::candidate_roots;
pub use batch::{verify_lane_proofs, Assurance, VerifiedBatch};
pub use share::{Lead, Share};
pub use state::FastState;
pub use subscription::{FastSubscription, FastSubscriptionConfig, Verification};
pub use transition::AdoptedTransition;
