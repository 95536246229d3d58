//! The state of a feed, and of a subscription's place in one. `engine/feed.rs` and `engine/relay.rs` have the rules.

use alloc::vec::Vec;

use remuda_position::{PositionKey, StreamPoint};
use remuda_verify::fast::Share;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::Bytes32;

/// An internal subscription that gets the live records for many others, which are its members.
#[derive(Debug)]
pub(crate) struct Feed {
    /// The key of its own subscription.
    pub key: PositionKey,
    /// Whether it is of a fast stream.
    pub is_fast: bool,
    /// The lanes of all members so far, ascending.
    pub lanes: Vec<Bytes32>,
    /// The latest head that a member has heard of. On a standard stream, its members have every record before it.
    pub head: StreamPoint,
    /// The last batch that it has verified.
    pub receipt: Option<CheckpointReceipt>,
    /// When the positions of its quiet members are stored next.
    pub store_at_ms: Option<u64>,
}

impl Feed {
    /// Returns whether one of the lanes was new.
    pub fn add_lanes(&mut self, lanes: &[Bytes32]) -> bool {
        let count = self.lanes.len();
        for lane in lanes {
            if let Err(place) = self.lanes.binary_search(lane) {
                self.lanes.insert(place, *lane);
            }
        }
        self.lanes.len() > count
    }
}

/// Where a subscription gets its live batches.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Source {
    /// From the provider.
    #[default]
    Own,
    /// It has reached the head, and waits to join a feed.
    Joining,
    /// From the feed of this key.
    Feed(PositionKey, Share),
    /// From the feed of this key, on a standard stream. It has got the records before the point.
    Relay(PositionKey, StreamPoint),
}

impl Source {
    /// The key of its feed.
    pub const fn feed(&self) -> Option<PositionKey> {
        match self {
            Self::Feed(key, _) | Self::Relay(key, _) => Some(*key),
            Self::Own | Self::Joining => None,
        }
    }

    pub const fn is_own(&self) -> bool {
        matches!(self, Self::Own)
    }
}
