//! A page that is killed at every step that it takes in its store, and comes back: whatever it was doing is done once.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use remuda_position::StoreError;
use remuda_streaming::{OrderedPrefix, SequenceId, Topic};
use remuda_topics::position::consumer::{delivered, Consumer, DeliveryError, Scope};
use remuda_topics::position::key::KeyRange;
use remuda_topics::position::limits::{ReceiptLimits, DEFAULT_CONSUMER_LEASE_DURATION_MS};
use remuda_topics::position::message::found;
use remuda_topics::position::processing::{install_created_group, process_all, progress, rejections, Step};
use remuda_topics::position::processor::Applied;
use remuda_topics::position::reader::{beginning, ReplayReader};
use remuda_topics::position::receipt::{receive, received};
use remuda_topics::position::store::{Change, Entry, TopicStore};
use remuda_topics::position::welcome::{process_welcome, unresolved};
use remuda_wire::Bytes32;

use super::{identity, stable_id, welcome, Script};
use crate::builder::rows::{group, prefix};

/// What the last step of a page came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Death {
    /// It was not done.
    Before,
    /// It was done, and the page did not live to hear of it.
    After,
}

/// The store of a page that dies at one of its steps. Whatever it asks for afterwards fails.
struct DyingStore<'a, S> {
    inner: &'a S,
    /// Steps until the last one; `None`: it lives.
    left: Cell<Option<usize>>,
    death: Death,
    /// Whether the last step was a commit: to a read that is not heard of nothing happens.
    committed: Cell<bool>,
}

impl<S> DyingStore<'_, S> {
    /// Whether the step that begins is the last one.
    fn is_last(&self) -> Result<bool, StoreError> {
        match self.left.get() {
            Some(0) => Err(StoreError::Aborted),
            Some(left) => {
                self.left.set(Some(left - 1));
                Ok(left == 1)
            }
            None => Ok(false),
        }
    }
}

impl<S: TopicStore> TopicStore for DyingStore<'_, S> {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.committed.set(false);
        match self.is_last()? {
            true => Err(StoreError::Aborted),
            false => self.inner.read(ranges).await,
        }
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        self.committed.set(true);
        let is_last = self.is_last()?;
        if !is_last || self.death == Death::After {
            self.inner.commit(change).await?;
        }
        if is_last {
            return Err(StoreError::Aborted);
        }
        Ok(())
    }
}

/// What the backend has of a topic, by place.
struct Published {
    topic: Topic,
    rows: &'static [(u64, &'static [u8])],
}

fn published() -> [Published; 4] {
    [
        Published { topic: group(1), rows: &[(1, b"a"), (2, b"c"), (4, b"r"), (6, b"i\x03\x05"), (9, b"a")] },
        Published { topic: group(2), rows: &[(2, b"a"), (10, b"a")] },
        Published { topic: identity(3), rows: &[(5, b"s"), (7, b"s")] },
        // It joins group 2 behind place 3.
        Published { topic: welcome(), rows: &[(8, b"j\x02\x03\x01")] },
    ]
}

/// The messages that this makes, of each group in their order.
fn messages() -> [(Topic, Vec<Bytes32>); 2] {
    let ids = |number, places: &[u64]| places.iter().map(|place| stable_id(&group(number), *place)).collect();
    [(group(1), ids(1, &[1, 6, 9])), (group(2), ids(2, &[1_000_008, 10]))]
}

/// What an honest source serves behind F, and the last row that we have once more.
fn served(Published { topic, rows }: &Published, received: SequenceId) -> OrderedPrefix {
    let ours = rows.iter().filter(|(place, _)| *place <= received.get()).count();
    let from = ours.saturating_sub(1);
    let after = from.checked_sub(1).and_then(|last| rows.get(last)).map_or(0, |(place, _)| *place);
    prefix(topic, after, rows.get(from..).unwrap_or_default())
}

/// One life of a page: it receives, processes and joins what there is, and hands over every message. `handed` is what the
/// application saw, over all lives.
async fn live(store: &impl TopicStore, life: u8, handed: &RefCell<Vec<Bytes32>>) -> Result<(), DeliveryError> {
    found(store, Bytes32([0xdb; 32])).await?;
    match install_created_group(store, &group(1), Applied::default()).await {
        // An earlier life did.
        Err(StoreError::Conflict) => {}
        installed => drop(installed?),
    }
    let history = published();
    let received = received(store, &history.each_ref().map(|published| published.topic)).await?;
    let prefixes =
        history.iter().zip(received).map(|(published, (_, received))| served(published, received.sequence_id()));
    receive(store, &ReceiptLimits::default(), prefixes.collect()).await?;
    let (script, invalid) = (Script::default(), BTreeSet::new());
    let now_ms = u64::from(life) * 2 * DEFAULT_CONSUMER_LEASE_DURATION_MS;
    loop {
        let steps = process_all(store, &script, &[group(1), group(2), identity(3)], &invalid).await?;
        let mut moved = steps.iter().flatten().any(|step| step.processed().is_some());
        for place in unresolved(store, &welcome(), SequenceId::MAX).await? {
            moved |= matches!(process_welcome(store, &script, &welcome(), place, now_ms).await?, Step::Joined { .. });
        }
        if !moved {
            break;
        }
    }
    let mut consumer = Consumer::acquire(store, Bytes32([life; 32]), Scope::AllGroups, now_ms).await?;
    let mut done = None;
    while let Some(handoff) = consumer.next(store, done, |_| true, now_ms).await? {
        handed.borrow_mut().push(handoff.delivery.message.stable_id);
        done = Some(handoff.token);
    }
    consumer.close(store, now_ms).await
}

/// Everything is there, and once.
async fn check(store: &impl TopicStore, mut handed: Vec<Bytes32>, when: &str) {
    for Published { topic, rows } in published() {
        let last = rows.last().map_or(0, |(place, _)| *place);
        let progress = progress(store, &topic).await.expect("a store");
        assert_eq!((progress.received.sequence_id().get(), progress.pending), (last, 0), "F of {topic:?}, {when}");
        let processed = progress.processed.map(|processed| processed.sequence_id().get());
        assert!(processed.is_none_or(|processed| processed == last), "P of {topic:?}, {when}");
        let rejected = rejections(store, &topic).await.expect("a store").len();
        assert_eq!(rejected, usize::from(topic == group(1)), "what was rejected of {topic:?}, {when}");
    }
    let start = beginning(store).await.expect("a store");
    let mut reader = ReplayReader::open(store, start, Scope::AllGroups).await.expect("ours");
    let mut stored = Vec::new();
    while let Some(next) = reader.next(store, |_| true, 0).await.expect("a store") {
        stored.push((next.message.group, next.message.stable_id, next.cursor.delivery_number));
    }
    for (of, expected) in messages() {
        let ours: Vec<_> = stored.iter().filter(|(group, ..)| *group == of).collect();
        assert_eq!(ours.iter().map(|(_, id, _)| *id).collect::<Vec<_>>(), expected, "messages of {of:?}, {when}");
        let d = delivered(store, &of).await.expect("a store").number();
        assert_eq!(Some(d), ours.last().map(|(.., number)| *number), "D of {of:?}, {when}");
    }
    // Only what was not acknowledged when the page died comes again, and at once.
    let seen = handed.len();
    handed.dedup();
    assert!(seen <= handed.len() + 1, "one item comes again, {when}");
    assert_eq!(handed, stored.iter().map(|(_, id, _)| *id).collect::<Vec<_>>(), "what the application saw, {when}");
}

/// Kills a page at each step that it takes in a store, reads and commits, before the step is done or after; brings it back, and
/// checks that nothing is lost, repeated or ahead. `open` opens an empty database of that name. Answers how many steps there are.
///
/// # Panics
/// Where something is lost, repeated, or ahead of what it may be.
pub async fn survive_every_step<S: TopicStore>(open: impl AsyncFn(&str) -> S) -> usize {
    for step in 1.. {
        for death in [Death::Before, Death::After] {
            let inner = open(&format!("{step}-{death:?}")).await;
            let handed = RefCell::default();
            let dying = DyingStore { inner: &inner, left: Cell::new(Some(step)), death, committed: Cell::new(false) };
            let died = live(&dying, 1, &handed).await.is_err();
            live(&inner, 2, &handed).await.expect("nothing is in the way of the second life");
            check(&inner, handed.into_inner(), &format!("killed {death:?} step {step}")).await;
            if !died {
                return step - 1;
            }
            if !dying.committed.get() {
                break;
            }
        }
    }
    unreachable!("a page has an end")
}
