//! A command session beside a poll session: appends do not wait for a held poll, and each session keeps to one exchange.
//!
//! Subscriptions live in the poll session, everything else is sent in the command session, which is opened by the first
//! command. While a subscription is open the poll session is never idle: it sends `Credit`, which is the poll (§13.2).
//! Each poll names the next subscription in turn, first those whose outstanding credit fell below half of their target;
//! when none did, it grants nothing and only polls. Where the session takes batches, one poll grants credit to all of those.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use remuda_wire::request::{Credit, CreditRequest, RequestBody};
use remuda_wire::response::ResponseBody;
use remuda_wire::{Bytes32, Signature};
use vecmap::VecMap;

use crate::backoff::Backoff;
use crate::batch::MAX_REQUESTS;
use crate::config::SessionConfig;
use crate::credit::{CreditPolicy, CreditTarget};
use crate::entropy::Entropy;
use crate::handshake::HandshakeConfig;
use crate::long_poll::LongPollSession;
use crate::misuse::ApiMisuse;
use crate::output::{CloseCause, Conditions, Output, PostId, RequestHandle, Slot};
use crate::provider_clock::ProviderClock;
use crate::provider_error::ProviderError;
use crate::slow_link::SlowStart;
use crate::subscription::Subscriptions;
use crate::transport_error::TransportError;

/// A consumer usually asks for its next record right after an answer. An empty poll waits this long for that request,
/// because giving up a held poll costs a new handshake.
const DEMAND_WAIT_MS: u64 = 100;

/// How long an `OpenSubscription` waits behind a held poll before the poll is given up: a stream that is alive answers the
/// poll sooner, and on one that is silent nothing is lost with it.
const POLL_PATIENCE_MS: u64 = 500;

/// The configuration of a [`LongPollChannel`].
#[derive(Clone, Debug)]
pub struct ChannelConfig {
    /// Of both sessions.
    pub session: SessionConfig,
    /// The credit target of a subscription that has no other.
    pub credit: CreditTarget,
}

/// An output and the session that it is of.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::large_enum_variant)] // As `Output`.
pub enum ChannelOutput {
    /// What a session asks for or tells. The channel's own polls are settled inside.
    Session {
        /// Which session.
        slot: Slot,
        /// What.
        output: Output,
    },
    /// The provider refused a poll for now; the next is sent at `resume_at_ms`.
    PollRefused {
        /// What it answered.
        error: ProviderError,
        /// When the next poll is sent.
        resume_at_ms: u64,
    },
}

/// The pair of sessions. Driven like one: every input names its [`Slot`], every `Post` and `Sign` comes with one.
#[derive(Debug)]
pub struct LongPollChannel {
    command: LongPollSession,
    poll: LongPollSession,
    default_target: CreditTarget,
    targets: VecMap<Bytes32, CreditPolicy>,
    backoff: Backoff,
    entropy: Entropy,
    /// The requests of the poll on its way.
    polling: Vec<RequestHandle>,
    /// The subscription that was polled last.
    last_polled: Bytes32,
    /// Whether the last poll granted records.
    grants_records: bool,
    /// When a poll was last answered.
    answered_at_ms: u64,
    resume_at_ms: u64,
    /// When the poll on its way is given up for the subscription that waits behind it.
    give_up_at_ms: Option<u64>,
    /// Whether no poll is to be sent.
    paused: bool,
    refusals: u32,
    slow_start: SlowStart,
    started: bool,
    outputs: VecDeque<ChannelOutput>,
}

impl LongPollChannel {
    /// A channel that has not started.
    pub fn new(config: ChannelConfig) -> Self {
        Self {
            backoff: config.session.backoff,
            command: LongPollSession::new(config.session.clone(), Slot::Command),
            poll: LongPollSession::new(config.session, Slot::Poll),
            default_target: config.credit,
            targets: VecMap::new(),
            entropy: Entropy::new([0; 32]),
            polling: Vec::new(),
            last_polled: Bytes32::ZERO,
            grants_records: false,
            answered_at_ms: 0,
            resume_at_ms: 0,
            give_up_at_ms: None,
            paused: false,
            refusals: 0,
            slow_start: SlowStart::default(),
            started: false,
            outputs: VecDeque::new(),
        }
    }

    /// Begins the handshake of the poll session. `random` is fresh.
    ///
    /// # Errors
    /// [`ApiMisuse::AlreadyStarted`] unless the poll session is new or closed for good.
    pub fn handle_start(&mut self, now_ms: u64, random: [u8; 32]) -> Result<(), ApiMisuse> {
        // Both sessions draw from one seed; the first bit of the ids tells them apart.
        let (mut poll_seed, mut command_seed) = (random, random);
        poll_seed[0] &= 0x7f;
        command_seed[0] |= 0x80;
        self.poll.handle_start(now_ms, poll_seed)?;
        self.command.seed(command_seed);
        self.paused = false;
        self.entropy = Entropy::new(random);
        self.started = true;
        self.resume_at_ms = now_ms;
        self.settle(now_ms);
        Ok(())
    }

    /// What every handshake from now on presents.
    pub fn set_handshake(&mut self, handshake: HandshakeConfig) {
        self.command.set_handshake(handshake.clone());
        self.poll.set_handshake(handshake);
    }

    /// What is known of the provider's clock beside its challenges.
    pub fn set_clock(&mut self, clock: ProviderClock) {
        self.command.set_clock(clock);
        self.poll.set_clock(clock);
    }

    /// Queues a request in the session that it belongs to. A command opens the command session when it is closed.
    ///
    /// # Errors
    /// Those of [`LongPollSession::submit`]; [`ApiMisuse::NotStarted`] before `handle_start`.
    pub fn submit(&mut self, body: RequestBody, now_ms: u64) -> Result<RequestHandle, ApiMisuse> {
        self.submit_if(body, Conditions::default(), now_ms)
    }

    /// As [`Self::submit`], with the `conditions` of [`LongPollSession::submit_if`].
    pub(crate) fn submit_if(
        &mut self,
        body: RequestBody,
        conditions: Conditions,
        now_ms: u64,
    ) -> Result<RequestHandle, ApiMisuse> {
        if !self.started {
            return Err(ApiMisuse::NotStarted);
        }
        let slot = Slot::of(&body);
        if slot == Slot::Command && self.command.is_closed() {
            self.command.restart(now_ms);
        }
        let opens = matches!(body, RequestBody::OpenSubscription(_));
        let handle = self.session(slot).submit_if(body, conditions, now_ms)?;
        if opens {
            self.give_up_poll(now_ms.saturating_add(POLL_PATIENCE_MS));
        }
        self.settle(now_ms);
        Ok(handle)
    }

    /// Whether the poll session's current request is one that the provider may hold open.
    pub const fn is_polling(&self) -> bool {
        !self.polling.is_empty()
    }

    /// Aborts the current poll at `at_ms`, unless it is answered before.
    pub fn give_up_poll(&mut self, at_ms: u64) {
        if self.is_polling() {
            self.give_up_at_ms.get_or_insert(at_ms);
        }
    }

    /// [`LongPollSession::handle_progress`] of one session.
    pub fn handle_progress(&mut self, slot: Slot, post: PostId, now_ms: u64) {
        self.session(slot).handle_progress(post, now_ms);
    }

    /// [`LongPollSession::withdraw`] of the session that it was submitted to.
    pub fn withdraw(&mut self, handle: RequestHandle) -> bool {
        self.session(handle.slot()).withdraw(handle)
    }

    /// Keeps `subscription_id` at `target` from the next poll on; may come before it is opened. Forgotten when the
    /// subscription or its session ends. Credit that is outstanding is not taken back.
    pub fn set_credit_target(&mut self, subscription_id: Bytes32, target: impl Into<CreditPolicy>, now_ms: u64) {
        let policy = target.into();
        self.targets.insert(subscription_id, policy);
        if self.is_starved(&subscription_id) && self.poll.subscriptions().top_up(&subscription_id, policy).is_some() {
            if self.refusals == 0 {
                self.resume_at_ms = 0;
            }
            // A held poll that grants this subscription nothing could keep it waiting for the poll's whole time.
            if self.last_polled != subscription_id || !self.grants_records {
                self.give_up_poll(now_ms.saturating_add(DEMAND_WAIT_MS));
            }
        }
        self.settle(now_ms);
    }

    /// [`LongPollSession::handle_signature`] of one session.
    pub fn handle_signature(&mut self, slot: Slot, digest: &Bytes32, signature: Signature, now_ms: u64) {
        self.session(slot).handle_signature(digest, signature, now_ms);
        self.settle(now_ms);
    }

    /// [`LongPollSession::handle_signing_failed`] of one session.
    pub fn handle_signing_failed(&mut self, slot: Slot, digest: &Bytes32, now_ms: u64) {
        self.session(slot).handle_signing_failed(digest);
        self.settle(now_ms);
    }

    /// [`LongPollSession::handle_body`] of one session.
    pub fn handle_body(&mut self, slot: Slot, post: PostId, bytes: &[u8], now_ms: u64) {
        self.session(slot).handle_body(post, bytes, now_ms);
        self.settle(now_ms);
    }

    /// [`LongPollSession::handle_transport_error`] of one session.
    pub fn handle_transport_error(&mut self, slot: Slot, post: PostId, error: TransportError, now_ms: u64) {
        self.session(slot).handle_transport_error(post, error, now_ms);
        self.settle(now_ms);
    }

    /// [`LongPollSession::handle_time`] of both.
    pub fn handle_time(&mut self, now_ms: u64) {
        self.command.handle_time(now_ms);
        self.poll.handle_time(now_ms);
        self.collect(now_ms);
        if self.give_up_at_ms.is_some_and(|at_ms| at_ms <= now_ms) {
            self.give_up_at_ms = None;
            self.poll.give_up_exchange(CloseCause::PollGivenUp, now_ms);
        }
        self.settle(now_ms);
    }

    /// Sends no more polls until [`Self::resume_polls`]; what is on its way may still bring a body.
    pub const fn pause_polls(&mut self) {
        self.paused = true;
    }

    /// Polls again. True when it did not before.
    pub fn resume_polls(&mut self, now_ms: u64) -> bool {
        let was_paused = core::mem::replace(&mut self.paused, false);
        if was_paused {
            self.settle(now_ms);
        }
        was_paused
    }

    /// Closes both sessions for good: nothing is sent until [`Self::handle_start`].
    pub fn close(&mut self, now_ms: u64) {
        self.started = false;
        self.command.close(CloseCause::Requested);
        self.close_poll(CloseCause::Requested, now_ms);
    }

    /// Closes the poll session for good and tells `cause` back, as when what it delivered is false. Commands go on.
    pub fn close_poll(&mut self, cause: CloseCause, now_ms: u64) {
        self.poll.close(cause);
        self.settle(now_ms);
    }

    /// [`LongPollSession::handle_online`] of both.
    pub fn handle_online(&mut self, now_ms: u64) {
        self.resume_at_ms = self.resume_at_ms.min(now_ms);
        self.command.handle_online(now_ms);
        self.poll.handle_online(now_ms);
        self.settle(now_ms);
    }

    /// The next thing to do or to know, until there is none.
    pub fn poll_output(&mut self) -> Option<ChannelOutput> {
        self.outputs.pop_front()
    }

    /// When [`Self::handle_time`] next has something to do.
    pub fn wake_at(&self) -> Option<u64> {
        let held_back = !self.paused && self.poll.is_idle(u64::MAX) && !self.poll.subscriptions().is_empty();
        let poll_due = held_back.then_some(self.resume_at_ms);
        [self.command.wake_at(), self.poll.wake_at(), poll_due, self.give_up_at_ms].into_iter().flatten().min()
    }

    /// The subscriptions that are open, with their credit.
    pub const fn subscriptions(&self) -> &Subscriptions {
        self.poll.subscriptions()
    }

    /// True while a command was sent, or waits to be, and is not settled.
    pub fn awaits_command(&self) -> bool {
        !self.command.is_settled()
    }

    /// True when the poll session is closed for good.
    pub const fn is_closed(&self) -> bool {
        self.poll.is_closed()
    }

    const fn session(&mut self, slot: Slot) -> &mut LongPollSession {
        match slot {
            Slot::Command => &mut self.command,
            Slot::Poll | Slot::Socket => &mut self.poll,
        }
    }

    /// Takes what the sessions told, settles polls, and sends the next poll when there is room for one.
    fn settle(&mut self, now_ms: u64) {
        self.collect(now_ms);
        for credit in self.next_poll(now_ms) {
            let body = RequestBody::Credit(CreditRequest { stream_id: *self.poll.stream_id(), credit });
            self.polling.extend(self.poll.submit(body, now_ms).ok());
        }
        self.collect(now_ms);
    }

    fn collect(&mut self, now_ms: u64) {
        self.collect_outputs(now_ms);
        if !self.is_polling() {
            self.give_up_at_ms = None;
        }
    }

    fn collect_outputs(&mut self, now_ms: u64) {
        while let Some(output) = self.command.poll_output() {
            self.outputs.push_back(ChannelOutput::Session { slot: Slot::Command, output });
        }
        while let Some(output) = self.poll.poll_output() {
            match output {
                Output::Answer { handle, result } if self.settles_poll(handle) => match result {
                    Ok(_) => {
                        self.refusals = 0;
                        self.answered_at_ms = now_ms;
                    }
                    Err(error) => self.poll_refused(error, now_ms),
                },
                Output::PollTimeout { handle } if self.settles_poll(handle) => self.refusals = 0,
                Output::Unanswered { handle } | Output::Unsent { handle } if self.settles_poll(handle) => {}
                output => {
                    // The provider is back, so the commands need not wait out their own back-off.
                    if matches!(output, Output::Opened { .. }) {
                        self.command.end_backoff(now_ms);
                    }
                    self.forget_targets(&output);
                    self.outputs.push_back(ChannelOutput::Session { slot: Slot::Poll, output });
                }
            }
        }
    }

    /// Forgets a request of the poll. Returns false for any other request.
    fn settles_poll(&mut self, handle: RequestHandle) -> bool {
        let place = self.polling.iter().position(|polling| *polling == handle);
        place.map(|place| self.polling.remove(place)).is_some()
    }

    /// Whether a subscription gets credit only on demand, and has none.
    fn is_starved(&self, subscription_id: &Bytes32) -> bool {
        matches!(self.targets.get(subscription_id), Some(CreditPolicy::Total { .. }))
            && self.poll.subscriptions().credit(subscription_id).is_some_and(|credit| credit.records == 0)
    }

    /// A credit target lasts as long as its subscription.
    fn forget_targets(&mut self, output: &Output) {
        match output {
            Output::Closed { .. } => self.targets.clear(),
            Output::SubscriptionEnded { subscription_id, .. } => {
                self.targets.remove(subscription_id);
            }
            Output::Answer { result: Ok(ResponseBody::CloseSubscription(state)), .. } => {
                self.targets.remove(&state.subscription_id);
            }
            _ => {}
        }
    }

    /// A refused poll by its remedy: later again, or never in this session.
    fn poll_refused(&mut self, error: ProviderError, now_ms: u64) {
        // It named a subscription, which ended by it, and the others are polled on; or the session closed by itself.
        if error.subscription_id.is_some() || error.kind().invalidates_session() {
            return;
        }
        if error.kind().may_pass() {
            // The refusals of one batch count once.
            if self.resume_at_ms > now_ms {
                return;
            }
            let delay_ms = self.backoff.delay_ms(self.refusals, self.entropy.jitter());
            self.refusals = self.refusals.saturating_add(1);
            self.resume_at_ms = now_ms.saturating_add(delay_ms);
            self.outputs.push_back(ChannelOutput::PollRefused { error, resume_at_ms: self.resume_at_ms });
        } else {
            self.poll.close(CloseCause::Provider(error));
        }
    }

    /// The credits of the next poll, when the poll session is idle and something is subscribed.
    fn next_poll(&mut self, now_ms: u64) -> Vec<Credit> {
        if self.paused || self.is_polling() || self.resume_at_ms > now_ms || !self.poll.is_idle(now_ms) {
            return Vec::new();
        }
        let live = self.poll.subscriptions();
        let Some(first) = live.next_after(&self.last_polled) else { return Vec::new() };
        let most = if self.poll.takes_batches() { MAX_REQUESTS } else { 1 };
        let default = self.slow_start.limit(self.default_target, live.ids().count()).into();
        let in_turn = core::iter::successors(Some(first), |id| live.next_after(id)).take(live.ids().count());
        let top_up = |subscription_id| {
            let target = self.targets.get(&subscription_id).copied().unwrap_or(default);
            let (records, bytes) = live.top_up(&subscription_id, target)?;
            Some(Credit { subscription_id, records, bytes })
        };
        let mut credits: Vec<_> = in_turn.filter_map(top_up).take(most).collect();
        if credits.is_empty() {
            credits.push(Credit { subscription_id: first, records: 0, bytes: 0 });
        } else {
            self.slow_start.granted(now_ms);
        }
        let grants_records = credits.iter().any(|credit| credit.records > 0);
        let pause_ends_ms = self.answered_at_ms.saturating_add(DEMAND_WAIT_MS);
        if !grants_records && now_ms < pause_ends_ms && live.ids().any(|id| self.is_starved(id)) {
            self.resume_at_ms = pause_ends_ms;
            return Vec::new();
        }
        self.last_polled = credits.last().map_or(first, |credit| credit.subscription_id);
        self.grants_records = grants_records;
        credits
    }
}
