//! A reader of a lane's latest records does not download all that it has missed.
//!
//! ```text
//! resume by a small page ─▶ it ends the range, or has few records ─▶ continue as any subscription
//!                        └▶ more is missing ─▶ verify its first batch ─▶ read the latest records, after a hole
//! ```
//! That first batch names the position by digest, so a rollback is still noticed. `position::history` has the holes.

use alloc::vec::Vec;

use remuda_position::{PositionKey, StreamPoint};
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeStart};
use remuda_wire::scope::LaneScope;

use super::Engine;
use crate::catch_up::{Leap, Reason};
use crate::subscription::Subscription;
use crate::trail::Trail;
use crate::Start;

/// The first page has room for the batches of other lanes that a provider serves without a jump.
const FIRST_PAGE_BYTES: u32 = 20 << 10;
const USUAL_RECORD_BYTES: u32 = 1 << 10;
/// The higher bits of an item number count the streams that this one has replaced.
const LAST_ITEM_BEFORE_HOLE: u64 = 1 << 38;

impl Subscription {
    /// The number of latest records that it would leap to, if it may.
    pub(super) fn leap_count(&self) -> Option<u32> {
        let Start::Last(count) = self.start else { return None };
        let has_room = self.boundary.revision().is_some() && self.boundary.last_item() < LAST_ITEM_BEFORE_HOLE;
        let is_allowed = self.catch_up.leap == Leap::Allowed && matches!(self.spec.scope(), LaneScope::Exact(_));
        (has_room && is_allowed).then_some(count)
    }
}

impl Engine {
    /// Says whether a new reader of a subscription wants only its latest records. Call it after each subscribe.
    /// The subscription may leave a hole if all its readers do, and only until it is live.
    pub fn allow_leap(&mut self, key: PositionKey, is_allowed: bool) {
        let Some(Subscription { catch_up, start, .. }) = self.subscriptions.get_mut(&key) else { return };
        match (catch_up.leap, *start) {
            (Leap::Unasked, Start::Last(count)) if is_allowed => {
                catch_up.leap = Leap::Allowed;
                catch_up.first_resumed_bytes = Some(FIRST_PAGE_BYTES + count * USUAL_RECORD_BYTES);
            }
            _ if is_allowed => {}
            _ => catch_up.leap = Leap::Refused,
        }
    }

    /// Whether the subscription leaves the range after the first batch of this page.
    pub(super) fn leaps_after(&self, key: &PositionKey, page: &RangePage) -> bool {
        let Some(subscription) = self.subscriptions.get(key) else { return false };
        let Some(count) = subscription.leap_count().and_then(|count| usize::try_from(count).ok()) else { return false };
        let mut records = page.entries.iter().filter(|entry| matches!(entry, RangeEntry::Record(_)));
        // An audit links every frame, and an unconfirmed append needs its batch.
        let needs_all = self.recorder.as_ref().is_some_and(|(recorded, _)| recorded == key)
            || self.outbox.first_provisional(|lane| subscription.spec.scope().contains(lane)).is_some();
        matches!(page.end, RangeEnd::More(_)) && records.nth(count).is_some() && !needs_all
    }

    /// Ends the range. The subscription opens at its latest records once the verified batches are stored.
    pub(super) fn prepare_leap(&mut self, key: PositionKey, now_ms: u64) {
        let passed = self.subscriptions.get_mut(&key).and_then(|it| it.passed.take());
        self.switch_source(key, now_ms);
        if let Some(subscription) = self.subscriptions.get_mut(&key) {
            subscription.passed = passed;
            subscription.catch_up.reason = Reason::Leap;
        }
    }

    /// Leaves the position, and returns the start of the range. Leaving that range without a commit undoes it.
    pub(super) fn leap(&mut self, key: PositionKey) -> Option<RangeStart> {
        let subscription = self.subscriptions.get_mut(&key)?;
        // With this reason, the session takes over if the request fails.
        subscription.catch_up.reason = Reason::Speed;
        let count = subscription.leap_count()?;
        subscription.boundary.leave();
        subscription.trail = Trail::default();
        Some(RangeStart::Last(count))
    }

    /// Resumes at the position instead, unless the latest records all follow it. Returns whether it has done so.
    pub(super) fn refuses_leap(&mut self, key: PositionKey, page: &RangePage, now_ms: u64) -> bool {
        let subscription = self.subscriptions.get_mut(&key).filter(|it| it.catch_up.asked_from.is_none());
        let Some(subscription) = subscription.filter(|it| it.planned().is_leaping()) else { return false };
        let position = subscription.boundary.durable().end();
        let first = page.entries.first();
        if matches!(first, Some(RangeEntry::Record(it)) if Some(StreamPoint::before(it.record_id)) >= position) {
            return false;
        }
        subscription.catch_up.leap = Leap::Refused;
        self.switch_source(key, now_ms);
        true
    }
}

/// Keeps the entries through the first one that is signed. It keeps none if a jump comes first.
pub(super) fn keep_first_link(entries: &mut Vec<RangeEntry>) {
    let is_signed = |entry: &RangeEntry| match entry {
        RangeEntry::Record(record) => record.append_receipt.is_some(),
        _ => matches!(entry, RangeEntry::Checkpoint(_)),
    };
    let signed = entries.iter().take_while(|entry| !matches!(entry, RangeEntry::Summary(_))).position(is_signed);
    entries.truncate(signed.map_or(0, |at| at + 1));
}
