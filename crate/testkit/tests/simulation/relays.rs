//! Many subscriptions to a standard stream share a feed, and each still gets exactly its own records.

use remuda_client::{Start, SubscriptionSpec, SubscriptionState};
use remuda_dev_provider::lie::Lie;
use remuda_dev_provider::settings::Settings;
use remuda_position::PositionKey;
use remuda_session::Transports;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use super::faults::check_nobody_is_accused;
use super::lies::assert_evidence;
use super::schedules::{run_all, share, transports_of};
use super::standard::{standard, stored};
use super::weather::Weather;
use super::world::{simulate, World};

fn settings() -> Settings {
    Settings { encrypted: false, session_ms: 60_000, ..standard() }
}

/// One subscription for each of six lanes, one for three of them, and one for each of `unused` lanes without records.
fn specs(world: &World, unused: u16) -> Vec<SubscriptionSpec> {
    let unused = (0..unused).map(|number| Bytes32(std::array::from_fn(|at| number.to_be_bytes()[at % 2])));
    let lanes = world.provider.lanes().into_iter().take(6).chain(unused);
    lanes.map(LaneScope::Exact).chain([world.provider.scope(3)]).map(SubscriptionSpec::StandardReplay).collect()
}

fn key_of(world: &World, spec: &SubscriptionSpec) -> PositionKey {
    spec.key(&world.provider.context(), &world.provider.stream_id())
}

fn feed_count(world: &World, client: usize) -> usize {
    world.clients[client].engine.subscriptions().values().filter(|it| it.is_internal()).count()
}

async fn catch_up(world: &mut World, client: usize) {
    let is_caught_up = |world: &mut World| {
        let subscriptions = world.clients[client].engine.subscriptions().values();
        subscriptions.filter(|it| !it.is_internal()).all(|it| it.is_caught_up() == Some(true))
    };
    assert!(world.run_until(300_000, is_caught_up).await, "{:?}", world.failures(client));
}

/// Compares each subscription with one to all lanes, which opens only now.
async fn check(world: &mut World, client: usize, specs: &[SubscriptionSpec]) {
    world.run_for(1_000).await;
    let all = world.subscribe(client, SubscriptionSpec::StandardReplay(LaneScope::Any));
    catch_up(world, client).await;
    let all = stored(world, all);
    assert!(!all.is_empty());
    for spec in specs {
        let own: Vec<_> = all.iter().filter(|it| spec.scope().contains(&it.header.lane_id)).cloned().collect();
        assert_eq!(stored(world, key_of(world, spec)), own);
    }
}

/// Returns in how many of its steps there was a feed.
fn schedule(seed: u64) -> [u32; 1] {
    simulate(settings(), seed, async |world| {
        world.transports = transports_of(seed);
        let specs = specs(world, 3);
        let client = world.open_client(specs.clone());
        let lanes = world.provider.lanes();
        let mut fed_steps = 0;
        world.weather = if seed % 4 < 2 { Weather::FOUL } else { Weather::FAIR };
        for _ in 0..40 {
            let number = usize::try_from(world.random.below(6)).expect("few");
            match world.random.below(12) {
                0..3 => world.write_some(3).await,
                3 | 4 => drop(world.append(client, lanes[number])),
                5 => world.crash(client),
                6 if world.provider.is_running() => {
                    world.provider.kill().await;
                    world.run_for(500).await;
                    world.provider.restart();
                }
                7 | 8 => {
                    let key = key_of(world, &specs[number]);
                    world.with_engine(client, |engine, now_ms| engine.unsubscribe(key, now_ms));
                    // After many records, it is too far from the feed.
                    let count = if world.random.chance(100) { 300 } else { 3 };
                    world.write_some(count).await;
                }
                9 => world.run_for(35_000).await,
                _ => world.weather.slow_disk_ms = world.random.below(2) * world.random.below(500),
            }
            let pause_ms = world.random.below(1_500);
            world.run_for(pause_ms).await;
            fed_steps += u32::from(feed_count(world, client) > 0);
            for spec in &specs {
                world.with_engine(client, |engine, _| engine.subscribe(spec.clone()));
            }
        }
        world.weather = Weather::FAIR;
        world.run_for(200_000).await;
        for spec in &specs {
            world.with_engine(client, |engine, _| engine.subscribe(spec.clone()));
        }
        catch_up(world, client).await;
        world.write_some(20).await;
        check(world, client, &specs).await;
        check_nobody_is_accused(world, client);
        [fed_steps]
    })
}

#[test]
fn on_any_schedule_each_member_gets_its_records_once() {
    let [fed_steps] = run_all("relays", share(12), schedule);
    assert!(fed_steps > 0);
}

#[test]
fn more_subscriptions_than_a_session_takes_share_few_at_the_provider() {
    simulate(settings(), 1, async |world| {
        let specs = specs(world, 600);
        world.write_some(600).await;
        let client = world.open_client(specs.clone());
        catch_up(world, client).await;
        assert!((2..=3).contains(&feed_count(world, client)), "{} feeds", feed_count(world, client));
        world.write_some(20).await;
        check(world, client, &specs).await;
        assert_eq!(world.failures(client), Vec::<String>::new());
    });
}

#[test]
fn a_member_whose_range_leaves_its_records_out_asks_the_session_for_them() {
    simulate(settings(), 4, async |world| {
        world.write_some(30).await;
        world.provider.tell(vec![Lie::ForgeReceiptKey], 0);
        let client = world.open_client(specs(world, 0));
        world.run_for(10_000).await;
        let mut members = world.clients[client].engine.subscriptions().values();
        assert!(members.all(|it| it.failure().is_some_and(|(failure, _)| failure.code == "verify/signature")));
    });
}

#[test]
fn members_go_on_when_the_cursor_of_their_feed_has_expired() {
    simulate(Settings { retention_ms: Some(60_000), session_ms: 3_600_000, ..settings() }, 3, async |world| {
        let mut specs = specs(world, 0);
        let busy = specs.remove(5);
        let client = world.open_client(specs);
        catch_up(world, client).await;
        let lane = world.provider.lanes()[5];
        world.write(lane).await;
        world.run_for(200_000).await;
        world.provider.collect();
        world.write(lane).await;
        let key = world.with_engine(client, |engine, _| engine.subscribe_from(busy, Start::Now));
        catch_up(world, client).await;
        world.write(lane).await;
        world.run_for(1_000).await;
        assert_eq!(stored(world, key).len(), 1);
        assert_eq!((feed_count(world, client), world.failures(client)), (1, Vec::new()));
    });
}

#[test]
fn a_member_notices_each_lie_to_the_feed() {
    // A subscription to named lanes follows no global chain, so it notices a withheld record in its lane.
    let lies = [
        (Lie::WithholdReceipt, "verify/lane-chain"),
        (Lie::BreakLaneChain, "verify/lane-chain"),
        (Lie::ForgeReceiptKey, "verify/signature"),
    ];
    for (lie, verdict) in lies {
        simulate(settings(), 5, async |world| {
            for lane in world.provider.lanes() {
                world.write(lane).await;
            }
            let specs = specs(world, 0);
            let client = world.open_client(specs);
            catch_up(world, client).await;
            assert_eq!(feed_count(world, client), 1);
            // The feed first repeats records that its members have.
            world.run_for(1_000).await;
            world.provider.tell(vec![lie], 2);
            for _ in 0..10 {
                world.write_some(12).await;
                world.run_for(500).await;
            }
            let engine = &world.clients[client].engine;
            let failed = engine.subscriptions().values().find(|it| *it.state() == SubscriptionState::Failed);
            let (failure, _) = failed.and_then(|it| it.failure()).unwrap_or_else(|| panic!("{lie:?} has passed"));
            assert_eq!(failure.code, verdict);
            assert_evidence(engine, failure, Some(world.authority));
        });
    }
}

#[test]
fn on_long_poll_a_feed_opens_beside_a_subscription_that_holds_the_poll() {
    simulate(settings(), 8, async |world| {
        world.transports = Transports::LongPoll;
        let client = world.open_client(vec![SubscriptionSpec::StandardReplay(LaneScope::Any)]);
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
