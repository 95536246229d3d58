//! One stream with its store, its keys and its network loop.

use std::cell::{Cell, Ref, RefCell};
use std::rc::Rc;

use futures_channel::oneshot;
use remuda_client::member_keys::MemberKeyEvent;
use remuda_client::{
    Append, Archive, CommandId, CommandOutcome, Connection, Engine, EngineConfig, Event, Failure, FloorRule, GroupNews,
    Hydrated, Keyring, SnapshotDraft, StalePolicy, VoidPolicy,
};
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::writes::{Added, NewEntry};
use remuda_position::outbox::{AppendOrder, OutboxKey};
use remuda_position::{history, AdmissionBudget, Fence, PositionKey, StoreError, StoredItem};
use remuda_session::{ApiMisuse, CreditTarget};
use remuda_verify::authors::Envelope;
use remuda_verify::secret::SecretBytes;
use remuda_web::clock::now_ms;
use remuda_web::driver::{channel, Addresses, Command, Commands, Driver, Inputs};
use remuda_web::store::AnyStore;
use remuda_web::IdbStore;
use remuda_wire::context::SigningContext;
use remuda_wire::grant::StreamGrant;
use remuda_wire::grant_flags;
use remuda_wire::group::DeliveryResultState;
use remuda_wire::key_batch::KeyBatchReceipt;
use remuda_wire::range::RangePage;
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes24, Bytes32};
use vecmap::VecMap;

use crate::config::{Config, Credentials, Storage};
use crate::earlier::Extensions;
use crate::group_commit::GroupCommit;
use crate::members::Members;
use crate::publication::{KeyBatch, KeyTail};
use crate::session_gate::SessionGate;
use crate::{closed, random};

/// How far a subscription may be sent ahead: some batches of the default size.
pub(crate) const CREDIT: CreditTarget = CreditTarget { records: 4_096, bytes: 8 * 1024 * 1024 };

/// An event for the observer of a [`Client`].
#[derive(Clone, Copy)]
pub enum Notice<'a> {
    /// An event of the main stream, with the engine in a consistent state.
    Stream(&'a Engine, &'a Event),
    /// A data key arrived or was withheld.
    Key(&'a MemberKeyEvent),
    /// Following the key stream failed.
    KeyFailure(Option<PositionKey>, &'a Failure),
}

/// The result of a [`Command`] that carries an id.
#[allow(clippy::large_enum_variant, reason = "each is consumed at once")]
pub enum Outcome {
    /// Of [`Command::Request`].
    Request(CommandOutcome),
    /// Of [`Command::Hydrate`].
    Hydrated(Result<Hydrated, Failure>),
    /// Of [`Command::DraftSnapshots`].
    Drafted(Result<SnapshotDraft, Failure>),
    /// Of [`Command::Archive`].
    Archive(Result<Box<Archive>, Failure>),
    /// Of [`Command::ReadRange`].
    Range(Result<Rc<RangePage>, Failure>),
    /// Of [`Command::Decide`].
    Decided(Result<DeliveryResultState, Failure>),
}

type Observer = Box<dyn Fn(&Client, Notice<'_>)>;

/// One stream. Every tab may read and enqueue, and one tab at a time runs the network.
pub struct Client {
    /// The store.
    pub store: Rc<AnyStore>,
    /// The chain.
    pub context: SigningContext,
    /// The stream.
    pub stream_id: Bytes32,
    /// Sends commands to the network loop, also before it runs.
    pub commands: Commands,
    pub(crate) addresses: Addresses,
    pub(crate) keyring: Option<RefCell<Keyring>>,
    pub(crate) members: Option<Rc<Members>>,
    /// As of the last [`Outcome::Archive`].
    pub(crate) floors: Cell<FloorRule>,
    /// The owner's clock minus this device's, if an access endpoint has stated its time.
    pub(crate) owner_offset_ms: Cell<Option<i64>>,
    /// By the owner's last answer, only records from before this time can have expired.
    pub(crate) expired_before_ms: Cell<u64>,
    /// Whether this tab has sent an append, or stored one offline, since its last access request.
    #[doc(hidden)]
    pub has_written: Cell<bool>,
    pub(crate) session: SessionGate,
    pub(crate) credentials: Rc<Credentials>,
    /// The nonce of each lane that the application has named.
    #[cfg(feature = "access")]
    #[cfg(feature = "access")]
    pub(crate) named_lanes: RefCell<std::collections::BTreeSet<Bytes32>>,
    /// The lanes that release 0.7.0 derived from the application's names, each with the lane of that name today.
    pub(crate) former_lanes: RefCell<VecMap<Bytes32, Bytes32>>,
    pub(crate) reading: crate::reading::Reading,
    pub(crate) extensions: Extensions,
    observer: Observer,
    appends: Rc<GroupCommit>,
    /// Random nonces that were not used yet.
    nonces: RefCell<Vec<[u8; 24]>>,
    void_appends: VoidPolicy,
    stale_appends: StalePolicy,
    inputs: RefCell<Option<Inputs>>,
    /// `None` once the network loop has ended.
    pending: RefCell<Option<VecMap<CommandId, oneshot::Sender<Outcome>>>>,
    next_command: Cell<u64>,
}

impl Client {
    /// Opens the store without touching the network.
    ///
    /// # Errors
    /// A `store/…`.
    pub async fn open(config: Config, observer: impl Fn(&Self, Notice<'_>) + 'static) -> Result<Rc<Self>, Failure> {
        let Config { context, stream_id, addresses, void_appends, stale_appends, .. } = config;
        let store = match config.storage {
            Storage::Durable { database, user, may_adopt } => {
                AnyStore::durable(IdbStore::open_stream(&database, &user, &context, stream_id, may_adopt).await?)
            }
            Storage::Memory => AnyStore::in_memory(),
        };
        let members = config.key_stream.map(|keys| Rc::new(Members::open(keys, &config.credentials.grant)));
        let (commands, inputs) = channel();
        let newest_key = config.keyring.as_ref().and_then(|keyring| keyring.generations().next_back());
        let client = Self {
            store: Rc::new(store),
            context,
            stream_id,
            commands,
            addresses,
            keyring: config.keyring.or_else(|| members.as_ref().map(|_| Keyring::default())).map(RefCell::new),
            members,
            floors: Cell::default(),
            owner_offset_ms: Cell::new(None),
            expired_before_ms: Cell::new(0),
            has_written: Cell::new(false),
            session: SessionGate::default(),
            credentials: Rc::new(config.credentials),
            #[cfg(feature = "access")]
            #[cfg(feature = "access")]
            named_lanes: RefCell::default(),
            former_lanes: RefCell::default(),
            reading: crate::reading::Reading::default(),
            extensions: Extensions::default(),
            observer: Box::new(observer),
            appends: Rc::default(),
            nonces: RefCell::default(),
            void_appends,
            stale_appends,
            inputs: RefCell::new(Some(inputs)),
            pending: RefCell::new(Some(VecMap::new())),
            next_command: Cell::new(0),
        };
        newest_key.into_iter().for_each(|generation| client.activate(generation));
        Ok(Rc::new(client))
    }

    /// An owner hands out only keys that it has activated. Without the owner's facts, the chain says which key is active.
    fn activate(&self, generation: u64) {
        if let Some(keyring) = self.keyring.as_ref().filter(|_| self.addresses.trusts_owner()) {
            keyring.borrow_mut().activate(generation);
            self.commands.send(Command::Activate(generation));
        }
    }

    /// Loads the data keys that this or another tab stored.
    ///
    /// # Errors
    /// A `store/…`.
    pub async fn restore_keys(&self) -> Result<(), Failure> {
        match (&self.members, &self.keyring) {
            (Some(members), Some(keyring)) => members.restore(self, keyring).await,
            _ => Ok(()),
        }
    }

    /// Runs the network until [`Self::close`]. `fence` comes from [`remuda_position::Store::take_fence`].
    ///
    /// # Errors
    /// `misuse/already-started`, or a `misuse/…` for a grant of another stream. Later failures go to the observer.
    pub async fn run(self: &Rc<Self>, fence: Fence) -> Result<(), Failure> {
        let ran = self.run_term(fence, self.commands.clone(), self.take_inputs()?).await;
        self.refuse_calls();
        ran
    }

    /// Takes the receiving end of [`Self::commands`].
    pub(crate) fn take_inputs(&self) -> Result<Inputs, Failure> {
        Ok(self.inputs.borrow_mut().take().ok_or(ApiMisuse::AlreadyStarted)?)
    }

    /// Runs one engine until its queue has [`Command::Close`]. Call [`Self::end_term`] before the next.
    pub(crate) async fn run_term(
        self: &Rc<Self>,
        fence: Fence,
        commands: Commands,
        inputs: Inputs,
    ) -> Result<(), Failure> {
        let (store, holder) = (Rc::clone(&self.store), Rc::clone(&self.credentials));
        self.appends.driver.replace(Some(commands.clone()));
        let driver = Driver::new(store, holder, self.addresses.clone(), commands, inputs);
        Members::run(self, fence);
        let configure = |transports| EngineConfig {
            context: self.context,
            stream_id: self.stream_id,
            grant: self.credentials.grant.clone(),
            fence,
            budget: AdmissionBudget::default(),
            credit: CREDIT,
            encrypted: self.keyring.is_some(),
            renews_grant: self.credentials.renew_grant.is_some(),
            void_appends: self.void_appends,
            stale_appends: self.stale_appends,
            confirms_appends: true,
            transports,
        };
        self.store.keep_recent(true);
        let ran = driver.run(configure, |engine, event| self.observe(engine, event)).await;
        self.store.keep_recent(false);
        Ok(ran?)
    }

    /// Another tab may write from now on. The calls that wait for this engine fail.
    pub(crate) fn end_term(&self) {
        self.store.keep_recent(false);
        self.session.set(false);
        self.pending.borrow_mut().iter_mut().for_each(VecMap::clear);
        self.members.iter().for_each(|members| members.end_term());
    }

    /// Whether anybody waits for the result of a [`Self::call`].
    pub(crate) fn has_calls(&self) -> bool {
        self.pending.borrow().iter().flat_map(VecMap::values).any(|caller| !caller.is_canceled())
    }

    /// Fails every waiting and later call with `client/closed`.
    pub(crate) fn refuse_calls(&self) {
        self.pending.take();
        self.session.set(true);
    }

    /// About `max_bytes` of stored items after item number `after`, in order.
    ///
    /// # Errors
    /// A `store/…`.
    pub async fn read(
        &self,
        key: PositionKey,
        after: u64,
        max_bytes: usize,
    ) -> Result<Vec<(u64, StoredItem)>, Failure> {
        if let Some(page) = self.store.read_recent(key, after, max_bytes) {
            return Ok(page);
        }
        Ok(history::read(&*self.store, key, after, max_bytes).await?)
    }

    /// Stores a record in the outbox and returns its entry number. Then send [`Command::Enqueued`] in the leading tab.
    ///
    /// # Errors
    /// An `encryption/…` or a `store/…`.
    pub async fn enqueue(&self, append: Append, order: AppendOrder) -> Result<u64, Failure> {
        let entry = NewEntry::new(self.seal_for_outbox(append, false)?, order);
        Ok(self.add_to_outbox(entry).await?.number)
    }

    /// A record that will be sealed again before it is sent need not wait for the active key.
    #[doc(hidden)]
    pub fn seal_for_outbox(&self, append: Append, is_held: bool) -> Result<AppendRequest, Failure> {
        match self.keyring().filter(|_| is_held || self.stale_appends == StalePolicy::Reseal) {
            Some(keyring) => keyring.seal_to_store(self.request_for(append)?, self.nonce()?),
            None => self.seal(append),
        }
    }

    /// Concurrent calls share a transaction.
    #[doc(hidden)]
    pub async fn add_to_outbox(&self, entry: NewEntry) -> Result<Added, StoreError> {
        self.appends.enqueue(&self.store, self.outbox()?, entry).await
    }

    /// Where this user's outbox lies in the store.
    #[doc(hidden)]
    pub fn outbox(&self) -> Result<Address, StoreError> {
        self.store.outbox(self.outbox_key(), self.stream_id)
    }

    /// The key of this stream's outbox in the store.
    pub fn outbox_key(&self) -> OutboxKey {
        OutboxKey::derive(&self.context, &self.stream_id)
    }

    /// The request for a record, encrypted if the stream is.
    ///
    /// # Errors
    /// An `encryption/…`, or `client/unsigned-append`.
    pub fn seal(&self, append: Append) -> Result<AppendRequest, Failure> {
        let request = self.request_for(append)?;
        let Some(keyring) = self.keyring() else { return Ok(request) };
        keyring.seal(request, self.nonce()?)
    }

    /// The provider would store an unsigned record and confirm it, although no reader shows it.
    fn request_for(&self, append: Append) -> Result<AppendRequest, Failure> {
        let needs_signature = grant_flags::of(&self.credentials.grant.grant_nonce) & grant_flags::NEEDS_SIGNATURES != 0;
        if needs_signature && Envelope::parse(&append.payload).is_none() {
            return Err(unsigned_append());
        }
        Ok(append.into_request(self.stream_id))
    }

    /// The data keys of an encrypted stream. Drop the guard before awaiting anything.
    pub fn keyring(&self) -> Option<Ref<'_, Keyring>> {
        self.keyring.as_ref().map(RefCell::borrow)
    }

    /// Adds the data key of a generation.
    ///
    /// # Errors
    /// `misuse/argument` for an unencrypted stream, or `encryption/generation-conflict`.
    pub fn add_data_key(&self, generation: u64, key: SecretBytes) -> Result<(), Failure> {
        let unencrypted = || Failure::argument("Pass `dataKeys` when connecting to an encrypted stream.");
        self.keyring.as_ref().ok_or_else(unencrypted)?.borrow_mut().insert(generation, key)?;
        self.activate(generation);
        self.commands.send(Command::Reseal);
        Ok(())
    }

    /// Replaces the grant. If its rights differ, the client opens a new session.
    ///
    /// # Errors
    /// A `misuse/…` for a grant of another stream or holder.
    pub fn offer_grant(&self, grant: StreamGrant) -> Result<(), Failure> {
        if grant.context != self.context || grant.stream_id != self.stream_id {
            return Err(ApiMisuse::GrantMismatch.into());
        }
        if grant.holder_signing_key != self.credentials.grant.holder_signing_key {
            return Err(Failure::holder_mismatch());
        }
        self.commands.send(Command::Grant(Box::new(grant)));
        Ok(())
    }

    /// Publishes a key batch after a known one, and returns its receipt. The default is the last that this client has read.
    ///
    /// # Errors
    /// `misuse/argument`, an `encryption/…`, a `provider/…` or a `verify/…`.
    pub async fn publish_key_batch_after(
        &self,
        batch: KeyBatch,
        after: Option<KeyTail>,
    ) -> Result<KeyBatchReceipt, Failure> {
        let missing = || Failure::argument("Pass `keyStream` when connecting to publish key batches.");
        let members = self.members.as_ref().ok_or_else(missing)?;
        if !members.is_running() {
            // A tab that follows takes over the network for this command.
            self.commands.send(Command::ReadChain);
        }
        members.publish(batch, after).await
    }

    /// Takes the audit file of the [`Notice::KeyFailure`] that the observer is being told.
    #[doc(hidden)]
    pub fn take_key_evidence(&self) -> Option<Vec<u8>> {
        self.members.as_ref()?.evidence.take()
    }

    /// Makes this client read no key batch, so that it only publishes. Call it before the network loop runs.
    pub fn skip_key_batches(&self) {
        if let Some(members) = &self.members {
            members.only_publishes.set(true);
        }
    }

    /// An id for one command.
    pub fn command_id(&self) -> CommandId {
        CommandId(self.next_command.replace(self.next_command.get() + 1))
    }

    /// Sends a command and waits for its result.
    ///
    /// # Errors
    /// `client/closed`, or `command/outcome-unknown` if another tab has taken over the network.
    pub async fn call(&self, command: impl FnOnce(CommandId) -> Command) -> Result<Outcome, Failure> {
        self.call_with(|id| self.commands.send(command(id))).await
    }

    /// As [`Self::call`], for the commands that [`Commands`] has a method for.
    #[doc(hidden)]
    pub async fn call_with(&self, send: impl FnOnce(CommandId)) -> Result<Outcome, Failure> {
        let (id, (sender, outcome)) = (self.command_id(), oneshot::channel());
        self.pending.borrow_mut().as_mut().ok_or_else(closed)?.insert(id, sender);
        send(id);
        outcome.await.map_err(|_| if self.pending.borrow().is_some() { Failure::outcome_unknown() } else { closed() })
    }

    /// Retries now instead of after the current backoff.
    pub fn online(&self) {
        remuda_web::network::online();
        self.commands.send(Command::Online);
        self.members.iter().for_each(|members| members.online());
    }

    /// Ends [`Self::run`].
    pub fn close(&self) {
        self.members.iter().for_each(|members| members.close());
        self.commands.send(Command::Close);
    }

    pub(crate) fn notify(&self, notice: Notice<'_>) {
        (self.observer)(self, notice);
    }

    fn observe(self: &Rc<Self>, engine: &Engine, event: &Event) {
        match event {
            Event::ChainRead => {
                if let (Some(keyring), Some(stream)) = (&self.keyring, engine.stream()) {
                    keyring.borrow_mut().set_active(stream.encryption_generation);
                    Members::chain_read(self, stream);
                }
            }
            Event::Settled { id, outcome } => self.settle(id, Outcome::Request(outcome.clone())),
            Event::Hydrated { id, outcome } => self.settle(id, Outcome::Hydrated(outcome.clone())),
            Event::Archive { id, outcome } => {
                self.floors.set(engine.floor_rule());
                self.settle(id, Outcome::Archive(outcome.clone()));
            }
            Event::Range { id, outcome } => self.settle(id, Outcome::Range(outcome.clone())),
            Event::Drafted { id, outcome } => self.settle(id, Outcome::Drafted(outcome.clone())),
            Event::Group { news, .. } => news.iter().for_each(|news| {
                if let GroupNews::Decided { id, outcome } = news {
                    self.settle(id, Outcome::Decided(outcome.clone()));
                }
            }),
            Event::Append(_) => self.has_written.set(true),
            Event::Repeat(repeat) => self.check_repeat(repeat.clone(), engine.stream().map(|it| it.delivery_class)),
            Event::Stale(appends) => appends
                .iter()
                .for_each(|(number, append)| self.reseal(*number, append, engine.date_for(append, now_ms()))),
            _ => {}
        }
        self.session.set(matches!(engine.connection(), Connection::Open { .. }));
        self.notify(Notice::Stream(engine, event));
    }

    /// A call for random bytes costs more than encrypting a small record, so one call draws 64 nonces.
    fn nonce(&self) -> Result<Bytes24, Failure> {
        let mut nonces = self.nonces.borrow_mut();
        loop {
            match nonces.pop() {
                Some(nonce) => return Ok(Bytes24(nonce)),
                None => *nonces = random::<{ 64 * 24 }>()?.as_chunks().0.to_vec(),
            }
        }
    }

    fn settle(&self, id: &CommandId, outcome: Outcome) {
        if let Some(sender) = self.pending.borrow_mut().as_mut().and_then(|pending| pending.remove(id)) {
            // The caller may have stopped waiting.
            drop(sender.send(outcome));
        }
    }

    /// Dates an append, and encrypts it under the active generation. An append whose key is still to come is retried when it arrives.
    fn reseal(&self, number: u64, append: &AppendRequest, date_ms: u64) {
        let sealed = match self.keyring() {
            Some(keyring) => self.nonce().and_then(|nonce| keyring.reseal_dated(append, date_ms, nonce)),
            None => Ok(AppendRequest { client_created_at_ms: date_ms, ..append.clone() }),
        };
        let is_lost = self.keyring().is_some_and(|keyring| keyring.has_lost(append.encryption_generation));
        let awaits_key = !is_lost && (self.stale_appends == StalePolicy::Reseal || self.members.is_some());
        match sealed {
            Err(failure) if awaits_key && failure.is_no_key() => {
                // An access endpoint and a key stream report their own delays. Otherwise only the application can help.
                if self.members.is_none() && !self.addresses.trusts_owner() {
                    self.notify(Notice::KeyFailure(None, &failure));
                }
            }
            sealed => self.commands.send(Command::Resealed(number, Box::new(sealed))),
        }
    }
}

fn unsigned_append() -> Failure {
    let meaning = "This stream's readers skip unsigned records, and a client with explicit options does not sign. \
                   Connect with the URL of an access endpoint, or use a stream with `authors: false`.";
    Failure::new("client/unsigned-append", remuda_wire::Remedy::FixRequest, meaning)
}
