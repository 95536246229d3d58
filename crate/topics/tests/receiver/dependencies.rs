//! How the engine of topics fetches identity updates and the destinations of welcome pointers.

use std::rc::Rc;

use remuda_streaming::TopicKind;
use remuda_testkit::builder::rows::{group, topic};
use remuda_testkit::topics::{identity, place, welcome};
use remuda_topics::engine::{Processing, TopicEngine, TopicEvent};
use remuda_topics::position::dependency::Dependency;
use remuda_topics::position::interest::{follow, unfollow};
use remuda_topics::position::limits::{MAX_DEPENDENCY_REQUESTS, WELCOME_RETENTION_MS};
use remuda_topics::position::processing::rejections;
use remuda_topics::position::processor::{Block, RejectionReason};
use remuda_topics::receiver::{Cause, SyncOutcome};

use super::letters::Letters;
use super::simulation::{config, now};
use super::world::{payload, World};

#[test]
fn an_identity_that_a_message_names_is_fetched_and_one_that_never_comes_is_invalid_after_its_wait() {
    let mut world = World::new(&[1]);
    let inbox = topic(TopicKind::Identity, 9);
    world.backend.publish(inbox, b"update", 0, 0);
    world.backend.publish(group(1), &payload(1, b"i\x01 known"), 0, 0);
    world.advance(1_000);
    assert_eq!(world.of(1), ["i\u{1} known"], "without the identity being followed");

    // Place 3 was given to nobody: a reference to it can never be resolved.
    world.backend.publish(group(1), &payload(1, b"i\x03 unknown"), 5, world.now_ms);
    world.backend.publish(group(1), &payload(1, b"behind it"), 0, world.now_ms);
    world.advance(20_000);
    assert!(matches!(
        world.engine.catch_up().topics()[&group(1)].processing(),
        Processing::Complete | Processing::Blocked(_)
    ));
    assert_eq!(world.of(1).len(), 1, "it may still come");
    world.advance(15_000);
    assert_eq!(world.of(1)[1..], ["behind it"]);
    assert_eq!(now(rejections(&world.store, &group(1))).expect("a store")[0].1, RejectionReason::InvalidReference);
    let opened = world.calls.len();
    world.advance(5_000);
    assert_eq!(world.calls.len(), opened, "and nobody asks for it any more");
}

#[test]
fn a_message_is_not_rejected_while_its_identity_cannot_be_queried() {
    let mut world = World::new(&[1]);
    world.are_queries_down = true;
    world.backend.publish(topic(TopicKind::Identity, 9), b"update", 0, 0);
    world.backend.publish(group(1), &payload(1, b"i\x01 known"), 0, 0);
    world.advance(60_000);
    world.are_queries_down = false;
    world.advance(5_000);
    assert_eq!(world.of(1), ["i\u{1} known"]);
}

/// STR-074, STR-075.
#[test]
fn a_refused_identity_query_is_reported_and_rejects_nothing() {
    let mut world = World::new(&[1]);
    let inbox = topic(TopicKind::Identity, 9);
    let sibling = topic(TopicKind::Identity, 8);
    world.denied = Some(inbox);
    world.backend.publish(inbox, b"update", 0, 0);
    world.backend.publish(group(1), &payload(1, b"i\x01 known"), 0, 0);
    world.advance(1_000);
    for _ in 0..60 {
        world.backend.publish(sibling, b"update", 0, world.now_ms);
        world.engine.sync([sibling], None, world.now_ms);
        world.advance(1_000);
        assert_eq!(world.sync_outcome(), SyncOutcome::Complete);
    }
    let is_refusal = |event: &&TopicEvent| matches!(event, TopicEvent::CallFailed(failure) if !failure.is_retryable());
    let refusals = world.events.iter().filter(is_refusal).count();
    assert!((1..=13).contains(&refusals), "{refusals} refusals in a minute");
    world.denied = None;
    world.advance(6_000);
    assert_eq!(world.of(1), ["i\u{1} known"]);
}

/// STR-075. Ten groups wait for updates that do not exist.
#[test]
fn absent_dependencies_delay_no_other_dependency() {
    let mut world = World::new(&[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
    world.backend.publish(topic(TopicKind::Identity, 7), b"update", 0, 0);
    for number in 1..=10 {
        world.backend.publish(group(number), &payload(number, &[b'i', number + 1]), 20, 0);
    }
    world.advance(1_000);
    assert_eq!(world.engine.catch_up().summary().blocked, 10);
    world.backend.publish(group(11), &payload(11, b"I\x01 known"), 0, world.now_ms);
    world.advance(1_000);
    assert_eq!(world.of(11), ["I\u{1} known"]);
}

/// STR-076.
#[test]
fn sleep_does_not_count_toward_the_wait_for_an_identity() {
    let mut world = World::new(&[1]);
    world.backend.publish(group(1), &payload(1, b"i\x01"), 5, 0);
    world.advance(2_000);
    world.now_ms += 60_000;
    world.advance(2_000);
    assert!(now(rejections(&world.store, &group(1))).expect("a store").is_empty());
    world.advance(35_000);
    assert_eq!(now(rejections(&world.store, &group(1))).expect("a store")[0].1, RejectionReason::InvalidReference);
}

/// STR-076.
#[test]
fn a_tab_without_streams_reports_an_absent_identity_and_the_leader_rejects_it() {
    let mut world = World::new(&[1]);
    world.backend.publish(group(1), &payload(1, b"i\x01"), 5, 0);
    let other = TopicEngine::for_syncs(Rc::clone(&world.store), Letters, config(1), 0);
    let leader = std::mem::replace(&mut world.engine, other);
    world.engine.sync([group(1)], None, 0);
    world.advance(2_000);
    let SyncOutcome::Incomplete(left) = world.sync_outcome() else { panic!("the group is blocked") };
    assert!(matches!(left[0].cause, Cause::Blocked(Block::Identity(_))));
    world.engine = leader;
    world.advance(35_000);
    assert_eq!(now(rejections(&world.store, &group(1))).expect("a store")[0].1, RejectionReason::InvalidReference);
}

/// STR-075. The last two dependencies share a query.
#[test]
fn a_refused_dependency_is_named_and_its_nine_siblings_proceed() {
    for denied in [1, 9, 10] {
        let mut world = World::new(&[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
        world.denied = Some(identity(denied));
        (1..=10).for_each(|number| world.backend.publish(identity(number), b"update", 0, 0));
        (1..=10).for_each(|number| world.backend.publish(group(number), &payload(number, &[b'N', number]), 0, 0));
        world.advance(1_000);
        let failed = Dependency { topic: identity(denied), through: place(denied.into()) };
        assert_eq!(world.failed_dependencies(), [(failed, false)]);
        assert_eq!(world.delivered().len(), 9);
        assert_eq!(world.most_calls_in_flight, MAX_DEPENDENCY_REQUESTS);
    }
}

/// STR-075.
#[test]
fn an_unreachable_dependency_is_named_as_retryable() {
    let mut world = World::new(&[1]);
    world.are_queries_down = true;
    world.backend.publish(group(1), &payload(1, b"N\x01"), 5, 0);
    world.advance(1_000);
    assert_eq!(world.failed_dependencies(), [(Dependency { topic: identity(1), through: place(1) }, true)]);
    world.advance(1_000);
    assert!(world.failed_dependencies().is_empty(), "not every retry is reported");
}

/// STR-076. The engine of such a sync ends with it, so the sync must outlast the wait.
#[test]
fn one_sync_without_a_stream_rejects_an_absent_identity_after_its_wait() {
    for has_later_update in [false, true] {
        let mut world = World::new(&[1]);
        if has_later_update {
            world.backend.publish(identity(1), b"update", 2, 0);
        }
        world.backend.publish(group(1), &payload(1, b"N\x01"), 5, 0);
        world.sync_without_streams(group(1));
        world.advance(29_000);
        assert!(world.rejected(group(1)).is_empty());
        world.advance(8_000);
        assert_eq!(world.sync_outcome(), SyncOutcome::Complete);
        assert_eq!(world.rejected(group(1)), [RejectionReason::InvalidReference]);
        assert_eq!(world.backend.opened, 0);
        world.queries = 0;
        world.advance(6_000);
        assert_eq!(world.queries, 0);
    }
}

/// STR-076. Queries fail for 25 seconds, and then hang for 25 seconds.
#[test]
fn an_outage_does_not_count_without_a_stream() {
    let mut world = World::new(&[1]);
    world.backend.publish(group(1), &payload(1, b"N\x01"), 5, 0);
    now(unfollow(&world.store, &[group(1)])).expect("a store");
    world.engine.sync([group(1)], None, 0);
    world.advance(6_000);
    world.are_queries_down = true;
    world.advance(25_000);
    world.are_queries_down = false;
    world.advance(1_000);
    for _ in 0..100 {
        world.now_ms += 250;
        world.work();
    }
    world.advance(20_000);
    assert!(world.rejected(group(1)).is_empty());
    world.advance(5_000);
    assert_eq!(world.rejected(group(1)), [RejectionReason::InvalidReference]);
    assert_eq!(world.backend.opened, 0);
}

#[test]
fn a_sync_without_a_stream_does_not_wait_for_a_refused_identity() {
    let mut world = World::new(&[1]);
    world.denied = Some(identity(2));
    world.backend.publish(group(1), &payload(1, b"N\x02"), 5, 0);
    world.sync_without_streams(group(1));
    world.advance(1_000);
    let SyncOutcome::Incomplete(left) = world.sync_outcome() else { panic!("the group is blocked") };
    assert!(matches!(left[0].cause, Cause::Blocked(Block::Identity(_))));
}

/// STR-074, STR-076.
#[test]
fn a_blocked_identity_rejects_no_message() {
    let mut world = World::new(&[1]);
    world.backend.publish(identity(1), b"?", 0, 0);
    world.backend.publish(group(1), &payload(1, b"N\x01"), 0, 0);
    world.advance(60_000);
    assert_eq!(world.engine.catch_up().summary().blocked, 1);
    assert!(world.rejected(group(1)).is_empty());
}

/// STR-076. One update exists, two are absent, and one would come after its welcome.
#[test]
fn each_welcome_gets_its_identity_or_is_rejected() {
    let mut world = World::new(&[]);
    world.backend.publish(identity(1), b"update", 0, 0);
    for number in [1, 2, 3, 99] {
        world.backend.publish(welcome(), &[b'N', number], 5, 0);
    }
    now(follow(&world.store, &[welcome()])).expect("a store");
    world.advance(29_000);
    assert!(world.engine.catch_up().topics().contains_key(&group(1)));
    assert_eq!(world.rejected(welcome()), [RejectionReason::InvalidReference]);
    world.advance(3_000);
    assert_eq!(world.rejected(welcome()), [RejectionReason::InvalidReference; 3]);
}

/// STR-081.
#[test]
fn a_sync_resolves_pointers_and_the_processor_judges_each_pointee() {
    let mut world = World::new(&[]);
    world.backend.publish(group(3), &payload(3, b"hello"), 0, 0);
    for number in 1..=20 {
        let letter = if number == 3 { b'j' } else { b'r' };
        world.backend.publish(topic(TopicKind::Welcome, number), &[letter, number], 0, 0);
        world.backend.publish(welcome(), &[b'>', number], 0, 0);
    }
    world.sync_without_streams(welcome());
    world.advance(2_000);
    assert_eq!(world.sync_outcome(), SyncOutcome::Complete);
    assert_eq!(world.of(3), ["hello"]);
    assert_eq!(world.rejected(welcome()), [RejectionReason::Validation(1); 19]);
    assert!(world.most_calls_in_flight <= MAX_DEPENDENCY_REQUESTS);
}

/// STR-075, STR-081.
#[test]
fn an_empty_or_refused_destination_is_queried_again() {
    let mut world = World::new(&[]);
    let destination = topic(TopicKind::Welcome, 3);
    world.denied = Some(destination);
    world.backend.publish(welcome(), b">\x03", 0, 0);
    now(follow(&world.store, &[welcome()])).expect("a store");
    world.advance(1_000);
    assert_eq!(world.failed_dependencies(), [(Dependency { topic: destination, through: place(0) }, false)]);
    world.denied = None;
    world.engine.sync([welcome()], None, world.now_ms);
    world.advance(1_000);
    let SyncOutcome::Incomplete(left) = world.sync_outcome() else { panic!("the destination is empty") };
    assert_eq!(left[0].cause, Cause::Blocked(Block::UnresolvedPointer));
    world.advance(40_000);
    assert!((5..10).contains(&world.queries), "{} queries", world.queries);

    world.backend.publish(destination, b"j\x03", 0, world.now_ms);
    world.engine.sync([welcome()], None, world.now_ms);
    world.advance(2_000);
    assert_eq!(world.sync_outcome(), SyncOutcome::Complete, "a sync ends the pause");
    assert!(world.engine.catch_up().topics().contains_key(&group(3)));
}

/// STR-081.
#[test]
fn a_destination_is_queried_until_a_deadline_that_no_restart_extends() {
    let mut world = World::new(&[]);
    world.backend.publish(welcome(), b">\x03", 0, 0);
    world.backend.publish(welcome(), b">\x04", 0, 0);
    now(follow(&world.store, &[welcome()])).expect("a store");
    world.advance(1_000);
    world.now_ms = WELCOME_RETENTION_MS - 10_000;
    world.kill();
    world.advance(2_000);
    world.backend.publish(topic(TopicKind::Welcome, 4), b"j\x04", 0, world.now_ms);
    world.advance(7_000);
    assert!(world.engine.catch_up().topics().contains_key(&group(4)));
    assert!(world.rejected(welcome()).is_empty());
    world.advance(2_000);
    assert_eq!(world.rejected(welcome()), [RejectionReason::Expired]);
    world.queries = 0;
    world.advance(61_000);
    assert_eq!(world.queries, 0);
}
