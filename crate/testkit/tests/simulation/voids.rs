//! Own appends that a fast stream acknowledged and lost (§12.1), where the application decides about them.

use remuda_client::{Event, SubscriptionSpec, VoidPolicy};
use remuda_dev_provider::settings::{Class, Settings};
use remuda_position::outbox::OutboxState;

use super::provider::settings;
use super::world::{simulate, World};

/// What the application was given, question by question.
fn asked(world: &World, client: usize) -> Vec<Vec<u64>> {
    let question = |event: &Event| match event {
        Event::Void(entries) => {
            for entry in entries {
                assert_eq!(entry.request, world.appended[&entry.number], "byte for byte");
            }
            Some(entries.iter().map(|entry| entry.number).collect())
        }
        _ => None,
    };
    world.clients[client].events.iter().filter_map(|(_, event)| question(event)).collect()
}

fn is_void(world: &World, entry: u64) -> bool {
    matches!(world.state(entry), Some(OutboxState::Void(_)))
}

#[test]
fn what_is_void_is_given_back_and_goes_again_only_when_the_application_says_so() {
    let settings = Settings { class: Class::Fast, batch_ms: Some(1_000), ..settings() };
    simulate(settings, 100, async |world| {
        world.void_appends = VoidPolicy::Return;
        let client = world.open_client(vec![SubscriptionSpec::FullStream]);
        world.run_for(500).await;
        let lanes = world.lanes.clone();
        let first = world.append(client, lanes[0]);
        assert!(world.run_until(10_000, |world| world.has_ended(first)).await);
        let lost = [lanes[0], lanes[1], lanes[2]].map(|lane| world.append(client, lane));
        let acknowledged = |world: &mut World| {
            lost.iter().all(|entry| matches!(world.state(*entry), Some(OutboxState::Provisional(_))))
        };
        assert!(world.run_until(900, acknowledged).await, "acknowledged before their batch");
        let marks = world.clients[client].engine.watermarks().expect("of epoch zero");
        assert_eq!((marks.broker_epoch, marks.provisional, marks.durable), (0, Some(3), Some(0)));
        world.provider.kill().await;
        world.provider.restart();
        assert!(world.run_until(60_000, |world| lost.iter().all(|entry| is_void(world, *entry))).await);
        world.run_for(100).await;
        assert_eq!(asked(world, client), [lost.to_vec()]);
        // Nothing of it goes by itself, and nothing that was appended later goes before it.
        let later = world.append(client, lanes[0]);
        let elsewhere = world.append(client, lanes[3]);
        world.run_for(600_000).await;
        assert!(lost.iter().all(|entry| is_void(world, *entry)));
        assert_eq!(world.state(later), Some(OutboxState::Queued));
        assert!(world.has_ended(elsewhere), "other lanes go on");
        // The process dies without a decision: the next one is asked.
        world.crash(client);
        world.run_for(5_000).await;
        assert_eq!(asked(world, client), [lost.to_vec(), lost.to_vec()]);
        assert_eq!(world.clients[client].engine.outbox().void, 3);
        world.with_engine(client, |engine, now_ms| engine.resend(lost[0], now_ms));
        world.with_engine(client, |engine, now_ms| engine.dismiss(lost[1], now_ms));
        world.with_engine(client, |engine, now_ms| engine.resend(lost[2], now_ms));
        let is_over = |world: &mut World| world.appended.keys().all(|entry| world.has_ended(*entry));
        assert!(world.run_until(60_000, is_over).await, "{:?}", world.failures(client));
        let dismissed = world.appended.remove(&lost[1]).expect("it was appended");
        assert!(!world.provider.messages().contains(&dismissed.client_message_id));
        assert_eq!(world.state(lost[1]), None);
        assert_eq!(world.check_appends(), Vec::<String>::new(), "each once, and every lane in its order");
    });
}
