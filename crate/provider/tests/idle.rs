//! A data folder whose streams are opened on demand.

use std::sync::{mpsc, Arc, OnceLock, Weak};
use std::thread;

use anyhow::Result;
use remuda_broker::clock::Clock;
use remuda_provider::registry::{Backups, Figures, Options, Registry, SPARE_STREAMS};
use remuda_store::conformance::{FaultyVolume, Harness};
use remuda_store::embedded::Volume;
use remuda_store::Catalog;
use remuda_wire::chain::DeliveryClass::{Fast, Standard};
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;
use serde_json::json;
use tokio::time::{sleep, Duration};

use crate::peer::Peer;
use crate::world::{options, World, CLASSES, RETENTION};

const IDLE: Duration = Duration::from_secs(2);

struct BackupVolume(FaultyVolume);

impl Backups for BackupVolume {
    fn write(&self, fill: &mut dyn FnMut(&dyn Catalog) -> Result<()>) -> Result<String> {
        fill(&*self.0.connect()).map(|()| "backup".into())
    }
}

impl World {
    pub async fn on_demand() -> Self {
        let mut world = Self::new();
        world.stop().await;
        world.start_on_demand();
        world
    }

    /// Returns the volume that takes a backup.
    pub fn start_on_demand(&mut self) -> FaultyVolume {
        let backup = FaultyVolume::default();
        self.registry = Registry::open(Options {
            max_streams: 1_000,
            idle_ms: Some(IDLE.as_millis().try_into().unwrap()),
            backups: Some(Box::new(BackupVolume(backup.clone()))),
            ..options(self.volume.connect(), &self.clock)
        })
        .unwrap();
        backup
    }

    pub async fn touch(&self, id: Bytes32) -> u16 {
        self.get(&format!("/cbqs/broker-state?stream={id}")).await.0
    }

    pub async fn rest(&self) {
        sleep(IDLE + Duration::from_millis(1_500)).await;
        assert_eq!(self.registry.loaded(), []);
    }

    fn figures_of(&self, id: Bytes32) -> Figures {
        self.registry.figures().into_iter().find(|stream| stream.id == id).expect("figures")
    }
}

#[tokio::test(start_paused = true)]
async fn few_streams_are_open_however_many_are_created_read_or_checked() {
    let (mut world, mut ids) = (World::on_demand().await, Vec::new());
    for nonce in 0..u64::try_from(SPARE_STREAMS).unwrap() + 8 {
        ids.push(world.create(nonce, Fast).await);
        assert!(world.registry.loaded().len() <= SPARE_STREAMS);
    }
    world.rest().await;
    for id in &ids {
        assert_eq!(world.touch(*id).await, 200);
        assert!(world.registry.loaded().len() <= SPARE_STREAMS + 1);
    }
    world.stop().await;
    // The start opens the first ids, so nothing but the background check finds this damage.
    let last = *ids.iter().max().unwrap();
    world.volume.remove(&format!("streams/{last}")).unwrap();
    world.start_on_demand();
    assert_eq!(world.registry.loaded().len(), SPARE_STREAMS);
    assert_eq!(world.get("/health").await.1, json!({ "status": "ok", "unchecked": 8 }));
    world.rest().await;
    assert_eq!(world.get("/health").await.1, json!({ "status": "degraded", "quarantined": 1 }));
    assert_eq!((world.registry.figures().len(), world.figures_of(last).is_up), (ids.len(), false));
    assert_eq!(world.touch(last).await, 503);
}

#[tokio::test(start_paused = true)]
async fn a_pause_continues_the_epoch_and_a_restart_begins_the_next() {
    let mut world = World::on_demand().await;
    let id = world.create(1, Fast).await;
    let head = |world: &World| world.exchange(id).broker.head().borrow().clone();
    for _ in 0..3 {
        world.write(id, "a record").await.unwrap();
        let before = head(&world);
        world.rest().await;
        assert_eq!((world.touch(id).await, head(&world)), (200, before));
    }
    world.rest().await;
    world.stop().await;
    world.start_on_demand();
    let transition = world.exchange(id).broker.transition(head(&world).epoch).unwrap();
    assert_eq!((transition.replacement_broker_epoch, transition.last_provisional_sequence), (1, Some(2)));
}

#[tokio::test(start_paused = true)]
async fn a_session_keeps_its_stream_open_and_its_counts_outlast_the_closing() {
    let world = World::on_demand().await;
    let id = world.create(1, Standard).await;
    for appends in [1, 2] {
        world.touch(id).await;
        let exchange = world.exchange(id);
        let mut peer = Peer::connect(&world, &exchange, LaneScope::Any).await;
        peer.append(Bytes32::ZERO).await;
        sleep(2 * IDLE).await;
        assert_eq!(world.registry.loaded(), [id]);
        drop(peer);
        world.rest().await;
        assert_eq!(world.figures_of(id).totals.appends, appends);
    }
}

/// The appends in the metrics and the record bytes in the list of streams. `None` while the stream is open.
fn closed_figures(world: &World) -> Option<(Option<u64>, Option<u64>)> {
    if !world.registry.loaded().is_empty() {
        return None;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    thread::scope(|scope| {
        let appends = scope.spawn(|| world.registry.figures().first().map(|stream| stream.totals.appends));
        let (_, list) = runtime.block_on(world.get("/admin/streams"));
        Some((appends.join().unwrap(), list["streams"][0]["recordBytes"].as_u64()))
    })
}

#[tokio::test(start_paused = true)]
async fn a_stream_has_its_latest_figures_at_each_step_of_its_closing() {
    let mut world = World::new();
    world.stop().await;
    let observed = Arc::new(OnceLock::<Weak<World>>::new());
    let (report, reports) = mpsc::channel();
    let (clock, target, provider_thread) = (world.clock.clone(), Arc::clone(&observed), thread::current().id());
    // Each time the provider reads the clock, an operator asks for the figures.
    world.clock = Clock::Virtual(Arc::new(move || {
        if let Some(world) = target.get().and_then(Weak::upgrade).filter(|_| thread::current().id() == provider_thread)
        {
            let (running, ended) = mpsc::channel::<()>();
            let operator = thread::spawn(move || {
                let _running = running;
                closed_figures(&world)
            });
            // The operator may have to wait for the provider, so the provider goes on after a moment.
            assert!(ended.recv_timeout(Duration::from_millis(50)).is_err());
            report.send(operator).unwrap();
        }
        clock.now_ms()
    }));
    world.start_on_demand();
    let world = Arc::new(world);
    let id = world.create(1, Standard).await;
    world.rest().await;
    world.touch(id).await;
    Peer::connect(&world, &world.exchange(id), LaneScope::Any).await.append(Bytes32::ZERO).await;
    let expected = (Some(1), Some(world.record_bytes(id)));

    observed.set(Arc::downgrade(&world)).unwrap();
    world.rest().await;

    let mut seen: Vec<_> = reports.try_iter().filter_map(|operator| operator.join().unwrap()).collect();
    seen.dedup();
    assert_eq!(seen, [expected]);
}

#[tokio::test(start_paused = true)]
async fn a_closed_stream_is_pruned_in_time_and_its_figures_follow() {
    for class in CLASSES {
        let world = World::on_demand().await;
        let id = world.create(1, class).await;
        world.write(id, "early").await.unwrap();
        sleep(Duration::from_secs(6)).await;
        world.touch(id).await;
        world.write(id, "later").await.unwrap();
        let both = world.record_bytes(id);
        world.rest().await;
        assert_eq!(world.figures_of(id).usage.record_bytes, both);
        assert_eq!(world.get("/admin/streams").await.1["streams"][0]["recordBytes"], both);
        sleep(Duration::from_secs(3)).await;
        assert_eq!(world.figures_of(id).usage.record_bytes, both / 2, "{class:?}");
        sleep(RETENTION).await;
        assert_eq!((world.figures_of(id).usage.record_bytes, world.registry.loaded()), (0, vec![]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_closed_stream_is_pruned_after_the_clock_has_stepped_back() {
    let world = World::on_demand().await;
    let id = world.create(1, Fast).await;
    world.step_clock(86_400_000);
    world.write(id, "under the wrong time").await.unwrap();
    world.rest().await;
    world.step_clock(-86_400_000);
    sleep(10 * RETENTION).await;
    assert_eq!(world.figures_of(id).usage.record_bytes, 0);
}

#[tokio::test(start_paused = true)]
async fn closed_streams_are_backed_up_changed_and_deleted() {
    let mut world = World::new();
    world.retention_ms = 3_600_000;
    world.stop().await;
    let backup = world.start_on_demand();
    let [kept, ended, cut] =
        [world.create(1, Fast).await, world.create(2, Standard).await, world.create(3, Fast).await];
    world.write(kept, "a kept record").await.unwrap();
    world.rest().await;
    world.volume.open(&format!("streams/{cut}/provider.redb")).unwrap().resize(100).unwrap();
    let (status, answer) = world.call("POST", "/admin/backups", Vec::new()).await;
    assert_eq!((status, &answer["skipped"], world.registry.loaded()), (200, &json!([cut.to_string()]), vec![]));
    assert!(backup.contains(b"a kept record"));
    assert_eq!(world.get("/health").await.1["quarantined"], 1);

    world.close(ended).await;
    world.rest().await;
    assert_eq!(world.get(&format!("/admin/streams/{ended}")).await.1["status"], "closed");
    assert_eq!(world.call("DELETE", &format!("/admin/streams/{kept}"), Vec::new()).await.0, 204);
    assert!(!world.volume.contains(b"a kept record") && world.registry.figures().len() == 2);
}

#[tokio::test(start_paused = true)]
async fn a_backup_expires_nothing_until_its_streams_are_closed() {
    for class in CLASSES {
        let mut world = World::new();
        world.stop().await;
        let backup = world.start_on_demand();
        let id = world.create(1, class).await;
        world.write(id, "a kept record").await.unwrap();
        let bytes = world.record_bytes(id);
        assert_eq!(world.call("POST", "/admin/backups", Vec::new()).await.0, 200);
        world.volume = backup;
        for _ in 0..2 {
            world.stop().await;
            world.start();
            sleep(2 * RETENTION).await;
            assert_eq!(world.record_bytes(id), bytes);
            assert_eq!(world.get("/health").await, (200, json!({ "status": "degraded", "restored": 1 })));
        }
        world.close(id).await;
        assert_eq!(world.get("/health").await.1, json!({ "status": "ok" }));
        sleep(2 * RETENTION).await;
        assert!(!world.volume.contains(b"a kept record"));
    }
}
