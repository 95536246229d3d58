//! The rules of an inbox, for the crate and the npm package. Its host polls, stores, and reads each preview.
//!
//! ```text
//! stored states ─▶ add ─▶ the host reads the stored preview ─▶ show ─▶ rows
//! question ─▶ the host polls ─▶ take ─▶ due ─▶ the host downloads and verifies the preview ─▶ show ─▶ rows
//! ```
//!
//! The provider's answers are not signed (`spec/CONVERSATIONS.md`). They give counts, and otherwise only cause reads.

#![allow(missing_docs, reason = "only the crate and the package use it")]

mod states;
#[cfg(test)]
mod tests;

use remuda_wire::range::StreamPoint;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use self::states::States;
pub use self::states::{Cursor, LaneState};
use crate::lists::Ends;

/// The most lanes, and the most marks, of one question.
pub const MAX_LANES: usize = 1_024;

#[derive(Clone, Debug, Default)]
pub struct Question {
    pub lanes: Vec<Bytes32>,
    /// Each with the point through which the user has read it.
    pub marks: Vec<(Bytes32, StreamPoint)>,
    pub since: Option<Cursor>,
}

#[derive(Debug, Default)]
pub struct News {
    pub cursor: Option<Cursor>,
    pub is_reset: bool,
    pub rows: Vec<LaneState>,
    pub begun: Vec<Bytes32>,
}

impl News {
    /// Whether it has nothing but a cursor. The host need not store that.
    pub fn is_empty(&self) -> bool {
        !self.is_reset && self.rows.is_empty() && self.begun.is_empty()
    }
}

/// The last message of a lane.
#[derive(Debug)]
pub struct Last {
    pub position: String,
    /// The point after its record.
    pub end: StreamPoint,
}

struct Lane {
    name: String,
    id: Bytes32,
    /// The point through which the user has marked it on this device.
    mark: StreamPoint,
    /// The last mark that the provider has answered. It stores no mark beyond the lane's end.
    sent_mark: StreamPoint,
    last: Option<Last>,
    /// Whether the host has read a preview, even an incomplete one.
    has_preview: bool,
    /// The ends for which `last` is current.
    shown: Option<Ends>,
    /// Whether the present grant lacks it, or the provider has refused it.
    is_denied: bool,
    /// Whether it has caused a renewal of the grant.
    has_wanted_grant: bool,
}

pub struct Inbox {
    /// In the application's order.
    lanes: Vec<Lane>,
    states: States,
    scope: LaneScope,
    /// The question that waits for its answer.
    asked: Question,
    is_answered: bool,
}

impl Inbox {
    /// `stored` is empty, or a result of [`Self::bytes_to_store`]. Set `may_have_expired` if the stream has expired records.
    pub fn new(stored: &[u8], scope: LaneScope, may_have_expired: bool) -> Self {
        let mut states = States::read(stored);
        states.retain(&|lane| scope.contains(lane));
        // No cursor tells of expired messages.
        if may_have_expired {
            states.outdate_all();
        }
        Self { lanes: Vec::new(), states, scope, asked: Question::default(), is_answered: false }
    }

    /// The host adds a name only once.
    pub fn add(&mut self, name: String, id: Bytes32) {
        self.lanes.push(Lane {
            name,
            id,
            mark: StreamPoint::START,
            sent_mark: StreamPoint::START,
            last: None,
            has_preview: false,
            shown: None,
            is_denied: !self.scope.contains(&id),
            has_wanted_grant: false,
        });
    }

    pub fn remove(&mut self, name: &str) {
        self.lanes.retain(|lane| lane.name != name);
    }

    /// Takes the lanes of a new grant. The provider gives no news of the others, so their states are dropped.
    pub fn set_scope(&mut self, scope: LaneScope) {
        self.states.retain(&|lane| scope.contains(lane));
        for lane in &mut self.lanes {
            lane.is_denied = !scope.contains(&lane.id);
        }
        self.scope = scope;
    }

    /// Leaves a lane out until the next grant, because the provider has refused to read it.
    pub fn deny(&mut self, name: &str) {
        if let Some(lane) = self.lane_mut(name) {
            lane.is_denied = true;
        }
    }

    /// True once for each denied lane. The user may have got it since the grant was issued.
    pub fn wants_grant(&mut self) -> bool {
        let mut is_wanted = false;
        for lane in self.lanes.iter_mut().filter(|lane| lane.is_denied) {
            is_wanted |= !std::mem::replace(&mut lane.has_wanted_grant, true);
        }
        is_wanted
    }

    /// Whether a mark at this point would move the device's mark forwards.
    pub fn is_unmarked(&self, name: &str, point: StreamPoint) -> bool {
        self.lane(name).is_some_and(|lane| point > lane.mark)
    }

    /// Takes a mark that the device has stored. A mark only moves forwards.
    pub fn mark(&mut self, name: &str, point: StreamPoint) {
        if let Some(lane) = self.lane_mut(name) {
            lane.mark = lane.mark.max(point);
        }
    }

    /// Whether the provider has not answered every mark.
    pub fn has_unsent_marks(&self) -> bool {
        self.lanes.iter().any(|lane| !lane.is_denied && self.has_unsent_mark(lane))
    }

    /// The next question. Pass its answer to [`Self::take`].
    pub fn question(&mut self) -> &Question {
        let mut question = Question { since: self.states.cursor.clone(), ..Question::default() };
        for lane in self.lanes.iter().filter(|lane| !lane.is_denied) {
            if !self.states.is_current(&lane.id) && question.lanes.len() < MAX_LANES {
                question.lanes.push(lane.id);
            }
            if self.has_unsent_mark(lane) && question.marks.len() < MAX_LANES {
                question.marks.push((lane.id, lane.mark));
            }
        }
        self.asked = question;
        &self.asked
    }

    /// Takes the answer to the last question. Returns whether the rows may have changed.
    pub fn take(&mut self, news: &News) -> bool {
        let asked = std::mem::take(&mut self.asked);
        let is_first = !std::mem::replace(&mut self.is_answered, true);
        self.take_states(news);
        for lane in &mut self.lanes {
            let sent_mark = asked.marks.iter().find(|(id, _)| *id == lane.id).map(|(_, point)| *point);
            let is_named = sent_mark.is_some() || asked.lanes.contains(&lane.id);
            if is_named && !news.rows.iter().any(|state| state.lane == lane.id) {
                lane.is_denied = true;
            } else if news.is_reset || sent_mark.is_some() {
                // A restored provider may have lost the mark.
                lane.sent_mark = sent_mark.unwrap_or_default();
            }
        }
        is_first || !news.is_empty() || !asked.lanes.is_empty() || !asked.marks.is_empty()
    }

    fn take_states(&mut self, news: &News) {
        if news.is_reset {
            self.states.outdate_all();
        }
        for lane in &news.begun {
            self.states.outdate(lane);
        }
        // The answer may be one under the grant before.
        for state in news.rows.iter().filter(|state| self.scope.contains(&state.lane)) {
            self.states.put(*state, true);
        }
        self.states.cursor.clone_from(&news.cursor);
    }

    /// The value that replaces `stored`.
    pub fn bytes_to_store(&mut self, stored: &[u8]) -> Vec<u8> {
        self.states.adopt(States::read(stored));
        self.states.retain(&|lane| self.scope.contains(lane));
        let listed: Vec<_> = self.lanes.iter().map(|lane| lane.id).collect();
        self.states.write(&listed)
    }

    /// The lanes whose previews are outdated.
    pub fn due(&self) -> impl Iterator<Item = &str> {
        self.lanes.iter().filter(|lane| self.lacking(lane).is_some()).map(|lane| &*lane.name)
    }

    /// The ends through which the host must read a lane's preview. `None` if it has done so.
    pub fn wanted(&self, name: &str) -> Option<Ends> {
        self.lacking(self.lane(name)?)
    }

    /// Takes a preview. `ends` is `None` if the device lacks records, keys or certificates that it needs.
    pub fn show(&mut self, name: &str, last: Option<Last>, ends: Option<Ends>) {
        if let Some(lane) = self.lane_mut(name) {
            (lane.last, lane.shown, lane.has_preview) = (last, ends, true);
        }
    }

    /// The host must read the lane's preview again.
    pub fn outdate(&mut self, name: &str) {
        if let Some(lane) = self.lane_mut(name) {
            lane.shown = None;
        }
    }

    /// The name and the unread count of each known lane that the user may read, the latest activity first.
    pub fn rows(&self) -> impl Iterator<Item = (&str, u64)> {
        let position = |index: usize| self.lanes[index].last.as_ref().map_or("", |last| &last.position);
        let order = latest_first(self.lanes.len(), &position);
        order.into_iter().filter_map(|index| Some((&*self.lanes[index].name, self.unread(&self.lanes[index])?)))
    }

    /// Whether every row is as the provider last described it.
    pub fn is_caught_up(&self) -> bool {
        let is_current = |lane: &Lane| self.states.is_current(&lane.id) && self.lacking(lane).is_none();
        self.is_answered && self.lanes.iter().all(|lane| lane.is_denied || is_current(lane))
    }

    /// `None` if the lane has no row.
    fn unread(&self, lane: &Lane) -> Option<u64> {
        let state = self.states.get(&lane.id).filter(|_| lane.has_preview && !lane.is_denied)?;
        // The provider's count lacks a mark that is on its way, and includes records that are no messages.
        let has_passed = lane.last.as_ref().is_none_or(|last| lane.mark.max(state.mark) >= last.end);
        let is_read = has_passed && self.lacking(lane).is_none();
        Some(if is_read { 0 } else { state.unread })
    }

    fn has_unsent_mark(&self, lane: &Lane) -> bool {
        let known_mark = self.states.get(&lane.id).map_or(StreamPoint::START, |state| state.mark);
        lane.mark > known_mark.max(lane.sent_mark)
    }

    fn lacking(&self, lane: &Lane) -> Option<Ends> {
        let state = self.states.get(&lane.id).filter(|_| !lane.is_denied)?;
        Some(Ends { lane: state.end, companion: state.companion_end }).filter(|ends| lane.shown != Some(*ends))
    }

    fn lane(&self, name: &str) -> Option<&Lane> {
        self.lanes.iter().find(|lane| lane.name == name)
    }

    fn lane_mut(&mut self, name: &str) -> Option<&mut Lane> {
        self.lanes.iter_mut().find(|lane| lane.name == name)
    }
}

/// The indexes below `count`, descending by their keys. Those with equal keys stay ascending.
/// The standard library's sort would add kilobytes to the download.
fn latest_first<'a>(count: usize, key: &dyn Fn(usize) -> &'a str) -> Vec<usize> {
    let mut order = Vec::new();
    for index in 0..count {
        let at = order.partition_point(|earlier| key(*earlier) >= key(index));
        order.insert(at, index);
    }
    order
}
