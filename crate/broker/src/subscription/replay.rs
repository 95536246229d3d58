//! A `StandardReplay` subscription: the records of its scope in order, each with its receipt.

use std::collections::BTreeMap;
use std::sync::Arc;

use remuda_wire::frame::ServerMessage;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use super::Owed;
use crate::log::{cursor_too_old, Log, LogRecord, Recent};
use crate::outbox::Window;
use crate::table::size;

/// Where a replay stands.
#[derive(Debug)]
pub struct Replay {
    log: Arc<Log>,
    scope: LaneScope,
    /// No record of the scope before this one is still owed.
    next_sequence: u64,
    backlog: Option<Backlog>,
    /// The payload bytes that the next stored record waits for credit for, and the log's floor when that was found.
    waiting: Option<(u64, u64)>,
}

/// The part of a replay that is read from the store.
#[derive(Debug)]
struct Backlog {
    end: u64,
    /// The next record before `end` of each lane that has one. A delivery then costs one lookup, however many lanes there are.
    next: BTreeMap<u64, Bytes32>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Then {
    sequence: u64,
    bytes: u64,
}

impl Replay {
    /// The records of `scope` from `next_sequence` on.
    pub const fn new(log: Arc<Log>, scope: LaneScope, next_sequence: u64) -> Self {
        Self { log, scope, next_sequence, backlog: None, waiting: None }
    }

    pub(super) fn owed(&mut self, id: &Bytes32, window: Window) -> anyhow::Result<Option<Owed>> {
        loop {
            let end = match self.log.tail.next_in(&self.scope, self.next_sequence) {
                Recent::Found(sequence, record) => {
                    self.next_sequence = sequence;
                    let is_covered = window.covers(size(record.payload.len()));
                    return Ok(is_covered.then(|| delivery(id, sequence, LogRecord::clone(&record))));
                }
                Recent::NoneBefore(end) => {
                    self.next_sequence = end;
                    return Ok(None);
                }
                Recent::StartsAt(first) => first,
            };
            let floor = self.log.tail.floor();
            if self.waiting.is_some_and(|(bytes, at_floor)| !window.covers(bytes) && at_floor == floor) {
                return Ok(None);
            }
            self.waiting = None;
            // The floor is read last, so a record that is pruned in between is not skipped silently.
            let (store, (next, end)) = (Arc::clone(&self.log.env.store), self.next_stored(end)?);
            let record = next.map(|sequence| self.log.record(&*store, sequence)).transpose()?.flatten();
            if let Some(anchor) = self.log.floor_above(&*store, &self.scope, self.next_sequence)? {
                // Retention overtook a reader that took nothing for so long.
                let message = cursor_too_old(&anchor).ending(*id).unasked();
                return Ok(Some(Owed { message, then: super::Then::End }));
            }
            let Some(sequence) = next else {
                self.next_sequence = end;
                continue;
            };
            let Some(record) = record else { return Ok(None) };
            let bytes = size(record.payload.len());
            self.waiting = (!window.covers(bytes)).then_some((bytes, floor));
            return Ok(self.waiting.is_none().then(|| delivery(id, sequence, record)));
        }
    }

    /// The scope's next record before some sequence up to `end`, and that sequence.
    fn next_stored(&mut self, end: u64) -> anyhow::Result<(Option<u64>, u64)> {
        let (log, from) = (&self.log, self.next_sequence);
        let Some(lanes) = self.scope.lanes() else { return Ok((Some(from), end)) };
        let (mut backlog, stale) = match self.backlog.take().filter(|backlog| from < backlog.end) {
            Some(mut backlog) => {
                let ahead = backlog.next.split_off(&from);
                (Backlog { next: ahead, ..backlog }, backlog.next.into_values().collect())
            }
            None => (Backlog { end, next: BTreeMap::new() }, lanes.to_vec()),
        };
        for lane in stale {
            backlog.next.extend(log.first_of_lane(lane, from..backlog.end)?.map(|sequence| (sequence, lane)));
        }
        let Backlog { end, next } = self.backlog.insert(backlog);
        Ok((next.keys().next().copied(), *end))
    }

    pub(super) const fn sent(&mut self, then: Then, window: &mut Window) {
        window.spend(then.bytes);
        self.next_sequence = then.sequence.saturating_add(1);
    }
}

fn delivery(id: &Bytes32, sequence: u64, record: LogRecord) -> Owed {
    let then = super::Then::Replay(Then { sequence, bytes: size(record.payload.len()) });
    Owed { message: ServerMessage::Delivery(record.delivery(*id)), then }
}
