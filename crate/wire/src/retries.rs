//! Retries and repeats (`spec/RETRIES.md`). They live in the session id, the request id and the details of a refusal.

use crate::range::StreamPoint;
use crate::Bytes32;

const MARK: [u8; 8] = *b"retries1";
const ONCE: [u8; 4] = *b"once";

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

tags! {
    /// The earlier records whose message id makes an append a repeat.
    pub enum Among: u8 {
        /// Those of the same member.
        Own = 1,
        /// Also those that the owner has copied. The client must find out whose they are.
        OwnAndCopied = 2,
        /// None. The client has read the earlier record, and it is not its own message.
        Nothing = 3,
    }
}

/// Asks the provider to store an append only if its message id is new in its lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Once {
    /// The records that count.
    pub among: Among,
    /// Whether an earlier attempt may have stored these very bytes.
    pub is_resent: bool,
}

impl Once {
    /// Writes it into the id of a pipelined request.
    #[must_use]
    pub fn mark(self, mut request_id: Bytes32) -> Bytes32 {
        request_id.0[8..12].copy_from_slice(&ONCE);
        request_id.0[12] = self.among.tag();
        request_id.0[13] = u8::from(self.is_resent);
        request_id
    }

    /// `None` for the id of a pipelined request without the mark.
    pub fn of(request_id: &Bytes32) -> Option<Self> {
        let among = *Among::ALL.iter().find(|it| it.tag() == request_id.0[12])?;
        let is_marked = request_id.0[8..12] == ONCE && request_id.0[13] <= 1;
        is_marked.then_some(Self { among, is_resent: request_id.0[13] == 1 })
    }
}

object! {
    /// The details of the refusal of a repeat. They are a claim, and only say where to look.
    #[derive(Copy)]
    pub struct Original {
        /// The point before the earlier record.
        at: StreamPoint,
        /// Whether the owner has copied it, so that the provider does not know its member.
        is_copy: bool,
    }
}
