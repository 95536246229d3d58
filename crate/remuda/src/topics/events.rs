//! Events for the application, and waiting for the database to change.

use std::cell::RefCell;
use std::pin::pin;

use futures_channel::mpsc::{unbounded, UnboundedSender};
use futures_channel::oneshot;
use futures_util::future::select;
use futures_util::stream::{self, LocalBoxStream};
use futures_util::StreamExt;
use remuda_streaming::GrpcCode;
use remuda_topics::engine::{CallFailure, TopicEvent};
use remuda_topics::position::limits::ACTIVE_DATABASE_POLL_INTERVAL_MS;
use remuda_topics::receiver::StreamEnd;
use remuda_web::clock::{now_ms, sleep_until};

use super::{Delivery, Dependency, Topics, TopicsStatus};
use crate::Failure;

/// An item of [`Topics::events`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Event {
    /// The connection or the catch-up has changed.
    Status(TopicsStatus),
    /// A request, the token or the storage failed. The client repeats whatever can still succeed.
    Failure(Failure),
    /// The query for a blocked envelope's dependency failed. The envelope stays blocked, and the query is repeated.
    DependencyFailed(Dependency, Failure),
}

#[derive(Default)]
pub(super) struct Listeners {
    streams: RefCell<Vec<UnboundedSender<Event>>>,
    /// Dropping a sender wakes its waiter.
    waiters: RefCell<Vec<oneshot::Sender<()>>>,
}

impl Listeners {
    pub fn emit(&self, event: &Event) {
        self.streams.borrow_mut().retain(|stream| stream.unbounded_send(event.clone()).is_ok());
    }

    pub fn wake(&self) {
        self.waiters.take();
    }

    pub fn close(&self) {
        self.streams.take();
        self.wake();
    }

    fn next_wake(&self) -> oneshot::Receiver<()> {
        let (waiter, woken) = oneshot::channel();
        let mut waiters = self.waiters.borrow_mut();
        waiters.retain(|waiter| !waiter.is_canceled());
        waiters.push(waiter);
        woken
    }
}

impl Topics {
    /// The current status, then every change and failure until the topics close.
    pub fn events(&self) -> LocalBoxStream<'static, Event> {
        let (sender, events) = unbounded();
        if self.check_open().is_ok() {
            self.shared.listeners.streams.borrow_mut().push(sender);
        }
        stream::iter([Event::Status(self.status())]).chain(events).boxed_local()
    }

    pub(super) fn notify(&self, event: &TopicEvent) {
        let listeners = &self.shared.listeners;
        match event {
            TopicEvent::CatchUp => listeners.emit(&Event::Status(self.status())),
            TopicEvent::Messages | TopicEvent::Progress => listeners.wake(),
            // Our backend ends a stream with OK when its token expires.
            TopicEvent::StreamEnded(StreamEnd::Status(status)) if status.code() == GrpcCode::Ok => {}
            event => {
                if let Some(failure) = failure_of(event) {
                    listeners.emit(&Event::Failure(failure));
                }
            }
        }
    }

    pub(super) fn notify_dependency(&self, dependency: Dependency, failure: &CallFailure) {
        self.shared.listeners.emit(&Event::DependencyFailed(dependency, failure.into()));
    }

    /// Repeats `check` until it finds a value or the topics end. The poll finds other tabs' writes (STR-078).
    pub(super) async fn wait_for<T>(
        &self,
        mut check: impl AsyncFnMut() -> Result<Option<T>, Failure>,
    ) -> Result<T, Failure> {
        loop {
            self.check_open()?;
            // Taken before the check, so that no commit falls between the check and the wait.
            let woken = self.shared.listeners.next_wake();
            let found = check().await;
            self.check_open()?;
            if let Some(value) = found? {
                return Ok(value);
            }
            select(woken, pin!(sleep_until(now_ms() + ACTIVE_DATABASE_POLL_INTERVAL_MS))).await;
        }
    }

    /// As [`Self::wait_for`]. After the stored messages, it fails if the backend has refused the subscription for good.
    pub(super) async fn wait_for_message(
        &self,
        mut read: impl AsyncFnMut() -> Result<Option<Delivery>, Failure>,
    ) -> Result<Delivery, Failure> {
        self.wait_for(async || match read().await? {
            None => self.failure().map_or(Ok(None), Err),
            found => Ok(found),
        })
        .await
    }

    /// Resolves to the cause when the topics end.
    pub(super) async fn ended(&self) -> Failure {
        loop {
            if let Err(cause) = self.check_open() {
                return cause;
            }
            let (Ok(()) | Err(oneshot::Canceled)) = self.shared.listeners.next_wake().await;
        }
    }
}

/// The failure that an event of the engine reports.
pub fn failure_of(event: &TopicEvent) -> Option<Failure> {
    match event {
        TopicEvent::StreamEnded(end) => Some(end.into()),
        TopicEvent::StreamFailed(status) => Some(status.into()),
        TopicEvent::CallFailed(failure) => Some(failure.into()),
        TopicEvent::AnswerRefused(refused) => Some((*refused).into()),
        TopicEvent::Capacity(_, refused) => Some((*refused).into()),
        TopicEvent::CatchUp
        | TopicEvent::Cancelled { .. }
        | TopicEvent::Messages
        | TopicEvent::Progress
        | TopicEvent::Rewound(..)
        | TopicEvent::SyncEnded(..) => None,
    }
}
