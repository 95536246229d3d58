//! Held entries, and an outbox that follows its stream to a successor.

use remuda_position::memory::MemoryStore;
use remuda_position::outbox::hold::{Action, Decision, Hold, PageId};
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::{
    AppendFailure, AppendOrder, OutboxChange, OutboxChanges, OutboxKey, OutboxState, OutboxWrite, MAX_OPEN_ENTRIES,
};
use remuda_position::Store;
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes, Bytes24, Bytes32, Remedy};

use crate::outbox::now;

/// The outbox of one stream.
struct Outbox<'a>(&'a MemoryStore, u8);

fn unconfirmed() -> Hold {
    Hold::Unconfirmed(PageId::new("page".into()).expect("short"))
}

fn failed(code: &str) -> OutboxState {
    OutboxState::Failed(AppendFailure::new(code, Remedy::Surface, "", ""))
}

impl Outbox<'_> {
    fn key(&self) -> OutboxKey {
        OutboxKey(Bytes32([self.1; 32]))
    }

    fn address(&self) -> Address {
        Address::new(self.key(), self.key().0)
    }

    fn request(&self, lane: u8) -> AppendRequest {
        AppendRequest {
            stream_id: self.key().0,
            lane_id: Bytes32([lane; 32]),
            client_message_id: Bytes32::ZERO,
            client_created_at_ms: 1,
            visible_after_ms: 0,
            expires_at_ms: 0,
            encryption_generation: 0,
            nonce: Bytes24::ZERO,
            payload: Bytes::default(),
        }
    }

    fn add(&self, lane: u8, hold: Hold) -> u64 {
        let mut entry = NewEntry::new(self.request(lane), AppendOrder::Ordered);
        entry.hold = Some(hold);
        now(self.address().add(self.0, vec![entry])).expect("a store").remove(0).expect("room").number
    }

    fn add_in(&self, state: OutboxState) {
        let change = OutboxChange::Become { number: self.add(0, Hold::Behind), state, after: None };
        let changes = OutboxChanges { key: self.key(), changes: vec![change] };
        let fence = now(self.0.take_fence()).expect("a store");
        now(self.0.settle(&OutboxWrite { fence, changes })).expect("a store");
    }

    fn decide(&self, action: Action, numbers: &[u64]) {
        let decision = |number: &u64| {
            let mut decision = Decision::new(*number, Bytes32::ZERO, action);
            decision.request = Some(self.request(0));
            decision
        };
        now(self.address().decide(self.0, numbers.iter().map(decision).collect())).expect("a store");
    }

    fn take_over(&self, earlier: &Self) -> usize {
        now(self.address().take_over(self.0, &earlier.address(), &[], &[])).expect("a store")
    }

    /// What a sender of any release reads.
    fn sendable(&self) -> Vec<u64> {
        now(self.0.outbox_after(self.key(), 0, usize::MAX)).expect("a store").iter().map(|it| it.number).collect()
    }

    fn listed(&self, max_bytes: usize) -> Vec<(u64, Option<Hold>)> {
        let mut all: Vec<(u64, _)> = Vec::new();
        loop {
            let after = all.last().map_or(0, |(number, _)| *number);
            let page = now(self.address().list(&self.0, after, max_bytes)).expect("a store");
            if page.is_empty() {
                return all;
            }
            all.extend(page.into_iter().map(|(hold, entry)| (entry.number, hold)));
        }
    }
}

#[test]
fn a_held_entry_blocks_its_lane_until_it_is_decided() {
    for (action, sendable) in [
        (Action::Keep, &[2][..]),
        (Action::Release, &[1, 2, 3]),
        (Action::SetAside, &[2, 3]),
        (Action::Discard, &[2, 3]),
    ] {
        let store = MemoryStore::default();
        let outbox = Outbox(&store, 1);
        outbox.add(0, unconfirmed());
        outbox.add(1, Hold::Behind);
        outbox.add(0, Hold::Behind);
        for max_bytes in [1, 400, usize::MAX] {
            assert_eq!(outbox.listed(max_bytes), [(1, Some(unconfirmed())), (2, None), (3, Some(Hold::Behind))]);
        }
        outbox.decide(action, &[1]);
        assert_eq!(outbox.sendable(), sendable, "{action:?}");
    }
}

#[test]
fn a_long_held_backlog_refuses_no_append() {
    let store = MemoryStore::default();
    let outbox = Outbox(&store, 1);
    let mut numbers: Vec<_> = (0..2 * MAX_OPEN_ENTRIES).map(|_| outbox.add(0, unconfirmed())).collect();
    outbox.decide(Action::Release, &numbers);
    numbers.push(outbox.add(0, Hold::Behind));
    assert_eq!(outbox.sendable(), numbers);
}

#[test]
fn held_entries_keep_their_numbers_through_two_successors() {
    let store = MemoryStore::default();
    let [first, second, third] = [1, 2, 3].map(|stream| Outbox(&store, stream));
    first.add_in(failed("outbox/withdrawn"));
    first.add_in(failed("provider/verb-denied"));
    first.add_in(OutboxState::Sent);
    first.add_in(failed("provider/stream-not-found"));
    first.add(0, unconfirmed());
    assert_eq!([second.take_over(&first), second.take_over(&first)], [4, 0]);
    second.add(0, Hold::Behind);
    third.take_over(&second);
    assert_eq!(first.add(0, Hold::Behind), 7, "a tab on the first stream shares the counter");
    let holds = [Hold::Moved, Hold::Uncertain, Hold::Uncertain, unconfirmed(), Hold::Moved, Hold::Moved];
    assert_eq!(third.listed(1), Vec::from_iter((2..).zip(holds.map(Some))));

    second.decide(Action::Release, &[2, 3, 4, 5, 6, 7]);
    assert!(third.sendable().is_empty(), "a tab on a replaced stream releases nothing");
    third.decide(Action::Release, &[2, 4, 5, 6, 7]);
    assert_eq!(third.sendable(), [2], "the failure is listed, and the uncertain entry blocks the others");
    third.decide(Action::Release, &[3]);
    assert_eq!(third.sendable(), [2, 3, 4, 5, 6, 7]);
}

#[test]
fn an_outbox_holds_nothing_once_its_stream_has_returned() {
    let store = MemoryStore::default();
    let [first, second] = [1, 2].map(|stream| Outbox(&store, stream));
    second.take_over(&first);
    assert_eq!(first.take_over(&second), 0, "successors form no circle");
    now(first.address().reopen(&store)).expect("a store");
    assert_eq!(vec![first.add(0, Hold::Behind)], first.sendable());
}
