//! Subscriptions as streams and appends as futures.

#[cfg(feature = "access")]
pub(crate) mod link;
mod snapshot;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::rc::Rc;

use futures_channel::oneshot;
use futures_util::future::AbortHandle;
use futures_util::stream::{self, LocalBoxStream};
use futures_util::{StreamExt, TryStreamExt};
use remuda_client::{Append, Connection, Engine, Event, Failure, SubscriptionSpec, SubscriptionState};
use remuda_position::outbox::{AppendOrder, DurableAppend, OutboxState};
use remuda_position::{PositionKey, Store, StoreError};
use remuda_web::clock::now_ms;
use remuda_web::driver::Command;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::{Bytes, Bytes32, Refusal, Remedy};
use wasm_bindgen_futures::spawn_local;

#[cfg(feature = "access")]
use crate::{access::Member, authors::Authors, Storage};
use crate::{closed, random, too_large, Authored, Client, Config, Item, Notice, Start, Transport};

const PAGE_BYTES: usize = 1 << 20;
/// A reader that resumes first looks at this many stored items before its start, for the originals of repeats.
#[cfg(feature = "access")]
const EARLIER_ITEMS: u64 = 4_096;

/// The state that the client's events update.
#[derive(Default)]
struct Progress {
    /// Dropping a sender wakes its reader.
    waiters: Vec<oneshot::Sender<()>>,
    readers: BTreeMap<PositionKey, usize>,
    failed: BTreeMap<PositionKey, Failure>,
    /// By message id.
    tickets: BTreeMap<Bytes32, oneshot::Sender<Result<DurableAppend, Failure>>>,
    ended: Option<Failure>,
    clock_offset_ms: i64,
    caught_up: BTreeSet<PositionKey>,
    is_reachable: bool,
    /// Background work that ends with the connection.
    tasks: Vec<AbortHandle>,
}

impl Progress {
    fn observe(&mut self, engine: &Engine, event: &Event) {
        self.clock_offset_ms = engine.clock().offset_ms();
        self.waiters.clear();
        if self.ended.is_some() {
            return;
        }
        let subscriptions = engine.subscriptions();
        let caught_up = subscriptions.iter().filter(|(_, it)| it.is_caught_up() != Some(false));
        self.caught_up = caught_up.map(|(key, _)| *key).collect();
        self.is_reachable = match engine.connection() {
            // An idle client without a WebSocket has no request open, although its session is.
            Connection::Open { transport: Transport::LongPoll } => {
                subscriptions.values().any(|it| *it.state() == SubscriptionState::Live)
            }
            connection => matches!(connection, Connection::Open { .. }),
        };
        match event {
            // The connection to the database is dead, so no ticket could ever settle.
            Event::Failure { failure, .. } if failure.code == StoreError::Evicted.code() => self.end(failure.clone()),
            Event::Failure { key: Some(key), failure }
                if engine
                    .subscriptions()
                    .get(key)
                    .is_some_and(|it| matches!(it.state(), SubscriptionState::Failed)) =>
            {
                self.failed.insert(*key, failure.clone());
            }
            Event::Append(update) => match &update.state {
                OutboxState::Durable(durable) => self.settle(&update.client_message_id, Ok(*durable)),
                OutboxState::Failed(why) => {
                    self.settle(&update.client_message_id, Err(Failure::new(&why.code, Remedy::Surface, &why.meaning)));
                }
                _ => {}
            },
            Event::Unconfirmed(update) => self.settle(&update.client_message_id, Err(Failure::unverified_append())),
            _ => {}
        }
        if let Some(failure) = engine.halted_by() {
            self.end(failure.clone());
        }
    }

    fn settle(&mut self, message_id: &Bytes32, outcome: Result<DurableAppend, Failure>) {
        if let Some(ticket) = self.tickets.remove(message_id) {
            // The ticket may have been dropped. A failed append stays in the outbox.
            drop(ticket.send(outcome));
        }
    }

    fn end(&mut self, failure: Failure) {
        self.ended.get_or_insert(failure);
        self.waiters.clear();
        self.tickets.clear();
        self.tasks.drain(..).for_each(|task| task.abort());
    }
}

struct Shared {
    client: Rc<Client>,
    class: DeliveryClass,
    progress: Rc<RefCell<Progress>>,
    #[cfg(feature = "access")]
    member: std::cell::OnceCell<Rc<Member>>,
    #[cfg(feature = "access")]
    storage: Storage,
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.client.close();
    }
}

/// A connection to one stream. It closes when its last clone, subscription and ticket are dropped.
///
/// With durable storage, a second tab of the same user takes over, and the first ends with `store/fenced`.
/// After a lost database connection it ends with `store/evicted`, and after a recovery with `client/stream-changed`.
/// Connect again to resume. Unsent appends stay stored, and the next connection sends them.
#[derive(Clone)]
pub struct Remuda(Rc<Shared>);

impl Remuda {
    /// Opens the store and starts the network without waiting for it.
    ///
    /// # Errors
    /// A `store/…`.
    pub async fn open(config: Config, class: DeliveryClass) -> Result<Self, Failure> {
        let progress = Rc::<RefCell<Progress>>::default();
        let (observed, ending) = (Rc::clone(&progress), Rc::clone(&progress));
        let observe = move |_: &Client, notice: Notice<'_>| {
            // A missing data key shows in `Record::payload` and in the result of `append`.
            if let Notice::Stream(engine, event) = notice {
                observed.borrow_mut().observe(engine, event);
            }
        };
        #[cfg(feature = "access")]
        let storage = config.storage.clone();
        let client = Client::open(config, observe).await?;
        client.restore_keys().await?;
        let (fence, running) = (client.store.take_fence().await?, Rc::clone(&client));
        spawn_local(async move {
            let failure = running.run(fence).await.err().unwrap_or_else(closed);
            ending.borrow_mut().end(failure);
        });
        Ok(Self(Rc::new(Shared {
            client,
            class,
            progress,
            #[cfg(feature = "access")]
            member: std::cell::OnceCell::new(),
            #[cfg(feature = "access")]
            storage,
        })))
    }

    /// Signs every later append, and checks every record that is read.
    #[cfg(feature = "access")]
    pub(crate) fn admit(&self, member: Rc<Member>) {
        self.0.member.get_or_init(|| member);
    }

    #[cfg(feature = "access")]
    fn authors(&self) -> Option<&Authors> {
        self.0.member.get()?.authors.as_ref()
    }

    #[cfg(feature = "access")]
    pub(crate) fn storage(&self) -> &Storage {
        &self.0.storage
    }

    fn ended(&self) -> Option<Failure> {
        self.0.progress.borrow().ended.clone()
    }

    /// Gives `client/stream-changed` for the refusal of a stream that has been replaced.
    async fn explain(&self, failure: Failure) -> Failure {
        #[cfg(feature = "access")]
        if let Some(member) = self.0.member.get() {
            return member.source.explain(failure).await;
        }
        failure
    }

    /// The lower-level client, for lanes, groups, snapshots and keys.
    pub fn client(&self) -> &Rc<Client> {
        &self.0.client
    }

    /// The id of the lane with this name. The first append creates the lane.
    pub fn lane(&self, name: &str) -> Bytes32 {
        self.client().lane(name)
    }

    /// The stored items of these lanes, then new ones as they are verified. An error ends the stream.
    ///
    /// On a stream with authors, it leaves out forged and repeated records, and those whose author had no right to write.
    pub fn subscribe(&self, lanes: &[Bytes32]) -> LocalBoxStream<'static, Result<Item, Failure>> {
        match self.spec(lanes) {
            Ok(spec) => self.subscribe_after(spec, 0),
            Err(failure) => stream::iter([Err(failure)]).boxed_local(),
        }
    }

    /// As [`Self::subscribe`], with a chosen verification mode, after the item numbered `after`.
    pub fn subscribe_after(
        &self,
        spec: SubscriptionSpec,
        after: u64,
    ) -> LocalBoxStream<'static, Result<Item, Failure>> {
        accepted(self.items(spec, after))
    }

    /// As [`Self::subscribe`], after the item numbered `after`, with who wrote each record.
    ///
    /// It leaves out no record, so check [`crate::Authorship::is_refused`].
    /// The authorship is `None` without a plaintext, on a stream without authors, and without an access endpoint.
    pub fn subscribe_with_authors(
        &self,
        lanes: &[Bytes32],
        after: u64,
    ) -> LocalBoxStream<'static, Result<Authored, Failure>> {
        match self.spec(lanes) {
            Ok(spec) => self.items(spec, after),
            Err(failure) => stream::iter([Err(failure)]).boxed_local(),
        }
    }

    fn items(&self, spec: SubscriptionSpec, after: u64) -> LocalBoxStream<'static, Result<Authored, Failure>> {
        let start = self.start(&spec);
        self.reader(spec, start, after).into_items()
    }

    /// A fast stream starts at its head. A device that has read its predecessor would then miss records.
    fn start(&self, spec: &SubscriptionSpec) -> Start {
        #[cfg(feature = "access")]
        if self.0.member.get().is_some_and(|member| member.has_formers) {
            return Start::First;
        }
        Start::default_of(spec)
    }

    pub(crate) fn reader(&self, spec: SubscriptionSpec, start: Start, after: u64) -> Reader {
        let client = self.client();
        let key = start.key(&spec, spec.key(&client.context, &client.stream_id));
        let mut progress = self.0.progress.borrow_mut();
        *progress.readers.entry(key).or_default() += 1;
        progress.failed.remove(&key);
        let is_default = start == Start::default_of(&spec);
        client.commands.send(if is_default { Command::Subscribe(spec) } else { Command::SubscribeFrom(spec, start) });
        Reader { remuda: self.clone(), key, after }
    }

    /// Stores a record in the outbox. It is sent, also after a reload, until its outcome is known.
    ///
    /// # Errors
    /// `misuse/argument` for a payload above 1 MiB, an `encryption/…`, a `store/…`, or the failure that ended the client.
    pub async fn append(&self, lane_id: Bytes32, payload: impl Into<Vec<u8>>) -> Result<Ticket, Failure> {
        self.enqueue(lane_id, payload.into(), AppendOrder::Ordered).await
    }

    /// As [`Self::append`], but many such records of a lane are in flight at once. A retry can change their order.
    ///
    /// # Errors
    /// As [`Self::append`].
    pub async fn append_unordered(&self, lane_id: Bytes32, payload: impl Into<Vec<u8>>) -> Result<Ticket, Failure> {
        self.enqueue(lane_id, payload.into(), AppendOrder::Unordered).await
    }

    async fn enqueue(&self, lane_id: Bytes32, payload: Vec<u8>, order: AppendOrder) -> Result<Ticket, Failure> {
        let progress = &self.0.progress;
        if let Some(failure) = self.ended() {
            return Err(self.explain(failure).await);
        }
        let client_created_at_ms = now_ms().saturating_add_signed(progress.borrow().clock_offset_ms);
        let owner_ms = self.client().owner_offset_ms.get().map(|offset_ms| now_ms().saturating_add_signed(offset_ms));
        let client_message_id =
            remuda_verify::authors::dated_id(owner_ms.unwrap_or(client_created_at_ms), Bytes32(random()?));
        #[cfg(feature = "access")]
        let payload = match self.authors() {
            Some(authors) => authors.sign(lane_id, client_message_id, &payload)?,
            None => payload,
        };
        let payload = Bytes::new(payload).map_err(|_| too_large())?;
        let (sender, outcome) = oneshot::channel();
        progress.borrow_mut().tickets.insert(client_message_id, sender);
        let append = Append { lane_id, client_message_id, client_created_at_ms, expires_at_ms: 0, payload };
        let stored = self.store(append, order).await.map_err(|failure| self.ended().unwrap_or(failure));
        stored.inspect_err(|_| drop(progress.borrow_mut().tickets.remove(&client_message_id)))?;
        self.client().commands.send(Command::Enqueued);
        Ok(Ticket { remuda: self.clone(), outcome })
    }

    async fn store(&self, append: Append, order: AppendOrder) -> Result<u64, Failure> {
        #[cfg(feature = "access")]
        if let Some(member) = self.0.member.get() {
            return member.enqueue(self.client(), append, order).await;
        }
        self.client().enqueue(append, order).await
    }

    pub(crate) fn spec(&self, lanes: &[Bytes32]) -> Result<SubscriptionSpec, Failure> {
        let scope = match LaneSet::new(lanes.to_vec()) {
            Ok(Some(set)) if set.len() == 1 => LaneScope::Exact(set[0]),
            Ok(Some(set)) => LaneScope::Set(set),
            _ => return Err(Failure::argument("Pass from 1 to 16,384 lanes.")),
        };
        Ok(match self.0.class {
            DeliveryClass::Fast => SubscriptionSpec::scoped(scope).map_err(Refusal::from)?,
            DeliveryClass::Standard => SubscriptionSpec::StandardReplay(scope),
        })
    }
}

/// A record in the outbox.
pub struct Ticket {
    remuda: Remuda,
    outcome: oneshot::Receiver<Result<DurableAppend, Failure>>,
}

impl Ticket {
    /// Waits for the provider's signed proof that the record is durable.
    ///
    /// # Errors
    /// The provider's refusal, or the failure that ended the client.
    /// After `client/stream-changed`, `client/grant-not-renewed` or `store/fenced`, a record in durable storage stays queued.
    /// The next connection sends it, so do not append it again.
    pub async fn durable(self) -> Result<DurableAppend, Failure> {
        let failure = match self.outcome.await {
            Ok(Ok(durable)) => return Ok(durable),
            Ok(Err(failure)) => failure,
            Err(oneshot::Canceled) => self.remuda.ended().unwrap_or_else(closed),
        };
        Err(self.remuda.explain(failure).await)
    }
}

fn accepted(
    items: LocalBoxStream<'static, Result<Authored, Failure>>,
) -> LocalBoxStream<'static, Result<Item, Failure>> {
    let accepted = items.try_filter(|(_, authorship)| ready(!authorship.as_ref().is_some_and(|it| it.is_refused())));
    accepted.map_ok(|(item, _)| item).boxed_local()
}

/// Holds a subscription open and reads it from the store.
pub(crate) struct Reader {
    remuda: Remuda,
    pub key: PositionKey,
    after: u64,
}

impl Reader {
    fn into_items(self) -> LocalBoxStream<'static, Result<Authored, Failure>> {
        #[cfg(feature = "access")]
        let after = self.after;
        let pages = stream::try_unfold(self, move |mut reader| async move {
            #[cfg(feature = "access")]
            if reader.after == after {
                reader.recall().await?;
            }
            #[allow(unused_mut, reason = "only a client with an access endpoint checks authors")]
            let mut page: Vec<Authored> = reader.next_page().await?.into_iter().map(|item| (item, None)).collect();
            #[cfg(feature = "access")]
            if let Some(authors) = reader.remuda.authors() {
                authors.check(&mut page).await?;
            }
            Ok::<_, Failure>(Some((stream::iter(page).map(Ok), reader)))
        });
        pages.try_flatten().boxed_local()
    }

    /// A page of stored items, after the number of its last one.
    async fn read(&self, after: u64) -> Result<Option<(u64, Vec<Item>)>, Failure> {
        let client = self.remuda.client();
        let page =
            client.read(self.key, after, PAGE_BYTES).await.map_err(|failure| self.remuda.ended().unwrap_or(failure))?;
        let (last, keyring) = (page.last().map(|(last, _)| *last), client.keyring());
        let items = page.into_iter().map(|(number, item)| Item::new(number, item, keyring.as_deref()));
        Ok(last.map(|last| (last, items.collect())))
    }

    #[cfg(feature = "access")]
    async fn recall(&self) -> Result<(), Failure> {
        let Some(authors) = self.remuda.authors() else { return Ok(()) };
        let mut after = self.after.saturating_sub(EARLIER_ITEMS);
        while after < self.after {
            let Some((last, page)) = self.read(after).await? else { break };
            authors.recall(&page, self.after);
            after = last;
        }
        Ok(())
    }

    /// A receiver that ends at the next event, and the failure that has ended the subscription.
    fn watch(&self) -> (oneshot::Receiver<()>, Option<Failure>) {
        let (waiter, changed) = oneshot::channel();
        let mut progress = self.remuda.0.progress.borrow_mut();
        progress.waiters.push(waiter);
        (changed, progress.failed.get(&self.key).or(progress.ended.as_ref()).cloned())
    }

    /// Waits until the store has every record that the provider had at the start.
    #[cfg(feature = "access")]
    pub async fn caught_up(&self) -> Result<(), Failure> {
        loop {
            let (changed, failure) = self.watch();
            failure.map_or(Ok(()), Err)?;
            if self.remuda.0.progress.borrow().caught_up.contains(&self.key) {
                return Ok(());
            }
            let (Ok(()) | Err(oneshot::Canceled)) = changed.await;
        }
    }

    async fn next_page(&mut self) -> Result<Vec<Item>, Failure> {
        loop {
            // Both are taken before the read, so that no commit falls between the read and the wait.
            let (changed, failure) = self.watch();
            if let Some((last, page)) = self.read(self.after).await? {
                self.after = last;
                return Ok(page);
            }
            if let Some(failure) = failure {
                return Err(self.remuda.explain(failure).await);
            }
            let (Ok(()) | Err(oneshot::Canceled)) = changed.await;
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let readers = &mut self.remuda.0.progress.borrow_mut().readers;
        match readers.remove(&self.key) {
            Some(count) if count > 1 => drop(readers.insert(self.key, count - 1)),
            _ => self.remuda.client().commands.send(Command::Unsubscribe(self.key)),
        }
    }
}
