//! The snapshot store of a fast stream (§15): each document's snapshots, and its records beyond retention.
//!
//! The provider cannot tell a good snapshot from an empty one. It therefore keeps the snapshots and records that a
//! snapshot replaces for a period, and no member's upload deletes another member's data.

pub mod ages;
pub mod bundle;
pub mod files;
pub mod heads;
pub mod hiding;
pub mod history;
pub mod outline;
pub(crate) mod retention;
pub(crate) mod versions;

use remuda_wire::{Bytes32, Canonical};

use crate::env::Env;
use crate::lane_index::LaneState;
pub use crate::lane_index::Place;

/// A refused request. Nothing was changed.
#[derive(Debug)]
pub enum Denied {
    /// The request or snapshot is invalid.
    Malformed(String),
    /// The grant does not allow it.
    Forbidden(String),
    /// Another encryption generation is active.
    StaleGeneration,
    /// The grant in a snapshot did not allow it at its checkpoint, for example because a clock went back.
    StaleGrant,
    /// The provider has signed a snapshot's checkpoint, but its history lacks it.
    LostCheckpoint,
    /// The lane does not exist yet.
    NoLane,
    /// The file is unknown, or not uploaded in full.
    NoFile,
    /// The file was deleted.
    DeletedFile,
    /// The grant expired or was revoked while the request was held.
    GrantEnded(String),
    /// The budget or the member's share is used up.
    Full(String),
    /// The store failed.
    Failed(anyhow::Error),
}

impl From<anyhow::Error> for Denied {
    fn from(error: anyhow::Error) -> Self {
        Self::Failed(error)
    }
}

impl From<remuda_store::Error> for Denied {
    fn from(error: remuda_store::Error) -> Self {
        Self::Failed(error.into())
    }
}

impl Denied {
    /// An invalid request.
    pub fn malformed(cause: impl std::fmt::Display) -> Self {
        Self::Malformed(cause.to_string())
    }
}

/// Whether a reader has opened the lane as a document.
///
/// # Errors
/// When the store fails.
pub fn is_document(env: &Env, lane: Bytes32) -> anyhow::Result<bool> {
    Ok(LaneState::read(&*env.store, lane)?.is_document)
}

/// Parses 64 hexadecimal digits.
///
/// # Errors
/// For any other text.
pub fn parse_lane(text: &str) -> Result<Bytes32, Denied> {
    let mut lane = Bytes32::ZERO;
    hex::decode_to_slice(text, &mut lane.0).map_err(|_| Denied::malformed("a lane is 64 hexadecimal digits"))?;
    Ok(lane)
}

/// Parses 32 hexadecimal digits. No digits mean no place.
///
/// # Errors
/// For any other text.
pub fn parse_place(text: &[u8]) -> Result<Option<Place>, Denied> {
    let parse = || Place::from_bytes(&hex::decode(text).ok()?).ok();
    let wrong = || Denied::malformed("a place is empty or 32 hexadecimal digits");
    (!text.is_empty()).then(|| parse().ok_or_else(wrong)).transpose()
}

/// Checks a grant's lane scope.
///
/// # Errors
/// When the lane is outside it.
pub fn require_lane(grant: &remuda_wire::grant::StreamGrant, lane: &Bytes32) -> Result<(), Denied> {
    let outside = || Denied::Forbidden(format!("the grant does not cover lane {lane}"));
    grant.lane_scope.allows(lane).then_some(()).ok_or_else(outside)
}

/// Places are hexadecimal, so they compare as text. An absent one is empty.
pub(crate) fn text(place: Option<Place>) -> String {
    place.map(|place| hex::encode(place.to_bytes())).unwrap_or_default()
}
