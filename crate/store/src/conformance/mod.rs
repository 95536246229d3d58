//! The tests that every engine must pass. Each check panics when the engine fails it.

mod counting;
#[cfg(feature = "embedded")]
mod damage;
#[cfg(feature = "embedded")]
mod faulty_volume;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use counting::{Cost, CountingCatalog};
#[cfg(feature = "embedded")]
pub use damage::damage_is_never_silent;
#[cfg(feature = "embedded")]
pub use faulty_volume::FaultyVolume;

use crate::{Catalog, Engine, Row, Rows, Scan, WriteSet};

const NAME: &str = "a1";

/// The storage under test, and control over its faults.
pub trait Harness {
    /// A connection to the storage, as a new process would make it.
    fn connect(&self) -> Arc<dyn Catalog>;

    /// Lets `successes` more writes to the underlying storage succeed, and fails all later ones. `None` ends the fault.
    fn fail_after(&self, successes: Option<usize>);

    /// Simulates a power loss. Open engines must have no further effect on the storage.
    fn crash(&self);
}

/// Runs every check, each on new and empty storage.
pub fn run<H: Harness>(new: impl Fn() -> H) {
    reads_match_a_model(&new());
    names_are_separate(&new());
    an_export_is_of_one_instant(&new());
    readers_see_whole_commits(&new());
    for crashes in [false, true] {
        let failures = (0..).take_while(|successes| survives_a_write_failure(&new(), *successes, crashes)).count();
        assert!(failures > 0, "the harness injected no failure");
    }
}

type Model = BTreeMap<Vec<u8>, Vec<u8>>;

/// A reproducible xorshift generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 >> 40).expect("24 bits") % bound
    }

    /// Short keys from few bytes, so that they collide and are prefixes of each other.
    fn key(&mut self) -> Vec<u8> {
        (0..=self.below(4)).map(|_| [0, 1, 127, 254][self.below(4)]).collect()
    }

    fn writes(&mut self) -> WriteSet {
        let mut writes = WriteSet::default();
        for _ in 0..=self.below(12) {
            let (length, byte) = ([0, 3, 200, 70_000][self.below(4)], [7, 8, 9][self.below(3)]);
            writes.set(self.key(), (self.below(3) > 0).then(|| vec![byte; length]));
        }
        writes
    }
}

fn applied(model: &Model, writes: &WriteSet) -> Model {
    let mut model = model.clone();
    for (key, value) in writes.iter() {
        match value {
            Some(value) => model.insert(key.to_vec(), value.to_vec()),
            None => model.remove(key),
        };
    }
    model
}

fn contents(engine: &dyn Engine) -> crate::Result<Model> {
    Rows::new(engine, vec![]..vec![255], false).collect()
}

fn reopen(harness: &impl Harness) -> Arc<dyn Engine> {
    harness.connect().open(NAME).expect("it opens").expect("it exists")
}

fn reads_match_a_model(harness: &impl Harness) {
    let (mut random, mut model) = (Random(1), Model::new());
    let mut engine = harness.connect().create(NAME).expect("a new engine");
    for step in 0..200 {
        let writes = random.writes();
        engine.commit(&writes).expect("a commit");
        model = applied(&model, &writes);
        match random.below(40) {
            0 | 1 => engine.maintain().expect("maintenance"),
            2 => engine.erase().expect("an erasure"),
            3 => engine = engine.close().map(|()| reopen(harness)).expect("a close"),
            4 => {
                harness.crash();
                engine = reopen(harness);
            }
            _ => {}
        }
        let key = random.key();
        assert!(engine.get(&key).expect("a get").as_ref() == model.get(&key), "step {step}: get {key:?}");
        let scan = Scan { keys: random.key()..random.key(), reverse: step % 2 == 0, limit: random.below(20) };
        let mut expected: Vec<Row> = model
            .iter()
            .filter(|(key, _)| scan.keys.contains(*key))
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        if scan.reverse {
            expected.reverse();
        }
        expected.truncate(scan.limit);
        assert!(engine.scan(&scan).expect("a scan") == expected, "step {step}: {scan:?}");
    }
    assert!(contents(&*engine).expect("all rows") == model);
    assert!(engine.stored_bytes().expect("a size") > 0);
}

fn names_are_separate(harness: &impl Harness) {
    let catalog = harness.connect();
    for name in ["", NAME, "b2"] {
        assert!(catalog.open(name).expect("a lookup").is_none(), "{name:?} is missing");
        let engine = catalog.create(name).expect("a new engine");
        assert!(contents(&*engine).expect("all rows").is_empty());
        engine.commit(&[(vec![1], name.into())].into_iter().collect()).expect("a commit");
        engine.close().expect("a close");
    }
    catalog.remove("b2").and_then(|()| catalog.remove("b2")).expect("a removal can be repeated");
    harness.crash();
    assert_eq!(harness.connect().names().expect("names"), [NAME]);
    assert!(harness.connect().open("b2").expect("a lookup").is_none());
    assert_eq!(reopen(harness).get(&[1]).expect("a get"), Some(NAME.into()));
}

fn an_export_is_of_one_instant(harness: &impl Harness) {
    let engine = harness.connect().create(NAME).expect("a new engine");
    let rows = |byte: u8| (0..200).map(move |key| (vec![key], vec![byte; 20_000]));
    engine.commit(&rows(1).collect()).expect("a commit");
    let (mut exported, mut pages) = (Model::new(), 0);
    let mut sink = |page| {
        exported.extend(page);
        pages += 1;
        engine.commit(&rows(2).collect()).and_then(|()| engine.erase())
    };
    engine.export(&mut sink).expect("an export");
    assert!(pages > 1, "an export has bounded pages");
    assert!(exported == rows(1).collect());
}

fn readers_see_whole_commits(harness: &impl Harness) {
    let engine = harness.connect().create(NAME).expect("a new engine");
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for round in 0..100 {
                engine.commit(&(0..8).map(|key| (vec![key], vec![round])).collect()).expect("a commit");
                if round % 10 == 0 {
                    engine.maintain().expect("maintenance");
                }
            }
        });
        while !writer.is_finished() {
            let rows = engine.scan(&Scan { keys: vec![0]..vec![8], reverse: false, limit: 8 }).expect("a scan");
            assert!(rows.len().is_multiple_of(8) && rows.windows(2).all(|pair| pair[0].1 == pair[1].1), "{rows:?}");
        }
    });
}

/// Runs a fixed workload whose writes fail from some point on. Returns false if it ended before that point.
fn survives_a_write_failure(harness: &impl Harness, successes: usize, crashes: bool) -> bool {
    let (mut random, mut model) = (Random(2), Model::new());
    let mut engine = harness.connect().create(NAME).expect("a new engine");
    harness.fail_after(Some(successes));
    let failed = (0..5).find_map(|step| {
        let writes = random.writes();
        if engine.commit(&writes).is_err() {
            return Some(writes);
        }
        model = applied(&model, &writes);
        let deferred = match step {
            1 => engine.maintain(),
            3 => engine.erase(),
            _ => Ok(()),
        };
        deferred.err().map(|_| WriteSet::default())
    });
    let Some(failed) = failed else { return false };
    let context = format!("writes failed after {successes}");
    assert!(contents(&*engine).map_or(true, |rows| rows == model), "{context}: a read shows a failed commit");
    if crashes {
        harness.crash();
        harness.fail_after(None);
        engine = reopen(harness);
        let rows = contents(&*engine).expect("all rows");
        assert!(rows == model || rows == applied(&model, &failed), "{context}: a commit is lost or torn");
        model = rows;
    } else {
        harness.fail_after(None);
        engine.maintain().expect("the engine recovers without being opened again");
    }
    let writes = random.writes();
    engine.commit(&writes).expect("a commit after the failure");
    model = applied(&model, &writes);
    assert!(contents(&*engine).expect("all rows") == model, "{context}: wrong rows after recovery");
    harness.crash();
    assert!(contents(&*reopen(harness)).expect("all rows") == model, "{context}: recovery was not durable");
    true
}
