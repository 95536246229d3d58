//! The streaming document's own review cases.

use std::cell::Cell;
use std::collections::BTreeSet;

use remuda_testkit::builder::rows::{group, prefix};
use remuda_topics::position::processing::{process, rejections, Step};
use remuda_topics::position::processor::{Attempt, Block, Outcome, Processor, RejectionReason};
use remuda_topics::position::receipt::ReceiptRefused;
use remuda_topics::position::sending::{enqueue, next_send, outcome, NextSend, SendOutcome};

use super::support::{
    identity, now, place, places, receive_one, receive_rows, small_limits, step, store_with_groups, welcome, Script,
};

/// "Future epoch": behind a complete prefix it is rejected, with its reason, and what is of our epoch applies. Behind one that is
/// not complete it is not even looked at.
#[test]
fn a_future_epoch_is_rejected_and_the_current_one_applies() {
    let store = store_with_groups(&[1, 2]);
    receive_rows(&store, &group(1), 0, &[(1, b"e\x05"), (2, b"e\x00")]);
    let rejected = Step::Rejected { sequence_id: place(1), reason: RejectionReason::Validation(1) };
    assert_eq!(step(&store, &group(1)), rejected);
    assert!(matches!(step(&store, &group(1)), Step::Applied { messages: 1, .. }));
    receive_rows(&store, &group(2), 0, &[(1, b"u"), (2, b"e\x05")]);
    let blocked = Step::Blocked { sequence_id: place(1), block: Block::Unsupported };
    assert_eq!([step(&store, &group(2)), step(&store, &group(2))], [blocked.clone(), blocked]);
    assert_eq!((places(&store, &group(2)), now(rejections(&store, &group(2)))), ((2, 0, 2), Ok(vec![])));
}

/// "Missing proposal": a commit of one that never was is rejected; local state that is gone blocks, and P stays.
#[test]
fn a_missing_proposal_is_rejected_and_a_lost_one_blocks() {
    let store = store_with_groups(&[1, 2]);
    receive_rows(&store, &group(1), 0, &[(1, b"r the commit of no proposal"), (2, b"a")]);
    assert!(matches!(step(&store, &group(1)), Step::Rejected { .. }));
    assert!(matches!(step(&store, &group(1)), Step::Applied { .. }), "later valid work goes on");
    receive_rows(&store, &group(2), 0, &[(1, b"s the proposal"), (2, b"m its commit, without it"), (3, b"a")]);
    assert!(matches!(step(&store, &group(2)), Step::Applied { .. }));
    assert_eq!(step(&store, &group(2)), Step::Blocked { sequence_id: place(2), block: Block::MissingState });
    assert_eq!(places(&store, &group(2)), (3, 1, 2));
}

/// "Shared capacity": a full kind refuses even an empty topic of it, changes nothing, and goes on when there is room; the budgets of
/// the other kinds are their own.
#[test]
fn a_shared_budget_that_is_full_refuses_an_empty_topic_and_changes_nothing() {
    let (store, limits) = (store_with_groups(&[1, 2, 3]), small_limits());
    let rows: Vec<_> = (1..=4).map(|number| (number, b"a".as_slice())).collect();
    for number in [1, 2] {
        assert_eq!(receive_one(&store, &limits, prefix(&group(number), 0, &rows)).admitted, 4);
    }
    let offered = || receive_one(&store, &limits, prefix(&group(3), 0, &[(9, b"a")]));
    let refused = offered();
    assert_eq!((refused.admitted, refused.refused), (0, Some(ReceiptRefused::KindFull)));
    assert_eq!(refused.rest.map(|rest| rest.rows().len()), Some(1), "it is kept for later");
    assert_eq!((places(&store, &group(3)), places(&store, &group(1))), ((0, 0, 0), (4, 0, 4)));
    for other in [welcome(), identity(1)] {
        assert_eq!(receive_one(&store, &limits, prefix(&other, 0, &[(5, b"s")])).admitted, 1);
    }
    step(&store, &group(1));
    assert_eq!(offered().admitted, 1);
}

/// "Authoritative hash": the backend's hash is of no encoding that we could make. It is kept as it came, compared with nothing, and a
/// message of ours is known by its inner payload.
#[test]
fn a_hash_that_we_cannot_recompute_is_kept_and_our_message_is_known_by_its_payload() {
    let store = store_with_groups(&[1]);
    let number = now(enqueue(&store, &group(1), b"a hello")).expect("a store");
    let publish = now(next_send(&store, &Script::default(), &group(1))).expect("a store");
    assert!(matches!(publish, NextSend::Publish(_)));
    // It comes before the reply, wrapped otherwise than what was sent.
    receive_rows(&store, &group(1), 0, &[(7, b"a hello")]);
    let seen = Cell::new(None);
    let watching = Watching { script: Script::default(), seen: &seen };
    let step = now(process(&store, &watching, &group(1), &BTreeSet::new())).expect("a store");
    assert!(matches!(step, Step::Applied { messages: 1, .. }));
    assert_eq!(seen.get(), Some(([7; 32], true)), "the hash as it came, of a message of our own");
    assert_eq!(now(outcome(&store, &group(1), number)), Ok(SendOutcome::Confirmed));
}

/// Remembers the hash that an envelope came with, and whether it is known as our own.
struct Watching<'a> {
    script: Script,
    seen: &'a Cell<Option<([u8; 32], bool)>>,
}

impl Processor for Watching<'_> {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        self.seen.set(Some((*attempt.message_hash, attempt.own.is_some())));
        self.script.process(attempt)
    }
}
