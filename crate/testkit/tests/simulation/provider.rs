//! The development provider inside the simulation: its store outlives it, its clock is the simulation's.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use ed25519_dalek::Signer;
use remuda_broker::batches;
use remuda_broker::clock::Clock;
use remuda_broker::exchange::decode_body;
use remuda_broker::groups::{self, Attempt, Consumer, Settlement};
use remuda_broker::outbox::Outbox;
use remuda_broker::outbox::Window;
use remuda_broker::quota::Member;
use remuda_broker::record::{application_header, StoredRecord};
use remuda_broker::refusal::Code;
use remuda_client::{ChainReadError, GroupId, RangeFault, RangeRequest};
use remuda_dev_provider::demo;
use remuda_dev_provider::lie::Lie;
use remuda_dev_provider::node::NodeFault;
use remuda_dev_provider::operation::Operation;
use remuda_dev_provider::settings::{Class, Settings};
use remuda_dev_provider::site::Site;
use remuda_dev_provider::wrapper::Wrapper;
use remuda_position::StreamPoint;
use remuda_provider::identity::{public_key, SEED};
use remuda_provider::stream::Endpoint;
use remuda_session::TransportError;
use remuda_store::Store;
use remuda_verify::authentic::{Authority, OneKey};
use remuda_verify::signature::PublicKey;
use remuda_verify::summary::{extend, VerifiedSummary};
use remuda_wire::claim::HeadClaim;
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::grant::StreamGrant;
use remuda_wire::group::DeliveryLeaseRef;
use remuda_wire::key::SigningPublicKey;
use remuda_wire::packed_pages::{unpack, Packer};
use remuda_wire::preimage::{keccak256, key_stream_id};
use remuda_wire::record::FastRecordId;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::{Bytes32, Canonical, Payload, ProviderEpoch, Signature, Signed};
use tokio::sync::mpsc::unbounded_channel;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::pipelining::Unlinker;
use super::sockets::Peer;

/// A provider that can be killed, stopped and started again on the same store.
pub struct Provider {
    settings: Settings,
    store: Arc<Store>,
    clock: Clock,
    seed: u64,
    running: Option<Running>,
    /// Whether the chain node serves no view but its latest any more.
    pub forgets_views: bool,
    /// Whether new WebSockets offer pipelining and accept an append whatever became of its predecessor.
    pub breaks_pipelines: bool,
    /// Changes each page of a range read before it is sent.
    pub edit_page: fn(&mut remuda_wire::range::RangePage),
}

struct Running {
    site: Arc<Site>,
    wrapper: Arc<Wrapper>,
    run: JoinHandle<()>,
    stop: watch::Sender<bool>,
    requests: Vec<tokio::task::AbortHandle>,
}

fn new_store(seed: u64) -> Arc<Store> {
    let store = Arc::new(Store::in_memory());
    let seeded = store.write(|transaction| {
        SEED.put(transaction, &keccak256(&seed.to_be_bytes()));
        remuda_store::Result::Ok(())
    });
    seeded.expect("a new store");
    store
}

/// Settings of a provider that tells the truth, without a writer of its own.
pub fn settings() -> Settings {
    Settings { lanes: 6, block_ms: 0, ..Settings::default() }
}

/// Every batch waits for its time, so each append is provisional first.
pub fn holding(settings: Settings) -> Settings {
    Settings { batch_ms: Some(100), ..settings }
}

/// A provider that implements only CIP-39.
pub fn without_ranges() -> Settings {
    Settings { no_ranges: true, no_pipelining: true, ..settings() }
}

impl Provider {
    /// A running provider; `seed` makes its keys.
    pub fn start(settings: Settings, clock: Clock, seed: u64) -> Self {
        let mut provider = Self {
            settings,
            store: new_store(seed),
            clock,
            seed,
            running: None,
            forgets_views: false,
            breaks_pipelines: false,
            edit_page: |_| {},
        };
        provider.restart();
        provider
    }

    /// Starts the next epoch.
    pub fn restart(&mut self) {
        assert!(self.running.is_none(), "it runs");
        let (stop, closing) = watch::channel(false);
        let site = Site::open(&self.settings, Arc::clone(&self.store), self.clock.clone(), "127.0.0.1:1", closing);
        let site = Arc::new(site.expect("a site"));
        let exchange = Arc::clone(&site.exchange);
        let run = tokio::spawn(async move { exchange.broker.run().await });
        let wrapper = Arc::new(Wrapper::new(site.served()));
        self.running = Some(Running { site, wrapper, run, stop, requests: Vec::new() });
    }

    /// `kill -9`.
    pub async fn kill(&mut self) {
        let Some(running) = self.running.take() else { return };
        running.site.exchange.broker.crash().await;
        running.end();
    }

    /// SIGTERM.
    pub async fn stop(&mut self) {
        let Some(running) = self.running.take() else { return };
        running.site.exchange.broker.close().await.expect("a clean end");
        running.stop.send_replace(true);
        running.end();
    }

    /// Loses everything that it ever acknowledged, and begins again as the same provider of the same stream.
    pub async fn begin_again(&mut self) {
        self.kill().await;
        self.store = new_store(self.seed);
        self.restart();
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Answers one body that arrives after `there`. The future ends with the connection when the provider is killed.
    pub fn answer_after(
        &mut self,
        there: Duration,
        body: Vec<u8>,
    ) -> impl Future<Output = Result<Vec<u8>, TransportError>> + Send + 'static {
        let task = self.running.as_mut().map(|running| {
            let wrapper = Arc::clone(&running.wrapper);
            let task = tokio::spawn(async move {
                tokio::time::sleep(there).await;
                let frames = decode_body(&body).expect("we send canonical frames");
                wrapper.answer(frames).await.expect("the provider's store works")
            });
            running.requests.retain(|request| !request.is_finished());
            running.requests.push(task.abort_handle());
            AbortOnDrop(task)
        });
        async move {
            match task {
                None => Err(TransportError::Offline),
                Some(mut task) => (&mut task.0).await.map_err(|_| TransportError::Aborted),
            }
        }
    }

    /// Accepts a WebSocket; `None` while nothing runs. It ends when the provider is killed.
    pub fn connect(&mut self) -> Option<Peer> {
        let running = self.running.as_mut()?;
        let wrapper = Arc::clone(&running.wrapper);
        let (sent, mut messages) = unbounded_channel::<Vec<u8>>();
        let (answers, received) = unbounded_channel();
        let mut unlinker = self.breaks_pipelines.then(Unlinker::default);
        let task = tokio::spawn(async move {
            let mut connection = wrapper.connect();
            loop {
                let frames = tokio::select! {
                    biased;
                    message = messages.recv() => {
                        let Some(mut message) = message else { return };
                        unlinker.iter_mut().for_each(|it| it.unlink(&mut message));
                        connection.take(&[message]).await.map(|taken| taken.expect("we send canonical frames"))
                    }
                    frames = connection.ready() => match frames {
                        Ok(frames) if frames.is_empty() => return,
                        frames => frames,
                    },
                };
                let mut frames = frames.expect("the provider's store works");
                unlinker.iter_mut().for_each(|it| frames.iter_mut().for_each(|frame| it.restore(frame)));
                if frames.into_iter().any(|frame| answers.send(frame).is_err()) {
                    return;
                }
            }
        });
        running.requests.retain(|request| !request.is_finished());
        running.requests.push(task.abort_handle());
        Some(Peer { sent, received })
    }

    /// A chain read of one of its streams.
    pub fn read_chain(&self, stream_id: &Bytes32, view: Option<&FinalizedView>) -> Result<Vec<u8>, ChainReadError> {
        let running = self.running.as_ref().ok_or(ChainReadError::Transport(TransportError::Offline))?;
        if view.is_some_and(|view| self.forgets_views && *view != running.site.exchange.env.chain.view()) {
            return Err(ChainReadError::Gone);
        }
        let state = running.site.node.chain.broker_state(stream_id, view.map(|view| &view.block_hash));
        let state = state.expect("the provider's store works");
        Ok(state.ok_or(ChainReadError::Gone)?.to_bytes())
    }

    /// One page of a range read.
    pub fn read_range(&self, request: &RangeRequest) -> Result<Vec<u8>, RangeFault> {
        let running = self.running.as_ref().ok_or(RangeFault::Transport(TransportError::Offline))?;
        let page = running.wrapper.range(&request.grant, &request.query, request.may_skip).expect("a permitted query");
        let mut page = page.ok_or(RangeFault::Unsupported)?;
        (self.edit_page)(&mut page);
        let mut packer = Packer::default();
        packer.push(Some(&page));
        assert_eq!(unpack(&packer.finish()), Ok(vec![page.to_bytes()]));
        Ok(page.to_bytes())
    }

    /// The claim that comes with a page.
    pub fn claim(&self, request: &RangeRequest) -> Option<Box<HeadClaim>> {
        let (exchange, lanes) = (self.running.as_ref()?.wrapper.exchange(), request.query.scope.lanes());
        remuda_broker::claim::sign(exchange, request.digest(), lanes.unwrap_or_default()).unwrap().map(Box::new)
    }

    /// The provider's signature, also of a lie.
    pub fn sign(&self, object: &impl Signed) -> Signature {
        self.running.as_ref().unwrap().wrapper.exchange().env.sign(object)
    }

    /// Why a range read is refused, if it is.
    pub fn range_refusal(&self, request: &RangeRequest) -> Option<String> {
        let refusal =
            remuda_broker::range::read(&self.site().exchange, &request.grant, &request.query, request.may_skip).err();
        refusal.map(|denied| format!("{denied:?}"))
    }

    /// Finalizes one more block.
    pub fn advance(&self) {
        if let Some(running) = &self.running {
            running.site.perform(Operation::Advance).expect("the provider's store works");
        }
    }

    /// Finalizes one more block with this change.
    pub fn operate(&self, operation: Operation) {
        self.site().perform(operation).expect("the provider's store works");
    }

    /// Takes one record of another writer.
    pub async fn write(&self, lane: Bytes32, number: u64) {
        self.write_sized(lane, number, 0).await;
    }

    /// Takes one record of at least `bytes`.
    pub async fn write_sized(&self, lane: Bytes32, number: u64, bytes: usize) {
        let Some(running) = &self.running else { return };
        let id = keccak256(&number.to_be_bytes());
        let mut payload = format!("record {number}").into_bytes();
        payload.resize(payload.len().max(bytes), b' ');
        let record = StoredRecord {
            header: application_header(&self.stream_id(), &lane, &id, self.clock.now_ms()),
            payload: Payload::new(payload).expect("short"),
        };
        running.site.write(record).await.expect("an open broker");
    }

    pub fn context(&self) -> SigningContext {
        self.site().exchange.env.chain.context().clone()
    }

    pub fn authority(&self) -> Bytes32 {
        public_key(&self.site().keys.authority()).0
    }

    /// Extends the stream's summary, as its owner does.
    pub fn summarize(&self) {
        let (exchange, stream_id) = (&self.site().exchange, self.stream_id());
        let keys = OneKey(PublicKey::from_signing_key(&exchange.env.stream().provider_signing_key));
        let authority = Authority { context: &self.context(), stream_id: &stream_id, keys: &keys };
        let work = exchange.summary_work().expect("the provider's store works");
        let base = work.base.map(|proof| VerifiedSummary::verify(&self.authority(), &stream_id, proof).expect("true"));
        let mut summary = extend(&authority, base.as_ref(), &work.page.runs, false).expect("one chain");
        summary.signature = Signature(self.site().keys.authority().sign(&summary.statement()).to_bytes());
        remuda_broker::summary::owner::put(&exchange.broker, &summary).expect("the same root");
    }

    pub fn stream_id(&self) -> Bytes32 {
        self.site().exchange.env.stream().stream_id
    }

    /// The stream's rotation key signs, of the number that it has: the owner's rotation workload does.
    pub fn sign_rotation(&self, number: u32, digest: &Bytes32) -> Signature {
        Signature(self.site().keys.rotation(number).sign(&digest.0).to_bytes())
    }

    /// The rotation key of this number.
    pub fn rotation_key(&self, number: u32) -> SigningPublicKey {
        public_key(&self.site().keys.rotation(number))
    }

    /// The number of the rotation key that the chain names.
    pub fn rotation_number(&self) -> u32 {
        self.site().keys.rotation_number(&self.site().exchange.env.stream()).expect("an encrypted stream")
    }

    /// What it tells from now on.
    pub fn tell(&self, lies: Vec<Lie>, after: u64) {
        self.site().liar.tell(lies, Some(after));
    }

    /// The generation that appends are sealed under.
    pub fn encryption_generation(&self) -> u64 {
        self.site().exchange.env.stream().encryption_generation
    }

    /// The demo lanes.
    pub fn lanes(&self) -> Vec<Bytes32> {
        self.site().lanes.iter().map(|lane| lane.id).collect()
    }

    /// The first `count` demo lanes.
    pub fn scope(&self, count: usize) -> LaneScope {
        LaneScope::Set(LaneSet::new(self.lanes()[..count].to_vec()).expect("few").expect("some"))
    }

    /// A grant of everything for `holder`.
    pub fn grant(&self, holder: &Bytes32, ttl_ms: u64) -> StreamGrant {
        self.grant_of(
            &self.stream_id(),
            &["APPEND", "CONSUME", "REPLAY", "LANE_ADMIN", "ACKNOWLEDGE", "GROUP_ADMIN", "REDRIVE"],
            holder,
            ttl_ms,
        )
    }

    /// A grant to read the key stream, and to publish batches there.
    pub fn key_grant(&self, holder: &Bytes32, ttl_ms: u64) -> StreamGrant {
        self.grant_of(&key_stream_id(&self.stream_id()), &["APPEND", "REPLAY"], holder, ttl_ms)
    }

    /// A grant of these verbs.
    pub fn grant_of(&self, stream_id: &Bytes32, verbs: &[&str], holder: &Bytes32, ttl_ms: u64) -> StreamGrant {
        let request = serde_json::json!({
            "holderKey": holder.to_string(),
            "stream": stream_id.to_string(),
            "ttlMs": ttl_ms,
            "verbs": verbs,
            // Envelopes are not opened here, so any other key will do.
            "hpkeKey": self.site().exchange.env.stream().encrypted.then(|| keccak256(&holder.0).to_string()),
        });
        let request = serde_json::from_value(request).expect("a request");
        let answer = demo::grant(&request, self.site()).expect("a grant");
        let answer = serde_json::to_value(answer).expect("JSON");
        let bytes = hex::decode(answer["grant"].as_str().expect("text")).expect("hexadecimal");
        StreamGrant::from_bytes(&bytes).expect("a canonical grant")
    }

    /// Where a reader that has everything stands.
    pub fn head(&self) -> StreamPoint {
        let head = self.site().exchange.broker.head().borrow().clone();
        StreamPoint { broker_epoch: head.epoch, next_sequence: head.next_sequence }
    }

    /// Every durable record of `scope`, in order.
    pub fn durable(&self, scope: &LaneScope) -> Vec<(FastRecordId, StoredRecord)> {
        let last_epoch = batches::EPOCH.get(&*self.store).expect("a store").unwrap_or(0);
        let mut records = Vec::new();
        for broker_epoch in 0..=last_epoch {
            let mut next = 0;
            while let Some(receipt) = batches::checkpoint_covering(&*self.store, broker_epoch, next).expect("a store") {
                let all = (receipt.first_sequence..).zip(batches::records(&*self.store, &receipt).expect("a store"));
                records.extend(all.filter(|(_, record)| scope.contains(&record.header.lane_id)).map(
                    |(sequence, record)| {
                        (FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence }, record)
                    },
                ));
                next = receipt.last_sequence + 1;
            }
        }
        records
    }

    /// The message ids of all durable records, of either class, in order.
    pub fn messages(&self) -> Vec<Bytes32> {
        let log = &self.site().exchange.log;
        let standard = (0..).map_while(|sequence| log.record(&*self.store, sequence).expect("a store"));
        let standard = standard.map(|logged| logged.header.client_message_id);
        let fast = self.durable(&LaneScope::Any).into_iter().map(|(_, record)| record.header.client_message_id);
        fast.chain(standard).collect()
    }

    /// The digest of the receipt of a standard stream's record. `None` while the provider is down.
    pub fn receipt_of(&self, sequence: u64) -> Option<Bytes32> {
        let log = &self.running.as_ref()?.site.exchange.log;
        let record = log.record(&*self.store, sequence).expect("a store").expect("the provider has named it");
        Some(record.receipt.digest())
    }

    /// Prunes what is older than the retention of the stream. Whether anything was.
    pub fn collect(&self) -> bool {
        self.site().exchange.collect(None).expect("a store")
    }

    pub const fn is_fast(&self) -> bool {
        matches!(self.settings.class, Class::Fast)
    }

    /// The last receipt of a group, and whether every record that entered its queue is over.
    pub fn group(&self, group: GroupId) -> (Bytes32, bool) {
        let row = self.site().exchange.groups.row(&named(group)).expect("a store").expect("a group");
        (row.tail, row.first_live == row.next_queue)
    }

    /// Whether a receipt is of the chain of a group.
    pub fn has_receipt(&self, group: GroupId, receipt: &Bytes32) -> bool {
        self.site().exchange.groups.after(&named(group), Some(receipt)).expect("a store").is_some()
    }

    /// Leases the next record to another holder.
    pub fn lease_to(&self, holder: &Bytes32, group: GroupId) -> Option<DeliveryLeaseRef> {
        let groups = &self.site().exchange.groups;
        let window = Window { records: 1, bytes: 1 << 20 };
        let consumer = Consumer { subscription_id: holder, holder, member: Member::NOBODY, max_in_flight: 64, window };
        for _ in 0..3 {
            let seen = groups.row(&named(group)).expect("a store").expect("a group").updates;
            match groups.lease(&named(group), seen, &consumer, &Outbox::round()).expect("a store") {
                Attempt::Leased(delivery) => return delivery.lease.map(|lease| lease.reference),
                Attempt::Nothing => return None,
                Attempt::Moved => {}
            }
        }
        None
    }

    /// Acknowledges what another holder was leased.
    pub fn ack_for(&self, holder: &Bytes32, lease: &DeliveryLeaseRef) {
        let exchange = &self.site().exchange;
        let settled = exchange
            .env
            .write(|transaction| exchange.groups.settle(transaction, lease, holder, Settlement::Ack))
            .expect("a store");
        assert!(settled.is_ok(), "its lease is live");
    }

    /// What its chain node does wrong.
    pub fn set_node_fault(&self, fault: Option<NodeFault>) {
        self.site().node.set_fault(fault);
    }

    /// The next requests are refused with this code.
    pub fn refuse(&self, code: Code, times: usize) {
        self.site().faults.refuse(code, times);
    }

    /// Cuts every WebSocket.
    pub fn cut(&self) {
        self.site().faults.cut();
    }

    fn site(&self) -> &Site {
        &self.running.as_ref().expect("a running provider").site
    }
}

const fn named(group: GroupId) -> groups::GroupId {
    groups::GroupId { lane_id: group.lane_id, group_id: group.group_id }
}

impl Running {
    fn end(self) {
        self.run.abort();
        self.requests.iter().for_each(tokio::task::AbortHandle::abort);
    }
}

/// A request ends with its connection.
struct AbortOnDrop<T>(JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
