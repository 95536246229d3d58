//! Lets background work watch and end a connection without keeping it open.

use std::cell::RefCell;
use std::future::{pending, Future};
use std::rc::{Rc, Weak};

use remuda_position::outbox::hold::Decided;

use super::news::{outcome_of, News};
use super::{Connection, Progress, Remuda};
use crate::tabs::Tab;
use crate::{closed, Client, ErrorKind, Failure};

#[derive(Clone, Default)]
pub struct Link {
    client: Weak<Client>,
    tab: Weak<Tab>,
    progress: Rc<RefCell<Progress>>,
}

impl Remuda {
    pub(crate) fn link(&self) -> Link {
        let tab = Rc::downgrade(&self.0.tab);
        Link { client: Rc::downgrade(self.client()), tab, progress: Rc::clone(&self.0.progress) }
    }

    pub(crate) fn is_offline(&self) -> bool {
        self.status().connection == Connection::Offline
    }

    /// Resolves once the status has another [`Connection`] after this call.
    pub(crate) fn connection_changed(&self) -> impl Future<Output = ()> + Unpin + use<> {
        self.0.progress.borrow_mut().connection_waiters.next()
    }

    /// Gives the failure that ends the connection.
    pub(crate) async fn until_ended(&self) -> Result<(), Failure> {
        loop {
            self.ended().map_or(Ok(()), Err)?;
            self.connection_changed().await;
        }
    }

    /// The end of the connection or of the stream, if that has caused the failure.
    pub(crate) async fn cause_of(&self, failure: Failure) -> Failure {
        self.explain(self.ended().unwrap_or(failure)).await
    }

    /// Whether the user has signed out, or has turned out to be another.
    pub(crate) fn has_lost_user(&self) -> bool {
        self.ended().is_some_and(|failure| failure.kind() == ErrorKind::SignedOut)
    }
}

impl Link {
    /// The client, or the failure that has ended it.
    pub fn client(&self) -> Result<Rc<Client>, Failure> {
        self.progress.borrow().ended.clone().map_or(Ok(()), Err)?;
        self.client.upgrade().ok_or_else(closed)
    }

    /// As [`Remuda::outbox_changed`].
    pub fn outbox_changed(&self) -> impl Future<Output = ()> + Unpin + use<> {
        self.progress.borrow_mut().outbox_waiters.next()
    }

    /// Whether the provider could tell this client of a change now.
    pub fn is_reachable(&self) -> bool {
        self.progress.borrow().network.is_reachable
    }

    /// That of the engine, whatever the access endpoint does.
    pub fn connection(&self) -> Connection {
        self.client().map_or(Connection::Closed, |_| self.progress.borrow().network.status.connection)
    }

    /// Resolves once [`Self::connection`] or [`Self::is_reachable`] has changed in an open client.
    pub fn network_changed(&self) -> impl Future<Output = ()> + Unpin + use<> {
        self.progress.borrow_mut().network_waiters.next()
    }

    pub fn is_open(&self) -> bool {
        self.progress.borrow().network.status.connection == Connection::Open
    }

    pub fn provider_ms(&self) -> u64 {
        self.progress.borrow().provider_ms()
    }

    /// Takes the outcome of a request for a grant.
    pub fn set_lacks_access(&self, lacks_access: bool) {
        self.progress.borrow_mut().set_lacks_access(lacks_access);
    }

    /// Whether this tab runs the network now.
    pub fn is_leading(&self) -> bool {
        self.tab.upgrade().is_some_and(|tab| tab.is_leading())
    }

    /// Resolves once this tab runs the network.
    pub async fn until_leading(&self) {
        while !self.is_leading() {
            let Some(changed) = self.tab.upgrade().map(|tab| tab.next_change()) else { return pending().await };
            changed.await;
        }
    }

    /// Emits a failure that does not end the connection. The leader's failures reach every tab.
    pub fn report(&self, failure: Failure) {
        self.publish(vec![News::Failure(failure)]);
    }

    /// Settles the tickets of held entries that have ended without being sent, and emits their failures.
    pub fn announce(&self, decided: &Decided) {
        let mut news = vec![News::Outbox];
        for entry in &decided.released {
            let Some(outcome) = outcome_of(&entry.state) else { continue };
            news.extend(outcome.clone().err().map(News::Failure));
            news.push(News::Settled(entry.request.client_message_id, outcome));
        }
        for entry in &decided.discarded {
            news.push(News::Settled(entry.request.client_message_id, Err(Failure::withdrawn_append())));
        }
        self.publish(news);
    }

    fn publish(&self, news: Vec<News>) {
        match self.tab.upgrade().filter(|tab| tab.is_leading()) {
            Some(leader) => leader.publish(news),
            None => news.into_iter().for_each(|news| self.progress.borrow_mut().apply(news)),
        }
    }

    /// Ends the connection. This failure replaces an earlier one.
    pub fn halt(&self, failure: Failure) {
        let mut progress = self.progress.borrow_mut();
        progress.ended = None;
        progress.readings.values_mut().for_each(|reading| reading.failure = None);
        progress.end(failure);
        if let Some(client) = self.client.upgrade() {
            client.close();
        }
    }

    /// As [`Self::halt`]. The client then neither reads nor writes its database.
    pub fn discard(&self, failure: Failure) {
        self.halt(failure);
        if let Some(client) = self.client.upgrade() {
            client.store.forget_recent();
            client.store.close();
        }
    }

    /// Runs a task until the connection ends.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.progress.borrow_mut().spawn(task);
    }
}
