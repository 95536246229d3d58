//! Topics of the streaming document: one loop between the engine and the browser.
//!
//! ```text
//! backend ── gRPC-Web, by fetch ──▶ TopicEngine ──▶ IndexedDB
//! ```
//! Each turn of the loop is one step of the engine, which is one commit at most. Streams are read only while there is room for
//! what they bring: the browser holds their servers back.

pub mod backend;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::{poll_fn, Future};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use futures_channel::mpsc::{unbounded, UnboundedSender};
use futures_channel::oneshot;
use futures_util::future::{select, AbortHandle, Either, FutureExt};
use futures_util::stream::{abortable, once, LocalBoxStream, SelectAll, StreamExt};
use remuda_client::Failure;
use remuda_session::entropy::Entropy;
use remuda_session::{ApiMisuse, Backoff};
use remuda_streaming::{Bytes, Topic};
use remuda_topics::engine::{
    CallFailure, CallId, CatchUp, ConnectionState, Request, Summary, SyncId, TopicEngine, TopicEvent,
};
use remuda_topics::position::dependency::Dependency;
use remuda_topics::position::limits::MAX_FETCHED;
use remuda_topics::position::processor::Processor;
use remuda_topics::position::store::TopicStore;
use remuda_topics::receiver::{StreamId, StreamsConfig, SyncOutcome};

use self::backend::{Backend, StreamPart};
use crate::clock::{now_ms, random_bytes, set_back_ms, sleep_until};
use crate::network::online_events;

/// How often a change of how far topics are is told while there is work, in milliseconds.
const TELL_INTERVAL_MS: u64 = 100;

/// What an application asks of topics, beside what it writes into their database.
#[derive(Debug)]
pub enum TopicsCommand {
    /// The database was written to, or the receiver of a sync was dropped: look now.
    Wake,
    /// Sync these topics.
    Sync {
        /// Which.
        topics: Vec<Topic>,
        /// How long it may take, in milliseconds.
        timeout_ms: Option<u64>,
        /// Gets what came of it.
        ended: oneshot::Sender<SyncOutcome>,
    },
    /// How far every topic is.
    CatchUp(oneshot::Sender<CatchUp>),
    /// End.
    Close,
}

#[derive(Debug)]
enum Input {
    Command(TopicsCommand),
    Answer(CallId, Result<Bytes, CallFailure>),
    Stream(StreamId, StreamPart),
    Online,
}

/// Commands to topics, also before they run.
#[derive(Clone)]
pub struct TopicsCommands(UnboundedSender<TopicsCommand>);

impl TopicsCommands {
    /// Queues a command. Nothing happens once the driver has ended.
    pub fn send(&self, command: TopicsCommand) {
        // A closed receiver means that the driver has ended: there is nobody to tell.
        drop(self.0.unbounded_send(command));
    }
}

/// How far topics are, as last told.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicsStatus {
    /// The connection; `None`: this tab has none, another one may.
    pub connection: Option<ConnectionState>,
    /// Rises with every change of what is followed.
    pub generation: u64,
    /// How many topics are where.
    pub summary: Summary,
}

type DependencyObserver = Box<dyn Fn(Dependency, &CallFailure)>;

/// Drives the topics of one database.
pub struct TopicsDriver<S, P> {
    engine: TopicEngine<S, P>,
    backend: Rc<dyn Backend>,
    commands: TopicsCommands,
    inputs: SelectAll<LocalBoxStream<'static, Input>>,
    bodies: SelectAll<LocalBoxStream<'static, Input>>,
    open: BTreeMap<StreamId, AbortHandle>,
    syncs: BTreeMap<SyncId, oneshot::Sender<SyncOutcome>>,
    status: Rc<RefCell<TopicsStatus>>,
    /// When a change may be told; `None`: nothing changed.
    tell_at_ms: Option<u64>,
    dependency_observer: Option<DependencyObserver>,
}

impl<S: TopicStore, P: Processor> TopicsDriver<S, P> {
    /// Topics of `store`, over `backend`.
    pub fn new(store: S, processor: P, backend: Rc<dyn Backend>) -> Self {
        Self::of(TopicEngine::new(store, processor, streams_config(), now_ms()), backend)
    }

    /// For syncs alone, while another tab has the streams.
    pub fn for_syncs(store: S, processor: P, backend: Rc<dyn Backend>) -> Self {
        Self::of(TopicEngine::for_syncs(store, processor, streams_config(), now_ms()), backend)
    }

    fn of(engine: TopicEngine<S, P>, backend: Rc<dyn Backend>) -> Self {
        let (sender, receiver) = unbounded();
        let mut inputs = SelectAll::new();
        inputs.push(receiver.map(Input::Command).boxed_local());
        Self {
            engine,
            backend,
            commands: TopicsCommands(sender),
            inputs,
            bodies: SelectAll::new(),
            open: BTreeMap::new(),
            syncs: BTreeMap::new(),
            status: Rc::default(),
            tell_at_ms: None,
            dependency_observer: None,
        }
    }

    /// Passes each result of [`TopicEngine::poll_dependency_failure`] to `observe`.
    #[must_use]
    pub fn on_dependency_failure(mut self, observe: impl Fn(Dependency, &CallFailure) + 'static) -> Self {
        self.dependency_observer = Some(Box::new(observe));
        self
    }

    /// The way to command it.
    pub fn commands(&self) -> TopicsCommands {
        self.commands.clone()
    }

    /// How far it is, kept up to date while it runs.
    pub fn status(&self) -> Rc<RefCell<TopicsStatus>> {
        Rc::clone(&self.status)
    }

    /// Follows what the database follows, until closed.
    ///
    /// # Errors
    /// A `store/…` when the database fails. Nothing durable is lost.
    pub async fn run(mut self, observe: impl Fn(&TopicEvent)) -> Result<(), Failure> {
        self.status.borrow_mut().connection = Some(ConnectionState::Connecting);
        self.inputs.push(online_events().map(|()| Input::Online).boxed_local());
        loop {
            if self.engine.wake_at() <= now_ms() {
                self.engine.handle_clock(set_back_ms());
                self.engine.step(now_ms()).await.map_err(|error| Failure::from(&error))?;
            }
            self.perform(&observe);
            let input = self.next_input().await;
            match input {
                None => {}
                Some(Input::Command(TopicsCommand::Close)) => break,
                Some(Input::Command(command)) => self.apply(command),
                Some(Input::Answer(call, answer)) => {
                    let handled = self.engine.handle_answer(call, answer, now_ms()).await;
                    handled.map_err(|error| Failure::from(&error))?;
                }
                Some(Input::Stream(stream, part)) => {
                    self.handle_part(stream, part);
                    self.handle_arrived_parts();
                }
                Some(Input::Online) => self.engine.handle_online(now_ms()),
            }
        }
        self.status.borrow_mut().connection = None;
        Ok(())
    }

    /// Runs until one sync is over.
    ///
    /// # Errors
    /// As [`TopicsDriver::run`].
    pub async fn run_until(
        self,
        outcome: oneshot::Receiver<SyncOutcome>,
        observe: impl Fn(&TopicEvent),
    ) -> Result<SyncOutcome, Failure> {
        let running = pin!(self.run(observe));
        match select(running, outcome).await {
            Either::Right((Ok(outcome), _)) => Ok(outcome),
            Either::Left((Err(failure), _)) => Err(failure),
            _ => Err(Failure::from(ApiMisuse::NotStarted)),
        }
    }

    /// Does what the engine asks for, and tells what happened.
    fn perform(&mut self, observe: &impl Fn(&TopicEvent)) {
        while let Some(request) = self.engine.poll_request() {
            self.send(request);
        }
        while let Some(event) = self.engine.poll_event() {
            match event {
                TopicEvent::CatchUp => {
                    self.tell_at_ms.get_or_insert(now_ms().saturating_add(TELL_INTERVAL_MS));
                }
                TopicEvent::SyncEnded(sync, outcome) => {
                    if let Some(ended) = self.syncs.remove(&sync) {
                        // Whoever asked may have gone.
                        drop(ended.send(outcome));
                    }
                }
                event => observe(&event),
            }
        }
        while let Some((dependency, failure)) = self.engine.poll_dependency_failure() {
            if let Some(observe) = &self.dependency_observer {
                observe(dependency, &failure);
            }
        }
        let is_idle = self.engine.wake_at() > now_ms();
        if self.tell_at_ms.is_some_and(|at| is_idle || at <= now_ms()) {
            self.tell_at_ms = None;
            let catch_up = self.engine.catch_up();
            let now = TopicsStatus {
                connection: Some(catch_up.connection()),
                generation: catch_up.generation(),
                summary: catch_up.summary(),
            };
            if self.status.replace(now.clone()) != now {
                observe(&TopicEvent::CatchUp);
            }
        }
    }

    fn send(&mut self, request: Request) {
        match request {
            Request::Open { stream, message } => {
                let parts = self.backend.subscribe(message.into());
                let (parts, handle) = abortable(parts);
                self.open.insert(stream, handle);
                self.bodies.push(parts.map(move |part| Input::Stream(stream, part)).boxed_local());
            }
            Request::Cancel { stream } => {
                if let Some(handle) = self.open.remove(&stream) {
                    handle.abort();
                }
            }
            Request::Call { call, method, message } => {
                let response = self.backend.call(method, message.into());
                let answer = async move { Input::Answer(call, response.await) };
                self.inputs.push(once(answer).boxed_local());
            }
        }
    }

    fn apply(&mut self, command: TopicsCommand) {
        match command {
            TopicsCommand::Wake => {
                let abandoned = self.syncs.iter().filter(|(_, ended)| ended.is_canceled());
                abandoned.for_each(|(sync, _)| self.engine.cancel_sync(*sync));
                self.engine.wake();
            }
            TopicsCommand::Sync { topics, timeout_ms, ended } => {
                let sync = self.engine.sync(topics, timeout_ms, now_ms());
                self.syncs.insert(sync, ended);
            }
            TopicsCommand::CatchUp(answer) => drop(answer.send(self.engine.catch_up().clone())),
            // Taken by the loop.
            TopicsCommand::Close => {}
        }
    }

    fn handle_part(&mut self, stream: StreamId, part: StreamPart) {
        match part {
            StreamPart::Message(message) => self.engine.handle_message(stream, message, now_ms()),
            StreamPart::End(end) => {
                self.open.remove(&stream);
                self.engine.handle_close(stream, end, now_ms());
            }
        }
    }

    /// Hands over the parts that have arrived already, so that their rows share a commit.
    fn handle_arrived_parts(&mut self) {
        for _ in 0..MAX_FETCHED.rows {
            let arrived = self.engine.has_room().then(|| self.bodies.next().now_or_never());
            let Some(Input::Stream(stream, part)) = arrived.flatten().flatten() else { break };
            self.handle_part(stream, part);
        }
    }

    /// The next input, or `None` when the engine has something to do first.
    async fn next_input(&mut self) -> Option<Input> {
        let wake_at = self.tell_at_ms.map_or(self.engine.wake_at(), |at| at.min(self.engine.wake_at()));
        let has_room = self.engine.has_room();
        let mut timer = pin!(sleep_until(wake_at));
        poll_fn(|context| {
            if let Poll::Ready(Some(input)) = self.inputs.poll_next_unpin(context) {
                return Poll::Ready(Some(input));
            }
            if has_room {
                if let Poll::Ready(Some(input)) = self.bodies.poll_next_unpin(context) {
                    return Poll::Ready(Some(input));
                }
            }
            timer.as_mut().poll(context).map(|()| None)
        })
        .await
    }
}

fn streams_config() -> StreamsConfig {
    StreamsConfig { backoff: Backoff::DEFAULT, entropy: Entropy::new(random_bytes().unwrap_or_default()) }
}
