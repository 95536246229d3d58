//! Each user's share of the storage, rates and open connections. The last two start again when the service is opened.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use super::lock;

/// A user may spend this much of a rate at once.
const BURST_MS: u64 = 30_000;
const NANOS_PER_MS: u128 = 1_000_000;

/// Whether a user may hold `held` of the `used` bytes. Nobody may hold more than stays free.
///
/// One user therefore gets at most half of `max_bytes`, and those who hold little can always write.
pub(crate) const fn is_fair_share(held: u64, used: u64, max_bytes: u64) -> bool {
    used <= max_bytes && held <= max_bytes - used
}

/// A leaky bucket for each user.
#[derive(Debug)]
pub(crate) struct Rate {
    pub per_second: u64,
    buckets: Mutex<Buckets>,
}

#[derive(Debug, Default)]
struct Buckets {
    /// When each user's bucket is empty again.
    empty_at_ns: HashMap<String, u128>,
    swept_at_ms: u64,
}

impl Rate {
    pub fn new(per_second: u64) -> Self {
        Self { per_second, buckets: Mutex::default() }
    }

    /// The milliseconds until the user is within the rate again, or `None` if they are now.
    pub fn delay_ms(&self, user: &str, now_ms: u64) -> Option<u64> {
        let empty_at_ms = lock(&self.buckets).empty_at_ns.get(user)?.div_ceil(NANOS_PER_MS);
        let delay_ms = u64::try_from(empty_at_ms).unwrap_or(u64::MAX).saturating_sub(now_ms + BURST_MS);
        (delay_ms > 0).then_some(delay_ms)
    }

    /// A charge may overfill the bucket, so that a request of any legal size can pass.
    pub fn charge(&self, user: &str, amount: u64, now_ms: u64) {
        let now_ns = u128::from(now_ms) * NANOS_PER_MS;
        let mut buckets = lock(&self.buckets);
        if now_ms.abs_diff(buckets.swept_at_ms) >= BURST_MS {
            buckets.empty_at_ns.retain(|_, empty_at_ns| *empty_at_ns > now_ns);
            buckets.swept_at_ms = now_ms;
        }
        let empty_at_ns = buckets.empty_at_ns.entry(user.to_owned()).or_default();
        let cost_ns = u128::from(amount) * 1_000 * NANOS_PER_MS / u128::from(self.per_second.max(1));
        *empty_at_ns = now_ns.max(*empty_at_ns) + cost_ns;
    }
}

/// The open subscriptions or connections of each user.
#[derive(Debug)]
pub(crate) struct Slots {
    pub per_user: u64,
    open: Mutex<HashMap<String, u64>>,
}

/// One open subscription or connection.
#[derive(Debug)]
pub(crate) struct Slot {
    slots: Arc<Slots>,
    user: String,
}

impl Slots {
    pub fn new(per_user: u64) -> Self {
        Self { per_user, open: Mutex::default() }
    }

    pub fn take(self: &Arc<Self>, user: &str) -> Option<Slot> {
        let mut open = lock(&self.open);
        let count = open.get(user).copied().unwrap_or(0);
        (count < self.per_user).then(|| {
            open.insert(user.to_owned(), count + 1);
            Slot { slots: Arc::clone(self), user: user.to_owned() }
        })
    }

    pub fn total(&self) -> u64 {
        lock(&self.open).values().sum()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut open = lock(&self.slots.open);
        if let Some(count) = open.remove(&self.user).filter(|count| *count > 1) {
            open.insert(std::mem::take(&mut self.user), count - 1);
        }
    }
}
