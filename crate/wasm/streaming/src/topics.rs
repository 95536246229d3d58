//! `Topics`: the topics of one database.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use futures_channel::oneshot;
use futures_util::future::{pending, select, Either};
use js_sys::{Function, Promise};
use remuda_client::receiver::SyncOutcome;
use remuda_client::topic_engine::{CatchUp, TopicEvent};
use remuda_client::Failure;
use remuda_position::topic::interest::{follow, interests, unfollow};
use remuda_position::topic::message::found;
use remuda_position::topic::processing::{install_created_group, rejections};
use remuda_position::topic::processor::{Applied, RejectionReason};
use remuda_position::topic::prune;
use remuda_session::ApiMisuse;
use remuda_streaming::Topic;
use remuda_wasm_js::object::{number, Builder};
use remuda_wasm_js::options::{bytes, function, optional, unsigned};
use remuda_wasm_js::source::tell;
use remuda_wasm_js::storage::{undated_retention, usage};
use remuda_wasm_js::thrown::{bad_argument, store_error, thrown};
use remuda_web::clock::random_bytes;
use remuda_web::topics::backend::Backend;
use remuda_web::topics::{TopicsCommand, TopicsCommands, TopicsDriver, TopicsStatus};
use remuda_wire::Bytes32;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

use crate::delivery::DefaultConsumer;
use crate::from_js::{messages, topic, topics};
use crate::grpc::GrpcBackend;
use crate::processor::JsProcessor;
use crate::store::{self, Store};
use crate::to_js;

/// The topics of one database. Methods take `&self`, so that calls may overlap.
#[wasm_bindgen]
pub struct Topics {
    pub(crate) store: Store,
    pub(crate) consumer: DefaultConsumer,
    processor: JsProcessor,
    pub(crate) backend: Rc<dyn Backend>,
    commands: TopicsCommands,
    status: Rc<RefCell<TopicsStatus>>,
    on_event: Function,
    /// Why the backend blames what is followed.
    blamed: RefCell<Option<Failure>>,
    driver: RefCell<Option<TopicsDriver<Store, JsProcessor>>>,
    pub(crate) is_running: Cell<bool>,
}

#[wasm_bindgen]
impl Topics {
    /// Opens the database; does not touch the network.
    ///
    /// # Errors
    /// Throws `misuse/argument`; a `store/…`.
    pub async fn open(options: JsValue) -> Result<Topics, JsValue> {
        let backend: Rc<dyn Backend> = Rc::new(GrpcBackend::new(&options)?);
        let processor = JsProcessor::new(&options)?;
        let on_event = function(&options, "onEvent")?;
        let store = store::open(&options).await?;
        let fresh = Bytes32(random_bytes().map_err(|error| bad_argument(&error.to_string()))?);
        found(&store, fresh).await.map_err(|error| store_error(&error))?;
        let driver = TopicsDriver::new(Rc::clone(&store), processor.clone(), backend.clone());
        Ok(Self {
            consumer: DefaultConsumer::default(),
            processor,
            backend,
            commands: driver.commands(),
            status: driver.status(),
            on_event,
            blamed: RefCell::new(None),
            driver: RefCell::new(Some(driver)),
            is_running: Cell::new(false),
            store,
        })
    }

    /// Names them among what runs over a database: there is one set of topics in each.
    #[wasm_bindgen(getter)]
    pub fn key(&self) -> String {
        "topics".to_owned()
    }

    /// Receives, processes and sends until [`Topics::close`]. Once.
    ///
    /// # Errors
    /// Throws `misuse/already-started`; a `store/…` when the database fails.
    pub async fn run(&self) -> Result<(), JsValue> {
        let started = || thrown(&Failure::from(ApiMisuse::AlreadyStarted));
        let driver = self.driver.borrow_mut().take().ok_or_else(started)?;
        self.is_running.set(true);
        let ran = driver.run(|event| self.observe(event)).await;
        self.is_running.set(false);
        ran.map_err(|failure| thrown(&failure))
    }

    fn observe(&self, event: &TopicEvent) {
        if let TopicEvent::StreamFailed(status) = event {
            self.blamed.replace(Some(status.into()));
        }
        let event = match event {
            TopicEvent::Messages => Builder::new().with("type", "messages").build(),
            event => to_js::event(event)
                .unwrap_or_else(|| Builder::new().with("type", "status").with_value("status", &self.status()).build()),
        };
        tell(&self.on_event, &event);
    }

    /// The scope in numbers.
    pub fn status(&self) -> JsValue {
        to_js::status(&self.status.borrow(), self.store.inner().inner().health(), self.blamed.borrow().as_ref())
    }

    /// Every topic that is followed: `{ generation, state, topics }`.
    ///
    /// # Errors
    /// Throws a `store/…`.
    #[wasm_bindgen(js_name = catchUp)]
    pub async fn catch_up(&self) -> Result<JsValue, JsValue> {
        let connection = self.status.borrow().connection;
        if self.is_running.get() {
            let (answer, answered) = oneshot::channel();
            self.commands.send(TopicsCommand::CatchUp(answer));
            if let Ok(catch_up) = answered.await {
                return Ok(to_js::catch_up(&catch_up, connection));
            }
        }
        // Another tab has the connection, or none has: this is what is durable.
        let scope = interests(&self.store).await.map_err(|error| store_error(&error))?;
        Ok(to_js::catch_up(&CatchUp::durable(scope), None))
    }

    /// Follows topics from now on, in every tab and after every restart.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn follow(&self, names: JsValue) -> Result<(), JsValue> {
        self.written(follow(&self.store, &topics(&names)?).await)
    }

    /// Follows them no longer.
    ///
    /// # Errors
    /// Throws as [`Topics::follow`].
    pub async fn unfollow(&self, names: JsValue) -> Result<(), JsValue> {
        self.written(unfollow(&self.store, &topics(&names)?).await)
    }

    /// Processes topics through the heads that the backend has now; of null, everything that is followed. Answers what was
    /// not reached, which is nothing on success. Once `aborted` settles, it stops querying and answers null.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn sync(
        &self,
        names: JsValue,
        timeout_ms: Option<u32>,
        aborted: Option<Promise>,
    ) -> Result<JsValue, JsValue> {
        let scope = if names.is_null() || names.is_undefined() {
            let scope = interests(&self.store).await.map_err(|error| store_error(&error))?;
            scope.into_iter().map(|(topic, _)| topic).collect()
        } else {
            topics(&names)?
        };
        let syncing = Box::pin(self.sync_topics(scope, timeout_ms.map(u64::from)));
        let aborted = aborted.map_or(Either::Left(pending()), |promise| Either::Right(JsFuture::from(promise)));
        match select(syncing, aborted).await {
            Either::Left((outcome, _)) => Ok(to_js::sync_outcome(&outcome.map_err(|failure| thrown(&failure))?)),
            Either::Right((_, syncing)) => {
                drop(syncing);
                self.commands.send(TopicsCommand::Wake);
                Ok(JsValue::NULL)
            }
        }
    }

    async fn sync_topics(&self, topics: Vec<Topic>, timeout_ms: Option<u64>) -> Result<SyncOutcome, Failure> {
        let (ended, outcome) = oneshot::channel();
        let command = TopicsCommand::Sync { topics, timeout_ms, ended };
        if self.is_running.get() {
            self.commands.send(command);
            return outcome.await.map_err(|_| Failure::from(ApiMisuse::NotStarted));
        }
        // Another tab has the streams. Unary requests and the shared database are enough for a sync.
        let driver = TopicsDriver::for_syncs(Rc::clone(&self.store), self.processor.clone(), self.backend.clone());
        driver.commands().send(command);
        driver.run_until(outcome, |event| self.observe(event)).await
    }

    /// Installs a group that this client created: `{ state, epoch, messages }`. It is followed since.
    ///
    /// # Errors
    /// Throws `misuse/argument`; `store/conflict` when it is there already.
    #[wasm_bindgen(js_name = createGroup)]
    pub async fn create_group(&self, group: &str, created: JsValue) -> Result<(), JsValue> {
        let group = topic(group)?;
        let created = Applied {
            state: bytes(&created, "state")?,
            epoch: optional(&created, "epoch").map_or(Ok(0), |_| unsigned(&created, "epoch"))?,
            messages: messages(&created, Some(group), None)?,
            ..Applied::default()
        };
        self.written(install_created_group(&self.store, &group, created).await.map(drop))
    }

    /// What was terminally rejected of a topic: `[{ sequenceId, reason, number }]`.
    ///
    /// # Errors
    /// Throws `streaming/topic`; a `store/…`.
    pub async fn rejections(&self, name: &str) -> Result<js_sys::Array, JsValue> {
        let rejected = rejections(&self.store, &topic(name)?).await.map_err(|error| store_error(&error))?;
        let convert = |(place, reason): (remuda_streaming::SequenceId, RejectionReason)| {
            let (reason, code) = match reason {
                RejectionReason::Validation(code) => ("validation", Some(code)),
                RejectionReason::InvalidReference => ("invalid-reference", None),
                RejectionReason::StaleWelcome => ("stale-welcome", None),
                RejectionReason::ConflictingWelcome => ("conflicting-welcome", None),
                RejectionReason::InvalidAnchor => ("invalid-anchor", None),
                RejectionReason::Expired => ("expired", None),
            };
            Builder::new()
                .with("sequenceId", &place.get())
                .with("reason", reason)
                .with_value("number", &code.map_or(JsValue::NULL, number))
                .build()
        };
        Ok(rejected.into_iter().map(convert).collect())
    }

    /// Deletes the oldest messages and returns their count.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `store/…`.
    pub async fn prune(&self, limits: JsValue) -> Result<usize, JsValue> {
        prune::prune(&self.store, undated_retention(&limits)?).await.map_err(|error| store_error(&error))
    }

    /// The stored messages: `{ items, bytes }`.
    ///
    /// # Errors
    /// Throws a `store/…`.
    pub async fn usage(&self) -> Result<JsValue, JsValue> {
        Ok(usage(prune::usage(&self.store).await.map_err(|error| store_error(&error))?).build())
    }

    /// Looks at the database now, because another tab wrote to it.
    pub fn wake(&self) {
        if self.is_running.get() {
            self.commands.send(TopicsCommand::Wake);
        }
    }

    /// Closes for good; [`Topics::run`] resolves.
    pub fn close(&self) {
        self.commands.send(TopicsCommand::Close);
    }

    /// Whoever owns the network looks at what was written.
    pub(crate) fn written(&self, outcome: Result<(), remuda_position::StoreError>) -> Result<(), JsValue> {
        outcome.map_err(|error| store_error(&error))?;
        self.commands.send(TopicsCommand::Wake);
        Ok(())
    }
}
