//! A stream that the current one has replaced, and the successors of its lanes.

use remuda_client::Keyring;
use remuda_verify::redirection::Predecessor;
use remuda_wire::companion::{belongs_to, companion_of, is_companion};
use remuda_wire::preimage::lane_id;
use remuda_wire::Bytes32;

/// A replaced stream, as this device last knew it.
pub struct Former {
    /// The replaced stream.
    pub stream_id: Bytes32,
    pub(super) keyring: Option<Keyring>,
    pub(super) has_authors: bool,
    /// The id in this stream, and the nonce, of each lane that has a name.
    named_lanes: Vec<(Bytes32, Bytes32)>,
    /// The lanes without a name whose companions this device has written to. A companion's id has only a part of theirs.
    pub changed_lanes: Vec<Bytes32>,
    predecessors: Vec<Predecessor>,
}

impl Former {
    /// `lane_nonces` are those of the named lanes. `predecessors` are those of the current stream.
    pub fn new(
        stream_id: Bytes32,
        keyring: Option<Keyring>,
        has_authors: bool,
        lane_nonces: &[Bytes32],
        predecessors: Vec<Predecessor>,
    ) -> Self {
        let named_lanes = lane_nonces.iter().map(|nonce| (lane_id(&stream_id, nonce), *nonce)).collect();
        Self { stream_id, keyring, has_authors, named_lanes, changed_lanes: Vec::new(), predecessors }
    }

    /// The default lane keeps its id, and a named lane its nonce. Any other lane needs a copy.
    pub(super) fn successor_lane(&self, lane: Bytes32, successor: &Bytes32) -> Option<Bytes32> {
        if belongs_to(&lane, &Bytes32::ZERO) {
            return Some(lane);
        }
        if is_companion(&lane) {
            let mut known = self.named_lanes.iter().map(|(id, _)| id).chain(&self.changed_lanes);
            let owner = known.find(|id| **id != lane && belongs_to(&lane, id))?;
            return self.successor_lane(*owner, successor).as_ref().map(companion_of);
        }
        let named = self.named_lanes.iter().find(|(id, _)| *id == lane).map(|(_, nonce)| *nonce);
        let nonce = named.or_else(|| copy_nonce(&self.predecessors, &self.stream_id, lane))?;
        Some(lane_id(successor, &nonce))
    }
}

/// The nonce of the latest copy of a lane of `stream_id`. A copy has the id of its original as its nonce.
///
/// `None` unless every move since that stream has copied lanes by id.
pub fn copy_nonce(predecessors: &[Predecessor], stream_id: &Bytes32, lane: Bytes32) -> Option<Bytes32> {
    let moves = predecessors.get(predecessors.iter().position(|it| it.stream_id == *stream_id)?..)?;
    let nonce = moves.iter().skip(1).fold(lane, |nonce, next| lane_id(&next.stream_id, &nonce));
    moves.iter().all(|it| it.is_copied_by_id).then_some(nonce)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Bytes32 = Bytes32([1; 32]);
    const SECOND: Bytes32 = Bytes32([2; 32]);
    const CURRENT: Bytes32 = Bytes32([3; 32]);
    const NAME: Bytes32 = Bytes32([4; 32]);
    const UNNAMED: Bytes32 = Bytes32([5; 32]);

    fn successor(lane: Bytes32, moves: &[(Bytes32, bool)]) -> Option<Bytes32> {
        let moves = moves.iter().map(|&(stream_id, is_copied_by_id)| Predecessor { stream_id, is_copied_by_id });
        Former::new(FIRST, None, false, &[NAME], moves.collect()).successor_lane(lane, &CURRENT)
    }

    #[test]
    fn the_default_lane_and_named_lanes_need_no_copy() {
        assert_eq!(successor(Bytes32::ZERO, &[]), Some(Bytes32::ZERO));
        assert_eq!(successor(lane_id(&FIRST, &NAME), &[(FIRST, true)]), Some(lane_id(&CURRENT, &NAME)));
    }

    #[test]
    fn a_companion_follows_its_named_lane() {
        let companion_in = |stream_id| companion_of(&lane_id(stream_id, &NAME));
        assert_eq!(successor(companion_in(&FIRST), &[(FIRST, true)]), Some(companion_in(&CURRENT)));
    }

    #[test]
    fn another_lane_follows_its_copy_through_every_move() {
        let twice = lane_id(&CURRENT, &lane_id(&SECOND, &UNNAMED));
        assert_eq!(successor(UNNAMED, &[(FIRST, true), (SECOND, true)]), Some(twice));
        assert_eq!(successor(UNNAMED, &[(SECOND, false), (FIRST, true)]), Some(lane_id(&CURRENT, &UNNAMED)));
        assert_eq!(successor(UNNAMED, &[(FIRST, true), (SECOND, false)]), None);
        assert_eq!(successor(UNNAMED, &[(SECOND, true)]), None);
    }
}
