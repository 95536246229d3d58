//! Handing out records (§11.2): a lease starts when its delivery is sent, so there is room for the frame before there is
//! a lease.

use remuda_store::Transaction;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::frame::ServerMessage;
use remuda_wire::group::{DeliveryLease, DeliveryLeaseRef, DeliveryStateReceipt, GroupMode};
use remuda_wire::preimage::lease_id;
use remuda_wire::record::RecordId;
use remuda_wire::{Bytes32, Canonical};

use super::cycle::record_id;
use super::index::Order;
use super::rows::{CycleRow, GroupId, GroupRow, Leased, Phase};
use super::{Groups, GROUPS};
use crate::outbox::{Outbox, Window};
use crate::quota::Member;

/// More than a lease and its receipt add to a delivery.
const LEASE_BYTES: usize = 1_024;

/// Who asks for a lease, and what covers it.
#[derive(Clone, Copy, Debug)]
pub struct Consumer<'a> {
    /// The subscription.
    pub subscription_id: &'a Bytes32,
    /// `holder_signing_key_id`.
    pub holder: &'a Bytes32,
    /// The member whose share the lease counts in.
    pub member: Member,
    /// The grant's `max_in_flight`.
    pub max_in_flight: u32,
    /// Its credit.
    pub window: Window,
}

/// What an attempt to lease came to.
#[derive(Debug)]
pub enum Attempt {
    /// Updates come first: there are newer ones than the consumer was sent.
    Moved,
    /// A lease, durable now, and the delivery that starts it.
    Leased(Box<RecordDelivery>),
    /// Nothing is available, or not to this consumer now.
    Nothing,
}

impl Groups {
    /// Leases the next available record to `consumer`, who was sent every update below `seen`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn lease(
        &self,
        group: &GroupId,
        seen: u64,
        consumer: &Consumer<'_>,
        outbox: &Outbox,
    ) -> anyhow::Result<Attempt> {
        // Without credit or records there is only what falls due.
        let is_idle = consumer.window.records == 0 || self.is_drained(group);
        if self.log.env.store.loss().is_some() || is_idle && !self.may_be_due(group, self.log.env.now_ms()) {
            return Ok(Attempt::Nothing);
        }
        let attempt = |transaction: &Transaction<'_>| self.attempt_in(transaction, group, seen, consumer, outbox);
        self.log.env.clock.write_here(|| self.log.env.store.write(attempt))
    }

    fn attempt_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        seen: u64,
        consumer: &Consumer<'_>,
        outbox: &Outbox,
    ) -> anyhow::Result<Attempt> {
        let Some(mut row) = GROUPS.get(transaction, *group)?.filter(|row| !row.deleted) else {
            return Ok(Attempt::Nothing);
        };
        self.sweep_in(transaction, group, &mut row)?;
        if row.updates != seen {
            return Ok(Attempt::Moved);
        }
        // After the sweep: leases that ran out were released first.
        let has_room = row.in_flight < row.config.max_in_flight;
        let available = if has_room { self.available_in(transaction, group, &row)? } else { None };
        let Some((queue, cycle)) = available else {
            self.note_drained(group, self.log.state(transaction)?.next_sequence);
            return Ok(Attempt::Nothing);
        };
        if Self::held_in(transaction, consumer.holder)? >= consumer.max_in_flight
            || !self.lessees.is_within_share(group, &row, consumer.member)
        {
            return Ok(Attempt::Nothing);
        }
        let leased = self.issue_in(transaction, group, &mut row, (queue, cycle), consumer, outbox)?;
        Ok(leased.map_or(Attempt::Nothing, |delivery| Attempt::Leased(Box::new(delivery))))
    }

    /// The next cycle to hand out: in strict order only the first that is not over.
    fn available_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &GroupRow,
    ) -> anyhow::Result<Option<(u64, CycleRow)>> {
        let now = self.log.env.now_ms();
        let is_available = |cycle: &CycleRow| match &cycle.phase {
            Phase::Waiting(waiting) if waiting.available_at_ms > now => {
                // A ready cycle is delayed again after the clock has stepped back.
                self.note_due(group, waiting.available_at_ms);
                false
            }
            phase => matches!(phase, Phase::Waiting(_)),
        };
        let found = match row.config.mode {
            GroupMode::StrictFifo => Self::first_live_in(transaction, *group, row)?.filter(|(_, it)| is_available(it)),
            GroupMode::Concurrent => {
                let mut ready = Order::READY.cycles(transaction, *group, 0..=0);
                ready.find(|row| row.as_ref().map_or(true, |(_, cycle)| is_available(cycle))).transpose()?
            }
        };
        // A bounded sweep may not have reached it yet.
        Ok(found.filter(|(_, cycle)| now < cycle.deadline_ms))
    }

    fn issue_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        (queue, mut cycle): (u64, CycleRow),
        consumer: &Consumer<'_>,
        outbox: &Outbox,
    ) -> anyhow::Result<Option<RecordDelivery>> {
        let record = self.log.record(transaction, cycle.record_sequence)?;
        let record = record.ok_or_else(|| anyhow::anyhow!("a live record is never pruned"))?;
        let lease = self.next_lease(group, queue, &cycle, consumer.holder);
        let mut delivery = record.delivery(*consumer.subscription_id);
        delivery.record_id = RecordId::Standard(lease.reference.record_id);
        let covered = consumer.window.covers(u64::try_from(delivery.payload.len())?);
        if !covered || !outbox.has_room(delivery.to_bytes().len() + LEASE_BYTES) {
            return Ok(None);
        }
        let (_, receipt) = self.hold_in(transaction, group, row, &mut cycle, &lease)?;
        self.lessees.add_lease(*group, row, consumer.member, lease.reference.lease_id);
        delivery.lease = Some(lease);
        delivery.delivery_state_receipt = Some(receipt);
        self.refresh_in(transaction, group, row)?;
        Ok(Some(delivery))
    }

    /// The lease of a cycle's next attempt.
    pub(super) fn next_lease(&self, group: &GroupId, queue: u64, cycle: &CycleRow, holder: &Bytes32) -> DeliveryLease {
        let (now, attempt) = (self.log.env.now_ms(), cycle.attempts.saturating_add(1));
        let id = record_id(cycle.record_sequence);
        DeliveryLease {
            reference: DeliveryLeaseRef {
                stream_id: self.log.stream_id,
                lane_id: group.lane_id,
                group_id: group.group_id,
                record_id: id,
                delivery_cycle_id: cycle.cycle_id,
                lease_id: lease_id(&self.key(group), &id, &cycle.cycle_id, attempt, holder),
            },
            attempt,
            holder_signing_key_id: *holder,
            group_queue_sequence: queue,
            issued_at_ms: now,
            expires_at_ms: now.saturating_add(cycle.terms.visibility_timeout_ms),
        }
    }

    /// Stores a lease and publishes its receipt.
    pub(super) fn hold_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        cycle: &mut CycleRow,
        lease: &DeliveryLease,
    ) -> anyhow::Result<(Leased, DeliveryStateReceipt)> {
        let held = Leased {
            lease_id: lease.reference.lease_id,
            holder: lease.holder_signing_key_id,
            issued_at_ms: lease.issued_at_ms,
            expires_at_ms: lease.expires_at_ms,
        };
        (cycle.attempts, cycle.phase) = (lease.attempt, Phase::Leased(held.clone()));
        let (_, update) =
            self.change_in(transaction, group, row, (lease.group_queue_sequence, cycle), lease.implied_state())?;
        Self::count_lease_in(transaction, row, &held.holder)?;
        Ok((held, update.receipt))
    }

    /// The record of a dead letter, as its subscription is sent it.
    ///
    /// # Errors
    /// When the store fails.
    pub fn dead_delivery(&self, sequence: u64, subscription_id: &Bytes32) -> anyhow::Result<Option<ServerMessage>> {
        let record = self.log.record(&*self.log.env.store, sequence)?;
        Ok(record.map(|record| ServerMessage::Delivery(record.delivery(*subscription_id))))
    }
}
