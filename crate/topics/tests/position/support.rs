//! What the tests of topics share, beside what the test kit has.

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use remuda_streaming::{OrderedPrefix, Topic};
use remuda_testkit::builder::rows::{group, prefix};
pub use remuda_testkit::topics::{
    identity, message, place, small_limits, stable_id, welcome, FailingStore, Fault, Script,
};
use remuda_topics::position::limits::ReceiptLimits;
use remuda_topics::position::message::found;
use remuda_topics::position::processing::{install_created_group, process, progress, Progress, Step};
use remuda_topics::position::processor::Applied;
use remuda_topics::position::receipt::{receive, Receipt};
use remuda_topics::position::store::TopicStore;
use remuda_wire::Bytes32;

/// A store in memory never waits: one poll is the whole future.
pub fn now<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(value) => value,
        Poll::Pending => panic!("a store in memory has nothing to wait for"),
    }
}

pub const DATABASE: Bytes32 = Bytes32([0xdb; 32]);

/// A founded store.
pub fn store() -> FailingStore {
    let store = <FailingStore>::default();
    now(found(&store, DATABASE)).expect("a database");
    store
}

/// A founded store with these groups of ours.
pub fn store_with_groups(groups: &[u8]) -> FailingStore {
    let store = store();
    for number in groups {
        now(install_created_group(&store, &group(*number), Applied::default())).expect("a new group");
    }
    store
}

/// Receives rows of one topic behind `after`, under the limits of every build.
pub fn receive_rows(store: &impl TopicStore, topic: &Topic, after: u64, rows: &[(u64, &[u8])]) -> Receipt {
    receive_one(store, &ReceiptLimits::default(), prefix(topic, after, rows))
}

pub fn receive_one(store: &impl TopicStore, limits: &ReceiptLimits, prefix: OrderedPrefix) -> Receipt {
    now(receive(store, limits, vec![prefix])).expect("a store").remove(0)
}

/// One attempt at a topic's head.
pub fn step(store: &impl TopicStore, topic: &Topic) -> Step {
    now(process(store, &Script::default(), topic, &BTreeSet::new())).expect("a store")
}

pub fn progress_of(store: &impl TopicStore, topic: &Topic) -> Progress {
    now(progress(store, topic)).expect("a store")
}

/// F, P and how many rows are pending.
pub fn places(store: &impl TopicStore, topic: &Topic) -> (u64, u64, u64) {
    let progress = progress_of(store, topic);
    let processed = progress.processed.map_or(0, |processed| processed.sequence_id().get());
    (progress.received.sequence_id().get(), processed, progress.pending)
}
