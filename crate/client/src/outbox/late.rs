//! Retries that come too late. If neither the provider nor the log can show the first attempt, another could store it twice.

use remuda_position::outbox::OutboxState;
use remuda_wire::{Bytes32, Remedy};

use super::entry::Entry;
use super::index::Among;
use super::{Outbox, Reconciliation};
use crate::failure::Failure;

impl Outbox {
    /// Whether an append to a fast stream may be stored, although the search of `reconciliation` has not found it.
    pub(super) fn may_repeat(&self, entry: &Entry, reconciliation: Option<Reconciliation>, now_ms: u64) -> bool {
        let Some(retention_ms) = self.fast_retention_ms else { return false };
        // An earlier life has left only the append's date, which precedes its first attempt.
        let dated_age_ms = self.provider_ms.saturating_sub(entry.request.client_created_at_ms);
        let age_ms = dated_age_ms.min(now_ms.saturating_sub(entry.first_attempt_ms));
        let is_forgotten = self.remembered_ms.is_some_and(|remembered_ms| age_ms >= remembered_ms);
        let is_searched = reconciliation.is_some_and(|it| it.unbroken_since_ms <= entry.first_attempt_ms);
        // A step of the device's clock ages an append too, so its age alone decides nothing.
        let is_ruled_out = reconciliation.is_some_and(|it| it.whole_since_ms <= entry.first_attempt_ms);
        age_ms >= retention_ms && !is_ruled_out || is_forgotten && !is_searched
    }

    /// Fails the old appends that an ended lineage has acknowledged, if their records may lie in a subscription's gap.
    /// They would otherwise count as void, and be sent again.
    pub(crate) fn fail_unseen(
        &mut self,
        broker_epoch: u64,
        unbroken_since_ms: u64,
        follows: impl Fn(&Bytes32) -> bool,
    ) {
        let Some(safe_ms) = self.remembered_ms.or(self.fast_retention_ms) else { return };
        let provider_ms = self.provider_ms;
        self.entries.edit_each(Among::Unproven, &mut |_, entry| {
            let OutboxState::Provisional(id) = entry.state else { return };
            let is_old = provider_ms.saturating_sub(entry.request.client_created_at_ms) >= safe_ms;
            let is_unseen = entry.first_attempt_ms < unbroken_since_ms && follows(&entry.request.lane_id);
            if id.broker_epoch <= broker_epoch && is_old && is_unseen {
                entry.fail(&Failure::unverified_append());
            }
        });
    }
}

pub(super) fn outcome_unknown() -> Failure {
    Failure::new(
        "outbox/outcome-unknown",
        Remedy::Surface,
        "The record was sent without an answer, and is too old for a safe retry. Check whether it arrived, then append it again.",
    )
}
