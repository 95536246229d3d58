use ed25519_dalek::SigningKey;
use remuda_broker::batches;
use remuda_broker::documents::{files, heads, history, Denied};
use remuda_broker::grant::AdmittedGrant;
use remuda_broker::signer::sign;
use remuda_wire::archive::SnapshotFile;
use remuda_wire::chain::DeliveryClass::Fast;
use remuda_wire::grant::Verb;
use remuda_wire::preimage::keccak256;
use remuda_wire::snapshot::{SnapshotCoverage, SnapshotManifest, SnapshotScope};
use remuda_wire::{Bytes, Bytes32, Canonical, Signature, Signed, VersionOne};
use tokio::time::{sleep, Duration};

use crate::world::{World, CLASSES, RETENTION};

const YEAR_MS: i64 = 365 * 86_400_000;

#[tokio::test(start_paused = true)]
async fn pruning_continues_after_a_step_of_the_clock() {
    for (class, step_ms) in CLASSES.into_iter().flat_map(|class| [(class, YEAR_MS), (class, -YEAR_MS)]) {
        let mut world = World::new();
        let id = world.create(1, class).await;
        world.step_clock(step_ms);
        world.write(id, "under the wrong time").await.unwrap();
        world.step_clock(-step_ms);
        world.write(id, "under the right time").await.unwrap();
        sleep(RETENTION / 2).await;
        assert!(world.record_bytes(id) > 0, "{class:?}, {step_ms}: the later record is within its retention");
        world.stop().await;
        world.start();
        sleep(RETENTION).await;
        assert_eq!(world.record_bytes(id), 0, "{class:?}, {step_ms}");
    }
}

#[tokio::test(start_paused = true)]
async fn more_records_than_one_step_are_pruned() {
    for class in CLASSES {
        let world = World::new();
        let id = world.create(1, class).await;
        let large = "x".repeat(250_000);
        for _ in 0..20 {
            world.write(id, &large).await.unwrap();
        }
        let commits = world.exchange(id).env.store.commits();
        assert!(world.exchange(id).collect(Some(0)).unwrap());
        assert_eq!((world.record_bytes(id), world.exchange(id).env.store.commits() - commits), (0, 2));
    }
}

#[tokio::test(start_paused = true)]
async fn a_closed_stream_leaves_the_disk_after_its_retention() {
    for class in CLASSES {
        let world = World::new();
        let id = world.create(1, class).await;
        world.write(id, "a customer's secret").await.unwrap();
        world.close(id).await;
        sleep(RETENTION / 2).await;
        assert!(world.volume.contains(b"a customer's secret"));
        sleep(RETENTION).await;
        assert!(!world.volume.contains(b"a customer's secret"));
        assert_eq!(world.get(&format!("/cbqs/broker-state?stream={id}")).await.0, 200);
    }
}

/// A writer of the document in the default lane.
struct Author<'a> {
    world: &'a World,
    id: Bytes32,
    key: SigningKey,
    admitted: AdmittedGrant,
}

impl<'a> Author<'a> {
    fn new(world: &'a World, id: Bytes32, seed: u8) -> Self {
        let (key, exchange) = (SigningKey::from_bytes(&[seed; 32]), world.exchange(id));
        let admitted = world.admit(id, seed, &[Verb::Append]);
        let query = format!(r#"{{"lanes":[],"documents":["{}"]}}"#, Bytes32::ZERO);
        assert!(heads::read(&exchange.broker, &admitted, query.as_bytes(), |_| Ok(None)).is_ok());
        Self { world, id, key, admitted }
    }

    /// Appends a record, and publishes a snapshot of `bytes` that covers it.
    async fn publish(&self, bytes: usize) -> Result<(), Denied> {
        self.world.write(self.id, "an edit").await.unwrap();
        let exchange = self.world.exchange(self.id);
        let last = exchange.broker.head().borrow().next_sequence - 1;
        let receipt = batches::checkpoint_covering(&*exchange.env.store, 0, last).unwrap().unwrap();
        let content = vec![7; bytes];
        let mut manifest = SnapshotManifest {
            context: receipt.context,
            stream_id: self.id,
            scope: SnapshotScope::Lane(Bytes32::ZERO),
            snapshot_hash: keccak256(&content),
            cbfs_reference: Bytes::new(vec![0]).unwrap(),
            covered_through: SnapshotCoverage::CheckpointReceiptDigest(receipt.digest()),
            encryption_generation: 0,
            provider_anchor: receipt.digest(),
            application_signature: Signature::ZERO,
        };
        manifest.application_signature = sign(&self.key, &manifest);
        let file = SnapshotFile {
            version: VersionOne,
            receipt,
            grant: self.admitted.grant.clone(),
            content: Bytes::new(content).unwrap(),
            manifest,
        };
        files::put(&exchange.env, &self.admitted, Bytes32::ZERO, &file.to_bytes())
    }

    /// The numbers of the stored snapshots, and how many batches can be read.
    fn stored(&self) -> (Vec<u64>, usize) {
        let exchange = self.world.exchange(self.id);
        let versions = files::versions(&exchange.env, Bytes32::ZERO).unwrap();
        let numbers =
            versions["versions"].as_array().unwrap().iter().map(|version| version["number"].as_u64().unwrap());
        (numbers.collect(), history::page(&exchange.broker, Bytes32::ZERO, None).unwrap().batches.len())
    }
}

#[tokio::test(start_paused = true)]
async fn history_outlives_another_members_snapshot_for_the_stated_time() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (author, other) = (Author::new(&world, id, 2), Author::new(&world, id, 3));
    for _ in 0..3 {
        author.publish(100_000).await.unwrap();
    }
    for _ in 0..2 {
        other.publish(0).await.unwrap();
    }
    sleep(Duration::from_secs(50)).await;
    assert_eq!((world.record_bytes(id), author.stored()), (0, (vec![1, 3, 5], 5)));
    assert!(files::get(&world.exchange(id).env, Bytes32::ZERO, Some(3)).unwrap().len() > 100_000);

    world.write(id, "in no snapshot").await.unwrap();
    sleep(Duration::from_secs(120)).await;
    assert_eq!(author.stored(), (vec![5], 1));
}

#[tokio::test(start_paused = true)]
async fn a_member_who_fills_their_share_leaves_room_for_another() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (greedy, other) = (Author::new(&world, id, 2), Author::new(&world, id, 3));
    greedy.publish(4 << 20).await.unwrap();
    greedy.publish(3 << 20).await.unwrap();
    for bytes in [11 << 19, 6 << 20] {
        assert!(matches!(greedy.publish(bytes).await, Err(Denied::Full(_))), "{bytes}");
    }
    other.publish(1 << 20).await.unwrap();
    assert_eq!(other.stored().0, [1, 2, 3]);
}
