//! The engine of the streaming document: what a database follows is received, processed, synced and sent, over one store and
//! without a socket or a clock.
//!
//! ```text
//!  database ──what is followed──▶ Receiver ──batches──▶ receive ──▶ turns ──▶ process ──▶ messages
//!     ▲                             │ requests                         ▲ blocked: dependencies
//!     └─ every 250 ms: what changed ▼                                  └── SyncRun: fixed targets, measured
//!                              driver: gRPC-Web
//! ```
//! The driver hands over what the network said, sends what [`TopicEngine::poll_request`] asks for, and calls
//! [`TopicEngine::step`] while there is something to do: one bounded piece of work each, a commit at most, so that nothing that
//! is ready waits longer than that (STR-072).

mod catch_up;
mod checks;
mod dependencies;
mod pointers;
mod processing;
mod publication;
mod sending;
mod syncs;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::method::Method;
use remuda_streaming::{Bytes, GrpcStatus, OrderedPrefix, SequenceId, StreamRefused, Topic};

use crate::position::interest::{interests, poll, Changes};
use crate::position::limits::{ReceiptLimits, ACTIVE_DATABASE_POLL_INTERVAL_MS};
use crate::position::processing::{receive_and_process, Intake, Progress};
use crate::position::processor::Processor;
use crate::position::receipt::{received, ReceiptRefused};
use crate::position::recent::Recent;
use crate::position::store::{RecallingStore, TopicStore};
use crate::receiver::{self, QueryId, Receiver, ReceiverEvent, StreamEnd, StreamId, StreamsConfig, SyncOutcome};

pub use crate::receiver::CallFailure;
pub use catch_up::{CatchUp, ConnectionState, Processing, Summary, TopicStatus};
use checks::Checks;
use dependencies::Dependencies;
use pointers::Pointers;
use processing::Work;
use sending::Sends;
pub use syncs::SyncId;
use syncs::Syncs;

/// The pause between stream replacements during a backlog of welcomes, in milliseconds per followed topic.
const FOLLOW_PAUSE_MS: u64 = 4;

/// A longer pause between two steps means that the device slept, in milliseconds.
const SLEEP_MS: u64 = 5_000;

/// What the driver sends, or no longer reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Posts this `SubscribeStaticRequest`, and hands over what comes of it as it comes.
    Open {
        /// Names the stream.
        stream: StreamId,
        /// The message.
        message: Vec<u8>,
    },
    /// Aborts this stream.
    Cancel {
        /// Which.
        stream: StreamId,
    },
    /// Posts a unary request, and hands over its answer.
    Call {
        /// Names the call.
        call: CallId,
        /// Where to.
        method: Method,
        /// The message.
        message: Vec<u8>,
    },
}

/// Names a unary request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallId(u64);

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicEvent {
    /// Something changed in [`TopicEngine::catch_up`].
    CatchUp,
    /// The scope changed: these topics left it, each with what it owed under that generation (STR-025).
    Cancelled {
        /// The scope's number before.
        generation: u64,
        /// What was not complete.
        topics: Vec<(Topic, TopicStatus)>,
    },
    /// Messages are deliverable that were not.
    Messages,
    /// An envelope was processed, or a send advanced.
    Progress,
    /// The backend lacks rows that were received. The topic is read again after this position.
    Rewound(Topic, SequenceId),
    /// A stream ended, and is opened again by itself.
    StreamEnded(StreamEnd),
    /// The backend blames the request: nothing is opened until what is followed changes.
    StreamFailed(GrpcStatus),
    /// An answer was not believed.
    AnswerRefused(StreamRefused),
    /// A unary call failed.
    CallFailed(CallFailure),
    /// Rows wait for room, or can never be taken.
    Capacity(Topic, ReceiptRefused),
    /// A sync is over.
    SyncEnded(SyncId, SyncOutcome),
}

/// Whose answer a call brings.
#[derive(Debug)]
enum Asked {
    Page(QueryId),
    Targets(SyncId, remuda_streaming::query::NewestQuery),
    Publish(Topic),
    Heads(remuda_streaming::query::NewestQuery),
    Mark(Topic, remuda_streaming::query::OrderedQuery),
    Pointee(Topic, remuda_streaming::query::OrderedQuery),
}

/// What goes out of the engine.
#[derive(Debug, Default)]
struct Outbound {
    requests: VecDeque<Request>,
    events: VecDeque<TopicEvent>,
    calls: BTreeMap<CallId, Asked>,
    last_call: u64,
}

impl Outbound {
    fn call(&mut self, asked: Asked, method: Method, message: Vec<u8>) -> CallId {
        self.last_call = self.last_call.saturating_add(1);
        let call = CallId(self.last_call);
        self.calls.insert(call, asked);
        self.requests.push_back(Request::Call { call, method, message });
        call
    }

    fn tell(&mut self, event: TopicEvent) {
        // One change is as good as many.
        if event != TopicEvent::CatchUp || self.events.back() != Some(&TopicEvent::CatchUp) {
            self.events.push_back(event);
        }
    }
}

/// The pieces of work that take turns, so that none waits for all of another: rows are processed before what is pending fills its
/// budgets, and received while much is to be processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Turn {
    Receive,
    Send,
    Process,
}

impl Turn {
    /// In which order they are asked after this one.
    const fn following(self) -> [Self; 3] {
        match self {
            Self::Receive => [Self::Send, Self::Process, Self::Receive],
            Self::Send => [Self::Process, Self::Receive, Self::Send],
            Self::Process => [Self::Receive, Self::Send, Self::Process],
        }
    }
}

/// One database against one backend.
#[derive(Debug)]
pub struct TopicEngine<S, P> {
    store: RecallingStore<S>,
    processor: P,
    limits: ReceiptLimits,
    receiver: Receiver,
    /// What the receiver wants committed.
    batch: Option<Vec<OrderedPrefix>>,
    catch_up: CatchUp,
    work: Work,
    dependencies: Dependencies,
    pointers: Pointers,
    syncs: Syncs,
    sends: Sends,
    checks: Checks,
    out: Outbound,
    /// Whether it has streams and sends; else it does what it is asked for.
    is_owner: bool,
    /// What was last seen of the database.
    seen: Option<Changes>,
    check_at_ms: u64,
    stepped_at_ms: u64,
    clock_set_back_ms: u64,
    /// Whether the scope may lack a group that a welcome has installed.
    is_scope_stale: bool,
    /// While welcomes are being installed, the interests are not read again before this time.
    follow_at_ms: u64,
    /// Whose turn it was last.
    turn: Turn,
    /// Rows wait for room that processing makes.
    waits_for_room: bool,
}

impl<S: TopicStore, P: Processor> TopicEngine<S, P> {
    /// An engine that knows nothing yet: its first step looks into the database.
    pub fn new(store: S, processor: P, config: StreamsConfig, now_ms: u64) -> Self {
        Self {
            store: RecallingStore::new(store),
            processor,
            limits: ReceiptLimits::default(),
            sends: Sends::new(config.clone()),
            receiver: Receiver::new(config, now_ms),
            batch: None,
            catch_up: CatchUp::default(),
            work: Work::default(),
            dependencies: Dependencies::default(),
            pointers: Pointers::default(),
            syncs: Syncs::default(),
            out: Outbound::default(),
            is_owner: true,
            seen: None,
            checks: Checks::default(),
            check_at_ms: 0,
            stepped_at_ms: now_ms,
            clock_set_back_ms: 0,
            is_scope_stale: true,
            follow_at_ms: 0,
            turn: Turn::Process,
            waits_for_room: false,
        }
    }

    /// One that opens no stream and sends nothing by itself, beside the one that does, in another tab: for syncs.
    pub fn for_syncs(store: S, processor: P, config: StreamsConfig, now_ms: u64) -> Self {
        Self { is_owner: false, ..Self::new(store, processor, config, now_ms) }
    }

    /// The head of a stream's answer.
    pub fn handle_head(&mut self, stream: StreamId, http_status: u16, headers: &[(&str, &str)], now_ms: u64) {
        self.receiver.handle_head(stream, http_status, headers, now_ms);
        self.drain();
    }

    /// Bytes of a stream's body.
    pub fn handle_chunk(&mut self, stream: StreamId, chunk: &[u8], now_ms: u64) {
        self.receiver.handle_chunk(stream, chunk, now_ms);
        self.drain();
    }

    /// A stream's body has ended, or its connection broke.
    pub fn handle_end(&mut self, stream: StreamId, now_ms: u64) {
        self.receiver.handle_end(stream, now_ms);
        self.drain();
    }

    /// One message of a stream, from a transport that decodes gRPC-Web itself.
    pub fn handle_message(&mut self, stream: StreamId, message: Bytes, now_ms: u64) {
        self.receiver.handle_message(stream, message, now_ms);
        self.drain();
    }

    /// The end of a stream, from a transport that decodes gRPC-Web itself.
    pub fn handle_close(&mut self, stream: StreamId, end: StreamEnd, now_ms: u64) {
        self.receiver.handle_close(stream, end, now_ms);
        self.drain();
    }

    /// The answer to a unary request.
    ///
    /// # Errors
    /// [`StoreError`], of what an answer about a send has to be remembered with.
    pub async fn handle_answer(
        &mut self,
        call: CallId,
        answer: Result<Bytes, CallFailure>,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        match self.out.calls.remove(&call) {
            None => {}
            Some(Asked::Page(query)) => match answer {
                Ok(page) => self.handle_page(query, page, now_ms),
                Err(failure) => self.handle_query_failure(query, failure, now_ms),
            },
            Some(Asked::Targets(sync, query)) => self.handle_targets(sync, query, answer, now_ms).await?,
            Some(Asked::Publish(group)) => self.handle_publication(group, answer, now_ms).await?,
            Some(Asked::Heads(query)) => self.handle_heads(call, query, answer, now_ms),
            Some(Asked::Mark(topic, query)) => self.handle_mark(call, (topic, query), answer, now_ms),
            Some(Asked::Pointee(destination, query)) => {
                self.handle_pointee(destination, query, answer, now_ms);
                self.query_destinations(now_ms);
            }
        }
        self.drain();
        Ok(())
    }

    /// The network is back. Streams, sends and checks that wait after a failure are repeated now.
    pub fn handle_online(&mut self, now_ms: u64) {
        self.sends.handle_online();
        self.checks.handle_online();
        self.receiver.handle_online(now_ms);
        self.drain();
    }

    /// The device's clock is this far behind `now_ms`, which never goes back. Messages expire by the device's clock.
    pub fn handle_clock(&mut self, set_back_ms: u64) {
        self.clock_set_back_ms = set_back_ms;
    }

    /// The database may have changed: the next step looks.
    pub fn wake(&mut self) {
        self.check_at_ms = 0;
    }

    /// Does one piece of work: looks at what changed, commits one batch, looks at one send, or attempts some envelopes.
    ///
    /// # Errors
    /// [`StoreError`]: the database failed. Nothing durable is lost, and the step may be repeated.
    pub async fn step(&mut self, now_ms: u64) -> Result<(), StoreError> {
        let is_healthy = self.is_healthy(now_ms);
        let stepped_at_ms = core::mem::replace(&mut self.stepped_at_ms, now_ms);
        if now_ms.saturating_sub(stepped_at_ms) > SLEEP_MS {
            // Nothing was queried during the sleep, so it is no healthy time (STR-076).
            self.dependencies.waits.handle_time(stepped_at_ms, false);
            self.sends.expire_heads();
        }
        self.dependencies.waits.handle_time(now_ms, is_healthy);
        self.receiver.handle_time(now_ms);
        self.drain();
        if now_ms >= self.check_at_ms {
            self.check_at_ms = now_ms.saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS);
            self.look(now_ms).await?;
        } else if self.checks.wake_at().is_some_and(|at| at <= now_ms) {
            self.check(now_ms).await?;
        } else if let Some(turn) = self.turn.following().into_iter().find(|turn| self.is_due(*turn, now_ms)) {
            self.turn = turn;
            match turn {
                Turn::Receive => self.receive(now_ms).await?,
                Turn::Send => self.send_next(now_ms).await?,
                Turn::Process => self.attempt(now_ms).await?,
            }
        }
        self.drain();
        Ok(())
    }

    fn is_due(&self, turn: Turn, now_ms: u64) -> bool {
        match turn {
            Turn::Receive => self.batch.is_some(),
            Turn::Send => self.sends.is_due(now_ms),
            Turn::Process => self.work.turns.wake_at().is_some_and(|at| at <= now_ms),
        }
    }

    /// Commits what the receiver has ready, and processes it in the same commit where nothing is pending before it.
    async fn receive(&mut self, now_ms: u64) -> Result<(), StoreError> {
        let Some(batch) = self.batch.take() else { return Ok(()) };
        let invalid = self.dependencies.waits.invalid();
        match receive_and_process(&Recent(&self.store), &self.processor, &self.limits, batch, &invalid).await {
            Ok(Intake { receipts, topics, steps }) => {
                self.receiver.handle_receipts(Some(receipts), now_ms);
                self.drain_attempted(&topics);
                self.handle_steps(&topics, Ok(steps), now_ms).await
            }
            Err(error) => {
                self.receiver.handle_receipts(None, now_ms);
                self.drain();
                match error {
                    StoreError::Conflict => Ok(()),
                    error => Err(error),
                }
            }
        }
    }

    /// Whether bytes of streams may be read: what was fetched has a bound.
    pub fn has_room(&self) -> bool {
        self.receiver.has_room()
    }

    /// The next thing to send.
    pub fn poll_request(&mut self) -> Option<Request> {
        self.out.requests.pop_front()
    }

    /// The next thing that happened.
    pub fn poll_event(&mut self) -> Option<TopicEvent> {
        self.out.events.pop_front()
    }

    /// When the next step is due; in the past: now.
    pub fn wake_at(&self) -> u64 {
        let work = [self.receiver.wake_at(), self.work.turns.wake_at(), self.sends.wake_at(), self.checks.wake_at()];
        let ready = self.batch.is_some().then_some(0);
        work.into_iter().flatten().chain(ready).fold(self.check_at_ms, u64::min)
    }

    /// How far everything that is followed is.
    pub const fn catch_up(&self) -> &CatchUp {
        &self.catch_up
    }

    /// What changed in the database, by whichever tab.
    async fn look(&mut self, now_ms: u64) -> Result<(), StoreError> {
        let (mut now, sweep) = poll(&self.store, now_ms.saturating_sub(self.clock_set_back_ms)).await?;
        sweep.run(&self.store).await?;
        if self.seen.is_some_and(|seen| seen.rewinds != now.rewinds) {
            self.restart(now_ms).await?;
        }
        if !self.is_owner {
            self.seen = Some(now);
            return self.look_at_syncs(now_ms).await;
        }
        let stored_interests = now.interests;
        if let Some(seen) = self.seen.filter(|_| now_ms < self.follow_at_ms && self.work.is_joining(now_ms)) {
            now.interests = seen.interests;
        }
        let before = self.seen.replace(now);
        if before.map(|before| before.interests) != Some(now.interests) {
            self.follow(now_ms).await?;
        } else if now.pending > 0
            && before.map(|before| before.pending) != Some(now.pending)
            && self.work.turns.wake_at().is_none()
        {
            // Another tab received them, and may not have lived to process them (STR-078).
            self.wake_pending(&interests(&self.store).await?);
        }
        if core::mem::replace(&mut self.is_scope_stale, stored_interests != now.interests) {
            self.out.tell(TopicEvent::CatchUp);
        }
        // A group that was just joined or created may have sends that waited for it.
        if before.map(|before| (before.sends, before.interests)) != Some((now.sends, now.interests)) {
            self.sends.learn(crate::position::sending::open_sends(&Recent(&self.store)).await?, now_ms);
        }
        self.look_at_syncs(now_ms).await
    }

    /// Continues from the stored positions, after one of them moved back.
    async fn restart(&mut self, now_ms: u64) -> Result<(), StoreError> {
        self.receiver.restart();
        self.batch = None;
        self.catch_up.clear_targets();
        if self.is_owner {
            self.follow(now_ms).await?;
        }
        let targets = self.syncs.reopen();
        self.fetch(&targets, now_ms).await
    }

    /// Has the streams follow what the database follows.
    async fn follow(&mut self, now_ms: u64) -> Result<(), StoreError> {
        let topics = interests(&self.store).await?;
        let received: Vec<_> = topics.iter().map(|(topic, progress)| (*topic, progress.received)).collect();
        self.wake_pending(&topics);
        // This work is linear in the topics. A pause of the same order keeps a backlog of welcomes linear too.
        self.follow_at_ms =
            now_ms.saturating_add(u64::try_from(topics.len()).unwrap_or(u64::MAX).saturating_mul(FOLLOW_PAUSE_MS));
        let generation = self.catch_up.generation();
        let cancelled = self.catch_up.set_scope(topics);
        if !cancelled.is_empty() {
            self.out.tell(TopicEvent::Cancelled { generation, topics: cancelled });
        }
        self.out.tell(TopicEvent::CatchUp);
        self.receiver.set_interests(&received, now_ms);
        Ok(())
    }

    fn wake_pending(&mut self, topics: &[(Topic, Progress)]) {
        topics.iter().filter(|(_, progress)| progress.pending > 0).for_each(|(topic, _)| self.work.turns.wake(*topic));
    }

    /// Fetches topics up to a place each, behind what is durable of them.
    async fn fetch(&mut self, wanted: &[(Topic, SequenceId)], now_ms: u64) -> Result<(), StoreError> {
        let topics: Vec<_> = wanted.iter().map(|(topic, _)| *topic).collect();
        let received = received(&self.store, &topics).await?;
        let wanted: Vec<_> =
            received.into_iter().zip(wanted).map(|(received, (_, through))| (received, *through)).collect();
        self.receiver.fetch(&wanted, now_ms);
        Ok(())
    }

    /// Takes what the receiver says and wants.
    fn drain(&mut self) {
        self.drain_attempted(&[]);
    }

    /// As [`Self::drain`]. The new rows of the topics in `attempted` need no further attempt.
    fn drain_attempted(&mut self, attempted: &[Topic]) {
        while let Some(output) = self.receiver.poll_output() {
            match output {
                receiver::Output::Open { stream, message } => {
                    self.out.requests.push_back(Request::Open { stream, message });
                }
                receiver::Output::Cancel { stream } => self.out.requests.push_back(Request::Cancel { stream }),
                receiver::Output::Query { query, message } => {
                    self.out.call(Asked::Page(query), Method::Query, message);
                }
                receiver::Output::Receive(batch) => self.batch = Some(batch),
                receiver::Output::Event(event) => self.learn(event, attempted),
            }
        }
        self.catch_up.set_settled(!self.is_scope_stale && self.checks.is_connection_checked());
    }

    fn learn(&mut self, event: ReceiverEvent, attempted: &[Topic]) {
        match event {
            ReceiverEvent::Started(targets) => {
                self.sends.handle_connected();
                if self.processor.is_strict() {
                    self.checks.handle_started(targets.iter().map(|(topic, _)| *topic));
                }
                self.catch_up.handle_started(targets);
            }
            ReceiverEvent::Received(topic, received) => {
                self.catch_up.handle_received(&topic, received);
                self.dependencies.handle_received(topic, received);
                if !attempted.contains(&topic) {
                    self.work.turns.wake(topic);
                }
            }
            ReceiverEvent::Reconnecting(end) => {
                self.sends.expire_heads();
                self.checks.handle_disconnected();
                self.catch_up.set_connection(ConnectionState::Reconnecting);
                self.out.tell(TopicEvent::StreamEnded(end));
            }
            ReceiverEvent::Failed(status) => {
                self.sends.expire_heads();
                self.checks.handle_disconnected();
                self.catch_up.set_connection(ConnectionState::Failed);
                self.out.tell(TopicEvent::StreamFailed(status));
            }
            ReceiverEvent::QueryRefused(refused) => self.out.tell(TopicEvent::AnswerRefused(refused)),
            ReceiverEvent::Capacity(topic, refused) => {
                self.waits_for_room = true;
                self.out.tell(TopicEvent::Capacity(topic, refused));
            }
        }
        self.out.tell(TopicEvent::CatchUp);
    }
}
