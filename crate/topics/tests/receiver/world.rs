//! One engine of topics with its store and a model backend, in virtual time.

use std::collections::VecDeque;
use std::rc::Rc;

use prost::Message;
use remuda_streaming::method::Method;
use remuda_streaming::{proto, GrpcCode, GrpcStatus, Topic};
use remuda_testkit::builder::rows::group;
use remuda_topics::engine::{CallFailure, CallId, Request, TopicEngine, TopicEvent};
use remuda_topics::position::consumer::Scope;
use remuda_topics::position::dependency::Dependency;
use remuda_topics::position::interest::unfollow;
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_topics::position::message::found;
use remuda_topics::position::processing::{install_created_group, rejections};
use remuda_topics::position::processor::{Applied, RejectionReason};
use remuda_topics::position::reader::{beginning, ReplayReader};
use remuda_topics::receiver::SyncOutcome;
use remuda_wire::Bytes32;

use super::backend::{topics_of, Backend, Sent, FAULTS, HEADERS};
use super::letters::Letters;
use super::simulation::{config, now};

type Store = Rc<MemoryTopicStore>;

pub struct World {
    pub backend: Backend,
    pub store: Store,
    pub engine: TopicEngine<Store, Letters>,
    pub calls: VecDeque<(CallId, Method, Vec<u8>)>,
    pub events: Vec<TopicEvent>,
    pub now_ms: u64,
    lives: u8,
    pub are_queries_down: bool,
    /// Queries that name this topic are refused.
    pub denied: Option<Topic>,
    pub queries: usize,
    pub most_calls_in_flight: usize,
    /// Of the engine, over all lives.
    pub steps: usize,
    pub faults: VecDeque<u8>,
    /// Statuses that publications get, and whether they are published all the same.
    pub publications: VecDeque<(u32, bool)>,
}

pub fn payload(number: u8, text: &[u8]) -> Vec<u8> {
    [&[number; 16], text].concat()
}

impl World {
    pub fn new(groups: &[u8]) -> Self {
        let store = Store::default();
        now(found(&store, Bytes32([1; 32]))).expect("a database");
        for number in groups {
            now(install_created_group(&store, &group(*number), Applied::default())).expect("a group");
        }
        Self {
            backend: Backend::default(),
            engine: TopicEngine::new(Rc::clone(&store), Letters, config(0), 0),
            store,
            calls: VecDeque::new(),
            are_queries_down: false,
            denied: None,
            queries: 0,
            most_calls_in_flight: 0,
            events: Vec::new(),
            now_ms: 0,
            lives: 0,
            steps: 0,
            faults: VecDeque::new(),
            publications: VecDeque::new(),
        }
    }

    pub fn kill(&mut self) {
        self.lives += 1;
        self.engine = TopicEngine::new(Rc::clone(&self.store), Letters, config(self.lives), self.now_ms);
        self.calls.clear();
        self.backend.open_streams().into_iter().for_each(|id| self.backend.cancel(id));
    }

    pub fn work(&mut self) {
        for _ in 0..20_000 {
            while let Some(request) = self.engine.poll_request() {
                match request {
                    Request::Open { stream, message } => {
                        let request = proto::SubscribeStaticRequest::decode(message.as_slice()).expect("protobuf");
                        let byte = self.faults.pop_front().unwrap_or_default();
                        let fault = FAULTS[usize::from(byte) % FAULTS.len()];
                        self.backend.open(stream, topics_of(&request.topics), fault, 1, self.now_ms);
                    }
                    Request::Cancel { stream } => self.backend.cancel(stream),
                    Request::Call { call, method, message } => self.calls.push_back((call, method, message)),
                }
            }
            self.most_calls_in_flight = self.most_calls_in_flight.max(self.calls.len());
            while let Some(event) = self.engine.poll_event() {
                self.events.push(event);
            }
            if self.engine.wake_at() > self.now_ms {
                return;
            }
            self.steps += 1;
            now(self.engine.step(self.now_ms)).expect("a store in memory");
        }
        panic!("the engine is never done: it is due at {}, and it is {}", self.engine.wake_at(), self.now_ms);
    }

    pub fn advance(&mut self, ms: u64) {
        let until = self.now_ms + ms;
        while self.now_ms < until {
            self.now_ms = (self.now_ms + 50).min(until);
            self.work();
            for id in self.backend.open_streams() {
                if !self.engine.has_room() {
                    break;
                }
                for sent in self.backend.send(id, self.now_ms) {
                    match sent {
                        Sent::Head => self.engine.handle_head(id, 200, &HEADERS, self.now_ms),
                        Sent::Bytes(bytes) => self.engine.handle_chunk(id, &bytes, self.now_ms),
                        Sent::End => {
                            self.engine.handle_end(id, self.now_ms);
                            self.backend.cancel(id);
                        }
                    }
                }
            }
            while let Some((call, method, message)) = self.calls.pop_front() {
                let answer = self.answer(method, &message);
                now(self.engine.handle_answer(call, answer, self.now_ms)).expect("a store in memory");
                self.work();
            }
            self.work();
        }
    }

    pub fn answer(&mut self, method: Method, message: &[u8]) -> Result<remuda_streaming::Bytes, CallFailure> {
        let is_named = |topic: Topic| message.windows(topic.as_bytes().len()).any(|bytes| bytes == topic.as_bytes());
        self.queries += usize::from(method == Method::Query);
        match method {
            Method::Query if self.denied.is_some_and(is_named) => {
                Err(CallFailure::Status(GrpcStatus::new(GrpcCode::PermissionDenied, String::new())))
            }
            Method::Query if self.are_queries_down => Err(CallFailure::Unreachable),
            Method::Query => Ok(self.backend.query(message, self.now_ms)),
            Method::QueryNewest => Ok(self.backend.newest(message, self.now_ms)),
            Method::SubscribeStatic => panic!("a stream is no call"),
            Method::Publish => {
                let (status, is_published) = self.publications.pop_front().unwrap_or((0, true));
                let answer = is_published.then(|| self.backend.publish_all(message, self.now_ms));
                match status {
                    0 => answer.ok_or(CallFailure::Unreachable),
                    number => Err(CallFailure::Status(GrpcStatus { number, ..GrpcStatus::default() })),
                }
            }
        }
    }

    pub fn delivered(&self) -> Vec<(Topic, Vec<u8>)> {
        let start = now(beginning(&self.store)).expect("a store");
        let mut reader = now(ReplayReader::open(&self.store, start, Scope::AllGroups)).expect("ours");
        let next = || now(reader.next(&self.store, |_| true, 0)).expect("a store");
        std::iter::from_fn(next).map(|next| (next.message.group, next.message.content.to_vec())).collect()
    }

    pub fn of(&self, number: u8) -> Vec<String> {
        let ours = self.delivered().into_iter().filter(|(of, _)| *of == group(number));
        ours.map(|(_, content)| String::from_utf8_lossy(&content).into_owned()).collect()
    }

    /// Syncs an unfollowed topic in a tab that does not hold the streams.
    pub fn sync_without_streams(&mut self, topic: Topic) {
        now(unfollow(&self.store, &[topic])).expect("a store");
        self.engine = TopicEngine::for_syncs(Rc::clone(&self.store), Letters, config(1), self.now_ms);
        self.engine.sync([topic], None, self.now_ms);
    }

    pub fn rejected(&self, topic: Topic) -> Vec<RejectionReason> {
        now(rejections(&self.store, &topic)).expect("a store").into_iter().map(|(_, reason)| reason).collect()
    }

    /// Each failed dependency, and whether its failure is retryable.
    pub fn failed_dependencies(&mut self) -> Vec<(Dependency, bool)> {
        let failures = std::iter::from_fn(|| self.engine.poll_dependency_failure());
        failures.map(|(dependency, failure)| (dependency, failure.is_retryable())).collect()
    }

    pub fn sync_outcome(&mut self) -> SyncOutcome {
        let ended = self.events.iter().position(|event| matches!(event, TopicEvent::SyncEnded(..)));
        match self.events.remove(ended.expect("the sync is over")) {
            TopicEvent::SyncEnded(_, outcome) => outcome,
            _ => unreachable!("it was looked for"),
        }
    }
}
