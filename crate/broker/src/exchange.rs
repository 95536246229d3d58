//! What a frame may do, whatever carried it (§13): authorisation, order and receipts are the same over both transports.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use remuda_store::Ticket;
use remuda_wire::chain::StreamStatus;
use remuda_wire::frame::ServerMessage;
use remuda_wire::pipelining::Position;
use remuda_wire::request::{AuthenticatedRequest, RequestBody};
use remuda_wire::response::{Response, ResponseBody, SubscriptionState};
use remuda_wire::retries::Once;
use remuda_wire::session::{CompleteSession, OpenSession, SessionChallenge, SessionOpened};
use remuda_wire::{joined, pipelining, retries, Bytes32, ProviderEpoch};
use tokio::sync::watch;

use crate::broker::Broker;
use crate::env::Env;
use crate::grant::{admit, check_context, check_standing, AdmittedGrant};
use crate::groups::Groups;
use crate::key_stream::KeyStream;
use crate::lane_book::LaneBook;
use crate::lane_index::Place;
use crate::log::{Log, LogOf};
use crate::opened::Opened;
use crate::presence::Relay;
use crate::quota::writers;
use crate::refusal::{Code, Refusal};
use crate::safeguards::Safeguards;
use crate::session::{Pending, Proof, Session, SessionState, Sessions, Transport};
use crate::signer::random32;
use crate::slots::Slots;
use crate::upgrade;

mod append;
mod body;
mod budget_warning;
mod connection;
mod erasure;
mod groups;
mod inbox;
mod keys;
mod lane_heads;
mod lanes;
mod long_poll;
mod maintenance;
mod monitor;
mod open;
mod removal;
mod restored;
mod rewrite;
mod shared_proof;
mod stopped;
mod wait;

pub use connection::{Connection, Ended};
pub use lane_heads::{LaneHead, TakenHeads};
pub use long_poll::decode_body;
pub use maintenance::Usage;
pub use monitor::Counters;

pub use crate::unpublished::LastRecord;

use self::append::AppendWindow;
use self::monitor::Monitor;

/// The subscriptions of all sessions of one member. Each change of the stream wakes them all.
const MEMBER_SUBSCRIPTIONS: usize = 16_384;
/// The HTTP requests of one member that use the store at once. Commits need the same threads.
const MEMBER_REQUESTS: usize = 32;
/// The large snapshots of one member that arrive at once. Each is in memory until it is stored.
const MEMBER_UPLOADS: usize = 4;
/// The requests of the inbox that one member has open at once. A tab has two.
const MEMBER_INBOX_POLLS: usize = 256;

/// The timeouts and periods of a stream that its chain record does not set.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The longest time that a poll is held.
    pub poll: Duration,
    /// The longest life of a session, in milliseconds.
    pub session_ms: u64,
    /// How long a peer may take nothing: `CBQS_SLOW_CONSUMER_TIMEOUT_MS` (§13.2).
    pub slow_consumer: Duration,
    /// How long replaced snapshots, and the records that a snapshot covers, are kept. In milliseconds.
    pub history_ms: u64,
    /// Whether sessions offer the extensions of appends: retries on a fast stream, pipelining and joined frames.
    pub pipelining: bool,
    /// Whether every batch waits `fast_batch_max_ms` from its first record, as CIP-39 allows. Tests use it to lose provisional records.
    pub holds_batches: bool,
}

impl Options {
    /// The defaults of the provider.
    pub const DEFAULT: Self = Self {
        poll: Duration::from_secs(20),
        session_ms: 3_600_000,
        slow_consumer: Duration::from_secs(60),
        history_ms: 7 * 86_400_000,
        pipelining: true,
        holds_batches: false,
    };
}

/// An answer, and the commit that must succeed before it is sent.
type Staged = (Result<ResponseBody, Refusal>, Option<Ticket>);

/// Everything that a request may touch.
#[derive(Debug)]
pub struct Exchange {
    /// The caller's parts.
    pub env: Arc<Env>,
    /// The batches of a fast stream.
    pub broker: Broker,
    /// The timeouts.
    pub options: Options,
    monitor: Monitor,
    append_window: Mutex<AppendWindow>,
    /// Challenges and sessions.
    sessions: Sessions,
    /// Each subscription holds one of these.
    pub subscriptions: Slots,
    /// An HTTP request waits for one of these before it uses the store.
    pub requests: Slots,
    /// A large snapshot waits for one of these before the rest of it is read.
    pub uploads: Slots,
    /// Each request of the inbox holds one of these.
    inbox_polls: Slots,
    /// The last record from before the stream opened.
    opened_at: Option<Place>,
    /// Receipts of the stream: all of a standard one, of a fast one those of lane events.
    pub log: Arc<Log>,
    /// The key stream, when there is one.
    pub key_stream: Option<Arc<KeyStream>>,
    /// Its groups, when it is a standard stream.
    pub groups: Arc<Groups>,
    /// The lanes.
    pub lanes: LaneBook,
    /// The peers of each lane.
    pub presence: Relay,
    /// Held while a lane is made or closed.
    lane_changes: tokio::sync::Mutex<()>,
    /// Locked while the storage is rewritten.
    rewriting: Mutex<()>,
    /// The authorization generation at the opening, if the storage has lost commits.
    stopped_at: Option<u64>,
    safeguards: Option<Arc<Safeguards>>,
    /// Whether the stream comes from a backup. A recovery closes it.
    is_restored: bool,
    /// When the owner's clock last agreed with the provider's.
    confirmed_ms: AtomicU64,
    /// Becomes true when the provider shuts down.
    pub closing: watch::Receiver<bool>,
}

impl Exchange {
    /// Opens a stream and begins its next broker epoch. `closing` ends its connections.
    ///
    /// A stream whose storage has lost commits can only be read, so that its owner can copy it.
    ///
    /// # Errors
    /// When the store fails.
    pub fn open(env: Env, options: Options, closing: watch::Receiver<bool>) -> anyhow::Result<Self> {
        Self::assemble(env, options, closing, false)
    }

    /// Opens a stream that this process has suspended, in the same broker epoch. A cursor outlasts only one new epoch
    /// (§12.2.2), so a pause must not count as a restart.
    ///
    /// # Errors
    /// When the store fails.
    pub fn resume(env: Env, options: Options, closing: watch::Receiver<bool>) -> anyhow::Result<Self> {
        Self::assemble(env, options, closing, true)
    }

    fn assemble(env: Env, options: Options, closing: watch::Receiver<bool>, resumes: bool) -> anyhow::Result<Self> {
        let env = Arc::new(env);
        upgrade::run(&env)?;
        let opened = Opened::now(&env)?;
        let log = |of, stream_id| Log::open(of, stream_id, Arc::clone(&env), opened).map(Arc::new);
        let main = log(LogOf::Main, env.stream_id())?;
        let groups = Arc::new(Groups::open(Arc::clone(&main))?);
        let key_stream_id = env.chain.records().key_stream.as_ref().map(|stream| stream.stream_id);
        let key_log = key_stream_id.map(|id| log(LogOf::Key, id)).transpose()?;
        let exchange = Self {
            broker: Broker::open(Arc::clone(&env), resumes, opened, options.holds_batches)?,
            options,
            monitor: Monitor::default(),
            append_window: Mutex::default(),
            sessions: Sessions::new(env.signal.clone()),
            subscriptions: Slots::new(MEMBER_SUBSCRIPTIONS),
            requests: Slots::new(MEMBER_REQUESTS),
            uploads: Slots::new(MEMBER_UPLOADS),
            inbox_polls: Slots::new(MEMBER_INBOX_POLLS),
            opened_at: None,
            key_stream: key_log.map(|log| Arc::new(KeyStream::new(log, main.stream_id))),
            groups,
            log: main,
            lanes: LaneBook::new(Arc::clone(&env.store)),
            presence: Relay::default(),
            lane_changes: tokio::sync::Mutex::default(),
            rewriting: Mutex::default(),
            stopped_at: env.store.loss().map(|_| env.stream().authorization_generation),
            safeguards: None,
            is_restored: false,
            confirmed_ms: AtomicU64::default(),
            closing,
            env,
        };
        Ok(Self { opened_at: exchange.last_place()?, ..exchange })
    }

    /// Challenges the holder of a grant. The caller keeps the challenge for [`Self::complete`].
    ///
    /// # Errors
    /// When there is no randomness.
    pub(crate) fn challenge(&self, open: OpenSession) -> anyhow::Result<(ServerMessage, Option<Pending>)> {
        let request_id = open.request_id;
        let mut session_id = random32()?;
        if self.options.pipelining {
            session_id = pipelining::offer(retries::offer(joined::offer(session_id)));
        }
        Ok(match self.open_session(open, (session_id, random32()?)) {
            Ok((challenge, pending)) => (ServerMessage::SessionChallenge(challenge), Some(pending)),
            Err(refusal) => (self.refuse(refusal, request_id), None),
        })
    }

    /// Opens the session whose challenge is answered.
    pub(crate) fn complete(
        &self,
        complete: &CompleteSession,
        pending: Option<Pending>,
        transport: Transport,
    ) -> (ServerMessage, Option<Arc<Session>>) {
        match self.complete_session(complete, pending, transport) {
            Ok((opened, session)) => (ServerMessage::SessionOpened(opened), Some(session)),
            Err(refusal) => (self.refuse(refusal, complete.request_id), None),
        }
    }

    fn open_session(&self, open: OpenSession, ids: (Bytes32, Bytes32)) -> Result<(SessionChallenge, Pending), Refusal> {
        let chain = &self.env.chain;
        let now = self.env.now_ms();
        chain.check()?;
        let (served_at, records) = (chain.view(), chain.records());
        let no_stream = || Refusal::new(Code::StreamNotFound, "no such stream here");
        check_context(&open.grant.context, chain.context())?;
        let stream = records.of(&open.stream_id).ok_or_else(no_stream)?;
        let is_later = open.grant.authorization_generation > stream.authorization_generation;
        let admitted = admit(open.grant, chain.context(), stream, now).inspect_err(|refusal| {
            // Only a grant with the owner's signature gets this code.
            if is_later && refusal.code == Code::AuthorizationGenerationStale {
                self.note_client_ahead();
            }
        })?;
        let grant_id = admitted.id;
        let pending = Pending::new(admitted, ids, now);
        let challenge = SessionChallenge {
            request_id: open.request_id,
            context: chain.context().clone(),
            served_at,
            stream_id: open.stream_id,
            grant_id,
            provider_epoch: ProviderEpoch,
            session_id: ids.0,
            challenge: ids.1,
            expires_at_ms: pending.expires_at_ms,
        };
        Ok((challenge, pending))
    }

    fn complete_session(
        &self,
        complete: &CompleteSession,
        pending: Option<Pending>,
        transport: Transport,
    ) -> Result<(SessionOpened, Arc<Session>), Refusal> {
        let chain = &self.env.chain;
        chain.check()?;
        let (served_at, times) =
            (chain.view(), (self.env.now_ms(), self.env.clock.steady_ms(), self.options.session_ms));
        let session =
            self.sessions.complete(&complete.proof, pending, chain.context(), transport, times, self.validity())?;
        self.note_writer(&session.admitted);
        self.confirm_clock(&session.admitted);
        let stream_id = session.admitted.grant.stream_id;
        let opened = SessionOpened {
            request_id: complete.request_id,
            context: chain.context().clone(),
            served_at,
            stream_id,
            grant_id: session.admitted.id,
            provider_epoch: ProviderEpoch,
            session_id: session.id,
            expires_at_ms: session.expires_at_ms,
        };
        Ok((opened, session))
    }

    /// Makes the other members leave room for this one. A stream that cannot be written still opens the session.
    fn note_writer(&self, admitted: &AdmittedGrant) {
        if admitted.is_of_server() || self.stopped_at.is_some() || self.env.store.failure().is_some() {
            return;
        }
        if let Err(error) = writers::note(&self.env.store, admitted.member(), admitted.grant.verbs) {
            tracing::warn!("a member could not be stored as a writer: {error:#}");
        }
    }

    /// Whether a grant that was admitted is still valid now.
    fn validity(&self) -> impl Fn(&AdmittedGrant) -> bool {
        let (records, now_ms) = (self.env.chain.records(), self.env.now_ms());
        move |AdmittedGrant { grant, .. }| {
            records.of(&grant.stream_id).is_some_and(|stream| check_standing(grant, stream, now_ms).is_ok())
        }
    }

    /// Proof, counter, standing and stream of a request; a refused proof spends nothing.
    pub(crate) fn admit(
        &self,
        session: &Session,
        request: &AuthenticatedRequest,
        proof: Proof,
        state: &mut SessionState,
    ) -> Result<(), Refusal> {
        let chain = &self.env.chain;
        session.admit((&request.proof, proof), chain.context(), state)?;
        chain.check()?;
        let (now, records, grant) = (self.env.now_ms(), chain.records(), &session.admitted.grant);
        let no_stream = || Refusal::new(Code::StreamNotFound, "this session is of another stream");
        let stream = records.of(&grant.stream_id).ok_or_else(no_stream)?;
        check_standing(grant, stream, now).inspect_err(|_| self.sessions.end(&session.id, now))?;
        if *body::stream_id(&request.body) != grant.stream_id {
            return Err(no_stream());
        }
        if stream.status == StreamStatus::Suspended && body::is_refused_while_suspended(&request.body) {
            return Err(Refusal::new(Code::StreamSuspended, "the stream is suspended"));
        }
        self.check_stopped(&request.body, &session.admitted)
    }

    /// Waits until a request's changes are durable, and returns its answer.
    async fn finish(&self, request_id: Bytes32, (answer, ticket): Staged) -> anyhow::Result<ServerMessage> {
        if let Some(ticket) = ticket {
            self.env.commit(ticket, self.monitor.writers(self.env.clock.steady_ms())).await?;
        }
        Ok(match answer {
            Ok(body) => {
                self.monitor.count_answer(&body);
                ServerMessage::Response(Response { request_id, body })
            }
            Err(refusal) => self.refuse(refusal, request_id),
        })
    }

    /// Stages a request's transaction, which shares a commit with those of other requests.
    fn stage(
        &self,
        session: &Session,
        work: impl FnOnce(&remuda_store::Transaction<'_>) -> anyhow::Result<Result<ResponseBody, Refusal>>,
    ) -> anyhow::Result<Staged> {
        self.monitor.note_writer(session.id, self.env.clock.steady_ms());
        let (answer, ticket) = self.env.store.stage(work)?;
        Ok((answer, Some(ticket)))
    }

    /// Performs an admitted request. Over a persistent connection credit is granted here and waits for nothing.
    async fn perform(
        &self,
        request_id: &Bytes32,
        body: RequestBody,
        session: &Session,
        state: &mut SessionState,
    ) -> anyhow::Result<Staged> {
        let answer = match body {
            RequestBody::Append(body) => {
                return match Position::of(request_id).filter(|_| pipelining::is_offered(&session.id)) {
                    Some(position) => {
                        self.append_pipelined(body, (position, Once::of(request_id)), session, state).await
                    }
                    None => self.append(body, None, session).await,
                };
            }
            RequestBody::OpenSubscription(body) => {
                self.open_subscription(&body, session, state)?.map(ResponseBody::OpenSubscription)
            }
            RequestBody::CloseSubscription(body) => {
                state.subscriptions.retain(|it| *it.id() != body.subscription_id);
                let (stream_id, subscription_id) = (body.stream_id, body.subscription_id);
                Ok(ResponseBody::CloseSubscription(SubscriptionState { stream_id, subscription_id }))
            }
            RequestBody::Credit(body) => match state.subscription(&body.credit.subscription_id) {
                Some(subscription) => {
                    subscription.grant_credit(&body.credit);
                    Ok(ResponseBody::Credit(body.credit))
                }
                None => {
                    Err(Refusal::new(Code::NotCheckpointBoundary, "no such subscription: open it again at a boundary")
                        .ending(body.credit.subscription_id))
                }
            },
            RequestBody::CreateLane(body) => self.create_lane(&body, session).await?.map(ResponseBody::CreateLane),
            RequestBody::CloseLane(body) => self.close_lane(&body, session).await?.map(ResponseBody::CloseLane),
            RequestBody::ListLanes(body) => self.list_lanes(&body, session)?.map(ResponseBody::ListLanes),
            body @ (RequestBody::BeginKeyBatch(_)
            | RequestBody::PutKeyBatchChunk(_)
            | RequestBody::CommitKeyBatch(_)) => self.about_keys(body, session).await?,
            body @ (RequestBody::CreateGroup(_)
            | RequestBody::UpdateGroup(_)
            | RequestBody::DeleteGroup(_)
            | RequestBody::Ack(_)
            | RequestBody::Nack(_)
            | RequestBody::Extend(_)
            | RequestBody::Reject(_)
            | RequestBody::Redrive(_)) => return self.about_groups(request_id, body, session),
        };
        Ok((answer, None))
    }
}
