//! Compares an export with the files that the auditor has kept.

mod copy;
mod files;
mod forks;
mod links;
mod start;
mod stream;

use remuda_wire::verdict::Contradiction;
use serde_json::{json, Value};

pub use self::files::Files;
pub use self::links::Links;
pub use self::start::LateStart;
use super::history::History;
use super::ledger::Ledger;

/// Why two files cannot be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// One of the files is damaged, or one that lies between them.
    Damaged,
    /// One of the files is an intact export without a signed end, or one that may lie between them is.
    Unended,
    /// The audited export differs from the trust root, so its records were not read.
    Untrusted,
    OtherStream,
    OtherSigner,
    /// A recording has no keys, so its records cannot be compared with their copies.
    RecordedOriginal,
    NothingShared,
    /// The exports share lanes and leave no gap, but the earlier one has a start and no receipt there.
    Quiet,
    /// The earlier export has no entry to find in a copy.
    NoOriginals,
    Gap,
    /// The records between the files are no longer there to export.
    ExpiredGap,
    /// No record is missing between the files, but the later one lacks the earlier one's last receipt.
    Unjoined,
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
            Self::Unended => "unended",
            Self::Untrusted => "untrusted",
            Self::OtherStream => "other-stream",
            Self::OtherSigner => "other-signer",
            Self::RecordedOriginal => "recorded-original",
            Self::NothingShared => "nothing-shared",
            Self::Quiet => "quiet",
            Self::NoOriginals => "no-originals",
            Self::Gap => "gap",
            Self::ExpiredGap => "expired-gap",
            Self::Unjoined => "unjoined",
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
    /// A file is damaged, so the entries were not compared.
    has_damage: bool,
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
            Self::Differs(Difference { earlier, later, at_ms, fork, has_damage }) => json!({
                "result": "differs", "earlier": earlier, "later": later, "atMs": at_ms, "fork": fork.map(|it| it.code()),
                "hasDamage": has_damage,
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
