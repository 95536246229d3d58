//! The status of a connection, and the events that an application listens to.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::{Rc, Weak};
use std::task::{Poll, Waker};

use futures_util::stream::{self, LocalBoxStream};
use futures_util::StreamExt;

use super::Remuda;
use crate::Failure;

/// A listener that does not read loses its oldest failures beyond this many events.
const MAX_UNREAD: usize = 64;

/// An item of [`Remuda::events`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The status has changed.
    Status(Status),
    /// Something failed. The client repeats whatever can still succeed.
    Failure(Failure),
}

/// The state of a connection. All tabs of a user have the same one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// The link to the provider.
    pub connection: Connection,
    /// The appends that are stored on this device, and are not durable yet.
    pub unsent: u32,
}

/// The link to the provider.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Connection {
    /// A session is being opened.
    #[default]
    Connecting,
    /// A session is open.
    Open,
    /// The last attempt failed. The client tries again by itself.
    Offline,
    /// The connection has ended. The failure before this status names the cause.
    Closed,
}

#[derive(Default)]
struct Queue {
    events: VecDeque<Event>,
    waker: Option<Waker>,
}

impl Queue {
    fn push(&mut self, event: Event) {
        // Only the latest status matters.
        if matches!(event, Event::Status(_)) {
            self.events.retain(|it| !matches!(it, Event::Status(_)));
        }
        self.events.push_back(event);
        if self.events.len() > MAX_UNREAD {
            let oldest = self.events.iter().position(|it| matches!(it, Event::Failure(_)));
            self.events.remove(oldest.unwrap_or_default());
        }
        self.waker.take().into_iter().for_each(Waker::wake);
    }
}

#[derive(Default)]
pub(super) struct Listeners {
    status: Status,
    /// The failures for the first listener.
    backlog: Queue,
    has_listened: bool,
    last_failure: Option<Failure>,
    queues: Vec<Weak<RefCell<Queue>>>,
}

impl Listeners {
    pub fn status(&self) -> Status {
        self.status
    }

    pub fn set_status(&mut self, status: Status) {
        if self.status != status {
            self.status = status;
            self.emit(&Event::Status(status));
        }
    }

    pub fn report(&mut self, failure: Failure) {
        self.last_failure = Some(failure.clone());
        let event = Event::Failure(failure);
        self.emit(&event);
        if !self.has_listened {
            self.backlog.push(event);
        }
    }

    pub fn has_just_reported(&self, failure: &Failure) -> bool {
        self.last_failure.as_ref() == Some(failure)
    }

    fn emit(&mut self, event: &Event) {
        self.queues.retain(|queue| queue.strong_count() > 0);
        for queue in self.queues.iter().filter_map(Weak::upgrade) {
            queue.borrow_mut().push(event.clone());
        }
    }

    fn listen(&mut self) -> LocalBoxStream<'static, Event> {
        self.has_listened = true;
        let mut queue = std::mem::take(&mut self.backlog);
        queue.push(Event::Status(self.status));
        let queue = Rc::new(RefCell::new(queue));
        self.queues.retain(|queue| queue.strong_count() > 0);
        self.queues.push(Rc::downgrade(&queue));
        let mut is_closed = false;
        let events = stream::poll_fn(move |context| {
            let mut queue = queue.borrow_mut();
            let event = queue.events.pop_front();
            if event.is_none() && !is_closed {
                queue.waker = Some(context.waker().clone());
                return Poll::Pending;
            }
            is_closed |= matches!(event, Some(Event::Status(Status { connection: Connection::Closed, .. })));
            Poll::Ready(event)
        });
        events.boxed_local()
    }
}

impl Remuda {
    /// The current status.
    pub fn status(&self) -> Status {
        self.0.progress.borrow().listeners.status()
    }

    /// The current status, then its changes and every failure. It ends after [`Connection::Closed`].
    ///
    /// The first call also gives the failures since the start. A listener that lags gets the latest 64 events.
    /// The stream does not keep the connection open.
    pub fn events(&self) -> LocalBoxStream<'static, Event> {
        self.0.progress.borrow_mut().listeners.listen()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn failure(number: usize) -> Failure {
        Failure::argument(&number.to_string())
    }

    fn status(connection: Connection) -> Status {
        Status { connection, unsent: 0 }
    }

    fn unread(events: &mut LocalBoxStream<'static, Event>) -> Vec<Event> {
        std::iter::from_fn(|| events.next().now_or_never().flatten()).collect()
    }

    #[test]
    fn only_the_first_listener_gets_the_failures_of_the_start() {
        let mut listeners = Listeners::default();
        listeners.report(failure(1));
        listeners.set_status(status(Connection::Offline));
        let offline = Event::Status(status(Connection::Offline));
        assert_eq!(unread(&mut listeners.listen()), [Event::Failure(failure(1)), offline.clone()]);
        listeners.report(failure(2));
        assert_eq!(unread(&mut listeners.listen()), [offline]);
    }

    #[test]
    fn unread_events_are_bounded_and_keep_the_status() {
        let mut listeners = Listeners::default();
        (0..1_000).for_each(|number| listeners.report(failure(number)));
        assert_eq!(listeners.backlog.events.len(), MAX_UNREAD);
        let mut events = listeners.listen();
        (1_000..2_000).for_each(|number| listeners.report(failure(number)));
        let unread = unread(&mut events);
        assert_eq!(unread.len(), MAX_UNREAD);
        assert_eq!(unread.first(), Some(&Event::Status(Status::default())));
        assert_eq!(unread.last(), Some(&Event::Failure(failure(1_999))));
    }

    #[test]
    fn the_events_end_after_the_connection() {
        let mut listeners = Listeners::default();
        let mut events = listeners.listen();
        assert_eq!(unread(&mut events).len(), 1);
        assert_eq!(events.next().now_or_never(), None);
        listeners.set_status(status(Connection::Closed));
        assert_eq!(unread(&mut events), [Event::Status(status(Connection::Closed))]);
        assert_eq!(events.next().now_or_never(), Some(None));
    }
}
