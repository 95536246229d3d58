//! The feed of a standard stream passes each record on to the members that have its lane.
//!
//! A record has its own receipt, so each member verifies its records as if it were open at the provider.
//! The feed only saves subscriptions. Its cursor comes from unsigned heads, which can delay a record but prove nothing:
//! a member's next record must still name its last one.

use alloc::rc::Rc;
use alloc::vec::Vec;

use remuda_position::{PositionKey, StreamPoint};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::record::{RecordId, StandardRecordId};
use remuda_wire::request::{OpenSubscriptionRequest, SubscriptionSource};
use remuda_wire::{Bytes32, ProviderEpoch};

use super::Engine;
use crate::catch_up::Reason;
use crate::feed::{Feed, Source};
use crate::subscription::{SubscriptionSpec, SubscriptionState};
use crate::work::Work;

/// A member and its feed may be this many records apart. The feed then repeats at most that many.
const REPEATED_RECORDS: u64 = 256;

const fn is_near(one: StreamPoint, other: StreamPoint) -> bool {
    one.next_sequence.abs_diff(other.next_sequence) <= REPEATED_RECORDS
}

impl Engine {
    /// Notes that the stream has reached this point.
    pub(super) fn hear_of(&mut self, head: StreamPoint) {
        self.heard_head = self.heard_head.max(head);
    }

    /// Lets a subscription join that has read its lanes to their end.
    pub(super) fn join_relay(&mut self, key: PositionKey, left: &mut Vec<Option<Bytes32>>, now_ms: u64) -> Option<()> {
        let member = self.subscriptions.get_mut(&key)?;
        let (_, lanes_end) = member.catch_up.joined?;
        let own_end = member.boundary.end().unwrap_or(StreamPoint::START);
        if own_end < lanes_end {
            // The range has left out records that it names. A feed would start after them.
            self.go_alone(key, now_ms);
            return Some(());
        }
        // Its last page has shown every record that the client had heard of when it asked.
        let complete_to = own_end.max(member.catch_up.heard_head);
        let is_repeated = member.catch_up.is_repeated;
        if !is_repeated && !is_near(complete_to, self.heard_head.max(complete_to)) {
            // A feed from there would repeat the history of its other lanes. One more page brings it near.
            member.catch_up.is_repeated = true;
            member.catch_up.reason = Reason::Speed;
            self.switch_source(key, now_ms);
            return Some(());
        }
        let spec = member.spec.clone();
        let scope = spec.scope();
        let number = self.feed_for(scope.lanes()?, &spec, &|feed| is_near(feed.head, complete_to));
        let feed = self.feeds.get_mut(number)?;
        let source = self.subscriptions.get_mut(&feed.key).filter(|it| it.state != SubscriptionState::Opening)?;

        let feed_key = feed.key;
        let is_behind = feed.lanes.is_empty() || complete_to < feed.head;
        if is_behind {
            feed.head = complete_to;
        }
        if feed.add_lanes(scope.lanes()?) || is_behind {
            source.spec = SubscriptionSpec::StandardReplay(SubscriptionSpec::of_lanes(&feed.lanes)?.scope());
            left.push(self.reopen_feed(number, now_ms));
        }

        let member = self.subscriptions.get_mut(&key)?;
        member.catch_up.is_repeated = false;
        member.source = Source::Relay(feed_key, own_end);
        if let Err(failure) = self.open(key, now_ms) {
            self.subscription_failed(key, failure, now_ms);
        } else if self.subscriptions.get(&feed_key)?.state == SubscriptionState::Live {
            self.make_live(key, now_ms);
        }
        Some(())
    }

    /// Queues a record of a feed for its members. Returns a record of any other subscription.
    pub(super) fn relay(&mut self, delivery: RecordDelivery) -> Option<RecordDelivery> {
        let key = self.routes.get(&delivery.subscription_id).copied();
        let is_relay = |feed: &&mut Feed| Some(feed.key) == key && !feed.is_fast;
        let (Some(feed), RecordId::Standard(_)) = (self.feeds.iter_mut().find(is_relay), delivery.record_id) else {
            return Some(delivery);
        };
        let at = StreamPoint::before(delivery.record_id);
        feed.head = feed.head.max(at.next());
        for member in self.subscriptions.values_mut() {
            let (Source::Relay(of, next), SubscriptionSpec::StandardReplay(scope), Some(subscription_id)) =
                (&mut member.source, &member.spec, member.subscription_id)
            else {
                continue;
            };
            if *of == feed.key && *next <= at && scope.contains(&delivery.header.lane_id) {
                *next = at.next();
                self.work.push_back(Work::Delivery(Rc::new(RecordDelivery { subscription_id, ..delivery.clone() })));
            }
        }
        self.hear_of(at.next());
        None
    }
}

/// A feed has no position, so it asks for the records after those that it has passed on.
pub(super) fn set_cursor(request: &mut OpenSubscriptionRequest, feed: &Feed) {
    if let SubscriptionSource::StandardReplay(source) = &mut request.source {
        let last = feed.head.next_sequence.checked_sub(1);
        source.after = last.map(|sequence| StandardRecordId { provider_epoch: ProviderEpoch, sequence });
    }
}
