//! Devices whose clocks are wrong: people have them, and the provider's counts.

use remuda_client::SubscriptionSpec;
use remuda_dev_provider::settings::{Class, Settings};
use remuda_position::outbox::OutboxState;
use remuda_session::Transports;
use remuda_wire::scope::LaneScope;

use super::honest::three_lanes;
use super::provider::settings;
use super::world::simulate;

pub const HOUR_MS: i64 = 3_600_000;
const WRONG: [i64; 4] = [-20 * HOUR_MS, -HOUR_MS, HOUR_MS, 20 * HOUR_MS];

#[test]
fn a_device_that_is_hours_off_connects_without_a_failure() {
    for transports in [Transports::WebSocket, Transports::LongPoll] {
        for ahead_ms in WRONG {
            simulate(settings(), 70, async |world| {
                (world.ahead_ms, world.transports) = (ahead_ms, transports);
                let client = world.open_client(vec![three_lanes(world)]);
                world.run_for(500).await;
                world.write_some(10).await;
                assert!(world.run_until(5_000, |world| world.caught_up(client)).await, "{ahead_ms}");
                assert_eq!(world.failures(client), Vec::<String>::new(), "{ahead_ms}");
                let off_ms = world.clients[client].provider_ms(world.now_ms()).abs_diff(world.now_ms());
                assert!(off_ms < 60_000, "{ahead_ms}: still {off_ms} ms off");
            });
        }
    }
}

#[test]
fn what_it_appends_to_a_standard_stream_is_dated_by_the_providers_clock() {
    for ahead_ms in WRONG {
        simulate(Settings { class: Class::Standard, ..settings() }, 71, async |world| {
            world.ahead_ms = ahead_ms;
            let client = world.open_client(vec![SubscriptionSpec::StandardReplay(LaneScope::Any)]);
            world.run_for(500).await;
            let entry = world.append(client, world.lanes[0]);
            let is_durable = |state| matches!(state, None | Some(OutboxState::Durable(_)));
            assert!(world.run_until(5_000, |world| is_durable(world.state(entry))).await, "{ahead_ms}");
            assert_eq!(world.failures(client), Vec::<String>::new(), "{ahead_ms}");
        });
    }
}

#[test]
fn its_grant_is_renewed_by_the_providers_clock() {
    for ahead_ms in WRONG {
        simulate(settings(), 72, async |world| {
            (world.ahead_ms, world.renews_grant, world.grant_ttl_ms) = (ahead_ms, true, 3_600_000);
            let client = world.open_client(vec![three_lanes(world)]);
            world.run_for(500).await;
            world.write_some(1).await;
            world.run_for(1_000).await;
            let asked_at_first = world.renewals;
            assert!(asked_at_first <= 1, "{ahead_ms}");
            world.run_for(50 * 60_000).await;
            assert_eq!(world.renewals, asked_at_first, "{ahead_ms}: it is good for an hour");
            world.run_for(20 * 60_000).await;
            assert_eq!(world.renewals, asked_at_first + 1, "{ahead_ms}");
            assert_eq!(world.failures(client), Vec::<String>::new(), "{ahead_ms}");
        });
    }
}

#[test]
fn a_clock_that_is_set_forward_is_learned_again_without_a_stated_time() {
    for transports in [Transports::WebSocket, Transports::LongPoll] {
        simulate(settings(), 73, async |world| {
            (world.ahead_ms, world.transports) = (-HOUR_MS, transports);
            let client = world.open_client(vec![three_lanes(world)]);
            world.run_for(500).await;
            world.write_some(10).await;
            assert!(world.run_until(5_000, |world| world.caught_up(client)).await);
            world.clients[client].ahead_ms = 0;
            world.with_engine(client, |engine, now_ms| engine.handle_clock_step(0, true, now_ms));
            world.run_for(5_000).await;
            assert!(world.clients[client].provider_ms(world.now_ms()).abs_diff(world.now_ms()) < 60_000);
        });
    }
}
