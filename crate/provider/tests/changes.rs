//! The log of changes and the heads of lanes.

use remuda_wire::chain::DeliveryClass::Fast;
use remuda_wire::Bytes32;
use serde_json::{json, Value};
use tokio::time::{sleep, Duration};

use crate::world::{record, World, CLASSES};

fn owner() -> String {
    "00".repeat(20)
}

impl World {
    async fn post(&self, path: &str, body: Value) -> (u16, Value) {
        self.call("POST", path, body.to_string().into_bytes()).await
    }

    /// Reads to the end of the log, and moves the cursor.
    async fn changes(&self, cursor: &mut Value) -> Vec<Value> {
        let mut changes = Vec::new();
        loop {
            let (status, page) = self.post("/admin/changes", json!({ "owner": owner(), "cursor": cursor })).await;
            assert_eq!(status, 200, "{page}");
            changes.extend(page["changes"].as_array().unwrap().iter().cloned());
            *cursor = page["cursor"].clone();
            if page["hasMore"] == false {
                return changes;
            }
        }
    }

    async fn head(&self, owner: String, id: Bytes32) -> Value {
        let lanes = [[id.to_string(), Bytes32::ZERO.to_string()]];
        self.post("/admin/lane-heads", json!({ "owner": owner, "lanes": lanes })).await.1["heads"][0].clone()
    }
}

#[tokio::test(start_paused = true)]
async fn changes_and_heads_of_closed_streams_are_read_without_opening_or_writing() {
    for class in CLASSES {
        let (world, mut cursor) = (World::on_demand().await, Value::Null);
        let (quiet, busy) = (world.create(1, class).await, world.create(2, class).await);
        world.write(quiet, "first").await.unwrap();
        assert_eq!(world.changes(&mut cursor).await.len(), 3);
        for _ in 0..3 {
            world.write(busy, "again").await.unwrap();
        }
        world.rest().await;
        let changes = world.changes(&mut cursor).await;
        assert_eq!((changes.len(), &changes[0]["streamId"]), (1, &json!(busy.to_string())));
        let commits = world.registry.root().commits();
        assert_eq!(world.head(owner(), busy).await["last"]["place"], format!("{:032x}", 2));
        assert!(world.changes(&mut cursor).await.is_empty());
        assert_eq!((world.registry.loaded(), world.registry.root().commits()), (vec![], commits));
        world.touch(busy).await;
        assert!(world.changes(&mut cursor).await.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_before_publishing_loses_no_change_and_a_restart_adds_none() {
    for class in CLASSES {
        let (mut world, mut cursor) = (World::new(), Value::Null);
        let id = world.create(1, class).await;
        world.write(id, "published").await.unwrap();
        world.changes(&mut cursor).await;
        world.write(id, "only durable").await.unwrap();
        world.registry.release().unwrap();
        world.start();
        let changes = world.changes(&mut cursor).await;
        assert_eq!((changes.len(), &changes[0]["last"]["place"]), (1, &json!(format!("{:032x}", 1))));
        world.stop().await;
        world.start();
        assert!(world.changes(&mut cursor).await.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_log_comes_in_pages_and_a_deletion_replaces_it() {
    let (world, mut cursor) = (World::new(), Value::Null);
    let id = world.create(1, Fast).await;
    world.changes(&mut cursor).await;
    for number in 0..1_200_u16 {
        let mut lane = Bytes32::ZERO;
        lane.0[..2].copy_from_slice(&number.to_be_bytes());
        world.exchange(id).write(record(&id, &lane, world.clock.now_ms())).await.unwrap();
    }
    sleep(Duration::from_millis(150)).await;
    assert_eq!(world.changes(&mut cursor).await.len(), 1_200);
    assert_eq!(world.call("POST", &format!("/admin/streams/{id}/announce"), vec![]).await.0, 204);
    let again = world.changes(&mut cursor).await;
    assert_eq!((again.len(), &again[0]["lane"]), (1_201, &Value::Null));
    assert_eq!(world.call("DELETE", &format!("/admin/streams/{id}"), vec![]).await.0, 204);
    let deletion = [json!({ "streamId": id.to_string(), "isDeleted": true })];
    assert_eq!(world.changes(&mut cursor).await, deletion);
    assert_eq!(world.changes(&mut Value::Null).await, deletion);
}

#[tokio::test(start_paused = true)]
async fn another_owner_sees_nothing_and_bad_requests_are_refused() {
    let (world, mut cursor, other) = (World::new(), Value::Null, "11".repeat(20));
    let id = world.create(1, Fast).await;
    world.write(id, "private").await.unwrap();
    world.changes(&mut cursor).await;
    for cursor in [Value::Null, cursor] {
        let (_, page) = world.post("/admin/changes", json!({ "owner": other, "cursor": cursor })).await;
        assert_eq!(page["changes"], json!([]));
    }
    assert_eq!(world.head(other, id).await, Value::Null);
    for (path, body) in [
        ("/admin/changes", json!({ "owner": "00" })),
        ("/admin/changes", json!({ "owner": owner(), "cursor": "ff" })),
        ("/admin/lane-heads", json!({ "owner": owner(), "lanes": [["a", "b"]] })),
        ("/admin/lane-heads", json!({ "owner": owner(), "lanes": vec![[id.to_string(), id.to_string()]; 1_001] })),
    ] {
        assert_eq!(world.post(path, body).await.0, 400);
    }
    assert_eq!(world.call("POST", &format!("/admin/streams/{}/announce", Bytes32::ZERO), vec![]).await.0, 404);
}
