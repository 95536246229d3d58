//! The states of the entries that are on their way. They lie in the head row, so a step of a burst rewrites no payload.

use alloc::vec::Vec;

use remuda_wire::record::FastRecordId;
use remuda_wire::{object, Canonical, DecodeError, Reader, Writer};

use super::{OutboxEntry, OutboxState};
use crate::CheckpointEnd;

/// Far above the entries that a sender has in flight or unconfirmed.
const MAX_ENTRIES: usize = 1 << 20;

object! {
    /// The state of some consecutive entries. If they are provisional, so are their sequences.
    pub struct Run {
        first: u64,
        count: u32,
        state: OutboxState,
        after: Option<CheckpointEnd>,
    }
}

impl Run {
    /// The run of only the entry at this offset.
    fn at(&self, offset: u32) -> Self {
        let state = match self.state {
            OutboxState::Provisional(id) => {
                OutboxState::Provisional(FastRecordId { sequence: id.sequence.saturating_add(offset.into()), ..id })
            }
            ref other => other.clone(),
        };
        Self { first: self.first.saturating_add(offset.into()), count: 1, state, after: self.after }
    }
}

/// Each state replaces that of the entry's row, unless the entry has ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress(Vec<Run>);

impl Progress {
    pub fn set(&mut self, number: u64, state: OutboxState, after: Option<CheckpointEnd>) {
        let run = Run { first: number, count: 1, state, after };
        match self.find(number) {
            Ok(at) => self.0[at] = run,
            Err(at) => self.0.insert(at, run),
        }
    }

    pub fn remove(&mut self, number: u64) {
        if let Ok(at) = self.find(number) {
            self.0.remove(at);
        }
    }

    pub fn apply(&self, entry: &mut OutboxEntry) {
        if let (Ok(at), false) = (self.find(entry.number), entry.state.is_ended()) {
            (entry.state, entry.after) = (self.0[at].state.clone(), self.0[at].after);
        }
    }

    fn find(&self, number: u64) -> Result<usize, usize> {
        self.0.binary_search_by_key(&number, |run| run.first)
    }
}

/// Runs until the end of the row. The head of an earlier release has none.
impl Canonical for Progress {
    const MIN_BYTES: usize = 0;

    fn read(reader: &mut Reader<'_>) -> Self {
        let mut entries = Vec::new();
        while reader.remaining() > 0 {
            let run = Run::read(reader);
            let fits = usize::try_from(run.count).is_ok_and(|count| count <= MAX_ENTRIES - entries.len());
            reader.require(fits, DecodeError::LengthOverBound);
            for offset in (0..run.count).take_while(|_| fits) {
                entries.push(run.at(offset));
            }
        }
        Self(entries)
    }

    fn encode(&self, writer: &mut Writer) {
        let mut rest = self.0.as_slice();
        while let Some(first) = rest.first() {
            let mut run = Run { count: 0, ..first.clone() };
            while let Some((_, later)) = rest.split_first().filter(|(next, _)| **next == run.at(run.count)) {
                run.count += 1;
                rest = later;
            }
            run.encode(writer);
        }
    }
}
