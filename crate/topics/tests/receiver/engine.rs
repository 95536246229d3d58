//! The engine of topics against a model backend: followed, processed, synced, sent, over every fault and crash, and each message
//! delivered once.

use std::collections::BTreeSet;
use std::rc::Rc;

use proptest::prelude::*;
use remuda_streaming::method::Method;
use remuda_streaming::{GrpcCode, GrpcStatus, SequenceId, Topic, TopicKind};
use remuda_testkit::builder::rows::{group, prefix, topic};
use remuda_testkit::topics::message;
use remuda_topics::engine::{ConnectionState, Processing, TopicEngine, TopicEvent};
use remuda_topics::position::interest::{follow, unfollow};
use remuda_topics::position::key::{Key, KeyRange};
use remuda_topics::position::limits::{ReceiptLimits, ACTIVE_DATABASE_POLL_INTERVAL_MS};
use remuda_topics::position::message::{import, NewMessage};
use remuda_topics::position::processing::{process, rejections};
use remuda_topics::position::processor::Block;
use remuda_topics::position::receipt::receive;
use remuda_topics::position::sending::{count_queued, enqueue, outcome, SendOutcome, SendRefusal};
use remuda_topics::position::store::{Change, TopicStore};
use remuda_topics::receiver::{Cause, StreamEnd, SyncOutcome};

use super::letters::Letters;
use super::simulation::{config, now};
use super::world::{payload, World};

#[test]
fn what_is_followed_is_caught_up_and_a_scope_that_changes_says_what_it_cancels() {
    let mut world = World::new(&[1, 2]);
    world.backend.publish(group(1), &payload(1, b"one"), 3, 0);
    world.backend.publish(group(2), &payload(2, b"r"), 3, 0);
    world.advance(1_000);
    let summary = world.engine.catch_up().summary();
    assert!(summary.is_caught_up() && summary.topics == 2 && summary.active == 2, "{summary:?}");
    assert_eq!(
        (world.engine.catch_up().connection(), world.of(1)),
        (ConnectionState::Connected, vec!["one".to_owned()])
    );
    assert_eq!(now(rejections(&world.store, &group(2))).expect("a store").len(), 1);

    world.backend.publish(group(7), &payload(7, b"waits for a welcome"), 0, world.now_ms);
    now(follow(&world.store, &[group(7)])).expect("a store");
    world.advance(1_000);
    let generation = world.engine.catch_up().generation();
    assert_eq!(world.engine.catch_up().topics()[&group(7)].processing(), Processing::Pending);
    now(unfollow(&world.store, &[group(7)])).expect("a store");
    world.advance(1_000);
    let cancelled = world.events.iter().find_map(|event| match event {
        TopicEvent::Cancelled { generation, topics } => Some((*generation, topics.clone())),
        _ => None,
    });
    let (of, topics) = cancelled.expect("what was not complete is told");
    assert_eq!((of, topics.len(), topics[0].0), (generation, 1, group(7)));
    assert!(world.engine.catch_up().generation() > generation && world.engine.catch_up().summary().is_caught_up());
    assert!(topics[0].1.received.sequence_id() > SequenceId::BEGINNING, "what was received of it stays");

    now(unfollow(&world.store, &[group(2)])).expect("a store");
    world.advance(1_000);
    let left: Vec<_> = world.engine.catch_up().topics().keys().copied().collect();
    assert_eq!(left, [group(1)], "a group of ours is followed until the application says otherwise");
}

/// STR-013, STR-025: a target, a received row or a reconnect completes nothing; processing does.
#[test]
fn every_state_of_a_topic_follows_from_what_is_durable() {
    let mut world = World::new(&[1]);
    let welcomes = topic(TopicKind::Welcome, 5);
    now(follow(&world.store, &[welcomes])).expect("a store");
    world.work();
    let of = |world: &World, topic: Topic| world.engine.catch_up().topics()[&topic].processing();
    assert_eq!(world.engine.catch_up().connection(), ConnectionState::Connecting);
    assert_eq!([of(&world, group(1)), of(&world, welcomes)], [Processing::Pending; 2], "no registration, no target");

    world.backend.publish(group(1), &payload(1, b"i\x01"), 4, 0);
    world.backend.publish(welcomes, b"i\x02", 4, 0);
    world.advance(1_000);
    assert_eq!(world.engine.catch_up().connection(), ConnectionState::Connected);
    let blocked = [of(&world, group(1)), of(&world, welcomes)];
    assert!(
        blocked.iter().all(|state| matches!(state, Processing::Blocked(_))),
        "received, and not complete: {blocked:?}"
    );
    assert!(!world.engine.catch_up().summary().is_caught_up());

    let durable = world.engine.catch_up().topics().clone();
    world.backend.open_streams().into_iter().for_each(|id| world.engine.handle_end(id, world.now_ms));
    assert_eq!(world.engine.catch_up().connection(), ConnectionState::Reconnecting);
    assert_eq!(world.engine.catch_up().topics(), &durable, "a reconnect erases no progress");
}

/// STR-014, STR-015.
#[test]
fn a_target_moves_with_a_reconnect_and_not_with_another_topic() {
    let mut world = World::new(&[1]);
    let target = |world: &World| world.engine.catch_up().topics()[&group(1)].target;
    world.backend.publish(group(1), &payload(1, b"one"), 0, 0);
    world.advance(1_000);
    let completed = target(&world);
    world.backend.publish(group(1), &payload(1, b"two"), 0, world.now_ms);
    now(follow(&world.store, &[topic(TopicKind::Welcome, 5)])).expect("a store");
    world.advance(1_000);
    assert_eq!((target(&world), world.engine.catch_up().summary().active), (completed, 2));

    for id in world.backend.open_streams() {
        world.engine.handle_end(id, world.now_ms);
        world.backend.cancel(id);
    }
    world.advance(5_000);
    assert!(target(&world).expect("a target").through() > completed.expect("a target").through());
}

/// Nine such groups hold more rows than all groups may.
#[test]
fn the_rows_of_groups_that_were_left_stop_no_other_group() {
    let mut world = World::new(&[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    for number in 2..=10 {
        let payloads: Vec<_> = (0..1_000).map(|at| payload(number, if at == 0 { b"x" } else { b"later" })).collect();
        for first in (0..1_000).step_by(125) {
            let rows: Vec<_> = (first + 1..).zip(payloads.iter().map(Vec::as_slice)).take(125).collect();
            let offered = vec![prefix(&group(number), first, &rows)];
            let receipts = now(receive(&world.store, &ReceiptLimits::default(), offered)).expect("a store");
            assert_eq!((receipts[0].admitted, receipts[0].refused), (125, None), "group {number}");
        }
        now(process(&world.store, &Letters, &group(number), &BTreeSet::new())).expect("the removal");
    }
    world.backend.publish(group(1), &payload(1, b"new"), 0, 0);
    world.advance(1_000);
    assert_eq!(world.of(1), ["new"]);
}

#[test]
fn a_welcome_is_followed_by_its_group_and_a_sync_waits_for_both() {
    let mut world = World::new(&[]);
    let welcomes = topic(TopicKind::Welcome, 5);
    world.backend.publish(group(3), &payload(3, b"before"), 0, 0);
    world.backend.publish(welcomes, b"j\x03", 0, 0);
    world.backend.publish(group(3), &payload(3, b"after"), 0, 0);
    world.engine.sync([welcomes], None, 0);
    world.advance(2_000);
    assert_eq!(world.sync_outcome(), SyncOutcome::Complete);
    assert_eq!(world.of(3), ["before", "after"], "the group that it joined is part of it");
    assert!(world.engine.catch_up().topics().contains_key(&group(3)), "and is followed since");
    assert!(!world.engine.catch_up().topics().contains_key(&welcomes), "the sync's own interest is gone with it");
}

/// STR-063: the backlog exceeds both the topic's budget and the inbox, and the welcome that unblocks it comes last.
#[test]
fn the_backlog_of_a_blocked_topic_stops_no_other_topic() {
    let mut world = World::new(&[1]);
    let welcomes = topic(TopicKind::Welcome, 5);
    now(follow(&world.store, &[group(7), welcomes])).expect("a store");
    let backlog: Vec<_> = (0..2_400).map(|number| format!("m{number}")).collect();
    backlog.iter().for_each(|text| world.backend.publish(group(7), &payload(7, text.as_bytes()), 0, 0));
    world.advance(45_000);

    world.backend.publish(group(1), &payload(1, b"elsewhere"), 0, world.now_ms);
    world.advance(500);
    assert_eq!(world.of(1), ["elsewhere"]);
    world.engine.sync([group(7)], Some(1_000), world.now_ms);
    world.advance(2_000);
    assert!(matches!(world.sync_outcome(), SyncOutcome::Incomplete(_)));

    world.backend.publish(welcomes, b"j\x07", 0, world.now_ms);
    world.advance(2_000);
    assert_eq!(world.of(7), backlog, "a sync that gave up does not cancel the rest");
    world.are_queries_down = true;
    world.backend.publish(group(7), &payload(7, b"streamed again"), 0, world.now_ms);
    world.advance(500);
    assert_eq!(world.of(7)[backlog.len()..], ["streamed again"]);
}

#[test]
fn a_group_that_we_are_removed_from_is_followed_no_longer_and_owes_nothing() {
    let mut world = World::new(&[1]);
    for text in [b"one".as_slice(), b"x", b"not for us"] {
        world.backend.publish(group(1), &payload(1, text), 0, 0);
    }
    world.engine.sync([group(1)], None, 0);
    world.advance(2_000);
    assert_eq!(world.sync_outcome(), SyncOutcome::Complete);
    assert_eq!((world.of(1), world.engine.catch_up().topics().len()), (vec!["one".to_owned()], 0));
    assert!(!world.events.iter().any(|event| matches!(event, TopicEvent::Cancelled { .. })), "it was complete");
}

#[test]
fn a_sync_names_what_it_did_not_get_through() {
    let mut world = World::new(&[1, 2]);
    world.backend.publish(group(1), &payload(1, b"i\x63"), 0x70, 0);
    world.backend.publish(group(2), &payload(2, b"fine"), 0, 0);
    world.engine.sync([group(1), group(2)], Some(3_000), 0);
    world.advance(4_000);
    let SyncOutcome::Incomplete(left) = world.sync_outcome() else { panic!("one is blocked") };
    assert_eq!((left.len(), left[0].topic), (1, group(1)));
    assert!(matches!(left[0].cause, Cause::Blocked(Block::Identity(_))) && left[0].obligation.is_some());
    assert_eq!(world.of(2), ["fine"]);
}

#[test]
fn sends_are_in_order_once_each_and_a_refusal_is_told_and_holds_nobody_up() {
    let mut world = World::new(&[1]);
    let store = Rc::clone(&world.store);
    let send = |text: &[u8]| now(enqueue(&store, &group(1), text)).expect("a store");
    // Published and never answered; not published and not answered; refused for good; taken.
    world.publications.extend([(14, true), (0, false), (0, true), (3, false)]);
    let one = send(b"one");
    world.work();
    let numbers = [one, send(b"refused"), send(b"never"), send(b"three")];
    world.advance(10_000);
    let outcomes = numbers.map(|number| now(outcome(&store, &group(1), number)).expect("a store"));
    let refused = [SendRefusal::Backend(3), SendRefusal::Processor].map(SendOutcome::Refused);
    assert_eq!(outcomes, [SendOutcome::Confirmed, refused[0], refused[1], SendOutcome::Confirmed]);
    assert_eq!(world.of(1), ["one", "three"]);
}

#[test]
fn unimplemented_from_a_proxy_loses_no_send() {
    let mut world = World::new(&[1]);
    world.publications.extend([(12, false), (12, false)]);
    now(enqueue(&world.store, &group(1), b"one")).expect("a store");
    world.advance(10_000);
    assert_eq!(world.of(1), ["one"]);
}

/// STR-041: the welcome is installed before the sync knows its target, or by another tab.
#[test]
fn a_sync_includes_a_group_that_was_joined_before_its_target_was_known() {
    let mut world = World::new(&[]);
    let welcomes = topic(TopicKind::Welcome, 5);
    world.backend.publish(welcomes, b"j\x03", 0, 0);
    now(follow(&world.store, &[welcomes])).expect("a store");
    world.advance(1_000);
    world.backend.publish(group(3), &payload(3, b"waits"), 0, world.now_ms);
    world.kill();
    world.engine = TopicEngine::for_syncs(Rc::clone(&world.store), Letters, config(9), world.now_ms);
    world.engine.sync([welcomes], None, world.now_ms);
    world.advance(2_000);
    assert_eq!((world.sync_outcome(), world.of(3)), (SyncOutcome::Complete, vec!["waits".to_owned()]));
}

/// STR-025.
#[test]
fn the_scope_is_not_caught_up_while_a_joined_group_is_missing_or_a_later_row_is_blocked() {
    let mut world = World::new(&(10..200).collect::<Vec<_>>());
    assert!(!world.engine.catch_up().summary().is_caught_up(), "the scope is not read yet");
    let welcomes = topic(TopicKind::Welcome, 5);
    now(follow(&world.store, &[welcomes])).expect("a store");
    world.backend.publish(group(3), &payload(3, b"one"), 0, 0);
    world.backend.publish(welcomes, b"j\x03", 0, 0);
    while !world.engine.catch_up().summary().is_caught_up() {
        assert!(world.now_ms < 5_000, "it never catches up");
        world.advance(50);
    }
    assert_eq!(world.of(3), ["one"]);
    world.backend.publish(group(3), &payload(3, b"i\x01"), 0, world.now_ms);
    world.advance(1_000);
    let summary = world.engine.catch_up().summary();
    assert_eq!((summary.blocked, summary.is_caught_up()), (1, false));
}

/// STR-078: what another tab wrote is found by a fresh check, without a message of the network.
#[test]
fn what_another_tab_received_or_processed_is_found() {
    let mut world = World::new(&[1]);
    world.work();
    world.backend.publish(group(1), &payload(1, b"one"), 0, 0);
    world.backend.publish(group(1), &payload(1, b"two"), 0, 0);
    let rows = [payload(1, b"one"), payload(1, b"two")];
    let other = |after: u64| {
        let served = prefix(&group(1), after, &[(after + 1, rows[usize::try_from(after).expect("small")].as_slice())]);
        now(receive(&world.store, &ReceiptLimits::default(), vec![served])).expect("a store");
    };
    // It processed the first one, and did not live to process the second.
    other(0);
    now(process(&world.store, &Letters, &group(1), &BTreeSet::new())).expect("a store");
    other(1);
    world.now_ms += ACTIVE_DATABASE_POLL_INTERVAL_MS;
    world.work();
    assert_eq!(world.of(1), ["one", "two"], "no stream has said a word");
    world.advance(1_000);
    let summary = world.engine.catch_up().summary();
    assert!(summary.is_caught_up() && summary.active == 1, "{summary:?}");
}

/// More topics than any budget has room for are caught up in work that grows with them, and not with their square.
#[test]
fn what_many_topics_cost_is_linear() {
    let commits = |count: u16| {
        let mut world = World::new(&[]);
        let names: Vec<_> = (0..count)
            .map(|number| Topic::new(TopicKind::Identity, &number.to_be_bytes().repeat(16)).expect("an identity"))
            .collect();
        names.iter().for_each(|topic| world.backend.publish(*topic, b"update", 0, 0));
        now(follow(&world.store, &names)).expect("a store");
        world.advance(1_000);
        assert_eq!(world.engine.catch_up().summary().complete, names.len());
        world.steps
    };
    let (few, many) = (commits(1_000), commits(10_000));
    assert!(many <= 12 * few && many < 400, "{few} steps of 1,000 topics, {many} of 10,000");
}

#[test]
fn welcomes_share_transactions() {
    let mut world = World::new(&[]);
    let welcomes = Topic::new(TopicKind::Welcome, &[1; 32]).expect("an installation");
    for number in 1..=250 {
        let rows = prefix(&welcomes, u64::from(number) - 1, &[(number.into(), &[b'j', number])]);
        now(receive(&world.store, &ReceiptLimits::default(), vec![rows])).expect("a store");
    }
    now(follow(&world.store, &[welcomes])).expect("a store");
    world.advance(1_000);
    assert_eq!(world.engine.catch_up().summary().complete, 251);
    assert!(world.steps < 40, "{} steps for 250 welcomes", world.steps);
}

#[derive(Clone, Debug)]
enum Action {
    Publish(u8),
    Send(u8),
    Time(u16),
    Kill,
}

fn action() -> impl Strategy<Value = Action> {
    prop_oneof![
        4 => (1..4u8).prop_map(Action::Publish),
        3 => (1..4u8).prop_map(Action::Send),
        6 => (0..1_500u16).prop_map(Action::Time),
        1 => Just(Action::Kill),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn whatever_breaks_each_message_is_delivered_once_and_in_order(
        actions in proptest::collection::vec(action(), 1..40),
        faults in proptest::collection::vec(any::<u8>(), 0..12),
        publications in proptest::collection::vec((prop_oneof![Just(0u32), Just(14)], any::<bool>()), 0..12),
    ) {
        let mut world = World::new(&[1, 2, 3]);
        world.faults = faults.into();
        world.publications = publications.into();
        let mut sent = vec![Vec::new(); 4];
        for (count, action) in actions.iter().enumerate() {
            match action {
                Action::Publish(number) => {
                    world.backend.publish(group(*number), &payload(*number, format!("p{count}").as_bytes()), 2, world.now_ms);
                }
                Action::Send(number) => {
                    let text = format!("s{count}");
                    now(enqueue(&world.store, &group(*number), text.as_bytes())).expect("a store");
                    sent[usize::from(*number)].push(text);
                }
                Action::Time(ms) => world.advance((*ms).into()),
                Action::Kill => world.kill(),
            }
        }
        world.faults.clear();
        world.publications.clear();
        world.advance(150_000);
        prop_assert!(world.engine.catch_up().summary().is_caught_up());
        for number in 1..4u8 {
            let delivered = world.of(number);
            let unique: BTreeSet<_> = delivered.iter().collect();
            prop_assert_eq!(unique.len(), delivered.len(), "nothing twice");
            let ours: Vec<_> = delivered.iter().filter(|text| text.starts_with('s')).cloned().collect();
            prop_assert_eq!(&ours, &sent[usize::from(number)], "every send, in its order");
            let theirs = delivered.iter().filter(|text| text.starts_with('p')).count();
            let published = world.backend.rows.get(&group(number)).into_iter().flatten();
            prop_assert_eq!(theirs, published.filter(|(_, payload, _)| payload[16] == b'p').count(), "and everything else");
        }
    }
}

fn disappearing(id: u64, text: &str, disappears_at_ms: Option<u64>) -> NewMessage {
    NewMessage { disappears_at_ms, ..message(&group(1), id, text.as_bytes()) }
}

/// The keys of the index of deadlines, and of its progress.
fn index_keys(world: &World) -> Vec<Key> {
    let limit = ReceiptLimits::default().group;
    let range = KeyRange { first: Key::from_bytes(vec![21]), last: Key::from_bytes(vec![22]), limit };
    now(world.store.read(&[range])).expect("a store").concat().into_iter().map(|(key, _)| key).collect()
}

/// `World::of` reads at time zero, so it shows every stored message.
#[test]
fn a_message_is_deleted_at_its_deadline_by_the_clock_of_the_device() {
    let mut world = World::new(&[1]);
    let history =
        [disappearing(1, "late", Some(2_000)), disappearing(2, "early", Some(1_000)), disappearing(3, "kept", None)];
    assert_eq!(now(import(&world.store, &history)), Ok(3));
    world.advance(999);
    assert_eq!(world.of(1), ["late", "early", "kept"]);
    world.advance(500);
    assert_eq!(world.of(1), ["late", "kept"]);
    world.engine.handle_clock(1_000);
    world.advance(1_500);
    assert_eq!(world.of(1), ["late", "kept"], "the clock was set back");
    world.advance(500);
    assert_eq!(world.of(1), ["kept"]);
    assert_eq!(now(import(&world.store, &history)), Ok(0), "no copy comes back");
    assert_eq!(index_keys(&world).len(), 1);
}

#[test]
fn messages_of_an_earlier_release_are_deleted_at_their_deadlines() {
    let mut world = World::new(&[1]);
    let mut history: Vec<_> = (0..300).map(|id| disappearing(id, "expired", Some(1))).collect();
    history.extend([disappearing(300, "late", Some(4_000)), disappearing(301, "kept", None)]);
    assert_eq!(now(import(&world.store, &history)), Ok(302));
    let writes = index_keys(&world).into_iter().map(|key| (key, None)).collect();
    now(world.store.commit(&Change { expected: Vec::new(), writes })).expect("a store");
    assert_eq!(now(import(&world.store, &[disappearing(302, "new", None)])), Ok(1));
    world.advance(3_000);
    assert_eq!(world.of(1), ["late", "kept", "new"]);
    world.advance(2_000);
    assert_eq!(world.of(1), ["kept", "new"]);
}

/// STR-042. The model backend sends nothing while only `work` runs.
#[test]
fn a_sync_queries_at_once_although_a_stream_is_open() {
    let mut world = World::new(&[1]);
    world.advance(1_000);
    assert_eq!(world.engine.catch_up().connection(), ConnectionState::Connected);
    world.backend.publish(group(1), &payload(1, b"one"), 0, world.now_ms);
    world.engine.sync(vec![group(1)], None, world.now_ms);
    for expected in [Method::QueryNewest, Method::Query] {
        world.work();
        let (call, method, request) = world.calls.pop_front().expect("a call without a delay");
        assert_eq!(method, expected);
        let answer = world.answer(method, &request);
        now(world.engine.handle_answer(call, answer, world.now_ms)).expect("a store");
    }
    world.work();
    assert_eq!(world.of(1), ["one"]);
}

/// STR-085.
#[test]
fn a_group_that_another_tab_joined_is_followed_without_a_wake() {
    let mut world = World::new(&[]);
    world.advance(1_000);
    let welcomes = topic(TopicKind::Welcome, 5);
    world.backend.publish(welcomes, b"j\x03", 0, world.now_ms);
    let other = TopicEngine::for_syncs(Rc::clone(&world.store), Letters, config(1), world.now_ms);
    let first = std::mem::replace(&mut world.engine, other);
    world.engine.sync(vec![welcomes], None, world.now_ms);
    world.advance(2_000);
    assert_eq!(world.sync_outcome(), SyncOutcome::Complete);
    world.engine = first;
    world.backend.publish(group(3), &payload(3, b"one"), 0, world.now_ms);
    world.advance(1_000);
    assert_eq!(world.of(3), ["one"]);
}

/// STR-025.
#[test]
fn a_failed_connection_keeps_its_progress_and_is_not_caught_up() {
    let mut world = World::new(&[1]);
    world.backend.publish(group(1), &payload(1, b"one"), 0, 0);
    world.advance(1_000);
    let progress = world.engine.catch_up().topics().clone();
    let denied = GrpcStatus::new(GrpcCode::PermissionDenied, String::new());
    world.engine.handle_close(world.backend.open_streams()[0], StreamEnd::Status(denied), world.now_ms);
    let catch_up = world.engine.catch_up();
    assert_eq!((catch_up.connection(), catch_up.topics()), (ConnectionState::Failed, &progress));
    assert!(!catch_up.summary().is_caught_up());
}

/// STR-060. The topic's row is put back, so the open stream continues beyond the stored position.
#[test]
fn the_prefix_before_a_refused_source_is_queried() {
    let mut world = World::new(&[1]);
    let key = Key::from_bytes([&[1], group(1).as_bytes()].concat());
    let (key, row) = now(world.store.read(&[KeyRange::one(key)])).expect("a store").concat().remove(0);
    world.backend.publish(group(1), &payload(1, b"one"), 0, 0);
    world.advance(1_000);
    now(world.store.commit(&Change { expected: Vec::new(), writes: vec![(key, Some(row))] })).expect("a store");
    world.are_queries_down = true;
    world.backend.publish(group(1), &payload(1, b"two"), 0, world.now_ms);
    world.advance(1_000);
    assert_eq!(world.of(1), ["one"]);
    world.are_queries_down = false;
    world.advance(10_000);
    assert_eq!(world.of(1), ["one", "two"]);
}

#[test]
fn the_sends_of_all_groups_count_as_queued_until_they_are_confirmed() {
    let mut world = World::new(&[1, 2]);
    for (number, text) in [(1, b"one"), (1, b"two"), (2, b"one")] {
        now(enqueue(&world.store, &group(number), text)).expect("a store");
    }
    assert_eq!(now(count_queued(&world.store)), Ok(3));
    world.advance(5_000);
    assert_eq!(now(count_queued(&world.store)), Ok(0));
}
