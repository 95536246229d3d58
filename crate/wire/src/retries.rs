//! Retries on a fast stream (`spec/RETRIES.md`). A provider offers the extension in its session id.

use crate::Bytes32;

const MARK: [u8; 8] = *b"retries1";

/// How long a provider remembers a fast append, unless the stream's retention is shorter. In milliseconds.
pub const REMEMBERED_MS: u64 = 86_400_000;

/// Makes a random session id offer the extension.
#[must_use]
pub fn offer(mut session_id: Bytes32) -> Bytes32 {
    session_id.0[8..16].copy_from_slice(&MARK);
    session_id
}

/// Whether a session offers the extension.
pub fn is_offered(session_id: &Bytes32) -> bool {
    session_id.0[8..16] == MARK
}
