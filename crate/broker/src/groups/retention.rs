//! Retention of a standard stream (§15): what every group is done with, or whose pin has run out, may go.

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::frame::ServerMessage;
use remuda_wire::Signed;

use super::index::{self, Order};
use super::rows::{End, Ended, GroupId, GroupRow, Phase};
use super::{Groups, CYCLES, CYCLE_BYTES, CYCLE_IDS, DEAD_LETTERS, GROUPS, RECEIPTS, UPDATES, UPDATE_BYTES};
use crate::expiry::{Cutoff, CIP39_RETENTION_MS, FOREVER_MS};
use crate::log::LANES;
use crate::quota::{Budget, Member};
use crate::table::{Step, STEP_ROWS};

impl Groups {
    /// Prunes the expired records that no group pins, and then the groups' own rows. Returns whether anything changed.
    /// The rows of finished jobs go once they have passed `retried`, also while their records stay.
    /// Deadlines are times and not ages, so they wait if the clock `has_jumped`.
    pub(crate) fn collect(&self, cutoff: Cutoff, retried: Cutoff, has_jumped: bool) -> Result<bool> {
        let (store, mut has_changed) = (&*self.log.env.store, false);
        if !has_jumped {
            self.log.forget_accepted()?;
            self.each_group(|transaction, step, group, row| {
                self.limit_kept_letters_in(transaction, step, group, cutoff)?;
                self.expire_dead_letters_in(transaction, step, group, row)
            })?;
            has_changed = self
                .each_group(|transaction, step, group, row| self.release_in(transaction, step, group, row, cutoff))?;
        }
        has_changed |= Step::repeat(store, |transaction, step| {
            let first = self.log.state(transaction)?.first_retained;
            match self.log.record(transaction, first)? {
                Some(oldest) if self.log.has_expired(transaction, cutoff, first, &oldest)? => {
                    self.log.prune_in(transaction, step, cutoff, self.first_pinned_in(transaction)?)
                }
                _ => Ok(()),
            }
        })?;
        self.each_group(|transaction, step, group, row| {
            self.prune_updates_in(transaction, step, group, row, retried)?;
            if !has_jumped {
                self.prune_cycles_in(transaction, step, group, row)?;
            }
            Ok(())
        })?;
        Ok(has_changed)
    }

    fn each_group(
        &self,
        work: impl Fn(&Transaction<'_>, &mut Step, GroupId, &mut GroupRow) -> Result<()>,
    ) -> Result<bool> {
        let (store, mut has_worked) = (&*self.log.env.store, false);
        for row in GROUPS.all(store) {
            let (group, _) = row?;
            has_worked |= Step::repeat(store, |transaction, step| {
                GROUPS.get(transaction, group)?.map_or(Ok(()), |mut row| work(transaction, step, group, &mut row))
            })?;
        }
        Ok(has_worked)
    }

    /// No pin can be set further ahead than the retention. One that is was set before the clock stepped back.
    fn is_pinning(&self, row: &GroupRow) -> bool {
        let now = self.log.env.now_ms();
        let longest_ms = self.log.env.chain.records().stream.config.retention_ms.max(CIP39_RETENTION_MS);
        !row.deleted && (now..=now.saturating_add(longest_ms)).contains(&row.config.retention_pin_until_ms)
    }

    /// Ends the cycles of expired records, unless the group pins them.
    fn release_in(
        &self,
        transaction: &Transaction<'_>,
        step: &mut Step,
        group: GroupId,
        row: &mut GroupRow,
        cutoff: Cutoff,
    ) -> Result<()> {
        if row.deleted {
            return Ok(());
        }
        self.sweep_step(transaction, &group, row, step)?;
        if self.is_pinning(row) {
            return Ok(());
        }
        let before = row.updates;
        for live in Order::LIVE.cycles(transaction, group, 0..=u64::MAX) {
            let (queue, mut cycle) = live?;
            if step.is_full() {
                break;
            }
            if let Some(record) = self.log.record(transaction, cycle.record_sequence)? {
                if !self.log.has_expired(transaction, cutoff, cycle.record_sequence, &record)? {
                    break;
                }
            }
            cycle.deadline_ms = 0;
            self.expire_in(transaction, &group, row, (queue, &mut cycle), self.log.env.now_ms())?;
            step.spend(0);
        }
        if row.updates == before {
            return Ok(());
        }
        self.refresh_in(transaction, &group, row)
    }

    /// The first record that a group still needs: one that is about to enter, a live one or a dead letter.
    fn first_pinned_in(&self, transaction: &Transaction<'_>) -> Result<u64> {
        let (number, mut first) = (self.log.of.number(), u64::MAX);
        for row in GROUPS.all(transaction) {
            let (group, row @ GroupRow { deleted: false, .. }) = row? else { continue };
            let waiting = LANES
                .first(transaction, (number, group.lane_id, row.next_record)..=(number, group.lane_id, u64::MAX))?;
            first = waiting.map_or(first, |((_, _, sequence), _)| first.min(sequence));
            first =
                first.min(Order::LIVE.least(transaction, group)?).min(Order::DEAD_RECORD.least(transaction, group)?);
        }
        Ok(first)
    }

    /// Applies a retention that the owner has set later to dead letters without an end. They would pin the log for ever.
    fn limit_kept_letters_in(
        &self,
        transaction: &Transaction<'_>,
        step: &mut Step,
        group: GroupId,
        cutoff: Cutoff,
    ) -> Result<()> {
        if self.log.env.chain.records().stream.config.retention_ms >= FOREVER_MS {
            return Ok(());
        }
        // Such a letter expires `FOREVER_MS` after its death.
        let overdue = FOREVER_MS..=FOREVER_MS.saturating_add(cutoff.before_ms);
        for letter in Order::DEAD.cycles(transaction, group, overdue).take(STEP_ROWS) {
            let (queue, old) = letter?;
            let mut cycle = old.clone();
            if let Phase::Ended(Ended { expires_at_ms, .. }) = &mut cycle.phase {
                *expires_at_ms -= FOREVER_MS;
            }
            self.put_cycle_in(transaction, (group, queue), Some(&old), &cycle)?;
            step.spend(0);
        }
        Ok(())
    }

    /// Removes the dead letters that are over from the indexes.
    fn expire_dead_letters_in(
        &self,
        transaction: &Transaction<'_>,
        step: &mut Step,
        group: GroupId,
        row: &GroupRow,
    ) -> Result<()> {
        let now = self.log.env.now_ms();
        for letter in Order::DEAD.cycles(transaction, group, 0..=now.saturating_sub(1)).take(STEP_ROWS) {
            let (queue, cycle) = letter?;
            index::replace(transaction, (group, queue), Some(&cycle), None, now)?;
            step.spend(0);
        }
        // After the clock has stepped back, a dead letter's time to live starts again. It would otherwise pin the log for longer.
        let late = now.saturating_add(row.config.dead_letter_ttl_ms).saturating_add(1)..=u64::MAX;
        for letter in Order::DEAD.cycles(transaction, group, late) {
            let (queue, old) = letter?;
            let (mut cycle, latest) = (old.clone(), now.saturating_add(old.terms.dead_letter_ttl_ms));
            if let Phase::Ended(Ended { expires_at_ms, .. }) = &mut cycle.phase {
                if *expires_at_ms > latest && !step.is_full() {
                    *expires_at_ms = latest;
                    self.put_cycle_in(transaction, (group, queue), Some(&old), &cycle)?;
                    step.spend(0);
                }
            }
        }
        Ok(())
    }

    /// Deletes the oldest entries of dead letters that are over, and the ended cycles of pruned records or updates.
    fn prune_cycles_in(
        &self,
        transaction: &Transaction<'_>,
        step: &mut Step,
        group: GroupId,
        row: &GroupRow,
    ) -> Result<()> {
        let (now, floor) = (self.log.env.now_ms(), self.log.state(transaction)?.first_retained);
        for letter in DEAD_LETTERS.range(transaction, (group, 0)..=(group, u64::MAX)) {
            let (key, queue) = letter?;
            let cycle = CYCLES.get(transaction, (group, queue))?;
            if step.is_full() || cycle.is_some_and(|cycle| !row.deleted && cycle.is_dead_letter(now)) {
                break;
            }
            DEAD_LETTERS.delete(transaction, key);
            step.spend(0);
        }
        let first_update = UPDATES.first(transaction, (group, 1)..=(group, u64::MAX))?.map_or(0, |((_, it), _)| it);
        for cycle in CYCLES.range(transaction, (group, 0)..=(group, u64::MAX)) {
            let (key, cycle) = cycle?;
            if step.is_full() {
                break;
            }
            if !row.deleted && (key.1 >= row.first_live || cycle.record_sequence >= floor) {
                let is_acked = matches!(cycle.phase, Phase::Ended(Ended { end: End::Acked, .. }));
                match &cycle.settled {
                    Some(settled) if is_acked && settled.index < first_update => {}
                    // Later jobs are hardly older. An unfinished job or a dead letter holds up none of them.
                    _ if is_acked || cycle.attempts == 0 && key.1 >= row.first_live => break,
                    _ => continue,
                }
            }
            CYCLES.delete(transaction, key);
            index::replace(transaction, key, Some(&cycle), None, now)?;
            Budget::Bookkeeping.refund(transaction, Self::payer_in(transaction, &group, &cycle)?, CYCLE_BYTES)?;
            CYCLE_IDS.delete(transaction, (group, cycle.cycle_id));
            step.spend(0);
        }
        Ok(())
    }

    /// Prunes a group's old updates. The first answers a repeated creation and the last is the anchor, so both stay.
    fn prune_updates_in(
        &self,
        transaction: &Transaction<'_>,
        step: &mut Step,
        group: GroupId,
        row: &GroupRow,
        cutoff: Cutoff,
    ) -> Result<()> {
        // A reader that restarts at the anchor could not learn how a dead letter died. Only a half-full budget outweighs that.
        let has_dead_letters = DEAD_LETTERS.first(transaction, (group, 0)..=(group, u64::MAX))?.is_some();
        let roomy = Budget::Bookkeeping.size(self.log.env.limit()) / 2;
        if row.updates < 3
            || self.is_pinning(row)
            || has_dead_letters && Budget::Bookkeeping.used(transaction)? <= roomy
        {
            return Ok(());
        }
        for update in UPDATES.range(transaction, (group, 1)..=(group, row.updates - 2)) {
            let (key, update) = update?;
            let receipt = match update {
                ServerMessage::GroupState(update) => update.receipt,
                ServerMessage::DeliveryState(update) => update.receipt,
                _ => anyhow::bail!("a group's update has no receipt"),
            };
            let series = || format!("updates/{}/{}", group.lane_id, group.group_id);
            if step.is_full()
                || !cutoff.has_passed(transaction, series, (key.1, row.updates), receipt.committed_at_ms)?
            {
                break;
            }
            let payer = RECEIPTS.get(transaction, (group, receipt.digest()))?.map_or(Member::NOBODY, |it| it.payer);
            UPDATES.delete(transaction, key);
            RECEIPTS.delete(transaction, (group, receipt.previous_group_receipt));
            Budget::Bookkeeping.refund(transaction, payer, UPDATE_BYTES)?;
            step.spend(0);
        }
        Ok(())
    }
}
