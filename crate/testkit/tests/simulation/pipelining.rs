//! Appends with `ordered: false` share a window. Ordered ones keep their place among them.

use remuda_broker::refusal::Code;
use remuda_position::outbox::AppendOrder::{self, Ordered, Unordered};
use remuda_session::Transports;

use super::outbox::{all_end, begun, of, CLASSES};
use super::schedules::{run_all, share, transports_of};
use super::world::{simulate, World};

pub fn append(world: &mut World, client: usize, order: AppendOrder, count: u64) {
    world.order = order;
    for _ in 0..count {
        world.append(client, world.lanes[0]);
    }
}

#[test]
fn unordered_appends_do_not_wait_for_each_other() {
    for (class, order) in CLASSES.into_iter().flat_map(|class| [(class, Ordered), (class, Unordered)]) {
        simulate(of(class), 1, async |world| {
            world.transports = Transports::WebSocket;
            let client = begun(world, class).await;
            append(world, client, order, 90);
            let mut in_flight = 0;
            let count = |world: &mut World| {
                in_flight = in_flight.max(world.clients[client].engine.outbox().sent);
                false
            };
            world.run_until(1_000, count).await;
            assert!(if order == Unordered { in_flight > 60 } else { in_flight == 1 }, "{in_flight} in flight");
            all_end(world, client).await;
            assert_eq!(world.check_appends(), Vec::<String>::new());
        });
    }
}

/// This is why the window is not the default.
#[test]
fn a_refusal_reorders_only_unordered_appends() {
    for (class, order) in CLASSES.into_iter().flat_map(|class| [(class, Ordered), (class, Unordered)]) {
        simulate(of(class), 2, async |world| {
            world.transports = Transports::WebSocket;
            let client = begun(world, class).await;
            world.provider.refuse(Code::RateLimited, 1);
            append(world, client, order, 5);
            all_end(world, client).await;
            assert_eq!(world.check_appends(), Vec::<String>::new());
            let is_in_order = world.appended.values().map(|it| it.client_message_id).eq(world.provider.messages());
            assert_eq!(is_in_order, order == Ordered);
        });
    }
}

#[test]
fn refusals_cuts_and_voids_keep_the_order_on_any_schedule() {
    run_all("pipelining", share(10), |seed| {
        let class = CLASSES[usize::from(seed.is_multiple_of(2))];
        simulate(of(class), seed, async |world| {
            world.transports = transports_of(seed);
            let client = begun(world, class).await;
            for _ in 0..8 {
                let (count, pause_ms) = (world.random.below(12), world.random.below(400));
                append(world, client, Unordered, count);
                append(world, client, Ordered, count % 3);
                world.run_for(pause_ms).await;
                match world.random.below(4) {
                    0 => world.provider.refuse(Code::RateLimited, 2),
                    1 => world.crash(client),
                    2 => {
                        world.provider.kill().await;
                        world.provider.restart();
                        all_end(world, client).await;
                    }
                    _ => {}
                }
            }
            all_end(world, client).await;
            // Two restarts in a row leave a gap, which can hide an outcome. `confirmation` tests that case.
            if world.failures(client).iter().any(|code| code == "provider/cursor-too-old") {
                assert!(world.check_appends_kept().0.iter().all(|code| code == "outbox/unverified"));
            } else {
                assert_eq!(world.check_appends(), Vec::<String>::new());
            }
        });
        []
    });
}
