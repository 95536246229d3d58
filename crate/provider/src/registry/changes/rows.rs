//! The rows that a stream's node writes to the root.

use remuda_broker::documents::Place;
use remuda_broker::exchange::{LaneHead, LastRecord};
use remuda_broker::table::Table;
use remuda_wire::{object, Address, Bytes32};

/// A stream, and then either [`STREAM`] and zero, or [`LANE`] and a lane.
pub(super) type Subject = (Bytes32, u8, Bytes32);
pub(super) const STREAM: u8 = 0;
pub(super) const LANE: u8 = 1;
pub(super) const LAST_ID: Bytes32 = Bytes32([0xff; 32]);

/// By stream.
pub(super) const STREAMS: Table<Bytes32, Published> = Table::new("published-streams");
/// By stream: its authorization generation, once that is past [`FIRST_GENERATION`].
pub(super) const GENERATIONS: Table<Bytes32, u64> = Table::new("published-generations");
pub(super) const FIRST_GENERATION: u64 = 1;
/// By stream and lane.
pub(super) const HEADS: Table<(Bytes32, Bytes32), Head> = Table::new("published-heads");
/// By stream and lane: the record of its last erasure order. It is a change, but no head.
pub(super) const ORDERS: Table<(Bytes32, Bytes32), LastRecord> = Table::new("published-orders");
/// (owner, subject, version) -> true. A reader deletes the rows that it has logged, so each change needs a key of its own.
pub(super) const PENDING: Table<(Bytes32, Subject, u64), bool> = Table::new("pending-changes");

object! {
    pub struct Published {
        owner: Bytes32,
        /// The heads include every record through this place.
        through: Option<Place>,
        is_deleted: bool,
    }
}

object! {
    pub struct Head {
        head: LaneHead,
        /// Counts the lane's changes.
        version: u64,
    }
}

pub(super) const fn whole(stream: Bytes32) -> Subject {
    (stream, STREAM, Bytes32::ZERO)
}

/// An address as a key.
pub(super) fn owner_key(address: &Address) -> Bytes32 {
    let mut key = Bytes32::ZERO;
    key.0[..address.0.len()].copy_from_slice(&address.0);
    key
}
