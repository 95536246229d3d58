//! Whether a row is older than its retention, when the clock may have stepped back since the row was stamped.
//!
//! A stamp in the future says nothing about age. When pruning meets one, it stores a mark: every row that exists now is at
//! least as old as the mark. Such a row is therefore pruned at most two retention periods after the step.

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::object;

use crate::table::Table;

/// The longest retention that CIP-39 allows (§18).
pub(crate) const CIP39_RETENTION_MS: u64 = 30 * 86_400_000;
/// The retention of a stream that keeps its records, as the registry stores it.
pub(crate) const FOREVER_MS: u64 = (1 << 53) - 1;

const MARKS: Table<String, Mark> = Table::new("clock-marks");

object! {
    /// Every row below `end` existed at `at_ms`.
    pub struct Mark { end: u64, at_ms: u64, }
}

/// The time before which rows have expired.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cutoff {
    pub now_ms: u64,
    pub before_ms: u64,
}

impl Cutoff {
    pub const fn new(now_ms: u64, keep_ms: u64) -> Self {
        Self { now_ms, before_ms: now_ms.saturating_sub(keep_ms) }
    }

    /// `series` names a sequence of rows, which has the positions below `end`.
    pub fn has_passed(
        self,
        transaction: &Transaction<'_>,
        series: impl FnOnce() -> String,
        (position, end): (u64, u64),
        stamp_ms: u64,
    ) -> Result<bool> {
        if stamp_ms <= self.now_ms {
            return Ok(stamp_ms < self.before_ms);
        }
        let series = series();
        match MARKS.get(transaction, series.clone())? {
            Some(mark) if position < mark.end && mark.at_ms <= self.now_ms => Ok(mark.at_ms < self.before_ms),
            _ => {
                MARKS.put(transaction, series, &Mark { end, at_ms: self.now_ms });
                Ok(false)
            }
        }
    }
}
