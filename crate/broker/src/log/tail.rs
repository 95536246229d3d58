//! The newest durable records of a log, in memory. Live subscribers read nothing else.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use remuda_wire::scope::LaneScope;

use super::LogRecord;
use crate::table::size;

const MAX_RECORDS: usize = 4_096;
/// The limit on their payloads. The newest record stays whatever its size.
const MAX_BYTES: usize = 4 << 20;

/// The result of a search in memory.
#[derive(Debug)]
pub(crate) enum Recent {
    Found(u64, Arc<LogRecord>),
    /// The scope has no record before this sequence, where the log ends.
    NoneBefore(u64),
    /// The search would start below this sequence, where the records in memory begin.
    StartsAt(u64),
}

#[derive(Debug, Default)]
struct Records {
    first: u64,
    records: VecDeque<Arc<LogRecord>>,
    bytes: usize,
    /// The log's first retained sequence.
    floor: u64,
    /// The log's end at the last call of [`Tail::age`].
    aged: u64,
}

impl Records {
    fn end(&self) -> u64 {
        self.first + size(self.records.len())
    }

    fn drop_while(&mut self, condition: impl Fn(&Self) -> bool) {
        while condition(self) {
            let Some(record) = self.records.pop_front() else { return self.records.shrink_to_fit() };
            (self.first, self.bytes) = (self.first + 1, self.bytes - record.payload.len());
        }
    }

    fn since(&self, sequence: u64) -> impl Iterator<Item = (u64, &Arc<LogRecord>)> {
        let start = sequence.clamp(self.first, self.end());
        (start..).zip(self.records.range(usize::try_from(start - self.first).unwrap_or(self.records.len())..))
    }
}

/// It follows each commit. Its clones share the records.
#[derive(Clone, Debug)]
pub(crate) struct Tail(Arc<Mutex<Records>>);

impl Tail {
    pub fn new(floor: u64, end: u64) -> Self {
        Self(Arc::new(Mutex::new(Records { first: end, floor, ..Records::default() })))
    }

    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the log's next record.
    pub fn push(&self, record: LogRecord) {
        let mut tail = self.records();
        tail.bytes += record.payload.len();
        tail.records.push_back(Arc::new(record));
        tail.drop_while(|it| it.records.len() > MAX_RECORDS || it.records.len() > 1 && it.bytes > MAX_BYTES);
    }

    pub fn prune(&self, floor: u64) {
        let mut tail = self.records();
        tail.floor = floor;
        tail.drop_while(|it| it.first < floor);
    }

    /// Drops a record that has changed in the store, and those before it.
    pub fn forget_through(&self, sequence: u64) {
        self.records().drop_while(|it| it.first <= sequence);
    }

    /// Drops the records that were here at the last call, so that a quiet stream holds none.
    pub fn age(&self) {
        let mut tail = self.records();
        tail.drop_while(|it| it.first < it.aged);
        tail.aged = tail.end();
    }

    /// The log's first retained sequence. The store has a new floor slightly earlier.
    pub fn floor(&self) -> u64 {
        self.records().floor
    }

    /// The first record of `scope` at or after `sequence`.
    pub fn next_in(&self, scope: &LaneScope, sequence: u64) -> Recent {
        let tail = self.records();
        if sequence < tail.first {
            return Recent::StartsAt(tail.first);
        }
        let found = tail.since(sequence).find(|(_, record)| scope.contains(&record.header.lane_id));
        found.map_or(Recent::NoneBefore(tail.end().max(sequence)), |(at, record)| Recent::Found(at, Arc::clone(record)))
    }

    /// Where the records in memory begin, and how many of them at or after `sequence` are of `scope`.
    pub fn count(&self, scope: &LaneScope, sequence: u64) -> (u64, u64) {
        let tail = self.records();
        (tail.first, size(tail.since(sequence).filter(|(_, record)| scope.contains(&record.header.lane_id)).count()))
    }
}
