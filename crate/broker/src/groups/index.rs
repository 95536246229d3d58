//! Indexes of a group's unfinished cycles and dead letters. With them no work reads the finished cycles, or the whole backlog.
//!
//! ```text
//! group-index   (group, (order, value), queue sequence)  -> true
//! group-counts  group                                    -> Counts
//! ```

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use anyhow::{Context, Result};
use remuda_store::{Read, Transaction};
use remuda_wire::{object, Bytes32};

use super::rows::{CycleRow, GroupId, Phase};
use super::CYCLES;
use crate::batches::{EPOCH, INDEXED_EPOCH};
use crate::env::Env;
use crate::table::{Step, Table, STEP_ROWS};

const INDEX: Table<(GroupId, Entry, u64), bool> = Table::new("group-index");
const COUNTS: Table<GroupId, Counts> = Table::new("group-counts");

/// One index. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Order(u8);

impl Order {
    /// Waiting cycles without a delay, in queue order. Their value is zero.
    pub const READY: Self = Self(0);
    /// Unfinished cycles by their deadline, and again by the end of their lease or delay.
    pub const DUE: Self = Self(1);
    /// Unfinished cycles by their record.
    pub const LIVE: Self = Self(2);
    /// Dead letters by their expiry.
    pub const DEAD: Self = Self(3);
    /// Dead letters by their record.
    pub const DEAD_RECORD: Self = Self(4);

    /// The values and queue sequences in a range, ascending.
    pub fn range(
        self,
        source: &dyn Read,
        group: GroupId,
        values: RangeInclusive<u64>,
    ) -> impl Iterator<Item = Result<(u64, u64)>> + '_ {
        let keys = (group, (self.0, *values.start()), 0)..=(group, (self.0, *values.end()), u64::MAX);
        INDEX.range(source, keys).map(|row| row.map(|((_, (_, value), queue), _)| (value, queue)))
    }

    /// The same cycles, with their queue sequences.
    pub fn cycles(
        self,
        source: &dyn Read,
        group: GroupId,
        values: RangeInclusive<u64>,
    ) -> impl Iterator<Item = Result<(u64, CycleRow)>> + '_ {
        self.range(source, group, values).map(move |row| {
            let (_, queue) = row?;
            Ok((queue, CYCLES.get(source, (group, queue))?.context("an indexed cycle is missing")?))
        })
    }

    /// The least value, or `u64::MAX`.
    pub fn least(self, source: &dyn Read, group: GroupId) -> Result<u64> {
        Ok(self.range(source, group, 0..=u64::MAX).next().transpose()?.map_or(u64::MAX, |(value, _)| value))
    }
}

/// The number of an [`Order`], and a value in it.
type Entry = (u8, u64);

object! {
    /// The rows of [`Order::LIVE`] and of [`Order::DEAD`].
    pub struct Counts { live: u64, dead: u64, }
}

pub(super) fn counts(source: &dyn Read, group: GroupId) -> Result<Counts> {
    Ok(COUNTS.get(source, group)?.unwrap_or(Counts { live: 0, dead: 0 }))
}

/// The entries of a cycle that is indexed at `now_ms`.
fn entries(cycle: Option<&CycleRow>, now_ms: u64) -> BTreeSet<Entry> {
    let Some(cycle) = cycle else { return BTreeSet::new() };
    let next = match &cycle.phase {
        Phase::Waiting(waiting) if waiting.available_at_ms <= now_ms => (Order::READY.0, 0),
        Phase::Waiting(_) | Phase::Leased(_) => (Order::DUE.0, cycle.due_ms(now_ms)),
        Phase::Ended(ended) if cycle.is_dead_letter(0) => {
            return [(Order::DEAD.0, ended.expires_at_ms), (Order::DEAD_RECORD.0, cycle.record_sequence)].into()
        }
        Phase::Ended(_) => return BTreeSet::new(),
    };
    [next, (Order::DUE.0, cycle.deadline_ms), (Order::LIVE.0, cycle.record_sequence)].into()
}

/// Replaces the entries of `old` by those of `new`. With the same cycle as both, one whose delay has ended becomes ready.
pub(super) fn replace(
    transaction: &Transaction<'_>,
    (group, queue): (GroupId, u64),
    old: Option<&CycleRow>,
    new: Option<&CycleRow>,
    now_ms: u64,
) -> Result<()> {
    let (delayed, ready, after) = (entries(old, 0), entries(old, u64::MAX), entries(new, now_ms));
    let mut before: BTreeSet<_> = &delayed & &ready;
    // An expired dead letter has left the indexes already.
    if let Some(expiry) = before.first().filter(|(order, _)| *order == Order::DEAD.0) {
        if INDEX.get(transaction, (group, *expiry, queue))?.is_none() {
            before.clear();
        }
    }
    (&delayed | &ready).difference(&after).for_each(|entry| INDEX.delete(transaction, (group, *entry, queue)));
    after.difference(&before).for_each(|entry| INDEX.put(transaction, (group, *entry, queue), &true));
    let tally = |entries: &BTreeSet<Entry>| {
        [Order::LIVE, Order::DEAD].map(|wanted| u64::from(entries.iter().any(|(order, _)| *order == wanted.0)))
    };
    let (removed, added) = (tally(&before), tally(&after));
    if removed != added {
        let Counts { live, dead } = counts(transaction, group)?;
        let (live, dead) = ((live + added[0]).saturating_sub(removed[0]), (dead + added[1]).saturating_sub(removed[1]));
        COUNTS.put(transaction, group, &Counts { live, dead });
    }
    Ok(())
}

/// Builds the indexes again if an earlier release ran the stream last. It must come before the next epoch begins.
pub(super) fn ensure(env: &Env) -> Result<()> {
    let store = &*env.store;
    if INDEXED_EPOCH.get(store)? == EPOCH.get(store)? {
        return Ok(());
    }
    Step::repeat(store, |transaction, step| {
        for row in INDEX.all(transaction).take(STEP_ROWS) {
            INDEX.delete(transaction, row?.0);
            step.spend(0);
        }
        for row in COUNTS.all(transaction) {
            COUNTS.delete(transaction, row?.0);
        }
        Ok(())
    })?;
    let group = |byte| GroupId { lane_id: Bytes32([byte; 32]), group_id: Bytes32([byte; 32]) };
    let mut from = (group(0), 0);
    Step::repeat(store, |transaction, step| {
        for row in CYCLES.range(transaction, from..=(group(0xff), u64::MAX)).take(STEP_ROWS) {
            let (key, cycle) = row?;
            replace(transaction, key, None, Some(&cycle), env.now_ms())?;
            from = (key.0, key.1 + 1);
            step.spend(0);
        }
        Ok(())
    })
    .map(drop)
}
