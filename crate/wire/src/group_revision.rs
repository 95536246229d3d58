//! Conditional creations and updates of a group (`spec/ROUTES.md`). The condition lives in the request id, which CIP-39 leaves opaque.

use crate::group::GroupConfig;
use crate::preimage::keccak256;
use crate::{Bytes32, Canonical};

const MARK: [u8; 8] = *b"revision";

/// In place of a revision: a creation applies only if no other group of the lane has finished a job.
pub const NO_REPEATS: u64 = 1;

/// Names a group's settings. It is never zero.
pub fn of(config: &GroupConfig) -> u64 {
    let digest = keccak256(&config.to_bytes());
    digest.0.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes)).max(1)
}

/// The id of an update that applies only while the group has this revision.
#[must_use]
pub fn request_id(revision: u64, mut unique: Bytes32) -> Bytes32 {
    unique.0[..8].copy_from_slice(&MARK);
    unique.0[8..16].copy_from_slice(&revision.to_be_bytes());
    unique
}

/// The revision that a request expects. `None` for an ordinary request id.
pub fn expected_by(request_id: &Bytes32) -> Option<u64> {
    let ([MARK, revision, ..], _) = request_id.0.as_chunks() else { return None };
    Some(u64::from_be_bytes(*revision))
}
