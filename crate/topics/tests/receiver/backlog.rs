//! A backlog of sends, and the requests that it takes.

use prost::Message;
use remuda_streaming::method::Method;
use remuda_streaming::proto;
use remuda_testkit::builder::rows::group;
use remuda_topics::position::sending::{enqueue, outcome, SendOutcome, SendRefusal};

use super::backend::Sent;
use super::simulation::now;
use super::world::{payload, World};

fn backlog(count: usize) -> (World, Vec<String>) {
    let world = World::new(&[1]);
    let texts: Vec<_> = (0..count).map(|number| format!("m{number}")).collect();
    for text in &texts {
        now(enqueue(&world.store, &group(1), text.as_bytes())).expect("a store");
    }
    (world, texts)
}

/// Answers the calls that the engine makes now, and returns the size of each Publish.
/// `status` is given the envelopes, and returns 0 to store them.
fn publish(world: &mut World, status: impl Fn(&[proto::ClientEnvelope]) -> u32) -> Vec<usize> {
    let mut sizes = Vec::new();
    world.work();
    while let Some((call, method, request)) = world.calls.pop_front() {
        assert_eq!(method, Method::Publish);
        let envelopes = proto::PublishRequest::decode(request.as_slice()).expect("protobuf").envelopes;
        sizes.push(envelopes.len());
        world.publications.push_back((status(&envelopes), status(&envelopes) == 0));
        let answer = world.answer(method, &request);
        now(world.engine.handle_answer(call, answer, world.now_ms)).expect("a store");
        world.work();
    }
    sizes
}

#[test]
fn forty_queued_messages_leave_in_one_request() {
    let (mut world, texts) = backlog(40);
    assert_eq!(publish(&mut world, |_| 0), [40]);
    world.advance(2_000);
    assert_eq!((world.of(1), world.backend.rows[&group(1)].len()), (texts, 40));
}

#[test]
fn a_refusal_fails_only_its_own_message_of_a_batch() {
    // INVALID_ARGUMENT and PERMISSION_DENIED.
    for status in [3, 7] {
        let (mut world, mut texts) = backlog(40);
        let is_bad = |envelope: &proto::ClientEnvelope| envelope.encode_to_vec().ends_with(b"m17");
        let sizes = publish(&mut world, |envelopes| if envelopes.iter().any(is_bad) { status } else { 0 });
        assert!(sizes.len() <= 20, "{sizes:?}");
        world.advance(2_000);
        texts.remove(17);
        assert_eq!(world.of(1), texts);
        assert_eq!(now(outcome(&world.store, &group(1), 18)), Ok(SendOutcome::Refused(SendRefusal::Backend(status))));
    }
}

#[test]
fn a_backlog_passes_a_link_that_loses_large_requests() {
    let mut world = World::new(&[1]);
    let texts: Vec<_> = (0..100).map(|number| format!("{number:4000}")).collect();
    for text in &texts {
        now(enqueue(&world.store, &group(1), text.as_bytes())).expect("a store");
    }
    let mut sizes = Vec::new();
    while world.backend.rows.get(&group(1)).is_none_or(|rows| rows.len() < texts.len()) {
        // UNAVAILABLE.
        sizes.extend(publish(&mut world, |envelopes| if envelopes.len() > 5 { 14 } else { 0 }));
        world.now_ms += 1_000;
        assert!(sizes.len() <= 40, "{sizes:?}");
    }
    world.advance(2_000);
    assert_eq!(world.of(1), texts);
}

#[test]
fn a_lost_answer_and_a_crash_neither_reorder_nor_repeat_a_batch() {
    for is_stored in [false, true] {
        let (mut world, texts) = backlog(300);
        world.publications.extend([(14, is_stored), (0, true), (14, is_stored)]);
        world.advance(50);
        world.kill();
        world.advance(60_000);
        assert_eq!(world.of(1), texts);
        assert_eq!(now(outcome(&world.store, &group(1), 300)), Ok(SendOutcome::Confirmed));
    }
}

#[test]
fn a_backlog_in_small_frames_shares_its_commits() {
    let mut world = World::new(&[1]);
    world.advance(1_000);
    for number in 0..600 {
        world.backend.publish(group(1), &payload(1, format!("m{number}").as_bytes()), 0, 0);
    }
    let stream = world.backend.open_streams()[0];
    for _ in 0..200 {
        for sent in world.backend.send(stream, world.now_ms) {
            let Sent::Bytes(bytes) = sent else { panic!("only frames") };
            world.engine.handle_chunk(stream, &bytes, world.now_ms);
        }
    }
    world.steps = 0;
    world.work();
    assert_eq!(world.of(1).len(), 600);
    assert!(world.steps <= 8, "{} steps", world.steps);
}
