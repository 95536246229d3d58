//! Each lane has a companion lane for the edits and reactions of its messages (`spec/CONVERSATIONS.md`).
//!
//! A companion's id starts like its lane's. Rights that compare the start of an id therefore cover both.

use crate::bytes::Bytes32;

/// The number of bytes that both ids share.
const SHARED_BYTES: usize = 24;
/// The rest of a companion's id.
const TAG: [u8; 8] = *b"remuda/c";

/// The companion of a lane. That of a companion is the companion itself.
pub fn companion_of(lane: &Bytes32) -> Bytes32 {
    with_end(lane, TAG)
}

/// Whether this is the id of a companion.
pub fn is_companion(lane: &Bytes32) -> bool {
    lane.0.ends_with(&TAG)
}

/// Whether `wanted` is `lane` or its companion.
pub fn belongs_to(wanted: &Bytes32, lane: &Bytes32) -> bool {
    wanted == lane || *wanted == companion_of(lane)
}

/// The lowest and the highest id that the lane of a companion can have.
pub fn lane_bounds(companion: &Bytes32) -> (Bytes32, Bytes32) {
    (with_end(companion, [0; 8]), with_end(companion, [0xff; 8]))
}

fn with_end(lane: &Bytes32, end: [u8; 8]) -> Bytes32 {
    let mut id = *lane;
    for (byte, new) in id.0.iter_mut().skip(SHARED_BYTES).zip(end) {
        *byte = new;
    }
    id
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::scope::{LaneScope, LaneSet};

    const LANE: Bytes32 = Bytes32([1; 32]);
    const OTHER: Bytes32 = Bytes32([2; 32]);
    const THIRD: Bytes32 = Bytes32([3; 32]);

    #[test]
    fn a_grant_allows_the_companions_of_its_own_lanes_only() {
        let set = LaneScope::Set(LaneSet::new(vec![LANE, THIRD]).unwrap().unwrap());
        for scope in [LaneScope::Exact(LANE), set] {
            assert!(scope.allows(&LANE) && scope.allows(&companion_of(&LANE)));
            assert!(!scope.allows(&OTHER) && !scope.allows(&companion_of(&OTHER)));
            assert!(!scope.contains(&companion_of(&LANE)));
        }
    }

    #[test]
    fn a_grant_for_a_companion_does_not_allow_its_lane() {
        assert!(!LaneScope::Exact(companion_of(&LANE)).allows(&LANE));
    }
}
