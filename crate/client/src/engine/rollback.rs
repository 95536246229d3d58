//! A provider that lacks a subscription's position says so without a signature. One range read gets the signed objects
//! that contradict the position, and the failure waits for that read so that it can carry them.

use remuda_position::PositionKey;
use remuda_session::ErrorKind;
use remuda_wire::audit::AuditItem;
use remuda_wire::range::{RangeEnd, RangePage, RangeQuery};
use remuda_wire::{Bytes, Canonical, VersionOne};

use super::range::resume;
use super::Engine;
use crate::range_read::{RangeAsker, ROLLED_BACK};
use crate::recorder::Recorder;
use crate::subscription::SubscriptionState;
use crate::trail::MAX_FILE_BYTES;
use crate::{Failure, Finding};

impl Engine {
    /// Returns the failure that has ended a subscription, unless it waits for its evidence.
    pub(super) fn meet_end(&mut self, key: PositionKey, failure: Failure, now_ms: u64) -> Result<(), Failure> {
        let is_rollback = failure.code == ROLLED_BACK || failure.code == ErrorKind::NotCheckpointBoundary.code();
        let Some(it) = self.subscriptions.get(&key).filter(|it| is_rollback && !it.is_internal()) else {
            return Err(failure);
        };
        let (scope, start) = (it.spec.scope(), resume(it));
        // The verified rows are stored first, and then this failure comes again.
        if it.has_rows() || !self.has_ranges(&scope) || !it.trail.has_receipt() {
            return Err(failure);
        }
        self.leave(key, now_ms);
        if let Some(it) = self.subscriptions.get_mut(&key) {
            (it.state, it.rollback) = (SubscriptionState::Opening, Some(failure));
        }
        // The subscription has left its session, so its key stands for its id.
        let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes: 0 };
        self.request_range(RangeAsker::Probe(key.0), query, now_ms);
        Ok(())
    }

    /// Takes the answer to that read. The subscription fails without evidence if the provider has signed nothing.
    pub(super) fn settle_rollback(&mut self, key: PositionKey, answer: &[u8], now_ms: u64) {
        let Some(it) = self.subscriptions.get_mut(&key) else { return };
        let Some(failure) = it.rollback.take() else { return };
        let is_signed =
            RangePage::from_bytes(answer).is_ok_and(|it| it.end == RangeEnd::Diverged && !it.entries.is_empty());
        if let (true, Ok(page), Some(read)) = (is_signed, Bytes::new(answer.to_vec()), self.keys.latest()) {
            let mut recorder = Recorder::new(MAX_FILE_BYTES);
            recorder.chain_read(read.clone());
            for receipt in it.trail.receipts(&it.spec.scope()) {
                recorder.predecessor(receipt);
            }
            recorder.item(&AuditItem::Page(page));
            let evidence = Some(recorder.finish(&self.config.context, self.config.stream_id).file);
            it.finding = Some(Finding { failure: failure.clone(), evidence });
        }
        self.subscription_failed(key, failure, now_ms);
    }
}
