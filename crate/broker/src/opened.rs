//! When the stream was loaded. No later record gets an earlier time, so a claim can state that time without a margin.
//! The claim of a restored provider then contradicts even the last record that it has lost.

use anyhow::Result;
use remuda_store::Transaction;

use crate::env::Env;
use crate::grant::MAX_CLOCK_SKEW_MS;
use crate::table::Cell;

const OPENED: Cell<u64> = Cell::new("opened-at");

/// Milliseconds since 1970. It never goes back, unless the clock does so by more than the allowed skew.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Opened(u64);

impl Opened {
    pub fn now(env: &Env) -> Result<Self> {
        let earlier = Self(OPENED.get(&*env.store)?.unwrap_or(0));
        Ok(Self(earlier.commit_ms(env.now_ms())))
    }

    /// It must be durable before the first claim.
    pub fn store(self, transaction: &Transaction<'_>) {
        OPENED.put(transaction, &self.0);
    }

    /// The time of a record that is committed now.
    pub fn commit_ms(self, now_ms: u64) -> u64 {
        if self.0 <= now_ms.saturating_add(MAX_CLOCK_SKEW_MS) {
            self.0.max(now_ms)
        } else {
            now_ms
        }
    }

    /// A time before which no record is committed from `now_ms` on.
    pub fn as_of_ms(self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(MAX_CLOCK_SKEW_MS).max(if self.0 <= now_ms { self.0 } else { 0 })
    }
}
