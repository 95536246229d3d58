//! The items that a recording takes from range reads: signed claims, and pages of earlier records.

use remuda_wire::audit::HeldObject;
use remuda_wire::claim::HeadClaim;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, StreamPoint};
use remuda_wire::request::SubscriptionSource;
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::{Bytes32, Canonical};

use super::claims::Entry;
use super::judge::Judge;
use super::subscription::Subscription;
use crate::fast::verify_lane_proofs;

/// The most claimed records that an audit looks for.
const MAX_CLAIMED: usize = 8_192;

impl Judge {
    #[inline(never)]
    pub fn claim(&mut self, item: usize, claim: HeadClaim) -> Result<(), Refusal> {
        let claim = self.provenance.claim(item, claim)?;
        for lane in claim.lanes.iter() {
            self.provenance.details.has_lane_claim = true;
            if lane.head > claim.floor && self.claimed.len() < MAX_CLAIMED {
                self.claimed
                    .insert((lane.lane_id, lane.head), Entry { item, point: claim.head, time_ms: claim.as_of_ms });
            }
        }
        Ok(())
    }

    /// The signed objects of a page can contradict others. Its records count for no subscription.
    #[inline(never)]
    pub fn page(&mut self, item: usize, bytes: &[u8]) -> Result<(), Refusal> {
        let (page, provenance) = (RangePage::from_bytes(bytes)?, &mut self.provenance);
        for entry in page.entries.into_vec() {
            if let RangeEntry::Skip(claim) = entry {
                provenance.claim(item, claim)?;
                continue;
            }
            let object: HeldObject = match &entry {
                RangeEntry::Record(record) => match record.append_receipt {
                    Some(receipt) => receipt.into(),
                    None => continue,
                },
                RangeEntry::Checkpoint(frame) => frame.receipt.into(),
                RangeEntry::Transition(transition) => (*transition).into(),
                RangeEntry::Link(receipt) => (*receipt).into(),
                RangeEntry::Skip(_) => continue,
            };
            let object = provenance.hold_at_any_view(item, object)?;
            let (RangeEntry::Checkpoint(frame), Some(receipt)) = (&entry, object.into_checkpoint()) else { continue };
            if !frame.lanes.is_empty() {
                verify_lane_proofs(&receipt, &frame.lanes)?;
            }
            for proof in frame.lanes.iter() {
                if let Some(payload) = proof.payload {
                    provenance.batch_record(item, &receipt, (proof.lane_id, payload.lane_last_sequence));
                }
            }
        }
        if let RangeEnd::Floor(object) | RangeEnd::Head(object) = page.end {
            provenance.hold_at_any_view(item, object)?;
        }
        Ok(())
    }

    /// Reports the first claimed record of each lane that a standard replay has passed without receiving it.
    #[inline(never)]
    pub fn find_withheld(&mut self) {
        let mut reported = None;
        for (&(lane, head), &Entry { item, .. }) in core::mem::take(&mut self.claimed).iter() {
            let sequence = head.next_sequence.saturating_sub(1);
            let at = StreamPoint { broker_epoch: 0, next_sequence: sequence };
            let is_new = reported != Some(lane);
            if is_new && self.provenance.claims.lacks(lane, at) && self.has_passed(&lane, sequence, item) {
                reported = Some(lane);
                self.find(item, VerifyError::LaneWithheld);
            }
        }
    }

    /// The record was retained at the item `claim`. It may have expired before a later subscription opened.
    fn has_passed(&self, lane: &Bytes32, sequence: u64, claim: usize) -> bool {
        self.provenance.details.covered.iter().any(|(&(at, _), &[first, last])| {
            let Some(Subscription { request, item, .. }) = self.subscriptions.get(at) else { return false };
            let SubscriptionSource::StandardReplay(source) = &request.source else { return false };
            let asked = source.after.map_or(0, |after| after.sequence.saturating_add(1));
            source.scope.contains(lane) && (if *item < claim { asked } else { first }..last).contains(&sequence)
        })
    }
}
