//! F, P, D and H against a naive model, on seeded schedules, and a page that is killed at each of its steps: in every store.
//! `REMUDA_SCHEDULES` says how many schedules.

use std::rc::Rc;

use remuda_testkit::topics::crash::survive_every_step;
use remuda_testkit::topics::model::{play, Check};
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_topics::position::store::TopicStore;
use remuda_topics::position::suite::{self, TopicDatabase};

use super::redb::RedbStore;
use super::support::now;

/// Without `cargo xtask simulate`.
const FEW: u64 = 2_000;
/// Of the database that others wrote: each is a real one.
const OF_REDB: u64 = 300;

fn schedules<S: TopicStore + Default>(count: u64) {
    for seed in 0..count {
        let length = 1 + usize::try_from(seed % 60).expect("small");
        let played = std::panic::catch_unwind(|| now(play(S::default(), seed, length, Check::EveryAction)));
        assert!(played.is_ok(), "the schedule of seed {seed} with {length} actions");
    }
}

#[test]
fn on_any_schedule_receipt_processing_and_delivery_move_each_by_its_own_commit() {
    schedules::<MemoryTopicStore>(
        std::env::var("REMUDA_SCHEDULES").ok().map_or(FEW, |count| count.parse().expect("a number")),
    );
}

#[test]
fn in_a_database_of_other_people_the_same_schedules_hold() {
    schedules::<RedbStore>(OF_REDB);
}

#[test]
fn a_page_that_is_killed_at_any_step_of_its_store_loses_and_repeats_nothing() {
    let memory = now(survive_every_step(async |_| MemoryTopicStore::default()));
    let redb = now(survive_every_step(async |_| RedbStore::default()));
    assert!(memory > 30 && memory == redb, "{memory} and {redb} steps");
}

struct Shared(Rc<RedbStore>);

impl TopicDatabase for Shared {
    type Store = Rc<RedbStore>;

    async fn open(&self) -> Self::Store {
        Rc::clone(&self.0)
    }
}

#[test]
fn a_database_of_other_people_passes_the_suite_of_topics() {
    assert_eq!(now(suite::run(|_| Shared(Rc::default()))), suite::CASES);
}
