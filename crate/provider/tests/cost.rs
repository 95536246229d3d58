//! The storage reads of each kind of work, at one and at ten times the history, lanes, subscribers and streams.

use std::collections::BTreeMap;
use std::sync::Arc;

use remuda_broker::documents::hiding::Sight;
use remuda_broker::documents::{files as snapshots, heads, history};
use remuda_broker::groups::{Depth, GroupId};
use remuda_broker::table::Cell;
use remuda_broker::{files, range};
use remuda_provider::registry::Queue;
use remuda_store::conformance::{Cost, CountingCatalog};
use remuda_store::memory::MemoryCatalog;
use remuda_verify::group::mark_newcomer;
use remuda_wire::chain::DeliveryClass::{self, Fast, Standard};
use remuda_wire::frame::ServerMessage;
use remuda_wire::grant::Verb;
use remuda_wire::group::{DeliveryLeaseRef, DeliveryStateAction, GroupConfig, GroupMode, GroupStart};
use remuda_wire::range::{RangeQuery, RangeStart, ResumePoint, StreamPoint};
use remuda_wire::request::{
    AckRequest, CreateGroupRequest, DeadLettersSource, FastSource, ListLanesRequest, NackRequest, RejectRequest,
    RequestBody, StandardGroupSource, StandardReplaySource, SubscriptionSource,
};
use remuda_wire::retention::GroupRetentionAnchor;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::{Bytes32, Canonical, List, VersionOne};
use tokio::time::{sleep, Duration};

use crate::author::Author;
use crate::files::File;
use crate::peer::Peer;
use crate::world::{open_on, record, World, CLASSES, RETENTION};

#[derive(Clone, Copy, Debug)]
struct Scale {
    history: u32,
    lanes: usize,
    subscribers: usize,
    streams: u64,
}

const BASE: Scale = Scale { history: 24, lanes: 3, subscribers: 1, streams: 1 };

/// A provider, and the reads of each kind of work that it has done.
struct Meter {
    world: World,
    catalog: Arc<CountingCatalog>,
    costs: BTreeMap<&'static str, Cost>,
}

impl Meter {
    fn new() -> Self {
        let (mut world, catalog) = (World::new(), Arc::new(CountingCatalog::new(Arc::new(MemoryCatalog::default()))));
        world.registry = open_on(catalog.clone(), &world.clock).unwrap();
        Self { world, catalog, costs: BTreeMap::new() }
    }

    /// Charges the reads since the last call.
    fn charge(&mut self, work: &'static str) {
        self.costs.insert(work, self.catalog.take());
    }

    async fn restart(&mut self) {
        self.world.stop().await;
        self.catalog.take();
        self.world.registry = open_on(self.catalog.clone(), &self.world.clock).unwrap();
    }

    /// The work of an operator, on a stream that has just been opened.
    async fn operate(&mut self, id: Bytes32) {
        self.restart().await;
        self.charge("opening every stream");
        self.world.exchange(id).collect(None).unwrap();
        self.charge("upkeep");
        assert!(!self.world.registry.figures().is_empty() && self.world.registry.last_backup().is_ok());
        self.charge("a scrape of every stream");
        for (work, path) in [
            ("health", "/health".into()),
            ("a report", format!("/admin/streams/{id}")),
            ("a chain read", format!("/cbqs/broker-state?stream={id}")),
            ("listing every stream", "/admin/streams".into()),
        ] {
            assert_eq!(self.world.get(&path).await.0, 200);
            self.charge(work);
        }
    }
}

/// Appends, waits for a fast stream's batch, and lets each subscriber receive.
async fn publish(writer: &mut Peer<'_>, lane: Bytes32, subscribers: &mut [Peer<'_>]) {
    writer.append(lane).await;
    sleep(Duration::from_millis(101)).await;
    subscribers.iter_mut().for_each(Peer::receive);
}

async fn records(class: DeliveryClass, scale: Scale) -> BTreeMap<&'static str, Cost> {
    let mut meter = Meter::new();
    let id = meter.world.create(0, class).await;
    for nonce in 1..scale.streams {
        meter.world.create(nonce, class).await;
    }
    let exchange = meter.world.exchange(id);
    let mut writer = Peer::connect(&meter.world, &exchange, LaneScope::Any).await;
    let mut lanes = Vec::new();
    for _ in 0..=scale.lanes {
        lanes.push(writer.create_lane().await);
    }
    let (other, followed) = (lanes.remove(0), lanes[0]);
    for _ in 0..scale.history {
        exchange.write(record(&id, &other, meter.world.clock.now_ms())).await.unwrap();
    }
    drop(writer);
    // The history includes earlier runs.
    for _ in 0..scale.history / 24 {
        meter.restart().await;
        meter.world.exchange(id).write(record(&id, &other, meter.world.clock.now_ms())).await.unwrap();
    }
    let exchange = meter.world.exchange(id);
    let mut writer = Peer::connect(&meter.world, &exchange, LaneScope::Any).await;
    for lane in [followed; 8] {
        publish(&mut writer, lane, &mut []).await;
    }
    drop(writer);
    meter.operate(id).await;

    let (exchange, scope) = (meter.world.exchange(id), LaneScope::Set(LaneSet::new(lanes).unwrap().unwrap()));
    let mut writer = Peer::connect(&meter.world, &exchange, LaneScope::Any).await;
    let mut narrow = Peer::connect(&meter.world, &exchange, LaneScope::Exact(followed)).await;
    meter.charge("opening sessions");
    narrow.ask(RequestBody::ListLanes(ListLanesRequest { stream_id: id, after_lane_id: None, limit: 256 })).await;
    meter.charge("listing a grant's one lane");
    let (start, exact) = (RangeStart::Last(2), LaneScope::Exact(followed));
    let query = RangeQuery { version: VersionOne, scope: exact, start, until: None, max_bytes: 1 << 20 };
    assert!(range::read(&exchange, &narrow.grant, &query, true).is_ok());
    meter.charge("a range read");
    let (caller, query) = (meter.world.admit(id, 3, &[Verb::Consume]), format!(r#"{{"lanes":["{followed}"]}}"#));
    let sign = |lanes: &[_]| remuda_broker::claim::sign(&exchange, Bytes32::ZERO, lanes);
    assert!(heads::read(&exchange.broker, &caller, query.as_bytes(), sign).is_ok());
    meter.charge("a lane's head");

    let mut subscribers = Vec::new();
    for _ in 0..scale.subscribers {
        let mut peer = Peer::connect(&meter.world, &exchange, LaneScope::Any).await;
        let subscription = peer
            .subscribe(match class {
                Fast => SubscriptionSource::Fast(FastSource { scope: scope.clone(), after: None }),
                Standard => {
                    SubscriptionSource::StandardReplay(StandardReplaySource { scope: scope.clone(), after: None })
                }
            })
            .await;
        meter.catalog.take();
        peer.credit(subscription, 100).await;
        meter.charge("catching up");
        assert_eq!(std::mem::take(&mut peer.delivered).len(), if class == Fast { 0 } else { 8 });
        subscribers.push(peer);
    }
    writer.create_lane().await;
    subscribers.iter_mut().for_each(Peer::receive);
    meter.charge("creating a lane");
    for (work, lane, deliveries) in
        [("an append that nobody receives", other, 0), ("an append that all receive", followed, 1)]
    {
        publish(&mut writer, lane, &mut subscribers).await;
        meter.charge(work);
        assert!(subscribers.iter().all(|peer| peer.delivered.len() == deliveries));
    }
    meter.costs
}

fn has_queue(world: &World, id: Bytes32, group: GroupId, depth: Depth) -> bool {
    let queue = Queue { lane: group.lane_id.to_string(), group: group.group_id.to_string(), depth };
    world.registry.figures().iter().any(|stream| stream.id == id && stream.queues.contains(&queue))
}

pub async fn lease(worker: &mut Peer<'_>, subscription: Bytes32) -> DeliveryLeaseRef {
    worker.credit(subscription, 1).await;
    worker.delivered.pop().expect("a job").lease.expect("a lease").reference
}

pub async fn create_group(peer: &mut Peer<'_>) -> GroupId {
    let (lane_id, group_id) = (peer.create_lane().await, Bytes32([9; 32]));
    let config = GroupConfig {
        group_id,
        lane_id,
        mode: GroupMode::Concurrent,
        start: GroupStart::Head,
        visibility_timeout_ms: 9_000,
        max_visibility_ms: 9_000,
        max_in_flight: 100,
        max_attempts: 3,
        record_deadline_ms: 60_000,
        dead_letter_ttl_ms: 9_000,
        retention_pin_until_ms: 0,
    };
    peer.ask(RequestBody::CreateGroup(CreateGroupRequest { stream_id: peer.grant.stream_id, config })).await;
    GroupId { lane_id, group_id }
}

pub const fn leases(GroupId { lane_id, group_id }: GroupId) -> SubscriptionSource {
    SubscriptionSource::StandardGroup(StandardGroupSource { lane_id, group_id })
}

/// One job stays open. Of the history behind it, a quarter each is finished, delayed, dead and waiting.
async fn queue(scale: Scale) -> BTreeMap<&'static str, Cost> {
    let mut meter = Meter::new();
    let (id, quarter) = (meter.world.create(0, Standard).await, scale.history / 4);
    let exchange = meter.world.exchange(id);
    let mut worker = Peer::connect(&meter.world, &exchange, LaneScope::Any).await;
    let (group, empty) = (create_group(&mut worker).await, create_group(&mut worker).await);
    for _ in 0..scale.history + 3 {
        exchange.write(record(&id, &group.lane_id, meter.world.clock.now_ms())).await.unwrap();
    }
    let subscription = worker.subscribe(leases(group)).await;
    lease(&mut worker, subscription).await;
    for index in 0..3 * quarter {
        let lease = lease(&mut worker, subscription).await;
        let settlement = match index % 3 {
            0 => RequestBody::Ack(AckRequest { lease }),
            1 => RequestBody::Nack(NackRequest { lease, retry_after_ms: 8_000 }),
            _ => RequestBody::Reject(RejectRequest { lease, reason_hash: Bytes32::ZERO }),
        };
        worker.ask(settlement).await;
    }
    let mut idle = Vec::new();
    for _ in 0..scale.subscribers {
        let mut peer = Peer::connect(&meter.world, &exchange, LaneScope::Any).await;
        let dead = DeadLettersSource { lane_id: empty.lane_id, group_id: empty.group_id, after: None };
        for source in [leases(empty), SubscriptionSource::DeadLetters(dead)] {
            let subscription = peer.subscribe(source).await;
            peer.credit(subscription, 1).await;
        }
        idle.push(peer);
    }
    meter.catalog.take();
    let job = lease(&mut worker, subscription).await;
    worker.ask(RequestBody::Ack(AckRequest { lease: job })).await;
    idle.iter_mut().for_each(Peer::receive);
    meter.charge("a job behind a slow one");
    let job = lease(&mut worker, subscription).await;
    worker.ask(RequestBody::Nack(NackRequest { lease: job, retry_after_ms: 50 })).await;
    meter.world.step_clock(60);
    meter.catalog.take();
    assert_eq!(worker.delivered.len(), 0);
    worker.credit(subscription, 1).await;
    assert_eq!(worker.delivered[0].lease.as_ref().unwrap().attempt, 2);
    meter.charge("a retry that falls due");
    publish(&mut worker, Bytes32::ZERO, &mut idle).await;
    meter.charge("an append that no worker receives");
    assert!(exchange.groups.status(group).unwrap().is_some());
    meter.charge("a group's status");
    assert_eq!(exchange.groups.export().unwrap().len(), 2);
    meter.charge("listing the groups");
    publish(&mut worker, empty.lane_id, &mut idle).await;
    assert_eq!(idle.iter().map(|peer| peer.delivered.len()).sum::<usize>(), 1);
    drop((worker, idle));
    meter.operate(id).await;

    // An earlier release leaves the indexes behind the rows.
    let depth = Depth { waiting: 2 * u64::from(quarter), leased: 2, dead: quarter.into() };
    assert!(has_queue(&meter.world, id, group, depth));
    let forget = |transaction: &remuda_store::Transaction<'_>| {
        Cell::<u64>::new("groups-indexed").delete(transaction);
        Ok(())
    };
    meter.world.exchange(id).env.write(forget).unwrap();
    meter.restart().await;
    assert!(has_queue(&meter.world, id, group, depth));
    meter.costs
}

/// One document and one file are measured. The history and the further lanes are other documents and files.
async fn documents(scale: Scale) -> BTreeMap<&'static str, Cost> {
    let mut meter = Meter::new();
    let (id, catalog) = (meter.world.create(0, Fast).await, meter.catalog.clone());
    let (world, costs) = (&meter.world, &mut meter.costs);
    let mut charge = |work| costs.insert(work, catalog.take());
    let (exchange, member) = (world.exchange(id), world.admit(id, 2, &[Verb::Append, Verb::Replay]));
    let (mut writer, mut others) = (Peer::connect(world, &exchange, LaneScope::Any).await, Vec::new());
    for _ in 0..scale.lanes {
        others.push(Author::new(world, id, writer.create_lane().await, 2));
    }
    for (size, author) in (1..).zip(others.iter().cycle().take(usize::try_from(scale.history).unwrap() + others.len()))
    {
        author.publish(10).await.unwrap();
        let file = File { size, fill: "other" };
        file.begin(world, &member).and_then(|_| file.put(world, &member, 0)).unwrap();
    }
    drop(writer);
    // The other documents' records are archived, so upkeep has nothing left to do.
    sleep(2 * RETENTION).await;
    let (author, env, lane) = (Author::new(world, id, Bytes32::ZERO, 2), &exchange.env, Bytes32::ZERO);
    author.publish(10).await.unwrap();
    catalog.take();
    exchange.collect(None).unwrap();
    charge("upkeep");
    let snapshot = snapshots::get(env, lane, None).unwrap();
    charge("reading a snapshot");
    snapshots::put(env, &author.admitted, lane, &snapshot).unwrap();
    charge("storing a snapshot");
    snapshots::versions(env, lane).unwrap();
    charge("listing a document's versions");
    assert_eq!(
        history::page(&exchange.broker, Sight::of(&author.admitted.grant), lane, None).unwrap().batches.len(),
        1
    );
    charge("a page of history");
    let file = File { size: 1, fill: "measured" };
    file.begin(world, &member).unwrap();
    charge("starting an upload");
    file.put(world, &member, 0).unwrap();
    charge("storing a chunk");
    file.get(world, &member, 0).unwrap();
    charge("reading a chunk");
    files::delete(env, &member, file.id()).unwrap();
    charge("deleting a file");
    meter.costs
}

/// `allowed` gives the further reads that a kind of work may need, because its request or its answer has grown.
fn assert_flat(
    base: &BTreeMap<&str, Cost>,
    scaled: &BTreeMap<&str, Cost>,
    scale: Scale,
    allowed: impl Fn(&str) -> usize,
) {
    let has_grown = |(work, cost): &(&&str, &Cost)| {
        let (before, more) = (base[**work], allowed(work));
        cost.reads > before.reads + more || more == 0 && cost.bytes > before.bytes + before.bytes / 4 + 64
    };
    let grown: Vec<_> = scaled.iter().filter(has_grown).map(|(work, cost)| (work, base[work], cost)).collect();
    assert!(grown.is_empty(), "{scale:?}: {grown:#?}");
}

#[tokio::test(start_paused = true)]
async fn the_reads_for_records_follow_the_answer() {
    for class in CLASSES {
        let base = records(class, BASE).await;
        assert_eq!(base["an append that all receive"].reads, base["an append that nobody receives"].reads);
        for scale in [
            Scale { history: 240, ..BASE },
            Scale { lanes: 30, ..BASE },
            Scale { subscribers: 10, ..BASE },
            Scale { streams: 10, ..BASE },
        ] {
            let allowed = |work: &str| match work {
                "catching up" => scale.lanes - BASE.lanes,
                _ if work.ends_with("every stream") => base[work].reads * usize::try_from(scale.streams - 1).unwrap(),
                _ => 0,
            };
            assert_flat(&base, &records(class, scale).await, scale, allowed);
        }
    }
}

/// The reads of a lane that has one record before `history` batches of another.
async fn skips(history: u32) -> BTreeMap<&'static str, Cost> {
    let mut meter = Meter::new();
    let id = meter.world.create(0, Fast).await;
    let exchange = meter.world.exchange(id);
    let mut writer = Peer::connect(&meter.world, &exchange, LaneScope::Any).await;
    let (quiet, busy) = (writer.create_lane().await, writer.create_lane().await);
    publish(&mut writer, quiet, &mut []).await;
    for _ in 0..history {
        publish(&mut writer, busy, &mut []).await;
    }
    crate::summary::summarize(&exchange);
    let grant = writer.grant.clone();
    drop(writer);
    let resume = RangeStart::Resume(ResumePoint { point: StreamPoint::START, tails: List::new(Vec::new()).unwrap() });
    for (work, start) in [("from the start", RangeStart::First), ("resuming", resume)] {
        meter.restart().await;
        let exchange = meter.world.exchange(id);
        let scope = LaneScope::Exact(quiet);
        let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes: 1 << 20 };
        meter.catalog.take();
        assert!(range::read(&exchange, &grant, &query, true).unwrap().entries.len() < 16);
        meter.charge(work);
    }
    meter.costs
}

#[tokio::test(start_paused = true)]
async fn the_reads_for_a_jump_grow_only_with_the_logarithm_of_its_stretch() {
    assert_flat(&skips(100).await, &skips(400).await, Scale { history: 400, ..BASE }, |_| 2);
}

#[tokio::test(start_paused = true)]
async fn the_reads_for_a_queue_follow_the_answer() {
    let base = queue(BASE).await;
    for scale in [Scale { history: 240, ..BASE }, Scale { subscribers: 10, ..BASE }] {
        assert_flat(&base, &queue(scale).await, scale, |_| 0);
    }
}

#[tokio::test(start_paused = true)]
async fn the_reads_for_documents_and_files_follow_the_answer() {
    let base = documents(BASE).await;
    for scale in [Scale { history: 240, ..BASE }, Scale { lanes: 30, ..BASE }] {
        assert_flat(&base, &documents(scale).await, scale, |_| 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_newcomer_skips_the_finished_jobs_but_no_dead_letter() {
    let world = World::new();
    let id = world.create(0, Standard).await;
    let exchange = world.exchange(id);
    let mut worker = Peer::connect(&world, &exchange, LaneScope::Any).await;
    let group = create_group(&mut worker).await;
    let subscription = worker.subscribe(leases(group)).await;
    for _ in 0..70 {
        worker.append(group.lane_id).await;
        let lease = lease(&mut worker, subscription).await;
        worker.ask(RequestBody::Ack(AckRequest { lease })).await;
    }
    for expected in [vec![], vec![DeliveryStateAction::Reject]] {
        let (mut peer, marked) = (Peer::connect(&world, &exchange, LaneScope::Any).await, mark_newcomer(Bytes32::ZERO));
        let ServerMessage::Error(refusal) = peer.try_ask(peer.opening(marked, leases(group), None)).await else {
            panic!("the whole chain was sent");
        };
        let anchor = GroupRetentionAnchor::from_bytes(&refusal.details).unwrap();
        peer.ask(peer.opening(marked, leases(group), Some(anchor.latest_retained_receipt))).await;
        assert_eq!(peer.actions, expected);
        worker.append(group.lane_id).await;
        let lease = lease(&mut worker, subscription).await;
        worker.ask(RequestBody::Reject(RejectRequest { lease, reason_hash: Bytes32::ZERO })).await;
    }
    let mut unmarked = Peer::connect(&world, &exchange, LaneScope::Any).await;
    unmarked.subscribe(leases(group)).await;
    unmarked.receive();
    assert_eq!(unmarked.actions.len(), 2 * 72);
}
