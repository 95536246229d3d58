//! Facts about groups, in memory, that let a woken subscription see that it has nothing to read.
//!
//! They are noted inside transactions, so they may run ahead of the store. A missing fact only costs a read.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use remuda_wire::scope::LaneScope;

use super::{GroupId, Groups};
use crate::log::Recent;

#[derive(Debug, Default)]
struct Known {
    /// The store's count of failed commits. Another failure invalidates `due` and `drained`.
    failed_commits: u64,
    /// Nothing of a group falls due before this time, in milliseconds since 1970.
    due: HashMap<GroupId, u64>,
    /// A group has nothing to lease among the records below this sequence.
    drained: HashMap<GroupId, u64>,
    /// A group that has changed since the stream was opened has at most this many updates.
    updates: HashMap<GroupId, u64>,
}

#[derive(Debug, Default)]
pub(super) struct Hints(Mutex<Known>);

impl Groups {
    fn known(&self) -> MutexGuard<'_, Known> {
        let mut known = self.hints.0.lock().unwrap_or_else(PoisonError::into_inner);
        let failed_commits = self.log.env.store.failed_commits();
        if std::mem::replace(&mut known.failed_commits, failed_commits) != failed_commits {
            (known.due, known.drained) = Default::default();
        }
        known
    }

    /// When the next lease, deadline or delay of any group runs out.
    pub fn next_due_ms(&self) -> Option<u64> {
        self.known().due.values().min().copied().filter(|due| *due != u64::MAX)
    }

    /// True too for a group that has not been swept since the stream was opened.
    pub(super) fn may_be_due(&self, group: &GroupId, now_ms: u64) -> bool {
        self.known().due.get(group).is_none_or(|due| *due <= now_ms)
    }

    /// Nothing of the group falls due before this.
    pub(super) fn set_due(&self, group: &GroupId, due: u64) {
        let mut known = self.known();
        known.due.insert(*group, due);
        known.drained.remove(group);
    }

    /// A cycle has changed, and may fall due then.
    pub(super) fn note_due(&self, group: &GroupId, due: u64) {
        let mut known = self.known();
        known.due.entry(*group).and_modify(|known| *known = due.min(*known));
        known.drained.remove(group);
    }

    pub(super) fn note_updates(&self, group: &GroupId, updates: u64) {
        let mut known = self.known();
        known.updates.insert(*group, updates);
        known.drained.remove(group);
    }

    /// False if the group has no update at `index`. The caller must have been sent those from before it subscribed.
    pub(crate) fn may_have_new_update(&self, group: &GroupId, index: u64) -> bool {
        self.known().updates.get(group).is_some_and(|updates| index < *updates)
    }

    pub(super) fn note_drained(&self, group: &GroupId, next_sequence: u64) {
        self.known().drained.insert(*group, next_sequence);
    }

    /// Whether the group still has nothing to lease, unless something falls due.
    pub(super) fn is_drained(&self, group: &GroupId) -> bool {
        let mut known = self.known();
        let Some(sequence) = known.drained.get_mut(group) else { return false };
        let Recent::NoneBefore(end) = self.log.tail.next_in(&LaneScope::Exact(group.lane_id), *sequence) else {
            return false;
        };
        *sequence = end;
        true
    }
}
