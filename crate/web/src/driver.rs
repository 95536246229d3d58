//! The one loop: one input, then every output, until the engine says when to wake. Nothing else awaits while outputs
//! remain; what takes time runs beside the loop and comes back as an input.

mod addresses;
mod clock_watch;
mod command;
mod connections;
mod ranges;
mod relay;

pub use addresses::Addresses;
pub use command::{Command, StoredSnapshotPart};
pub use ranges::decode_claim;
pub use relay::{Queued, Relay};

use std::cell::RefCell;
use std::future::Future;
use std::rc::Rc;

use futures_channel::mpsc::{unbounded, UnboundedReceiver, UnboundedSender};
use futures_channel::oneshot;
use futures_util::future::{select, AbortHandle, Either, LocalBoxFuture};
use futures_util::StreamExt;
use remuda_client::{
    ChainAnswer, Clearance, CommandId, Engine, EngineConfig, Event, Failure, Loaded, Output, ProofScope, RangeAsker,
    RangeFault, Start, TimeReading,
};
use remuda_position::history::HistoryStore;
use remuda_position::outbox::cursor::Cursor;
use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::OutboxEntry;
use remuda_position::{commit_all, Committed, PositionKey, Store, StoreError};
use remuda_session::{ApiMisuse, PostId, Slot, SocketId, TransportError, Transports};
use remuda_wire::claim::HeadClaim;
use remuda_wire::context::FinalizedView;
use remuda_wire::grant::StreamGrant;
use remuda_wire::pipelining::Position;
use remuda_wire::range::StreamPoint;
use remuda_wire::request::{AppendRequest, RequestBody};
use remuda_wire::{Bytes32, Remedy, Signature};
use vecmap::VecMap;
use wasm_bindgen_futures::spawn_local;

use self::connections::Failovers;
use crate::clock::{now_ms, random_bytes, set_back_ms, sleep_until, NoRandomness};
use crate::fetch::HttpFault;
use crate::web_socket::{Socket, SocketEvent};

/// What is read of an outbox at a time.
const OUTBOX_PAGE_BYTES: usize = 1024 * 1024;
/// The start of a message that is no CBQS frame (`spec/PRESENCE.md`).
const PRESENCE_PREFIX: &[u8] = b"PR";

/// The holder: a key that signs 32-byte digests and is never seen, and where its grants come from.
#[allow(async_fn_in_trait, reason = "a page has one thread: its futures are never sent to another")]
pub trait Holder {
    /// Signs; `None` when the key or its owner refuses.
    async fn sign(&self, digest: Bytes32) -> Option<Signature>;

    /// Another grant; `None` when there is none for now. Asked only of one that was configured to renew.
    async fn renew_grant(&self) -> Option<StreamGrant>;
}

#[derive(Debug)]
enum Input {
    Body { slot: Slot, post: PostId, answer: Result<Vec<u8>, HttpFault> },
    Progress { slot: Slot, post: PostId },
    PollSlotStolen,
    Socket { socket: SocketId, event: SocketEvent },
    Signed { slot: Slot, digest: Bytes32, signature: Option<Signature> },
    Grant(Option<StreamGrant>),
    Range { asker: RangeAsker, answer: Result<Vec<u8>, RangeFault>, claim: Option<Box<HeadClaim>> },
    Ranges(ranges::Joined),
    RangesDue,
    Chain { view: Option<FinalizedView>, answer: ChainAnswer, time: Option<TimeReading> },
    ClockStep { is_forward: bool },
    Loaded(Vec<(PositionKey, Result<Loaded, StoreError>)>),
    Committed(Result<Vec<Committed>, StoreError>),
    Outbox(Result<(Cursor, Vec<OutboxEntry>), StoreError>),
    Settled(Result<(), StoreError>),
    Clear(Rc<Vec<NewEntry>>, oneshot::Sender<Clearance>),
    Cleared(Vec<u64>),
    FloorBounds { accepted: Option<StreamPoint>, retained_from: Option<StreamPoint> },
    SubscribeClaimed(ProofScope, Start),
    AllowLeap(PositionKey, bool),
    AppendInSeries(CommandId, Box<AppendRequest>, Position),
    ChangeGroup(CommandId, Box<RequestBody>, u64),
    Command(Command),
}

/// Sends commands to a driver, also before it runs.
#[derive(Clone, Debug)]
pub struct Commands(UnboundedSender<Input>);

impl Commands {
    /// Queues a command. Nothing happens once the driver has ended.
    pub fn send(&self, command: Command) {
        self.input(Input::Command(command));
    }

    /// Queues a call of [`Engine::bound_floors`].
    pub fn bound_floors(&self, accepted: Option<StreamPoint>, retained_from: Option<StreamPoint>) {
        self.input(Input::FloorBounds { accepted, retained_from });
    }

    /// Queues a call of [`Engine::subscribe_claimed`].
    pub fn subscribe_claimed(&self, scope: ProofScope, start: Start) {
        self.input(Input::SubscribeClaimed(scope, start));
    }

    /// Queues a call of [`Engine::allow_leap`].
    pub fn allow_leap(&self, key: PositionKey, is_allowed: bool) {
        self.input(Input::AllowLeap(key, is_allowed));
    }

    /// Queues a call of [`Engine::change_group`].
    pub fn change_group(&self, id: CommandId, change: RequestBody, revision: u64) {
        self.input(Input::ChangeGroup(id, Box::new(change), revision));
    }

    /// Queues a call of [`Engine::append_in_series`].
    pub fn append_in_series(&self, id: CommandId, append: AppendRequest, position: Position) {
        self.input(Input::AppendInSeries(id, Box::new(append), position));
    }

    /// Asks for [`Engine::clearance`]. It waits for the driver, so call it only after that has started.
    pub async fn clearance(&self, appends: Rc<Vec<NewEntry>>) -> Option<Clearance> {
        let (sender, answer) = oneshot::channel();
        self.input(Input::Clear(appends, sender));
        answer.await.ok()
    }

    /// Queues a call of [`Engine::handle_cleared`].
    pub fn cleared(&self, numbers: Vec<u64>) {
        self.input(Input::Cleared(numbers));
    }

    fn input(&self, input: Input) {
        // A closed receiver means that the driver has ended: there is nobody to tell.
        drop(self.0.unbounded_send(input));
    }
}

/// The inputs of a driver that does not run yet.
#[derive(Debug)]
pub struct Inputs(UnboundedReceiver<Input>);

/// A command queue and the inputs that a driver takes it from.
pub fn channel() -> (Commands, Inputs) {
    let (sender, receiver) = unbounded();
    (Commands(sender), Inputs(receiver))
}

/// Drives one engine until it is closed.
pub struct Driver<S, H> {
    store: Rc<S>,
    holder: Rc<H>,
    addresses: Addresses,
    commands: Commands,
    inputs: UnboundedReceiver<Input>,
    exchanges: Rc<RefCell<VecMap<(Slot, PostId), AbortHandle>>>,
    /// The connections that are open or being opened: one, nearly always.
    sockets: VecMap<SocketId, Socket>,
    presence: Option<js_sys::Function>,
    ranges: ranges::Waiting,
    /// The positions to load once the queued inputs are applied. They share their transactions.
    loads: Vec<PositionKey>,
    poll_failovers: Failovers,
    socket_failovers: Failovers,
    is_catalogued: bool,
    /// A timer and its time. It outlives inputs, because setting one costs more than handling a record.
    alarm: Option<(u64, LocalBoxFuture<'static, ()>)>,
}

/// Why a driver could not begin.
#[derive(Debug)]
pub enum StartError {
    /// The grant is of another chain or stream.
    Misuse(ApiMisuse),
    /// The platform gives no random bytes.
    NoRandomness(NoRandomness),
}

impl<S: Store + HistoryStore + 'static, H: Holder + 'static> Driver<S, H> {
    /// A driver over a store, a key and a command queue.
    pub fn new(store: Rc<S>, holder: Rc<H>, addresses: Addresses, commands: Commands, inputs: Inputs) -> Self {
        Self {
            store,
            holder,
            addresses,
            commands,
            inputs: inputs.0,
            exchanges: Rc::default(),
            sockets: VecMap::new(),
            presence: None,
            ranges: ranges::Waiting::default(),
            loads: Vec::new(),
            poll_failovers: Failovers::default(),
            socket_failovers: Failovers::default(),
            is_catalogued: true,
            alarm: None,
        }
    }

    /// A driver for a key stream. Its position stays out of the main stream's catalog.
    #[must_use]
    pub fn for_key_stream(self) -> Self {
        Self { is_catalogued: false, ..self }
    }

    /// Drives until closed, for the owner of the database. `observe` is called with every event, when the engine is in a
    /// consistent state.
    ///
    /// # Errors
    /// [`StartError`]; once it runs, failures are events.
    pub async fn run(
        self,
        configure: impl FnOnce(Option<Transports>) -> EngineConfig,
        observe: impl Fn(&Engine, &Event),
    ) -> Result<(), StartError> {
        let config = configure(self.addresses.transports());
        self.drive(config, &observe).await
    }

    /// The same code for whoever observes.
    async fn drive(mut self, config: EngineConfig, observe: &dyn Fn(&Engine, &Event)) -> Result<(), StartError> {
        let mut engine = Engine::new(config).map_err(StartError::Misuse)?;
        engine.pin_provider_key(self.addresses.provider_key);
        engine.choose_transport(self.addresses.transport);
        engine.trust_owner(self.addresses.owner_facts.clone());
        engine.set_authority(self.addresses.authority);
        engine.set_device_ahead(self.addresses.device_ahead_ms);
        if self.is_catalogued {
            engine.enable_range_reads();
        }
        if self.addresses.reads_early {
            engine.enable_early_reads();
        }
        engine.handle_start(random_bytes().map_err(StartError::NoRandomness)?);
        spawn_local(clock_watch::watch(self.commands.clone()));
        loop {
            self.drain(&mut engine, observe);
            self.load(&engine);
            let Some(input) = self.next_input(&engine).await else {
                engine.handle_time(now_ms());
                continue;
            };
            // What has arrived is given before the clock: a timer that fires late is no evidence of a dead peer.
            let mut next = Some(input);
            while let Some(input) = next {
                if matches!(input, Input::Command(Command::Close)) {
                    self.close(&mut engine, observe).await;
                    return Ok(());
                }
                self.apply(&mut engine, input);
                self.drain(&mut engine, observe);
                next = self.inputs.try_recv().ok();
            }
        }
    }

    /// Closing stores the positions of a feed's quiet members. It waits for that commit, and for no earlier one.
    async fn close(&mut self, engine: &mut Engine, observe: &dyn Fn(&Engine, &Event)) {
        let was_storing = engine.is_storing();
        engine.close(now_ms());
        self.drain(engine, observe);
        while !was_storing && engine.is_storing() {
            let Some(input) = self.inputs.next().await else { return };
            if matches!(input, Input::Committed(_)) {
                self.apply(engine, input);
                self.drain(engine, observe);
            }
        }
    }

    /// The next input, or `None` when the engine's time has come first.
    async fn next_input(&mut self, engine: &Engine) -> Option<Input> {
        let Some(at_ms) = engine.wake_at() else { return self.inputs.next().await };
        loop {
            // Timers stand still while the device sleeps, so one that is overdue is set again.
            self.alarm.take_if(|(set_ms, _)| *set_ms > at_ms || *set_ms <= now_ms());
            let (_, alarm) = self.alarm.get_or_insert_with(|| (at_ms, Box::pin(sleep_until(at_ms))));
            if let Either::Left((input, _)) = select(self.inputs.next(), alarm).await {
                return input;
            }
            if self.alarm.take().is_some_and(|(set_ms, _)| set_ms == at_ms) {
                return None;
            }
        }
    }

    fn apply(&mut self, engine: &mut Engine, input: Input) {
        let now = now_ms();
        match input {
            Input::Body { slot, post, answer } => {
                self.exchanges.borrow_mut().remove(&(slot, post));
                match answer {
                    Ok(bytes) => engine.handle_body(slot, post, &bytes, now),
                    Err(fault) => engine.handle_transport_error(slot, post, transport_error(&fault), now),
                }
            }
            Input::Progress { slot, post } => engine.handle_progress(slot, post, now),
            Input::PollSlotStolen => engine.yield_poll(now),
            Input::Socket { socket, event: SocketEvent::Opened } => engine.handle_connected(socket, now),
            Input::Socket { socket, event: SocketEvent::Message(bytes) } => match &self.presence {
                // The listener only posts the bytes to a page. A lost reply times out there.
                Some(listener) if bytes.starts_with(PRESENCE_PREFIX) => {
                    drop(listener.call1(listener, &js_sys::Uint8Array::from(&bytes[..])))
                }
                _ => engine.handle_message(socket, &bytes, now),
            },
            Input::Command(Command::Presence(message, listener)) => {
                self.presence = Some(listener);
                self.sockets.values().for_each(|socket| socket.send(&message));
            }
            Input::Socket { socket, event: SocketEvent::Ended(error) } => self.ended(engine, socket, error, now),
            // CBQS has none.
            Input::Socket { socket, event: SocketEvent::Text(_) } => {
                self.ended(engine, socket, TransportError::Message, now);
            }
            Input::Signed { slot, digest, signature: Some(signature) } => {
                engine.handle_signature(slot, &digest, signature, now);
            }
            Input::Signed { slot, digest, signature: None } => engine.handle_signing_failed(slot, &digest, now),
            Input::Grant(grant) => engine.handle_grant(grant, now),
            Input::ClockStep { is_forward } => engine.handle_clock_step(set_back_ms(), is_forward, now),
            Input::Chain { view, answer, time } => {
                time.into_iter().for_each(|time| engine.handle_time_reading(time, now));
                engine.handle_chain_read(view.as_ref(), answer.as_deref().map_err(|error| *error), now);
            }
            Input::Loaded(loaded) => engine.handle_loaded(loaded, now),
            Input::AllowLeap(key, is_allowed) => engine.allow_leap(key, is_allowed),
            Input::Committed(Ok(committed)) => engine.handle_committed(committed, now),
            Input::Committed(Err(error)) => engine.handle_store_error(&error, now),
            Input::Outbox(Ok((cursor, entries))) => engine.handle_outbox_page(cursor, entries, now),
            Input::Outbox(Err(error)) => engine.handle_outbox_failed(&error, now),
            Input::Settled(Ok(())) => engine.handle_settled(now),
            Input::Settled(Err(error)) => engine.handle_settle_failed(&error, now),
            Input::Clear(appends, sender) => {
                // The caller may have stopped waiting.
                let _ = engine.clearance(&appends, now).map(|clearance| sender.send(clearance));
            }
            Input::Cleared(numbers) => engine.handle_cleared(&numbers),
            Input::Command(Command::Subscribe(spec)) => {
                engine.subscribe(spec);
            }
            Input::Command(Command::SubscribeFrom(spec, start)) => {
                engine.subscribe_from(spec, start);
            }
            Input::ChangeGroup(id, change, revision) => engine.change_group(id, *change, revision, now),
            Input::AppendInSeries(id, append, position) => engine.append_in_series(id, *append, position, now),
            Input::SubscribeClaimed(scope, start) => {
                engine.subscribe_claimed(scope, start);
            }
            Input::Command(Command::ReadRange(id, query)) => engine.read_range(id, *query, now),
            Input::Command(Command::RecordClaim(claim)) => engine.handle_claim(*claim),
            Input::Range { asker, answer, claim } => {
                if let Some(claim) = claim {
                    engine.handle_claim(*claim);
                }
                engine.handle_range(asker, answer.as_deref().map_err(|fault| *fault), now)
            }
            Input::Ranges(joined) => self.take_joined(engine, joined, now),
            Input::RangesDue => self.send_if_quiet(engine, now),
            Input::Command(Command::Follow(key, spec, after)) => engine.follow(key, spec, after, now),
            Input::Command(Command::Replay(key, spec, after)) => engine.replay(key, spec, after, now),
            Input::Command(Command::Receipts(key, receipts)) => engine.note_receipts(key, &receipts),
            Input::Command(Command::RequirePredecessors(undated)) => engine.require_predecessors(undated),
            Input::Command(Command::Archive(id, view)) => engine.archive(id, view),
            Input::Command(Command::Permit(id)) => engine.permit(id, now),
            Input::Command(Command::Unsubscribe(key)) => engine.unsubscribe(key, now),
            Input::Command(Command::Tail(scope)) => {
                engine.tail(scope, now);
            }
            Input::Command(Command::EndTail(key)) => engine.end_tail(key, now),
            Input::Command(Command::Hydrate(id, spec, generation)) => {
                let key = engine.subscribe(spec);
                engine.hydrate(id, key, *generation, now);
            }
            Input::Command(Command::DraftSnapshots(id, key, last_item, parts)) => {
                let parts: Vec<_> = parts.iter().map(StoredSnapshotPart::as_part).collect();
                engine.draft(id, key, last_item, &parts);
            }
            Input::Command(Command::AcceptGap(key)) => {
                engine.accept_gap(key, now);
            }
            Input::Command(Command::StartRecording(key, max_bytes)) => engine.start_recording(key, max_bytes, now),
            Input::Command(Command::StopRecording) => engine.stop_recording(),
            Input::Command(Command::Request(id, request)) => engine.command(id, *request, now),
            Input::Command(Command::Decide(id, key, lease_id, decision)) => {
                engine.decide(id, key, &lease_id, decision, now);
            }
            Input::Command(Command::Demand(key, count, last)) => engine.demand(key, count, last, now),
            Input::Command(Command::CreateOnDemand(nonce)) => engine.create_on_demand(nonce),
            Input::Command(Command::Enqueued) => engine.handle_enqueued(),
            Input::FloorBounds { accepted, retained_from } => engine.bound_floors(accepted, retained_from),
            Input::Command(Command::Expiry(before_ms)) => engine.handle_expiry(before_ms),
            Input::Command(Command::Activate(generation)) => engine.activate_generation(generation),
            Input::Command(Command::Reseal) => engine.tell_stale(),
            Input::Command(Command::Resealed(number, sealed)) => engine.handle_resealed(number, *sealed, now),
            Input::Command(Command::Repeated(number, verdict)) => engine.handle_repeat(number, *verdict, now),
            Input::Command(Command::Resend(number)) => engine.resend(number, now),
            Input::Command(Command::Dismiss(number)) => engine.dismiss(number, now),
            Input::Command(Command::Online) => engine.handle_online(now),
            Input::Command(Command::ReadChain) => engine.read_chain(),
            Input::Command(Command::Grant(grant)) => engine.offer_grant(*grant, now),
            Input::Command(Command::SuspendGrant) => engine.suspend_grant(now),
            // Taken by the loop.
            Input::Command(Command::Close) => {}
        }
    }

    fn ended(&mut self, engine: &mut Engine, socket: SocketId, error: TransportError, now_ms: u64) {
        self.sockets.remove(&socket);
        engine.handle_disconnected(socket, error, now_ms);
    }

    fn drain(&mut self, engine: &mut Engine, observe: &dyn Fn(&Engine, &Event)) {
        while let Some(output) = engine.poll_output() {
            match output {
                Output::Post { slot, post, body } => self.post(engine, slot, post, body),
                Output::Abort { slot, post } => {
                    if let Some(exchange) = self.exchanges.borrow_mut().remove(&(slot, post)) {
                        exchange.abort();
                    }
                }
                Output::Connect { socket } => self.connect(engine, socket),
                Output::Send { socket, message } => {
                    if let Some(socket) = self.sockets.get(&socket) {
                        socket.send(&message);
                    }
                }
                Output::Disconnect { socket } => {
                    self.sockets.remove(&socket);
                }
                Output::Sign { slot, digest } => {
                    let holder = Rc::clone(&self.holder);
                    self.beside(async move { Input::Signed { slot, digest, signature: holder.sign(digest).await } });
                }
                Output::RenewGrant => {
                    let holder = Rc::clone(&self.holder);
                    self.beside(async move { Input::Grant(holder.renew_grant().await) });
                }
                Output::ReadChain { view } => {
                    let (nodes, stream_id, plain) =
                        (self.addresses.nodes.clone(), engine.stream_id(), self.addresses.plain);
                    self.beside(async move {
                        let (answer, time) = nodes.read_timed(stream_id, view.as_ref(), plain).await;
                        Input::Chain { view, answer, time }
                    });
                }
                Output::ReadRange { asker, request } => self.read_range(engine, (asker, request)),
                Output::Load { key } => self.loads.push(key),
                Output::Commit(admissions) => {
                    let store = Rc::clone(&self.store);
                    self.beside(async move { Input::Committed(commit_all(&*store, admissions).await) });
                }
                Output::ReadOutbox { key, after } => {
                    let store = Rc::clone(&self.store);
                    let cursor = engine.outbox_cursor();
                    self.beside(async move {
                        Input::Outbox(store.outbox_page(key, cursor, after, OUTBOX_PAGE_BYTES).await)
                    });
                }
                Output::Settle(write) => {
                    let store = Rc::clone(&self.store);
                    self.beside(async move { Input::Settled(store.settle(&write).await) });
                }
                Output::Event(event) => observe(engine, &event),
            }
        }
    }

    fn load(&mut self, engine: &Engine) {
        if !self.loads.is_empty() {
            let loading =
                remuda_client::load_positions(Rc::clone(&self.store), engine, &self.loads, self.is_catalogued);
            self.loads.clear();
            self.beside(async move { Input::Loaded(loading.await) });
        }
    }

    fn beside(&self, task: impl Future<Output = Input> + 'static) {
        self.spawn(Box::pin(task));
    }

    /// One instance of this code serves all kinds of tasks.
    fn spawn(&self, task: LocalBoxFuture<'static, Input>) {
        let sender = self.commands.0.clone();
        spawn_local(async move {
            let input = task.await;
            // A closed receiver means that the driver has ended and wants no more inputs.
            drop(sender.unbounded_send(input));
        });
    }
}

pub(crate) const fn transport_error(fault: &HttpFault) -> TransportError {
    match fault {
        HttpFault::Offline => TransportError::Offline,
        HttpFault::Timeout => TransportError::Timeout,
        HttpFault::Http { status } | HttpFault::Page { status } => TransportError::Http { status: *status },
        HttpFault::BodyTooLarge => TransportError::BodyTooLarge,
        HttpFault::Redirected => TransportError::Redirected,
        HttpFault::Aborted => TransportError::Aborted,
        HttpFault::Other(_) => TransportError::Other,
    }
}

impl From<StartError> for Failure {
    fn from(error: StartError) -> Self {
        match error {
            StartError::Misuse(misuse) => Self::from(misuse),
            StartError::NoRandomness(_) => Self {
                code: "client/no-randomness".into(),
                remedy: Remedy::Surface,
                rule: String::new(),
                meaning: "`crypto.getRandomValues` is unavailable. Use a current browser.".into(),
            },
        }
    }
}
