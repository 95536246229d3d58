//! Positions of groups against a naive model: they move along verified receipts, one after the other, or not at all.

use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use remuda_position::memory::MemoryStore;
use remuda_position::{
    commit, AdmissionBudget, Anchor, Boundary, Deaths, FollowedGroup, PositionKey, Store, StoreError, StoredPosition,
    UntoldGroupPosition, WriteSet,
};
use remuda_testkit::builder::{GroupReceipts, Provider};
use remuda_testkit::random::Random;
use remuda_verify::group::{GroupChain, GroupSegment};
use remuda_wire::bound::MAX_CLOCK_SKEW_MS;
use remuda_wire::group::{DeliveryResultState, DeliveryStateAction};
use remuda_wire::record::StandardRecordId;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical, ProviderEpoch};

fn now<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(value) => value,
        Poll::Pending => panic!("a store in memory has nothing to wait for"),
    }
}

/// A group's whole history, cut into segments at random.
fn segments(random: &mut Random, receipts: &mut GroupReceipts, count: usize) -> Vec<GroupSegment> {
    let mut chain = GroupChain::new(receipts.name(), None);
    let mut segments = Vec::new();
    for _ in 0..count {
        assert_eq!(chain.take_segment(), None, "nothing came since");
        for _ in 0..=random.below(4) {
            let (receipt, config) = receipts.advance().expect("our own signature");
            chain.apply_mutation(&receipt, Some(&config)).expect("an honest history");
        }
        segments.push(chain.take_segment().expect("something came"));
    }
    segments
}

#[test]
fn a_position_moves_along_the_receipts_and_no_other_way() {
    for seed in 0..200 {
        let mut random = Random::new(seed);
        let mut receipts = GroupReceipts::new(Provider::new(), Bytes32([3; 32]));
        let history = segments(&mut random, &mut receipts, 12);
        let mut other = GroupReceipts::new(Provider::new(), Bytes32([4; 32]));
        let foreign = segments(&mut random, &mut other, 12);
        let name = receipts.name();
        let key = PositionKey::derive_group(&name.context, &name.stream_id, &name.lane_id, &name.group_id);
        let store = MemoryStore::default();
        let mut fence = now(store.take_fence()).expect("ownership");
        let mut boundary = Boundary::empty(key);
        let mut reached = 0;
        for _ in 0..100 {
            let is_foreign = random.below(5) == 0;
            // The one before, the next, or one too far; of another group anything but its creation.
            let offered =
                (reached + random.below(3)).saturating_sub(1).clamp(usize::from(is_foreign), history.len() - 1);
            let segment = if is_foreign { &foreign[offered] } else { &history[offered] };
            let planned = boundary.plan(
                FollowedGroup::new(segment.clone(), &Deaths::default()),
                fence,
                &AdmissionBudget::default(),
            );
            if !is_foreign && offered + 1 == reached {
                assert!(planned.expect("it is durable").is_none(), "the same again changes nothing");
                continue;
            }
            if is_foreign || offered != reached {
                assert_eq!(planned.expect_err("it does not begin here"), VerifyError::GroupChain.into());
                continue;
            }
            let admission = planned.expect("it follows").expect("it is new");
            assert!(admission.write_set().rows.is_empty());
            if random.below(3) == 0 {
                // Another owner was faster: nothing of it is kept.
                let newer = now(store.take_fence()).expect("ownership");
                assert_eq!(now(commit(&store, admission)).err(), Some(StoreError::Fenced));
                fence = newer;
                continue;
            }
            boundary = now(commit(&store, admission)).expect("a commit").into_boundary();
            reached += 1;
            assert_eq!(boundary.group_receipt(), Some(history[offered].receipt()));
            assert_eq!((boundary.anchor(), boundary.last_item()), (Some(Anchor::Genesis), 0));
            let stored = now(store.load(key)).expect("a store").expect("a position");
            assert_eq!(Boundary::stored(key, stored), boundary, "what is read again is what was committed");
            assert!(boundary.cursor().is_none() && boundary.standard_cursor().is_none() && boundary.point().is_none());
        }
        assert!(reached > 5, "seed {seed}: it moved {reached} times");
    }
}

#[test]
fn a_group_whose_dead_letters_were_never_noted_is_followed_from_its_creation() {
    let mut receipts = GroupReceipts::new(Provider::new(), Bytes32([3; 32]));
    let history = segments(&mut Random::new(1), &mut receipts, 2);
    let (store, key) = (MemoryStore::default(), PositionKey(Bytes32([1; 32])));
    let fence = now(store.take_fence()).expect("ownership");
    let written = UntoldGroupPosition { revision: 1, anchor: Anchor::Genesis, receipt: history[1].receipt() };
    let position = StoredPosition::UntoldGroup(written).to_bytes();
    now(store.apply(&WriteSet { key, expected: None, fence, position, rows: vec![], orders: vec![], outbox: None }))
        .expect("a write");
    let boundary = Boundary::stored(key, now(store.load(key)).expect("a store").expect("a position"));
    assert_eq!((boundary.group_receipt(), boundary.revision()), (None, Some(1)));
    let first = FollowedGroup::new(history[0].clone(), &Deaths::default());
    let admission = boundary.plan(first, fence, &AdmissionBudget::default()).expect("it follows").expect("it is new");
    let boundary = now(commit(&store, admission)).expect("in the place of what was there").into_boundary();
    assert_eq!(boundary.group_receipt(), Some(history[0].receipt()));
}

#[test]
fn a_dead_letter_is_known_until_it_is_brought_back_or_given_up() {
    let mut deaths = Deaths::default();
    for sequence in [7, 3] {
        deaths.note(&dead(sequence));
    }
    assert_eq!(deaths.of_record(3).map(|death| death.map(|death| death.kept_until_ms)), Ok(Some(1_000)));
    assert_eq!(deaths.of_record(4), Err(VerifyError::DeliveryLifecycle), "it never died");
    let redriven = DeliveryResultState {
        action: DeliveryStateAction::Redrive,
        terminal_at_ms: None,
        terminal_expires_at_ms: None,
        ..dead(3)
    };
    deaths.note(&redriven);
    assert_eq!(deaths.of_record(3), Err(VerifyError::DeliveryLifecycle));
    deaths.expire(1_000 + MAX_CLOCK_SKEW_MS);
    assert!(deaths.of_record(7).is_ok(), "a provider may still serve it");
    deaths.expire(1_001 + MAX_CLOCK_SKEW_MS);
    assert_eq!(deaths.of_record(7), Err(VerifyError::DeliveryLifecycle));
    // More at a time than are remembered: what is not known may be one of them.
    for sequence in 0..65_537 {
        deaths.note(&dead(sequence));
    }
    assert_eq!(deaths.of_record(0), Ok(None));
    assert!(deaths.of_record(1).is_ok_and(|death| death.is_some()));
}

/// A record that was rejected at 5 and is kept until 1,000.
fn dead(sequence: u64) -> DeliveryResultState {
    DeliveryResultState {
        action: DeliveryStateAction::Reject,
        stream_id: Bytes32([1; 32]),
        lane_id: Bytes32::ZERO,
        group_id: Bytes32([2; 32]),
        record_id: StandardRecordId { provider_epoch: ProviderEpoch, sequence },
        delivery_cycle_id: Bytes32([9; 32]),
        lease_id: Some(Bytes32([8; 32])),
        attempt: 1,
        holder_signing_key_id: None,
        available_at_ms: None,
        issued_at_ms: None,
        lease_expires_at_ms: None,
        terminal_at_ms: Some(5),
        terminal_expires_at_ms: Some(1_000),
        reason_hash: Some(Bytes32::ZERO),
        successor_cycle_id: None,
        group_queue_sequence: 1,
    }
}

#[test]
fn a_segment_that_did_not_become_durable_is_offered_again_with_what_came_since() {
    let mut receipts = GroupReceipts::new(Provider::new(), Bytes32([3; 32]));
    let mut chain = GroupChain::new(receipts.name(), None);
    let mut next = |chain: &mut GroupChain| {
        let (receipt, config) = receipts.advance().expect("our own signature");
        chain.apply_mutation(&receipt, Some(&config)).expect("an honest history");
        receipt.digest()
    };
    next(&mut chain);
    let lost = chain.take_segment().expect("its creation");
    assert_eq!((lost.after(), chain.segment_after()), (None, Some(lost.receipt())));
    chain.reopen_segment(lost.after());
    let last = next(&mut chain);
    let again = chain.take_segment().expect("both");
    assert_eq!((again.after(), again.receipt()), (None, last));
    // History that forks is none of the chain.
    receipts.fork();
    let (receipt, config) = receipts.advance().expect("our own signature");
    assert_eq!(chain.apply_mutation(&receipt, Some(&config)).err(), Some(VerifyError::GroupChain));
    assert_eq!((chain.tail(), chain.take_segment()), (last, None), "a refusal changes nothing");
    chain.forget_cycles();
    assert_eq!(chain.cursor(), Some(last), "the chain goes on");
}
