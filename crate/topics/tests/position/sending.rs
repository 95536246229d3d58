//! STR-103, STR-110 to STR-114: one attempt, its exact bytes, and what ordered processing makes of it.

use remuda_position::StoreError;
use remuda_streaming::publish::Published;
use remuda_testkit::builder::rows::group;
use remuda_topics::position::consumer::Scope;
use remuda_topics::position::outbox::{cancel, outbox, Stage};
use remuda_topics::position::processing::Step;
use remuda_topics::position::reader::{beginning, ReplayReader};
use remuda_topics::position::sending::{
    dismiss, enqueue, handle_published, handle_refused, next_send, open_sends, outcome, NextSend, SendOutcome,
    SendRefusal, ToPublish,
};
use remuda_topics::position::store::TopicStore;

use super::support::{now, place, receive_rows, step, store, store_with_groups, FailingStore, Fault, Script};

fn next(store: &impl TopicStore) -> NextSend {
    now(next_send(store, &Script::default(), &group(1))).expect("a store")
}

fn to_publish(store: &impl TopicStore) -> ToPublish {
    match next(store) {
        NextSend::Publish(sent) => sent,
        other => panic!("{other:?} is nothing to publish"),
    }
}

fn send(store: &impl TopicStore, text: &[u8]) -> u64 {
    now(enqueue(store, &group(1), text)).expect("a store")
}

fn outcome_of(store: &impl TopicStore, number: u64) -> SendOutcome {
    now(outcome(store, &group(1), number)).expect("a store")
}

fn deliverable(store: &FailingStore) -> usize {
    let start = now(beginning(store)).expect("a store");
    let mut reader = now(ReplayReader::open(store, start, Scope::AllGroups)).expect("ours");
    std::iter::from_fn(|| now(reader.next(store, |_| true, 0)).expect("a store")).count()
}

const PUBLISHED: Published = Published { sequence_id: remuda_streaming::SequenceId::MAX, message_hash: [0xee; 32] };

#[test]
fn what_is_sent_is_deliverable_once_it_came_back_and_not_before() {
    let store = store_with_groups(&[1]);
    let number = send(&store, b"a hello");
    assert_eq!((deliverable(&store), outcome_of(&store, number)), (0, SendOutcome::Open(None)), "prepared or not");
    let sent = to_publish(&store);
    now(handle_published(&store, &group(1), &sent, &[Published { sequence_id: place(7), ..PUBLISHED }]))
        .expect("a store");
    assert_eq!(
        (deliverable(&store), next(&store)),
        (0, NextSend::Published(place(7))),
        "a receipt makes nothing deliverable"
    );
    assert_eq!(outcome_of(&store, number), SendOutcome::Open(Some(place(7))));
    receive_rows(&store, &group(1), 0, &[(7, b"a hello")]);
    assert_eq!(step(&store, &group(1)), Step::Applied { sequence_id: place(7), messages: 1 });
    assert_eq!(
        (deliverable(&store), outcome_of(&store, number), next(&store)),
        (1, SendOutcome::Confirmed, NextSend::None)
    );
}

#[test]
fn an_attempt_is_the_same_bytes_until_its_outcome_is_known() {
    let store = store_with_groups(&[1]);
    send(&store, b"a one");
    let first = to_publish(&store);
    send(&store, b"a two");
    assert_eq!([to_publish(&store), to_publish(&store)], [first.clone(), first.clone()], "whoever asks, and how often");
    // The reply to it comes late, when another one is the current attempt.
    receive_rows(&store, &group(1), 0, &[(3, b"a one")]);
    step(&store, &group(1));
    let second = to_publish(&store);
    assert_ne!(first.envelopes, second.envelopes);
    now(handle_published(&store, &group(1), &first, &[PUBLISHED])).expect("a store");
    now(handle_refused(&store, &group(1), &first, 3)).expect("a store");
    assert_eq!(to_publish(&store), second, "it is about an attempt that is over");
}

#[test]
fn an_attempt_that_its_prefix_made_stale_is_prepared_anew() {
    let store = store_with_groups(&[1]);
    let number = send(&store, b"e\x00");
    to_publish(&store);
    receive_rows(&store, &group(1), 0, &[(1, b"c"), (2, b"e\x00")]);
    assert!(matches!(step(&store, &group(1)), Step::Applied { .. }), "somebody's commit was first");
    assert!(matches!(step(&store, &group(1)), Step::Rejected { .. }), "ours is of the epoch before");
    assert_eq!(outcome_of(&store, number), SendOutcome::Open(None));
    to_publish(&store);
}

#[test]
fn what_follows_a_send_is_published_once_it_is_applied() {
    let store = store_with_groups(&[1]);
    let number = send(&store, b"s with a welcome");
    to_publish(&store);
    receive_rows(&store, &group(1), 0, &[(1, b"s with a welcome")]);
    step(&store, &group(1));
    assert_eq!(outcome_of(&store, number), SendOutcome::Open(None), "its welcome is not published yet");
    let welcome = to_publish(&store);
    assert_eq!((welcome.attempts.len(), welcome.envelopes.clone()), (0, vec![b"the welcome".to_vec()]));
    now(handle_published(&store, &group(1), &welcome, &[PUBLISHED])).expect("a store");
    assert_eq!(outcome_of(&store, number), SendOutcome::Confirmed);
}

#[test]
fn a_refusal_is_told_until_it_is_dismissed_and_holds_nobody_up() {
    let store = store_with_groups(&[1]);
    let numbers = [send(&store, b"a bad"), send(&store, b"nothing of this"), send(&store, b"a good")];
    let bad = to_publish(&store);
    now(handle_refused(&store, &group(1), &bad, 3)).expect("a store");
    assert_eq!(to_publish(&store).number, numbers[2], "the second is refused by the processor");
    assert_eq!(outcome_of(&store, numbers[0]), SendOutcome::Refused(SendRefusal::Backend(3)));
    assert_eq!(outcome_of(&store, numbers[1]), SendOutcome::Refused(SendRefusal::Processor));
    for number in numbers {
        now(dismiss(&store, &group(1), number)).expect("a store");
    }
    assert_eq!(outcome_of(&store, numbers[2]), SendOutcome::Open(None), "what is to be sent cannot be dismissed");
    assert_eq!(outcome_of(&store, numbers[0]), SendOutcome::Refused(SendRefusal::Backend(3)), "and never confirmed");
    assert_eq!([0, numbers[2] + 1].map(|number| outcome_of(&store, number)), [SendOutcome::Unknown; 2]);
    assert_eq!(now(outcome(&store, &group(2), 1)), Ok(SendOutcome::Unknown));
    assert_eq!(now(open_sends(&store)), Ok(vec![group(1)]));
}

#[test]
fn only_a_send_without_an_attempt_is_cancelled_and_a_refused_one_stays_listed() {
    let store = store_with_groups(&[1]);
    let one = send(&store, b"a one");
    let first = to_publish(&store);
    let numbers = [one, send(&store, b"a two"), send(&store, b"a three")];
    assert_eq!(
        [numbers[0], numbers[1], 9].map(|number| now(cancel(&store, &group(1), number))),
        [false, true, false].map(Ok)
    );
    now(handle_refused(&store, &group(1), &first, 3)).expect("a store");
    assert_eq!(to_publish(&store).number, numbers[2]);
    assert_eq!(outcome_of(&store, numbers[1]), SendOutcome::Refused(SendRefusal::Cancelled));
    let listed = now(outbox(&store, &group(1))).expect("a store");
    let listed: Vec<_> = listed.iter().map(|unsent| (unsent.content.as_slice(), unsent.stage)).collect();
    assert_eq!(
        listed,
        [(b"a one".as_slice(), Stage::Refused(SendRefusal::Backend(3))), (b"a three".as_slice(), Stage::Sending)]
    );
}

#[test]
fn a_preparation_that_is_not_written_is_none() {
    let store = store_with_groups(&[1]);
    send(&store, b"a one");
    store.fault.set(Some(Fault::Aborts));
    assert_eq!(
        now(next_send(&store, &Script::default(), &group(1))),
        Err(StoreError::Aborted),
        "nothing may be published"
    );
    to_publish(&store);
    let elsewhere = self::store();
    send(&elsewhere, b"a one");
    assert_eq!(next(&elsewhere), NextSend::None, "nothing is prepared for a group that is not ours");
}

/// The document's review case "authoritative hash".
#[test]
fn a_hash_that_no_encoding_of_ours_has_is_kept_and_a_message_is_matched_by_its_payload() {
    let store = store_with_groups(&[1]);
    let number = send(&store, b"a hello");
    to_publish(&store);
    // The row that comes is wrapped otherwise than what was sent, and its hash is of nothing that we could recompute.
    receive_rows(&store, &group(1), 0, &[(7, b"a hello")]);
    step(&store, &group(1));
    assert_eq!(outcome_of(&store, number), SendOutcome::Confirmed);
}
