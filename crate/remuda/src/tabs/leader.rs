//! The leader's side: it runs the engine, serves the requests of all tabs, and reports each change.

use std::cell::RefMut;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use remuda_client::Event;
use remuda_position::{Fence, PositionKey, StoreError};
use remuda_web::driver::Queued;
use remuda_web::locks;
use remuda_wire::Bytes32;
use wasm_bindgen_futures::spawn_local;

use super::message::{Earlier, Generations, Message, Pong, Report, Request, TabId, Wish};
use super::Tab;
use crate::connection::news::{News, Reporter};
use crate::connection::progress::Tasks;
use crate::{Command, Connection, Notice, Start};

/// The state of one engine's run.
#[derive(Default)]
pub struct Term {
    fence: u64,
    reporter: Reporter,
    /// The generations of the last report.
    generations: Generations,
    /// The subscriptions of each tab that has asked for anything.
    followers: BTreeMap<TabId, BTreeSet<PositionKey>>,
    /// The calls of `load_earlier` that wait for the first session.
    early_loads: Vec<(Bytes32, Earlier, Option<u64>)>,
    /// The keys of [`Request::MayLeap`], until their subscription is requested.
    leaping: BTreeSet<PositionKey>,
    /// Whether the first attempt to open a session has ended.
    has_tried: bool,
    tasks: Tasks,
}

impl Tab {
    pub fn is_leading(&self) -> bool {
        self.term.borrow().is_some()
    }

    fn term(&self) -> Option<RefMut<'_, Term>> {
        RefMut::filter_map(self.term.borrow_mut(), Option::as_mut).ok()
    }

    pub(super) fn begin_term(self: &Rc<Self>, fence: Fence) {
        let mut term = Term { fence: fence.0, ..Term::default() };
        // The count stays until the engine has read the outbox.
        term.reporter.network.status.unsent = self.progress.borrow().network.status.unsent;
        let network = term.reporter.network;
        self.term.replace(Some(term));
        self.following.note_own_fence(fence.0);
        let (commands, inputs) = self.relay.borrow_mut().attach();
        let tab = Rc::clone(self);
        // The engine outlives an aborted term, to close its session.
        spawn_local(async move {
            if let Err(failure) = tab.client.run_term(fence, commands, inputs).await {
                tab.end(failure);
            }
        });
        self.post(&Message::Report(fence.0, Report::News(self.generations(), vec![News::Network(network)])));
        self.meet_leader();
        self.changes.borrow_mut().wake();
    }

    /// Closes the engine, if this tab runs one.
    pub(super) fn end_term(&self) {
        if self.term.take().is_some() {
            self.relay.borrow_mut().detach();
            self.client.end_term();
            self.progress.borrow_mut().lose_network();
            self.changes.borrow_mut().wake();
        }
    }

    pub(super) fn observe(self: &Rc<Self>, notice: Notice<'_>) {
        let failure = match notice {
            Notice::Stream(_, Event::Failure { failure, .. }) | Notice::KeyFailure(_, failure) => Some(failure),
            _ => None,
        };
        match failure {
            _ if !self.is_leading() => return,
            Some(failure) if failure.code == StoreError::Fenced.code() => return self.end_term(),
            // The connection to the database is dead, so no ticket could ever settle.
            Some(failure) if failure.code == StoreError::Evicted.code() => return self.end(failure.clone()),
            _ => {}
        }
        let Notice::Stream(engine, event) = notice else {
            return self.publish(failure.cloned().map(News::Failure).into_iter().collect());
        };
        let news = self.term().map(|mut term| term.reporter.observe(engine, event));
        self.publish(news.unwrap_or_default());
        self.resume_calls();
        if let Some(failure) = engine.halted_by() {
            self.end(failure.clone());
        }
    }

    /// Calls that began before this term would fail without a session, so they wait for the first attempt.
    fn resume_calls(self: &Rc<Self>) {
        let is_due = |term: &Term| !term.has_tried && term.reporter.network.status.connection != Connection::Connecting;
        let Some(mut term) = self.term().filter(|term| is_due(term)) else { return };
        term.has_tried = true;
        self.relay.borrow_mut().release();
        for (id, earlier, hole) in std::mem::take(&mut term.early_loads) {
            self.load_in(&mut term, id, earlier, hole);
        }
    }

    /// Applies news here and in every follower.
    pub fn publish(&self, news: Vec<News>) {
        let generations = self.generations();
        let Some(mut term) = self.term() else { return };
        let is_renewed = std::mem::replace(&mut term.generations, generations) != generations;
        drop(term);
        if is_renewed || !news.is_empty() {
            self.report(|| Report::News(generations, news.clone()));
        }
        news.into_iter().for_each(|news| self.progress.borrow_mut().apply(news));
    }

    /// A follower greets each leader, so a leader that has heard nobody has no listener.
    fn report(&self, report: impl FnOnce() -> Report) {
        if let Some(term) = self.term().filter(|term| !term.followers.is_empty()) {
            self.post(&Message::Report(term.fence, report()));
        }
    }

    /// `from` is `None` for a request of this tab.
    pub(super) fn serve(self: &Rc<Self>, from: Option<TabId>, request: Request) {
        let Some(mut term) = self.term() else { return };
        if let Some(tab) = from.filter(|tab| !term.followers.contains_key(tab)) {
            term.followers.insert(tab, BTreeSet::new());
            term.tasks.spawn(Rc::clone(self).outlive(tab));
        }
        let keys = from.and_then(|tab| term.followers.get_mut(&tab));
        let pass = |command| self.relay.borrow_mut().pass(command);
        let (is_ping, mut news) = (request == Request::Ping, None);
        match request {
            Request::Ping => news = Some(News::Network(term.reporter.network)),
            Request::Subscribe(wish) => {
                let key = self.key_of(&wish);
                keys.into_iter().for_each(|keys| keys.extend([key]));
                news = term.reporter.positions.get(&key).map(|position| News::Position(key, *position));
                pass(command_for(wish));
                self.relay.borrow_mut().pass(Queued::allow_leap(key, term.leaping.remove(&key)));
            }
            Request::MayLeap(key) => term.leaping.extend([key]),
            Request::Unsubscribe(key) => {
                keys.into_iter().for_each(|keys| keys.retain(|it| *it != key));
                self.close_if_unread(&mut term, key);
            }
            Request::Lane(nonce) => pass(Command::CreateOnDemand(nonce)),
            Request::Enqueued => {
                news = Some(News::Outbox);
                pass(Command::Enqueued);
            }
            Request::Dismiss(number) => pass(Command::Dismiss(number)),
            Request::Online => self.client.online(),
            Request::LoadEarlier(id, earlier) => self.load_in(&mut term, id, earlier, None),
            Request::FillHole(id, earlier, hole) => self.load_in(&mut term, id, earlier, Some(hole)),
        }
        drop(term);
        self.publish(news.into_iter().collect());
        if is_ping {
            let pong = Pong { awaits_access: self.awaited.get() > 0, has_calls: self.client.has_calls() };
            self.report(|| Report::Pong(pong));
        }
    }

    fn close_if_unread(&self, term: &mut Term, key: PositionKey) {
        let is_read = self.wishes.borrow().contains_key(&key) || term.followers.values().any(|it| it.contains(&key));
        if !is_read {
            term.reporter.positions.remove(&key);
            self.relay.borrow_mut().pass(Command::Unsubscribe(key));
        }
    }

    /// A tab holds the lock of its id, so getting that lock means that the tab has closed, crashed or been suspended.
    async fn outlive(self: Rc<Self>, tab: TabId) {
        let Some(name) = self.presence_lock(&tab) else { return };
        // Without locks, the follower's subscriptions last as long as this term.
        let Ok(_lock) = locks::wait(&name, Rc::new(|| ())).await else { return };
        let Some(mut term) = self.term() else { return };
        for key in term.followers.remove(&tab).unwrap_or_default() {
            self.close_if_unread(&mut term, key);
        }
    }

    fn load_in(self: &Rc<Self>, term: &mut Term, id: Bytes32, earlier: Earlier, hole: Option<u64>) {
        if term.has_tried {
            term.tasks.spawn(Rc::clone(self).load_for(id, earlier, hole));
        } else {
            term.early_loads.push((id, earlier, hole));
        }
    }

    async fn load_for(self: Rc<Self>, id: Bytes32, Earlier { wish, count }: Earlier, hole: Option<u64>) {
        let outcome = self.client.load_before(self.key_of(&wish), &wish.spec, hole, count).await;
        self.report(|| Report::Loaded(id, outcome.clone()));
        self.loaded(&id, outcome);
    }
}

fn command_for(Wish { spec, start }: Wish) -> Command {
    if start == Start::default_of(&spec) {
        Command::Subscribe(spec)
    } else {
        Command::SubscribeFrom(spec, start)
    }
}
