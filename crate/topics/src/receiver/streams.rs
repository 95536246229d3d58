//! Static streams for a set of topics that changes (STR-036, STR-050 to STR-054).
//!
//! ```text
//! wanted and uncovered ──open──▶ opening ──Started──▶ active ──end, silence, refusal──▶ gone ──delay──▶ open again
//!                                                       └── replaced: cancelled when all that replace it have started
//! ```
//! One replacement is under way at a time: changes that come meanwhile are part of the next one.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use remuda_session::entropy::Entropy;
use remuda_session::Backoff;
use remuda_streaming::bound::{DEFAULT_KEEPALIVE_INTERVAL_MS, MAX_MESSAGE_BYTES, MAX_STATIC_TOPICS, SILENT_INTERVALS};
use remuda_streaming::grpc_web::GrpcWebBody;
use remuda_streaming::static_stream::{StaticEvent, StaticRequest, StaticStream};
use remuda_streaming::{Bytes, GrpcStatus, OrderedPrefix, StreamRefused, Target, Topic};

use super::CallFailure;
use crate::position::place::Received;

/// Longest silence that a timer can count, in milliseconds.
const MAX_SILENCE_MS: u64 = 0x7fff_ffff;
/// Refused requests that may be halved without any stream starting. After that the size is not the cause.
const MAX_SPLITS: u32 = 128;
/// The time that queries get to pass an oversized message before its stream reopens, in milliseconds.
const OVERSIZED_DELAY_MS: u64 = 1_000;
/// A stream that ends sooner than this after `Started`, without another message, did not work. In milliseconds.
const MIN_LIFETIME_MS: u64 = 1_000;

/// Names a stream that was opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(u64);

/// What these streams are made with.
#[derive(Clone, Debug)]
pub struct StreamsConfig {
    /// Delays between openings after a failure.
    pub backoff: Backoff,
    /// Jitter.
    pub entropy: Entropy,
}

/// Why a stream is over that is opened again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamEnd {
    /// It said something that is refused, or broke off.
    Refused(StreamRefused),
    /// It ended with a status.
    Status(GrpcStatus),
    /// Nothing came for three intervals. Before `Started` this may be a proxy that buffers (STR-055).
    Silent {
        /// Whether it had started.
        started: bool,
    },
}

/// What streams say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamEvent {
    /// A registration is active.
    Started(Vec<(Topic, Target)>),
    /// Rows of active or replaced registrations: overlap is for receipt to drop.
    Rows(Vec<OrderedPrefix>),
    /// Nothing more of this stream is wanted.
    Cancelled(StreamId),
    /// A stream is over; its topics are opened again.
    Ended(StreamEnd),
    /// A message was too large for the stream. Queries must fetch these targets, because their pages can shrink.
    Oversized(Vec<(Topic, Target)>),
    /// The backend blames the request.
    Failed(GrpcStatus),
}

#[derive(Debug)]
struct Stream {
    topics: BTreeSet<Topic>,
    machine: StaticStream,
    body: Option<GrpcWebBody>,
    started: bool,
    targets: Vec<(Topic, Target)>,
    interval_ms: u32,
    /// When its request was sent or its last message came: the timer starts at the request.
    last_activity_ms: u64,
}

impl Stream {
    fn silent_at(&self) -> u64 {
        let interval_ms = match self.interval_ms {
            0 => DEFAULT_KEEPALIVE_INTERVAL_MS,
            interval_ms => interval_ms,
        };
        let silence = u64::from(interval_ms).saturating_mul(SILENT_INTERVALS).min(MAX_SILENCE_MS);
        self.last_activity_ms.saturating_add(silence)
    }
}

/// The streams of one backend.
#[derive(Debug)]
pub struct StaticStreams {
    config: StreamsConfig,
    wanted: BTreeSet<Topic>,
    streams: BTreeMap<StreamId, Stream>,
    /// Active streams that are cancelled when everything that is opening has started.
    replaced: BTreeSet<StreamId>,
    /// Openings that failed since the last start.
    failures: u32,
    open_at_ms: u64,
    /// The backend blamed the request: nothing is opened until the interests change.
    failed: bool,
    /// Since the last plan nothing has changed that another one would answer.
    settled: bool,
    paused: bool,
    splits: u32,
    /// Consecutive streams that ended right after `Started`.
    false_starts: u32,
    /// The topics of the last stream that ended on an oversized message.
    oversized: BTreeSet<Topic>,
    last_id: u64,
    /// Topics to open next, in requests of at most 10,000.
    to_open: VecDeque<Vec<Topic>>,
    events: VecDeque<StreamEvent>,
}

impl StaticStreams {
    /// No stream: without a topic nothing is opened (STR-054).
    pub fn new(config: StreamsConfig) -> Self {
        Self {
            config,
            wanted: BTreeSet::new(),
            streams: BTreeMap::new(),
            replaced: BTreeSet::new(),
            failures: 0,
            open_at_ms: 0,
            failed: false,
            settled: true,
            paused: false,
            splits: 0,
            false_starts: 0,
            oversized: BTreeSet::new(),
            last_id: 0,
            to_open: VecDeque::new(),
            events: VecDeque::new(),
        }
    }

    /// Replaces the topics that are wanted.
    pub fn set_interests(&mut self, topics: BTreeSet<Topic>) {
        if self.wanted != topics {
            (self.wanted, self.failed, self.settled, self.splits) = (topics, false, false, 0);
        }
    }

    /// Cancels every stream, so that the topics are opened again from their current cursors.
    pub(super) fn restart(&mut self) {
        self.events.extend(core::mem::take(&mut self.streams).into_keys().map(StreamEvent::Cancelled));
        self.replaced.clear();
        self.to_open.clear();
        self.settled = false;
    }

    /// Ends the back-off. Failures on an earlier network do not lengthen the next one.
    pub(super) fn handle_online(&mut self) {
        self.failures = 0;
        self.open_at_ms = 0;
    }

    /// The head of an answer.
    pub fn handle_head(&mut self, id: StreamId, http_status: u16, headers: &[(&str, &str)], now_ms: u64) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        match GrpcWebBody::new(http_status, headers.iter().copied(), MAX_MESSAGE_BYTES) {
            Ok(body) => stream.body = Some(body),
            Err(refused) => self.end(id, StreamEnd::Refused(refused), now_ms),
        }
    }

    /// Bytes of a body.
    pub fn handle_chunk(&mut self, id: StreamId, chunk: &[u8], now_ms: u64) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let Some(body) = stream.body.as_mut() else { return };
        let read = body.handle_chunk(chunk);
        for message in core::iter::from_fn(|| body.poll_message()).collect::<Vec<_>>() {
            self.handle_message(id, message, now_ms);
        }
        if let Err(refused) = read {
            self.end(id, StreamEnd::Refused(refused), now_ms);
        }
    }

    /// One whole message.
    pub fn handle_message(&mut self, id: StreamId, message: Bytes, now_ms: u64) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.last_activity_ms = now_ms;
        let event = stream.machine.handle(message);
        if matches!(event, Ok(StaticEvent::Rows(_) | StaticEvent::Keepalive)) {
            self.false_starts = 0;
        }
        match event {
            Ok(StaticEvent::Started(started)) => {
                (stream.started, stream.interval_ms) = (true, started.keepalive_interval_ms);
                stream.targets.clone_from(&started.targets);
                (self.failures, self.splits) = (0, 0);
                self.events.push_back(StreamEvent::Started(started.targets));
            }
            Ok(StaticEvent::Rows(prefixes)) => self.events.push_back(StreamEvent::Rows(prefixes)),
            Ok(StaticEvent::Keepalive) => {}
            Err(refused) => self.end(id, StreamEnd::Refused(refused), now_ms),
        }
    }

    /// No query can read the next row of `topic`. If its stream cannot either, the other topics continue without it.
    pub(super) fn handle_unreadable(&mut self, topic: Topic, failure: &CallFailure) {
        if self.oversized.remove(&topic) {
            self.exclude(topic, GrpcStatus::new(failure.code(), "the next envelope is too large to read".into()));
        }
    }

    /// Stops streaming a topic until the interests change, and regroups the others.
    fn exclude(&mut self, topic: Topic, mut status: GrpcStatus) {
        status.message = alloc::format!("topic {topic:?} is not streamed: {}", status.message);
        self.wanted.remove(&topic);
        self.events.extend(core::mem::take(&mut self.streams).into_keys().map(StreamEvent::Cancelled));
        self.replaced.clear();
        (self.settled, self.failed) = (false, self.wanted.is_empty());
        self.events.push_back(match self.failed {
            true => StreamEvent::Failed(status),
            false => StreamEvent::Ended(StreamEnd::Status(status)),
        });
    }

    /// A body has ended, or its connection broke.
    pub fn handle_end(&mut self, id: StreamId, now_ms: u64) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let end = match stream.body.take().map_or(Err(StreamRefused::NoStatus), GrpcWebBody::end) {
            Ok(status) => StreamEnd::Status(status),
            Err(refused) => StreamEnd::Refused(refused),
        };
        self.end(id, end, now_ms);
    }

    /// Judges silence from timestamps, and decides what is opened. While reading is paused on our side nobody is silent.
    pub fn handle_time(&mut self, now_ms: u64, reading: bool) {
        if !reading || self.paused {
            self.streams.values_mut().for_each(|stream| stream.last_activity_ms = now_ms);
        }
        self.paused = !reading;
        let silent: Vec<_> = self
            .streams
            .iter()
            .filter(|(_, stream)| stream.silent_at() <= now_ms)
            .map(|(id, stream)| (*id, stream.started))
            .collect();
        for (id, started) in silent {
            self.events.push_back(StreamEvent::Cancelled(id));
            self.end(id, StreamEnd::Silent { started }, now_ms);
        }
        self.finish_replacement();
        self.plan(now_ms);
    }

    /// The next request to send, behind durable F.
    pub fn poll_open(&mut self, received: &BTreeMap<Topic, Received>, now_ms: u64) -> Option<(StreamId, Vec<u8>)> {
        let topics = self.to_open.pop_front()?;
        let behind = |topic: &Topic| (*topic, received.get(topic).copied().unwrap_or_default().sequence_id().get());
        let cursors: Vec<_> = topics.iter().map(behind).collect();
        // At least one and at most 10,000 topics of ours, unique and in range.
        let request = StaticRequest::new(&cursors).ok()?;
        let message = request.to_bytes();
        self.last_id = self.last_id.saturating_add(1);
        let id = StreamId(self.last_id);
        let stream = Stream {
            topics: topics.into_iter().collect(),
            machine: request.open(),
            body: None,
            started: false,
            targets: Vec::new(),
            interval_ms: 0,
            last_activity_ms: now_ms,
        };
        self.streams.insert(id, stream);
        Some((id, message))
    }

    /// What happened.
    pub fn poll_event(&mut self) -> Option<StreamEvent> {
        self.events.pop_front()
    }

    /// When silence has to be judged, or something may be opened again.
    pub fn wake_at(&self) -> Option<u64> {
        let silence = self.streams.values().map(Stream::silent_at).min();
        let opening = (!self.settled && !self.failed && !self.is_opening()).then_some(self.open_at_ms);
        silence.into_iter().chain(opening).min()
    }

    /// The topics of started streams.
    pub fn active_topics(&self) -> BTreeSet<Topic> {
        let started = self.streams.values().filter(|stream| stream.started);
        started.flat_map(|stream| &stream.topics).copied().filter(|topic| self.wanted.contains(topic)).collect()
    }

    fn is_opening(&self) -> bool {
        !self.to_open.is_empty() || self.streams.values().any(|stream| !stream.started)
    }

    pub(super) fn end(&mut self, id: StreamId, end: StreamEnd, now_ms: u64) {
        let Some(gone) = self.streams.remove(&id) else { return };
        self.replaced.remove(&id);
        self.settled = false;
        if matches!(end, StreamEnd::Refused(_)) {
            self.events.push_back(StreamEvent::Cancelled(id));
        }
        match &end {
            // Halving finds the backend's topic limit, or the one topic that it refuses.
            StreamEnd::Status(status) if !gone.started && status.suggests_splitting() && self.splits < MAX_SPLITS => {
                self.splits += 1;
                return match Vec::from_iter(gone.topics).as_slice() {
                    [topic] => self.exclude(*topic, status.clone()),
                    topics => self.to_open.extend(topics.chunks(topics.len().div_ceil(2)).map(<[_]>::to_vec)),
                };
            }
            _ => {}
        }
        if !gone.started {
            // A replacement that is not ready replaces nothing: what it was for goes on.
            self.replaced.clear();
        }
        let is_oversized = match &end {
            StreamEnd::Status(status) => status.is_too_large() || status.is_exhausted(),
            other => *other == StreamEnd::Refused(StreamRefused::MessageTooLarge),
        };
        if gone.started && is_oversized {
            self.oversized = gone.topics;
            self.open_at_ms = self.open_at_ms.max(now_ms.saturating_add(OVERSIZED_DELAY_MS));
            self.events.push_back(StreamEvent::Oversized(gone.targets));
        } else if let StreamEnd::Status(status) = &end {
            if !status.is_retryable() {
                self.failed = true;
                self.events.push_back(StreamEvent::Failed(status.clone()));
                return;
            }
        }
        let is_false_start = gone.started && now_ms < gone.last_activity_ms.saturating_add(MIN_LIFETIME_MS);
        let attempt = self.failures.max(if is_false_start { self.false_starts } else { 0 });
        self.false_starts = if is_false_start { self.false_starts.saturating_add(1) } else { 0 };
        let delay = self.config.backoff.delay_ms(attempt, self.config.entropy.jitter());
        self.failures = self.failures.saturating_add(1);
        self.open_at_ms = self.open_at_ms.max(now_ms.saturating_add(delay));
        self.events.push_back(StreamEvent::Ended(end));
    }

    /// Cancels what is replaced, once everything that replaces it has started.
    fn finish_replacement(&mut self) {
        if !self.is_opening() {
            for id in core::mem::take(&mut self.replaced) {
                self.streams.remove(&id);
                self.events.push_back(StreamEvent::Cancelled(id));
            }
        }
    }

    /// Plans the next openings, unless some are under way.
    fn plan(&mut self, now_ms: u64) {
        if self.settled || self.failed || self.is_opening() {
            return;
        }
        // Of these nothing is wanted any more: there is nothing to replace them with.
        let useless = self.streams.iter().filter(|(_, stream)| stream.topics.is_disjoint(&self.wanted));
        let useless: Vec<_> = useless.map(|(id, _)| *id).collect();
        for id in useless {
            self.streams.remove(&id);
            self.events.push_back(StreamEvent::Cancelled(id));
        }
        if now_ms < self.open_at_ms {
            return;
        }
        let covered: BTreeSet<_> = self.streams.values().flat_map(|stream| &stream.topics).copied().collect();
        let mut topics: BTreeSet<_> = self.wanted.difference(&covered).copied().collect();
        let stale = self.streams.iter().filter(|(_, stream)| !stream.topics.is_subset(&self.wanted));
        let mut replaced: BTreeSet<_> = stale.map(|(id, _)| *id).collect();
        if !topics.is_empty() {
            // New topics share a stream with the smallest one that has room for them.
            let smallest = self.streams.iter().min_by_key(|(_, stream)| stream.topics.len());
            replaced.extend(
                smallest
                    .filter(|(_, stream)| stream.topics.len() + topics.len() <= MAX_STATIC_TOPICS)
                    .map(|(id, _)| *id),
            );
        }
        for stream in replaced.iter().filter_map(|id| self.streams.get(id)) {
            topics.extend(stream.topics.intersection(&self.wanted));
        }
        let topics: Vec<_> = topics.into_iter().collect();
        self.to_open = topics.chunks(MAX_STATIC_TOPICS).map(<[_]>::to_vec).collect();
        self.replaced = replaced;
        self.settled = true;
    }
}
