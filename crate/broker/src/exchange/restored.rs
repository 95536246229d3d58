//! A stream whose data may be older than its clients', or whose clock may be wrong.

use std::sync::atomic::Ordering;
use std::sync::Arc;

use anyhow::Result;
use remuda_wire::chain::StreamStatus;

use super::Exchange;
use crate::expiry::Cutoff;
use crate::grant::{AdmittedGrant, MAX_CLOCK_SKEW_MS};
use crate::safeguards::{Safeguards, RESTORED};

const ADVICE: &str = "run `remuda stream recover --all`";

impl Exchange {
    /// Makes the stream report to its provider, and age its rows by that provider's uptime.
    ///
    /// # Errors
    /// When the store fails.
    pub fn with_safeguards(mut self, safeguards: Arc<Safeguards>) -> Result<Self> {
        self.is_restored =
            self.env.stream().status == StreamStatus::Active && RESTORED.get(&*self.env.store)?.is_some();
        if self.is_restored && safeguards.unrecovered().restored.insert(self.env.stream_id()) {
            tracing::warn!("the stream was restored from a backup, and nothing in it expires; {ADVICE}");
        }
        self.safeguards = Some(safeguards);
        Ok(self)
    }

    /// Any member can claim a position, so this only reports.
    pub(crate) fn note_client_ahead(&self) {
        let (Some(safeguards), stream) = (&self.safeguards, self.env.stream()) else { return };
        if stream.status == StreamStatus::Active && safeguards.unrecovered().behind.insert(stream.stream_id) {
            tracing::error!(stream = %stream.stream_id, "a client is ahead of this stream's data; if that was restored or rolled back, {ADVICE}");
        }
    }

    /// A new grant has the owner's time. The owner's own sessions do not count, because they include recoveries.
    pub(super) fn confirm_clock(&self, admitted: &AdmittedGrant) {
        let now_ms = self.env.now_ms();
        if !admitted.is_owner() && now_ms.abs_diff(admitted.grant.not_before_ms) <= MAX_CLOCK_SKEW_MS {
            self.confirmed_ms.store(now_ms, Ordering::Relaxed);
        }
    }

    /// Passes the rows that are certainly older than `keep_ms`.
    pub(super) fn cutoff(&self, keep_ms: u64) -> Cutoff {
        let guarded =
            self.safeguards.as_ref().and_then(|it| it.cutoff(keep_ms, self.confirmed_ms.load(Ordering::Relaxed)));
        guarded.unwrap_or_else(|| Cutoff::new(self.env.now_ms(), keep_ms))
    }
}
