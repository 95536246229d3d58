//! STR-110 to STR-113 for sends that are prepared and published together.

use remuda_position::StoreError;
use remuda_streaming::publish::{group_envelope, Published};
use remuda_testkit::builder::rows::group;
use remuda_topics::position::outbox::cancel;
use remuda_topics::position::processor::{Attempt, Outcome, Preparation, PrepareRefused, Prepared, Processor};
use remuda_topics::position::sending::{
    count_queued, enqueue, handle_published, next_send_at, outcome, NextSend, SampledHead, SendOutcome, ToPublish,
};

use super::support::{now, place, receive_rows, step, store_with_groups, FailingStore, Fault, Script};

/// Appends the epoch and a counter from the state to each message, as a ratchet does. A `c` is staged.
struct Ratchet {
    is_strict: bool,
}

impl Processor for Ratchet {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        Script::default().process(attempt)
    }

    fn prepare(&self, Preparation { content, state, epoch, .. }: &Preparation<'_>) -> Result<Prepared, PrepareRefused> {
        let epoch = u8::try_from(*epoch).expect("small");
        let counter = state.and_then(|state| state.get(1)).map_or(1, |counter| counter + 1);
        let (data, state) = ([content, &[epoch, counter][..]].concat(), Some(vec![epoch, counter]));
        let staged = if content == b"c" { vec![1] } else { Vec::new() };
        Ok(Prepared { data, state, staged, ..Prepared::default() })
    }

    fn is_strict(&self) -> bool {
        self.is_strict
    }
}

const RATCHET: Ratchet = Ratchet { is_strict: false };
const STRICT: Ratchet = Ratchet { is_strict: true };

fn queued(contents: &[&[u8]]) -> FailingStore {
    let store = store_with_groups(&[1]);
    for content in contents {
        now(enqueue(&store, &group(1), content)).expect("a store");
    }
    store
}

fn next(store: &FailingStore, processor: &impl Processor, covers: u64) -> Result<NextSend, StoreError> {
    now(next_send_at(store, processor, &group(1), Some(SampledHead { head: place(0), covers })))
}

fn batch(store: &FailingStore, processor: &impl Processor) -> ToPublish {
    match next(store, processor, u64::MAX) {
        Ok(NextSend::Publish(sent)) => sent,
        other => panic!("{other:?} is nothing to publish"),
    }
}

fn numbers(sent: &ToPublish) -> Vec<u64> {
    sent.attempts.iter().map(|(number, _)| *number).collect()
}

fn come_back(store: &FailingStore, after: u64, payloads: &[&[u8]]) {
    let rows: Vec<_> = (after + 1..).zip(payloads.iter().copied()).collect();
    receive_rows(store, &group(1), after, &rows);
    for _ in payloads {
        step(store, &group(1));
    }
}

#[test]
fn a_batch_takes_one_commit_chains_the_state_and_keeps_its_bytes_after_a_crash() {
    let store = queued(&[b"e".as_slice(); 40]);
    let commits = store.commits.get();
    store.fault.set(Some(Fault::Unheard));
    assert_eq!(next(&store, &RATCHET, u64::MAX), Err(StoreError::Aborted));
    let expected: Vec<_> = (1..=40).map(|counter| group_envelope(&[b'e', 0, counter], &[], false)).collect();
    assert_eq!(batch(&store, &RATCHET).envelopes, expected);
    assert_eq!(store.commits.get(), commits + 1);
}

#[test]
fn a_batch_is_bounded_in_rows_and_bytes() {
    assert_eq!(batch(&queued(&[b"e".as_slice(); 200]), &RATCHET).envelopes.len(), 128);
    assert_eq!(batch(&queued(&[vec![b'e'; 300_000].as_slice(); 5]), &RATCHET).envelopes.len(), 3);
}

#[test]
fn a_staged_send_is_published_alone_and_a_discarded_preparation_leaves_no_state() {
    let store = queued(&[b"e", b"e", b"c", b"e"]);
    assert_eq!(numbers(&batch(&store, &RATCHET)), [1, 2]);
    come_back(&store, 0, &[b"e\x00\x01", b"e\x00\x02"]);
    assert_eq!(batch(&store, &RATCHET).envelopes, [group_envelope(b"c\x00\x03", &[], false)]);
    come_back(&store, 2, &[b"c\x00\x03"]);
    assert_eq!(batch(&store, &RATCHET).envelopes, [group_envelope(b"e\x01\x04", &[], false)]);
}

#[test]
fn a_batch_skips_a_cancelled_send_and_ends_before_repeated_bytes() {
    let store = queued(&[b"a one", b"a two", b"a three", b"a one"]);
    assert_eq!(now(cancel(&store, &group(1), 2)), Ok(true));
    assert_eq!(numbers(&batch(&store, &Script::default())), [1, 3]);
    assert_eq!([3, 4].map(|number| now(cancel(&store, &group(1), number))), [false, true].map(Ok));
    come_back(&store, 0, &[b"a one", b"a three"]);
    assert_eq!(next(&store, &Script::default(), u64::MAX), Ok(NextSend::None));
}

#[test]
fn only_the_attempts_without_a_receipt_are_published_again() {
    let store = queued(&[b"e".as_slice(); 3]);
    let sent = batch(&store, &RATCHET);
    let at = |number| Published { sequence_id: place(number), message_hash: [0; 32] };
    now(handle_published(&store, &group(1), &sent, &[at(5)])).expect("a store");
    let rest = batch(&store, &RATCHET);
    assert_eq!(rest.envelopes, sent.envelopes[1..]);
    now(handle_published(&store, &group(1), &rest, &[at(6), at(7)])).expect("a store");
    assert_eq!(next(&store, &RATCHET, u64::MAX), Ok(NextSend::Published(place(7))));
}

#[test]
fn a_strict_batch_has_only_sends_that_are_older_than_its_head() {
    let Ok(NextSend::Publish(sent)) = next(&queued(&[b"e".as_slice(); 4]), &STRICT, 3) else { panic!("a batch") };
    assert_eq!(numbers(&sent), [1, 2]);
}

#[test]
fn a_commit_inside_a_batch_has_the_rest_prepared_again_in_order() {
    for (processor, again) in [(STRICT, vec![2, 3, 4]), (RATCHET, vec![2])] {
        let store = queued(&[b"e".as_slice(); 4]);
        let stale = batch(&store, &processor);
        come_back(&store, 0, &[b"e\x00\x01", b"c", b"e\x00\x02"]);
        if !processor.is_strict {
            assert_eq!(batch(&store, &processor).envelopes, stale.envelopes[2..], "their outcome is not known");
            come_back(&store, 3, &[b"e\x00\x03", b"e\x00\x04"]);
        }
        let sent = batch(&store, &processor);
        assert_eq!((numbers(&sent), &sent.envelopes[0]), (again, &group_envelope(b"e\x01\x05", &[], false)));
        assert_eq!(now(outcome(&store, &group(1), 1)), Ok(SendOutcome::Confirmed));
    }
}

#[test]
fn a_send_that_is_applied_after_a_rejected_one_is_not_sent_again() {
    let store = queued(&[b"r", b"a two", b"a three"]);
    batch(&store, &Script::default());
    come_back(&store, 0, &[b"r", b"a two", b"a three"]);
    assert_eq!(now(outcome(&store, &group(1), 2)), Ok(SendOutcome::Confirmed));
    assert_eq!(now(cancel(&store, &group(1), 1)), Ok(true));
    assert_eq!(next(&store, &Script::default(), u64::MAX), Ok(NextSend::None));
    assert_eq!(now(count_queued(&store)), Ok(0));
}
