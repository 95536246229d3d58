//! Ordered appends share a window where the provider offers pipelining, and unordered ones everywhere.

use std::collections::BTreeMap;

use remuda_broker::refusal::Code;
use remuda_client::{Keyring, StalePolicy};
use remuda_dev_provider::operation::Operation;
use remuda_dev_provider::settings::{Class, Settings};
use remuda_position::outbox::AppendOrder::{self, Ordered, Unordered};
use remuda_position::outbox::OutboxState;
use remuda_position::Store;
use remuda_session::Transports;
use remuda_verify::secret::SecretBytes;
use remuda_wire::frame::{ClientFrame, ClientMessage, ServerFrame, ServerMessage};
use remuda_wire::pipelining::Position;
use remuda_wire::Bytes32;

use super::outbox::{all_end, begun, of, CLASSES};
use super::schedules::{run_all, share, transports_of};
use super::weather::Weather;
use super::world::{now, simulate, World};

const NONE: [String; 0] = [];

/// Hides each append's predecessor from an honest provider, which makes it break its promise.
#[derive(Default)]
pub struct Unlinker(BTreeMap<Bytes32, Bytes32>);

impl Unlinker {
    pub fn unlink(&mut self, message: &mut Vec<u8>) {
        let mut frame = ClientFrame::from_bytes(message).expect("a canonical frame");
        let ClientMessage::Request(request) = &mut frame.0 else { return };
        let Some(position) = Position::of(&request.request_id) else { return };
        let unlinked = Position { after: 0, ..position }.request_id(request.request_id);
        self.0.insert(unlinked, std::mem::replace(&mut request.request_id, unlinked));
        *message = frame.to_bytes();
    }

    pub fn restore(&mut self, message: &mut Vec<u8>) {
        let mut frame = ServerFrame::from_bytes(message).expect("a canonical frame");
        let request_id = match &mut frame.0 {
            ServerMessage::Response(response) => Some(&mut response.request_id),
            ServerMessage::Error(error) => error.request_id.as_mut(),
            _ => None,
        };
        if let Some(request_id) = request_id {
            *request_id = self.0.remove(request_id).unwrap_or(*request_id);
        }
        *message = frame.to_bytes();
    }
}

pub fn append(world: &mut World, client: usize, order: AppendOrder, count: u64) {
    world.order = order;
    for _ in 0..count {
        world.append(client, world.lanes[0]);
    }
}

/// The most appends that are in flight during the next second. The engine's counts would lag behind two concurrent writes.
async fn most_in_flight(world: &mut World) -> usize {
    let mut in_flight = 0;
    let count = |world: &mut World| {
        let entries = now(world.store.outbox_after(world.outbox, 0, usize::MAX)).expect("a store in memory");
        in_flight = in_flight.max(entries.iter().filter(|entry| entry.state == OutboxState::Sent).count());
        false
    };
    world.run_until(1_000, count).await;
    in_flight
}

#[test]
fn appends_share_a_window_if_they_are_unordered_or_the_session_offers_pipelining() {
    let cases = [
        (Transports::WebSocket, false, Ordered, true),
        (Transports::WebSocket, true, Ordered, false),
        (Transports::WebSocket, true, Unordered, true),
        (Transports::LongPoll, false, Ordered, true),
        (Transports::LongPoll, true, Ordered, false),
        (Transports::LongPoll, true, Unordered, false),
    ];
    for class in CLASSES {
        for (transports, no_pipelining, order, shares) in cases {
            simulate(Settings { no_pipelining, ..of(class) }, 1, async |world| {
                world.transports = transports;
                let client = begun(world, class).await;
                append(world, client, order, 40);
                let in_flight = most_in_flight(world).await;
                assert!(if shares { in_flight > 25 } else { in_flight == 1 }, "{in_flight} in flight");
                all_end(world, client).await;
                assert_eq!(world.check_appends(), NONE);
            });
        }
    }
}

#[test]
fn a_fast_lane_that_no_subscription_verifies_is_not_pipelined() {
    simulate(of(Class::Fast), 1, async |world| {
        (world.transports, world.confirms_appends) = (Transports::WebSocket, false);
        let client = world.open_client(Vec::new());
        append(world, client, Ordered, 40);
        assert_eq!(most_in_flight(world).await, 1);
    });
}

#[test]
fn a_pipeline_continues_after_an_append_that_fails() {
    for class in CLASSES {
        simulate(of(class), 3, async |world| {
            world.transports = Transports::WebSocket;
            let client = begun(world, class).await;
            append(world, client, Ordered, 20);
            assert!(world.run_until(5_000, |world| world.clients[client].engine.outbox().sent > 10).await);
            world.provider.refuse(Code::MessageTooLarge, 1);
            all_end(world, client).await;
            assert_eq!(world.check_appends(), ["provider/message-too-large"]);
            assert_eq!(world.failures(client), NONE, "the refusals behind it are not reported");
        });
    }
}

/// Without pipelining a provider can do the same: it refuses an append for good, and stores it after the next one.
#[test]
fn a_provider_that_breaks_its_promise_makes_the_overtaken_append_fail() {
    for class in CLASSES {
        simulate(of(class), 4, async |world| {
            (world.transports, world.provider.breaks_pipelines) = (Transports::WebSocket, true);
            let client = begun(world, class).await;
            append(world, client, Ordered, 20);
            assert!(world.run_until(5_000, |world| world.clients[client].engine.outbox().sent > 10).await);
            world.provider.refuse(Code::RateLimited, 1);
            all_end(world, client).await;
            assert_eq!(world.check_appends(), ["outbox/reordered"], "and the durable ones are in order");
        });
    }
}

#[test]
fn a_rotation_after_a_crash_fails_no_pipelined_append_of_a_standard_stream() {
    simulate(Settings { encrypted: true, ..of(Class::Standard) }, 5, async |world| {
        let mut keyring = Keyring::default();
        keyring.insert(0, SecretBytes::new([1; 32])).expect("a new generation");
        (world.transports, world.keyring) = (Transports::WebSocket, Some(keyring));
        (world.stale_appends, world.renews_grant) = (StalePolicy::Reseal, true);
        let client = begun(world, Class::Standard).await;
        append(world, client, Ordered, 40);
        assert!(world.run_until(5_000, |world| world.provider.messages().len() > 10).await);
        assert!(world.clients[client].engine.outbox().sent > 20);
        world.provider.operate(Operation::ActivateGeneration);
        world.keyring.as_mut().expect("a keyring").insert(1, SecretBytes::new([2; 32])).expect("a new generation");
        world.crash(client);
        all_end(world, client).await;
        assert_eq!(world.check_appends(), NONE);
    });
}

/// Half of the schedules have a provider that breaks its promise. The durable appends are in order there too.
#[test]
fn pipelined_appends_keep_their_order_under_refusals_cuts_and_restarts() {
    let [pipelined] = run_all("ordered pipelines", share(16), |seed| {
        let (class, lies) = (CLASSES[usize::from(seed.is_multiple_of(2))], seed % 4 > 1);
        simulate(of(class), seed, async |world| {
            world.transports = if seed % 8 > 3 { Transports::Both } else { Transports::WebSocket };
            if seed % 3 == 0 && !lies {
                world.transports = Transports::LongPoll;
            }
            world.provider.breaks_pipelines = lies;
            let client = begun(world, class).await;
            let mut pipelined = 0;
            for _ in 0..8 {
                for _ in 0..=world.random.below(16) {
                    let lane = world.lanes[usize::from(world.random.chance(200))];
                    world.append(client, lane);
                }
                let pause_ms = world.random.below(300);
                world.run_for(pause_ms).await;
                pipelined += u32::from(world.clients[client].engine.outbox().sent > 2);
                world.weather = Weather::FAIR;
                match world.random.below(8) {
                    0 => world.provider.refuse(Code::RateLimited, 3),
                    1 => world.provider.refuse(Code::Backpressure, 1),
                    2 => world.provider.refuse(Code::InvalidProofOfPossession, 1),
                    3 => world.crash(client),
                    4 => world.provider.cut(),
                    5 => {
                        world.weather =
                            Weather { lose_request: 40, lose_answer: 40, abort: 60, ambiguous: 60, ..Weather::FAIR };
                        world.provider.cut();
                    }
                    6 => {
                        world.provider.kill().await;
                        world.provider.restart();
                        // A checkpoint in each epoch, so that no gap hides an outcome.
                        world.append(client, world.lanes[0]);
                        all_end(world, client).await;
                    }
                    _ => all_end(world, client).await,
                }
            }
            world.weather = Weather::FAIR;
            all_end(world, client).await;
            let (codes, repeated) = world.check_appends_kept();
            let has_gap = world.failures(client).iter().any(|code| code == "provider/cursor-too-old");
            let is_expected =
                |code: &String| lies && code == "outbox/reordered" || (lies || has_gap) && code == "outbox/unverified";
            assert!(codes.iter().all(is_expected), "{codes:?}");
            assert!(repeated.is_empty() || class == Class::Fast && (lies || has_gap), "{repeated:?}");
            [pipelined]
        })
    });
    assert!(pipelined > 0);
}

#[test]
fn a_refusal_reorders_only_unordered_appends() {
    for (class, order) in CLASSES.into_iter().flat_map(|class| [(class, Ordered), (class, Unordered)]) {
        simulate(of(class), 2, async |world| {
            world.transports = Transports::WebSocket;
            let client = begun(world, class).await;
            world.provider.refuse(Code::RateLimited, 1);
            append(world, client, order, 5);
            all_end(world, client).await;
            assert_eq!(world.check_appends(), Vec::<String>::new());
            let is_in_order = world.appended.values().map(|it| it.client_message_id).eq(world.provider.messages());
            assert_eq!(is_in_order, order == Ordered);
        });
    }
}

#[test]
fn refusals_cuts_and_voids_keep_the_order_on_any_schedule() {
    run_all("pipelining", share(10), |seed| {
        let class = CLASSES[usize::from(seed.is_multiple_of(2))];
        simulate(of(class), seed, async |world| {
            world.transports = transports_of(seed);
            let client = begun(world, class).await;
            for _ in 0..8 {
                let (count, pause_ms) = (world.random.below(12), world.random.below(400));
                append(world, client, Unordered, count);
                append(world, client, Ordered, count % 3);
                world.run_for(pause_ms).await;
                match world.random.below(4) {
                    0 => world.provider.refuse(Code::RateLimited, 2),
                    1 => world.crash(client),
                    2 => {
                        world.provider.kill().await;
                        world.provider.restart();
                        all_end(world, client).await;
                    }
                    _ => {}
                }
            }
            all_end(world, client).await;
            // Two restarts in a row leave a gap, which can hide an outcome. `confirmation` tests that case.
            if world.failures(client).iter().any(|code| code == "provider/cursor-too-old") {
                assert!(world.check_appends_kept().0.iter().all(|code| code == "outbox/unverified"));
            } else {
                assert_eq!(world.check_appends(), Vec::<String>::new());
            }
        });
        []
    });
}
