//! The provider's last word on each lane, as a device stores it. It has no content.

use remuda_wire::codec::{List, Text, VersionOne};
use remuda_wire::range::StreamPoint;
use remuda_wire::{object, Bytes32, Canonical};

use super::latest_first;
use crate::authors::place_before;

/// The device keeps the states of this many lanes that the inbox does not list, for other inboxes.
pub const MAX_UNLISTED: usize = 1_024;

/// The provider's name for the moment of an answer.
pub type Cursor = Text<128>;

object! {
    /// The provider's word on a lane. Each point follows a place of the answer.
    #[derive(Copy)]
    pub struct LaneState {
        lane: Bytes32,
        unread: u64,
        mark: StreamPoint,
        end: StreamPoint,
        companion_end: StreamPoint,
    }
}

object! {
    #[derive(Copy)]
    pub struct Known {
        state: LaneState,
        /// False if the state may be older than the cursor.
        is_current: bool,
    }
}

object! {
    pub struct Stored {
        version: VersionOne,
        cursor: Option<Cursor>,
        lanes: List<Known, { 1 << 20 }>,
    }
}

/// The cursor and the states are stored as one value, so two inboxes cannot join one's cursor with the other's states.
#[derive(Debug, Default)]
pub struct States {
    pub cursor: Option<Cursor>,
    /// Ascending by the lane's id.
    lanes: Vec<Known>,
}

impl States {
    /// The provider has every state, so a damaged value only costs a question.
    pub fn read(stored: &[u8]) -> Self {
        let Ok(Stored { cursor, lanes, .. }) = Stored::from_bytes(stored) else { return Self::default() };
        Self { cursor, lanes: lanes.into_vec() }
    }

    /// Of the lanes that are not listed, it keeps those with the latest activity.
    pub fn write(&mut self, listed: &[Bytes32]) -> Vec<u8> {
        if self.lanes.len() > listed.len() + MAX_UNLISTED {
            self.forget_oldest(listed);
        }
        let stored = |lanes| Stored { version: VersionOne, cursor: self.cursor.clone(), lanes }.to_bytes();
        List::new(self.lanes.clone()).map(stored).unwrap_or_default()
    }

    fn forget_oldest(&mut self, listed: &[Bytes32]) {
        let mut unlisted = self.lanes.clone();
        unlisted.retain(|known| !listed.contains(&known.state.lane));
        let ends: Vec<_> = unlisted.iter().map(|known| place_before(known.state.end)).collect();
        for index in latest_first(ends.len(), &|index| &ends[index]).into_iter().skip(MAX_UNLISTED) {
            self.lanes.retain(|known| known.state.lane != unlisted[index].state.lane);
        }
    }

    pub fn get(&self, lane: &Bytes32) -> Option<&LaneState> {
        self.find(lane).ok().map(|index| &self.lanes[index].state)
    }

    /// False if the provider must be asked about the lane.
    pub fn is_current(&self, lane: &Bytes32) -> bool {
        self.find(lane).is_ok_and(|index| self.lanes[index].is_current)
    }

    pub fn put(&mut self, state: LaneState, is_current: bool) {
        match self.find(&state.lane) {
            Ok(index) => self.lanes[index] = Known { state, is_current },
            Err(index) => self.lanes.insert(index, Known { state, is_current }),
        }
    }

    pub fn outdate(&mut self, lane: &Bytes32) {
        if let Ok(index) = self.find(lane) {
            self.lanes[index].is_current = false;
        }
    }

    pub fn outdate_all(&mut self) {
        for known in &mut self.lanes {
            known.is_current = false;
        }
    }

    pub fn retain(&mut self, is_kept: &dyn Fn(&Bytes32) -> bool) {
        self.lanes.retain(|known| is_kept(&known.state.lane));
    }

    /// Takes the lanes that only another inbox has stored. They belong to another cursor.
    pub fn adopt(&mut self, stored: Self) {
        for Known { state, .. } in stored.lanes {
            if self.find(&state.lane).is_err() {
                self.put(state, false);
            }
        }
    }

    fn find(&self, lane: &Bytes32) -> Result<usize, usize> {
        self.lanes.binary_search_by(|known| known.state.lane.cmp(lane))
    }
}
