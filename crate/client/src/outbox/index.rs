//! The entries of an outbox, indexed by state and lane, so that an event visits only the entries that it concerns.
//!
//! An entry changes only through an [`Edit`], which updates the index when it is dropped.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::{Deref, DerefMut};

use remuda_position::outbox::OutboxState;
use remuda_wire::Bytes32;

use super::entry::Entry;
use super::order::Placements;
use super::window;
use crate::number_set::NumberSet;

/// The sets of one lane's entries.
#[derive(Clone, Copy)]
pub(super) enum InLane {
    /// Not acknowledged, and not in flight.
    Waiting,
    /// Not acknowledged, and in flight.
    Flying,
    Provisional,
    /// Provisional since an earlier session.
    LeftBehind,
    /// Stored as provisional, and not reported as unconfirmed.
    Unreported,
    /// A checkpoint is expected to confirm it.
    Awaited,
    /// Awaited, and already sent.
    Begun,
}

/// The sets of all entries. The first four are by stored state.
#[derive(Clone, Copy)]
pub(super) enum Among {
    Queued,
    Sent,
    Provisional,
    Void,
    InFlight,
    /// Changed, and not being written.
    Unsaved,
    Writing,
    /// Queued, and not yet checked against the stream's rules.
    Unchecked,
    /// A record may be of it. A provider that breaks its promise may have stored a pipelined one that was queued again.
    Unproven,
}

const LANE_SETS: usize = 7;
const GLOBAL_SETS: usize = 9;

/// Which sets hold an entry: those of its lane, then the global ones.
pub(super) type Membership = [bool; LANE_SETS + GLOBAL_SETS];

fn membership(entry: &Entry, session: u64) -> Membership {
    use OutboxState::{Provisional, Queued, Sent, Void};
    let is_open = matches!(entry.state, Queued | Sent | Void(_));
    let (is_queued, is_provisional) = (matches!(entry.state, Queued), matches!(entry.state, Provisional(_)));
    let (is_saved, is_awaited) = (entry.is_saved(), !entry.is_unconfirmed && !entry.is_void());
    [
        is_open && !entry.is_in_flight,
        is_open && entry.is_in_flight,
        is_provisional,
        is_provisional && entry.session != session,
        is_provisional && is_saved && !entry.is_unconfirmed,
        is_awaited,
        is_awaited && !is_queued,
        matches!(entry.saved, Queued),
        matches!(entry.saved, Sent),
        matches!(entry.saved, Provisional(_)),
        matches!(entry.saved, Void(_)),
        entry.is_in_flight,
        !is_saved && entry.writing.is_none(),
        entry.writing.is_some(),
        is_queued && !entry.is_checked,
        is_provisional || matches!(entry.state, Sent) || is_queued && entry.follows,
    ]
}

/// A lane with entries.
#[derive(Debug)]
pub(super) struct Lane {
    pub id: Bytes32,
    sets: [NumberSet; LANE_SETS],
    entries: usize,
    /// The payload bytes of [`InLane::Flying`].
    pub flying_bytes: usize,
    /// By how many entries refusals have narrowed the window of ordered appends.
    pub narrowed: usize,
    pub placements: Placements,
}

impl Lane {
    fn new(id: Bytes32) -> Self {
        Self {
            id,
            sets: Default::default(),
            entries: 0,
            flying_bytes: 0,
            narrowed: 0,
            placements: Placements::default(),
        }
    }

    #[allow(clippy::as_conversions, reason = "a variant's position")]
    pub fn set(&self, set: InLane) -> &NumberSet {
        &self.sets[set as usize]
    }

    pub fn first(&self, set: InLane) -> Option<u64> {
        self.set(set).first().copied()
    }

    /// The oldest entry that is not acknowledged.
    pub fn oldest(&self) -> u64 {
        self.first(InLane::Waiting).unwrap_or(u64::MAX).min(self.first(InLane::Flying).unwrap_or(u64::MAX))
    }

    /// How many ordered appends may be in flight. At least one.
    pub const fn depth(&self) -> usize {
        window::MAX_ENTRIES - self.narrowed
    }
}

#[derive(Debug, Default)]
struct Index {
    sets: [NumberSet; GLOBAL_SETS],
    /// Sorted by id.
    lanes: Vec<Lane>,
    /// Sessions so far, of either kind.
    session: u64,
}

impl Index {
    fn find(&self, lane_id: &Bytes32) -> Result<usize, usize> {
        self.lanes.binary_search_by_key(&lane_id, |lane| &lane.id)
    }

    fn file(&mut self, number: u64, entry: &mut Entry, new: Membership) {
        let old = core::mem::replace(&mut entry.membership, new);
        let Ok(place) = self.find(&entry.request.lane_id) else { return };
        let lane = &mut self.lanes[place];
        let flying = lane.set(InLane::Flying).len();
        for (index, set) in lane.sets.iter_mut().chain(&mut self.sets).enumerate() {
            match (old[index], new[index]) {
                (false, true) => set.insert(number),
                (true, false) => _ = set.remove(number),
                _ => {}
            }
        }
        let bytes = entry.request.payload.len();
        lane.flying_bytes = (lane.flying_bytes + lane.set(InLane::Flying).len() * bytes).saturating_sub(flying * bytes);
    }
}

/// The entries that have not ended in the database.
#[derive(Debug, Default)]
pub(super) struct Entries {
    /// Sorted. Most entries come at the back and leave at the front.
    by_number: VecDeque<(u64, Entry)>,
    index: Index,
}

impl Entries {
    fn find(&self, number: u64) -> Result<usize, usize> {
        self.by_number.binary_search_by_key(&number, |(known, _)| *known)
    }

    pub fn get(&self, number: u64) -> Option<&Entry> {
        self.find(number).ok().map(|place| &self.by_number[place].1)
    }

    /// All entries, oldest first. It is for events that concern them all, such as a key rotation.
    pub fn iter(&self) -> impl Iterator<Item = (&u64, &Entry)> {
        self.by_number.iter().map(|(number, entry)| (number, entry))
    }

    /// The entries that a checkpoint can concern, oldest first.
    pub fn unproven(&self) -> impl Iterator<Item = (u64, &Entry)> {
        self.set(Among::Unproven).iter().filter_map(|number| Some((*number, self.get(*number)?)))
    }

    #[allow(clippy::as_conversions, reason = "a variant's position")]
    pub fn set(&self, set: Among) -> &NumberSet {
        &self.index.sets[set as usize]
    }

    /// The lanes with entries, sorted by id.
    pub fn lanes(&self) -> &[Lane] {
        &self.index.lanes
    }

    pub fn lane(&self, lane_id: &Bytes32) -> Option<&Lane> {
        self.lanes().get(self.index.find(lane_id).ok()?)
    }

    /// Adds the lane if it is missing. [`Self::drop_empty_lanes`] removes one that gets no entry.
    pub fn lane_mut(&mut self, lane_id: Bytes32) -> &mut Lane {
        let place = self.index.find(&lane_id).unwrap_or_else(|place| {
            self.index.lanes.insert(place, Lane::new(lane_id));
            place
        });
        &mut self.index.lanes[place]
    }

    pub fn drop_empty_lanes(&mut self) {
        self.index.lanes.retain(|lane| lane.entries > 0);
    }

    pub const fn session(&self) -> u64 {
        self.index.session
    }

    pub fn next_session(&mut self) {
        self.index.session += 1;
        self.edit_each(Among::Unproven, &mut |_, _| {});
    }

    pub fn insert(&mut self, number: u64, entry: Entry) {
        self.lane_mut(entry.request.lane_id).entries += 1;
        match self.find(number) {
            Ok(place) => self.by_number[place].1 = entry,
            Err(place) => self.by_number.insert(place, (number, entry)),
        }
        drop(self.edit(number));
    }

    pub fn remove(&mut self, number: u64) -> Option<Entry> {
        let (_, mut entry) = self.by_number.remove(self.find(number).ok()?)?;
        self.index.file(number, &mut entry, Membership::default());
        let lane = self.lane_mut(entry.request.lane_id);
        lane.entries -= 1;
        if lane.entries == 0 {
            self.drop_empty_lanes();
        }
        Some(entry)
    }

    pub fn edit(&mut self, number: u64) -> Option<Edit<'_>> {
        let place = self.find(number).ok()?;
        Some(Edit { number, entry: &mut self.by_number[place].1, index: &mut self.index })
    }

    pub fn edit_all(&mut self, change: &mut dyn FnMut(u64, &mut Entry)) {
        for (number, entry) in &mut self.by_number {
            change(*number, &mut Edit { number: *number, entry, index: &mut self.index });
        }
    }

    pub fn edit_each(&mut self, set: Among, change: &mut dyn FnMut(u64, &mut Entry)) {
        for number in numbers(self.set(set)) {
            if let Some(mut entry) = self.edit(number) {
                change(number, &mut entry);
            }
        }
    }
}

/// A copy of a set, for a loop that changes it.
pub(super) fn numbers(set: &NumberSet) -> Vec<u64> {
    set.iter().copied().collect()
}

/// An entry that is being changed.
pub(super) struct Edit<'a> {
    number: u64,
    entry: &'a mut Entry,
    index: &'a mut Index,
}

impl Deref for Edit<'_> {
    type Target = Entry;

    fn deref(&self) -> &Entry {
        self.entry
    }
}

impl DerefMut for Edit<'_> {
    fn deref_mut(&mut self) -> &mut Entry {
        self.entry
    }
}

impl Drop for Edit<'_> {
    fn drop(&mut self) {
        let new = membership(self.entry, self.index.session);
        if new != self.entry.membership {
            self.index.file(self.number, self.entry, new);
        }
    }
}
