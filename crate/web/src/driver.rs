//! The one loop: one input, then every output, until the engine says when to wake. Nothing else awaits while outputs
//! remain; what takes time runs beside the loop and comes back as an input.

mod clock_watch;
mod connections;
mod ranges;
mod relay;

pub use ranges::decode_claim;
pub use relay::{Queued, Relay};

use std::cell::RefCell;
use std::future::Future;
use std::rc::Rc;

use futures_channel::mpsc::{unbounded, UnboundedReceiver, UnboundedSender};
use futures_util::future::{select, try_join, AbortHandle, Either, LocalBoxFuture};
use futures_util::StreamExt;
use remuda_client::{
    ChainAnswer, CommandId, Decision, Engine, EngineConfig, Event, Failure, Output, RangeAsker, RangeFault,
    RepeatVerdict, SnapshotGeneration, SnapshotPart, Start, SubscriptionSpec, TailKey, TimeReading,
};
use remuda_client::{OutlineRequest, OwnerFacts, ProofScope};
use remuda_position::history::{HistoryStore, Opened};
use remuda_position::outbox::cursor::Cursor;
use remuda_position::outbox::OutboxEntry;
use remuda_position::{commit_all, stored_receipts, Committed, PositionKey, Store, StoreError};
use remuda_session::{ApiMisuse, PostId, Slot, SocketId, Transport, TransportError, Transports};
use remuda_wire::audit::HeldObject;
use remuda_wire::claim::HeadClaim;
use remuda_wire::context::FinalizedView;
use remuda_wire::grant::StreamGrant;
use remuda_wire::pipelining::Position;
use remuda_wire::range::{RangeQuery, StreamPoint};
use remuda_wire::request::{AppendRequest, RequestBody};
use remuda_wire::scope::LaneScope;
use remuda_wire::{bound, Bytes, Bytes32, Remedy, Signature};
use vecmap::VecMap;
use wasm_bindgen_futures::spawn_local;

use self::connections::Failovers;
use crate::chain_nodes::ChainNodes;
use crate::clock::{now_ms, random_bytes, set_back_ms, sleep_until, NoRandomness};
use crate::dial::{DialRefused, Endpoint, PlainLoopback};
use crate::fetch::HttpFault;
use crate::web_socket::{Socket, SocketEvent};

/// What is read of an outbox at a time.
const OUTBOX_PAGE_BYTES: usize = 1024 * 1024;
/// The start of a message that is no CBQS frame (`spec/PRESENCE.md`).
const PRESENCE_PREFIX: &[u8] = b"PR";

/// Where a driver finds its peers.
#[derive(Clone, Debug)]
pub struct Addresses {
    nodes: ChainNodes,
    endpoints: Vec<String>,
    plain: PlainLoopback,
    provider_key: Option<Bytes32>,
    owner_facts: Option<OwnerFacts>,
    authority: Option<Bytes32>,
    device_ahead_ms: u64,
    reads_early: bool,
    transport: Option<Transport>,
}

impl Addresses {
    /// The chain nodes, the provider's endpoints by the caller's word (none for those that its record announces), and whether
    /// this machine may be dialled without TLS.
    ///
    /// # Errors
    /// [`DialRefused`], of the first endpoint that can be dialled neither for long-poll nor for a WebSocket.
    pub fn new(nodes: ChainNodes, endpoints: Vec<String>, plain: PlainLoopback) -> Result<Self, DialRefused> {
        for uri in &endpoints {
            let web_socket = Endpoint::admit(uri, Transport::WebSocket, plain);
            match Endpoint::admit(uri, Transport::LongPoll, plain) {
                Err(DialRefused::Scheme) => web_socket,
                long_poll => long_poll,
            }?;
        }
        Ok(Self {
            nodes,
            endpoints,
            plain,
            provider_key: None,
            owner_facts: None,
            authority: None,
            device_ahead_ms: 0,
            reads_early: false,
            transport: None,
        })
    }

    /// Accepts only a stream whose record names this provider key.
    #[must_use]
    pub fn pinned(self, provider_key: Option<Bytes32>) -> Self {
        Self { provider_key, ..self }
    }

    /// Takes the nodes' answers as claims that must agree with the owner's facts. Every given data key then counts as activated.
    #[must_use]
    pub fn trusting(self, owner_facts: Option<OwnerFacts>) -> Self {
        Self { owner_facts, ..self }
    }

    /// Gives the stream's authority key, which signs erasure orders. Without it, an erased record ends a subscription.
    #[must_use]
    pub fn with_authority(self, authority: Option<Bytes32>) -> Self {
        Self { authority, ..self }
    }

    /// Says how far this device's clock is ahead of the owner's, which dates the grants.
    #[must_use]
    pub fn with_device_ahead(self, device_ahead_ms: u64) -> Self {
        Self { device_ahead_ms, ..self }
    }

    /// The provider key that [`Self::pinned`] has set.
    pub const fn provider_key(&self) -> Option<Bytes32> {
        self.provider_key
    }

    /// The endpoint of `path` at each node that may be dialled.
    pub fn at_nodes(&self, path: &str) -> Vec<Endpoint> {
        let nodes = self.nodes.urls();
        let uris = nodes.iter().map(|node| format!("{}{path}", node.trim_end_matches('/')));
        uris.filter_map(|uri| Endpoint::admit(&uri, Transport::LongPoll, self.plain).ok()).collect()
    }

    /// Whether the owner is the trust root.
    pub const fn trusts_owner(&self) -> bool {
        self.owner_facts.is_some()
    }

    /// With true, subscriptions read ranges while the first session opens. It suits nodes that are known to serve them.
    #[must_use]
    pub fn reading_early(self, reads_early: bool) -> Self {
        Self { reads_early, ..self }
    }

    /// Uses only this transport. `None` prefers a WebSocket, and falls back to long-poll.
    #[must_use]
    pub fn over(self, transport: Option<Transport>) -> Self {
        Self { transport, ..self }
    }

    /// The transports that the caller named endpoints for; `None` without any.
    fn transports(&self) -> Option<Transports> {
        let dialled = |transport| self.endpoints.iter().any(|uri| Endpoint::admit(uri, transport, self.plain).is_ok());
        Transports::of(dialled(Transport::WebSocket), dialled(Transport::LongPoll))
    }
}

/// The holder: a key that signs 32-byte digests and is never seen, and where its grants come from.
#[allow(async_fn_in_trait, reason = "a page has one thread: its futures are never sent to another")]
pub trait Holder {
    /// Signs; `None` when the key or its owner refuses.
    async fn sign(&self, digest: Bytes32) -> Option<Signature>;

    /// Another grant; `None` when there is none for now. Asked only of one that was configured to renew.
    async fn renew_grant(&self) -> Option<StreamGrant>;
}

/// A snapshot that is stored already, and is to be named by a manifest.
#[derive(Debug)]
pub struct StoredSnapshotPart {
    /// Of one lane; `None` of the whole stream.
    pub lane_id: Option<Bytes32>,
    /// The stored bytes, exactly.
    pub bytes: Vec<u8>,
    /// Where they are stored.
    pub cbfs_reference: Bytes<{ bound::MAX_CBFS_REFERENCE_BYTES }>,
    /// The data-key generation that they are encrypted under; 0 in the clear.
    pub encryption_generation: u64,
}

impl StoredSnapshotPart {
    /// The same, borrowed.
    pub fn as_part(&self) -> SnapshotPart<'_> {
        SnapshotPart {
            lane_id: self.lane_id,
            bytes: &self.bytes,
            cbfs_reference: self.cbfs_reference.clone(),
            encryption_generation: self.encryption_generation,
        }
    }
}

/// What an application asks a running driver for.
#[derive(Debug)]
pub enum Command {
    /// Subscribe.
    Subscribe(SubscriptionSpec),
    /// Subscribe to lanes, and start here without a position.
    SubscribeFrom(SubscriptionSpec, Start),
    /// Read one page of a range.
    ReadRange(CommandId, Box<RangeQuery>),
    /// Add a signed claim of the snapshot store to the recording, if there is one.
    RecordClaim(Box<HeadClaim>),
    /// Subscribe after a checkpoint, and store nothing.
    Follow(PositionKey, SubscriptionSpec, Option<remuda_position::CheckpointEnd>),
    /// As `Follow`, through range reads. Without a checkpoint it starts at the oldest retained record.
    Replay(PositionKey, SubscriptionSpec, Option<remuda_position::CheckpointEnd>),
    /// See [`Engine::note_receipts`].
    Receipts(PositionKey, Vec<HeldObject>),
    /// See [`Engine::require_predecessors`].
    RequirePredecessors(u64),
    /// Report the grant and the keys that verify snapshots.
    Archive(CommandId, Option<FinalizedView>),
    /// The same for a request beside the session or its answer. It fails while the grant has run out.
    Permit(CommandId),
    /// Unsubscribe.
    Unsubscribe(PositionKey),
    /// Begin a tail.
    Tail(LaneScope),
    /// End a tail.
    EndTail(TailKey),
    /// Subscribe, and have the position begin anew behind snapshots.
    Hydrate(CommandId, SubscriptionSpec, Box<SnapshotGeneration>),
    /// Compose manifests of a replica at this item of a position.
    DraftSnapshots(CommandId, PositionKey, u64, Vec<StoredSnapshotPart>),
    /// See [`Engine::handle_expiry`].
    Expiry(Option<u64>),
    /// Go on from the signed floor of a subscription.
    AcceptGap(PositionKey),
    /// Begin a recording of a subscription, of at most so many bytes.
    StartRecording(PositionKey, usize),
    /// End the recording.
    StopRecording,
    /// Ask for one thing, a record to append excepted.
    Request(CommandId, Box<RequestBody>),
    /// Decide what becomes of a lease of a group.
    Decide(CommandId, PositionKey, Bytes32, Decision),
    /// Lease so many records of a group, after the last lease that the application has seen.
    Demand(PositionKey, u32, Option<Bytes32>),
    /// Create the lane of this nonce when a request finds it missing.
    CreateOnDemand(Bytes32),
    /// The outbox of the database has more.
    Enqueued,
    /// The owner has activated this key generation.
    Activate(u64),
    /// There are more data keys: what waits for another seal may have one.
    Reseal,
    /// An append has another seal, or will have none.
    Resealed(u64, Box<Result<AppendRequest, Failure>>),
    /// The original of a repeated append was read.
    Repeated(u64, Box<RepeatVerdict>),
    /// Send a void append again.
    Resend(u64),
    /// A failed append was seen, or a void one is not to be sent again: it may be forgotten.
    Dismiss(u64),
    /// The browser says that the network is back: try now.
    Online,
    /// Read the latest view of the chain.
    ReadChain,
    /// Use this grant from now on.
    Grant(Box<StreamGrant>),
    /// Send a presence message on the open WebSocket, if there is one. The function gets the bytes of every later reply.
    Presence(Vec<u8>, js_sys::Function),
    /// Close for good.
    Close,
}

/// Reads the outline for subscriptions.
struct OutlineServer(Box<dyn Fn(OutlineRequest)>);

impl std::fmt::Debug for OutlineServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OutlineServer")
    }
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
    Loaded { key: PositionKey, answer: Result<(Opened, Vec<HeldObject>), StoreError> },
    Committed(Result<Vec<Committed>, StoreError>),
    Outbox(Result<(Cursor, Vec<OutboxEntry>), StoreError>),
    Settled(Result<(), StoreError>),
    FloorBounds { accepted: Option<StreamPoint>, retained_from: Option<StreamPoint> },
    SubscribeClaimed(ProofScope, Start),
    AppendInSeries(CommandId, Box<AppendRequest>, Position),
    ChangeGroup(CommandId, Box<RequestBody>, u64),
    OutlineServer(OutlineServer),
    Outline(Box<OutlineRequest>),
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

    /// Queues a call of [`Engine::change_group`].
    pub fn change_group(&self, id: CommandId, change: RequestBody, revision: u64) {
        self.input(Input::ChangeGroup(id, Box::new(change), revision));
    }

    /// Queues a call of [`Engine::append_in_series`].
    pub fn append_in_series(&self, id: CommandId, append: AppendRequest, position: Position) {
        self.input(Input::AppendInSeries(id, Box::new(append), position));
    }

    /// Lets subscriptions use the outline. `serve` must pass each request to [`Self::return_outline`] in the end.
    pub fn serve_outline(&self, serve: impl Fn(OutlineRequest) + 'static) {
        self.input(Input::OutlineServer(OutlineServer(Box::new(serve))));
    }

    /// Queues a call of [`Engine::handle_outline`].
    pub fn return_outline(&self, request: OutlineRequest) {
        self.input(Input::Outline(Box::new(request)));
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
    outline: Option<OutlineServer>,
    ranges: ranges::Waiting,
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
            outline: None,
            ranges: ranges::Waiting::default(),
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
            Input::Loaded { key, answer: Ok((opened, receipts)) } => {
                engine.note_receipts(key, &receipts);
                engine.handle_loaded(key, opened, now);
            }
            Input::Loaded { key, answer: Err(error) } => engine.handle_load_failed(key, &error, now),
            Input::Committed(Ok(committed)) => engine.handle_committed(committed, now),
            Input::Committed(Err(error)) => engine.handle_store_error(&error, now),
            Input::Outbox(Ok((cursor, entries))) => engine.handle_outbox_page(cursor, entries, now),
            Input::Outbox(Err(error)) => engine.handle_outbox_failed(&error, now),
            Input::Settled(Ok(())) => engine.handle_settled(now),
            Input::Settled(Err(error)) => engine.handle_settle_failed(&error, now),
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
            Input::OutlineServer(server) => {
                self.outline = Some(server);
                engine.enable_outline();
            }
            Input::Outline(request) => engine.handle_outline(*request, now),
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
                Output::Load { key } => {
                    let loading = remuda_client::load_position(Rc::clone(&self.store), engine, key, self.is_catalogued);
                    let store = Rc::clone(&self.store);
                    self.beside(async move {
                        let answer = try_join(loading, stored_receipts(&*store, key)).await;
                        Input::Loaded { key, answer }
                    });
                }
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
        if let Some(OutlineServer(serve)) = &self.outline {
            std::iter::from_fn(|| engine.poll_outline()).for_each(serve);
        }
    }

    fn beside(&self, task: impl Future<Output = Input> + 'static) {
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
