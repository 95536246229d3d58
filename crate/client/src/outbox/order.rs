//! Checks the provider's promise to keep pipelined appends in order (`spec/PIPELINING.md`), by their proven places.

use alloc::collections::VecDeque;

use remuda_position::StreamPoint;

use super::window::MAX_ENTRIES;

/// Where an ordered append is stored.
#[derive(Clone, Copy, Debug)]
pub(super) struct Placement {
    pub number: u64,
    /// See [`super::entry::Entry::oldest_peer`].
    pub oldest_peer: u64,
    pub at: StreamPoint,
}

impl Placement {
    /// Whether it was sent before the older entry `number` was acknowledged.
    const fn overlaps(&self, number: u64) -> bool {
        self.oldest_peer <= number && number < self.number
    }

    fn overtakes(&self, older: &Self) -> bool {
        self.overlaps(older.number) && self.at < older.at
    }
}

/// The latest placements of a lane. They cover every append that shared a window with an open one.
#[derive(Debug, Default)]
pub(super) struct Placements(VecDeque<Placement>);

impl Placements {
    /// Returns false, and adds nothing, if the append is out of order with one that was reported as durable.
    pub fn add(&mut self, new: Placement) -> bool {
        // A standard stream answers a repeated message with its first receipt.
        if self.0.iter().any(|it| new.overtakes(it) || it.overtakes(&new)) {
            return self.0.iter().any(|it| it.at == new.at);
        }
        if self.0.len() == 2 * MAX_ENTRIES {
            self.0.pop_front();
        }
        self.0.push_back(new);
        true
    }

    /// Whether a durable append was pipelined behind this entry. The provider has then stored the entry too.
    pub fn has_successor(&self, number: u64) -> bool {
        self.0.iter().any(|it| it.overlaps(number))
    }
}
