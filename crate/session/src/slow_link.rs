//! Allowances that let a session progress on a slow link.

use remuda_wire::bound::MAX_INLINE_MESSAGE_BYTES;

use crate::credit::CreditTarget;

/// The extra time for sending `bytes`, at 1 KiB per second. A browser does not report upload progress.
pub fn upload_ms(bytes: usize) -> u64 {
    u64::try_from(bytes / 1_024).unwrap_or(u64::MAX).saturating_mul(1_000)
}

/// Slow start for long-poll credit. A response is applied only when complete, so a slow link needs small responses.
#[derive(Debug, Default)]
pub(crate) struct SlowStart {
    doublings: u32,
    granted_at_ms: Option<u64>,
}

impl SlowStart {
    /// Limits `target`. Half of the limit still admits the largest message.
    pub fn limit(&self, target: CreditTarget, subscriptions: usize) -> CreditTarget {
        let bytes = u64::try_from((2 * MAX_INLINE_MESSAGE_BYTES) << self.doublings).unwrap_or(u64::MAX);
        // With several subscriptions, one that ran out of records would wait behind the held poll of another.
        let records = if subscriptions == 1 { 16 << (2 * self.doublings) } else { u32::MAX };
        CreditTarget { records: target.records.min(records), bytes: target.bytes.min(bytes) }
    }

    /// Raises the limit if the previous credit was used within two seconds, and lowers it otherwise.
    pub fn granted(&mut self, now_ms: u64) {
        let was_quick = self.granted_at_ms.replace(now_ms).is_some_and(|at_ms| now_ms.saturating_sub(at_ms) < 2_000);
        self.doublings = if was_quick { (self.doublings + 1).min(6) } else { self.doublings.saturating_sub(1) };
    }
}
