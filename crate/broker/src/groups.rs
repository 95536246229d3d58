//! Consumer groups of a standard stream (§11.2, §14.2): durable cycles and leases, and one receipt chain for each group.
//!
//! ```text
//! groups           group                       -> GroupRow: configuration, chain tail, counters
//! group-updates    (group, index)              -> the frame that carries the update: GroupState or DeliveryState
//! group-receipts   (group, receipt digest)     -> index, where a cursor continues, and who pays for the update
//! group-cycles     (group, queue sequence)     -> CycleRow
//! group-cycle-ids  (group, cycle id)           -> queue sequence, and who pays for the cycle
//! dead-letters     (group, index)              -> queue sequence: in the order in which they died
//! group-creators   group                       -> the member whose share it counts in
//! group-starts     group                       -> where a group that started at the head began
//! group-progress   group                       -> how far a deleted group had got
//! holders          holder key id               -> live leases of this holder, in all groups
//! ```
//! Every mutation is one transaction: rows, update, receipt, index and tail.

use std::sync::Arc;

use remuda_store::{Read, Transaction};
use remuda_wire::frame::ServerMessage;
use remuda_wire::group::{DeliveryStateAction, DeliveryStateReceipt};
use remuda_wire::preimage::{group_genesis, GroupKey};
use remuda_wire::record::StandardRecordId;
use remuda_wire::retention::GroupRetentionAnchor;
use remuda_wire::{Bytes32, ProviderEpoch, Signature, Signed};

use crate::log::Log;
use crate::quota::{Budget, Charged, Member};
use crate::table::Table;

mod admin;
mod cycle;
mod erasure;
mod hints;
mod index;
mod lease;
mod lessees;
mod progress;
mod retention;
mod rows;
mod settle;
mod status;
mod transfer;

pub use lease::{Attempt, Consumer};
pub(crate) use lessees::Worker;
pub use rows::GroupId;
pub use settle::Settlement;
pub use status::{Depth, GroupStatus};
pub use transfer::{ExportedGroup, Job};

use hints::Hints;
use lessees::Lessees;
use rows::{CycleRow, GroupRow, Leased};

const GROUPS: Table<GroupId, GroupRow> = Table::new("groups");
pub(crate) const UPDATES: Table<(GroupId, u64), ServerMessage> = Table::new("group-updates");
const RECEIPTS: Table<(GroupId, Bytes32), Charged> = Table::new("group-receipts");
pub(crate) const CYCLES: Table<(GroupId, u64), CycleRow> = Table::new("group-cycles");
const CYCLE_IDS: Table<(GroupId, Bytes32), Charged> = Table::new("group-cycle-ids");
const DEAD_LETTERS: Table<(GroupId, u64), u64> = Table::new("dead-letters");
const CREATORS: Table<GroupId, Member> = Table::new("group-creators");
const HOLDERS: Table<Bytes32, u32> = Table::new("holders");
/// The charges to the bookkeeping budget, with the rows that index an update or a cycle.
pub(crate) const UPDATE_BYTES: u64 = 1_000;
pub(crate) const CYCLE_BYTES: u64 = 450;

/// A newcomer is sent a chain of up to this many updates whole, which saves it a round trip.
const NEWCOMER_UPDATES: u64 = 128;

/// The groups of one stream.
#[derive(Debug)]
pub struct Groups {
    log: Arc<Log>,
    hints: Hints,
    lessees: Lessees,
}

/// A receipt in the making: what it says beside its place in the chain.
struct Said {
    action: DeliveryStateAction,
    record_id: Option<StandardRecordId>,
    lease_id: Option<Bytes32>,
    digest: Bytes32,
}

impl Groups {
    pub(crate) fn open(log: Arc<Log>) -> anyhow::Result<Self> {
        index::ensure(&log.env)?;
        Ok(Self { log, hints: Hints::default(), lessees: Lessees::default() })
    }

    fn key<'a>(&'a self, group: &'a GroupId) -> GroupKey<'a> {
        GroupKey {
            context: self.log.env.chain.context(),
            stream_id: &self.log.stream_id,
            lane_id: &group.lane_id,
            group_id: &group.group_id,
        }
    }

    fn genesis(&self, group: &GroupId) -> Bytes32 {
        group_genesis(&self.key(group))
    }

    /// A group's row.
    ///
    /// # Errors
    /// When the store fails.
    pub fn row(&self, group: &GroupId) -> anyhow::Result<Option<GroupRow>> {
        GROUPS.get(&*self.log.env.store, *group)
    }

    /// The next link of a group's chain.
    fn receipt(&self, group: &GroupId, tail: Bytes32, said: Said) -> DeliveryStateReceipt {
        let mut receipt = DeliveryStateReceipt {
            context: self.log.env.chain.context().clone(),
            served_at: self.log.env.chain.view(),
            stream_id: self.log.stream_id,
            lane_id: group.lane_id,
            group_id: group.group_id,
            provider_epoch: ProviderEpoch,
            action: said.action,
            record_id: said.record_id,
            lease_id: said.lease_id,
            resulting_state_digest: said.digest,
            previous_group_receipt: tail,
            committed_at_ms: self.log.env.now_ms(),
            signature: Signature::ZERO,
        };
        receipt.signature = self.log.env.sign(&receipt);
        receipt
    }

    /// Keeps an update as the group's next one and moves the tail to its receipt. Answers its index.
    fn publish_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        receipt: &DeliveryStateReceipt,
        frame: &ServerMessage,
        payer: Member,
    ) -> anyhow::Result<u64> {
        let (index, digest) = (row.updates, receipt.digest());
        UPDATES.put(transaction, (*group, index), frame);
        RECEIPTS.put(transaction, (*group, digest), &Charged { number: index, payer });
        Budget::Bookkeeping.charge(transaction, payer, UPDATE_BYTES)?;
        row.updates = index.saturating_add(1);
        row.tail = digest;
        self.note_updates(group, row.updates);
        Ok(index)
    }

    /// The update at `index`, as the frame that carries it.
    ///
    /// # Errors
    /// When the store fails.
    pub fn update(&self, group: &GroupId, index: u64) -> anyhow::Result<Option<ServerMessage>> {
        UPDATES.get(&*self.log.env.store, (*group, index))
    }

    /// Whether the update at `index` existed and was pruned.
    ///
    /// # Errors
    /// When the store fails.
    pub fn is_pruned(&self, group: &GroupId, index: u64) -> anyhow::Result<bool> {
        Ok(self.row(group)?.is_some_and(|row| index < row.updates) && self.update(group, index)?.is_none())
    }

    fn update_in(transaction: &Transaction<'_>, group: &GroupId, index: u64) -> anyhow::Result<ServerMessage> {
        UPDATES.get(transaction, (*group, index))?.ok_or_else(|| anyhow::anyhow!("no update {index}"))
    }

    /// Where the updates after this receipt begin; `None` for a receipt that is not of the group's retained chain.
    ///
    /// # Errors
    /// When the store fails.
    pub fn after(&self, group: &GroupId, receipt: Option<&Bytes32>) -> anyhow::Result<Option<u64>> {
        let Some(receipt) = receipt else { return Ok((!self.is_pruned(group, 1)?).then_some(0)) };
        Ok(RECEIPTS.get(&*self.log.env.store, (*group, *receipt))?.map(|it| it.number.saturating_add(1)))
    }

    /// The signed floor of a group: its latest receipt.
    pub fn anchor(&self, group: &GroupId, row: &GroupRow) -> GroupRetentionAnchor {
        self.anchor_at(group, row, row.tail)
    }

    /// The anchor from which a newcomer starts: the latest receipt before every dead letter. `None` while the chain is short.
    pub(crate) fn newcomer_anchor(
        &self,
        group: &GroupId,
        row: &GroupRow,
    ) -> anyhow::Result<Option<GroupRetentionAnchor>> {
        let end = self.dead_letter(group, 0)?.map_or(row.updates, |(index, _)| index.min(row.updates));
        if end <= NEWCOMER_UPDATES {
            return Ok(None);
        }
        Ok(match self.update(group, end - 1)? {
            Some(ServerMessage::GroupState(update)) => Some(self.anchor_at(group, row, update.receipt.digest())),
            Some(ServerMessage::DeliveryState(update)) => Some(self.anchor_at(group, row, update.receipt.digest())),
            _ => None,
        })
    }

    fn anchor_at(&self, group: &GroupId, row: &GroupRow, receipt: Bytes32) -> GroupRetentionAnchor {
        let mut anchor = GroupRetentionAnchor {
            context: self.log.env.chain.context().clone(),
            served_at: self.log.env.chain.view(),
            stream_id: self.log.stream_id,
            provider_epoch: ProviderEpoch,
            lane_id: group.lane_id,
            group_id: group.group_id,
            latest_retained_receipt: receipt,
            group_queue_sequence: row.next_queue.saturating_sub(1),
            committed_at_ms: self.log.env.now_ms(),
            signature: Signature::ZERO,
        };
        anchor.signature = self.log.env.sign(&anchor);
        anchor
    }

    /// The first dead letter at or after this update: where it died, and its record.
    ///
    /// # Errors
    /// When the store fails.
    pub fn dead_letter(&self, group: &GroupId, index: u64) -> anyhow::Result<Option<(u64, u64)>> {
        let store = &*self.log.env.store;
        for row in DEAD_LETTERS.range(store, (*group, index)..=(*group, u64::MAX)) {
            let ((_, index), queue) = row?;
            let Some(cycle) = CYCLES.get(store, (*group, queue))? else { continue };
            if cycle.is_dead_letter(self.log.env.now_ms()) {
                return Ok(Some((index, cycle.record_sequence)));
            }
        }
        Ok(None)
    }

    /// Live leases of a holder.
    fn held_in(source: &dyn Read, holder: &Bytes32) -> anyhow::Result<u32> {
        Ok(HOLDERS.get(source, *holder)?.unwrap_or(0))
    }

    fn count_lease_in(transaction: &Transaction<'_>, row: &mut GroupRow, holder: &Bytes32) -> anyhow::Result<()> {
        let held = Self::held_in(transaction, holder)?;
        HOLDERS.put(transaction, *holder, &held.saturating_add(1));
        row.in_flight = row.in_flight.saturating_add(1);
        Ok(())
    }

    fn release_lease_in(
        &self,
        transaction: &Transaction<'_>,
        row: &mut GroupRow,
        lease: &Leased,
    ) -> anyhow::Result<()> {
        let (group, holder) = (GroupId { lane_id: row.config.lane_id, group_id: row.config.group_id }, &lease.holder);
        self.lessees.remove_lease(group, &lease.lease_id);
        let held = Self::held_in(transaction, holder)?;
        match held.saturating_sub(1) {
            0 => HOLDERS.delete(transaction, *holder),
            held => HOLDERS.put(transaction, *holder, &held),
        }
        row.in_flight = row.in_flight.saturating_sub(1);
        Ok(())
    }

    /// Live leases of a holder, in all groups.
    ///
    /// # Errors
    /// When the store fails.
    pub fn held(&self, holder: &Bytes32) -> anyhow::Result<u32> {
        Self::held_in(&*self.log.env.store, holder)
    }
}
