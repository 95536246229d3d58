//! Compares an export with the files that the auditor has kept.

mod copy;
mod stream;

use std::collections::BTreeMap;
use std::mem::take;

use remuda_verify::evidence::EvidencePool;
use remuda_wire::verdict::Contradiction;
use remuda_wire::Bytes32;
use serde_json::{json, Value};

use super::earlier::Earlier;
use super::erasures::Erasures;
use super::history::History;
use super::ledger::Ledger;
use super::reader::Output;

/// Why two files cannot be compared.
#[derive(Clone, Copy, Debug)]
pub enum Obstacle {
    Damaged,
    OtherStream,
    OtherSigner,
    /// A recording has no keys, so its records cannot be compared with their copies.
    RecordedOriginal,
    NothingShared,
    /// The earlier export has no entry to find in a copy.
    NoOriginals,
    Gap,
    /// The records between the files are no longer there to export.
    ExpiredGap,
    EndsEarlier,
    /// The export does not have all copies.
    PartialCopy,
    Expired,
    Unreadable,
    /// The copy has divided an edit into smaller records.
    Split,
}

impl Obstacle {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Damaged => "damaged",
            Self::OtherStream => "other-stream",
            Self::OtherSigner => "other-signer",
            Self::RecordedOriginal => "recorded-original",
            Self::NothingShared => "nothing-shared",
            Self::NoOriginals => "no-originals",
            Self::Gap => "gap",
            Self::ExpiredGap => "expired-gap",
            Self::EndsEarlier => "ends-earlier",
            Self::PartialCopy => "partial-copy",
            Self::Expired => "expired-original",
            Self::Unreadable => "unreadable",
            Self::Split => "split",
        }
    }
}

/// The first records that differ, by their indexes in their files. A fork can lie outside the entries of both.
#[derive(Clone, Copy, Debug, Default)]
pub struct Difference {
    earlier: Option<usize>,
    later: Option<usize>,
    /// The date of the first receipt that the other file rules out.
    at_ms: Option<u64>,
    fork: Option<Contradiction>,
}

#[derive(Clone, Copy, Debug)]
pub enum Outcome {
    /// With `is_partial`, one file has lanes that the other cannot confirm.
    /// `late` counts the copies that the earlier file lacks, although their signed dates are in its period.
    Continues {
        since_ms: u64,
        /// When the earlier export was made, if that was after its period. The log could change until then.
        made_ms: Option<u64>,
        is_partial: bool,
        late: usize,
    },
    Differs(Difference),
    Incomparable(Obstacle),
}

impl Outcome {
    pub fn to_json(self) -> Value {
        match self {
            Self::Continues { since_ms, made_ms, is_partial, late } => json!({
                "result": "continues", "sinceMs": since_ms, "madeMs": made_ms, "isPartial": is_partial, "late": late,
            }),
            Self::Differs(Difference { earlier, later, at_ms, fork }) => json!({
                "result": "differs", "earlier": earlier, "later": later, "atMs": at_ms, "fork": fork.map(|it| it.code()),
            }),
            Self::Incomparable(obstacle) => json!({ "result": "incomparable", "obstacle": obstacle.name() }),
        }
    }
}

/// The records of an earlier export that were erased since: the index of each, and the date of its order.
pub type ErasedSince = Vec<(usize, u64)>;

/// An export that has been read.
#[derive(Clone, Copy, Debug)]
struct Export<'a> {
    history: &'a History,
    ledger: &'a Ledger,
}

impl Export<'_> {
    fn made_after_period_ms(self) -> Option<u64> {
        self.history.coverage.made_ms().filter(|made_ms| *made_ms > self.history.header.to_ms)
    }
}

/// It takes the audited export first, and then one earlier file after another.
#[derive(Debug, Default)]
pub struct Comparison {
    pub outcomes: Vec<Outcome>,
    /// The objects of all files, so that two earlier files can contradict each other too.
    pool: EvidencePool,
    later: Ledger,
    earlier: Ledger,
    fork: Option<Contradiction>,
}

impl Comparison {
    pub fn add_later(&mut self, output: &mut Output) {
        self.later.add(output);
        self.detect_forks(0, output);
    }

    pub fn add_earlier(&mut self, output: &mut Output) {
        self.earlier.add(output);
        self.detect_forks(self.outcomes.len() + 1, output);
    }

    /// Ends an earlier file. For a copy, `lanes` has the later id of each earlier lane whose id can be derived.
    pub fn conclude(
        &mut self,
        history: &History,
        erasures: &Erasures,
        file: &Earlier,
        lanes: &BTreeMap<Bytes32, Bytes32>,
    ) -> (Outcome, ErasedSince) {
        let ledger = &take(&mut self.earlier);
        let covered = ledger.entries.iter().enumerate().filter_map(|(index, it)| Some((index, it.erased_later_ms?)));
        let mut erased: ErasedSince = covered.collect();
        let later = Export { history, ledger: &self.later };
        let fork = self.fork.take();
        let outcome = match (file.obstacle(&history.header), file.history()) {
            // A fork needs only two signatures, so even a damaged file can show one.
            (Some(obstacle), _) if fork.is_none() => {
                erased.clear();
                Outcome::Incomparable(obstacle)
            }
            (_, Some(original)) if history.header.succeeds(&original.header) => {
                copy::compare(Export { history: original, ledger }, later, lanes, erasures, &mut erased)
            }
            (_, Some(history)) => stream::compare_exports(Export { history, ledger }, later, fork),
            (_, None) => stream::compare_recording(ledger, later, fork),
        };
        self.outcomes.push(outcome);
        erased.sort_unstable();
        (outcome, erased)
    }

    fn detect_forks(&mut self, file: usize, output: &Output) {
        for object in &output.signed {
            let found = self.pool.insert(file, object).into_iter().find(|(_, other)| *other != file);
            self.fork = self.fork.or(found.map(|(code, _)| code));
        }
    }
}
