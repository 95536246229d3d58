//! MLS (RFC 9420) on openmls. A caller loads a group from bytes, applies one operation and stores the new bytes.
//!
//! Nothing is cached, so an operation whose transaction fails leaves no trace.

mod credential;
mod group;
mod group_key;
mod installation;
mod storage;
mod welcome;

pub use group::{Group, Member, Outgoing, Received};
pub use group_key::GroupKey;
pub use installation::{Installation, Joined, NewKeyPackage};
pub use welcome::welcome_for;
