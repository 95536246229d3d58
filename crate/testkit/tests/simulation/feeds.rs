//! Many subscriptions share a feed, and each still gets exactly its own records.

use clap::ValueEnum;
use remuda_client::{Start, SubscriptionSpec, SubscriptionState};
use remuda_dev_provider::lie::{Lie, Part};
use remuda_position::{Boundary, PositionKey};
use remuda_session::Transports;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use super::faults::{check_nobody_is_accused, settle_and_check};
use super::honest::three_lanes;
use super::lies::assert_evidence;
use super::provider::{settings, without_ranges};
use super::schedules::{run_all, share, transports_of};
use super::weather::Weather;
use super::world::{simulate, World};

fn lane_spec(lane: Bytes32) -> SubscriptionSpec {
    SubscriptionSpec::scoped(LaneScope::Exact(lane)).expect("one lane")
}

/// One subscription for each of six lanes, one for three of them, and one for each of `unused` lanes without records.
fn specs(world: &World, unused: u16) -> Vec<SubscriptionSpec> {
    let unused = (0..unused).map(|number| Bytes32(std::array::from_fn(|at| number.to_be_bytes()[at % 2])));
    let lanes = world.provider.lanes().into_iter().take(6).chain(unused);
    lanes.map(lane_spec).chain([three_lanes(world)]).collect()
}

fn key_of(world: &World, spec: &SubscriptionSpec) -> PositionKey {
    spec.key(&world.provider.context(), &world.provider.stream_id())
}

/// The specifications of the client's internal subscriptions.
fn feeds(world: &World, client: usize) -> Vec<SubscriptionSpec> {
    let subscriptions = world.clients[client].engine.subscriptions().values();
    subscriptions.filter(|it| it.is_internal()).map(|it| it.spec().clone()).collect()
}

/// Opens a client, and waits until each of its subscriptions has a checkpoint.
async fn open(world: &mut World, specs: &[SubscriptionSpec]) -> usize {
    let client = world.open_client(specs.to_vec());
    world.run_for(1_000).await;
    world.write_some(3).await;
    let has_begun = |world: &mut World| world.provider.head().next_sequence > 0 && world.caught_up(client);
    assert!(world.run_until(60_000, has_begun).await, "{:?}", world.failures(client));
    client
}

/// Returns how many appends there were, and how many of them are repeated.
fn schedule(seed: u64) -> [u32; 2] {
    let mut settings = settings();
    settings.poll_ms = 5_000;
    settings.session_ms = 60_000;
    simulate(settings, seed, async |world| {
        world.transports = transports_of(seed);
        world.states_time = world.random.chance(500);
        // With the unused lanes, the feed follows the whole stream.
        let unused = if world.random.chance(500) { 0 } else { 3 };
        let specs = specs(world, unused);
        let client = open(world, &specs).await;
        let lanes = world.provider.lanes();
        let mut latecomer = None;
        world.weather = if seed % 4 < 2 { Weather::FOUL } else { Weather::FAIR };
        for _ in 0..40 {
            let number = usize::try_from(world.random.below(6)).expect("few");
            match world.random.below(12) {
                0..3 => world.write_some(3).await,
                3 | 4 => drop(world.append(client, lanes[number])),
                5 => world.crash(client),
                6 if world.provider.is_running() => {
                    if number < 3 {
                        world.provider.kill().await;
                    } else {
                        world.provider.stop().await;
                    }
                    world.run_for(500).await;
                    world.provider.restart();
                }
                7 => {
                    let key = key_of(world, &specs[number]);
                    world.with_engine(client, |engine, now_ms| engine.unsubscribe(key, now_ms));
                    world.write_some(3).await;
                }
                8 => latecomer = latecomer.or(Some(specs[number].clone())),
                9 => world.run_for(35_000).await,
                _ => world.weather.slow_disk_ms = world.random.below(2) * world.random.below(500),
            }
            let pause_ms = world.random.below(1_500);
            world.run_for(pause_ms).await;
            for spec in &specs {
                world.with_engine(client, |engine, _| engine.subscribe(spec.clone()));
            }
            if let Some(spec) = latecomer.clone() {
                world.with_engine(client, |engine, _| engine.subscribe_from(spec, Start::First));
            }
        }
        let subscribe =
            |world: &mut World, spec| world.with_engine(client, |it, _| it.subscribe_from(spec, Start::First));
        world.weather = Weather::FAIR;
        world.run_for(60_000).await;
        let latecomer = latecomer.map(|spec| (spec.scope(), subscribe(world, spec)));
        let repeated = settle_and_check(world, client, &specs).await;
        if let Some((scope, key)) = latecomer {
            world.check(key, &scope);
        }
        check_nobody_is_accused(world, client);
        [world.appended.len(), repeated].map(|count| u32::try_from(count).expect("few"))
    })
}

#[test]
fn on_any_schedule_each_member_gets_its_records_once() {
    let [appends, repeated] = run_all("feeds", share(12), schedule);
    assert!(repeated * 2_000 <= appends.max(2_000), "{repeated} of {appends} appends are repeated");
}

#[test]
fn more_subscriptions_than_a_session_takes_share_one_at_the_provider() {
    simulate(settings(), 1, async |world| {
        let specs = specs(world, 300);
        let client = open(world, &specs).await;
        assert_eq!(feeds(world, client), [SubscriptionSpec::FullStream]);
        assert_eq!(settle_and_check(world, client, &specs).await, 0);
        assert_eq!(world.failures(client), Vec::<String>::new());
    });
}

#[test]
fn without_range_reads_live_subscriptions_move_to_a_feed_of_their_lanes() {
    simulate(without_ranges(), 2, async |world| {
        world.transports = Transports::WebSocket;
        let specs = specs(world, 6);
        let client = open(world, &specs).await;
        let lanes: Vec<_> = feeds(world, client).iter().map(|it| it.scope().lanes().map(<[_]>::len)).collect();
        assert_eq!(lanes, [Some(12)]);
        assert_eq!(settle_and_check(world, client, &specs).await, 0);
    });
}

#[test]
fn a_batch_writes_only_the_members_that_it_has_records_for() {
    simulate(settings(), 3, async |world| {
        let specs = specs(world, 20);
        let client = open(world, &specs).await;
        world.run_for(60_000).await;
        let revisions = |world: &World| -> Vec<_> {
            specs.iter().map(|spec| world.position(key_of(world, spec)).expect("a position").revision()).collect()
        };
        let before = revisions(world);
        let lane = *world.provider.lanes().iter().take(6).find(|it| !three_lanes(world).scope().contains(it)).unwrap();
        for _ in 0..5 {
            world.write(lane).await;
            world.run_for(1_000).await;
        }
        let moved = revisions(world).iter().zip(&before).filter(|(now, before)| now != before).count();
        assert_eq!(moved, 1);
        assert!(world.run_until(30_000, |world| world.caught_up(client)).await, "the quiet ones are stored later");
    });
}

#[test]
fn quiet_members_store_what_the_feed_has_verified_when_its_session_ends() {
    for slow_disk_ms in [0, 3_000] {
        simulate(settings(), 6, async |world| {
            let specs = specs(world, 0);
            let client = open(world, &specs).await;
            world.weather.slow_disk_ms = slow_disk_ms;
            world.write(world.provider.lanes()[5]).await;
            world.run_for(1_000).await;
            let head = world.provider.head();
            let keys: Vec<_> = specs.iter().map(|spec| key_of(world, spec)).collect();
            world.provider.kill().await;
            world.run_for(15_000).await;
            for key in keys {
                let stored = Boundary::stored(key, world.position(key).expect("a position"));
                assert_eq!(stored.point(), Some(head), "{slow_disk_ms} ms: {:?}", world.failures(client));
            }
        });
    }
}

#[test]
fn a_feed_of_the_whole_stream_goes_back_to_the_lanes_of_its_last_members() {
    simulate(settings(), 7, async |world| {
        let specs = specs(world, 6);
        let client = open(world, &specs).await;
        assert_eq!(feeds(world, client), [SubscriptionSpec::FullStream]);
        for spec in &specs[1..] {
            let key = key_of(world, spec);
            world.with_engine(client, |engine, now_ms| engine.unsubscribe(key, now_ms));
            world.write_some(2).await;
        }
        world.run_for(1_000).await;
        let [feed] = &feeds(world, client)[..] else { panic!("one feed") };
        assert!(feed.scope().lanes().is_some_and(|lanes| lanes.len() <= 4), "{feed:?}");
        assert_eq!(settle_and_check(world, client, &specs[..1]).await, 0);
    });
}

#[test]
fn a_feed_closes_with_its_last_member() {
    simulate(settings(), 4, async |world| {
        let specs = specs(world, 0);
        let client = open(world, &specs).await;
        assert_eq!(feeds(world, client).len(), 1);
        for spec in &specs {
            let state = world.clients[client].engine.subscriptions()[&key_of(world, spec)].state();
            assert_eq!(*state, SubscriptionState::Live);
            let key = key_of(world, spec);
            world.with_engine(client, |engine, now_ms| engine.unsubscribe(key, now_ms));
        }
        world.run_for(100).await;
        assert!(world.clients[client].engine.subscriptions().is_empty());
    });
}

/// Returns the code that every member has failed with.
fn verdict_of(lie: Lie, unused: u16) -> String {
    simulate(settings(), 5, async |world| {
        let specs = specs(world, unused);
        let client = open(world, &specs).await;
        world.provider.tell(vec![lie], 2);
        let have_failed = |world: &World| {
            world.clients[client].engine.subscriptions().values().all(|it| *it.state() == SubscriptionState::Failed)
        };
        for _ in 0..100 {
            if have_failed(world) {
                break;
            }
            world.write_some(12).await;
            world.run_for(500).await;
        }
        assert!(have_failed(world), "{lie:?}: {:?}", world.failures(client));
        let engine = &world.clients[client].engine;
        let (failure, _) = engine.subscriptions()[&key_of(world, &specs[0])].failure().expect("a failure");
        assert_evidence(engine, failure, Some(world.authority));
        assert!(world.failures(client).iter().all(|code| *code == failure.code), "{:?}", world.failures(client));
        failure.code.clone()
    })
}

#[test]
fn a_lie_to_the_feed_fails_every_member_with_evidence() {
    for lie in Lie::value_variants().iter().filter(|lie| lie.part() == Part::Fast) {
        assert_eq!(verdict_of(*lie, 0), lie.verdict());
    }
    assert_eq!(verdict_of(Lie::WithholdRecord, 3), "verify/batch-incomplete");
    assert_eq!(verdict_of(Lie::WrongKey, 3), "verify/signature");
}

#[test]
fn on_long_poll_a_feed_opens_beside_a_subscription_that_holds_the_poll() {
    simulate(settings(), 8, async |world| {
        world.transports = Transports::LongPoll;
        let client = world.open_client(vec![SubscriptionSpec::FullStream]);
        world.write_some(12).await;
        world.run_for(2_000).await;
        for spec in specs(world, 0) {
            world.subscribe(client, spec);
            world.run_for(2_000).await;
        }
        for _ in 0..20 {
            world.run_for(100).await;
            let subscriptions = world.clients[client].engine.subscriptions();
            assert!(subscriptions.values().all(|it| *it.state() == SubscriptionState::Live));
            assert!(subscriptions.values().any(|it| it.is_internal()));
        }
    });
}
