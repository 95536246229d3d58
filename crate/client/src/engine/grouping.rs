//! Work that is cheaper in groups, when the frames for it have already arrived. Nothing here waits for more frames.

use alloc::vec::Vec;

use remuda_position::{Passage, PositionKey};
use remuda_verify::authentic::KeySource;
use remuda_verify::receipt_batch::ReceiptBatch;

use super::Engine;
use crate::catch_up::RangeStep;
use crate::work::Work;

/// Above this size a larger transaction saves little.
const GROUP_BYTES: usize = 512 * 1024;
/// Receipts whose signatures share one inversion.
const SIGNATURES: usize = 32;

impl Engine {
    /// Whether the subscription's next batch can be verified at once, and so share a transaction with `passage`.
    pub(super) fn joins_next_batch(&self, key: PositionKey, passage: &Passage) -> bool {
        let Some(subscription) = self.subscriptions.get(&key).filter(|it| it.groups_commits()) else { return false };
        let mut own = self.work.iter().take_while(|work| work.subscription_id() == subscription.subscription_id);
        let precedes_checkpoint = |work: &Work| match work {
            Work::Range(_, step) => matches!(**step, RangeStep::Jump(..)),
            _ => matches!(work, Work::Delivery(_)),
        };
        passage.row_bytes() < GROUP_BYTES
            && matches!(own.find(|work| !precedes_checkpoint(work)),
                Some(Work::Checkpoint(frame)) if self.keys.knows(&frame.receipt.served_at))
    }

    /// Whether a subscription's last page waits for the pages of others that have arrived with it.
    pub(super) fn shares_commit(&self, key: PositionKey) -> bool {
        self.subscriptions.get(&key).is_some_and(|it| it.catch_up.is_ending) && self.wants_feed(&key)
    }

    /// Checks the checkpoint at the front of the queue together with the next ones.
    fn verify_checkpoint_ahead(&mut self) {
        let Some(Work::Checkpoint(first)) = self.work.front() else { return };
        let Some(key) = self.keys.key_at(&first.receipt.served_at).cloned() else { return };
        let mut frames = self.work.iter().filter_map(|work| match work {
            Work::Checkpoint(frame) => Some(&**frame),
            _ => None,
        });
        self.keys.checkpoint_batch.check(&mut frames, &key);
    }

    /// Checks the signatures of the append receipts at the front of the queue together.
    pub(super) fn verify_ahead(&mut self) {
        self.verify_checkpoint_ahead();
        let receipts = self.work.iter().take(SIGNATURES).map_while(|work| match work {
            Work::Delivery(delivery) => delivery.append_receipt.as_ref(),
            _ => None,
        });
        let Some(first) = receipts.clone().next().filter(|it| !self.keys.receipt_batch.has_tried(it)) else {
            return;
        };
        let Some(key) = self.keys.key_at(&first.served_at) else { return };
        let receipts: Vec<_> = receipts.collect();
        if receipts.len() > 1 {
            self.keys.receipt_batch = ReceiptBatch::check(&receipts, key);
        }
    }
}
