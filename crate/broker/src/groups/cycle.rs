//! Cycles: how records enter the queue, and what falls due (§11.2).

use std::collections::BTreeMap;

use remuda_store::Transaction;
use remuda_verify::group_config::mutable_part;
use remuda_wire::frame::ServerMessage;
use remuda_wire::group::{DeliveryResultState, DeliveryStateAction, DeliveryStateUpdate};
use remuda_wire::preimage::{delivery_result_state_digest, initial_delivery_cycle_id};
use remuda_wire::record::StandardRecordId;
use remuda_wire::{Bytes32, ProviderEpoch};

use super::index::{self, Order};
use super::rows::{CycleRow, End, Ended, GroupId, GroupRow, Phase, Waiting};
use super::{Groups, Said, CYCLES, CYCLE_BYTES, CYCLE_IDS, DEAD_LETTERS, GROUPS};
use crate::log::{LogRecord, LANES};
use crate::quota::{stored_member, Budget, Charged, Member};
use crate::table::{Step, STEP_ROWS};

pub(super) const fn record_id(sequence: u64) -> StandardRecordId {
    StandardRecordId { provider_epoch: ProviderEpoch, sequence }
}

impl Groups {
    /// Stores a cycle with its index entries.
    pub(super) fn put_cycle_in(
        &self,
        transaction: &Transaction<'_>,
        key: (GroupId, u64),
        old: Option<&CycleRow>,
        cycle: &CycleRow,
    ) -> anyhow::Result<()> {
        let now = self.log.env.now_ms();
        CYCLES.put(transaction, key, cycle);
        self.note_due(&key.0, cycle.due_ms(now));
        index::replace(transaction, key, old, Some(cycle), now)
    }

    /// Stores a new cycle. `payer` also pays for its updates, except extensions.
    pub(super) fn add_cycle_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        queue: u64,
        cycle: &CycleRow,
        payer: Member,
    ) -> anyhow::Result<()> {
        self.put_cycle_in(transaction, (*group, queue), None, cycle)?;
        CYCLE_IDS.put(transaction, (*group, cycle.cycle_id), &Charged { number: queue, payer });
        Budget::Bookkeeping.charge(transaction, payer, CYCLE_BYTES)
    }

    pub(super) fn payer_in(transaction: &Transaction<'_>, group: &GroupId, cycle: &CycleRow) -> anyhow::Result<Member> {
        Ok(CYCLE_IDS.get(transaction, (*group, cycle.cycle_id))?.map_or(Member::NOBODY, |it| it.payer))
    }

    /// A cycle by its id, with its queue sequence.
    pub(super) fn cycle_in(
        transaction: &Transaction<'_>,
        group: &GroupId,
        cycle_id: &Bytes32,
    ) -> anyhow::Result<Option<(u64, CycleRow)>> {
        let Some(Charged { number: queue, .. }) = CYCLE_IDS.get(transaction, (*group, *cycle_id))? else {
            return Ok(None);
        };
        Ok(CYCLES.get(transaction, (*group, queue))?.map(|cycle| (queue, cycle)))
    }

    /// The first cycle that is not over. It passes each finished cycle once, because `row.first_live` then moves past it.
    pub(super) fn first_live_in(
        transaction: &Transaction<'_>,
        group: GroupId,
        row: &GroupRow,
    ) -> anyhow::Result<Option<(u64, CycleRow)>> {
        let mut cycles = CYCLES.range(transaction, (group, row.first_live)..=(group, u64::MAX));
        let first = cycles.find(|row| !matches!(row, Ok((_, CycleRow { phase: Phase::Ended(_), .. }))));
        Ok(first.transpose()?.map(|((_, queue), cycle)| (queue, cycle)))
    }

    /// The cycle with which a record enters the queue.
    pub(super) fn first_cycle(&self, group: &GroupId, row: &GroupRow, sequence: u64, record: &LogRecord) -> CycleRow {
        let terms = mutable_part(&row.config);
        let application_deadline = Some(record.header.expires_at_ms).filter(|at| *at > 0).unwrap_or(u64::MAX);
        CycleRow {
            record_sequence: sequence,
            cycle_id: initial_delivery_cycle_id(&self.key(group), &record_id(sequence)),
            attempts: 0,
            deadline_ms: record
                .receipt
                .committed_at_ms
                .saturating_add(terms.record_deadline_ms)
                .min(application_deadline),
            terms,
            phase: Phase::Waiting(Waiting { available_at_ms: 0 }),
            settled: None,
        }
    }

    /// The next records of the lane enter the queue, in record order.
    pub(super) fn enter_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        step: &mut Step,
    ) -> anyhow::Result<()> {
        let number = self.log.of.number();
        for entry in
            LANES.range(transaction, (number, group.lane_id, row.next_record)..=(number, group.lane_id, u64::MAX))
        {
            let ((_, _, sequence), author) = entry?;
            let Some(record) = self.log.record(transaction, sequence)?.filter(|_| !step.is_full()) else { break };
            step.spend(record.payload.len());
            if record.payload.is_content(&record.header) {
                let cycle = self.first_cycle(group, row, sequence, &record);
                self.add_cycle_in(transaction, group, row.next_queue, &cycle, stored_member(&author.0)?)?;
                row.next_queue = row.next_queue.saturating_add(1);
            }
            row.next_record = sequence.saturating_add(1);
        }
        Ok(())
    }

    /// Records enter; leases, attempts and deadlines that ran out are over, each with its receipt. Everything else of a
    /// transaction comes after this.
    pub(super) fn sweep_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
    ) -> anyhow::Result<()> {
        self.sweep_step(transaction, group, row, &mut Step::default())
    }

    /// A sweep that may stop when `step` is full. The next one continues it.
    pub(super) fn sweep_step(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        step: &mut Step,
    ) -> anyhow::Result<()> {
        let (before, now) = (row.clone(), self.log.env.now_ms());
        self.enter_in(transaction, group, row, step)?;
        if self.may_be_due(group, now) {
            let due = Order::DUE.cycles(transaction, *group, 0..=now).take(STEP_ROWS).inspect(|_| step.spend(0));
            for (queue, mut cycle) in due.collect::<anyhow::Result<BTreeMap<_, _>>>()? {
                if cycle.due_ms(now) <= now {
                    self.expire_in(transaction, group, row, (queue, &mut cycle), now)?;
                } else {
                    index::replace(transaction, (*group, queue), Some(&cycle), Some(&cycle), now)?;
                }
            }
            self.set_due(group, Order::DUE.least(transaction, *group)?);
        }
        if *row == before {
            return Ok(());
        }
        self.refresh_in(transaction, group, row)
    }

    pub(super) fn expire_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        (queue, cycle): (u64, &mut CycleRow),
        now: u64,
    ) -> anyhow::Result<()> {
        let lease = match &cycle.phase {
            Phase::Leased(lease) => Some(lease.clone()),
            Phase::Waiting(_) | Phase::Ended(_) => None,
        };
        let mut state = self.state_of(group, queue, cycle, DeliveryStateAction::RecordExpire);
        if now >= cycle.deadline_ms {
            state.lease_id = lease.as_ref().map(|lease| lease.lease_id);
            state.attempt = if lease.is_some() { cycle.attempts } else { 0 };
            state.terminal_at_ms = Some(now);
            cycle.phase = Phase::Ended(Ended { end: End::Expired, expires_at_ms: now, redriven: None });
        } else if let Some(lease) = lease.as_ref().filter(|lease| now >= lease.expires_at_ms) {
            state.lease_id = Some(lease.lease_id);
            state.attempt = cycle.attempts;
            state.lease_expires_at_ms = Some(lease.expires_at_ms);
            if cycle.attempts >= cycle.terms.max_attempts {
                let expires_at_ms = now.saturating_add(cycle.terms.dead_letter_ttl_ms);
                state.action = DeliveryStateAction::AttemptsExhaust;
                (state.terminal_at_ms, state.terminal_expires_at_ms) = (Some(now), Some(expires_at_ms));
                cycle.phase = Phase::Ended(Ended { end: End::DeadLettered, expires_at_ms, redriven: None });
            } else {
                state.action = DeliveryStateAction::LeaseExpire;
                state.available_at_ms = Some(now);
                cycle.phase = Phase::Waiting(Waiting { available_at_ms: now });
            }
        } else {
            return Ok(());
        }
        if let Some(lease) = lease {
            self.release_lease_in(transaction, row, &lease)?;
        }
        self.change_in(transaction, group, row, (queue, cycle), state).map(drop)
    }

    /// A result state of this cycle with nothing in it that an action may lack.
    pub(super) fn state_of(
        &self,
        group: &GroupId,
        queue: u64,
        cycle: &CycleRow,
        action: DeliveryStateAction,
    ) -> DeliveryResultState {
        DeliveryResultState {
            action,
            stream_id: self.log.stream_id,
            lane_id: group.lane_id,
            group_id: group.group_id,
            record_id: record_id(cycle.record_sequence),
            delivery_cycle_id: cycle.cycle_id,
            lease_id: None,
            attempt: 0,
            holder_signing_key_id: None,
            available_at_ms: None,
            issued_at_ms: None,
            lease_expires_at_ms: None,
            terminal_at_ms: None,
            terminal_expires_at_ms: None,
            reason_hash: None,
            successor_cycle_id: None,
            group_queue_sequence: queue,
        }
    }

    /// Publishes a state with its receipt, and keeps the cycle as it is now. Answers the update and its index.
    pub(super) fn change_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        (queue, cycle): (u64, &CycleRow),
        state: DeliveryResultState,
    ) -> anyhow::Result<(u64, DeliveryStateUpdate)> {
        self.change_paid_by(transaction, group, row, (queue, cycle), state, Self::payer_in(transaction, group, cycle)?)
    }

    /// The same, charged to `payer`.
    pub(super) fn change_paid_by(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        (queue, cycle): (u64, &CycleRow),
        state: DeliveryResultState,
        payer: Member,
    ) -> anyhow::Result<(u64, DeliveryStateUpdate)> {
        let digest = delivery_result_state_digest(self.log.env.chain.context(), &state);
        let (record_id, lease_id) = (Some(state.record_id), state.lease_id);
        let receipt = self.receipt(group, row.tail, Said { action: state.action, record_id, lease_id, digest });
        let update = DeliveryStateUpdate { state, receipt };
        let frame = ServerMessage::DeliveryState(update.clone());
        let index = self.publish_in(transaction, group, row, &update.receipt, &frame, payer)?;
        if cycle.is_dead_letter(0) {
            DEAD_LETTERS.put(transaction, (*group, index), &queue);
        }
        self.put_cycle_in(transaction, (*group, queue), CYCLES.get(transaction, (*group, queue))?.as_ref(), cycle)?;
        Ok((index, update))
    }

    /// Keeps the row, with its first live cycle.
    pub(super) fn refresh_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
    ) -> anyhow::Result<()> {
        let first = match index::counts(transaction, *group)?.live {
            0 => None,
            _ => Self::first_live_in(transaction, *group, row)?,
        };
        row.first_live = first.map_or(row.next_queue, |(queue, _)| queue);
        GROUPS.put(transaction, *group, row);
        Ok(())
    }
}
