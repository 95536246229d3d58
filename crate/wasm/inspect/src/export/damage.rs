//! How a file is damaged. An exporter audits every byte that it writes, so no damage says anything about the provider.

use remuda_wire::Canonical;

use super::format::{Fault, Seal, Tag};

const HEAD_BYTES: usize = 5;
/// The body of a seal without and with its signature.
const SEAL_BYTES: [usize; 2] = [33, 113];
pub const MAX_SEAL_FRAME_BYTES: usize = HEAD_BYTES + SEAL_BYTES[1];

#[derive(Clone, Copy, Debug)]
pub enum Damage {
    /// An export ends before its seal.
    Cut,
    /// An export fails a check. The fault is [`Fault::SEAL`] if its bytes are not those of its seal.
    Failed(Fault),
    /// The file is no export, and no whole recording.
    Unreadable,
}

impl Damage {
    pub const fn fault(self) -> Option<Fault> {
        match self {
            Self::Failed(fault) => Some(fault),
            Self::Cut | Self::Unreadable => None,
        }
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::Cut => "cut",
            Self::Failed(fault) => fault.0,
            Self::Unreadable => "unreadable",
        }
    }
}

/// The seal with which some bytes end, and the bytes before its frame. A changed length hides it from a reader.
pub fn final_seal(bytes: &[u8]) -> Option<(&[u8], Seal)> {
    SEAL_BYTES.into_iter().find_map(|length| {
        let (before, frame) = bytes.split_at_checked(bytes.len().checked_sub(HEAD_BYTES + length)?)?;
        let (head, body) = frame.split_at(HEAD_BYTES);
        let is_seal = Tag::from_bytes(&head[..1]).is_ok_and(|tag| tag == Tag::Seal);
        let has_length = u32::from_bytes(&head[1..]).is_ok_and(|it| usize::try_from(it) == Ok(length));
        let seal = Seal::from_bytes(body).ok().filter(|_| is_seal && has_length)?;
        Some((before, seal))
    })
}
