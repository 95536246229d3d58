use remuda_store::conformance::Harness;
use remuda_store::embedded::Volume;
use remuda_wire::chain::DeliveryClass::Fast;
use serde_json::json;
use tokio::time::{sleep, Duration};

use crate::world::{open, World, CLASSES};

#[tokio::test(start_paused = true)]
async fn a_damaged_or_missing_stream_is_quarantined_and_can_be_deleted() {
    let mut world = World::new();
    let [healthy, cut, missing] =
        [world.create(1, Fast).await, world.create(2, Fast).await, world.create(3, Fast).await];
    world.stop().await;
    let file = world.volume.open(&format!("streams/{cut}/provider.redb")).unwrap();
    file.resize(file.size().unwrap() / 2).unwrap();
    world.volume.remove(&format!("streams/{missing}")).unwrap();
    world.start();

    world.write(healthy, "still served").await.unwrap();
    assert_eq!(world.get("/health").await, (200, json!({ "status": "degraded", "quarantined": 2 })));
    for (id, nonce) in [(cut, 2), (missing, 3)] {
        let (status, problem) = world.get(&format!("/cbqs/broker-state?stream={id}")).await;
        assert_eq!((status, &problem["code"]), (503, &json!("stream-quarantined")));
        assert_eq!(world.try_create(nonce, Fast).await, Err(json!("stream-exists")));
        assert_eq!(world.call("DELETE", &format!("/admin/streams/{id}"), Vec::new()).await.0, 204);
        assert_eq!(world.try_create(nonce, Fast).await, Err(json!("stream-deleted")));
        let (status, problem) = world.get(&format!("/cbqs/broker-state?stream={id}")).await;
        assert_eq!((status, &problem["code"]), (404, &json!("stream-deleted")));
    }
    assert_eq!(world.volume.list("streams").unwrap(), [healthy.to_string()]);
    assert_eq!(world.get("/health").await.1, json!({ "status": "ok" }));
}

#[tokio::test(start_paused = true)]
async fn compacting_gives_the_space_of_expired_records_back() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    for _ in 0..30 {
        world.write(id, &"x".repeat(100_000)).await.unwrap();
    }
    sleep(Duration::from_secs(9)).await;
    world.write(id, "kept").await.unwrap();
    sleep(Duration::from_secs(3)).await;
    let (kept, before) = (world.record_bytes(id), world.exchange(id).usage().unwrap().disk_bytes);
    let (status, answer) = world.call("POST", &format!("/admin/streams/{id}/compact"), Vec::new()).await;
    let after = world.exchange(id).usage().unwrap().disk_bytes;
    assert_eq!((status, answer), (200, json!({ "diskBytes": after, "freedBytes": before - after })));
    assert!(after < before && kept > 0 && world.record_bytes(id) == kept, "{before} to {after}");
}

#[tokio::test(start_paused = true)]
async fn a_lost_root_never_gets_a_new_key_beside_streams() {
    let world = World::new();
    world.create(1, Fast).await;
    world.stop().await;
    world.volume.open("provider.redb").unwrap().resize(0).unwrap();
    for _ in 0..2 {
        let error = open(&world.volume, &world.clock).err().expect("a refusal");
        assert!(error.to_string().contains("Restore it from a backup"), "{error}");
        world.volume.remove("provider.redb").unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_continues_after_a_full_disk_is_freed() {
    for class in CLASSES {
        let mut world = World::new();
        let id = world.create(1, class).await;
        world.write(id, "before").await.unwrap();
        world.volume.fail_after(Some(0));
        // A fast stream has answered provisionally, and must store the record later.
        assert_eq!(world.write(id, "provisional").await.is_ok(), class == Fast);
        sleep(Duration::from_secs(3)).await;
        assert!(world.write(id, "refused").await.is_err());
        assert_eq!(world.get("/health").await.0, 503);

        world.volume.fail_after(None);
        sleep(Duration::from_secs(3)).await;
        assert_eq!(world.get("/health").await.0, 200);
        world.write(id, "afterwards").await.unwrap();
        let stored = world.record_bytes(id);
        assert!(class != Fast || world.exchange(id).broker.head().borrow().next_sequence == 3);
        world.volume.crash();
        world.start();
        assert_eq!(world.record_bytes(id), stored);
    }
}

#[tokio::test(start_paused = true)]
async fn a_creation_that_fails_at_any_write_can_be_repeated() {
    for successes in (0..).step_by(7) {
        let world = World::new();
        world.volume.fail_after(Some(successes));
        let first = world.try_create(1, Fast).await;
        world.volume.fail_after(None);
        sleep(Duration::from_secs(11)).await;
        let second = world.try_create(1, Fast).await;
        assert!(second.is_ok() || second == Err(json!("stream-exists")), "after {successes} writes: {second:?}");
        assert_eq!(world.get("/admin/streams").await.1["streams"][0]["status"], "active", "after {successes} writes");
        world.stop().await;
        if first.is_ok() {
            break;
        }
    }
}
