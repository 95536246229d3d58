//! Held entries beside a running sender. None is sent before its release, and each released one is sent once and in order.

use std::collections::{BTreeMap, BTreeSet};

use remuda_client::Append;
use remuda_position::outbox::hold::{Action, Decision, Hold, PageId};
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::{AppendOrder, OutboxState};
use remuda_wire::preimage::keccak256;
use remuda_wire::request::AppendRequest;
use remuda_wire::Bytes;

use super::outbox::{all_end, begun, of, CLASSES};
use super::weather::Weather;
use super::world::{now, simulate, World};

const PAGES: u64 = 3;

/// What the tabs of one user have appended and decided.
#[derive(Default)]
struct Tabs {
    undecided: BTreeMap<u64, (u64, AppendRequest)>,
    set_aside: BTreeSet<u64>,
    discarded: Vec<AppendRequest>,
}

fn outbox(world: &World) -> Address {
    Address::new(world.outbox, world.stream_id)
}

impl Tabs {
    fn append(&mut self, world: &mut World, client: usize, page: Option<u64>) {
        let lane = usize::try_from(world.random.below(3)).expect("small");
        let append = Append {
            lane_id: world.lanes[lane],
            client_message_id: keccak256(&world.next_number().to_be_bytes()),
            client_created_at_ms: world.clients[client].provider_ms(world.now_ms()),
            expires_at_ms: 0,
            payload: Bytes::new(vec![1]).expect("short"),
        };
        let request = append.into_request(world.stream_id);
        let mut entry = NewEntry::new(request.clone(), AppendOrder::Ordered);
        let page_id = page.map(|page| PageId::new(page.to_string()).expect("short"));
        entry.hold = Some(page_id.map_or(Hold::Behind, Hold::Unconfirmed));
        let added = now(outbox(world).add(&world.store, vec![entry])).expect("a store").remove(0).expect("room");
        match page {
            Some(page) => drop(self.undecided.insert(added.number, (page, request))),
            None => drop(world.appended.insert(added.number, request)),
        }
    }

    /// Two tabs make each decision.
    fn decide(&mut self, world: &mut World, page: u64, action: Action) {
        let mut decisions = Vec::new();
        for (number, (_, request)) in self.undecided.clone().into_iter().filter(|(_, (of, _))| *of == page) {
            let mut decision = Decision::new(number, request.client_message_id, action);
            decision.request = (action == Action::Release).then(|| request.clone());
            decisions.push(decision);
            match action {
                Action::Release => drop(world.appended.insert(number, request)),
                Action::Discard => self.discarded.push(request),
                _ => {
                    self.set_aside.insert(number);
                    continue;
                }
            }
            self.undecided.remove(&number);
        }
        now(outbox(world).decide(&world.store, decisions.clone())).expect("a store");
        assert!(!now(outbox(world).decide(&world.store, decisions)).expect("a store").has_changed);
    }

    fn check_unsent(&self, world: &World) {
        let logged = world.provider.messages();
        for request in self.undecided.values().map(|(_, request)| request).chain(&self.discarded) {
            assert!(!logged.contains(&request.client_message_id), "a held or discarded entry was sent");
        }
    }
}

async fn play(world: &mut World, client: usize) {
    let mut tabs = Tabs::default();
    world.weather = Weather { abort: 50, ambiguous: 50, unreadable: 50, ..Weather::FAIR };
    for _ in 0..40 {
        let page = world.random.below(PAGES);
        match world.random.below(13) {
            0..4 => tabs.append(world, client, Some(page)),
            4..8 => tabs.append(world, client, None),
            8..10 => tabs.decide(world, page, Action::Release),
            10 => tabs.decide(world, page, Action::SetAside),
            11 => tabs.decide(world, page, Action::Discard),
            _ => world.crash(client),
        }
        // A message between tabs can be lost.
        if world.random.chance(700) {
            world.with_engine(client, |engine, _| engine.handle_enqueued());
        }
        let pause_ms = world.random.below(150);
        world.run_for(pause_ms).await;
        tabs.check_unsent(world);
    }
    for page in 0..PAGES {
        tabs.decide(world, page, Action::Release);
    }
    assert_eq!(now(outbox(world).list_held(&&world.store)), Ok(Vec::new()));
    world.with_engine(client, |engine, _| engine.handle_enqueued());
    all_end(world, client).await;
    tabs.check_unsent(world);
    // An entry that was set aside has given up its place.
    for number in tabs.set_aside {
        let Some(request) = world.appended.remove(&number) else { continue };
        assert!(matches!(world.state(number), Some(OutboxState::Durable(_))), "{:?}", world.state(number));
        assert_eq!(world.provider.messages().iter().filter(|id| **id == request.client_message_id).count(), 1);
    }
    assert_eq!(world.check_appends(), Vec::<String>::new());
}

#[test]
fn held_entries_under_crashes_and_a_failing_disk() {
    for class in CLASSES {
        for seed in 0..12 {
            simulate(of(class), 7_000 + seed, async |world| {
                let client = begun(world, class).await;
                play(world, client).await;
            });
        }
    }
}

#[test]
fn an_append_that_is_dismissed_before_the_sender_reads_it_is_not_sent() {
    simulate(of(CLASSES[0]), 1, async |world| {
        let client = begun(world, CLASSES[0]).await;
        let number = world.append(client, world.lanes[0]);
        world.with_engine(client, |engine, now_ms| engine.dismiss(number, now_ms));
        all_end(world, client).await;
        assert!(!world.provider.messages().contains(&world.appended[&number].client_message_id));
    });
}
