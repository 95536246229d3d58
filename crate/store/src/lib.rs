//! Ordered keys and values with atomic, durable commits.
//!
//! An [`Engine`] stores rows, and a [`Catalog`] holds one engine per name. A [`Store`] runs transactions on an engine and
//! lets concurrent ones share a commit. Nothing in the interface assumes a local disk.

#[cfg(feature = "conformance")]
pub mod conformance;
#[cfg(feature = "embedded")]
pub mod embedded;
mod engine;
mod error;
pub mod memory;
mod read;
mod store;
mod transaction;
mod write_set;

pub use engine::{Catalog, Engine};
pub use error::{Error, Result};
pub use read::{Read, Row, Rows, Scan};
pub use store::{Store, Ticket};
pub use transaction::Transaction;
pub use write_set::WriteSet;
