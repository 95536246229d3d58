//! The rules for unsent appends after a recovery, a migration or a change of the device's key.
//!
//! ```text
//! take_over or hold_outdated ─▶ settle ─▶ find_copies, for each lane with uncertain entries ─▶ settle
//! ```
//! `connect` and the npm package's worker both call these functions. Each step is one transaction, so the next page load
//! resumes the work. `remuda_position::outbox::hold` has the states of an entry, and [`Redirection::signer`] says whether
//! the owner has signed a succession.
//!
//! [`Redirection::signer`]: remuda_verify::redirection::Redirection::signer

#![allow(clippy::missing_errors_doc, reason = "each function fails with a `store/…`, unless it says more")]

mod earlier_key;
mod former;
mod search;
mod settle;
mod take_over;

pub use self::earlier_key::hold_outdated;
pub use self::former::{copy_nonce, Former};
pub use self::search::{find_copies, uncertain_lanes, Found, LastMove, Search};
pub use self::settle::{settle, Settlement, Signer, Verdict};
pub use self::take_over::{count_left, take_over};
