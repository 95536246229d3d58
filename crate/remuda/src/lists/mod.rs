//! The one list of messages. The crate runs it in its page, and the npm package in its worker.
//!
//! ```text
//! Reader ──▶ Host::parse ──▶ List of the lane ──────┐
//! Reader ──▶ Host::parse ──▶ List of the companion ─┴─▶ Conversation::show
//! outbox ──▶ OwnMessages ──▶ both lists
//! ```
//!
//! A [`Host`] connects a list to its tab, and parses the JSON. The list keeps each result as opaque [`Data`].

#![allow(missing_docs, clippy::missing_errors_doc, reason = "only the crate and the package's worker use it")]

pub mod change;
mod conversation;
mod follow;
mod host;
pub mod list;
pub mod own;
mod preview;
mod signal;
mod surroundings;
#[cfg(all(test, feature = "access"))]
mod tests;
mod upkeep;
mod view;

pub use self::change::Shown;
pub use self::conversation::{Around, Conversation, Options, Word};
pub use self::follow::Opening;
pub use self::host::{Data, Host, Lane, Offer, Parsed, Use};
pub use self::preview::Ends;
pub use self::signal::Signal;
pub use self::view::Dismissed;
