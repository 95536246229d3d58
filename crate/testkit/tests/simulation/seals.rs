//! Appends that wait while the encryption generation changes (§9.4), where they are sealed anew.

use remuda_client::{Keyring, OpenedPayload, StalePolicy, SubscriptionSpec};
use remuda_dev_provider::operation::Operation;
use remuda_dev_provider::settings::{Class, Settings};
use remuda_position::outbox::OutboxState;
use remuda_position::StoredItemBody;
use remuda_verify::secret::SecretBytes;
use remuda_wire::record::RecordHeader;
use remuda_wire::scope::LaneScope;

use super::provider::settings;
use super::world::{simulate, World};

fn spec(class: Class) -> SubscriptionSpec {
    match class {
        Class::Standard => SubscriptionSpec::StandardReplay(LaneScope::Any),
        Class::Fast => SubscriptionSpec::FullStream,
    }
}

/// The generation and the text of every record, by a member who has every key.
fn read(world: &World, class: Class, keyring: &Keyring) -> Vec<(u64, String)> {
    let records =
        world.items(spec(class).key(&world.context, &world.stream_id)).into_iter().filter_map(|item| match item.body {
            StoredItemBody::StandardRecord(record) => Some((record.header, record.payload.to_vec())),
            StoredItemBody::Record(record) => Some((record.header, record.payload.to_vec())),
            _ => None,
        });
    let open = |(header, payload): (RecordHeader, Vec<u8>)| match keyring.open(&header, &payload) {
        OpenedPayload::Opened(text) => (header.encryption_generation, String::from_utf8(text).expect("text")),
        other => panic!("{other:?}"),
    };
    records.map(open).collect()
}

#[test]
fn what_waits_over_a_rotation_is_sealed_anew_once_its_key_is_here_and_keeps_its_place() {
    for class in [Class::Standard, Class::Fast] {
        simulate(Settings { class, encrypted: true, ..settings() }, 110, async |world| {
            let key = |generation: u8| SecretBytes::new([generation + 1; 32]);
            let mut all = Keyring::default();
            (0..2).for_each(|generation| all.insert(generation.into(), key(generation)).expect("the first"));
            let mut ours = Keyring::default();
            ours.insert(0, key(0)).expect("the first");
            world.keyring = Some(ours);
            // Activation withdraws every grant.
            (world.stale_appends, world.renews_grant) = (StalePolicy::Reseal, true);
            let client = world.open_client(vec![spec(class)]);
            world.run_for(500).await;
            let lane = world.lanes[0];
            let first = world.append(client, lane);
            assert!(world.run_until(10_000, |world| world.has_ended(first)).await, "{:?}", world.failures(client));
            // One that the provider refuses, and two that wait behind it.
            world.provider.operate(Operation::ActivateGeneration);
            // What is on its way when the grant ends may have been taken, and keeps its seal.
            assert!(world.run_until(60_000, |world| world.renewals > 0).await);
            world.run_for(5_000).await;
            let waiting = [lane; 3].map(|lane| world.append(client, lane));
            world.run_for(60_000).await;
            let states = waiting.map(|entry| world.state(entry));
            assert_eq!(
                states,
                [const { Some(OutboxState::Queued) }; 3],
                "there is no key yet: {:?}",
                world.failures(client)
            );
            assert!(world.clients[client].posts < 100, "and nothing is tried without one");
            // They wait through a crash too.
            world.crash(client);
            world.run_for(5_000).await;
            world.keyring.as_mut().expect("encrypted").insert(1, key(1)).expect("the first");
            world.with_engine(client, |engine, _| engine.tell_stale());
            let are_durable = |world: &mut World| {
                waiting.iter().all(|entry| matches!(world.state(*entry), Some(OutboxState::Durable(_))))
            };
            assert!(world.run_until(60_000, are_durable).await, "{:?}", world.failures(client));
            assert!(world.run_until(10_000, |world| read(world, class, &all).len() == 4).await);
            let read = read(world, class, &all);
            assert_eq!(read.iter().map(|(generation, _)| *generation).collect::<Vec<_>>(), [0, 1, 1, 1]);
            assert!(read.is_sorted_by_key(|(_, text)| text.clone()), "in the order of the lane: {read:?}");
            assert_eq!(world.check_appends(), Vec::<String>::new(), "each once, under its id");
        });
    }
}
