//! Dead letters: each is an item once, with how it died, beside a consumer or alone, whatever breaks, and nothing else is one.

use std::collections::BTreeSet;

use clap::ValueEnum;
use remuda_client::{Decision, OpenedPayload, SubscriptionSpec, SubscriptionState};
use remuda_dev_provider::lie::{Lie, Part};
use remuda_position::{Death, ItemAssurance, PositionKey, StoredDeadLetter, StoredItemBody};
use remuda_session::Transports;
use remuda_verify::response::AnsweredResult;
use remuda_wire::group::DeliveryStateAction as Action;
use remuda_wire::preimage::keccak256;
use remuda_wire::record::StandardRecordId;
use remuda_wire::request::{RedriveRequest, RequestBody};
use remuda_wire::{Bytes32, ProviderEpoch};

use super::consumer::{clear, config, fill, lasting, Application, BOTH};
use super::schedules::{disturb, run_all, share, transports_of};
use super::standard::{keyring, standard};
use super::weather::Weather;
use super::world::{simulate, CrashAt, World};

fn letters(world: &World, key: PositionKey) -> Vec<StoredDeadLetter> {
    let letter = |item: remuda_position::StoredItem| match item.body {
        StoredItemBody::DeadLetter(letter) => {
            assert_eq!(item.assurance, ItemAssurance::GroupReceipt);
            letter
        }
        other => panic!("{other:?}"),
    };
    world.items(key).into_iter().map(letter).collect()
}

fn read(world: &mut World, app: &Application) -> PositionKey {
    world.subscribe(app.client, SubscriptionSpec::DeadLetters(app.group))
}

async fn until_there_are(world: &mut World, key: PositionKey, count: usize) -> Vec<StoredDeadLetter> {
    let there_are = world.run_until(120_000, |world| letters(world, key).len() >= count).await;
    assert!(there_are, "{:?} {:?}", letters(world, key), world.failures(0));
    let letters = letters(world, key);
    assert_eq!(letters.len(), count);
    letters
}

async fn reject(world: &mut World, app: &mut Application, sequence: u64) {
    app.until(world, |it| it.held.values().any(|held| held.record_id.sequence() == sequence)).await;
    let lease = app.lease_of(sequence);
    let reason_hash = keccak256(&sequence.to_be_bytes());
    assert_eq!(app.settle(world, lease, Decision::Reject { reason_hash }).await, Ok(Action::Reject));
}

async fn redrive(world: &mut World, app: &Application, death: &Death) -> Option<Bytes32> {
    let record_id = StandardRecordId { provider_epoch: ProviderEpoch, sequence: death.sequence };
    let request = RedriveRequest {
        stream_id: world.stream_id,
        lane_id: app.group.lane_id,
        group_id: app.group.group_id,
        record_id,
        terminal_cycle_id: death.cycle,
    };
    match world.ask(app.client, RequestBody::Redrive(request)).await {
        AnsweredResult::Delivery { state, .. } => state.successor_cycle_id,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_dead_letter_says_how_it_died_and_is_brought_back() {
    for transports in BOTH {
        simulate(clear(), 100, async |world| {
            world.transports = transports;
            let config = config(world, |config| config.max_attempts = 1);
            let mut app = Application::begin(world, config).await;
            fill(world, app.client, 4).await;
            app.given(world, &[(0, 1), (1, 1), (2, 1), (3, 1)]).await;
            reject(world, &mut app, 2).await;
            // Some died before anybody asked, and one after.
            let key = read(world, &app);
            until_there_are(world, key, 1).await;
            let lease = app.lease_of(0);
            assert_eq!(app.settle(world, lease, Decision::Nack { retry_after_ms: 0 }).await, Ok(Action::Nack));
            let [rejected, given_up] = &until_there_are(world, key, 2).await[..] else { panic!("two") };
            let Death { sequence, action, attempt, reason_hash, .. } = rejected.death;
            assert_eq!((sequence, action, attempt), (2, Action::Reject, 1));
            assert_eq!(reason_hash, Some(keccak256(&2_u64.to_be_bytes())));
            assert!(rejected.record.payload.starts_with(b"record "), "with its record");
            assert_eq!((given_up.death.sequence, given_up.death.action), (0, Action::Nack));
            assert!(given_up.death.kept_until_ms > given_up.death.died_at_ms);
            // It is given again, and dies again: that is another dead letter.
            let successor = redrive(world, &app, &rejected.death).await;
            app.until(world, |it| it.given.last() == Some(&(2, 1))).await;
            reject(world, &mut app, 2).await;
            let again = until_there_are(world, key, 3).await[2].death;
            assert_eq!((again.sequence, Some(again.cycle)), (2, successor));
            // Whoever comes back has them all, and is told none again.
            world.crash(app.client);
            app.held.clear();
            world.run_for(20_000).await;
            until_there_are(world, key, 3).await;
            assert!(app.is_at_tail(world));
            assert_eq!(world.failures(app.client), Vec::<String>::new());
        });
    }
}

#[test]
fn whoever_only_reads_dead_letters_is_leased_nothing() {
    for transports in BOTH {
        simulate(clear(), 101, async |world| {
            world.transports = transports;
            let config = config(world, |_| {});
            let mut app = Application::begin(world, config).await;
            fill(world, app.client, 1).await;
            reject(world, &mut app, 0).await;
            let key = read(world, &app);
            until_there_are(world, key, 1).await;
            // The consumer leaves, and the dead letters are read on.
            world.with_engine(app.client, |engine, now_ms| engine.unsubscribe(app.key, now_ms));
            fill(world, app.client, 3).await;
            world.run_for(20_000).await;
            app.read(world);
            assert_eq!(app.given, [(0, 1)], "nobody consumes");
            let death = letters(world, key)[0].death;
            redrive(world, &app, &death).await;
            world.run_for(5_000).await;
            assert!(app.is_at_tail(world), "the group is followed all the same");
            // Somebody does again.
            world.with_engine(app.client, |engine, _| engine.subscribe(SubscriptionSpec::Group(app.group)));
            app.until(world, |it| it.given.len() == 5).await;
            reject(world, &mut app, 0).await;
            until_there_are(world, key, 2).await;
            // Nobody wants either: neither is asked for.
            world.with_engine(app.client, |engine, now_ms| engine.unsubscribe(app.key, now_ms));
            world.with_engine(app.client, |engine, now_ms| engine.unsubscribe(key, now_ms));
            assert!(world.clients[app.client].engine.subscriptions().is_empty());
            assert_eq!(world.failures(app.client), Vec::<String>::new());
        });
    }
}

#[test]
fn the_payload_of_a_dead_letter_opens_under_its_key() {
    simulate(standard(), 102, async |world| {
        world.keyring = Some(keyring(world));
        let config = config(world, |_| {});
        let mut app = Application::begin(world, config).await;
        fill(world, app.client, 1).await;
        reject(world, &mut app, 0).await;
        let key = read(world, &app);
        let record = &until_there_are(world, key, 1).await[0].record;
        let opened = keyring(world).open(&record.header, &record.payload);
        assert!(matches!(opened, OpenedPayload::Opened(plain) if plain.starts_with(b"record ")));
        let sealed = remuda_client::Keyring::default().open(&record.header, &record.payload);
        assert_eq!(sealed, OpenedPayload::Sealed);
    });
}

#[test]
fn every_lie_about_dead_letters_is_caught() {
    for lie in Lie::value_variants().iter().filter(|lie| lie.part() == Part::DeadLetter) {
        for transports in BOTH {
            caught(*lie, transports);
        }
    }
}

fn caught(lie: Lie, transports: Transports) {
    simulate(clear(), 103, async |world| {
        world.transports = transports;
        let config = config(world, |_| {});
        let mut app = Application::begin(world, config).await;
        fill(world, app.client, 3).await;
        reject(world, &mut app, 0).await;
        let key = read(world, &app);
        let honest = until_there_are(world, key, 1).await;
        world.provider.tell(vec![lie], 0);
        reject(world, &mut app, 1).await;
        let state = |world: &World| world.clients[app.client].engine.subscriptions()[&key].state().clone();
        let failed = world.run_until(300_000, |world| state(world) == SubscriptionState::Failed).await;
        let failures = world.failures(app.client);
        assert!(failed && failures.iter().all(|code| code == lie.verdict()), "{lie:?}: {failures:?}");
        assert_eq!(letters(world, key), honest, "{lie:?}: nothing that is a lie is an item");
        // The group itself is none the worse for it, and an honest provider is believed again.
        let lease = app.lease_of(2);
        assert_eq!(app.settle(world, lease, Decision::Ack).await, Ok(Action::Ack));
        world.provider.tell(vec![], 0);
        world.with_engine(app.client, |engine, _| engine.subscribe(SubscriptionSpec::DeadLetters(app.group)));
        until_there_are(world, key, 2).await;
    });
}

/// Rejects whatever it is given.
fn work(world: &mut World, app: &mut Application) {
    for delivery in app.read(world) {
        let lease = delivery.lease.as_ref().expect("a lease").reference.lease_id;
        app.decide(world, lease, Decision::Reject { reason_hash: Bytes32::ZERO });
    }
}

/// Each record died, and is a dead letter once for each time that it did.
async fn bury_all(world: &mut World, app: &mut Application, key: PositionKey, count: u64) {
    world.weather = Weather::FAIR;
    world.crash_at = None;
    if !world.provider.is_running() {
        world.provider.restart();
    }
    let records = |world: &World| letters(world, key).iter().map(|it| it.death.sequence).collect::<BTreeSet<_>>();
    let mut waited = 0;
    while records(world) != (0..count).collect() || !app.is_at_tail(world) {
        world.with_engine(app.client, |engine, _| engine.subscribe(SubscriptionSpec::Group(app.group)));
        world.with_engine(app.client, |engine, _| engine.subscribe(SubscriptionSpec::DeadLetters(app.group)));
        work(world, app);
        world.run_for(1_000).await;
        waited += 1;
        assert!(waited < 900, "{:?} {:?}", records(world), world.failures(app.client));
    }
    let cycles: BTreeSet<_> = letters(world, key).iter().map(|it| it.death.cycle).collect();
    assert_eq!(cycles.len(), letters(world, key).len(), "none is there twice");
    for code in world.failures(app.client) {
        let blames = code.starts_with("verify/") && code != "verify/key-unresolved" || code.starts_with("protocol/");
        assert!(!blames || code == "protocol/challenge-expired", "an honest peer is accused of {code}");
    }
}

#[test]
fn a_crash_at_every_storage_step_of_a_reader_of_dead_letters() {
    let script = async |world: &mut World, crash_at: Option<CrashAt>| {
        let config = config(world, |config| {
            config.visibility_timeout_ms = 3_000;
            config.max_attempts = 100;
        });
        let mut app = Application::begin(world, config).await;
        let key = read(world, &app);
        world.storage_steps = 0;
        world.crash_at = crash_at;
        for _ in 0..3 {
            fill(world, app.client, 2).await;
            work(world, &mut app);
            world.run_for(500).await;
        }
        let steps = world.storage_steps;
        bury_all(world, &mut app, key, 6).await;
        steps
    };
    let steps = simulate(clear(), 104, async |world| script(world, None).await);
    assert!(steps >= 12, "{steps} steps");
    for step in 1..=steps {
        simulate(clear(), 104, async |world| script(world, Some(CrashAt(step))).await);
    }
}

fn schedule(seed: u64) -> [u32; 3] {
    simulate(clear(), seed, async |world| {
        world.transports = transports_of(seed);
        let mut app = Application::begin(world, lasting(world)).await;
        let key = read(world, &app);
        let mut counts = [0; 3];
        world.weather = Weather::FOUL;
        for _ in 0..20 {
            match world.random.below(8) {
                0..4 => {
                    let lane = world.lanes[0];
                    world.append(app.client, lane);
                    counts[0] += 1;
                }
                6 => {
                    let (gone, back) = (key, SubscriptionSpec::DeadLetters(app.group));
                    world.with_engine(app.client, |engine, now_ms| engine.unsubscribe(gone, now_ms));
                    world.with_engine(app.client, |engine, _| engine.subscribe(back));
                }
                action => disturb(world, app.client, action, &mut counts).await,
            }
            work(world, &mut app);
            let pause_ms = world.random.below(1_500);
            world.run_for(pause_ms).await;
        }
        world.weather = Weather::FAIR;
        let ended = |world: &mut World| world.appended.keys().all(|entry| world.has_ended(*entry));
        assert!(world.run_until(300_000, ended).await, "{:?}", world.failures(app.client));
        bury_all(world, &mut app, key, u64::from(counts[0])).await;
        counts
    })
}

#[test]
fn on_any_schedule_each_dead_letter_is_there_once() {
    let total = run_all("dead letters", share(5), schedule);
    assert!(total.iter().all(|count| *count > 5), "appends, crashes, restarts: {total:?}");
}
