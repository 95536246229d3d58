//! Appends to lanes that no working subscription follows.

use remuda_dev_provider::settings::Class;
use remuda_position::outbox::AppendOrder::{Ordered, Unordered};
use remuda_position::outbox::OutboxState;

use super::outbox::{all_end, begun, of};
use super::pipelining::append;
use super::provider::holding;
use super::provider::without_ranges;
use super::schedules::transports_of;
use super::world::simulate;

#[test]
fn a_writer_that_reloads_before_the_checkpoint_confirms_its_first_append() {
    for seed in 0..9 {
        simulate(holding(of(Class::Fast)), seed, async |world| {
            world.transports = transports_of(seed);
            world.write_some(3).await;
            let client = world.open_client(Vec::new());
            world.run_for(2_000).await;
            let entry = world.append(client, world.lanes[0]);
            while !matches!(world.state(entry), Some(OutboxState::Provisional(_))) {
                assert!(!world.has_ended(entry));
                world.run_for(1).await;
            }
            world.crash(client);
            world.clients[client].frozen_until_ms = world.now_ms() + 3_000;
            match seed / 3 {
                0 => world.provider.kill().await,
                1 => world.provider.stop().await,
                _ => {}
            }
            if !world.provider.is_running() {
                world.provider.restart();
            }
            all_end(world, client).await;
            assert_eq!(world.check_appends(), Vec::<String>::new(), "seed {seed}");
        });
    }
}

#[test]
fn a_writer_that_reloads_before_any_answer_does_not_repeat_its_first_appends() {
    for (seed, earlier) in (0..24).flat_map(|seed| [(seed, 0), (seed, 3)]) {
        simulate(of(Class::Fast), seed, async |world| {
            world.transports = transports_of(seed);
            world.write_some(earlier).await;
            let client = world.open_client(Vec::new());
            world.run_for(2_000).await;
            let first = world.append(client, world.lanes[0]);
            append(world, client, Ordered, 2);
            while world.state(first) != Some(OutboxState::Sent) {
                assert!(!world.has_ended(first));
                world.run_for(1).await;
            }
            world.run_for(seed * 2).await;
            world.crash(client);
            world.clients[client].frozen_until_ms = world.now_ms() + 3_000;
            all_end(world, client).await;
            assert_eq!(world.check_appends(), Vec::<String>::new(), "seed {seed}, {earlier} earlier records");
        });
    }
}

/// Without range reads a provider serves only the preceding epoch (§12.2.2), so two restarts halt the subscription until it accepts the gap.
#[test]
fn appends_settle_while_the_subscription_is_halted_at_a_gap() {
    for (seed, order) in (0..24).flat_map(|seed| [(seed, Ordered), (seed, Unordered)]) {
        simulate(without_ranges(), seed, async |world| {
            world.transports = transports_of(seed);
            let client = begun(world, Class::Fast).await;
            append(world, client, order, 6);
            world.run_for(seed * 3).await;
            for _ in 0..2 {
                world.provider.kill().await;
                world.provider.restart();
            }
            if seed.is_multiple_of(2) {
                world.crash(client);
            }
            all_end(world, client).await;
            // The first batch after a gap has no checkpoint to resume from.
            append(world, client, order, 1);
            all_end(world, client).await;
            // What became of the appends inside the gap cannot be shown.
            let across = world.check_appends_kept();
            assert!(across.0.iter().all(|code| code == "outbox/unverified"), "{across:?}");

            append(world, client, order, 6);
            world.run_for(seed * 3).await;
            world.crash(client);
            all_end(world, client).await;
            assert!(world.failures(client).contains(&"provider/cursor-too-old".to_owned()));
            assert_eq!(world.check_appends_kept(), across, "seed {seed}: later appends are durable, once each");
        });
    }
}
