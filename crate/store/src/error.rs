//! Storage failures, by what an operator can do about them.

/// The result of a storage call.
pub type Result<T> = std::result::Result<T, Error>;

/// A failed storage call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The call may succeed later, for example after a full disk is freed.
    #[error("the storage is unavailable: {0}")]
    Unavailable(String),
    /// The stored bytes are not those that were written.
    #[error("the database is damaged: {0}")]
    Damaged(String),
    /// A later release wrote the database.
    #[error("the database has format {0}, which a later release wrote; upgrade the provider")]
    NewerFormat(u64),
    /// Another process has the database open.
    #[error("another process has the database open; stop it or use another data folder")]
    InUse,
    /// The store was closed.
    #[error("the database is closed")]
    Closed,
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        use std::io::ErrorKind::{InvalidData, UnexpectedEof, WouldBlock};
        match error.kind() {
            InvalidData | UnexpectedEof => Self::Damaged(error.to_string()),
            WouldBlock => Self::InUse,
            _ => Self::Unavailable(error.to_string()),
        }
    }
}
