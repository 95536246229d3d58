//! Many subscriptions to named lanes share one subscription at the provider, their feed.
//! This is the feed of a fast stream. `relay.rs` has what differs on a standard stream.
//!
//! ```text
//! own range ─▶ head ─▶ position stored ─▶ member: gets the batches with its records, and the transitions
//! live on its own subscription ─────────┘    ├─ the feed fails verification ─▶ the same failure
//!                                            └─ any other fault ─▶ its own subscription, until the next session
//! ```
//! Each batch is downloaded and verified once. A member keeps its position, its item numbers and its assurance.
//! The feed opens again for a member that is behind it, or whose lanes it lacks. The others ignore the repeated batches.

use alloc::boxed::Box;
use alloc::vec::Vec;

use remuda_position::{Boundary, DeliveredRecord, Evidence, PositionKey, StreamPoint};
use remuda_session::{CloseCause, ErrorKind, Transport};
use remuda_verify::coverage::Point;
use remuda_verify::fast::{AdoptedTransition, Assurance, Lead, Share, VerifiedBatch};
use remuda_wire::audit::HeldObject;
use remuda_wire::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use remuda_wire::grant::Verb;
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::{Refusal, VerifyError};
use remuda_wire::Bytes32;

use super::Engine;
use crate::catch_up::{Reason, Target};
use crate::event::{BatchSummary, Connection, Event, TransitionSummary};
use crate::feed::{Feed, Source};
use crate::subscription::{Load, Subscription, SubscriptionSpec, SubscriptionState};
use crate::trail::Trail;
use crate::work::{Told, Waiting};
use crate::{Failure, Start};

/// Up to this many subscriptions go on their own. A feed would save them little.
const FEW_SUBSCRIPTIONS: usize = 3;
/// A feed of more lanes follows the whole stream if it may. Their proofs would cost more than the other lanes' records.
const PROVEN_LANES: usize = 8;
/// The position of a member without new records is stored this long after a batch. A reload proves that stretch again.
const QUIET_STORE_MS: u64 = 30_000;

impl Subscription {
    /// Whether it stores named lanes.
    const fn suits_feed(&self) -> bool {
        let has_lanes = matches!(
            self.spec,
            SubscriptionSpec::ScopedProofs(_)
                | SubscriptionSpec::StandardReplay(LaneScope::Exact(_) | LaneScope::Set(_))
        );
        has_lanes && !self.is_internal() && !self.is_transient
    }

    /// The checkpoint or transition that its next batch must name.
    fn link(&self) -> Option<Point> {
        let boundary = self.planned();
        // Transitions alone do not begin a position.
        let genesis = self.catch_up.joined.map(|(_, head)| head).filter(|_| self.start == Start::First);
        let (position, digest) = boundary.point().zip(boundary.tail()).or(genesis.zip(self.catch_up.joined_tail))?;
        Some(Point { position, digest })
    }

    /// Whether it is at the head of its own subscription, and a cursor names its position.
    fn can_move_to_feed(&self) -> bool {
        self.source.is_own()
            && self.spec.is_fast()
            && self.state == SubscriptionState::Live
            && self.is_caught_up() != Some(false)
            && self.boundary.cursor().is_some()
            && !self.catch_up.lacks_cursor
            && !self.is_stalled
    }
}

impl Engine {
    /// Whether the application has enough subscriptions for a feed.
    pub fn has_many_subscriptions(&self) -> bool {
        let is_stored = |it: &&Subscription| !it.is_internal() && !it.is_transient;
        self.subscriptions.values().filter(is_stored).nth(FEW_SUBSCRIPTIONS).is_some()
    }

    /// Whether a subscription is to get its live batches from a feed. An audit needs the frames of a recorded one.
    pub(super) fn wants_feed(&self, key: &PositionKey) -> bool {
        let grant = &self.config.grant;
        let is_allowed = |it: &Subscription| {
            it.suits_feed()
                && it.alone_in != Some(self.sessions)
                && grant.lane_scope.allows_all(&it.spec.scope())
                && (it.spec.is_fast() && !self.is_on_long_poll() || self.has_ranges(&it.spec.scope()))
        };
        self.has_many_subscriptions()
            && grant.verbs.contains(Verb::Replay)
            && self.recorder.as_ref().is_none_or(|(recorded, _)| recorded != key)
            && self.subscriptions.get(key).is_some_and(is_allowed)
    }

    /// Ends the range of a subscription that has reached `head`. Returns false if it opens on its own instead.
    pub(super) fn await_feed(&mut self, key: PositionKey, head: StreamPoint) -> bool {
        let has_link = self.subscriptions.get(&key).is_some_and(|it| it.link().is_some() || !it.spec.is_fast());
        if !has_link || !self.wants_feed(&key) {
            return false;
        }
        self.leave_own_source(key, Target::At(head));
        true
    }

    /// The verified batches stay. Returns the subscription's id in the session, if it had one.
    fn leave_own_source(&mut self, key: PositionKey, target: Target) -> Option<Bytes32> {
        let passed = self.subscriptions.get_mut(&key)?.passed.take();
        let left = self.detach(key);
        let subscription = self.subscriptions.get_mut(&key)?;
        subscription.passed = passed;
        subscription.discarded = 0;
        subscription.catch_up.target = target;
        subscription.source = Source::Joining;
        left
    }

    /// Lets subscriptions join, stores the positions that are due, and closes the feeds without members.
    pub(super) fn tend_feeds(&mut self, now_ms: u64) {
        let is_free = |engine: &Self| engine.in_session && matches!(engine.waiting, Waiting::Nothing);
        if !is_free(self) {
            return;
        }
        let mut left = Vec::new();
        // A feed that opens behind a held poll ends the session. On long-poll, members therefore join only after a range.
        if self.has_many_subscriptions() && !self.is_on_long_poll() {
            for key in self.keys_of(&Subscription::can_move_to_feed) {
                if let Some(it) = self.subscriptions.get(&key).filter(|_| self.wants_feed(&key)) {
                    left.push(self.leave_own_source(key, it.catch_up.target));
                }
            }
        }
        for key in self.keys_of(&|it| matches!(it.source, Source::Joining) && it.passed.is_none()) {
            if self.subscriptions.get(&key).is_some_and(|it| it.spec.is_fast()) {
                self.join_feed(key, &mut left, now_ms);
            } else {
                self.join_relay(key, &mut left, now_ms);
            }
        }
        for feed in self.feeds.iter().map(|feed| feed.key).collect::<Vec<_>>() {
            if self.subscriptions.values().any(|it| it.source.feed() == Some(feed)) {
                self.store_quiet_members(feed, now_ms);
                left.push(self.narrow_feed(feed, now_ms));
            } else {
                left.push(self.remove_feed(feed));
            }
        }
        self.forget_rejoined(now_ms);
        self.close_at_provider(left, now_ms);
    }

    fn is_on_long_poll(&self) -> bool {
        self.connection == Connection::Open { transport: Transport::LongPoll }
    }

    /// The next session must open the feeds before it holds a poll. It would otherwise be given up for them again.
    pub(super) fn note_rejoining(&mut self, cause: &CloseCause) {
        let is_given_up = matches!(cause, CloseCause::PollGivenUp);
        self.rejoining = self.keys_of(&|it| is_given_up && !it.source.is_own());
    }

    /// Nothing waits for a member that has a feed, has opened on its own, or must wait itself.
    pub(super) fn forget_rejoined(&mut self, now_ms: u64) {
        let is_on_its_way = |it: &Subscription| match it.state {
            SubscriptionState::Due { at_ms, .. } => at_ms <= now_ms && it.source.is_own(),
            SubscriptionState::Opening => it.catch_up.is_reading || matches!(it.source, Source::Joining),
            SubscriptionState::Live | SubscriptionState::Failed => false,
        };
        self.rejoining.retain(|key| self.subscriptions.get(key).is_some_and(is_on_its_way));
    }

    /// When [`Self::tend_feeds`] next has positions to store.
    pub(super) fn tends_feeds_at(&self) -> Option<u64> {
        self.feeds.iter().filter_map(|feed| feed.store_at_ms).min()
    }

    fn keys_of(&self, is_wanted: &dyn Fn(&Subscription) -> bool) -> Vec<PositionKey> {
        self.subscriptions.iter().filter(|(_, it)| is_wanted(it)).map(|(key, _)| *key).collect()
    }

    pub(super) fn members_of(&self, feed: PositionKey) -> Vec<PositionKey> {
        self.keys_of(&|it| it.source.feed() == Some(feed))
    }

    fn can_follow_all_lanes(&self) -> bool {
        // Without range reads, a member may be far behind.
        self.config.grant.lane_scope == LaneScope::Any && self.has_ranges(&LaneScope::Any)
    }

    /// The number of a feed that suits, and has room for these lanes. It adds a feed if none has.
    pub(super) fn feed_for(
        &mut self,
        lanes: &[Bytes32],
        spec: &SubscriptionSpec,
        suits: &dyn Fn(&Feed) -> bool,
    ) -> usize {
        let is_fast = spec.is_fast();
        let has_room = |feed: &Feed| {
            let added = lanes.iter().filter(|lane| feed.lanes.binary_search(lane).is_err()).count();
            feed.lanes.len() + added <= MAX_PROOF_LANES_PER_SUBSCRIPTION
        };
        let has_no_limit = is_fast && self.can_follow_all_lanes();
        let takes = |feed: &Feed| feed.is_fast == is_fast && suits(feed) && (has_no_limit || has_room(feed));
        if let Some(number) = self.feeds.iter().position(takes) {
            return number;
        }
        let key = PositionKey(self.fresh_id());
        let mut subscription = Subscription::new(spec.clone(), Boundary::empty(key));
        subscription.is_feed = true;
        subscription.load = Load::Done;
        subscription.state = SubscriptionState::Due { attempt: 0, at_ms: 0 };
        self.subscriptions.insert(key, subscription);
        self.feeds.push(Feed {
            key,
            is_fast,
            lanes: Vec::new(),
            head: StreamPoint::START,
            receipt: None,
            store_at_ms: None,
        });
        self.feeds.len() - 1
    }

    /// A subscription waits while its feed opens, so that one request serves all that have come meanwhile.
    fn join_feed(&mut self, key: PositionKey, left: &mut Vec<Option<Bytes32>>, now_ms: u64) -> Option<()> {
        let member = self.subscriptions.get(&key)?;
        let (link, spec, boundary) = (member.link()?, member.spec.clone(), member.boundary.clone());
        let head = member.catch_up.joined.map_or(link.position, |(_, head)| head);
        let scope = spec.scope();
        let trail = member.trail.links();
        let lanes = scope.lanes()?;
        let number = self.feed_for(lanes, &spec, &|_| true);
        let can_follow_all = self.can_follow_all_lanes();
        let feed = self.feeds.get_mut(number)?;
        let source = self.subscriptions.get_mut(&feed.key).filter(|it| it.state != SubscriptionState::Opening)?;

        let is_behind = feed.lanes.is_empty() || boundary.point() < source.boundary.point();
        let is_covered = source.spec.scope().covers(&scope);
        feed.add_lanes(lanes);
        feed.head = feed.head.max(head);
        if !is_covered {
            let is_whole = can_follow_all && feed.lanes.len() > PROVEN_LANES;
            source.spec =
                if is_whole { SubscriptionSpec::FullStream } else { SubscriptionSpec::of_lanes(&feed.lanes)? };
        }
        if is_behind {
            source.start = if boundary.revision().is_some() { Start::Now } else { Start::First };
            source.boundary = boundary;
            source.catch_up.joined_tail = Some(link.digest);
            source.trail = trail;
        }
        let feed_key = feed.key;
        if is_behind || !is_covered {
            left.push(self.reopen_feed(number, now_ms));
        }

        let member = self.subscriptions.get_mut(&key)?;
        member.catch_up.joined = None;
        member.source = Source::Feed(feed_key, Share::new(link));
        if self.subscriptions.get(&feed_key)?.state == SubscriptionState::Live {
            self.make_live(key, now_ms);
        }
        Some(())
    }

    /// Returns the id that the feed had in the session.
    pub(super) fn reopen_feed(&mut self, number: usize, now_ms: u64) -> Option<Bytes32> {
        let Feed { key, head, .. } = *self.feeds.get(number)?;
        let source = self.subscriptions.get_mut(&key)?;
        source.catch_up.joined = Some((self.sessions, head));
        source.state = SubscriptionState::Due { attempt: 0, at_ms: now_ms };
        self.detach(key)
    }

    /// A feed of the whole stream goes back to its lanes once most members have left. Returns the id that it had.
    fn narrow_feed(&mut self, key: PositionKey, now_ms: u64) -> Option<Bytes32> {
        let is_whole = |it: &&Subscription| it.spec == SubscriptionSpec::FullStream && it.boundary.cursor().is_some();
        self.subscriptions.get(&key).filter(is_whole).filter(|it| it.state == SubscriptionState::Live)?;
        let mut lanes = Vec::new();
        for member in self.subscriptions.values().filter(|it| it.source.feed() == Some(key)) {
            lanes.extend_from_slice(member.spec.scope().lanes()?);
            // Only half, so that a list that opens and closes does not reopen the feed each time.
            if lanes.len() > PROVEN_LANES / 2 {
                return None;
            }
        }
        let number = self.feeds.iter().position(|feed| feed.key == key)?;
        let feed = self.feeds.get_mut(number)?;
        feed.lanes.clear();
        feed.add_lanes(&lanes);
        self.subscriptions.get_mut(&key)?.spec = SubscriptionSpec::of_lanes(&feed.lanes)?;
        self.reopen_feed(number, now_ms)
    }

    /// The members that have waited for their feed are live with it.
    pub(super) fn feed_went_live(&mut self, feed: PositionKey, now_ms: u64) {
        for key in self.members_of(feed) {
            self.make_live(key, now_ms);
        }
    }

    pub(super) fn make_live(&mut self, key: PositionKey, now_ms: u64) {
        let Some(member) = self.subscriptions.get_mut(&key).filter(|it| it.state != SubscriptionState::Live) else {
            return;
        };
        member.state = SubscriptionState::Live;
        member.live_since_ms = now_ms;
        self.went_live(key, now_ms);
        self.tell(Event::StatusChanged);
    }

    /// Gives each member its records of a batch. One transaction stores them all.
    pub(super) fn share_batch(
        &mut self,
        feed: PositionKey,
        batch: &VerifiedBatch<DeliveredRecord>,
        summary: &BatchSummary,
        now_ms: u64,
    ) {
        let Some(state) = self.feeds.iter_mut().find(|it| it.key == feed) else { return };
        let receipt = **batch.receipt();
        state.receipt = Some(receipt);
        state.store_at_ms.get_or_insert(now_ms.saturating_add(QUIET_STORE_MS));
        let mut lanes: Vec<_> = batch.records().iter().map(|record| record.delivery().header.lane_id).collect();
        lanes.sort_unstable();
        let (mut parts, mut was_stalled) = (Vec::new(), false);
        for (key, member) in self.subscriptions.iter_mut() {
            let (Source::Feed(of, share), SubscriptionSpec::ScopedProofs(scope)) = (&mut member.source, &member.spec)
            else {
                continue;
            };
            if *of != feed {
                continue;
            }
            let is_own = |record: &DeliveredRecord| scope.lanes().contains(&record.delivery().header.lane_id);
            let has_records = scope.lanes().iter().any(|lane| lanes.binary_search(lane).is_ok());
            parts.extend(share.take_batch(batch, has_records.then_some(is_own)).transpose().map(|part| (*key, part)));
            if core::mem::take(&mut member.is_stalled) {
                (member.failure, was_stalled) = (None, true);
            }
        }
        for (key, part) in parts {
            let given = part.map_err(Refusal::from).and_then(|(lead, part)| {
                let summary = BatchSummary { records: part.records().len(), assurance: Assurance::LaneSet, ..*summary };
                self.give_lead(key, lead, now_ms)?;
                self.give(key, part, Some(Told::Batch(summary, Box::new(receipt))), Some(receipt.into()), now_ms)
            });
            if given.is_err() {
                self.go_alone(key, now_ms);
            }
        }
        if was_stalled {
            self.tell(Event::StatusChanged);
        }
    }

    /// Gives each member a transition that is new to it.
    pub(super) fn share_transition(&mut self, feed: PositionKey, adopted: &AdoptedTransition, now_ms: u64) {
        for key in self.members_of(feed) {
            if self.give_transition(key, adopted, now_ms).is_err() {
                self.go_alone(key, now_ms);
            }
        }
    }

    fn give_transition(&mut self, key: PositionKey, adopted: &AdoptedTransition, now_ms: u64) -> Result<(), Refusal> {
        let Some(Source::Feed(_, share)) = self.subscriptions.get_mut(&key).map(|it| &mut it.source) else {
            return Ok(());
        };
        let Some(lead) = share.take_transition(adopted)? else { return Ok(()) };
        self.give_lead(key, lead, now_ms)?;
        let transition = adopted.transition();
        // Without a checkpoint, a position ignores a transition that does not follow it.
        if self.plan(key, adopted.clone())?.is_none() && transition.last_durable_sequence.is_some() {
            return Err(VerifyError::TransitionCheckpoint.into());
        }
        let from_epoch = transition.previous_lineage.map(|lineage| lineage.broker_epoch);
        let returned = from_epoch.map_or(0, |epoch| self.return_void_appends(key, epoch));
        let (kind, to_epoch) = (transition.kind, transition.replacement_broker_epoch);
        let told = Told::Transition(TransitionSummary { kind, from_epoch, to_epoch, returned });
        self.give(key, adopted.clone(), Some(told), Some((**transition).into()), now_ms)
    }

    fn give_lead(&mut self, key: PositionKey, lead: Lead, now_ms: u64) -> Result<(), Refusal> {
        let Some(span) = lead else { return Ok(()) };
        let receipt =
            self.feeds.iter().filter_map(|feed| feed.receipt).find(|it| Point::after(it).digest == span.digest());
        if let Some(member) = self.subscriptions.get_mut(&key) {
            member.trail = Trail::default();
        }
        self.give(key, span, None, receipt.map(HeldObject::from), now_ms)
    }

    /// Moves a member past `evidence`, which ends with `receipt`. [`Self::commit_passed`] stores that.
    fn give(
        &mut self,
        key: PositionKey,
        evidence: impl Evidence,
        told: Option<Told>,
        receipt: Option<HeldObject>,
        now_ms: u64,
    ) -> Result<(), Refusal> {
        let admission = self.plan(key, evidence)?;
        if let Some((member, admission)) = self.subscriptions.get_mut(&key).zip(admission) {
            let told = told.map(|told| (told, admission.planned().last_item()));
            member.passed = Some(member.join_passed(admission, told, now_ms));
            member.trail.note(receipt.as_slice());
        }
        Ok(())
    }

    fn store_quiet_members(&mut self, feed: PositionKey, now_ms: u64) {
        let state = self.feeds.iter_mut().find(|it| it.key == feed);
        if state.and_then(|it| it.store_at_ms.take_if(|at_ms| *at_ms <= now_ms)).is_none() {
            return;
        }
        for key in self.members_of(feed) {
            self.pass_quiet_span(key, now_ms);
        }
    }

    /// Moves every member past the batches without its records, because its feed ends.
    pub(super) fn pass_quiet_spans(&mut self, now_ms: u64) {
        for key in self.keys_of(&|it| it.source.feed().is_some()) {
            // The position of such a member is about to change.
            if !self.is_committing(&key) {
                self.pass_quiet_span(key, now_ms);
            }
        }
    }

    fn pass_quiet_span(&mut self, key: PositionKey, now_ms: u64) {
        let Some(Source::Feed(_, share)) = self.subscriptions.get_mut(&key).map(|it| &mut it.source) else { return };
        let lead = share.take_span();
        if self.give_lead(key, lead, now_ms).is_err() {
            self.go_alone(key, now_ms);
        }
    }

    /// A member's own subscription meets the same fault, with the evidence and the remedy for that member's position.
    pub(super) fn go_alone(&mut self, key: PositionKey, now_ms: u64) {
        self.detach(key);
        if let Some(member) = self.subscriptions.get_mut(&key) {
            member.alone_in = Some(self.sessions);
            member.catch_up.reason = Reason::None;
            member.state = SubscriptionState::Due { attempt: 0, at_ms: now_ms };
        }
        self.tell(Event::StatusChanged);
    }

    /// Ends a feed that has failed.
    pub(super) fn feed_failed(&mut self, feed: PositionKey, failure: &Failure, now_ms: u64) {
        let finding = self.subscriptions.get_mut(&feed).and_then(|it| it.finding.take());
        let members = self.members_of(feed);
        // A standard feed's cursor is not its members'. Their range reads show whether they have missed a record.
        let is_overtaken =
            failure.code == ErrorKind::CursorTooOld.code() && self.feeds.iter().any(|it| it.key == feed && !it.is_fast);
        let left = self.remove_feed(feed);
        if let Some(first) = members.first().and_then(|key| self.subscriptions.get_mut(key)) {
            first.finding = finding.or(first.finding.take());
        }
        for key in members {
            if failure.is_verdict() || failure.may_pass() {
                self.subscription_failed(key, failure.clone(), now_ms);
            } else if !is_overtaken || !self.catch_up(key, Reason::Position, now_ms) {
                self.go_alone(key, now_ms);
            }
        }
        self.close_at_provider([left], now_ms);
    }

    /// Returns its id in the session, if it had one.
    fn remove_feed(&mut self, feed: PositionKey) -> Option<Bytes32> {
        let left = self.detach(feed);
        self.subscriptions.remove(&feed);
        self.feeds.retain(|it| it.key != feed);
        left
    }
}
