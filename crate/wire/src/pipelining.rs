//! Pipelined appends (`spec/PIPELINING.md`). The extension lives in two ids that CIP-39 leaves opaque.

use crate::Bytes32;

const MARK: [u8; 8] = *b"pipeline";

/// Makes a random session id offer pipelining.
#[must_use]
pub fn offer(mut session_id: Bytes32) -> Bytes32 {
    session_id.0[..8].copy_from_slice(&MARK);
    session_id
}

/// Whether a session offers pipelining.
pub fn is_offered(session_id: &Bytes32) -> bool {
    session_id.0.starts_with(&MARK)
}

/// The place of an append in a pipeline, as its request id states it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The serial number of the append that must have been accepted first, or zero for none.
    pub after: u64,
    /// Its own serial number. It is not zero, and unique in the session.
    pub serial: u64,
}

impl Position {
    /// The request id. `unique` tells it apart from those of other clients.
    pub fn request_id(self, unique: Bytes32) -> Bytes32 {
        let mut id = offer(unique);
        id.0[16..24].copy_from_slice(&self.after.to_be_bytes());
        id.0[24..].copy_from_slice(&self.serial.to_be_bytes());
        id
    }

    /// `None` for an ordinary request id.
    pub fn of(request_id: &Bytes32) -> Option<Self> {
        let ([MARK, _, after, serial], _) = request_id.0.as_chunks() else { return None };
        Some(Self { after: u64::from_be_bytes(*after), serial: u64::from_be_bytes(*serial) })
    }
}
