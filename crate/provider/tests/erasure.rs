//! Erasure orders, on both classes.

use std::sync::Arc;

use remuda_broker::exchange::Exchange;
use remuda_broker::{erasure, range};
use remuda_store::conformance::{Cost, CountingCatalog};
use remuda_store::memory::MemoryCatalog;
use remuda_wire::chain::DeliveryClass::{self, Fast};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::{NamedRecord, Order, Target};
use remuda_wire::grant::Verb;
use remuda_wire::preimage::erased_record_digest;
use remuda_wire::range::{RangeEntry, RangeQuery, RangeStart, StreamPoint};
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, List, Payload, Signature, VersionOne};
use tokio::time::{sleep, Duration};

use crate::world::{open_on, record, World, CLASSES};

const LANE: Bytes32 = Bytes32::ZERO;

pub fn order(stream_id: Bytes32, lane_id: Bytes32, target: Target) -> Order {
    Order { stream_id, lane_id, at_ms: 1, target, asker: None, signature: Signature::ZERO }
}

fn order_for(exchange: &Exchange, sequence: u64) -> Order {
    let place = StreamPoint { broker_epoch: 0, next_sequence: sequence };
    let RecordDelivery { header, payload, .. } = exchange.record_at(place).unwrap().unwrap();
    let named = NamedRecord { place, digest: erased_record_digest(&header, &payload.hash()) };
    order(header.stream_id, header.lane_id, Target::Records(List::new(vec![named]).unwrap()))
}

/// Each record of a range read of the lane: its text, "erased" or "order".
fn read(world: &World, id: Bytes32, lane: Bytes32) -> Vec<String> {
    let (scope, start) = (LaneScope::Exact(lane), RangeStart::First);
    let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes: 1 << 20 };
    let page = range::read(&world.exchange(id), &world.admit(id, 2, &[Verb::Replay]).grant, &query, false).unwrap();
    let text = |RecordDelivery { header, payload, .. }: &RecordDelivery| match payload {
        Payload::Erased(_) => "erased".into(),
        _ if Order::in_record(header, payload).is_some() => "order".into(),
        _ => String::from_utf8_lossy(payload).into_owned(),
    };
    page.entries.iter().filter_map(|it| if let RangeEntry::Record(it) = it { Some(text(it)) } else { None }).collect()
}

async fn chat(class: DeliveryClass) -> (World, Bytes32) {
    let mut world = World::new();
    world.retention_ms = 86_400_000;
    let id = world.create(1, class).await;
    for text in ["first", "the password", "third"] {
        world.write(id, text).await.unwrap();
    }
    (world, id)
}

#[tokio::test(start_paused = true)]
async fn an_erased_record_leaves_the_reads_the_disk_and_the_budget() {
    for class in CLASSES {
        let (mut world, id) = chat(class).await;
        let exchange = world.exchange(id);
        assert_eq!(read(&world, id, LANE), ["first", "the password", "third"]);
        let order = order_for(&exchange, 1);
        for _ in 0..2 {
            assert_eq!(exchange.erase(vec![order.clone()]).await.unwrap(), Some(world.clock.now_ms()));
            assert_eq!(read(&world, id, LANE), ["first", "erased", "third", "order"]);
        }
        assert!(!world.volume.contains(b"the password") && world.volume.contains(b"third"));
        assert_eq!(erasure::page(&*exchange.env.store, Bytes32::ZERO).unwrap(), std::slice::from_ref(&order));
        assert_eq!(erasure::page(&*exchange.env.store, order.id()).unwrap(), []);
        drop(exchange);
        world.stop().await;
        world.start();
        assert_eq!(read(&world, id, LANE), ["first", "erased", "third", "order"]);
        sleep(Duration::from_millis(1)).await;
        world.exchange(id).collect(Some(0)).unwrap();
        assert_eq!(world.record_bytes(id), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn an_order_with_another_digest_erases_nothing() {
    for class in CLASSES {
        let (world, id) = chat(class).await;
        let named = NamedRecord { place: StreamPoint::START, digest: Bytes32([1; 32]) };
        let other = order(id, LANE, Target::Records(List::new(vec![named]).unwrap()));
        world.exchange(id).erase(vec![other]).await.unwrap();
        assert_eq!(read(&world, id, LANE), ["first", "the password", "third", "order"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_lane_ends_with_its_last_record_that_has_content() {
    for class in CLASSES {
        let (world, id) = chat(class).await;
        let exchange = world.exchange(id);
        for (erased, last) in [(2, Some(1)), (0, Some(1)), (1, None)] {
            exchange.erase(vec![order_for(&exchange, erased)]).await.unwrap();
            let heads = exchange.take_heads(false).unwrap();
            assert_eq!(heads.lanes[0].1.last.as_ref().map(|it| it.place.sequence), last);
            assert!(heads.erased.contains(&LANE));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_order_through_a_place_leaves_later_records_and_other_lanes() {
    let (world, id) = chat(Fast).await;
    let (exchange, lane) = (world.exchange(id), Bytes32([7; 32]));
    exchange.lanes.preset(&id, [lane].into_iter()).unwrap();
    for number in 0..1_500 {
        let (lane, text) = if number % 3 == 0 { (LANE, "kept") } else { (lane, "doomed") };
        let mut record = record(&id, &lane, world.clock.now_ms());
        record.payload = Payload::new(if number == 1_499 { "late" } else { text }.into()).unwrap();
        exchange.write(record).await.unwrap();
    }
    let through = Target::Through(StreamPoint { broker_epoch: 0, next_sequence: 3 + 1_498 });
    exchange.erase(vec![order(id, lane, through)]).await.unwrap();
    assert_eq!(read(&world, id, lane), [vec!["erased"; 999], vec!["late", "order"]].concat());
    assert_eq!(read(&world, id, LANE)[3..], ["kept"; 500]);
    assert!(!world.volume.contains(b"doomed"));
}

#[tokio::test(start_paused = true)]
async fn a_closed_stream_erases_too() {
    for class in CLASSES {
        let (world, id) = chat(class).await;
        world.close(id).await;
        let exchange = world.exchange(id);
        exchange.erase(vec![order_for(&exchange, 1)]).await.unwrap();
        assert!(!world.volume.contains(b"the password") && world.volume.contains(b"third"));
    }
}

async fn cost(class: DeliveryClass, history: u64) -> Cost {
    let (mut world, catalog) = (World::new(), Arc::new(CountingCatalog::new(Arc::new(MemoryCatalog::default()))));
    world.registry = open_on(catalog.clone(), &world.clock).unwrap();
    let id = world.create(1, class).await;
    let exchange = world.exchange(id);
    for _ in 0..history {
        exchange.write(record(&id, &LANE, world.clock.now_ms())).await.unwrap();
    }
    sleep(Duration::from_millis(150)).await;
    catalog.take();
    exchange.erase(vec![order_for(&exchange, history / 2)]).await.unwrap();
    catalog.take()
}

#[tokio::test(start_paused = true)]
async fn the_reads_of_an_erasure_do_not_grow_with_the_stream() {
    for class in CLASSES {
        assert_eq!(cost(class, 64).await.reads, cost(class, 640).await.reads);
    }
}
