//! Every error code of §17, and what the client does about it: `remedies.tsv` says what comes of an append, a request and a subscription when the
//! provider refuses one of them by that code once, and when it refuses everything for an hour.

use std::fmt::Write;

use remuda_broker::refusal::Code;
use remuda_client::{CommandId, CommandOutcome, Connection, SubscriptionSpec, SubscriptionState};
use remuda_dev_provider::node::NodeFault;
use remuda_dev_provider::operation::Operation;
use remuda_dev_provider::settings::{Class, Settings};
use remuda_position::outbox::OutboxState;
use remuda_session::Transports;
use remuda_wire::request::{ListLanesRequest, RequestBody};
use remuda_wire::scope::LaneScope;

use super::provider::settings;
use super::world::{simulate, World};

const HOUR_MS: u64 = 3_600_000;
/// Frames in an hour of what is tried again and again, at the slowest pace of the backoff: nothing is faster.
const PACED: u64 = 1_200;
/// Frames of what is tried a few times and no more.
const FEW: u64 = 24;
/// More refusals than there are requests.
const ALWAYS: usize = 100_000;

const EVERYTHING: SubscriptionSpec = SubscriptionSpec::StandardReplay(LaneScope::Any);

#[derive(Clone, Copy)]
enum Asked {
    Append,
    Request,
    Subscription,
}

fn standard() -> Settings {
    Settings { class: Class::Standard, ..settings() }
}

async fn outcome(world: &mut World, client: usize, asked: Asked) -> &'static str {
    match asked {
        Asked::Append => {
            let entry = world.append(client, world.lanes[0]);
            world.run_for(HOUR_MS).await;
            match world.state(entry).expect("kept") {
                OutboxState::Durable(_) => "durable",
                OutboxState::Failed(_) => "failed",
                _ => "waits",
            }
        }
        Asked::Request => {
            let list = ListLanesRequest { stream_id: world.stream_id, after_lane_id: None, limit: 10 };
            world.with_engine(client, |engine, now_ms| {
                engine.command(CommandId(1), RequestBody::ListLanes(list), now_ms);
            });
            world.run_for(HOUR_MS).await;
            match world.clients[client].settled.get(&1).map(Vec::as_slice) {
                Some([CommandOutcome::Accepted(_)]) => "answered",
                Some([CommandOutcome::Refused(_)]) => "refused",
                Some([CommandOutcome::Unknown]) => "unknown",
                other => panic!("settled once: {other:?}"),
            }
        }
        Asked::Subscription => {
            let key = world.subscribe(client, EVERYTHING);
            world.run_for(HOUR_MS).await;
            match world.clients[client].engine.subscriptions()[&key].state() {
                SubscriptionState::Live => "live",
                SubscriptionState::Failed => "failed",
                SubscriptionState::Opening | SubscriptionState::Due { .. } => "waits",
            }
        }
    }
}

/// What comes of a request that is refused so many times.
fn meet(code: Code, asked: Asked, times: usize) -> String {
    simulate(standard(), 120, async |world| {
        (world.transports, world.renews_grant) = (Transports::WebSocket, true);
        let client = world.open_client(Vec::new());
        world.run_for(1_000).await;
        world.provider.refuse(code, times);
        let before = world.clients[client].posts;
        let mut told = outcome(world, client, asked).await.to_owned();
        let frames = world.clients[client].posts - before;
        assert!(frames <= PACED, "{} is retried {frames} times in an hour", code.name());
        if times == ALWAYS {
            told += if frames <= FEW { ", few tries" } else { ", paced" };
        }
        if world.renewals > 0 {
            told += ", another grant";
        }
        if *world.clients[client].engine.connection() == Connection::Closed {
            told += ", closed";
        }
        told
    })
}

#[test]
fn every_code_is_answered_by_its_remedy_and_nothing_is_retried_without_a_bound() {
    let mut table = String::from("code\tappend, once\talways\trequest, once\talways\tsubscription, once\talways\n");
    for code in Code::ALL {
        write!(table, "{} {}", code.number(), code.name()).expect("text");
        for asked in [Asked::Append, Asked::Request, Asked::Subscription] {
            for times in [1, ALWAYS] {
                write!(table, "\t{}", meet(*code, asked, times)).expect("text");
            }
        }
        table.push('\n');
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/simulation/remedies.tsv");
    let expected = std::fs::read_to_string(path).expect("the table");
    for (is, should) in table.lines().zip(expected.lines()) {
        assert_eq!(is, should, "of the whole:\n{table}");
    }
    assert_eq!(table.lines().count(), expected.lines().count(), "{table}");
}

#[test]
fn a_chain_that_the_provider_cannot_reach_for_a_while_ends_no_subscription() {
    for transports in [Transports::LongPoll, Transports::WebSocket] {
        simulate(standard(), 122, async |world| {
            world.transports = transports;
            let client = world.open_client(vec![EVERYTHING]);
            world.run_for(5_000).await;
            let key = EVERYTHING.key(&world.context, &world.stream_id);
            for minutes in [1, 30] {
                // Polls, new handshakes and new subscriptions are refused alike.
                world.provider.set_node_fault(Some(NodeFault::Unreachable));
                (0..31).for_each(|_| world.provider.advance());
                world.run_for(minutes * 60_000).await;
                world.crash(client);
                world.run_for(minutes * 60_000).await;
                assert_eq!(world.failures(client).last().map(String::as_str), Some("provider/chain-unreachable"));
                world.provider.set_node_fault(None);
                let before = world.items(key).len();
                world.append(client, world.lanes[0]);
                assert!(
                    world.run_until(120_000, |world| world.items(key).len() > before).await,
                    "{:?}",
                    world.failures(client)
                );
            }
        });
    }
}

#[test]
fn what_the_chain_ends_and_begins_again_is_waited_for() {
    simulate(standard(), 121, async |world| {
        let client = world.open_client(Vec::new());
        world.run_for(1_000).await;
        let lane = world.lanes[0];
        let waits = async |world: &mut World, code: &str| {
            let entry = world.append(client, lane);
            world.run_for(60_000).await;
            assert!(!world.has_ended(entry), "{code}");
            assert_eq!(world.failures(client).last().map(String::as_str), Some(code));
            entry
        };
        let ends = async |world: &mut World, entry: u64| {
            // A new session, or a word of the network.
            world.with_engine(client, |engine, now_ms| engine.handle_online(now_ms));
            assert!(world.run_until(120_000, |world| world.has_ended(entry)).await, "{:?}", world.failures(client));
        };
        world.provider.operate(Operation::Suspend);
        let entry = waits(world, "provider/stream-suspended").await;
        world.provider.operate(Operation::Resume);
        ends(world, entry).await;
        for (fault, code) in
            [(NodeFault::Behind, "provider/chain-state-stale"), (NodeFault::Unreachable, "provider/chain-unreachable")]
        {
            world.provider.set_node_fault(Some(fault));
            (0..31).for_each(|_| world.provider.advance());
            let entry = waits(world, code).await;
            world.provider.set_node_fault(None);
            ends(world, entry).await;
        }
        // A chain that contradicts itself is no transient thing: what was refused for it is not sent again (§17).
        world.provider.set_node_fault(Some(NodeFault::Inconsistent));
        let entry = world.append(client, lane);
        world.run_for(60_000).await;
        world.provider.set_node_fault(None);
        ends(world, entry).await;
        let next = world.append(client, lane);
        ends(world, next).await;
        assert_eq!(world.check_appends(), ["provider/chain-view-inconsistent"]);
    });
}

#[test]
fn a_full_control_backlog_delays_a_subscription_while_polls_continue() {
    simulate(standard(), 123, async |world| {
        world.transports = Transports::LongPoll;
        let client = world.open_client(Vec::new());
        let first = world.subscribe(client, EVERYTHING);
        world.run_for(1_000).await;
        world.provider.refuse(Code::ControlBacklogExceeded, 1);
        let second = world.subscribe(client, SubscriptionSpec::StandardReplay(LaneScope::Exact(world.lanes[0])));
        assert!(world.run_until(60_000, |world| !world.failures(client).is_empty()).await);
        let before = world.items(first).len();
        world.append(client, world.lanes[0]);
        let both_deliver = |world: &mut World| world.items(first).len() > before && !world.items(second).is_empty();
        assert!(world.run_until(60_000, both_deliver).await);
        assert_eq!(world.failures(client), ["provider/control-backlog-exceeded"]);
        assert_eq!(world.clients[client].asked.len(), 3, "only the refused subscription is opened again");
    });
}

#[test]
fn no_source_but_a_group_names_a_group_receipt() {
    for (settings, spec) in [(standard(), EVERYTHING), (settings(), SubscriptionSpec::FullStream)] {
        simulate(settings, 124, async |world| {
            let client = world.open_client(vec![spec]);
            world.append(client, world.lanes[0]);
            world.run_for(5_000).await;
            world.crash(client);
            world.run_for(5_000).await;
            let asked = &world.clients[client].asked;
            assert!(asked.len() >= 2 && asked.iter().all(|request| request.after_group_receipt.is_none()));
        });
    }
}
