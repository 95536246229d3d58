use remuda_broker::documents::{files, Denied};
use remuda_broker::table::{Cell, Table};
use remuda_registry::config::FOREVER_MS;
use remuda_wire::chain::DeliveryClass::Fast;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;
use tokio::time::{sleep, Duration};

use crate::author::Author;
use crate::peer::Peer;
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

#[tokio::test(start_paused = true)]
async fn kept_records_stay_for_years_and_leave_a_month_after_their_stream_is_closed() {
    for class in CLASSES {
        let mut world = World::new();
        world.retention_ms = FOREVER_MS;
        let id = world.create(1, class).await;
        world.write(id, "a customer's secret").await.unwrap();
        let bytes = world.record_bytes(id);
        world.step_clock(50 * YEAR_MS);
        assert!(!world.exchange(id).collect(None).unwrap());
        assert_eq!(world.record_bytes(id), bytes);
        world.close(id).await;
        for (days, is_stored) in [(0, true), (29, true), (2, false)] {
            world.step_clock(days * 86_400_000);
            world.exchange(id).collect(None).unwrap();
            assert_eq!(world.volume.contains(b"a customer's secret"), is_stored, "{class:?}, {days}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn history_outlives_another_members_snapshot_for_the_stated_time() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (author, other) = (Author::new(&world, id, Bytes32::ZERO, 2), Author::new(&world, id, Bytes32::ZERO, 3));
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
    let (greedy, other) = (Author::new(&world, id, Bytes32::ZERO, 2), Author::new(&world, id, Bytes32::ZERO, 3));
    // A share applies once a second member has opened a session.
    Peer::connect_as(&world, &world.exchange(id), LaneScope::Any, 3).await;
    greedy.publish(4 << 20).await.unwrap();
    greedy.publish(3 << 20).await.unwrap();
    for bytes in [11 << 19, 6 << 20] {
        assert!(matches!(greedy.publish(bytes).await, Err(Denied::Full(_))), "{bytes}");
    }
    other.publish(1 << 20).await.unwrap();
    assert_eq!(other.stored().0, [1, 2, 3]);
}

#[tokio::test(start_paused = true)]
async fn records_that_are_archived_after_their_history_has_ended_are_deleted() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let author = Author::new(&world, id, Bytes32::ZERO, 2);
    author.publish(10).await.unwrap();
    // Upkeep has visited the snapshot while its record was still retained.
    forget_ages(&world, id, false);
    sleep(Duration::from_secs(120)).await;
    assert_eq!(author.stored(), (vec![1], 0));
}

#[tokio::test(start_paused = true)]
async fn the_history_of_an_earlier_release_expires() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let [author, other] = [2, 3].map(|seed| Author::new(&world, id, Bytes32::ZERO, seed));
    author.publish(10).await.unwrap();
    other.publish(10).await.unwrap();
    sleep(2 * RETENTION).await;
    forget_ages(&world, id, true);
    assert_eq!(author.stored(), (vec![1, 2], 2));
    sleep(Duration::from_secs(120)).await;
    assert_eq!(author.stored(), (vec![2], 0));
}

fn forget_ages(world: &World, id: Bytes32, is_earlier_release: bool) {
    let (exchange, ages) = (world.exchange(id), Table::<(u64, Bytes32, u64), bool>::new("snapshot-ages"));
    exchange.collect(None).unwrap();
    let forget = |transaction: &remuda_store::Transaction<'_>| {
        ages.all(transaction).for_each(|row| ages.delete(transaction, row.unwrap().0));
        if is_earlier_release {
            Cell::<bool>::new("snapshots-scheduled").delete(transaction);
        }
        Ok(())
    };
    exchange.env.write(forget).unwrap();
}
