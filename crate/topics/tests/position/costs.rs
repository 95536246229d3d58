//! The transactions and rows that a catch-up and its readers take.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;

use remuda_position::StoreError;
use remuda_testkit::builder::rows::{group, prefix};
use remuda_topics::position::consumer::{end_lease, Consumer, DeliveryRefused, Scope};
use remuda_topics::position::key::KeyRange;
use remuda_topics::position::limits::ReceiptLimits;
use remuda_topics::position::message::{delete, import};
use remuda_topics::position::processing::{receive_and_process, Intake};
use remuda_topics::position::prune::usage;
use remuda_topics::position::reader::{beginning, page, ReplayReader};
use remuda_topics::position::recent::CachingStore;
use remuda_topics::position::store::{Change, Entry, TopicStore};
use remuda_wire::Bytes32;

use super::support::{message, now, places, stable_id, store_with_groups, FailingStore, Fault, Script};

#[derive(Default)]
struct Disk {
    inner: FailingStore,
    reads: Cell<usize>,
    written_rows: Cell<usize>,
}

impl TopicStore for Disk {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.reads.set(self.reads.get() + 1);
        self.inner.read(ranges).await
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        self.written_rows.set(self.written_rows.get() + change.writes.len());
        self.inner.commit(change).await
    }
}

fn disk(messages: u64) -> Rc<Disk> {
    let inner = store_with_groups(&[1]);
    let history: Vec<_> = (1..=messages).map(|number| message(&group(1), number, b"a")).collect();
    now(import(&inner, &history)).expect("a store");
    inner.commits.set(0);
    Rc::new(Disk { inner, ..Disk::default() })
}

fn tab(disk: &Rc<Disk>, writer: u8) -> CachingStore<Rc<Disk>> {
    CachingStore::new(Rc::clone(disk), Bytes32([writer; 32]))
}

fn take(store: &impl TopicStore, after: u64, payloads: &[&[u8]]) -> Result<Intake, StoreError> {
    let rows: Vec<_> = (after + 1..).zip(payloads.iter().copied()).collect();
    let prefixes = vec![prefix(&group(1), after, &rows)];
    now(receive_and_process(store, &Script::default(), &ReceiptLimits::default(), prefixes, &BTreeSet::new()))
}

#[test]
fn received_rows_become_messages_in_one_commit_or_not_at_all() {
    let disk = disk(0);
    disk.inner.fault.set(Some(Fault::Aborts));
    assert_eq!(take(&disk, 0, &[b"a"]).err(), Some(StoreError::Aborted));
    assert_eq!(places(&disk, &group(1)), (0, 0, 0));
    disk.written_rows.set(0);
    take(&disk, 0, &[b"a".as_slice(); 100]).expect("a store");
    assert_eq!((places(&disk, &group(1)), disk.inner.commits.get()), ((100, 100, 0), 2));
    assert_eq!(disk.written_rows.get(), 2 * 100 + 5, "each message and its id, and no pending row");
}

#[test]
fn rows_behind_a_blocked_one_are_stored_as_pending() {
    let disk = disk(0);
    take(&disk, 0, &[b"a", b"u", b"a"]).expect("a store");
    assert_eq!(take(&disk, 3, &[b"a"]).expect("a store").topics, []);
    assert_eq!(places(&disk, &group(1)), (4, 1, 3));
    assert_eq!(now(usage(&disk)).expect("a store").items, 1);
}

#[test]
fn a_received_copy_of_a_stored_message_gets_no_second_number() {
    let disk = disk(2);
    take(&disk, 0, &[b"a".as_slice(); 3]).expect("a store");
    let (_, cursor) = now(ReplayReader::history(&disk, Scope::AllGroups)).expect("a store");
    assert_eq!(cursor.delivery_number.get(), 3);
}

#[test]
fn history_takes_one_read_for_each_page_and_skips_a_deleted_message() {
    let disk = disk(5_000);
    let tab = tab(&disk, 1);
    now(delete(&tab, &stable_id(&group(1), 1))).expect("a store");
    now(import(&tab, &[message(&group(1), 5_001, b"a")])).expect("a store");
    let start = now(beginning(&tab)).expect("a store");
    let mut reader = now(ReplayReader::open(&tab, start, Scope::AllGroups)).expect("ours");
    disk.reads.set(0);
    assert_eq!(now(page(&tab, start, &Scope::AllGroups, 0)).expect("a store").0.len(), 128);
    assert_eq!(disk.reads.take(), 1);
    assert_eq!(std::iter::from_fn(|| now(reader.next(&tab, |_| true, 0)).expect("a store")).count(), 5_000);
    assert_eq!(disk.reads.get(), 5_000_usize.div_ceil(128) + 1);

    let mut reader = now(ReplayReader::open(&tab, start, Scope::AllGroups)).expect("ours");
    let mut next = || now(reader.next(&tab, |_| true, 0)).expect("a store").expect("more").cursor.delivery_number.get();
    assert_eq!(next(), 2);
    now(delete(&tab, &stable_id(&group(1), 3))).expect("a store");
    assert_eq!(next(), 4);
}

#[test]
fn the_consumer_reads_ahead_and_still_sees_a_deletion_and_a_lost_lease() {
    let disk = disk(200);
    let (tab, other) = (tab(&disk, 1), tab(&disk, 2));
    let mut consumer = now(Consumer::acquire(&tab, Bytes32([1; 32]), Scope::AllGroups, 0)).expect("the lease");
    let mut token = None;
    let mut next = || {
        now(consumer.next(&tab, token, |_| true, 0)).map(|handoff| {
            let handoff = handoff.expect("more");
            token = Some(handoff.token);
            handoff.delivery.cursor.delivery_number.get()
        })
    };
    assert_eq!(next(), Ok(1));
    disk.reads.set(0);
    disk.inner.commits.set(0);
    (2..=100).for_each(|number| assert_eq!(next(), Ok(number)));
    assert_eq!((disk.reads.get(), disk.inner.commits.get()), (0, 99));
    now(delete(&other, &stable_id(&group(1), 101))).expect("a store");
    assert_eq!(next(), Ok(102));
    now(end_lease(&other)).expect("a store");
    assert_eq!(next(), Err(DeliveryRefused::NotOwner.into()));
}
