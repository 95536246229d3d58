//! Compares the entries of a stream with their copies. The two streams share no signed object.

use std::collections::{BTreeMap, BTreeSet};

use remuda_verify::authors::Authorship;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use super::{Difference, Export, Obstacle, Outcome};
use crate::export::ledger::{Entry, Indexed, Ledger};

type Lanes<'a> = BTreeMap<Bytes32, Vec<Indexed<'a>>>;

/// The index of each original with that of its copy, and the pairs that do not match.
#[derive(Debug, Default)]
struct Pairing {
    /// The first original of each lane is the first record that the lane ever had.
    is_aligned: bool,
    has_expired: bool,
    pairs: BTreeMap<usize, usize>,
    differences: BTreeMap<usize, Option<usize>>,
    obstacle: Option<Obstacle>,
}

pub(super) fn compare(earlier: Export<'_>, later: Export<'_>, known: &BTreeMap<Bytes32, Bytes32>) -> Outcome {
    if !later.history.has_all_copies() || later.history.end_ms().is_none() {
        return Outcome::Incomparable(Obstacle::PartialCopy);
    }
    let Some(since_ms) = earlier.history.end_ms() else { return Outcome::Incomparable(Obstacle::Damaged) };
    if earlier.ledger.entries.is_empty() {
        return Outcome::Incomparable(Obstacle::NoOriginals);
    }
    let (old_scope, new_scope) = (&earlier.history.header.scope, &later.history.header.scope);
    let has_expired = later.history.header.terms.copy.as_ref().is_some_and(|copy| copy.has_expired);
    let is_aligned = earlier.history.coverage.is_from_genesis() && !has_expired;
    let mut pairing = Pairing { is_aligned, has_expired, ..Pairing::default() };
    let mut copies = copied_entries(later.ledger);
    for (lane_id, originals) in copied_entries(earlier.ledger) {
        let target = match known.get(&lane_id) {
            Some(target) if new_scope.contains(target) => Some(*target),
            None if *new_scope == LaneScope::Any => lane_with(&copies, &originals),
            _ => continue,
        };
        pairing.lane(&originals, &target.and_then(|it| copies.remove(&it)).unwrap_or_default());
    }
    if let Some((earlier, later)) = pairing.first_difference() {
        return Outcome::Differs(Difference { earlier: Some(earlier), later, ..Difference::default() });
    }
    if let Some(obstacle) = pairing.obstacle.or(pairing.pairs.is_empty().then_some(Obstacle::NothingShared)) {
        return Outcome::Incomparable(obstacle);
    }
    let copied_scope = old_scope.lanes().map(|lanes| lanes.iter().map(|it| known.get(it)).collect::<BTreeSet<_>>());
    let has_same_lanes = copied_scope == new_scope.lanes().map(|lanes| lanes.iter().map(Some).collect());
    let paired: BTreeSet<_> = pairing.pairs.values().collect();
    let is_late = |(index, entry): &Indexed<'_>| {
        let is_in_scope = copied_scope.as_ref().is_none_or(|lanes| lanes.contains(&Some(&entry.lane_id)));
        let is_in_period =
            entry.signed_at_ms.is_some_and(|it| (earlier.history.header.from_ms..since_ms).contains(&it));
        is_in_scope && is_in_period && !paired.contains(index)
    };
    let late = later.ledger.entries.iter().enumerate().filter(is_late).count();
    // Nothing ties the copies from before the earlier file's start to their originals.
    Outcome::Continues {
        since_ms,
        made_ms: earlier.made_after_period_ms(),
        is_partial: !has_same_lanes || !earlier.history.coverage.is_from_genesis(),
        late,
    }
}

impl Pairing {
    fn lane(&mut self, originals: &[Indexed<'_>], copies: &[Indexed<'_>]) {
        let places: BTreeMap<_, _> = copies.iter().enumerate().rev().map(|(at, (_, it))| (it.message_id, at)).collect();
        let place = |entry: &Entry| places.get(&entry.message_id).copied();
        let mut next = self.is_aligned.then_some(0);
        for &(index, original) in originals {
            let at = next.or_else(|| place(original));
            let copy = at.and_then(|at| copies.get(at));
            if let Some((other, _)) = copy.filter(|(_, copy)| is_copy(original, copy)) {
                self.pairs.insert(index, *other);
                next = at.map(|at| at + 1);
            } else if at.is_none() && self.has_expired {
                self.obstacle = Some(Obstacle::Expired);
            } else if original.authorship.is_none() || copy.is_some_and(|(_, it)| it.authorship.is_none()) {
                self.obstacle = Some(Obstacle::Unreadable);
                return;
            } else if place(original).is_some_and(|at| copies[at].1.is_part && copies[at].1.content != original.content)
            {
                self.obstacle = Some(Obstacle::Split);
                return;
            } else {
                self.differences.insert(index, copy.map(|(other, _)| *other));
                return;
            }
        }
    }

    fn first_difference(&self) -> Option<(usize, Option<usize>)> {
        // Archived records are copied lane by lane. All others keep their order across lanes.
        let mut neighbours = self.pairs.iter().zip(self.pairs.values().skip(1)).filter(|_| !self.has_expired);
        let reordered =
            neighbours.find(|((_, copy), next)| next < copy).map(|((index, _), next)| (*index, Some(*next)));
        self.differences.iter().map(|(index, copy)| (*index, *copy)).chain(reordered).min()
    }
}

/// A copy leaves out the records that readers skip.
fn copied_entries(ledger: &Ledger) -> Lanes<'_> {
    ledger.lanes(|it| !it.authorship.as_ref().is_some_and(Authorship::is_refused))
}

/// An export of all lanes has no names, so the copy of a named lane is found by its records.
fn lane_with(copies: &Lanes<'_>, originals: &[Indexed<'_>]) -> Option<Bytes32> {
    let ids: BTreeSet<_> = originals.iter().map(|(_, it)| (it.message_id, it.content)).collect();
    let has_copy = |lane: &[Indexed<'_>]| lane.iter().any(|(_, it)| ids.contains(&(it.message_id, it.content)));
    copies.iter().find(|(_, lane)| has_copy(lane)).map(|(lane_id, _)| *lane_id)
}

/// A copy gets another message id if two authors have used the same one, so ids are not compared.
fn is_copy(original: &Entry, copy: &Entry) -> bool {
    let Some((one, other)) = original.authorship.as_ref().zip(copy.authorship.as_ref()) else { return false };
    let has_date = original.signed_at_ms.is_none() || original.signed_at_ms == copy.signed_at_ms;
    original.content == copy.content && one.author() == other.author() && has_date
}
