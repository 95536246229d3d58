//! The provider's last word on each lane, as a device stores it. It has no content, and does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use remuda_wire::range::StreamPoint;
use serde::{Deserialize, Serialize};

use crate::messages::poll::{LaneState, News};

/// The cursor and the states are stored as one value, so two inboxes cannot join one's cursor with the other's states.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct States {
    pub cursor: Option<String>,
    /// By the lane's id.
    lanes: BTreeMap<String, LaneState>,
    /// The lanes whose states may be older than the cursor.
    outdated: BTreeSet<String>,
}

impl States {
    pub fn get(&self, lane: &str) -> Option<&LaneState> {
        self.lanes.get(lane)
    }

    /// False if the provider must be asked about the lane.
    pub fn is_current(&self, lane: &str) -> bool {
        self.lanes.contains_key(lane) && !self.outdated.contains(lane)
    }

    /// The provider gives no news of a lane outside the grant.
    pub fn retain(&mut self, is_granted: impl Fn(&str) -> bool) {
        self.lanes.retain(|lane, _| is_granted(lane));
        self.outdated.retain(|lane| is_granted(lane));
    }

    /// Returns whether more than the cursor may have changed.
    pub fn take(&mut self, News { cursor, is_reset, rows, begun }: News) -> bool {
        let has_news = is_reset || !rows.is_empty() || !begun.is_empty();
        if is_reset {
            self.outdated = self.lanes.keys().cloned().collect();
        }
        self.outdated.extend(begun.into_iter().filter(|lane| self.lanes.contains_key(lane)));
        for state in rows {
            self.outdated.remove(&state.lane);
            self.lanes.insert(state.lane.clone(), state);
        }
        self.cursor = Some(cursor);
        has_news
    }

    /// Keeps the lanes that only another inbox has stored, for its next offline start.
    pub fn adopt(&mut self, stored: Self) {
        for (lane, state) in stored.lanes {
            if !self.lanes.contains_key(&lane) {
                self.outdated.insert(lane.clone());
                self.lanes.insert(lane, state);
            }
        }
    }
}

/// The count for a lane whose preview is that of `state`. `last` is the place of its last message.
///
/// The provider's count is outdated until it has the device's mark, and includes records that are no messages.
pub fn unread(state: &LaneState, own_mark: StreamPoint, last: Option<StreamPoint>) -> u64 {
    let is_read = last.is_none_or(|last| own_mark.max(state.mark) > last);
    if is_read {
        0
    } else {
        state.unread
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn news(lanes: &[&str]) -> News {
        let rows = lanes.iter().map(|lane| LaneState { lane: (*lane).into(), ..LaneState::default() });
        News { rows: rows.collect(), ..News::default() }
    }

    fn current(states: &States) -> String {
        ["a", "b", "c"].into_iter().filter(|lane| states.is_current(lane)).collect()
    }

    #[test]
    fn a_lane_needs_a_question_after_its_first_record_a_reset_or_a_lost_right() {
        let mut states = States::default();
        assert!(states.take(news(&["a", "b", "c"])) && !states.take(news(&[])));
        states.take(News { begun: vec!["a".into(), "b".into()], ..news(&["b"]) });
        assert_eq!(current(&states), "bc");
        states.take(News { is_reset: true, ..news(&["a", "c"]) });
        assert_eq!(current(&states), "ac");
        states.retain(|lane| lane != "c");
        assert_eq!(current(&states), "a");
        assert!(states.get("b").is_some() && states.get("c").is_none());
    }

    #[test]
    fn the_lanes_of_another_inbox_stay_stored_but_are_not_current() {
        let (mut own, mut other) = (States::default(), States::default());
        own.take(news(&["a"]));
        other.take(news(&["a", "b"]));
        own.adopt(other);
        let stored: States = serde_json::from_str(&serde_json::to_string(&own).unwrap()).unwrap();
        assert_eq!((current(&stored), stored.get("b").is_some()), ("a".into(), true));
    }

    #[test]
    fn a_lane_is_read_once_either_mark_has_passed_its_last_message() {
        let point = |next_sequence| StreamPoint { broker_epoch: 1, next_sequence };
        let state = |mark| LaneState { unread: 3, mark: point(mark), ..LaneState::default() };
        assert_eq!(unread(&state(2), point(5), Some(point(5))), 3);
        assert_eq!(unread(&state(2), point(6), Some(point(5))), 0);
        assert_eq!(unread(&state(6), point(0), Some(point(5))), 0);
        assert_eq!(unread(&state(2), point(0), None), 0);
    }
}
