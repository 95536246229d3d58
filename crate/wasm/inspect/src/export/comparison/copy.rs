//! Compares the entries of a stream with their copies. The two streams share no signed object.

use std::collections::{BTreeMap, BTreeSet};

use remuda_verify::authors::Authorship;
use remuda_wire::companion::{companion_of, is_companion};
use remuda_wire::preimage::keccak256;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use super::{Difference, ErasedSince, Export, Obstacle, Outcome};
use crate::export::erasures::Erasures;
use crate::export::format::place;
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
    /// The owner has deleted a lane of the originals.
    has_deleted_lane: bool,
    erased: ErasedSince,
}

/// `erasures` are those of the copy. `erased` gets the originals that they explain.
pub(super) fn compare(
    earlier: Export<'_>,
    later: Export<'_>,
    known: &BTreeMap<Bytes32, Bytes32>,
    erasures: &Erasures,
    erased: &mut ErasedSince,
) -> Outcome {
    if !later.history.has_all_copies() {
        return Outcome::Incomparable(Obstacle::PartialCopy);
    }
    let Some((since_ms, _)) = earlier.history.end_ms().zip(later.history.end_ms()) else {
        return Outcome::Incomparable(Obstacle::Unended);
    };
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
            Some(target) if later.history.has_lane(target) => Some(*target),
            None if *new_scope == LaneScope::Any => lane_with(&copies, &originals),
            _ => continue,
        };
        let copies = target.and_then(|it| copies.remove(&it)).unwrap_or_default();
        match target.and_then(|it| erasures.date_of_lane(&it)) {
            Some(at_ms) if copies.iter().all(|(_, it)| it.is_erased()) => pairing.deleted_lane(&originals, at_ms),
            _ => pairing.lane(&originals, &copies),
        }
    }
    erased.append(&mut pairing.erased);
    if let Some((earlier, later)) = pairing.first_difference() {
        return Outcome::Differs(Difference { earlier: Some(earlier), later, ..Difference::default() });
    }
    let shares_nothing = pairing.pairs.is_empty() && !pairing.has_deleted_lane;
    if let Some(obstacle) = pairing.obstacle.or(shares_nothing.then_some(Obstacle::NothingShared)) {
        return Outcome::Incomparable(obstacle);
    }
    // A file lists a companion only if it has a record, so only the other lanes must be the same.
    let copied_scope: Option<BTreeSet<_>> =
        old_scope.lanes().map(|lanes| lanes.iter().filter(|it| !is_companion(it)).map(|it| known.get(it)).collect());
    let has_same_lanes =
        copied_scope == new_scope.lanes().map(|lanes| lanes.iter().filter(|it| !is_companion(it)).map(Some).collect());
    let has_changes = |(old, new): (&Bytes32, &Bytes32)| !old_scope.contains(old) || later.history.has_lane(new);
    let has_all_changes = known.iter().filter(|(old, _)| is_companion(old)).all(has_changes);
    let copied_companions: BTreeSet<_> = copied_scope.iter().flatten().flatten().map(|it| companion_of(it)).collect();
    let paired: BTreeSet<_> = pairing.pairs.values().collect();
    let is_late = |(index, entry): &Indexed<'_>| {
        let is_in_scope = copied_scope.as_ref().is_none_or(|lanes| lanes.contains(&Some(&entry.lane_id)))
            || copied_companions.contains(&entry.lane_id);
        let is_in_period =
            entry.signed_at_ms.is_some_and(|it| (earlier.history.header.from_ms..since_ms).contains(&it));
        is_in_scope && is_in_period && !paired.contains(index)
    };
    let late = later.ledger.entries.iter().enumerate().filter(is_late).count();
    // Nothing ties the copies from before the earlier file's start to their originals.
    Outcome::Continues {
        since_ms,
        made_ms: earlier.made_after_period_ms(),
        is_partial: !has_same_lanes || !has_all_changes || !earlier.history.coverage.is_from_genesis(),
        late,
    }
}

impl Pairing {
    /// A copy leaves out a deleted document, and has the order for its lane.
    fn deleted_lane(&mut self, originals: &[Indexed<'_>], at_ms: u64) {
        self.has_deleted_lane = true;
        self.erased.extend(originals.iter().filter(|(_, it)| !it.is_erased()).map(|(index, _)| (*index, at_ms)));
    }

    fn lane(&mut self, originals: &[Indexed<'_>], copies: &[Indexed<'_>]) {
        let places: BTreeMap<_, _> = copies.iter().enumerate().rev().map(|(at, (_, it))| (it.message_id, at)).collect();
        let place = |entry: &Entry| places.get(&entry.message_id).copied();
        let mut next = self.is_aligned.then_some(0);
        for &(index, original) in originals {
            // A record that readers skip has a copy too, once it is erased.
            let is_extra = |(_, copy): &&Indexed<'_>| copy.is_erased() && !is_copy(original, copy);
            let at =
                next.map(|at| at + copies.iter().skip(at).take_while(is_extra).count()).or_else(|| place(original));
            let copy = at.and_then(|at| copies.get(at));
            if let Some((other, copy)) = copy.filter(|(_, copy)| is_copy(original, copy)) {
                self.pairs.insert(index, *other);
                self.erased.extend(copy.erased_at_ms.filter(|_| !original.is_erased()).map(|at_ms| (index, at_ms)));
                next = at.map(|at| at + 1);
            } else if at.is_none() && self.has_expired {
                self.obstacle = Some(Obstacle::Expired);
            } else if original.is_unreadable() || copy.is_some_and(|(_, it)| it.is_unreadable()) {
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
    let bare_ids: BTreeSet<_> = ids.iter().map(|(message_id, _)| *message_id).collect();
    let find = |test: &dyn Fn(&Entry) -> bool| copies.iter().find(|(_, lane)| lane.iter().any(|(_, it)| test(it)));
    let found = find(&|it| !it.is_erased() && ids.contains(&(it.message_id, it.content)));
    found.or_else(|| find(&|it| it.is_erased() && bare_ids.contains(&it.message_id))).map(|(lane_id, _)| *lane_id)
}

/// The message id of a copy whose own id another copy has. Two authors may use one id, but the owner cannot.
fn substitute_id(original: &Entry) -> Bytes32 {
    keccak256(format!("remuda/substitute-id/v1\n{}{}", original.message_id, place(original.after)).as_bytes())
}

/// A copy can get another message id, so ids are compared only for an erased one, which has nothing else.
fn is_copy(original: &Entry, copy: &Entry) -> bool {
    if copy.is_erased() {
        return copy.message_id == original.message_id || copy.message_id == substitute_id(original);
    }
    let Some((one, other)) = original.authorship.as_ref().zip(copy.authorship.as_ref()) else { return false };
    let has_date = original.signed_at_ms.is_none() || original.signed_at_ms == copy.signed_at_ms;
    original.content == copy.content && one.author() == other.author() && has_date
}
