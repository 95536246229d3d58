//! The heads of all lanes, and each owner's log of changes. Reading either opens no stream. `spec/CHANGES.md` has the design.
//!
//! ```text
//! commit ──▶ the broker's memory ──publish──▶ heads and pending rows ──a reader's request──▶ the owner's log
//!                                             (root, many writers)                           (one writer at a time)
//! ```

mod deletion;
mod log;
mod publish;
mod routes;
mod rows;

pub(super) use self::deletion::announce_deletion;
pub(super) use self::log::void_cursors;
pub(super) use self::publish::Publication;
pub(super) use self::routes::routes;

/// The store that has the logs in a cluster. A data folder has them in its root.
pub(crate) const LOG_STORE: &str = "changes";
