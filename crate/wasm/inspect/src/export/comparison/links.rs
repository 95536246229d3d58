//! Joins each earlier file to the next one that continues it, and names the files at which the chain breaks.

use std::collections::BTreeMap;

use remuda_wire::companion::is_companion;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;
use serde_json::{json, Value};

use super::files::{File, Files};
use super::start::LateStart;
use super::stream::has_gap;
use super::{ErasedSince, Obstacle, Outcome};
use crate::export::damage::Damage;
use crate::export::order::position;
use crate::export::reader::Reader;

/// How an earlier file relates to the later ones.
#[derive(Debug)]
struct Link {
    /// The number of the file that `outcome` is about.
    later: usize,
    outcome: Outcome,
    /// The damage of the earlier file.
    damage: Option<Damage>,
    /// The earlier file is intact, but has no signed end.
    is_unended: bool,
    /// The outcome is a problem of these two files. It does not follow from the problem of another.
    is_blamed: bool,
    erased: ErasedSince,
}

#[derive(Debug, Default)]
pub struct Links {
    /// One for each earlier file, in the order of their numbers.
    links: Vec<Link>,
    pub late_start: Option<LateStart>,
}

impl Links {
    pub fn of(files: &Files, audited: &Reader) -> Self {
        let all = files.all(audited);
        let mut links: Vec<_> = all.iter().skip(1).map(|file| link(files, &all, *file)).collect();
        for file in &all[1..] {
            if let Some((later, outcome)) = through_older(files, &all, &links, *file) {
                let link = &mut links[file.number - 1];
                (link.later, link.outcome) = (later, outcome);
            }
        }
        let confirms = |link: &Link| link.later == 0 && matches!(link.outcome, Outcome::Continues { .. });
        let decides = |link: &Link| confirms(link) || matches!(link.outcome, Outcome::Differs(_));
        let lacks_reason = !links.iter().any(decides) && all.iter().all(|file| file.flaw().is_none());
        // An export of the whole history shows every difference that an older file could show.
        let mut innermost = None;
        for (link, file) in links.iter_mut().zip(&all[1..]) {
            link.is_blamed = match link.outcome {
                Outcome::Continues { .. }
                | Outcome::Incomparable(Obstacle::Damaged | Obstacle::Unended | Obstacle::Untrusted) => false,
                Outcome::Differs(_) if file.reader.is_none() || all[link.later].is_copy_of(*file) => true,
                Outcome::Differs(_) => {
                    let is_explained = innermost >= Some(link.later);
                    let is_whole = file.export().is_some_and(|it| it.history.coverage.is_from_genesis());
                    innermost = innermost.max(is_whole.then_some(link.later));
                    !is_explained
                }
                // A recording may be older than every export, and an export may be of other lanes.
                Outcome::Incomparable(obstacle) => {
                    let is_aside =
                        matches!(obstacle, Obstacle::NothingShared | Obstacle::Quiet | Obstacle::NoOriginals);
                    lacks_reason || (file.reader.is_some() && !is_aside)
                }
            };
        }
        let continued =
            links.iter().zip(&all[1..]).filter(|(link, _)| matches!(link.outcome, Outcome::Continues { .. }));
        let continued: Vec<_> = continued.filter_map(|(_, file)| file.export()).collect();
        let late_start = all[0].export().and_then(|audited| LateStart::of(audited, &continued));
        Self { links, late_start }
    }

    pub fn has_violation(&self) -> bool {
        let has_fault = |link: &Link| link.damage.and_then(Damage::fault).is_some();
        self.links.iter().any(|link| has_fault(link) || matches!(link.outcome, Outcome::Differs(_)))
    }

    pub fn is_broken(&self) -> bool {
        self.links.iter().any(|link| link.is_blamed || link.damage.is_some() || link.is_unended)
    }

    pub fn to_json(&self) -> Value {
        let of_link = |link: &Link| {
            json!({
                "later": link.later, "outcome": link.outcome.to_json(), "damage": link.damage.map(Damage::name),
                "isUnended": link.is_unended, "isBlamed": link.is_blamed, "erased": link.erased,
            })
        };
        self.links.iter().map(of_link).collect()
    }
}

/// Compares a file with every later one, because the next may have other lanes, and only a copy shows a changed copy.
fn link(files: &Files, all: &[File<'_>], file: File<'_>) -> Link {
    let covered = file.ledger.entries.iter().enumerate().filter_map(|(index, it)| Some((index, it.erased_later_ms?)));
    let mut erased: ErasedSince = covered.filter(|_| file.damage.is_none()).collect();
    let compared = all[..file.number].iter().rev().map(|later| (*later, files.compare(file, *later, &mut erased)));
    let mut outcomes: Vec<_> = compared.collect();
    let follows = |(_, outcome): &(File<'_>, Outcome)| {
        matches!(outcome, Outcome::Continues { .. } | Outcome::Incomparable(Obstacle::Quiet))
    };
    let successors: Vec<_> = outcomes.iter().filter(|it| follows(it)).map(|(later, _)| *later).collect();
    if lacks_lane(file, &successors, all[0]) {
        outcomes.retain(|it| !follows(it));
    }
    // A gap in a lane ends at the next file that has this lane.
    let leaves_gap = |later| lacks_lane(file, &[successors.as_slice(), &[later]].concat(), all[0]);
    let best = outcomes.into_iter().min_by_key(|(later, outcome)| (rank(file, *later, *outcome), leaves_gap(*later)));
    let is_unended = file.is_unended();
    let (later, outcome) = match best {
        Some((later, Outcome::Incomparable(_))) if is_unended => {
            (later.number, Outcome::Incomparable(Obstacle::Unended))
        }
        Some((later, Outcome::Incomparable(obstacle))) if file.damage.is_none() => {
            obstructed(all, file, later.number, obstacle)
        }
        Some((later, outcome)) => (later.number, outcome),
        None => (0, Outcome::Incomparable(Obstacle::NothingShared)),
    };
    // The first order counts for an entry that several files show as erased.
    let erased = erased.into_iter().rev().collect::<BTreeMap<_, _>>().into_iter().collect();
    Link { later, outcome, damage: file.damage, is_unended, is_blamed: false, erased }
}

/// Joins a file to a later one through an older export that has its last receipts, and that the later one continues.
fn through_older(files: &Files, all: &[File<'_>], links: &[Link], file: File<'_>) -> Option<(usize, Outcome)> {
    let own = &links[file.number - 1];
    if !matches!(own.outcome, Outcome::Incomparable(Obstacle::Unjoined)) {
        return None;
    }
    let is_continued = |link: &Link| link.later == own.later && matches!(link.outcome, Outcome::Continues { .. });
    let older = links.iter().zip(&all[1..]).skip(file.number).filter(|(link, _)| is_continued(link));
    let whole = older.filter(|(_, older)| older.export().is_some_and(|it| it.history.header.chained_lanes().is_none()));
    let mut outcomes = whole.map(|(_, older)| files.compare(file, *older, &mut ErasedSince::new()));
    Some((own.later, outcomes.find(|it| matches!(it, Outcome::Continues { .. }))?))
}

/// Whether an export and the audited one have a lane that none of its successors has. That lane has a gap.
fn lacks_lane(file: File<'_>, successors: &[File<'_>], audited: File<'_>) -> bool {
    let Some((old, new)) = file.export().zip(audited.export()) else { return false };
    let (old, new) = (old.history, new.history);
    if !old.header.has_signer_of(&new.header) {
        return false;
    }
    let successors: Vec<_> = successors.iter().filter_map(|it| it.export()).map(|it| it.history).collect();
    let listed = [old.header.scope.lanes(), new.header.scope.lanes()];
    if listed == [None, None] {
        return successors.iter().all(|it| it.header.scope.lanes().is_some());
    }
    // An export that continues one without a companion has that companion from its genesis.
    let is_whole = |lane: &Bytes32| is_companion(lane) && new.first_of(*lane) == StreamPoint::START;
    let mut common = listed.into_iter().flatten().flatten().filter(|lane| old.has_lane(lane) && new.has_lane(lane));
    common.any(|lane| !is_whole(lane) && !successors.iter().any(|it| it.has_lane(lane)))
}

/// The outcome with the lowest rank is reported. Among equal ones it is that of the nearest file.
fn rank(file: File<'_>, later: File<'_>, outcome: Outcome) -> u8 {
    match outcome {
        Outcome::Differs(_) => 0,
        Outcome::Continues { .. } if later.is_copy_of(file) => 1,
        Outcome::Continues { .. } if file.reader.is_none() && later.number == 0 => 1,
        Outcome::Continues { is_partial: false, .. } => 2,
        // A nearer file may continue only lanes that the audited one lacks.
        Outcome::Continues { .. } if later.number == 0 => 3,
        Outcome::Continues { .. } => 4,
        Outcome::Incomparable(_) if later.reader.is_none() => 9,
        Outcome::Incomparable(Obstacle::Damaged) => 8,
        Outcome::Incomparable(Obstacle::OtherStream | Obstacle::NothingShared) => 7,
        Outcome::Incomparable(Obstacle::Quiet) => 5,
        Outcome::Incomparable(_) => 6,
    }
}

/// The link of an intact file that no later one continues. A flawed file may be the one that would.
fn obstructed(all: &[File<'_>], file: File<'_>, later: usize, obstacle: Obstacle) -> (usize, Outcome) {
    let mut unplaced = all.iter().skip(1).filter(|other| other.reader.and_then(position).is_none());
    let unplaced_flaw = unplaced.find_map(|other| other.flaw());
    if let Some(flaw) = unplaced_flaw.filter(|_| matches!(obstacle, Obstacle::Gap | Obstacle::ExpiredGap)) {
        return (later, Outcome::Incomparable(flaw));
    }
    let mut between = all[later..file.number].iter().rev().filter(|other| other.reader.is_some());
    let Some((damaged, flaw)) = between.find_map(|other| other.damage.and(Some(other).zip(other.flaw()))) else {
        return (later, Outcome::Incomparable(obstacle));
    };
    let starts_later = file.export().zip(damaged.export()).is_some_and(|(old, new)| has_gap(old, new));
    let is_certain = starts_later && unplaced_flaw.is_none();
    (damaged.number, Outcome::Incomparable(if is_certain { Obstacle::Gap } else { flaw }))
}
