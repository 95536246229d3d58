//! Compares two files of one stream. A receipt names all before it by digest, so one shared receipt joins two chains.

use std::collections::{BTreeMap, BTreeSet};

use remuda_wire::companion::is_companion;
use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::Contradiction;
use remuda_wire::Bytes32;

use super::{Difference, Export, Obstacle, Outcome};
use crate::export::coverage::Span;
use crate::export::format::Chain;
use crate::export::history::History;
use crate::export::ledger::{Entry, Ledger, Receipt};

pub(super) fn compare_exports(earlier: Export<'_>, later: Export<'_>, fork: Option<Contradiction>) -> Outcome {
    let conflict =
        first_conflict(earlier.ledger, later, is_lost).or_else(|| first_conflict(later.ledger, earlier, is_inside));
    let has_false_claim = denies(earlier, later.ledger) || denies(later, earlier.ledger);
    let fork = fork.or(has_false_claim.then_some(Contradiction::FalseClaim));
    let is_forked = fork.is_some() || conflict.is_some();
    let entries = first_difference(earlier, later, is_forked);
    if is_forked || entries.is_some() {
        return Outcome::Differs(Difference {
            at_ms: conflict.map(|it| it.at_ms),
            fork,
            ..entries.unwrap_or_default()
        });
    }
    join(earlier, later).unwrap_or_else(Outcome::Incomparable)
}

pub(super) fn compare_recording(recording: &Ledger, later: Export<'_>, fork: Option<Contradiction>) -> Outcome {
    let conflict = first_conflict(recording, later, is_lost);
    let fork = fork.or(denies(later, recording).then_some(Contradiction::FalseClaim));
    if fork.is_some() || conflict.is_some() {
        let entry = conflict.and_then(|it| later.ledger.entries.iter().position(|entry| entry.after > it.before));
        let at_ms = conflict.map(|it| it.at_ms);
        return Outcome::Differs(Difference { later: entry, at_ms, fork, ..Difference::default() });
    }
    let History { header, coverage, .. } = later.history;
    let shared = recording.receipts.iter().filter(|(digest, _)| later.ledger.receipts.contains_key(digest));
    let last = last_of_chains(shared, header.chained_lanes().is_some());
    let Some(since_ms) = last.values().map(|(_, receipt)| receipt.at_ms).max() else {
        let is_before = |it: &Receipt| later.history.span_of(it.lane_id).is_some_and(|span| it.after <= span.first());
        let is_after = |it: &Receipt| later.history.span_of(it.lane_id).is_some_and(|span| it.after > span.last());
        return Outcome::Incomparable(if recording.receipts.values().any(is_before) {
            gap_before(later.history)
        } else if recording.receipts.values().any(is_after) {
            early_end(later.history)
        } else {
            Obstacle::NothingShared
        });
    };
    // A recording may lack a lane, or may have stopped following it.
    let is_unconfirmed = |entry: &Entry| {
        let confirmed = last.get(&header.chain_of(entry.lane_id));
        entry.at_ms < since_ms && confirmed.is_none_or(|(_, receipt)| receipt.after < entry.after)
    };
    let has_unjoined_start =
        coverage.spans.iter().any(|(chain, span)| span.start.is_some() && !last.contains_key(chain));
    Outcome::Continues {
        since_ms,
        made_ms: None,
        is_partial: has_unjoined_start || later.ledger.entries.iter().any(is_unconfirmed),
        late: 0,
    }
}

/// Whether an export has a signed start after the end of an earlier one. The rest of that export may be damaged.
pub(super) fn has_gap(earlier: Export<'_>, later: Export<'_>) -> bool {
    earlier.history.header.has_signer_of(&later.history.header) && matches!(join(earlier, later), Err(Obstacle::Gap))
}

/// Joins each chain of two exports that do not contradict each other.
fn join(earlier: Export<'_>, later: Export<'_>) -> Result<Outcome, Obstacle> {
    let (old, new) = (earlier.history, later.history);
    let has_lane_chains = old.header.chained_lanes().or(new.header.chained_lanes()).is_some();
    let is_in_reach = |it: &Receipt| {
        !old.is_end(it) && new.span_of(it.lane_id).is_some_and(|span| span.end.is_none_or(|end| it.after <= end.after))
    };
    let last = last_of_chains(earlier.ledger.receipts.iter().filter(|(_, it)| is_in_reach(it)), has_lane_chains);
    let chains: BTreeSet<_> = old.coverage.spans.keys().chain(new.coverage.spans.keys()).collect();
    let mut joined = 0;
    let mut implied = 0;
    let mut is_unjoined = false;
    let mut has_quiet_lane = false;
    for &chain in &chains {
        let Some((old_span, new_span)) = old.span_of(*chain).zip(new.span_of(*chain)) else {
            if let Some(companion) = chain.filter(is_companion) {
                implied += usize::from(is_implied(earlier, later, companion)?);
            }
            continue;
        };
        match last.get(chain) {
            Some((digest, _)) if later.ledger.receipts.contains_key(digest) => {}
            Some((_, receipt)) if receipt.after > new_span.first() => return Err(early_end(new)),
            None if new_span.last() < old_span.first() => return Err(early_end(new)),
            _ if old_span.ends_before(new_span.first()) => return Err(gap_before(new)),
            Some(_) if !new.coverage.has_start() => return Err(Obstacle::ExpiredGap),
            // A gap in another chain is the better cause.
            Some(_) => is_unjoined = true,
            // The earlier file says nothing about this lane's records before its own start.
            None if old_span.first() > StreamPoint::START => {
                has_quiet_lane = true;
                continue;
            }
            None => {}
        }
        joined += 1;
    }
    if is_unjoined {
        return Err(Obstacle::Unjoined);
    }
    if joined == 0 {
        return Err(if has_quiet_lane { Obstacle::Quiet } else { Obstacle::NothingShared });
    }
    Ok(Outcome::Continues {
        since_ms: old.end_ms().ok_or(Obstacle::Unended)?,
        made_ms: earlier.made_after_period_ms(),
        is_partial: joined + implied < chains.len(),
        late: 0,
    })
}

/// Whether a companion that only one of two exports lists leaves nothing unconfirmed.
fn is_implied(earlier: Export<'_>, later: Export<'_>, companion: Bytes32) -> Result<bool, Obstacle> {
    let (old, new) = (earlier.history, later.history);
    let Some(span) = new.span_of(Some(companion)) else { return Ok(new.has_lane(&companion)) };
    if old.has_lane(&companion) {
        return if old.coverage.is_claimed(span.first()) { Ok(true) } else { Err(gap_before(new)) };
    }
    // The earlier export says nothing about the companion, so the later one must show that it had no record then.
    let first = later.ledger.entries.iter().find(|it| it.lane_id == companion);
    Ok(span.first() == StreamPoint::START && first.is_none_or(|it| !old.coverage.is_claimed(it.after)))
}

/// Only a signed end shows that the log or the period ends there.
fn early_end(later: &History) -> Obstacle {
    if later.end_ms().is_some() {
        Obstacle::EndsEarlier
    } else {
        Obstacle::Unended
    }
}

fn gap_before(later: &History) -> Obstacle {
    if later.coverage.has_start() {
        Obstacle::Gap
    } else {
        Obstacle::ExpiredGap
    }
}

type Digested<'a> = (&'a Bytes32, &'a Receipt);

fn last_of_chains<'a>(
    receipts: impl Iterator<Item = Digested<'a>>,
    has_lane_chains: bool,
) -> BTreeMap<Chain, Digested<'a>> {
    let mut last = BTreeMap::new();
    for (digest, receipt) in receipts {
        let known = last.entry(receipt.lane_id.filter(|_| has_lane_chains)).or_insert((digest, receipt));
        if receipt.after > known.1.after {
            *known = (digest, receipt);
        }
    }
    last
}

/// The first receipt of a file that an export lacks, although it should have it.
fn first_conflict(file: &Ledger, export: Export<'_>, is_due: fn(&Span, &Receipt) -> bool) -> Option<Receipt> {
    let absent = file.receipts.iter().filter(|(digest, _)| !export.ledger.receipts.contains_key(digest));
    let due = absent.filter(|(_, it)| export.history.span_of(it.lane_id).is_some_and(|span| is_due(span, it)));
    due.map(|(_, receipt)| *receipt).min_by_key(|receipt| receipt.after)
}

/// Whether a file has a record where a claim of an export says that its lane has none, also outside that export's period.
fn denies(export: Export<'_>, file: &Ledger) -> bool {
    let entries = file.entries.iter().map(|it| (it.lane_id, it.after));
    let receipts = file.receipts.values().filter_map(|it| Some((it.lane_id?, it.after)));
    entries.chain(receipts).any(|(lane_id, after)| export.history.coverage.denies(lane_id, after))
}

fn is_inside(span: &Span, receipt: &Receipt) -> bool {
    span.first() < receipt.after && receipt.after <= span.end.map_or(span.last(), |end| end.after)
}

/// A log that was cut short has no second receipt. Its claim denies the lost ones (`evidence/stale-head`).
fn is_lost(span: &Span, receipt: &Receipt) -> bool {
    is_inside(span, receipt) || span.head.is_some_and(|it| receipt.after > it.of_stream && receipt.at_ms < it.as_of_ms)
}

fn first_difference(earlier: Export<'_>, later: Export<'_>, is_forked: bool) -> Option<Difference> {
    let span = |export: Export<'_>, entry: &Entry| {
        let span = export.history.span_of(Some(entry.lane_id)).copied();
        // An order is an entry in a file that has it as erased, or that lacks the owner's key.
        let is_order = export.ledger.orders.contains(&entry.after);
        let is_selected = export.history.has_lane(&entry.lane_id) && !is_order;
        span.filter(|span| is_selected && entry.after > span.first())
    };
    let is_due = |entry: &Entry, span: Span| {
        let is_in_period = span.claimed_end().is_some() || entry.at_ms < later.history.header.to_ms;
        entry.after <= span.last() || (is_forked && is_in_period)
    };
    let old = earlier.ledger.lanes(|entry| span(later, entry).is_some_and(|span| is_due(entry, span)));
    let new = later.ledger.lanes(|entry| span(earlier, entry).is_some());
    let of_lane = |lane_id| {
        let mut rest = new.get(lane_id).into_iter().flatten();
        for (index, entry) in old.get(lane_id).into_iter().flatten() {
            let other = rest.next();
            if !other.is_some_and(|(_, other)| is_same(entry, other)) {
                return Some((entry.after, Some(*index), other.map(|(index, _)| *index)));
            }
        }
        let (index, added) = rest.find(|(_, entry)| is_backdated(earlier.history, entry))?;
        Some((added.after, None, Some(*index)))
    };
    let (_, earlier, later) = old.keys().chain(new.keys()).filter_map(of_lane).min()?;
    Some(Difference { earlier, later, ..Difference::default() })
}

/// The owner could withdraw a right afterwards, so one signed record can read differently in two files.
fn is_same(one: &Entry, other: &Entry) -> bool {
    let are_readable = one.authorship.is_some() && other.authorship.is_some();
    (one.message_id, one.after, one.at_ms) == (other.message_id, other.after, other.at_ms)
        && (!are_readable || (one.content, one.is_excluded) == (other.content, other.is_excluded))
}

/// Whether an entry that the earlier export lacks has a date for which that export was complete.
fn is_backdated(earlier: &History, entry: &Entry) -> bool {
    let head = earlier.span_of(Some(entry.lane_id)).and_then(|span| span.head);
    let is_new = head.is_some_and(|head| entry.after > head.of_stream);
    let is_before_end = earlier.end_ms().is_some_and(|end_ms| entry.at_ms < end_ms);
    if is_new {
        is_before_end && head.is_some_and(|head| entry.at_ms < head.as_of_ms)
    } else {
        is_before_end && entry.at_ms >= earlier.header.from_ms
    }
}
