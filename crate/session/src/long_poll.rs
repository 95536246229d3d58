//! One virtual session over HTTPS long-poll (§13.2): one exchange at a time, by construction.
//! Where the session offers pipelining, an exchange carries all the requests that wait (`spec/PIPELINING.md`).
//!
//! ```text
//!  new --handle_start--> Challenge --> Signing --> Opening --> Open <--------------------+
//!            ^               |            |           |         | idle -> signing -> in flight
//!            |               +------------+-----------+---------+
//!            |                            | Closed { retry_at }
//!            +---- retry_at passes ---- Waiting        Closed { None }: until handle_start
//! ```
//!
//! | what happens | request in flight | subscriptions | session |
//! |---|---|---|---|
//! | response | `Answer` | as it says | goes on |
//! | error naming a subscription | `Answer` if it names the request | that one ends | goes on |
//! | error naming the request | `Answer` | stay | goes on, unless its proofs are refused |
//! | error naming neither | settled | end | closes; returns when the remedy is `retry` |
//! | empty batch | `PollTimeout`, grants nothing | stay | goes on (an `OpenSubscription`: closes, returns) |
//! | transport error | `Unanswered` | end | without subscriptions goes on; else closes, returns |
//! | HTTP 413 to a batch | queued again | stay | goes on with smaller batches |
//! | `LongPollBusy` | `Unanswered` | end | closes, returns |
//! | any fault in a body | `Unanswered` | end | closes; nothing of the body is applied |
//!
//! A lost body may have held frames that the provider will not send again, so a session with subscriptions does not
//! outlive one: its subscriptions start again at a position that the caller knows to be durable.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use remuda_wire::frame::{ServerFrame, ServerFrameBatch};
use remuda_wire::request::RequestBody;
use remuda_wire::verdict::ProtocolViolation;
use remuda_wire::{pipelining, Bytes32, Refusal, Remedy, Signature};

use crate::batch::{Batch, Sent};
use crate::body_limit::BodyLimit;
use crate::config::SessionConfig;
use crate::conversation::{Conversation, Pending};
use crate::entropy::Entropy;
use crate::handshake::{
    handshake_answer, is_forgotten_challenge, AwaitChallenge, AwaitOpened, AwaitSignature, HandshakeConfig, Open,
};
use crate::misuse::ApiMisuse;
use crate::output::{CloseCause, Conditions, Output, PostId, RequestHandle, Slot};
use crate::provider_clock::ProviderClock;
use crate::provider_error::{ErrorKind, ProviderError};
use crate::queue::RequestQueue;
use crate::request::{request_id, Signing};
use crate::seen::SeenChallenges;
use crate::slow_link::upload_ms;
use crate::subscription::Subscriptions;
use crate::transport_error::TransportError;

/// An exchange that was posted, and when it is given up.
#[derive(Clone, Copy, Debug)]
struct Posted {
    post: PostId,
    at_ms: u64,
    deadline_ms: u64,
}

/// What an open session is doing.
#[derive(Debug)]
enum Exchange {
    /// The session is idle while the batch is empty.
    Next(Batch),
    InFlight(Sent, Posted),
}

impl Exchange {
    fn idle() -> Self {
        Self::Next(Batch::default())
    }

    const fn is_idle(&self) -> bool {
        matches!(self, Self::Next(batch) if batch.is_empty())
    }

    /// Whether one of its requests opens this subscription.
    fn opens(&self, id: &Bytes32) -> bool {
        let opens = |pending: &Pending| pending.opens() == Some(*id);
        match self {
            Self::Next(batch) => batch.pending().any(opens),
            Self::InFlight(sent, _) => sent.pending.iter().any(opens),
        }
    }
}

#[derive(Debug)]
struct OpenState {
    open: Open,
    /// From here on, by the provider's clock, a new request opens a new session first.
    renew_at_ms: u64,
    /// No request is sent before: the exchange before it failed.
    resume_at_ms: u64,
    exchange: Exchange,
}

#[derive(Debug)]
enum State {
    Closed,
    Waiting { retry_at_ms: u64 },
    Challenge(AwaitChallenge, Posted),
    Signing(AwaitSignature),
    Opening(AwaitOpened, Posted),
    Open(OpenState),
}

/// The machine of one virtual session. See the [module](self) for its states and `crate` for how to drive it.
#[derive(Debug)]
pub struct LongPollSession {
    config: SessionConfig,
    entropy: Entropy,
    state: State,
    seen: SeenChallenges,
    clock: ProviderClock,
    /// Proofs of the holder that were refused in a row.
    refused_proofs: u32,
    subscriptions: Subscriptions,
    queue: RequestQueue,
    body_limit: BodyLimit,
    outputs: VecDeque<Output>,
    posts: u64,
    /// Failures since the last successful exchange.
    failures: u32,
}

impl LongPollSession {
    /// A machine that has not started.
    pub fn new(config: SessionConfig, slot: Slot) -> Self {
        Self {
            queue: RequestQueue::new(slot, config.max_queued_requests),
            body_limit: BodyLimit::FIRST,
            config,
            entropy: Entropy::new([0; 32]),
            state: State::Closed,
            seen: SeenChallenges::default(),
            clock: ProviderClock::default(),
            refused_proofs: 0,
            subscriptions: Subscriptions::default(),
            outputs: VecDeque::new(),
            posts: 0,
            failures: 0,
        }
    }

    /// Begins the handshake. `random` is fresh: request ids and jitter come of it.
    ///
    /// # Errors
    /// [`ApiMisuse::AlreadyStarted`] unless the machine is new or closed for good.
    pub fn handle_start(&mut self, now_ms: u64, random: [u8; 32]) -> Result<(), ApiMisuse> {
        if !self.is_closed() {
            return Err(ApiMisuse::AlreadyStarted);
        }
        self.seed(random);
        self.restart(now_ms);
        Ok(())
    }

    /// Takes fresh random bytes, before the first `restart`.
    pub(crate) fn seed(&mut self, random: [u8; 32]) {
        self.entropy = Entropy::new(random);
    }

    /// Begins the handshake of a closed machine with the entropy that it has.
    pub(crate) fn restart(&mut self, now_ms: u64) {
        self.failures = 0;
        self.begin(now_ms);
    }

    /// What the next handshake presents.
    pub fn set_handshake(&mut self, handshake: HandshakeConfig) {
        self.config.handshake = handshake;
    }

    /// What is known of the provider's clock beside its challenges.
    pub fn set_clock(&mut self, clock: ProviderClock) {
        self.clock = clock;
    }

    /// Queues one request. Requests are sent in order.
    ///
    /// # Errors
    /// [`ApiMisuse::NotStarted`] when closed for good; `QueueFull`; `SubscriptionExists` for the id of a subscription that
    /// is open or being opened; `UnknownSubscription` for credit to, or the close of, one that is neither.
    pub fn submit(&mut self, body: RequestBody, now_ms: u64) -> Result<RequestHandle, ApiMisuse> {
        self.submit_if(body, Conditions::default(), now_ms)
    }

    /// As [`Self::submit`], with the `conditions` of [`crate::WebSocketSession::submit_if`].
    pub(crate) fn submit_if(
        &mut self,
        body: RequestBody,
        conditions: Conditions,
        now_ms: u64,
    ) -> Result<RequestHandle, ApiMisuse> {
        if self.is_closed() {
            return Err(ApiMisuse::NotStarted);
        }
        let (live, state) = (&self.subscriptions, &self.state);
        let is_opening = |id: &Bytes32| matches!(state, State::Open(open) if open.exchange.opens(id));
        let handle = self.queue.push(body, conditions, |id| live.is_live(id) || is_opening(id))?;
        self.advance(now_ms);
        Ok(handle)
    }

    /// Takes a request back that was not sent: it is settled by that. False when it was sent, or is settled.
    pub fn withdraw(&mut self, handle: RequestHandle) -> bool {
        if let State::Open(OpenState { exchange: Exchange::Next(batch), .. }) = &mut self.state {
            if batch.withdraw(handle) {
                return true;
            }
        }
        self.queue.withdraw(handle)
    }

    /// Gives the signature of an [`Output::Sign`]. One of a digest that is not awaited is ignored: it
    /// belongs to a session that is gone.
    pub fn handle_signature(&mut self, digest: &Bytes32, signature: Signature, now_ms: u64) {
        if !self.awaits_signature_of(digest) {
            return;
        }
        match core::mem::replace(&mut self.state, State::Closed) {
            State::Signing(wait) => {
                let request_id = self.entropy.request_id();
                let (wait, body) = wait.sign(signature, request_id);
                let posted = self.post(body, now_ms);
                self.state = State::Opening(wait, posted);
            }
            State::Open(mut open) => {
                if let Exchange::Next(batch) = &mut open.exchange {
                    batch.set_signature(digest, signature);
                }
                self.state = State::Open(open);
                self.advance(now_ms);
            }
            other => self.state = other,
        }
    }

    /// The holder key could not sign this digest: closes the session for good.
    pub fn handle_signing_failed(&mut self, digest: &Bytes32) {
        if self.awaits_signature_of(digest) {
            self.close_with(CloseCause::SigningFailed, None);
        }
    }

    /// Gives the whole response body of one exchange. It is decoded whole before any frame of it is applied, and a fault
    /// in any frame applies none and closes the session. The body of an exchange that was given up is ignored.
    pub fn handle_body(&mut self, post: PostId, bytes: &[u8], now_ms: u64) {
        if self.posted().is_none_or(|posted| posted.post != post) {
            return;
        }
        match ServerFrameBatch::from_bytes(bytes) {
            Ok(batch) => self.apply(batch.0, now_ms),
            Err(error) => self.fail(CloseCause::Violation(error.into()), now_ms),
        }
        self.advance(now_ms);
    }

    /// Part of a response arrived, so its timeout starts again.
    pub fn handle_progress(&mut self, post: PostId, now_ms: u64) {
        if let State::Open(OpenState { exchange: Exchange::InFlight(_, posted), .. }) = &mut self.state {
            if posted.post == post {
                posted.deadline_ms = now_ms.saturating_add(self.config.request_timeout_ms);
            }
        }
    }

    /// One exchange brought no body. That of an exchange that was given up is ignored.
    pub fn handle_transport_error(&mut self, post: PostId, error: TransportError, now_ms: u64) {
        if self.posted().is_none_or(|posted| posted.post != post) {
            return;
        }
        self.lose_exchange(error, now_ms);
        self.advance(now_ms);
    }

    /// Time passed: gives up an exchange past its deadline, begins a new handshake that is due, sends what may be sent.
    /// Give every body that has arrived before this, or a late timer discards it.
    pub fn handle_time(&mut self, now_ms: u64) {
        if let Some(posted) = self.posted().filter(|posted| posted.deadline_ms <= now_ms) {
            self.outputs.push_back(Output::Abort { post: posted.post });
            self.lose_exchange(TransportError::Timeout, now_ms);
        }
        self.advance(now_ms);
    }

    /// Closes for good and tells `cause` back: [`CloseCause::Requested`], or what the caller found false in its frames.
    /// Gives up what is in flight. A machine that is closed already stays as it is.
    pub fn close(&mut self, cause: CloseCause) {
        if self.is_closed() {
            return;
        }
        if let Some(posted) = self.posted() {
            self.outputs.push_back(Output::Abort { post: posted.post });
        }
        self.close_with(cause, None);
    }

    /// Gives up the exchange in flight and with it the session; a new one begins at once, in which the caller opens its
    /// subscriptions again. Frames of the answer may be lost, so nothing less is safe. Does nothing unless one is in flight.
    pub(crate) fn give_up_exchange(&mut self, cause: CloseCause, now_ms: u64) {
        if !matches!(self.state, State::Open(OpenState { exchange: Exchange::InFlight(..), .. })) {
            return;
        }
        if let Some(posted) = self.posted() {
            self.outputs.push_back(Output::Abort { post: posted.post });
        }
        self.close_with(cause, Some(now_ms));
        self.begin(now_ms);
    }

    /// The network is said to be back: a handshake or request that waits after a failure begins now.
    pub fn handle_online(&mut self, now_ms: u64) {
        self.end_backoff(now_ms);
        self.advance(now_ms);
    }

    /// Makes a handshake or request that waits after a failure due now.
    pub(crate) fn end_backoff(&mut self, now_ms: u64) {
        self.failures = 0;
        match &mut self.state {
            State::Waiting { retry_at_ms } => *retry_at_ms = now_ms,
            State::Open(open) => open.resume_at_ms = now_ms,
            _ => {}
        }
    }

    /// The next thing to do or to know, until there is none.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When [`Self::handle_time`] next has something to do. A time that has passed already means at once.
    pub fn wake_at(&self) -> Option<u64> {
        match &self.state {
            State::Closed | State::Signing(_) => None,
            State::Waiting { retry_at_ms } => Some(*retry_at_ms),
            State::Challenge(_, posted) | State::Opening(_, posted) => Some(posted.deadline_ms),
            State::Open(open) => match &open.exchange {
                Exchange::Next(batch) if batch.is_empty() => (!self.queue.is_empty()).then_some(open.resume_at_ms),
                // The last request without a signature may have been withdrawn.
                Exchange::Next(batch) => batch.is_signed().then_some(0),
                Exchange::InFlight(_, posted) => Some(posted.deadline_ms),
            },
        }
    }

    /// True for a machine that only `handle_start` sets going.
    pub const fn is_closed(&self) -> bool {
        matches!(self.state, State::Closed)
    }

    /// True when every request that was submitted is settled.
    pub fn is_settled(&self) -> bool {
        let exchanging = matches!(&self.state, State::Open(open) if !open.exchange.is_idle());
        self.queue.is_empty() && !exchanging
    }

    /// True when the session is open, nothing is in flight, nothing waits, and a request would be sent now.
    pub fn is_idle(&self, now_ms: u64) -> bool {
        match &self.state {
            State::Open(open) => open.exchange.is_idle() && self.queue.is_empty() && open.resume_at_ms <= now_ms,
            _ => false,
        }
    }

    /// Whether the session is open, and one exchange may carry several requests.
    pub(crate) fn takes_batches(&self) -> bool {
        matches!(&self.state, State::Open(state) if pipelining::is_offered(&state.open.session_id()))
    }

    /// The subscriptions that are open, with their credit.
    pub const fn subscriptions(&self) -> &Subscriptions {
        &self.subscriptions
    }

    /// The stream.
    pub const fn stream_id(&self) -> &Bytes32 {
        self.config.handshake.stream_id()
    }

    /// The delay after one more failure.
    fn next_delay_ms(&mut self) -> u64 {
        let delay = self.config.backoff.delay_ms(self.failures, self.entropy.jitter());
        self.failures = self.failures.saturating_add(1);
        delay
    }

    fn post(&mut self, body: Vec<u8>, now_ms: u64) -> Posted {
        self.posts = self.posts.saturating_add(1);
        let post = PostId(self.posts);
        let deadline_ms = now_ms.saturating_add(self.config.request_timeout_ms).saturating_add(upload_ms(body.len()));
        self.outputs.push_back(Output::Post { post, body });
        Posted { post, at_ms: now_ms, deadline_ms }
    }

    fn posted(&self) -> Option<Posted> {
        match &self.state {
            State::Challenge(_, posted) | State::Opening(_, posted) => Some(*posted),
            State::Open(OpenState { exchange: Exchange::InFlight(_, posted), .. }) => Some(*posted),
            State::Open(_) | State::Signing(_) | State::Waiting { .. } | State::Closed => None,
        }
    }

    fn awaits_signature_of(&self, digest: &Bytes32) -> bool {
        match &self.state {
            State::Signing(wait) => wait.digest() == *digest,
            State::Open(OpenState { exchange: Exchange::Next(batch), .. }) => batch.awaits(digest),
            State::Open(_) | State::Challenge(..) | State::Opening(..) | State::Waiting { .. } | State::Closed => false,
        }
    }

    fn begin(&mut self, now_ms: u64) {
        let request_id = self.entropy.request_id();
        let (wait, body) = AwaitChallenge::new(&self.config.handshake, request_id);
        let posted = self.post(body, now_ms);
        self.state = State::Challenge(wait, posted);
    }

    /// Does what nothing stands in the way of any more.
    fn advance(&mut self, now_ms: u64) {
        match &self.state {
            State::Waiting { retry_at_ms } if *retry_at_ms <= now_ms => self.begin(now_ms),
            State::Open(open) if open.exchange.is_idle() && (self.queue.is_empty() || open.resume_at_ms > now_ms) => {}
            State::Open(open) if open.exchange.is_idle() && open.renew_at_ms <= self.clock.provider_ms(now_ms) => {
                self.close_with(CloseCause::Expired, Some(now_ms));
                self.begin(now_ms);
            }
            State::Open(_) => {
                self.fill_batch(now_ms);
                self.post_batch(now_ms);
            }
            State::Waiting { .. } | State::Challenge(..) | State::Signing(_) | State::Opening(..) | State::Closed => {}
        }
    }

    /// Asks for the signatures of the queued requests that fit into the next exchange.
    fn fill_batch(&mut self, now_ms: u64) {
        let takes_batches = self.takes_batches();
        let State::Open(OpenState { open, exchange: Exchange::Next(batch), .. }) = &mut self.state else { return };
        if batch.is_empty() {
            // Withdrawn requests have kept their room.
            *batch = Batch::default();
        }
        while (takes_batches || batch.is_empty())
            && self.queue.peek().is_some_and(|body| batch.reserve(body, self.body_limit))
        {
            let Some((handle, body)) = self.queue.pop() else { return };
            let Some(request_id) = request_id(open, handle, &body, self.entropy.request_id()) else {
                self.outputs.push_back(Output::Unsent { handle });
                continue;
            };
            let Some(request) = Signing::new(open, handle, body, request_id) else {
                self.outputs.push_back(Output::Unsent { handle });
                return self.close_with(CloseCause::Expired, Some(now_ms));
            };
            self.outputs.push_back(Output::Sign { digest: request.digest });
            batch.push(request);
        }
    }

    /// Posts the next exchange once all its requests are signed.
    fn post_batch(&mut self, now_ms: u64) {
        let State::Open(OpenState { exchange: Exchange::Next(batch), .. }) = &mut self.state else { return };
        if !batch.is_signed() {
            return;
        }
        let (body, sent) = core::mem::take(batch).into_body();
        let posted = self.post(body, now_ms);
        if let State::Open(open) = &mut self.state {
            open.exchange = Exchange::InFlight(sent, posted);
        }
    }

    /// Applies the frames that answer the exchange in flight.
    fn apply(&mut self, frames: Vec<ServerFrame>, now_ms: u64) {
        match core::mem::replace(&mut self.state, State::Closed) {
            State::Challenge(wait, posted) => {
                let request_id = *wait.request_id();
                let (seen, clock, times) = (&mut self.seen, &mut self.clock, (posted.at_ms, now_ms));
                let handle = |frame: &_| Ok(seen.admit(wait.handle_by(frame, clock, times)?)?);
                match judge_handshake(frames, &request_id, handle) {
                    Ok(wait) => {
                        self.outputs.push_back(Output::Sign { digest: wait.digest() });
                        self.state = State::Signing(wait);
                    }
                    Err(cause) => self.fail(cause, now_ms),
                }
            }
            State::Opening(wait, _) => {
                let request_id = *wait.request_id();
                match judge_handshake(frames, &request_id, |frame| wait.handle(frame, self.clock.provider_ms(now_ms))) {
                    Ok(open) => {
                        self.refused_proofs = 0;
                        self.opened(open, now_ms);
                    }
                    Err(cause) if is_forgotten_challenge(&cause, self.refused_proofs) => {
                        self.refused_proofs += 1;
                        let retry_at_ms = now_ms.saturating_add(self.next_delay_ms());
                        self.close_with(cause, Some(retry_at_ms));
                    }
                    Err(cause) => self.fail(cause, now_ms),
                }
            }
            State::Open(OpenState { exchange: Exchange::InFlight(sent, _), open, renew_at_ms, resume_at_ms }) => {
                match judge(&sent.pending, &self.subscriptions, frames) {
                    Ok(judged) => {
                        if sent.was_full {
                            self.body_limit.answered_full();
                        }
                        let exchange = Exchange::idle();
                        self.state = State::Open(OpenState { open, renew_at_ms, resume_at_ms, exchange });
                        self.settle(judged, now_ms);
                    }
                    Err(cause) => {
                        self.settle_unanswered(&sent);
                        self.fail(cause, now_ms);
                    }
                }
            }
            other => self.state = other,
        }
    }

    fn opened(&mut self, open: Open, now_ms: u64) {
        let (session_id, expires_at_ms) = (open.session_id(), open.expires_at_ms());
        let life_ms = expires_at_ms.saturating_sub(self.clock.provider_ms(now_ms));
        let renew_at_ms = expires_at_ms.saturating_sub(self.config.renew_before_expiry_ms.min(life_ms / 2));
        self.state = State::Open(OpenState { open, renew_at_ms, resume_at_ms: now_ms, exchange: Exchange::idle() });
        self.outputs.push_back(Output::Opened { session_id, clock: self.clock });
    }

    fn settle(&mut self, judged: Judged, now_ms: u64) {
        self.subscriptions = judged.subscriptions;
        self.outputs.extend(judged.outputs);
        if judged.succeeded {
            self.failures = 0;
        }
        if let Some(error) = judged.session_error {
            // A refused proof in an open session says that the session is gone, not that the key is wrong: a handshake
            // tells, and there the same error is final.
            let returns = error.kind().may_pass() || error.kind().invalidates_session();
            let retry_at_ms = returns.then(|| now_ms.saturating_add(self.next_delay_ms()));
            self.close_with(CloseCause::Provider(error), retry_at_ms);
        } else if judged.opening_unknown {
            self.fail(CloseCause::OutcomeUnknown, now_ms);
        }
    }

    /// The exchange in flight brings no body.
    fn lose_exchange(&mut self, error: TransportError, now_ms: u64) {
        let State::Open(open) = &mut self.state else { return self.fail(CloseCause::Transport(error), now_ms) };
        let Exchange::InFlight(sent, _) = core::mem::replace(&mut open.exchange, Exchange::idle()) else { return };
        if sent.is_batch() && error == (TransportError::Http { status: 413 }) {
            self.body_limit.refused(sent.bytes);
            return self.queue.restore(sent.bodies);
        }
        if sent.is_batch() {
            self.body_limit.lost(sent.bytes);
        }
        self.settle_unanswered(&sent);
        let opens = sent.pending.iter().any(|pending| pending.opens().is_some());
        if opens || !self.subscriptions.is_empty() || error.remedy() != Remedy::Retry {
            return self.fail(CloseCause::Transport(error), now_ms);
        }
        // The caller decides anew what follows an append of unknown outcome.
        self.outputs.extend(self.queue.take_followers().into_iter().map(|handle| Output::Unsent { handle }));
        let resume_at_ms = now_ms.saturating_add(self.next_delay_ms());
        if let State::Open(open) = &mut self.state {
            open.resume_at_ms = resume_at_ms;
        }
    }

    fn settle_unanswered(&mut self, sent: &Sent) {
        self.outputs.extend(sent.pending.iter().map(|pending| Output::Unanswered { handle: pending.handle() }));
    }

    /// Closes; comes back after a delay when the cause may pass by itself.
    fn fail(&mut self, cause: CloseCause, now_ms: u64) {
        let retry_at_ms = cause.may_pass().then(|| now_ms.saturating_add(self.next_delay_ms()));
        self.close_with(cause, retry_at_ms);
    }

    /// Settles what cannot be answered any more, ends the subscriptions, and says so. Requests that wait and name no
    /// subscription of the session are kept for the next one.
    fn close_with(&mut self, cause: CloseCause, retry_at_ms: Option<u64>) {
        let next = retry_at_ms.map_or(State::Closed, |retry_at_ms| State::Waiting { retry_at_ms });
        if let State::Open(open) = core::mem::replace(&mut self.state, next) {
            match open.exchange {
                Exchange::Next(batch) => {
                    self.outputs.extend(batch.pending().map(|pending| Output::Unsent { handle: pending.handle() }));
                }
                Exchange::InFlight(sent, _) => self.settle_unanswered(&sent),
            }
        }
        self.subscriptions = Subscriptions::default();
        let dropped = self.queue.end_session(retry_at_ms.is_some());
        self.outputs.extend(dropped.into_iter().map(|handle| Output::Unsent { handle }));
        self.outputs.push_back(Output::Closed { cause, retry_at_ms });
    }
}

/// A body without fault: what the session becomes by it, and what is told of it.
#[derive(Debug)]
struct Judged {
    subscriptions: Subscriptions,
    outputs: Vec<Output>,
    /// The request took effect, or was held to its poll timeout: the exchange was a success.
    succeeded: bool,
    /// An `OpenSubscription` was left without an answer: whether the provider opened it is unknown.
    opening_unknown: bool,
    /// An error that ends the session once the rest of the body is told.
    session_error: Option<ProviderError>,
}

/// Judges the frames of the answer to `pending` whole. `subscriptions` is not touched: a fault anywhere applies nothing.
///
/// # Errors
/// Those of [`Conversation::apply`]; the first failing frame decides. `LongPollBusy` ends the session too.
fn judge(pending: &[Pending], subscriptions: &Subscriptions, frames: Vec<ServerFrame>) -> Result<Judged, CloseCause> {
    let is_timeout = frames.is_empty();
    let mut conversation = Conversation {
        pending: pending.to_vec(),
        subscriptions: subscriptions.clone(),
        outputs: Vec::with_capacity(frames.len()),
        ..Conversation::default()
    };
    for frame in frames {
        conversation.apply(frame.0).map_err(CloseCause::Violation)?;
    }
    // The session has no other exchange, so the provider serves a copy of this one or an exchange that was given up.
    // A browser repeats a request whose connection is cut. The copy may take effect, and take frames with it.
    for output in &conversation.outputs {
        match output {
            Output::Answer { result: Err(error), .. } if error.kind() == ErrorKind::LongPollBusy => {
                return Err(CloseCause::Provider(error.clone()));
            }
            _ => {}
        }
    }
    let Conversation { pending: unanswered, subscriptions, mut outputs, succeeded, session_error } = conversation;
    let handles = unanswered.iter().map(Pending::handle);
    outputs.extend(handles.map(|handle| {
        if is_timeout {
            Output::PollTimeout { handle }
        } else {
            Output::Unanswered { handle }
        }
    }));
    Ok(Judged {
        subscriptions,
        outputs,
        succeeded: succeeded || is_timeout,
        opening_unknown: unanswered.iter().any(|pending| pending.opens().is_some()),
        session_error,
    })
}

/// A body of the handshake: one frame, judged by `handle`, or the provider's error.
fn judge_handshake<T>(
    frames: Vec<ServerFrame>,
    request_id: &Bytes32,
    handle: impl FnOnce(&ServerFrame) -> Result<T, Refusal>,
) -> Result<T, CloseCause> {
    let mut frames = frames.into_iter();
    let first = frames.next().ok_or(CloseCause::OutcomeUnknown)?;
    let next = handshake_answer(first, request_id, handle)?;
    if frames.next().is_some() {
        Err(CloseCause::Violation(ProtocolViolation::UnexpectedFrame.into()))
    } else {
        Ok(next)
    }
}
