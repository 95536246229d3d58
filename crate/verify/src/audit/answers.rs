//! The items that a recording takes from range reads: signed claims, and pages of earlier records.

use alloc::vec::Vec;

use remuda_wire::audit::HeldObject;
use remuda_wire::checkpoint::{CheckpointFrame, CheckpointReceipt};
use remuda_wire::claim::HeadClaim;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, StreamPoint};
use remuda_wire::request::SubscriptionSource;
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::{Bytes32, Canonical};

use super::judge::Judge;
use super::subscription::{LaneRecord, Subscription};
use crate::authentic::Verified;
use crate::evidence::GENERATION_OBJECTS;
use crate::fast::{verify_lane_proofs, FastState, FastSubscription, FastSubscriptionConfig, Verification};

impl Judge {
    #[inline(never)]
    pub fn claim(&mut self, item: usize, claim: HeadClaim) -> Result<(), Refusal> {
        let claim = self.provenance.claim(item, claim)?;
        for lane in claim.lanes.iter() {
            self.provenance.details.has_lane_claim = true;
            if lane.head > claim.floor && self.claimed.len() < GENERATION_OBJECTS {
                self.claimed.insert((lane.lane_id, lane.head), item);
            }
        }
        Ok(())
    }

    /// The signed objects of a page can contradict others. Its records count for no subscription.
    #[inline(never)]
    pub fn page(&mut self, item: usize, bytes: &[u8]) -> Result<(), Refusal> {
        let page = RangePage::from_bytes(bytes)?;
        let mut waiting = Vec::new();
        for entry in page.entries.iter() {
            let object: HeldObject = match entry {
                RangeEntry::Record(record) => {
                    let Some(receipt) = record.append_receipt else {
                        waiting.push(record);
                        continue;
                    };
                    receipt.into()
                }
                RangeEntry::Checkpoint(frame) => frame.receipt.into(),
                RangeEntry::Transition(transition) => (*transition).into(),
                RangeEntry::Link(receipt) => (*receipt).into(),
                RangeEntry::Predecessor(receipt) => *receipt,
                RangeEntry::Skip(claim) => {
                    self.provenance.claim(item, claim.clone())?;
                    continue;
                }
                // An auditor does not trust the owner, so a summary proves nothing to it.
                RangeEntry::Summary(_) | RangeEntry::Jump(_) => continue,
            };
            let object = self.provenance.hold_at_any_view(item, object)?;
            if let RangeEntry::Predecessor(HeldObject::AppendReceipt(receipt)) = entry {
                self.predecessor = Some(*receipt);
            }
            let (RangeEntry::Checkpoint(frame), Some(receipt)) = (entry, object.into_checkpoint()) else { continue };
            let mut proven = self.whole_batch(receipt, frame, &core::mem::take(&mut waiting)).unwrap_or_default();
            // A page may start inside a batch. The proofs still name each lane's first and last record.
            if proven.is_empty() && !frame.lanes.is_empty() {
                verify_lane_proofs(&receipt, &frame.lanes)?;
                for (lane, payload) in frame.lanes.iter().filter_map(|it| Some((it.lane_id, it.payload?))) {
                    proven.extend([(lane, payload.lane_first_sequence), (lane, payload.lane_last_sequence)]);
                }
            }
            self.provenance.batch_records(item, &receipt, &proven);
        }
        if let RangeEnd::Floor(object) | RangeEnd::Head(object) = page.end {
            self.provenance.hold_at_any_view(item, object)?;
        }
        Ok(())
    }

    /// The records before a checkpoint in a page, if the checkpoint proves them.
    #[inline(never)]
    fn whole_batch(
        &self,
        receipt: Verified<CheckpointReceipt>,
        frame: &CheckpointFrame,
        records: &[&RecordDelivery],
    ) -> Option<Vec<LaneRecord>> {
        let config = FastSubscriptionConfig {
            context: self.provenance.context.clone(),
            stream_id: self.provenance.stream_id,
            encrypted: self.shape().encrypted,
            authority: self.provenance.authority_key,
            subscription_id: records.first()?.subscription_id,
            verification: match frame.lanes.is_empty() {
                true => Verification::FullStream,
                false => Verification::ScopedProofs(LaneScope::Any),
            },
        };
        let mut batch = FastSubscription::new(config, FastState::default());
        let is_proven = |lane: Bytes32| frame.lanes.is_empty() || frame.lanes.iter().any(|it| it.lane_id == lane);
        for record in records.iter().filter(|it| is_proven(it.header.lane_id)) {
            batch.handle_delivery(record, (record.header.lane_id, record.record_id.sequence())).ok()?;
        }
        Some(batch.close_batch(receipt, &frame.lanes, None).ok()?.into_records())
    }

    /// Reports the first claimed record of each lane that a standard replay has passed without receiving it.
    #[inline(never)]
    pub fn find_withheld(&mut self) {
        if self.claimed.is_empty() {
            return;
        }
        let (is_absent, mut reported) = (self.provenance.claims.absence(), None);
        let mut withheld = Vec::new();
        for (&(lane, head), &item) in self.claimed.iter() {
            let at = StreamPoint { broker_epoch: 0, next_sequence: head.next_sequence.saturating_sub(1) };
            // Another subscription or an own append may have brought the record. That excuses nothing.
            let lacks = |number: usize| {
                let received = self.provenance.details.continuity.received(number, Some(lane));
                received.is_none_or(|it| at < it.first || it.last < at) || is_absent(lane, at)
            };
            let mut replays = 0..self.subscriptions.len();
            if reported != Some(lane) && replays.any(|it| self.has_passed(it, &lane, at, item) && lacks(it)) {
                reported = Some(lane);
                withheld.push(item);
            }
        }
        withheld.into_iter().for_each(|item| self.find(item, VerifyError::LaneWithheld));
    }

    /// The record was retained at the item `claim`. It may have expired before a later subscription opened.
    fn has_passed(&self, number: usize, lane: &Bytes32, at: StreamPoint, claim: usize) -> bool {
        let Some(Subscription { request, item, .. }) = self.subscriptions.get(number) else { return false };
        let SubscriptionSource::StandardReplay(source) = &request.source else { return false };
        let Some(verified) = self.provenance.details.continuity.received(number, None) else { return false };
        let asked = source.after.map_or(0, |after| after.sequence.saturating_add(1));
        let first = if *item < claim { asked } else { verified.first.next_sequence };
        source.scope.contains(lane) && (first..verified.last.next_sequence).contains(&at.next_sequence)
    }
}
