//! The engine: one provider, one stream, any number of subscriptions.

mod apply;
mod beginning;
mod clock;
mod commands;
mod confirmation;
mod dead_letters;
mod feed;
mod floor;
mod follow;
mod grant;
mod group;
mod grouping;
mod holder;
mod jump;
mod lanes;
mod leap;
mod network;
mod outbox;
mod passing;
mod peer;
mod range;
mod read_ahead;
mod recording;
mod relay;
mod rights;
mod rollback;
mod series;
mod snapshot_draft;
mod stall;
mod subscriptions;
mod tail;

pub(crate) use beginning::Beginning;
pub use clock::TimeReading;
pub(crate) use floor::Doubt;
pub use snapshot_draft::{SnapshotDraft, SnapshotPart};
pub use subscriptions::Subscriptions;
pub use tail::TailKey;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use remuda_position::outbox::{OutboxKey, OutboxWrite};
use remuda_position::{Admission, AdmissionBudget, Fence, PositionKey, StoreError, StreamPoint};
use remuda_session::{
    ApiMisuse, Backoff, ChannelConfig, CreditTarget, HandshakeConfig, Link, PostId, ProviderClock, RequestHandle,
    SessionConfig, Slot, SocketId, Transport, Transports,
};
use remuda_wire::chain::{EndpointTransport, ProviderEndpoint, StreamRecord};
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::grant::StreamGrant;
use remuda_wire::preimage::keccak256;
use remuda_wire::Bytes32;
use vecmap::VecMap;

use self::beginning::Hydration;
use self::grant::GrantRenewal;
use self::holder::Holder;
use self::range::RangeSupport;
use self::tail::Tail;
use crate::command::PendingRequest;
use crate::durable_receipts::DurableReceipts;
use crate::event::{Connection, Event};
use crate::failure::Failure;
use crate::feed::Feed;
use crate::key_book::KeyBook;
use crate::outbox::{Outbox, OutboxCounts, StalePolicy, VoidPolicy};
use crate::range_read::{RangeAsker, RangeRequest};
use crate::recorder::Recorder;
use crate::subscription::{Load, Subscription};
use crate::watermarks::Watermarks;
use crate::work::{Waiting, Work};

/// What an engine is made of.
#[derive(Clone, Debug)]
pub struct EngineConfig {
    /// The chain.
    pub context: SigningContext,
    /// The stream.
    pub stream_id: Bytes32,
    /// The holder's grant.
    pub grant: StreamGrant,
    /// The generation under which this owner writes.
    pub fence: Fence,
    /// How much one commit may hold.
    pub budget: AdmissionBudget,
    /// How much a subscription may be sent ahead.
    pub credit: CreditTarget,
    /// Whether the application expects an encrypted stream: what it appends is sealed, or goes in the clear.
    pub encrypted: bool,
    /// Whether the application can be asked for another grant.
    pub renews_grant: bool,
    /// What becomes of own appends that are void.
    pub void_appends: VoidPolicy,
    /// What becomes of own appends whose encryption generation is over.
    pub stale_appends: StalePolicy,
    /// Whether the engine subscribes by itself to confirm fast appends to lanes that nothing follows.
    pub confirms_appends: bool,
    /// The transports to use, by the caller's word; `None` for those that the provider's record announces.
    pub transports: Option<Transports>,
}

/// What the driver does or the application learns, in order.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "each is taken out as it is made")]
pub enum Output {
    /// POST `body` to the provider; answer with [`Engine::handle_body`] or [`Engine::handle_transport_error`].
    Post {
        /// Of which session.
        slot: Slot,
        /// Which exchange.
        post: PostId,
        /// One canonical client frame.
        body: Vec<u8>,
    },
    /// The answer of this exchange is no longer wanted.
    Abort {
        /// Which exchange.
        post: PostId,
        /// Of which session.
        slot: Slot,
    },
    /// Open a WebSocket to the provider; answer with [`Engine::handle_connected`] or [`Engine::handle_disconnected`].
    Connect {
        /// Which connection.
        socket: SocketId,
    },
    /// Send one binary message.
    Send {
        /// Over which connection.
        socket: SocketId,
        /// One canonical client frame.
        message: Vec<u8>,
    },
    /// Close this connection, or give up opening it.
    Disconnect {
        /// Which connection.
        socket: SocketId,
    },
    /// Sign with the holder key; answer with [`Engine::handle_signature`] or [`Engine::handle_signing_failed`].
    Sign {
        /// Of which session.
        slot: Slot,
        /// What is signed.
        digest: Bytes32,
    },
    /// Ask the application for another grant; answer with [`Engine::handle_grant`].
    RenewGrant,
    /// Read the broker state, latest or pinned; answer with [`Engine::handle_chain_read`] and the same view.
    ReadChain {
        /// Which view; `None` for the latest.
        view: Option<FinalizedView>,
    },
    /// Have the holder sign the request, and post it to a node; answer with [`Engine::handle_range`].
    ReadRange {
        /// Who waits for the page.
        asker: RangeAsker,
        /// The request.
        request: Box<RangeRequest>,
    },
    /// Read a position; answer with [`Engine::handle_loaded`].
    Load {
        /// Which.
        key: PositionKey,
    },
    /// Commit these in one transaction; answer with [`Engine::handle_committed`] or [`Engine::handle_store_error`]. One at a time.
    Commit(Vec<Admission>),
    /// Read a page of the outbox; answer with [`Engine::handle_outbox_page`] or [`Engine::handle_outbox_failed`].
    ReadOutbox {
        /// Which.
        key: OutboxKey,
        /// Behind which entry.
        after: u64,
    },
    /// Write these changes; answer with [`Engine::handle_settled`] or [`Engine::handle_settle_failed`]. One at a time, beside
    /// a commit.
    Settle(OutboxWrite),
    /// Tell the application.
    Event(Event),
}

/// A read of the latest view beside that which starts a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reread {
    /// None is wanted.
    No,
    /// It was asked for.
    Asked,
    /// It failed, and is asked for again at this time.
    At(u64),
}

/// The engine. See the crate for how to drive it.
#[derive(Debug)]
pub struct Engine {
    config: EngineConfig,
    keys: KeyBook,
    channel: Link,
    connection: Connection,
    /// True between a session's opening and its end.
    in_session: bool,
    /// When the WebSocket last brought a message. `None` while it was asked for a sign of life and has given none.
    heard_ms: Option<u64>,
    /// When the latest chain read is tried again; it precedes everything else.
    chain_retry_at_ms: Option<u64>,
    chain_attempts: u32,
    chain_reread: Reread,
    subscriptions: Subscriptions,
    feeds: Vec<Feed>,
    /// The members whose poll was given up, ascending. The other subscriptions wait until these have a feed again.
    rejoining: Vec<PositionKey>,
    /// The latest point of the stream that the provider has named in this session. It is not verified.
    heard_head: StreamPoint,
    /// Open subscriptions of the session by their id there.
    routes: VecMap<Bytes32, PositionKey>,
    /// `OpenSubscription` requests that are not answered yet, each with the id that it opens.
    opening: VecMap<RequestHandle, (PositionKey, Bytes32)>,
    work: VecDeque<Work>,
    /// Bytes of the bodies that `work` came in, since it was last empty.
    work_bytes: usize,
    waiting: Waiting,
    passing: passing::Passing,
    /// The views that are being read for `work`.
    reading: Vec<FinalizedView>,
    /// Where each position stood lately, also while nobody subscribes to it.
    receipts: VecMap<PositionKey, DurableReceipts>,
    /// By the position that is to begin with them.
    hydrations: VecMap<PositionKey, Hydration>,
    requests: VecMap<RequestHandle, PendingRequest>,
    /// Requests that were never sent: told once it is known why.
    unsent: Vec<PendingRequest>,
    /// Commands that wait for the chain read before a session.
    before_start: Vec<PendingRequest>,
    outbox: Outbox,
    watermarks: Option<Watermarks>,
    clock: ProviderClock,
    readings: clock::Readings,
    renewal: GrantRenewal,
    denials: rights::Denials,
    holder: Holder,
    recorder: Option<(PositionKey, Recorder)>,
    tails: VecMap<TailKey, Tail>,
    /// `OpenSubscription` requests of tails that are not answered yet.
    opening_tails: VecMap<RequestHandle, (TailKey, Bytes32)>,
    /// Sessions so far.
    sessions: u64,
    series: Option<series::Latest>,
    /// Another owner has taken the database over: this engine can keep nothing any more.
    fenced: bool,
    last_failure: Option<Failure>,
    /// The nonces of the lanes that are created on first use, by lane id.
    lane_nonces: VecMap<Bytes32, Bytes32>,
    /// The last refusal to create such a lane, if the rate or the number of lanes was its cause.
    lane_limit: Option<remuda_session::ProviderError>,
    /// The only provider key that chain reads may name.
    pinned_key: Option<Bytes32>,
    chosen_transport: Option<Transport>,
    /// The last version byte other than 1 that a peer sent.
    peer_version: Option<u8>,
    ranges: RangeSupport,
    /// The last subscription that was closed at the head, and when.
    closed_at_head: Option<(PositionKey, u64)>,
    outputs: VecDeque<Output>,
    seed: Bytes32,
    ids: u64,
    backoff: Backoff,
}

impl Engine {
    /// An engine that has not started.
    ///
    /// # Errors
    /// [`ApiMisuse::GrantMismatch`] when the grant is of another chain or stream.
    pub fn new(config: EngineConfig) -> Result<Self, ApiMisuse> {
        let handshake = HandshakeConfig::new(config.context.clone(), config.stream_id, config.grant.clone())?;
        let channel = Link::new(ChannelConfig { session: SessionConfig::new(handshake), credit: config.credit });
        let outbox = OutboxKey::derive(&config.context, &config.stream_id);
        let mut engine = Self {
            keys: KeyBook::new(config.context.clone(), config.stream_id),
            config,
            channel,
            connection: Connection::Idle,
            in_session: false,
            heard_ms: Some(0),
            chain_retry_at_ms: None,
            chain_attempts: 0,
            chain_reread: Reread::No,
            subscriptions: Subscriptions::default(),
            feeds: Vec::new(),
            rejoining: Vec::new(),
            heard_head: StreamPoint::START,
            routes: VecMap::new(),
            opening: VecMap::new(),
            work: VecDeque::new(),
            work_bytes: 0,
            waiting: Waiting::Nothing,
            passing: passing::Passing::default(),
            reading: Vec::new(),
            receipts: VecMap::new(),
            hydrations: VecMap::new(),
            requests: VecMap::new(),
            unsent: Vec::new(),
            before_start: Vec::new(),
            outbox: Outbox::new(outbox),
            watermarks: None,
            clock: ProviderClock::default(),
            readings: clock::Readings::default(),
            renewal: GrantRenewal::default(),
            denials: rights::Denials::default(),
            holder: Holder::default(),
            recorder: None,
            tails: VecMap::new(),
            opening_tails: VecMap::new(),
            sessions: 0,
            series: None,
            fenced: false,
            last_failure: None,
            lane_nonces: VecMap::new(),
            lane_limit: None,
            pinned_key: None,
            chosen_transport: None,
            peer_version: None,
            ranges: RangeSupport::default(),
            closed_at_head: None,
            outputs: VecDeque::new(),
            seed: Bytes32::ZERO,
            ids: 0,
            backoff: Backoff::DEFAULT,
        };
        engine.plan_renewal(0);
        Ok(engine)
    }

    /// Starts, also again after it was closed: reads the chain, then opens a session, and in it every subscription that has
    /// not failed. `random` is fresh. Does nothing while it is started; an engine that another owner has fenced off says so
    /// and stays closed.
    pub fn handle_start(&mut self, random: [u8; 32]) {
        if self.fenced {
            self.fail(None, Failure::from(&StoreError::Fenced));
        } else if matches!(self.connection, Connection::Idle | Connection::Closed) {
            self.seed = keccak256(&random);
            self.chain_attempts = 0;
            self.plan_renewal(0);
            self.outputs.push_back(Output::ReadChain { view: None });
            self.set_connection(Connection::Connecting);
            self.read_outbox();
        }
    }

    /// The next thing to do or to tell, until there is none.
    pub fn poll_output(&mut self) -> Option<Output> {
        let is_status = |output: &Output| matches!(output, Output::Event(Event::StatusChanged));
        loop {
            let output = self.outputs.pop_front()?;
            // A status is read from the engine as it is now, so only the last one is news.
            if !is_status(&output) || !self.outputs.iter().any(is_status) {
                return Some(output);
            }
        }
    }

    /// When [`Engine::handle_time`] next has something to do. A subscription that waits for more than its time, for a session
    /// or for a commit, is not waited for here: what ends that wait opens it.
    pub fn wake_at(&self) -> Option<u64> {
        let key_retry = match &self.waiting {
            Waiting::Key { retry_at_ms, .. } => *retry_at_ms,
            Waiting::Nothing | Waiting::Commit(_) => None,
        };
        // What cannot be opened yet is not woken for: a time that is past would be woken for again and again.
        let re_entries =
            self.subscriptions.iter().filter(|(key, it)| self.can_open(key, it)).filter_map(|(_, it)| it.due_at());
        let tails =
            self.tails.values().filter(|_| self.in_session && self.rejoining.is_empty()).filter_map(Tail::due_at);
        let decisions =
            self.subscriptions.values().filter(|_| self.in_session).filter_map(|it| it.consumer.resends_at());
        // What is applied first takes it along, or has it written.
        let is_free = matches!(self.waiting, Waiting::Nothing) && self.work.is_empty() && !self.fenced;
        let passed = [self.commits_passed_at(), self.tends_feeds_at()].into_iter().flatten().filter(|_| is_free);
        let reread = match self.chain_reread {
            Reread::At(at_ms) => Some(at_ms),
            Reread::No | Reread::Asked => None,
        };
        let own = [
            self.has_new_consumer().then_some(0),
            self.channel.wake_at(),
            self.chain_retry_at_ms,
            reread,
            key_retry,
            self.outbox_wake_at(),
            self.renewal.wake_at(),
            self.subscriptions.values().filter_map(|it| it.catch_up.probe_at_ms).min(),
            self.denials.wake_at(),
            self.stall_deadlines().map(|(_, at_ms)| at_ms).min(),
            self.subscriptions.values().filter(|_| self.in_session).filter_map(|it| it.expires_at_ms).min(),
        ];
        own.into_iter().flatten().chain(re_entries).chain(tails).chain(decisions).chain(passed).min()
    }

    /// The stream.
    pub const fn stream_id(&self) -> Bytes32 {
        self.config.stream_id
    }

    pub(crate) const fn context(&self) -> &SigningContext {
        &self.config.context
    }

    /// Its record on the chain as last read.
    pub fn stream(&self) -> Option<&StreamRecord> {
        self.keys.stream()
    }

    /// How it stands to its provider.
    pub const fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Why the engine closed by itself; `None` while it runs and after [`Engine::close`].
    pub fn halted_by(&self) -> Option<&Failure> {
        self.last_failure.as_ref().filter(|_| self.connection == Connection::Closed)
    }

    /// Whether a position is about to begin behind snapshots.
    pub fn is_hydrating(&self, key: &PositionKey) -> bool {
        self.hydrations.contains_key(key)
    }

    /// The subscriptions by position.
    pub const fn subscriptions(&self) -> &Subscriptions {
        &self.subscriptions
    }

    /// How much waits to be appended, by how far it has come.
    pub fn outbox(&self) -> OutboxCounts {
        self.outbox.counts()
    }

    /// How far a fast stream has come, as far as it was seen here; `None` before anything was.
    pub const fn watermarks(&self) -> Option<Watermarks> {
        self.watermarks
    }

    /// What our clock lacks to the provider's, as far as its challenges and what we verified tell.
    pub const fn clock(&self) -> ProviderClock {
        self.clock
    }

    /// The endpoints of the stream's own provider as last read: the only ones to dial (§4.3).
    pub fn endpoints(&self) -> &[ProviderEndpoint] {
        self.keys.latest().and_then(|state| state.provider.as_ref()).map_or(&[], |provider| &provider.endpoints)
    }

    /// The transports to use: the caller's word, or what the provider's record announces.
    fn transports(&self) -> Option<Transports> {
        let announced = |transport| self.endpoints().iter().any(|endpoint| endpoint.transport == transport);
        let registered =
            Transports::of(announced(EndpointTransport::WebSocketTls), announced(EndpointTransport::Https));
        let offered = self.config.transports.or(registered)?;
        match self.chosen_transport {
            None => Some(offered),
            Some(Transport::LongPoll) => (offered != Transports::WebSocket).then_some(Transports::LongPoll),
            Some(Transport::WebSocket) => (offered != Transports::LongPoll).then_some(Transports::WebSocket),
        }
    }

    /// Uses only this transport. A provider without an endpoint for it gives `client/no-endpoint`.
    pub const fn choose_transport(&mut self, transport: Option<Transport>) {
        self.chosen_transport = transport;
    }

    /// Whether time is all that a subscription waits for: its position is to be read or there is a session, and no commit
    /// of it is under way that would move its boundary under the verifier.
    fn can_open(&self, key: &PositionKey, subscription: &Subscription) -> bool {
        let possible = match subscription.load {
            Load::Needed => true,
            Load::Asked => false,
            // Before the outbox is known a record of ours would pass unrecognised.
            // What is to begin with snapshots is opened behind them.
            Load::Done => {
                (self.in_session || self.can_read_early(key, subscription))
                    && (self.rejoining.is_empty() || self.rejoining.binary_search(key).is_ok())
                    && self.outbox.is_known()
                    && !self.hydrations.contains_key(key)
                    && self.is_group_followed(&subscription.spec)
            }
        };
        possible && subscription.passed.is_none() && !self.is_committing(key)
    }

    /// Whether the position of a subscription is being read.
    pub fn is_loading(&self) -> bool {
        self.subscriptions.values().any(|it| it.load == Load::Asked)
    }

    /// Whether an [`Output::Commit`] awaits its answer.
    pub const fn is_storing(&self) -> bool {
        matches!(self.waiting, Waiting::Commit(_))
    }

    fn is_committing(&self, key: &PositionKey) -> bool {
        matches!(&self.waiting, Waiting::Commit(positions) if positions.iter().any(|(it, _)| it == key))
    }

    fn tell(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    fn fail(&mut self, key: Option<PositionKey>, failure: Failure) {
        let is_internal = key.and_then(|key| self.subscriptions.get(&key)).is_some_and(Subscription::is_internal);
        // A refused internal subscription is reported through its appends.
        if is_internal && failure.code.starts_with("provider/") {
            return;
        }
        let failure = failure.with_version(self.peer_version);
        self.last_failure = Some(failure.clone());
        self.tell(Event::Failure { key: key.filter(|_| !is_internal), failure });
    }

    fn set_connection(&mut self, connection: Connection) {
        if self.connection != connection {
            self.connection = connection;
            if self.connection == Connection::Closed {
                self.abandon_all_decisions();
            }
            self.tell(Event::StatusChanged);
        }
    }

    /// An id that this engine has not used before, unpredictable to others.
    fn fresh_id(&mut self) -> Bytes32 {
        self.ids = self.ids.wrapping_add(1);
        keccak256(&[&self.seed.0[..], &self.ids.to_be_bytes()].concat())
    }

    /// A number for jitter.
    fn jitter(&mut self) -> u64 {
        let [a, b, c, d, e, f, g, h, ..] = self.fresh_id().0;
        u64::from_be_bytes([a, b, c, d, e, f, g, h])
    }
}
