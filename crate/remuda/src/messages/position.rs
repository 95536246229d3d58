//! The text of a position (`spec/CHANGES.md`).

use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

const DIGITS: usize = 52;
/// The prefix of a copy whose original is unknown.
pub const UNKNOWN_PREFIX: &str = "000000000000";

pub fn join(prefix: &str, place: StreamPoint, message_id: &Bytes32) -> String {
    let StreamPoint { broker_epoch, next_sequence } = place;
    format!("{prefix}{broker_epoch:016x}{next_sequence:016x}{}", hex::encode(&message_id.0[..4]))
}

/// The position of a message's own record.
pub fn of_record(position: &str) -> &str {
    &position[..DIGITS]
}

pub fn ranked_prefix(rank: u64) -> String {
    format!("{rank:012x}")
}

/// `generation` is the number of streams that this one has replaced.
pub fn counted_prefix(generation: usize, stream_id: &Bytes32) -> String {
    format!("{generation:04x}{}", hex::encode(&stream_id.0[..4]))
}
