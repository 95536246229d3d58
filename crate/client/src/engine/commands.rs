//! What an application asks for.

use alloc::vec::Vec;

use remuda_position::{Boundary, PositionKey, StoreError};
use remuda_session::Conditions;
use remuda_verify::group::mark_newcomer;
use remuda_wire::chain::Purpose;
use remuda_wire::erasure::mark_reader;
use remuda_wire::preimage::signing_key_id;
use remuda_wire::range::RangeStart;
use remuda_wire::request::SubscriptionSource;
use remuda_wire::request::{CloseSubscriptionRequest, RequestBody};
use remuda_wire::Bytes32;

use super::grant::grant_ran_out;
use super::range::prepare;
use super::series::Latest;
use super::{Engine, Output, Reread};
use crate::command::{Asker, CommandId, CommandOutcome, PendingRequest};
use crate::event::Event;
use crate::failure::Failure;
use crate::load::Loaded;
use crate::subscription::{Load, ProofScope, Subscription, SubscriptionSpec, SubscriptionState};
use crate::verifier::StreamFacts;
use crate::work::Waiting;
use crate::Start;

impl Engine {
    /// Subscribes; the position is loaded first. Subscribing to the same twice is once; a failed one starts again.
    pub fn subscribe(&mut self, spec: SubscriptionSpec) -> PositionKey {
        if let SubscriptionSpec::DeadLetters(group) = spec {
            self.begin_subscription(SubscriptionSpec::Group(group));
        }
        let is_consumer = matches!(spec, SubscriptionSpec::Group(_));
        let key = self.begin_subscription(spec);
        if is_consumer {
            self.consume(key);
        }
        key
    }

    /// As [`Engine::subscribe`], for a subscription to lanes that starts at `start` unless it has a position.
    pub fn subscribe_from(&mut self, spec: SubscriptionSpec, start: Start) -> PositionKey {
        let key = start.key(&spec, self.key_of(&spec));
        self.begin_from(key, spec, start)
    }

    /// As [`Engine::subscribe_from`]. It has a position of its own, under which 0.8.0 stored `claimed` items.
    pub fn subscribe_claimed(&mut self, scope: ProofScope, start: Start) -> PositionKey {
        let spec = SubscriptionSpec::ScopedProofs(scope);
        let key = start.key(&spec, self.key_of(&spec)).claimed();
        self.begin_from(key, spec, start)
    }

    fn begin_from(&mut self, key: PositionKey, spec: SubscriptionSpec, start: Start) -> PositionKey {
        if self.subscriptions.get(&key).is_none_or(|known| known.state == SubscriptionState::Failed) {
            self.begin_anew(key, spec, false);
            if let Some(subscription) = self.subscriptions.get_mut(&key) {
                subscription.start = start;
            }
        }
        key
    }

    fn begin_subscription(&mut self, spec: SubscriptionSpec) -> PositionKey {
        let key = self.key_of(&spec);
        let known = self.subscriptions.get(&key);
        if known.is_none_or(|known| known.state == SubscriptionState::Failed) {
            let is_wanted = known.is_some_and(|known| known.consumer.is_wanted);
            self.begin_anew(key, spec, is_wanted);
        }
        key
    }

    /// A subscription that knows of nothing but its database.
    pub(super) fn begin_anew(&mut self, key: PositionKey, spec: SubscriptionSpec, is_wanted: bool) {
        let mut subscription = Subscription::new(spec, Boundary::empty(key));
        subscription.consumer.is_wanted = is_wanted;
        self.subscriptions.insert(key, subscription);
        self.ask_load(key);
    }

    /// The key of a subscription's position.
    pub fn key_of(&self, spec: &SubscriptionSpec) -> PositionKey {
        spec.key(&self.config.context, &self.config.stream_id)
    }

    /// Reads a position; only after the commit that moves it, when one is under way.
    pub(super) fn ask_load(&mut self, key: PositionKey) {
        let committing = self.is_committing(&key);
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return };
        if committing {
            subscription.load = Load::Needed;
            subscription.state = SubscriptionState::Due { attempt: subscription.attempts, at_ms: 0 };
        } else {
            subscription.load = Load::Asked;
            subscription.state = SubscriptionState::Opening;
            self.outputs.push_back(Output::Load { key });
        }
    }

    /// Takes loaded positions: their subscriptions open as soon as there is a session.
    pub fn handle_loaded(&mut self, loaded: Vec<(PositionKey, Result<Loaded, StoreError>)>, now_ms: u64) {
        for (key, answer) in loaded {
            match answer {
                Ok(loaded) => self.take_loaded(key, loaded, now_ms),
                Err(error) => self.handle_load_failed(key, &error, now_ms),
            }
        }
        self.advance_hydrations(now_ms);
        self.open_due(now_ms);
    }

    fn take_loaded(&mut self, key: PositionKey, Loaded { opened, receipts }: Loaded, now_ms: u64) {
        self.note_receipts(key, &receipts);
        // Only what was asked for, and once: a later answer may be older than what was committed since.
        let Some(subscription) = self.subscriptions.get_mut(&key).filter(|it| it.load == Load::Asked) else { return };
        subscription.load = Load::Done;
        // Dead letters fail with their group, perhaps before their own load has ended.
        if subscription.state == SubscriptionState::Failed {
            return;
        }
        subscription.boundary =
            opened.position.map_or_else(|| Boundary::empty(key), |stored| Boundary::stored(key, stored));
        if subscription.start == Start::Now || subscription.start == Start::default_of(&subscription.spec) {
            subscription.boundary.expect_from(opened.expected_from);
        }
        let replays = subscription.spec.is_fast() || matches!(subscription.spec, SubscriptionSpec::StandardReplay(_));
        subscription.is_newcomer =
            replays && subscription.start == Start::First && subscription.boundary.revision().is_none();
        subscription.state = SubscriptionState::Due { attempt: subscription.attempts, at_ms: now_ms };
        self.tell(Event::StatusChanged);
    }

    /// A position could not be loaded: without it nothing is asked for, since nothing could be kept.
    pub fn handle_load_failed(&mut self, key: PositionKey, error: &StoreError, now_ms: u64) {
        if let Some(subscription) = self.subscriptions.get_mut(&key).filter(|it| it.load == Load::Asked) {
            subscription.load = Load::Needed;
            self.abandon_hydration(&key, &Failure::from(error));
            self.subscription_failed(key, Failure::from(error), now_ms);
        }
    }

    /// The network is said to be back: what waits to be tried again is tried now.
    pub fn handle_online(&mut self, now_ms: u64) {
        if let Some(retry_at_ms) = &mut self.chain_retry_at_ms {
            *retry_at_ms = now_ms;
        }
        if let Waiting::Key { retry_at_ms: Some(retry_at_ms), .. } = &mut self.waiting {
            *retry_at_ms = now_ms;
        }
        self.chain_attempts = 0;
        if let Reread::At(at_ms) = &mut self.chain_reread {
            *at_ms = now_ms;
        }
        for subscription in self.subscriptions.values_mut() {
            if let SubscriptionState::Due { at_ms, .. } = &mut subscription.state {
                *at_ms = now_ms;
            }
            if let Some(at_ms) = &mut subscription.catch_up.probe_at_ms {
                *at_ms = now_ms;
            }
            subscription.consumer.end_backoff(now_ms);
        }
        self.tails.values_mut().for_each(|tail| tail.end_backoff(now_ms));
        self.renewal.end_backoff(now_ms);
        self.outbox.resume();
        self.channel.handle_online(now_ms);
        self.handle_time(now_ms);
    }

    /// Reads the latest view of the chain, which is told by [`Event::ChainRead`]: again and again until that succeeds.
    pub fn read_chain(&mut self) {
        self.chain_reread = Reread::Asked;
        self.outputs.push_back(Output::ReadChain { view: None });
    }

    /// Ends a subscription. What is durable stays.
    pub fn unsubscribe(&mut self, key: PositionKey, now_ms: u64) {
        self.note_closing(key, now_ms);
        self.leave(key, now_ms);
        self.abandon_hydration(&key, &Failure::not_subscribed());
        self.abandon_decisions(key, &Failure::outcome_unknown());
        if let Some(subscription) = self.subscriptions.remove(&key) {
            self.unfollow(key, subscription.spec, now_ms);
        }
        self.confirm_appends(now_ms);
        self.tend_feeds(now_ms);
        self.tell(Event::StatusChanged);
    }

    /// Asks for one thing; settled by exactly one [`Event::Settled`]. Subscriptions are not asked for in this way. A record that
    /// is to be kept until it is known what came of it goes through the outbox: here it is sent in the session that is open, or not at all.
    pub fn command(&mut self, id: CommandId, request: RequestBody, now_ms: u64) {
        self.start_command(PendingRequest::new(Asker::Command(id), request), now_ms);
    }

    /// As [`Engine::command`], with a condition of [`remuda_wire::group_revision`]. Remuda's provider refuses the
    /// request unless that holds. Zero is no condition.
    pub fn change_group(&mut self, id: CommandId, change: RequestBody, revision: u64, now_ms: u64) {
        let request = PendingRequest::new(Asker::Command(id), change);
        self.start_command(PendingRequest { revision, ..request }, now_ms);
    }

    pub(super) fn start_command(&mut self, request: PendingRequest, now_ms: u64) {
        let is_append = matches!(request.request, RequestBody::Append(_));
        if is_append && !(self.is_open() && self.is_granted(now_ms)) || self.chain_retry_at_ms.is_some() {
            self.settle_refused(request.asker, Failure::no_session(), now_ms);
            return self.handle_channel(now_ms);
        }
        if self.awaits_start() && !self.renewal.is_needed() {
            self.before_start.push(request);
            return;
        }
        self.send_request(request, now_ms);
        self.handle_channel(now_ms);
    }

    pub(super) fn send_request(&mut self, request: PendingRequest, now_ms: u64) {
        let Err(request) = self.keep_for_grant(request) else { return };
        if !self.is_granted(now_ms) {
            // The outbox and a lease's subscription repeat their requests.
            return match request.asker {
                Asker::Command(_) => self.renewal.refused.push(request),
                asker => self.settle_refused(asker, grant_ran_out(), now_ms),
            };
        }
        let after = match (request.asker, request.position) {
            (Asker::Outbox(number), _) => self.outbox.predecessor(number),
            (asker, Some(position)) => match self.predecessor_in_series(position) {
                Ok(serial) => Some(serial),
                Err(failure) => return self.settle_refused(asker, failure, now_ms),
            },
            _ => Some(request.revision),
        };
        let Some(after) = after else { return };
        let conditions = Conditions { after, once: self.once(&request) };
        match self.channel.submit_if(request.request.clone(), conditions, now_ms) {
            Ok(handle) => {
                if let Asker::Outbox(number) = request.asker {
                    self.outbox.submitted(number, handle.serial(), now_ms);
                }
                if let Some(position) = request.position {
                    self.series =
                        Some(Latest { number: position.serial, serial: handle.serial(), session: self.sessions });
                }
                self.requests.insert(handle, request);
            }
            Err(misuse) => self.settle_refused(request.asker, misuse.into(), now_ms),
        }
    }

    /// A request had no effect.
    pub(super) fn settle_refused(&mut self, asker: Asker, failure: Failure, now_ms: u64) {
        match asker {
            Asker::Command(id) => self.tell(Event::Settled { id, outcome: CommandOutcome::Refused(failure) }),
            Asker::Outbox(number) => self.append_not_taken(number, now_ms),
            Asker::Lease(key, id) => self.decision_refused(key, id, failure, now_ms),
            Asker::Lane(lane) => self.lane_not_created(&lane, now_ms),
        }
    }

    /// A request was sent, and what came of it is not known.
    pub(super) fn settle_unknown(&mut self, asker: Asker, now_ms: u64) {
        match asker {
            Asker::Command(id) => self.tell(Event::Settled { id, outcome: CommandOutcome::Unknown }),
            Asker::Outbox(number) => self.append_unanswered(number, now_ms),
            Asker::Lease(key, id) => self.send_decision_later(key, id, true, now_ms),
            Asker::Lane(lane) => self.lane_not_created(&lane, now_ms),
        }
    }

    /// Closes for good.
    pub fn close(&mut self, now_ms: u64) {
        self.last_failure = None;
        self.halt(now_ms);
    }

    /// Opens every subscription whose time has come, or reads its position first.
    pub(super) fn open_due(&mut self, now_ms: u64) {
        self.forget_rejoined(now_ms);
        if self.rejoining.is_empty() {
            self.open_due_tails(now_ms);
        }
        self.credit_consumers(now_ms);
        let is_due = |it: &Subscription| it.due_at().is_some_and(|at_ms| at_ms <= now_ms);
        let keys: Vec<_> = self
            .subscriptions
            .iter()
            .filter(|(key, it)| is_due(it) && self.can_open(key, it))
            .map(|(key, _)| *key)
            .collect();
        for key in keys {
            // The one before it may have changed what this one waits for.
            let Some(subscription) = self.subscriptions.get(&key).filter(|it| is_due(it)) else { continue };
            if !self.can_open(&key, subscription) {
                continue;
            }
            if subscription.load == Load::Needed {
                self.ask_load(key);
            } else if let Err(failure) = self.open(key, now_ms) {
                self.subscription_failed(key, failure, now_ms);
            }
        }
    }

    pub(super) fn open(&mut self, key: PositionKey, now_ms: u64) -> Result<(), Failure> {
        self.rewind_internal(key);
        let range = self.range_start(key, now_ms)?;
        let (session, fresh_id) = (self.sessions, mark_reader(self.fresh_id()));
        let is_recorded = self.recorder_of(&key).is_some();
        let stream = StreamFacts {
            context: self.config.context.clone(),
            stream_id: self.config.stream_id,
            // There is no session before the stream was read.
            encrypted: self.keys.stream().is_none_or(|stream| stream.encrypted),
            purpose: self.keys.stream().map_or(Purpose::Main, |stream| stream.purpose),
            authority: self.keys.authority,
            holder_signing_key_id: signing_key_id(&self.config.grant.holder_signing_key),
        };
        let after_group_receipt = self.group_receipt(&key);
        let fresh_id = if !is_recorded && self.is_new_consumer(&key) { mark_newcomer(fresh_id) } else { fresh_id };
        let Some(subscription) = self.subscriptions.get_mut(&key) else { return Ok(()) };
        if subscription.boundary.point().is_none() {
            subscription.begun_at_ms = now_ms;
            // An internal subscription searches for its appends by itself.
            if subscription.start != Start::First && !subscription.is_internal() {
                subscription.unbroken_since_ms = now_ms;
            }
        }
        let subscription_id = if is_recorded { subscription.name(session, fresh_id) } else { fresh_id };
        let mut request = subscription.open(&stream, subscription_id, after_group_receipt);
        prepare(subscription, &mut request, range.as_ref(), session, self.keys.owner.is_some());
        if let Some(feed) = self.feeds.iter().find(|feed| feed.key == key) {
            super::relay::set_cursor(&mut request, feed);
        }
        let is_fed = !subscription.source.is_own();
        subscription.trail.open(&request, self.receipts.get(&key).and_then(|receipts| receipts.last()));
        subscription.consumer.awaits_credit = false;
        if matches!(subscription.spec, SubscriptionSpec::Group(_)) {
            self.channel.set_credit_target(subscription_id, subscription.consumer.credit(self.config.credit), now_ms);
        }
        let is_of_latest =
            matches!((&range, &request.source), (Some(RangeStart::Last(_)), SubscriptionSource::StandardReplay(_)));
        match self.recorder_of(&key) {
            Some(recorder) if is_of_latest => recorder.subscription_of_latest(&request),
            Some(recorder) => recorder.subscription(&request),
            None => {}
        }
        if let Some(start) = range {
            self.routes.insert(subscription_id, key);
            self.request_page(key, subscription_id, start, now_ms);
            return Ok(());
        }
        if is_fed {
            self.routes.insert(subscription_id, key);
            return Ok(());
        }
        let handle = self.channel.submit(RequestBody::OpenSubscription(request), now_ms)?;
        self.opening.insert(handle, (key, subscription_id));
        self.routes.insert(subscription_id, key);
        self.handle_channel(now_ms);
        Ok(())
    }

    /// Takes a subscription out of the session; frames of it that are still on their way are ignored. The dead letters of a group leave
    /// with it: else its updates would go on where they are, and not where it asks for them again.
    pub(super) fn leave(&mut self, key: PositionKey, now_ms: u64) {
        // All are gone here before anything else is judged or opened.
        let left = [self.detach_dead_letters(key, now_ms), self.detach(key)];
        self.close_at_provider(left, now_ms);
    }

    pub(super) fn close_at_provider(&mut self, left: impl IntoIterator<Item = Option<Bytes32>>, now_ms: u64) {
        let stream_id = self.config.stream_id;
        let mut is_told = false;
        for subscription_id in left.into_iter().flatten() {
            let close = CloseSubscriptionRequest { stream_id, subscription_id };
            // Not open there any more is as good as closed.
            is_told |= self.channel.submit(RequestBody::CloseSubscription(close), now_ms).is_ok();
        }
        if is_told {
            self.handle_channel(now_ms);
        }
    }

    /// Ends what is known of a subscription in this session. Gives its id there, if it had one.
    pub(super) fn detach(&mut self, key: PositionKey) -> Option<Bytes32> {
        let subscription = self.subscriptions.get_mut(&key)?;
        let is_in_session = !subscription.catch_up.is_reading && subscription.source.is_own();
        let subscription_id = subscription.detach()?;
        if let Some(recorder) = self.recorder_of(&key) {
            recorder.end();
        }
        self.routes.remove(&subscription_id);
        is_in_session.then_some(subscription_id)
    }
}
