//! Rights that change while a client runs.

use remuda_client::SubscriptionSpec;
use remuda_dev_provider::settings::{Class, Settings};
use remuda_position::outbox::OutboxState;
use remuda_session::Transports;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use super::provider::settings;
use super::world::{simulate, World};

const EITHER: [Transports; 2] = [Transports::LongPoll, Transports::WebSocket];

fn standard() -> Settings {
    Settings { class: Class::Standard, ..settings() }
}

/// Opens a client that may only list lanes. A renewal gives it every right.
async fn open_without_rights(world: &mut World, transports: Transports) -> usize {
    (world.transports, world.renews_grant) = (transports, true);
    let client = world.open_client(Vec::new());
    world.run_for(500).await;
    let holder = Bytes32(ed25519_dalek::SigningKey::from_bytes(&[7; 32]).verifying_key().to_bytes());
    let grant = world.provider.grant_of(&world.stream_id, &["LANE_ADMIN"], &holder, world.grant_ttl_ms);
    world.with_engine(client, |engine, now_ms| engine.offer_grant(grant.clone(), now_ms));
    world.run_for(500).await;
    client
}

#[test]
fn a_denied_append_succeeds_after_one_renewal() {
    for transports in EITHER {
        simulate(standard(), 80, async |world| {
            let client = open_without_rights(world, transports).await;
            let entries = [0, 0, 1].map(|lane| world.append(client, world.lanes[lane]));
            world.run_for(5_000).await;
            assert!(entries.iter().all(|entry| matches!(world.state(*entry), Some(OutboxState::Durable(_)))));
            assert_eq!((world.renewals, world.failures(client)), (1, Vec::new()));
        });
    }
}

#[test]
fn a_denied_subscription_opens_after_one_renewal() {
    for transports in EITHER {
        simulate(standard(), 81, async |world| {
            let client = open_without_rights(world, transports).await;
            let spec = SubscriptionSpec::StandardReplay(LaneScope::Any);
            let key = spec.key(&world.context, &world.stream_id);
            world.with_engine(client, |engine, _| {
                engine.subscribe(spec.clone());
            });
            world.run_for(5_000).await;
            let state = world.clients[client].engine.subscriptions()[&key].state();
            assert!(matches!(state, remuda_client::SubscriptionState::Live), "{state:?}");
            assert_eq!((world.renewals, world.failures(client)), (1, Vec::new()));
        });
    }
}

#[test]
fn appends_that_stay_denied_fail_after_one_renewal_together() {
    for transports in EITHER {
        simulate(standard(), 82, async |world| {
            let client = open_without_rights(world, transports).await;
            world.fail_renewals = u32::MAX;
            let entries = [0; 5].map(|lane| world.append(client, world.lanes[lane]));
            world.run_for(5_000).await;
            for entry in entries {
                let state = world.state(entry);
                assert!(
                    matches!(&state, Some(OutboxState::Failed(why)) if &*why.code == "provider/verb-denied"),
                    "{state:?}"
                );
            }
            assert_eq!(world.renewals, 1);
        });
    }
}
