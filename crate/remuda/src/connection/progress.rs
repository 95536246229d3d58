//! The state of one connection. News updates it, and wakes only the waiters that it concerns.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;

use futures_channel::oneshot;
use futures_util::future::{abortable, AbortHandle};
use futures_util::FutureExt;
use remuda_position::PositionKey;
use remuda_wire::Bytes32;
use wasm_bindgen_futures::spawn_local;

use super::events::{Connection, Listeners, Status};
use super::news::{Network, News, Position};
use super::ticket::{Receipts, Settled};
use crate::{closed, Failure, Start, SubscriptionSpec};

/// Tasks that wait for the next change of something. Dropping it wakes them too.
#[derive(Default)]
pub struct Waiters(Vec<oneshot::Sender<()>>);

impl Waiters {
    /// Resolves at the first [`Self::wake`] after this call.
    pub fn next(&mut self) -> impl Future<Output = ()> + Unpin + use<> {
        let (waiter, woken) = oneshot::channel();
        self.0.retain(|waiter| !waiter.is_canceled());
        self.0.push(waiter);
        woken.map(drop)
    }

    pub fn wake(&mut self) {
        self.0.clear();
    }
}

/// Background work. Dropping it aborts the tasks.
#[derive(Default)]
pub struct Tasks(Vec<AbortHandle>);

impl Tasks {
    pub fn spawn(&mut self, task: impl Future<Output = ()> + 'static) {
        let (task, handle) = abortable(task);
        self.0.retain(|other| !other.is_aborted());
        self.0.push(handle.clone());
        // A task that is done counts as aborted, so that its handle is dropped.
        spawn_local(task.map(move |_| handle.abort()));
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        self.0.iter().for_each(AbortHandle::abort);
    }
}

/// A subscription that this tab reads.
pub struct Reading {
    pub spec: SubscriptionSpec,
    pub start: Start,
    pub readers: usize,
    /// False while its readers want only the stored items.
    pub is_subscribed: bool,
    /// Whether its latest reader wants only the latest records.
    pub may_leap: bool,
    pub position: Position,
    pub failure: Option<Failure>,
    pub waiters: Waiters,
}

impl Reading {
    pub fn new(spec: SubscriptionSpec, start: Start) -> Self {
        Self {
            spec,
            start,
            readers: 0,
            is_subscribed: false,
            may_leap: false,
            position: Position::default(),
            failure: None,
            waiters: Waiters::default(),
        }
    }
}

#[derive(Default)]
pub struct Progress {
    pub readings: BTreeMap<PositionKey, Reading>,
    /// By message id.
    pub tickets: BTreeMap<Bytes32, oneshot::Sender<Result<Settled, Failure>>>,
    receipts: Receipts,
    pub outbox_waiters: Waiters,
    #[cfg(feature = "access")]
    pub connection_waiters: Waiters,
    pub network: Network,
    /// Woken at each change of the engine's connection, or of whether the provider can reach it.
    #[cfg(feature = "access")]
    pub network_waiters: Waiters,
    /// Whether the last request for a grant has failed. No session opens without one.
    lacks_access: bool,
    pub(super) listeners: Listeners,
    pub ended: Option<Failure>,
    /// Background work that ends with the connection.
    tasks: Tasks,
    /// How many renewals of this tab's access the readers wait for.
    pub renewals: usize,
    /// The entries of the outbox that tickets wait for, by message id.
    pub stored: BTreeSet<Bytes32>,
}

impl Progress {
    #[cfg(feature = "access")]
    pub fn set_lacks_access(&mut self, lacks_access: bool) {
        self.lacks_access = lacks_access;
        if self.ended.is_none() {
            self.show_status();
        }
    }

    pub fn provider_ms(&self) -> u64 {
        remuda_web::clock::now_ms().saturating_add_signed(self.network.clock_offset_ms)
    }

    fn show_status(&mut self) {
        let mut status = self.network.status;
        if status.connection == Connection::Connecting && self.lacks_access {
            status.connection = Connection::Offline;
        }
        if status.connection == Connection::Offline && self.listeners.status().connection != Connection::Offline {
            // These wait for the provider, and now give up.
            self.readings.values_mut().filter(|it| !it.position.is_caught_up).for_each(|it| it.waiters.wake());
        }
        #[cfg(feature = "access")]
        if status.connection != self.listeners.status().connection {
            self.connection_waiters.wake();
        }
        self.listeners.set_status(status);
    }

    pub fn apply(&mut self, news: News) {
        if self.ended.is_some() {
            return;
        }
        match news {
            News::Network(network) => {
                #[cfg(feature = "access")]
                if network.is_reachable != self.network.is_reachable
                    || network.status.connection != self.network.status.connection
                {
                    self.network_waiters.wake();
                }
                self.network = network;
                self.show_status();
            }
            News::Position(key, position) => {
                if let Some(reading) = self.readings.get_mut(&key).filter(|it| it.position != position) {
                    reading.position = position;
                    reading.waiters.wake();
                }
            }
            News::Failure(failure) => self.listeners.report(failure),
            News::SubscriptionFailed(key, failure) => {
                if let Some(reading) = self.readings.get_mut(&key) {
                    reading.failure = Some(failure.clone());
                    reading.waiters.wake();
                }
                self.listeners.report(failure);
            }
            News::Receipt(receipt) if !self.tickets.is_empty() => self.receipts.push(*receipt),
            News::Receipt(_) => {}
            News::Settled(message_id, outcome) => {
                self.stored.remove(&message_id);
                if let Some(ticket) = self.tickets.remove(&message_id) {
                    // The ticket may have been dropped. A failed append stays in the outbox.
                    drop(ticket.send(outcome.map(|durable| self.receipts.join(durable))));
                }
            }
            News::Outbox => self.outbox_waiters.wake(),
        }
    }

    /// Runs a task until the connection ends.
    pub fn spawn(&mut self, task: impl Future<Output = ()> + 'static) {
        if self.ended.is_none() {
            self.tasks.spawn(task);
        }
    }

    /// Notes that the entry of a ticket is in the outbox. Its outcome may have come already.
    pub fn note_stored(&mut self, message_id: Bytes32) {
        if self.tickets.contains_key(&message_id) {
            self.stored.insert(message_id);
        }
    }

    /// No engine runs until the next leader reports.
    pub fn lose_network(&mut self) {
        let status = Status { connection: Connection::Connecting, ..self.network.status };
        self.apply(News::Network(Network { status, is_reachable: false, ..self.network }));
    }

    /// Wakes every reader of the store.
    pub fn wake_all(&mut self) {
        self.readings.values_mut().for_each(|reading| reading.waiters.wake());
        self.outbox_waiters.wake();
    }

    /// The first cause counts.
    pub fn end(&mut self, failure: Failure) {
        if self.ended.is_some() {
            return;
        }
        if failure != closed() && !self.listeners.has_just_reported(&failure) {
            self.listeners.report(failure.clone());
        }
        self.listeners.set_status(Status { connection: Connection::Closed, ..self.network.status });
        self.ended = Some(failure);
        self.wake_all();
        #[cfg(feature = "access")]
        self.connection_waiters.wake();
        self.tickets.clear();
        self.tasks = Tasks::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn news_wakes_only_the_readers_of_a_position_that_has_moved() {
        let mut progress = Progress::default();
        let keys = [1, 2].map(|byte| PositionKey(Bytes32([byte; 32])));
        let [mut first, mut second] = keys.map(|key| {
            let reading = Reading::new(SubscriptionSpec::FullStream, Start::First);
            progress.readings.entry(key).or_insert(reading).waiters.next()
        });
        progress.apply(News::Outbox);
        progress.apply(News::Failure(Failure::stalled()));
        progress.apply(News::Position(keys[0], Position { last_item: 1, is_caught_up: false }));
        progress.apply(News::Position(keys[1], Position::default()));
        assert_eq!((&mut first).now_or_never(), Some(()));
        assert_eq!((&mut second).now_or_never(), None);
        progress.end(closed());
        assert_eq!(second.now_or_never(), Some(()));
    }
}
