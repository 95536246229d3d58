//! Positions of topics in IndexedDB: the model of the test kit on seeded schedules, and two connections at once.

use std::collections::BTreeSet;
use std::ops::Range;

use remuda_testkit::builder::rows::{group, prefix};
use remuda_testkit::topics::crash::survive_every_step;
use remuda_testkit::topics::model::{play, Check};
use remuda_testkit::topics::Script;
use remuda_topics::position::message::found;
use remuda_topics::position::processing::{install_created_group, process, progress, Step};
use remuda_topics::position::processor::Applied;
use remuda_topics::position::receipt::receive;
use remuda_topics::position::suite::TopicDatabase;
use remuda_web::IdbStore;
use remuda_wire::Bytes32;

use crate::harness::both;
use crate::store::Fresh;

/// Schedules of the browser; a hundred times as many are played natively.
const SCHEDULES: u64 = 1_000;

/// No row is lost, skipped or there twice, P is never above F, and D passes nothing unacknowledged.
pub async fn a_thousand_schedules_hold() {
    schedules_hold(0..SCHEDULES).await;
}

/// Others than those, for where they run elsewhere.
pub async fn a_hundred_more_schedules_hold() {
    schedules_hold(SCHEDULES..SCHEDULES + SCHEDULES / 10).await;
}

async fn schedules_hold(seeds: Range<u64>) {
    for seed in seeds {
        let name = format!("remuda-schedule-{seed}-{}", js_sys::Math::random());
        let store = IdbStore::open(&name).await.expect("a database opens");
        let length = 1 + usize::try_from(seed % 24).expect("small");
        play(store, seed, length, Check::End).await;
        IdbStore::delete(&name).await.expect("a database is deleted");
    }
}

/// Before each step or after it: what a page was doing is done once when it is back.
pub async fn a_page_that_is_killed_at_any_step_loses_and_repeats_nothing() {
    let run = js_sys::Math::random();
    let open =
        async |life: &str| IdbStore::open(&format!("remuda-killed-{life}-{run}")).await.expect("a database opens");
    assert!(survive_every_step(open).await > 30, "it took steps to be killed at");
}

/// STR-070: writers of two connections are serialized by what they compare, and neither applies what the other has applied.
pub async fn two_connections_process_each_envelope_once() {
    let fresh = Fresh::new("topics");
    let (a, b) = (TopicDatabase::open(&fresh).await, TopicDatabase::open(&fresh).await);
    found(&a, Bytes32([1; 32])).await.expect("a database");
    install_created_group(&a, &group(1), Applied::default()).await.expect("a group");
    let rows: Vec<_> = (1..=40).map(|place| (place, b"a".as_slice())).collect();
    receive(&a, &Default::default(), vec![prefix(&group(1), 0, &rows)]).await.expect("a store");
    let (script, none) = (Script::default(), BTreeSet::new());
    let mut applied = Vec::new();
    while applied.len() < 40 {
        let steps = both(process(&a, &script, &group(1), &none), process(&b, &script, &group(1), &none)).await;
        for step in [steps.0, steps.1] {
            match step.expect("a store") {
                Step::Applied { sequence_id, messages: 1 } => applied.push(sequence_id.get()),
                Step::Idle => {}
                other => panic!("{other:?}"),
            }
        }
    }
    applied.sort_unstable();
    assert_eq!(applied, (1..=40).collect::<Vec<_>>(), "each once");
    assert_eq!(progress(&b, &group(1)).await.expect("a store").pending, 0);
}
