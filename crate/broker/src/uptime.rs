//! The periods that the provider's clock has skipped. They do not count towards the age of a row.
//!
//! While the process runs, the steady clock shows a step. After a start, a step looks like downtime or like an old copy of
//! the data. Such a period therefore counts for a stream only once its owner's clock has agreed with ours.

use serde::{Deserialize, Serialize};

use crate::grant::MAX_CLOCK_SKEW_MS;

/// A skipped period counts after this much uptime, so that a provider which is often down still deletes.
const DOUBT_MS: u64 = 7 * 86_400_000;
const MAX_JUMPS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
struct Jump {
    from_ms: u64,
    to_ms: u64,
    is_downtime: bool,
}

/// The readings of one provider's clock.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Uptime {
    last_ms: Option<u64>,
    #[serde(skip)]
    last_steady_ms: Option<u64>,
    /// Oldest first. They do not overlap.
    jumps: Vec<Jump>,
}

impl Uptime {
    /// Takes a reading of both clocks.
    pub fn observe(&mut self, now_ms: u64, steady_ms: u64) {
        let elapsed_ms = self.last_steady_ms.replace(steady_ms).map(|last_ms| steady_ms.saturating_sub(last_ms));
        let from_ms = self.last_ms.replace(now_ms).unwrap_or(now_ms).saturating_add(elapsed_ms.unwrap_or(0));
        if now_ms > from_ms.saturating_add(MAX_CLOCK_SKEW_MS) {
            self.jumps.push(Jump { from_ms, to_ms: now_ms, is_downtime: elapsed_ms.is_none() });
            if elapsed_ms.is_some() {
                let seconds = (now_ms - from_ms) / 1_000;
                tracing::warn!(seconds, "the clock has stepped forward; that time does not count towards retention");
            }
        }
        // A step back undoes the part of each jump that is in the future again.
        self.jumps.retain_mut(|jump| {
            jump.to_ms = jump.to_ms.min(now_ms);
            jump.from_ms < jump.to_ms
        });
        let settled_ms = self.before_ms(DOUBT_MS, 0);
        self.jumps.retain(|jump| jump.to_ms > settled_ms);
        self.jumps.drain(..self.jumps.len().saturating_sub(MAX_JUMPS));
    }

    /// The time before which a row is certainly older than `keep_ms`. The owner's clock last agreed at `confirmed_ms`.
    pub fn before_ms(&self, keep_ms: u64, confirmed_ms: u64) -> u64 {
        let doubted = self.jumps.iter().rev().filter(|jump| !jump.is_downtime || jump.to_ms > confirmed_ms);
        doubted.fold(self.last_ms.unwrap_or(0).saturating_sub(keep_ms), |before_ms, jump| {
            before_ms.saturating_sub(if jump.to_ms > before_ms { jump.to_ms - jump.from_ms } else { 0 })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Uptime;

    const HOUR: u64 = 3_600_000;

    /// Each reading has the hours of both clocks. A steady clock at zero is a new process.
    fn cutoff(readings: &[(u64, u64)], keep: u64, confirmed: u64) -> u64 {
        let mut uptime = Uptime::default();
        for (now, steady) in readings {
            if *steady == 0 {
                uptime = serde_json::from_value(serde_json::to_value(&uptime).unwrap()).unwrap();
            }
            uptime.observe(now * HOUR, steady * HOUR);
        }
        uptime.before_ms(keep * HOUR, confirmed * HOUR) / HOUR
    }

    #[test]
    fn a_step_ages_nothing_even_if_the_owner_shares_the_clock() {
        assert_eq!(cutoff(&[(1_000, 0), (9_001, 1)], 24, 9_001), 1_001 - 24);
        assert_eq!(cutoff(&[(1_000, 0), (9_001, 1), (1_001, 1)], 24, 0), 1_001 - 24);
        // The rows from the second reading have the stamp 900, and are an hour old.
        assert_eq!(cutoff(&[(1_000, 0), (900, 1), (1_002, 2)], 24, 1_002), 901 - 24);
    }

    #[test]
    fn downtime_counts_once_it_is_confirmed_or_a_week_old() {
        assert_eq!(cutoff(&[(1_000, 0), (1_003, 0), (1_003, 0)], 24, 0), 1_000 - 24);
        assert_eq!(cutoff(&[(1_000, 0), (1_003, 0)], 24, 1_003), 1_003 - 24);
        assert_eq!(cutoff(&[(1_000, 0), (1_003, 0), (1_203, 200)], 720, 0), 1_203 - 720);
    }

    #[test]
    fn rows_from_after_a_jump_expire_on_time() {
        assert_eq!(cutoff(&[(1_000, 0), (2_000, 0), (2_002, 2)], 1, 0), 2_001);
    }
}
