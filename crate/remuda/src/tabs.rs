//! Lets the tabs of one user share a stream. Each `connect` is a tab, also within one page.
//!
//! Every tab reads the stored rows and adds to the stored outbox. Only the leader runs the network.
//! Followers tell it what they read, and it tells them what it has stored.
//!
//! No data travels in these messages. After a change of leader, each tab repeats its requests and reads the store again.
//! The store's fence, not the lock, keeps a former leader from writing.

mod election;
mod follower;
mod leader;
mod message;
mod outcomes;

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::future::Future;
use std::rc::{Rc, Weak};

use futures_channel::oneshot;
use remuda_position::{PositionKey, StoreError};
use remuda_web::driver::{Inputs, Queued, Relay};
use remuda_web::tabs::Channel;
use remuda_web::IdbStore;
use remuda_wire::grant::StreamGrant;
use remuda_wire::Bytes32;

pub use self::election::Duty;
use self::follower::Following;
use self::leader::Term;
pub use self::message::{Earlier, Wish};
use self::message::{Generations, Message, Request, TabId, VERSION};
use crate::connection::news::News;
use crate::connection::progress::{Progress, Waiters};
use crate::{
    closed, random, Callback, Client, Command, Config, Credentials, Failure, Start, Storage, SubscriptionSpec,
};

/// Lets the client's callbacks find the tab that owns the client.
type Slot = Rc<OnceCell<Weak<Tab>>>;
type Answer = oneshot::Sender<Result<bool, Failure>>;

pub struct Tab {
    pub client: Rc<Client>,
    pub progress: Rc<RefCell<Progress>>,
    /// Names the channel and the locks. `None` in memory, where nothing is shared.
    name: Option<String>,
    channel: RefCell<Option<Channel>>,
    /// `None` while the other tabs could not see this one end.
    id: Cell<Option<TabId>>,
    relay: RefCell<Relay>,
    /// The subscriptions of this tab.
    wishes: RefCell<BTreeMap<PositionKey, Wish>>,
    /// The unanswered calls of [`Self::load_earlier`].
    loads: RefCell<BTreeMap<Bytes32, (Request, Answer)>>,
    /// Present while this tab runs the network.
    term: RefCell<Option<Term>>,
    following: Following,
    /// The authorization generation of this tab's newest grant.
    authorization: Cell<u64>,
    /// How many calls of the signer and of `renew_grant` have not returned.
    awaited: Cell<usize>,
    is_suspended: Cell<bool>,
    /// The waiters of [`Self::until`].
    changes: RefCell<Waiters>,
}

impl Tab {
    /// Opens the store, and follows a leader if there is one.
    pub async fn open(mut config: Config) -> Result<Rc<Self>, Failure> {
        let slot = Slot::default();
        let Credentials { sign, renew_grant, .. } = &mut config.credentials;
        *sign = watched(sign.clone(), Rc::clone(&slot), |_, _| ());
        *renew_grant = renew_grant.take().map(|renew| watched(renew, Rc::clone(&slot), Self::note_grant));
        let observing = Rc::clone(&slot);
        let storage = config.storage.clone();
        let client = Client::open(config, move |_, notice| {
            if let Some(tab) = observing.get().and_then(Weak::upgrade) {
                tab.observe(notice);
            }
        });
        let client = client.await?;
        client.restore_keys().await?;
        let inputs = client.take_inputs()?;
        let tab = Rc::new(Self {
            name: shared_name(&storage, &client),
            authorization: Cell::new(client.credentials.grant.authorization_generation),
            client,
            progress: Rc::default(),
            channel: RefCell::default(),
            id: Cell::default(),
            relay: RefCell::default(),
            wishes: RefCell::default(),
            loads: RefCell::default(),
            term: RefCell::default(),
            following: Following::default(),
            awaited: Cell::default(),
            is_suspended: Cell::default(),
            changes: RefCell::default(),
        });
        let listening = slot.get_or_init(|| Rc::downgrade(&tab)).clone();
        let receive = move |bytes: &[u8]| {
            if let Some((tab, message)) = listening.upgrade().zip(Message::from_bytes(bytes)) {
                tab.receive(message);
            }
        };
        tab.channel.replace(tab.name.as_ref().and_then(|name| Channel::open(name, receive)));
        tab.spawn(Rc::clone(&tab).take_commands(inputs));
        tab.spawn(Rc::clone(&tab).attend());
        Ok(tab)
    }

    /// Runs a task until the connection ends.
    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.progress.borrow_mut().spawn(task);
    }

    fn end(&self, failure: Failure) {
        self.progress.borrow_mut().end(failure);
    }

    fn ended(&self) -> Failure {
        self.progress.borrow().ended.clone().unwrap_or_else(closed)
    }

    /// Waits for a condition on this tab's role, commands or page.
    async fn until(&self, holds: impl Fn() -> bool) {
        while !holds() {
            self.next_change().await;
        }
    }

    /// Resolves at the next change of this tab's role, commands or page.
    pub fn next_change(&self) -> impl Future<Output = ()> + use<> {
        self.changes.borrow_mut().next()
    }

    async fn take_commands(self: Rc<Self>, mut inputs: Inputs) {
        let _leaving = Defer(|| {
            self.channel.take();
            self.loads.take();
            self.client.refuse_calls();
            self.changes.borrow_mut().wake();
        });
        while let Some(queued) = inputs.receive().await {
            self.route(queued);
        }
    }

    /// Gives a command of this tab to its own engine, or to the leader.
    fn route(self: &Rc<Self>, queued: Queued) {
        match queued.command() {
            Some(Command::Close) => self.end(closed()),
            Some(Command::Subscribe(spec)) if is_of_lanes(spec) => self.subscribe(spec, Start::default_of(spec)),
            Some(Command::SubscribeFrom(spec, start)) if is_of_lanes(spec) => self.subscribe(spec, *start),
            Some(Command::Unsubscribe(key)) => {
                self.wishes.borrow_mut().remove(key);
                self.request(Request::Unsubscribe(*key));
            }
            Some(Command::Enqueued) => {
                self.progress.borrow_mut().apply(News::Outbox);
                self.request(Request::Enqueued);
            }
            Some(Command::Dismiss(number)) => self.request(Request::Dismiss(*number)),
            Some(Command::Online) if !self.is_leading() => self.request(Request::Online),
            Some(Command::CreateOnDemand(nonce)) => {
                // Any tab may become the leader that sends to this lane.
                if !self.relay.borrow().lane_nonces().contains(nonce) {
                    self.ask_others(Request::Lane(*nonce));
                }
                self.relay.borrow_mut().pass(queued);
            }
            command => {
                if let Some(Command::Grant(grant)) = command {
                    self.note_grant(grant);
                }
                self.relay.borrow_mut().pass(queued);
                self.changes.borrow_mut().wake();
            }
        }
    }

    fn subscribe(self: &Rc<Self>, spec: &SubscriptionSpec, start: Start) {
        let wish = Wish { spec: spec.clone(), start };
        self.wishes.borrow_mut().insert(self.key_of(&wish), wish.clone());
        self.requests_for(wish).for_each(|request| self.request(request));
    }

    /// A list that has caught up gets every later record, because the user may be looking at the earlier ones.
    fn requests_for(&self, wish: Wish) -> impl Iterator<Item = Request> + use<> {
        let key = self.key_of(&wish);
        let progress = self.progress.borrow();
        let may_leap = progress.readings.get(&key).is_some_and(|it| it.may_leap && !it.position.is_caught_up);
        may_leap.then_some(Request::MayLeap(key)).into_iter().chain([Request::Subscribe(wish)])
    }

    pub fn key_of(&self, Wish { spec, start }: &Wish) -> PositionKey {
        start.key(spec, spec.key(&self.client.context, &self.client.stream_id))
    }

    /// As [`Client::load_earlier`], in whichever tab leads. With a `hole`, it stores the last records of that.
    pub async fn load_earlier(self: &Rc<Self>, earlier: Earlier, hole: Option<u64>) -> Result<bool, Failure> {
        self.progress.borrow().ended.clone().map_or(Ok(()), Err)?;
        if !self.following.is_expecting_leader() {
            return Err(Failure::no_session());
        }
        let (id, (answer, answered)) = (Bytes32(random()?), oneshot::channel());
        let request = match hole {
            Some(hole) => Request::FillHole(id, earlier, hole),
            None => Request::LoadEarlier(id, earlier),
        };
        self.loads.borrow_mut().insert(id, (request.clone(), answer));
        self.request(request);
        answered.await.unwrap_or_else(|_| Err(self.ended()))
    }

    fn loaded(&self, id: &Bytes32, outcome: Result<bool, Failure>) {
        if let Some((_, answer)) = self.loads.borrow_mut().remove(id) {
            // The caller may have stopped waiting.
            drop(answer.send(outcome));
        }
    }

    /// Without a leader the request is lost. [`Self::meet_leader`] makes up for that.
    fn request(self: &Rc<Self>, request: Request) {
        if self.is_leading() {
            self.serve(None, request);
        } else {
            self.ask_others(request);
        }
    }

    fn ask_others(&self, request: Request) {
        if let Some(id) = self.id.get() {
            self.post(&Message::Request(id, request));
        }
    }

    fn post(&self, message: &Message) {
        if let Some(channel) = &*self.channel.borrow() {
            channel.post(&message.to_bytes());
        }
    }

    fn receive(self: &Rc<Self>, message: Message) {
        // An idle leader would report the positions of a deleted database to a tab that has opened a new one.
        if self.client.store.database().is_some_and(IdbStore::is_evicted) {
            return self.end(StoreError::Evicted.into());
        }
        match message {
            Message::Request(_, Request::Lane(nonce)) => self.relay.borrow_mut().pass(Command::CreateOnDemand(nonce)),
            Message::Request(tab, request) if self.is_leading() => self.serve(Some(tab), request),
            Message::Request(_, Request::Enqueued) => self.progress.borrow_mut().apply(News::Outbox),
            Message::Request(..) => {}
            Message::Report(fence, report) => self.hear(fence, report),
        }
    }

    /// Repeats this tab's requests to a new leader, which may be this tab. The last one may have ended before it reported.
    fn meet_leader(self: &Rc<Self>) {
        let mut requests = vec![Request::Ping];
        requests.extend(self.wishes.borrow().values().cloned().flat_map(|wish| self.requests_for(wish)));
        requests.extend(self.loads.borrow().values().map(|(request, _)| request.clone()));
        requests.push(Request::Enqueued);
        self.relay.borrow().lane_nonces().iter().for_each(|nonce| self.ask_others(Request::Lane(*nonce)));
        requests.into_iter().for_each(|request| self.request(request));
        self.reread();
    }

    /// Looks in the store for the changes that no news has reported.
    fn reread(self: &Rc<Self>) {
        self.progress.borrow_mut().wake_all();
        self.spawn(Rc::clone(self).settle_stored());
    }

    fn note_grant(&self, grant: &StreamGrant) {
        self.authorization.set(self.authorization.get().max(grant.authorization_generation));
        self.relay.borrow_mut().remember_grant(grant.clone());
    }

    fn generations(&self) -> Generations {
        let data_key = self.client.keyring().and_then(|keyring| keyring.generations().next_back());
        Generations { authorization: self.authorization.get(), data_key: data_key.unwrap_or(0) }
    }
}

/// Counts a callback in [`Tab::awaited`] while it runs, and shows its result to `note`.
fn watched<A: 'static, R: 'static>(
    callback: Callback<A, Option<R>>,
    slot: Slot,
    note: fn(&Tab, &R),
) -> Callback<A, Option<R>> {
    Callback::new(move |argument| {
        let (call, tab) = (callback.call(argument), slot.get().and_then(Weak::upgrade));
        async move {
            let tab = tab?;
            tab.awaited.set(tab.awaited.get() + 1);
            let _returning = Defer(|| tab.awaited.set(tab.awaited.get() - 1));
            call.await.inspect(|result| note(&tab, result))
        }
    })
}

fn shared_name(storage: &Storage, client: &Client) -> Option<String> {
    let Storage::Durable { database, user, .. } = storage else { return None };
    let stream = to_hex(&client.outbox_key().0);
    Some(format!("remuda/rust-tabs/{VERSION}/{database:?}/{user:?}/{stream}"))
}

fn to_hex(id: &Bytes32) -> String {
    id.0.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The leases of a group belong to one session, so only the leader can consume one.
const fn is_of_lanes(spec: &SubscriptionSpec) -> bool {
    !matches!(spec, SubscriptionSpec::Group(_) | SubscriptionSpec::DeadLetters(_))
}

/// Runs a function when it is dropped, also when its task is aborted.
struct Defer<F: Fn()>(F);

impl<F: Fn()> Drop for Defer<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}
