//! An erased record is no job: its cycles and its dead letters end.

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::Bytes32;

use super::index::Order;
use super::rows::{End, Ended, GroupId, Phase};
use super::{Groups, GROUPS};

impl Groups {
    /// Ends a record's unfinished cycles and dead letters in every group of its lane.
    pub(crate) fn end_record_in(&self, transaction: &Transaction<'_>, lane_id: Bytes32, sequence: u64) -> Result<()> {
        let now = self.log.env.now_ms();
        let bound = |byte| GroupId { lane_id, group_id: Bytes32([byte; 32]) };
        for row in GROUPS.range(transaction, bound(0)..=bound(0xff)) {
            let (group, mut row) = row?;
            if row.deleted {
                continue;
            }
            let cycles =
                |order: Order| order.cycles(transaction, group, sequence..=sequence).collect::<Result<Vec<_>>>();
            for (queue, mut cycle) in cycles(Order::LIVE)? {
                cycle.deadline_ms = 0;
                self.expire_in(transaction, &group, &mut row, (queue, &mut cycle), now)?;
            }
            for (queue, letter) in cycles(Order::DEAD_RECORD)? {
                let mut cycle = letter.clone();
                cycle.phase = Phase::Ended(Ended { end: End::Expired, expires_at_ms: now, redriven: None });
                self.put_cycle_in(transaction, (group, queue), Some(&letter), &cycle)?;
            }
            self.refresh_in(transaction, &group, &mut row)?;
        }
        Ok(())
    }
}
