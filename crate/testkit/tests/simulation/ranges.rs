//! Range reads under restarts, pruning and lies.

use clap::ValueEnum;
use remuda_client::{Archive, EarlierReader, Event, Failure, RangeRequest, Start, SubscriptionSpec, SubscriptionState};
use remuda_dev_provider::lie::{Lie, Part};
use remuda_dev_provider::settings::{Class, Settings};
use remuda_position::outbox::OutboxState;
use remuda_position::{history, Anchor, CheckpointEnd, ItemAssurance, PositionKey, StoredItem, StoredItemBody};
use remuda_verify::audit::{audit, AuditVerdict};
use remuda_wire::grant::{Verb, Verbs};
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart};
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, Canonical, List, Signed, VersionOne};

use super::honest::three_lanes;
use super::provider::{holding, settings, without_ranges};
use super::schedules::{run_all, share, transports_of};
use super::weather::Weather;
use super::world::{now, simulate, World};

fn standard() -> Settings {
    Settings { class: Class::Standard, ..settings() }
}

/// Lane sets and whole streams of both classes.
fn each_kind(base: &Settings, script: impl AsyncFn(&mut World, SubscriptionSpec)) {
    for (seed, class) in [Class::Fast, Class::Fast, Class::Standard, Class::Standard].into_iter().enumerate() {
        simulate(Settings { class, ..base.clone() }, u64::try_from(seed).expect("small"), async |world| {
            let spec = match seed {
                0 => three_lanes(world),
                1 => SubscriptionSpec::FullStream,
                2 => SubscriptionSpec::StandardReplay(world.provider.scope(3)),
                _ => SubscriptionSpec::StandardReplay(LaneScope::Any),
            };
            script(world, spec).await;
        });
    }
}

/// The numbers of the records that `World::write` wrote.
fn numbers(items: &[StoredItem]) -> Vec<u64> {
    let payloads = items.iter().filter_map(|item| match &item.body {
        StoredItemBody::Record(record) => Some(&record.payload),
        StoredItemBody::StandardRecord(record) => Some(&record.payload),
        _ => None,
    });
    payloads
        .filter_map(|payload| std::str::from_utf8(payload).ok()?.strip_prefix("record ")?.trim().parse().ok())
        .collect()
}

fn gaps(items: &[StoredItem]) -> usize {
    items.iter().filter(|item| matches!(item.body, StoredItemBody::Gap(_))).count()
}

impl World {
    /// Writes batches of three records to random lanes. Returns the numbers of those in `scope`.
    async fn write_batches(&mut self, scope: &LaneScope, batches: usize) -> Vec<u64> {
        let mut written = Vec::new();
        for _ in 0..batches {
            for index in [0, self.random.below(6), self.random.below(6)] {
                let (lane, number) = (self.lanes[usize::try_from(index).expect("small")], self.next_number());
                self.provider.write(lane, number).await;
                written.extend(scope.contains(&lane).then_some(number));
            }
            self.run_for(250).await;
        }
        written
    }

    async fn restart_twice(&mut self) {
        for _ in 0..2 {
            self.provider.stop().await;
            self.provider.restart();
        }
    }

    fn start(&mut self, client: usize, spec: &SubscriptionSpec, start: Start) -> PositionKey {
        self.with_engine(client, |engine, _| engine.subscribe_from(spec.clone(), start))
    }

    async fn until_caught_up(&mut self, client: usize, key: PositionKey) {
        let is_caught_up =
            |world: &mut Self| world.clients[client].engine.subscriptions()[&key].is_caught_up() == Some(true);
        assert!(self.run_until(600_000, is_caught_up).await, "{:?}", self.failures(client));
    }

    async fn until_failed(&mut self, client: usize, key: PositionKey) -> Failure {
        let has_failed =
            |world: &mut Self| *world.clients[client].engine.subscriptions()[&key].state() == SubscriptionState::Failed;
        assert!(self.run_until(600_000, has_failed).await, "{:?}", self.failures(client));
        self.clients[client].engine.subscriptions()[&key].failure().expect("a failure").0.clone()
    }

    fn archive(&mut self, client: usize) -> Archive {
        self.with_engine(client, |engine, _| engine.archive(remuda_client::CommandId(0), None));
        let archive = self.clients[client].events.iter().rev().find_map(|(_, event)| match event {
            Event::Archive { outcome, .. } => outcome.clone().ok(),
            _ => None,
        });
        *archive.expect("a chain read")
    }

    /// One backward range, in small pages. Returns whether there may be more.
    fn load_earlier(
        &mut self,
        client: usize,
        key: PositionKey,
        spec: &SubscriptionSpec,
        count: u32,
    ) -> Result<bool, Failure> {
        let (archive, scope) = (self.archive(client), spec.scope());
        let front = now(history::front(&self.store, key, &scope))?.expect("a position");
        let mut reader = EarlierReader::new(&archive, spec, front.clone(), count);
        loop {
            let mut request = RangeRequest {
                query: reader.query(),
                grant: archive.grant.clone(),
                time_ms: 0,
                may_skip: true,
                wants_predecessors: false,
            };
            request.query.max_bytes = 6_000;
            let page = RangePage::from_bytes(&self.provider.read_range(&request)?).expect("a canonical page");
            if let Some((next, records)) = reader.take(page).map_err(|finding| finding.failure)? {
                let has_earlier = next.has_earlier;
                let extension = history::Extension { key, scope, from: front, to: next, records };
                now(history::extend(&self.store, vec![extension]))?;
                return Ok(has_earlier);
            }
        }
    }

    /// The earlier records and the subscription's own, in order.
    fn all_numbers(&self, key: PositionKey) -> Vec<u64> {
        numbers(&self.items(key.earlier())).into_iter().rev().chain(numbers(&self.items(key))).collect()
    }
}

#[test]
fn a_reader_gets_every_record_across_any_restarts() {
    // Records before, between and after the restarts, in every combination.
    for case in 0..8 {
        simulate(settings(), case, async |world| {
            world.transports = transports_of(case);
            let spec = three_lanes(world);
            let (scope, client) = (spec.scope(), world.open_client(vec![spec.clone()]));
            let key = spec.key(&world.context, &world.stream_id);
            world.until_caught_up(client, key).await;
            let mut written = Vec::new();
            for bit in [1, 2, 4] {
                written.extend(world.write_batches(&scope, usize::from(case & bit != 0)).await);
                world.clients[client].frozen_until_ms = world.now_ms() + 5_000;
                world.restart_twice().await;
            }
            world.crash(client);
            world.until_caught_up(client, key).await;
            written.extend(world.write_batches(&scope, 2).await);
            assert!(world.run_until(60_000, |world| world.caught_up(client)).await, "{:?}", world.failures(client));
            assert_eq!(numbers(&world.items(key)), written, "case {case}");
            world.check(key, &scope);
        });
    }
}

#[test]
fn a_ticket_becomes_durable_across_two_restarts() {
    for batches_before in [0, 2] {
        simulate(holding(settings()), 3, async |world| {
            let client = world.open_client(Vec::new());
            world.write_batches(&LaneScope::Any, batches_before).await;
            let entry = world.append(client, world.lanes[0]);
            assert!(
                world.run_until(5_000, |world| matches!(world.state(entry), Some(OutboxState::Provisional(_)))).await
            );
            world.restart_twice().await;
            assert!(world.run_until(120_000, |world| world.has_ended(entry)).await);
            assert_eq!(world.check_appends(), Vec::<String>::new());
        });
    }
}

#[test]
fn a_recording_across_two_restarts_passes_its_audit() {
    simulate(settings(), 6, async |world| {
        let spec = three_lanes(world);
        let (scope, client) = (spec.scope(), world.open_client(vec![spec.clone()]));
        let key = spec.key(&world.context, &world.stream_id);
        world.until_caught_up(client, key).await;
        world.with_engine(client, |engine, now_ms| engine.start_recording(key, 1 << 20, now_ms));
        let mut written = Vec::new();
        for _ in 0..3 {
            world.restart_twice().await;
            written.extend(world.write_batches(&scope, 2).await);
            assert!(world.run_until(60_000, |world| world.caught_up(client)).await);
        }
        world.with_engine(client, |engine, _| engine.stop_recording());
        let Some((_, Event::Recorded(Some(recording)))) = world.clients[client].events.pop() else {
            panic!("a recording")
        };
        let report = audit(&recording.file);
        assert!(recording.is_complete && report.verdict == AuditVerdict::Consistent, "{report:?}");
        assert_eq!(report.assurance.iter().map(|it| it.verified).sum::<usize>(), written.len());
    });
}

#[test]
fn without_range_reads_the_failure_names_the_restarts() {
    simulate(without_ranges(), 4, async |world| {
        let spec = three_lanes(world);
        let client = world.open_client(vec![spec.clone()]);
        let key = spec.key(&world.context, &world.stream_id);
        world.run_for(1_000).await;
        let written = world.write_batches(&spec.scope(), 2).await;
        assert_eq!(numbers(&world.items(key)), written);
        assert_eq!(world.clients[client].engine.subscriptions()[&key].is_caught_up(), None);
        let last = world.start(client, &spec, Start::Last(5));
        assert_eq!(world.until_failed(client, last).await.code, "client/no-range-reads");
        world.restart_twice().await;
        let failure = world.until_failed(client, key).await;
        assert_eq!(failure.code, "provider/cursor-too-old");
        assert!(failure.meaning.contains("restarted"), "{failure}");
    });
}

#[test]
fn each_start_gives_its_records_and_then_the_live_ones() {
    each_kind(&settings(), async |world, spec| {
        let scope = spec.scope();
        let mut old = world.write_batches(&scope, 6).await;
        world.restart_twice().await;
        old.extend(world.write_batches(&scope, 2).await);
        world.restart_twice().await;
        let client = world.open_client(Vec::new());
        let keys = [Start::First, Start::Now, Start::Last(8)]
            .map(|start| start.key(&spec, spec.key(&world.context, &world.stream_id)));
        for start in [Start::Now, Start::First, Start::Last(8)] {
            let key = world.start(client, &spec, start);
            world.until_caught_up(client, key).await;
        }
        let new = world.write_batches(&scope, 2).await;
        world.run_for(2_000).await;
        let [first, now, last] = keys.map(|key| numbers(&world.items(key)));
        let all = [old, new.clone()].concat();
        assert_eq!(first, all);
        assert_eq!(now, new);
        assert!(all.ends_with(&last) && (8..11).contains(&(last.len() - new.len())), "{last:?}");
        assert_eq!(keys.map(|key| gaps(&world.items(key))), [0; 3]);
        assert_eq!(world.failures(client), Vec::<String>::new());
        if spec.is_fast() {
            assert_eq!(world.position(keys[0]).map(|it| it.anchor()), Some(Anchor::Genesis));
        }
    });
}

#[test]
fn a_start_at_the_first_record_joins_no_epoch_that_the_transitions_did_not_reach() {
    for batches in [0, 2] {
        simulate(settings(), 6, async |world| {
            let spec = three_lanes(world);
            world.write_batches(&spec.scope(), batches).await;
            world.restart_twice().await;
            if batches > 0 {
                // Only the genesis transition stays.
                world.provider.edit_page = |page| {
                    page.entries = List::new(page.entries.iter().take(1).cloned().collect()).expect("one entry");
                };
            }
            let client = world.open_client(Vec::new());
            let key = world.start(client, &spec, Start::First);
            world.run_for(2_000).await;
            let written = world.write_batches(&spec.scope(), 1).await;
            world.run_for(2_000).await;
            let (read, failures) = (numbers(&world.items(key)), world.failures(client));
            if batches == 0 {
                assert_eq!((read, failures), (written, Vec::new()));
            } else {
                assert_eq!(read, Vec::<u64>::new());
                assert_eq!(world.until_failed(client, key).await.code, "protocol/epoch-without-transition");
            }
        });
    }
}

#[test]
fn a_replay_says_that_it_has_passed_a_floor_at_the_start_of_an_epoch() {
    simulate(without_ranges(), 7, async |world| {
        let (spec, key) = (three_lanes(world), PositionKey(Bytes32([9; 32])));
        let client = world.open_client(Vec::new());
        let followed = |world: &World| {
            world.clients[client].events.iter().rev().find_map(|(_, event)| match event {
                Event::Followed { batch, .. } => Some(batch.clone()),
                _ => None,
            })
        };
        world.with_engine(client, |engine, now_ms| engine.follow(key, spec.clone(), None, now_ms));
        world.run_for(1_000).await;
        world.write_batches(&spec.scope(), 1).await;
        world.run_for(1_000).await;
        let known = followed(world).expect("a batch").receipt.clone();
        world.with_engine(client, |engine, now_ms| engine.unsubscribe(key, now_ms));
        world.write_batches(&spec.scope(), 1).await;
        world.restart_twice().await;

        // The session answers a cursor that is two epochs old with a floor at sequence 0.
        let after = CheckpointEnd { broker_epoch: 0, last_sequence: known.last_sequence, digest: known.digest() };
        world.with_engine(client, |engine, now_ms| engine.replay(key, spec.clone(), Some(after), now_ms));
        world.run_for(60_000).await;
        world.write(world.lanes[0]).await;
        world.run_for(1_000).await;
        let batch = followed(world).expect("a batch");
        assert_eq!(batch.receipt.broker_epoch, 2, "{:?}", world.failures(client));
        assert_eq!(batch.after.map(|id| (id.broker_epoch, id.sequence)), Some((1, u64::MAX)));
    });
}

#[test]
fn paging_backwards_gives_every_record_once() {
    each_kind(&settings(), async |world, spec| {
        let (scope, mut written) = (spec.scope(), Vec::new());
        for batches in [7, 0, 5] {
            written.extend(world.write_batches(&scope, batches).await);
            world.restart_twice().await;
        }
        let client = world.open_client(Vec::new());
        for start in [Start::Now, Start::Last(4)] {
            let key = world.start(client, &spec, start);
            world.until_caught_up(client, key).await;
            while world.load_earlier(client, key, &spec, 9).expect("an honest range") {
                assert!(written.ends_with(&world.all_numbers(key)));
            }
            assert_eq!(world.all_numbers(key), written);
            now(history::remove(&world.store, key)).expect("a store in memory");
            assert_eq!(world.items(key.earlier()), []);
        }
    });
}

#[test]
fn a_newcomer_starts_at_the_floor_and_a_reader_loses_only_expired_records() {
    each_kind(&Settings { retention_ms: Some(60_000), ..settings() }, async |world, spec| {
        let (scope, client) = (spec.scope(), world.open_client(Vec::new()));
        let reader = world.start(client, &spec, Start::Now);
        world.until_caught_up(client, reader).await;
        let seen = world.write_batches(&scope, 1).await;
        world.with_engine(client, |engine, now_ms| engine.unsubscribe(reader, now_ms));
        for _ in 0..3 {
            world.write_batches(&scope, 2).await;
            world.restart_twice().await;
        }
        world.run_for(200_000).await;
        world.provider.collect();
        let retained = world.write_batches(&scope, 3).await;
        world.restart_twice().await;

        let newcomer = world.start(client, &spec, Start::First);
        world.until_caught_up(client, newcomer).await;
        let items = world.items(newcomer);
        assert!(matches!(&items[0].body, StoredItemBody::Gap(gap) if gap.after.is_none() && gap.anchor.is_some()));
        assert_eq!((numbers(&items), gaps(&items)), (retained.clone(), 1));
        assert_eq!(world.load_earlier(client, newcomer, &spec, 9), Ok(false));
        assert_eq!(world.items(newcomer.earlier()), []);

        world.start(client, &spec, Start::Now);
        let failure = world.until_failed(client, reader).await;
        assert!(failure.code == "provider/cursor-too-old" && failure.meaning.contains("expired"), "{failure}");
        assert!(world.with_engine(client, |engine, now_ms| engine.accept_gap(reader, now_ms)));
        world.until_caught_up(client, reader).await;
        let items = world.items(reader);
        assert_eq!((numbers(&items), gaps(&items)), ([seen, retained].concat(), 1));
    });
}

#[test]
fn a_reader_that_is_far_behind_reads_pages() {
    each_kind(&settings(), async |world, spec| {
        let client = world.open_client(vec![spec.clone()]);
        let key = spec.key(&world.context, &world.stream_id);
        world.until_caught_up(client, key).await;
        world.with_engine(client, |engine, now_ms| engine.unsubscribe(key, now_ms));
        let mut written = Vec::new();
        for _ in 0..2_500 {
            let number = world.next_number();
            world.provider.write(world.lanes[0], number).await;
            written.push(number);
        }
        world.run_for(1_000).await;
        world.subscribe(client, spec.clone());
        written.extend(world.write_batches(&spec.scope(), 8).await);
        world.until_caught_up(client, key).await;
        world.run_for(2_000).await;
        assert_eq!(numbers(&world.items(key)), written);
        assert!(world.clients[client].page_bytes > 400_000, "{}", world.clients[client].page_bytes);
        assert_eq!(world.failures(client), Vec::<String>::new());
    });
}

#[test]
fn lies_in_pages_are_caught_in_both_directions() {
    for lie in Lie::value_variants().iter().filter(|lie| lie.part() == Part::Range) {
        each_kind(&settings(), async |world, spec| {
            let mut written = Vec::new();
            for _ in 0..12 {
                let number = world.next_number();
                world.provider.write(world.lanes[0], number).await;
                world.run_for(250).await;
                written.push(number);
            }
            let client = world.open_client(Vec::new());
            let live = world.start(client, &spec, Start::Now);
            world.until_caught_up(client, live).await;
            world.provider.tell(vec![*lie], 0);
            let key = world.start(client, &spec, Start::Last(12));
            let failures = [
                world.until_failed(client, key).await,
                world.load_earlier(client, live, &spec, 12).expect_err("a lie"),
            ];
            let engine = &world.clients[client].engine;
            if engine.evidence(None, &failures[0]).is_some() {
                super::lies::assert_evidence(engine, &failures[0], Some(world.authority));
            }
            for failure in failures {
                let is_chain = ["verify/global-chain", "verify/lane-chain"].contains(&failure.code.as_str());
                assert!(failure.code == lie.verdict() || !spec.is_fast() && is_chain, "{lie:?}: {failure}");
            }
            assert!(written.starts_with(&numbers(&world.items(key))));
            assert_eq!(world.items(live.earlier()), []);
        });
    }
}

#[test]
fn a_range_that_stops_short_of_the_stored_history_is_refused() {
    each_kind(&settings(), async |world, spec| {
        world.write_batches(&spec.scope(), 8).await;
        let client = world.open_client(Vec::new());
        let key = world.start(client, &spec, Start::Last(2));
        world.until_caught_up(client, key).await;
        let archive = world.archive(client);
        let front = now(history::front(&world.store, key, &spec.scope())).expect("a store").expect("a position");
        let mut reader = EarlierReader::new(&archive, &spec, front.clone(), 6);
        let mut request = RangeRequest {
            query: reader.query(),
            grant: archive.grant,
            time_ms: 0,
            may_skip: true,
            wants_predecessors: false,
        };
        request.query.until =
            Some(remuda_position::StreamPoint { next_sequence: front.until.next_sequence - 6, ..front.until });
        let page = RangePage::from_bytes(&world.provider.read_range(&request).expect("a page")).expect("canonical");
        assert!(reader.take(page).is_err_and(|it| it.failure.code.starts_with("verify/")));
    });
}

#[test]
fn a_range_needs_replay_for_its_lanes_and_its_pages_are_bounded() {
    each_kind(&settings(), async |world, spec| {
        for number in 0..24 {
            world.provider.write_sized(world.lanes[0], number, 250_000).await;
        }
        world.run_for(500).await;
        let (scope, start) = (spec.scope(), RangeStart::First);
        let query = RangeQuery { version: VersionOne, scope, start, until: None, max_bytes: u32::MAX };
        let request = RangeRequest {
            query,
            grant: world.provider.grant(&Bytes32([7; 32]), 60_000),
            time_ms: 0,
            may_skip: true,
            wants_predecessors: false,
        };
        let bytes = world.provider.read_range(&request).expect("a page");
        assert!(bytes.len() < (4 << 20) + 300_000);
        assert!(matches!(RangePage::from_bytes(&bytes).expect("canonical").end, RangeEnd::More(_)));

        let refusal = |change: fn(&mut RangeRequest)| {
            let mut request = request.clone();
            change(&mut request);
            world.provider.range_refusal(&request).expect("a refusal")
        };
        assert!(refusal(|it| it.grant.verbs = Verbs::of(&[Verb::Consume])).contains("REPLAY"));
        assert!(refusal(|it| it.grant.lane_scope = LaneScope::Exact(Bytes32::ZERO)).contains("outside the grant"));
        assert!(refusal(|it| it.query.start = RangeStart::Last(10_001)).contains("10000"));
    });
}

#[test]
fn a_standard_reader_notices_a_rollback_without_a_new_record() {
    for records_after in [0, 20] {
        simulate(standard(), 5, async |world| {
            let spec = SubscriptionSpec::StandardReplay(LaneScope::Exact(world.lanes[0]));
            let client = world.open_client(vec![spec.clone()]);
            let key = spec.key(&world.context, &world.stream_id);
            let written = world.write_batches(&spec.scope(), 3).await;
            world.provider.begin_again().await;
            let other: Bytes32 = world.lanes[5];
            for _ in 0..records_after {
                world.write(other).await;
            }
            assert_eq!(world.until_failed(client, key).await.code, "client/position-rolled-back");
            assert_eq!(numbers(&world.items(key)), written);
        });
    }
}

#[test]
fn random_restarts_and_crashes_lose_no_record() {
    let [restarts] = run_all("ranges", share(15), |seed| {
        simulate(settings(), seed, async |world| {
            world.transports = transports_of(seed);
            let spec = if seed % 2 == 0 { three_lanes(world) } else { SubscriptionSpec::FullStream };
            let (scope, client) = (spec.scope(), world.open_client(vec![spec.clone()]));
            let key = spec.key(&world.context, &world.stream_id);
            world.until_caught_up(client, key).await;
            world.weather = Weather::FOUL;
            let mut restarts = 0;
            for _ in 0..40 {
                match world.random.below(6) {
                    0 => world.crash(client),
                    1 => world.clients[client].frozen_until_ms = world.now_ms() + world.random.below(3_000),
                    2 | 3 => {
                        world.write_some(3).await;
                        if world.random.below(2) == 0 {
                            world.provider.kill().await;
                        } else {
                            world.provider.stop().await;
                        }
                        world.provider.restart();
                        restarts += 1;
                    }
                    _ => world.write_some(2).await,
                }
                let wait_ms = world.random.below(2) * world.random.below(1_500);
                world.run_for(wait_ms).await;
            }
            world.weather = Weather::FAIR;
            world.write_batches(&scope, 1).await;
            assert!(world.run_until(600_000, |world| world.caught_up(client)).await, "{:?}", world.failures(client));
            world.check(key, &scope);
            [restarts]
        })
    });
    assert!(restarts > 0);
}

/// Twelve records of one lane, with 60 batches of another and a restart after each third. Returns their numbers.
async fn write_quiet_lane(world: &mut World) -> (SubscriptionSpec, Vec<u64>) {
    let (quiet, busy, mut written) = (world.lanes[0], world.lanes[1], Vec::new());
    for round in 0..12 {
        for lane in std::iter::once(quiet).chain([busy; 60]) {
            let number = world.next_number();
            world.provider.write(lane, number).await;
            written.extend((lane == quiet).then_some(number));
            world.run_for(250).await;
        }
        if round % 3 == 2 {
            world.restart_twice().await;
        }
        if round % 4 == 3 {
            world.provider.summarize();
        }
    }
    (SubscriptionSpec::scoped(LaneScope::Exact(quiet)).expect("one lane"), written)
}

#[test]
fn a_quiet_lane_is_read_by_the_summary_and_no_false_jump_passes() {
    simulate(settings(), 1, async |world| {
        let (spec, mut written) = write_quiet_lane(world).await;
        let client = world.open_client(Vec::new());
        let key = world.start(client, &spec, Start::Last(4));
        world.until_caught_up(client, key).await;
        assert_eq!(world.all_numbers(key), written[8..]);

        let archive = world.archive(client);
        let front = now(history::front(&world.store, key, &spec.scope())).expect("a store").expect("a position");
        let reader = || EarlierReader::new(&archive, &spec, front.clone(), 4);
        let request = RangeRequest {
            query: reader().query(),
            grant: archive.grant.clone(),
            time_ms: 0,
            may_skip: true,
            wants_predecessors: false,
        };
        let page = RangePage::from_bytes(&world.provider.read_range(&request).expect("a page")).expect("canonical");
        let is_skip = |entry: &RangeEntry| matches!(entry, RangeEntry::Jump(_));
        let first = page.entries.iter().position(is_skip).expect("a jump");
        let RangeEntry::Jump(to) = page.entries[first] else { unreachable!() };
        // Each replaces some entries by a jump, or by nothing. A record and its checkpoint follow each jump.
        for (entries, replacement, code) in [
            (first - 1..first, None, "verify/summary"),
            (first..first + 1, None, "verify/checkpoint-predecessor"),
            (first..first + 3, None, "verify/summary"),
            (first + 1..first + 3, None, "verify/summary"),
            (first..first + 1, Some(to.next()), "verify/summary"),
        ] {
            let mut changed = page.entries.to_vec();
            changed.splice(entries, replacement.map(RangeEntry::Jump));
            let changed = RangePage { entries: remuda_wire::List::new(changed).expect("short"), ..page.clone() };
            let failure = reader().take(changed).expect_err(code).failure;
            assert!(failure.code == code || failure.code == "protocol/epoch-without-transition", "{code}: {failure}");
        }
        let whole = RangeRequest { may_skip: false, ..request };
        let whole = RangePage::from_bytes(&world.provider.read_range(&whole).expect("a page")).expect("canonical");
        assert!(!whole.entries.iter().any(is_skip) && whole.entries.len() > 10 * page.entries.len());

        for count in [4, 1, 100] {
            world.load_earlier(client, key, &spec, count).expect("a range");
        }
        written.push(world.next_number());
        world.provider.write(world.lanes[0], written[12]).await;
        assert!(world.run_until(60_000, |world| world.all_numbers(key) == written).await);
        let items = world.items(key.earlier()).into_iter().rev().chain(world.items(key));
        let records = items.filter(|item| !numbers(std::slice::from_ref(item)).is_empty());
        assert_eq!(records.map(|item| item.assurance).collect::<Vec<_>>(), [ItemAssurance::LaneSet; 13]);
    });
}
