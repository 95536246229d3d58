//! The place through which each member has read each lane. A mark only moves forwards.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::{Bytes32, Canonical};

use super::records::Part;
use crate::documents::Denied;
use crate::lane_index::Place;
use crate::quota::Member;
use crate::table::Table;

const MARKS: Table<(Bytes32, Member), Place> = Table::new("read-marks");
/// How often each member has moved a mark by a request.
const VERSIONS: Table<Member, u64> = Table::new("read-mark-versions");
/// The member's version at the last such move in each lane. The member's other devices find the news by it.
const MOVES: Table<(Member, Bytes32), u64> = Table::new("read-mark-moves");

pub(super) fn get(source: &dyn Read, lane: Bytes32, member: Member) -> Result<Option<Place>> {
    MARKS.get(source, (lane, member))
}

pub(super) fn of_lane(source: &dyn Read, lane: Bytes32) -> Result<Vec<(Member, Place)>> {
    let rows = MARKS.range(source, (lane, Member::FIRST)..=(lane, Member::LAST));
    rows.map(|row| row.map(|((_, member), place)| (member, place))).collect()
}

pub(super) fn version(source: &dyn Read, member: Member) -> Result<u64> {
    Ok(VERSIONS.get(source, member)?.unwrap_or(0))
}

/// The lanes in which the member has moved a mark after this version.
pub(super) fn moved_after(source: &dyn Read, member: Member, version: u64) -> Result<Vec<Bytes32>> {
    let mut lanes = Vec::new();
    for row in MOVES.range(source, (member, Bytes32::ZERO)..=(member, Bytes32([0xff; 32]))) {
        let ((_, lane), moved) = row?;
        lanes.extend((moved > version).then_some(lane));
    }
    Ok(lanes)
}

/// Returns whether the mark has moved.
pub(super) fn advance(transaction: &Transaction<'_>, lane: Bytes32, member: Member, place: Place) -> Result<bool> {
    let has_moved = member != Member::NOBODY && get(transaction, lane, member)? < Some(place);
    if has_moved {
        MARKS.put(transaction, (lane, member), &place);
    }
    Ok(has_moved)
}

/// Moves a mark at the member's request.
pub(super) fn set(transaction: &Transaction<'_>, lane: Bytes32, member: Member, place: Place) -> Result<()> {
    if advance(transaction, lane, member, place)? {
        let next = version(transaction, member)? + 1;
        VERSIONS.put(transaction, member, &next);
        MOVES.put(transaction, (member, lane), &next);
    }
    Ok(())
}

/// The marks that sending a part gives. `before` is the end of the lane's part before it.
///
/// Two members who write into one batch have not seen each other's message, so both have read only the part before.
pub(super) fn of_senders(part: &Part, before: Option<Place>) -> impl Iterator<Item = (Member, Place)> + '_ {
    let place = if part.senders.len() == 1 { Some(part.end) } else { before };
    part.senders.iter().filter_map(move |member| Some((*member, place?)))
}

/// Parses the 24 hexadecimal digits of a member's tag.
///
/// # Errors
/// For any other text.
pub fn parse_member(text: &str) -> Result<Member, Denied> {
    let parse = || Member::from_bytes(&hex::decode(text).ok()?).ok();
    parse().ok_or_else(|| Denied::malformed("a member is 24 hexadecimal digits"))
}
