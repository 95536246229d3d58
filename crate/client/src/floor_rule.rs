//! Decides from the owner's facts whether the records behind a signed floor can have expired.

use alloc::vec::Vec;

use remuda_verify::signature::verify_signature;
use remuda_wire::audit::HeldObject;
use remuda_wire::bound::MAX_CLOCK_SKEW_MS;
use remuda_wire::range::{RangeEntry, RangePage, StreamPoint};
use remuda_wire::retention::StandardRetentionAnchor;
use remuda_wire::{Bytes32, Signed};

/// The owner's word on expired records. The default accepts every signed floor.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
pub struct FloorRule {
    /// Only records from before this time can have expired. Zero if none can have, and `None` if the owner does not know.
    pub(crate) expired_before_ms: Option<u64>,
    /// Whether the provider serves the receipts before a floor and before a page.
    pub(crate) has_predecessors: bool,
    /// The floors of a standard stream through this sequence may lack their receipts.
    pub(crate) undated_floor: u64,
    /// The owner has accepted the loss of the records before this point.
    pub(crate) accepted_floor: Option<StreamPoint>,
    /// By the owner's clock, the records from this point on are too young to have expired.
    pub(crate) retained_from: Option<StreamPoint>,
    /// How far the provider's dates may be ahead of the owner's clock.
    pub(crate) ahead_ms: u64,
}

impl FloorRule {
    pub(crate) const UNKNOWN: Self = Self {
        expired_before_ms: None,
        has_predecessors: false,
        undated_floor: 0,
        accepted_floor: None,
        retained_from: None,
        ahead_ms: 0,
    };

    /// Whether the floor of `anchor` covers a record that is too young to have expired.
    ///
    /// `predecessors` is `None` if the provider was not asked for them. `known` is the place and date of a verified record.
    pub(crate) fn refuses(
        &self,
        anchor: &HeldObject,
        predecessors: Option<&[HeldObject]>,
        known: Option<(StreamPoint, u64)>,
    ) -> bool {
        let (Some(limit_ms), Some(floor)) = (self.expired_before_ms, floor_of(anchor)) else { return false };
        if Some(floor) <= self.accepted_floor {
            return false;
        }
        let is_young = |at_ms: u64| at_ms.saturating_sub(self.ahead_ms).saturating_sub(MAX_CLOCK_SKEW_MS) >= limit_ms;
        limit_ms == 0
            || self.retained_from.is_some_and(|from| from < floor)
            || predecessors.is_some_and(|it| date(anchor, it).is_none_or(is_young))
            || known.is_some_and(|(at, at_ms)| at < floor && is_young(at_ms))
    }

    /// The predecessors of a page. An anchor replaces a receipt only if `key` has signed it, and an earlier release has
    /// deleted that receipt.
    pub(crate) fn predecessors(&self, page: &RangePage, stream_id: &Bytes32, key: &Bytes32) -> Vec<HeldObject> {
        let is_undated = |floor: &StandardRetentionAnchor| {
            (1..=self.undated_floor).contains(&floor.first_retained_sequence)
                && floor.stream_id == *stream_id
                && verify_signature(key, &floor.digest().0, &floor.signature).is_ok()
        };
        let objects = page.entries.iter().filter_map(|entry| match entry {
            RangeEntry::Predecessor(HeldObject::StandardRetentionAnchor(floor)) if !is_undated(floor) => None,
            RangeEntry::Predecessor(object) => Some(*object),
            _ => None,
        });
        objects.collect()
    }
}

/// The point before the first retained record.
pub(crate) const fn floor_of(anchor: &HeldObject) -> Option<StreamPoint> {
    let (broker_epoch, next_sequence) = match anchor {
        HeldObject::FastRetentionAnchor(it) => (it.broker_epoch, it.first_retained_sequence),
        HeldObject::StandardRetentionAnchor(it) => (0, it.first_retained_sequence),
        _ => return None,
    };
    Some(StreamPoint { broker_epoch, next_sequence })
}

/// When the last record behind a floor was committed. `None` unless the anchor names the last predecessor by its digest.
/// It is zero for a floor that stands for its own receipt, because the owner has accepted that floor.
pub(crate) fn date(anchor: &HeldObject, predecessors: &[HeldObject]) -> Option<u64> {
    let (is_named, at_ms) = match (anchor, predecessors.last()) {
        (HeldObject::FastRetentionAnchor(anchor), Some(HeldObject::CheckpointReceipt(it))) => {
            let floor = (anchor.broker_epoch, anchor.first_retained_sequence.checked_sub(1));
            (
                anchor.previous_checkpoint == it.digest() && floor == (it.broker_epoch, Some(it.last_sequence)),
                it.committed_at_ms,
            )
        }
        (HeldObject::StandardRetentionAnchor(anchor), Some(HeldObject::AppendReceipt(it))) => {
            let named = anchor.previous_lane_receipt.unwrap_or(anchor.previous_global_receipt);
            let last = anchor.first_retained_sequence.checked_sub(1);
            (named == it.digest() && last == Some(it.record_id.sequence()), it.committed_at_ms)
        }
        (_, last) => (last == Some(anchor) && matches!(anchor, HeldObject::StandardRetentionAnchor(_)), 0),
    };
    is_named.then_some(at_ms)
}
