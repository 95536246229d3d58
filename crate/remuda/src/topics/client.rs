//! The handle of one user's topics, and the life cycle of its connection.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use futures_util::lock::Mutex;
use remuda_position::StoreError;
use remuda_session::ApiMisuse;
use remuda_topics::engine::{CallFailure, TopicEvent};
use remuda_topics::position::message::found;
use remuda_web::network::{self, Pause};
use remuda_web::topics::backend::Backend;
use remuda_web::topics::{TopicsCommand, TopicsCommands, TopicsDriver};
use remuda_web::OrderedStore;
use remuda_wire::{Bytes32, Remedy};
use wasm_bindgen_futures::spawn_local;

use super::consumer::Lease;
use super::events::Listeners;
use super::grpc::GrpcBackend;
use super::store::{self, Store};
use super::{ConnectionState, Dependency, Event, Processor, TopicsStatus};
use crate::turns::Turns;
use crate::{closed, random, Failure};

type Driver = TopicsDriver<Store, Rc<dyn Processor>>;
type Observer = Box<dyn Fn(&Topics, &TopicEvent)>;
type DependencyObserver = Box<dyn Fn(&Topics, Dependency, &CallFailure)>;

/// The arguments of [`Topics::from_parts`].
pub struct Parts {
    /// The user's rows.
    pub rows: Rc<OrderedStore>,
    /// Encrypts the rows.
    pub storage_key: Option<[u8; 32]>,
    /// The transport.
    pub backend: GrpcBackend,
    /// Applies and prepares envelopes.
    pub processor: Rc<dyn Processor>,
    /// Receives each event of the engine.
    pub observer: Observer,
    /// Receives each dependency whose query failed.
    pub dependency_observer: DependencyObserver,
}

/// One user's topics on one backend. They close when the last clone and the last stream of messages are dropped.
///
/// Several tabs may open the same database. Each has its own connection, and each envelope is applied once.
/// Every method that reads or writes the database can fail with a `store/…` code.
#[derive(Clone)]
pub struct Topics {
    pub(super) shared: Rc<Shared>,
    /// The background task's handle has none, so it does not keep the topics open.
    _closer: Option<Rc<CloseOnDrop>>,
}

pub(super) struct Shared {
    pub store: Store,
    pub backend: Rc<dyn Backend>,
    pub processor: Rc<dyn Processor>,
    pub listeners: Rc<Listeners>,
    pub lease: Mutex<Option<Lease>>,
    /// The name of the Web Lock that the consumer of a durable database holds.
    pub consumer_lock: Option<String>,
    pub writes: Turns,
    pub confirmations: Turns,
    pub is_running: Cell<bool>,
    observer: Observer,
    dependency_observer: DependencyObserver,
    connection: RefCell<Connection>,
    /// The backend's latest permanent refusal of the subscription.
    refusal: RefCell<Option<Failure>>,
    ended: RefCell<Option<Failure>>,
}

struct Connection {
    commands: TopicsCommands,
    status: Rc<RefCell<TopicsStatus>>,
    /// `None` once it has started.
    driver: Option<Driver>,
}

impl Connection {
    fn new(store: &Store, processor: &Rc<dyn Processor>, backend: &Rc<dyn Backend>) -> Self {
        let driver = Driver::new(Rc::clone(store), Rc::clone(processor), Rc::clone(backend));
        Self { commands: driver.commands(), status: driver.status(), driver: Some(driver) }
    }
}

struct CloseOnDrop(Topics);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl Topics {
    /// Opens the database. Nothing is streamed or sent before [`Self::run`].
    #[doc(hidden)]
    pub async fn from_parts(parts: Parts) -> Result<Self, Failure> {
        Self::new(parts, Rc::default(), None).await
    }

    pub(super) async fn new(
        parts: Parts,
        listeners: Rc<Listeners>,
        consumer_lock: Option<String>,
    ) -> Result<Self, Failure> {
        let store = store::open(parts.rows, parts.storage_key).await?;
        found(&store, Bytes32(random()?)).await?;
        let backend: Rc<dyn Backend> = Rc::new(parts.backend);
        let shared = Shared {
            connection: RefCell::new(Connection::new(&store, &parts.processor, &backend)),
            store,
            backend,
            processor: parts.processor,
            listeners,
            lease: Mutex::default(),
            consumer_lock,
            writes: Turns::default(),
            confirmations: Turns::default(),
            is_running: Cell::default(),
            observer: parts.observer,
            dependency_observer: parts.dependency_observer,
            refusal: RefCell::default(),
            ended: RefCell::default(),
        };
        Ok(Self { shared: Rc::new(shared), _closer: None })
    }

    /// Runs the connection in the background, and returns the application's handle.
    pub(super) fn start(self) -> Self {
        network::watch();
        spawn_local(self.clone().run_with_restarts());
        Self { shared: Rc::clone(&self.shared), _closer: Some(Rc::new(CloseOnDrop(self))) }
    }

    async fn run_with_restarts(self) {
        let shared = &self.shared;
        for failures in (0..).take_while(|_| self.check_open().is_ok()) {
            let Err(failure) = self.run().await else { return };
            shared.connection.replace(Connection::new(&shared.store, &shared.processor, &shared.backend));
            shared.listeners.emit(&Event::Status(self.status()));
            shared.listeners.emit(&Event::Failure(failure.clone()));
            // A conflict means that another tab wrote first. A new engine resumes from its rows.
            if failure.remedy != Remedy::Retry && failure.code != StoreError::Conflict.code() {
                return self.end(failure);
            }
            Pause::after(failures).wait().await;
        }
    }

    /// Receives, processes and sends until [`Self::stop`]. A second call fails with `misuse/already-started`.
    #[doc(hidden)]
    pub async fn run(&self) -> Result<(), Failure> {
        let driver = self.shared.connection.borrow_mut().driver.take().ok_or(ApiMisuse::AlreadyStarted)?;
        self.shared.is_running.set(true);
        let outcome = self.observe_dependencies(driver).run(|event| self.observe(event)).await;
        self.shared.is_running.set(false);
        outcome
    }

    pub(super) fn observe_dependencies(&self, driver: Driver) -> Driver {
        let topics = self.clone();
        driver.on_dependency_failure(move |dependency, failure| {
            (topics.shared.dependency_observer)(&topics, dependency, failure);
        })
    }

    pub(super) fn observe(&self, event: &TopicEvent) {
        if let TopicEvent::StreamFailed(status) = event {
            self.shared.refusal.replace(Some(status.into()));
        }
        (self.shared.observer)(self, event);
    }

    /// The state of the connection, and how many topics have caught up.
    pub fn status(&self) -> TopicsStatus {
        self.shared.connection.borrow().status.borrow().clone()
    }

    /// The backend's refusal, while the connection is [`ConnectionState::Failed`].
    pub fn failure(&self) -> Option<Failure> {
        let has_failed = self.status().connection == Some(ConnectionState::Failed);
        self.shared.refusal.borrow().clone().filter(|_| has_failed)
    }

    /// Whether [`Self::run`] is in progress.
    #[doc(hidden)]
    pub fn is_running(&self) -> bool {
        self.shared.is_running.get()
    }

    /// `ready`, `memory` or `evicted`.
    #[doc(hidden)]
    pub fn storage_health(&self) -> &'static str {
        self.shared.store.inner().inner().health()
    }

    /// Makes the engine and the readers look at the database now.
    #[doc(hidden)]
    pub fn wake(&self) {
        self.shared.listeners.wake();
        if self.shared.is_running.get() {
            self.command(TopicsCommand::Wake);
        }
    }

    /// Ends [`Self::run`].
    #[doc(hidden)]
    pub fn stop(&self) {
        self.command(TopicsCommand::Close);
    }

    /// Disconnects, and ends the streams of all clones. Queued sends stay stored for the next [`Self::open`].
    ///
    /// `send`, `confirmed` and `sync` then fail with `client/closed`.
    pub fn close(&self) {
        self.end(closed());
    }

    pub(super) fn end(&self, cause: Failure) {
        self.shared.ended.borrow_mut().get_or_insert(cause);
        self.shared.listeners.close();
        self.stop();
        let topics = self.clone();
        spawn_local(async move { topics.release().await });
    }

    pub(super) fn command(&self, command: TopicsCommand) {
        self.shared.connection.borrow().commands.send(command);
    }

    /// Fails with `client/closed`, or with the storage failure that ended the connection.
    pub(super) fn check_open(&self) -> Result<(), Failure> {
        self.shared.ended.borrow().clone().map_or(Ok(()), Err)
    }
}
