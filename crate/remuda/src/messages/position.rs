//! The text of a position (`spec/CHANGES.md`). Pass an application's text through [`check`] first.

#![allow(missing_docs, clippy::missing_errors_doc, reason = "only the crate and the package's worker use it")]

use remuda_verify::authors::point_after;
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Remedy};

use crate::Failure;

/// The digits that stand for the stream in which the record was first appended.
const PREFIX_END: usize = 12;
const PLACE_END: usize = 44;
const DIGITS: usize = 52;
/// A prefix from this one on is a rank. A smaller one starts with a generation.
const MIN_RANK: &str = "010000000000";
const GENERATION_END: usize = 4;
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

/// The position through which the reader of a message has read its lane.
pub fn of_mark(position: &str) -> &str {
    &position[position.len() - DIGITS..]
}

pub fn check(text: &str) -> Result<&str, Failure> {
    let is_hex = text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let is_position = is_hex && [DIGITS, 2 * DIGITS].contains(&text.len());
    is_position.then_some(text).ok_or_else(|| Failure::argument("Pass the `position` of an entry or a receipt."))
}

pub fn prefix(position: &str) -> &str {
    &position[..PREFIX_END]
}

/// The point after its record, in the stream of its prefix.
pub fn end(position: &str) -> Option<StreamPoint> {
    point_after(&position[PREFIX_END..PLACE_END])
}

/// Such a position has no order.
pub fn lacks_origin(position: &str) -> bool {
    prefix(position) == UNKNOWN_PREFIX
}

/// A position without its id. It stands for the record that follows a point.
pub fn without_id(position: &str) -> &str {
    &position[..PLACE_END]
}

/// Whether the record at `position` is known to be the one at `mark`, or an earlier one.
pub fn is_through(position: &str, mark: &str) -> bool {
    // A copy whose original is unknown can be recognised only by its id.
    if lacks_origin(position) || lacks_origin(mark) {
        return position[PLACE_END..] == mark[PLACE_END..];
    }
    if prefix(position) != prefix(mark) {
        return order(position) < order(mark);
    }
    position[..PLACE_END] < mark[..PLACE_END] || position == mark
}

/// The rank of a position's stream, or else its generation. Two streams of one generation have no order.
pub fn order(position: &str) -> &str {
    &position[..if prefix(position) >= MIN_RANK { PREFIX_END } else { GENERATION_END }]
}

pub fn no_message() -> Failure {
    let meaning = "The lane has no record at this position. \
                   The position is of another lane or tenant, or its record has expired or was lost in a restore.";
    Failure::new("client/no-message", Remedy::Surface, meaning)
}

pub fn ranked_prefix(rank: u64) -> String {
    format!("{rank:012x}")
}

/// `generation` is the number of streams that this one has replaced.
pub fn counted_prefix(generation: usize, stream_id: &Bytes32) -> String {
    format!("{generation:04x}{}", hex::encode(&stream_id.0[..4]))
}
