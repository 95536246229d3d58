//! The state that all streams of a provider share to notice a restore or a wrong clock.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use remuda_store::Store;
use remuda_wire::Bytes32;

use crate::clock::Clock;
use crate::expiry::Cutoff;
use crate::table::{Cell, Raw};
use crate::uptime::Uptime;

/// Set in the copy of a stream that a backup has. Its owner may have lengthened the retention since.
pub const RESTORED: Cell<bool> = Cell::new("restored");
/// An [`Uptime`] as JSON, in the root.
const UPTIME: Cell<Raw> = Cell::new("uptime");

/// The open streams that need a recovery, among those that this process has loaded.
#[derive(Debug, Default)]
pub struct Unrecovered {
    /// They come from a backup.
    pub restored: BTreeSet<Bytes32>,
    /// A client has named a position or a grant that they lack.
    pub behind: BTreeSet<Bytes32>,
}

/// One for each provider.
#[derive(Debug)]
pub struct Safeguards {
    clock: Clock,
    uptime: Mutex<Uptime>,
    unrecovered: Mutex<Unrecovered>,
}

impl Safeguards {
    /// Continues from the last stored reading of the clock.
    ///
    /// # Errors
    /// When the store fails.
    pub fn open(root: &Store, clock: Clock) -> Result<Self> {
        let stored = UPTIME.get(root)?.map(|Raw(json)| serde_json::from_slice(&json)).transpose()?;
        let safeguards = Self { clock, uptime: Mutex::new(stored.unwrap_or_default()), unrecovered: Mutex::default() };
        safeguards.store(root)?;
        Ok(safeguards)
    }

    /// Stores a reading of the clock. The time between it and the next start is downtime.
    ///
    /// # Errors
    /// When the store fails.
    pub fn store(&self, root: &Store) -> Result<()> {
        let Some(json) = self.observe().map(|(_, uptime)| serde_json::to_vec(&*uptime)) else { return Ok(()) };
        root.write(|transaction| {
            UPTIME.put(transaction, &Raw(json?));
            Ok(())
        })
    }

    /// The streams that need a recovery.
    pub fn unrecovered(&self) -> MutexGuard<'_, Unrecovered> {
        self.unrecovered.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends the reports about a stream that was closed or deleted.
    pub fn forget(&self, id: &Bytes32) {
        let mut unrecovered = self.unrecovered();
        unrecovered.restored.remove(id);
        unrecovered.behind.remove(id);
    }

    /// How much of the last `keep_ms` the clock may have skipped.
    pub fn skipped_ms(&self, keep_ms: u64) -> u64 {
        self.cutoff(keep_ms, 0).map_or(0, |it| it.now_ms.saturating_sub(keep_ms) - it.before_ms)
    }

    pub(crate) fn cutoff(&self, keep_ms: u64, confirmed_ms: u64) -> Option<Cutoff> {
        self.observe().map(|(now_ms, uptime)| Cutoff { now_ms, before_ms: uptime.before_ms(keep_ms, confirmed_ms) })
    }

    /// `None` for a virtual clock, which is set on purpose.
    fn observe(&self) -> Option<(u64, MutexGuard<'_, Uptime>)> {
        if matches!(self.clock, Clock::Virtual(_)) {
            return None;
        }
        let (mut uptime, now_ms) = (self.uptime.lock().unwrap_or_else(PoisonError::into_inner), self.clock.now_ms());
        uptime.observe(now_ms, self.clock.steady_ms());
        Some((now_ms, uptime))
    }
}
