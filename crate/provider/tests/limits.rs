//! The fixed limits of `pkg/docs/reference/limits.md` that only the provider shows. `pkg/test/limits.test.ts` names the test of each row.

use std::sync::Arc;
use std::time::Duration;

use remuda_broker::documents::Denied;
use remuda_broker::files::{self, Hashed};
use remuda_broker::quota::Budget;
use remuda_broker::record::StoredRecord;
use remuda_wire::chain::DeliveryClass::Fast;
use remuda_wire::grant::Verb;
use remuda_wire::{Bytes32, Payload};

use crate::world::{record, World};

#[tokio::test(start_paused = true)]
async fn a_closed_stream_makes_room_for_another() {
    let world = World::new();
    let first = world.create(0, Fast).await;
    for nonce in 1..10 {
        world.create(nonce, Fast).await;
    }
    assert!(world.try_create(10, Fast).await.is_err());
    world.close(first).await;
    world.create(10, Fast).await;
}

#[test]
fn the_default_budget_for_records_is_larger_and_no_raised_limit_shrinks_it() {
    assert_eq!(
        [1 << 20, 1 << 30, 2 << 30, 64 << 30].map(|limit| Budget::Records.size(limit)),
        [1 << 20, 32 << 30, 32 << 30, 64 << 30]
    );
    assert_eq!(Budget::Files.size(1 << 30), 1 << 30);
}

#[tokio::test(start_paused = true)]
async fn a_file_of_256_mib_is_refused_only_by_the_budget() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let (alice, env) = (world.admit(id, 2, &[Verb::Append]), &world.exchange(id).env);
    let begin = |size: u64, chunks: usize| {
        let bytes = [&[1][..], &size.to_be_bytes(), &vec![0; 32 * chunks]].concat();
        files::begin(env, &alice, Bytes32::ZERO, Hashed { bytes, hash: Bytes32::ZERO }, None)
    };
    assert!(matches!(begin(256 << 20, 512), Err(Denied::Full(_))));
    assert!(matches!(begin((256 << 20) + 1, 513), Err(Denied::Malformed(_))));
}

#[tokio::test(start_paused = true)]
async fn a_stream_keeps_32_mib_of_records_in_memory() {
    let world = World::new();
    let id = world.create(1, Fast).await;
    let exchange = world.exchange(id);
    let write = async |length: usize| {
        let payload = Payload::new(vec![7; length]).unwrap();
        exchange.write(StoredRecord { payload, ..record(&id, &Bytes32::ZERO, world.clock.now_ms()) }).await.unwrap();
        tokio::time::sleep(Duration::from_millis(150)).await;
    };
    write(1 << 20).await;
    let epoch = exchange.broker.head().borrow().epoch;
    let oldest = Arc::downgrade(&exchange.broker.batch_covering(epoch, 0).unwrap().unwrap());
    for _ in 1..32 {
        write(1 << 20).await;
    }
    assert_eq!(oldest.strong_count(), 1);
    write(1).await;
    assert_eq!(oldest.strong_count(), 0);
}
