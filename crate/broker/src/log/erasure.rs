//! Erasing the payload of a standard record. Its receipt stays, so both chains do.

use remuda_store::Transaction;
use remuda_wire::erasure::Order;

use super::{Log, LANES, LOG, STATE};
use crate::erasure::MUST_REWRITE;
use crate::quota::{stored_member, Budget};
use crate::table::size;

impl Log {
    /// Erases a record if the order covers it. Returns whether it did.
    pub(crate) fn erase_in(&self, transaction: &Transaction<'_>, sequence: u64, order: &Order) -> anyhow::Result<bool> {
        let number = self.of.number();
        let Some(mut record) = self.record(transaction, sequence)? else { return Ok(false) };
        let Some(freed) = record.payload.erase(record.receipt.record_id, &record.header, order) else {
            return Ok(false);
        };
        let author = LANES.get(transaction, (number, record.header.lane_id, sequence))?.unwrap_or_default();
        Budget::Records.refund(transaction, stored_member(&author.0)?, size(freed))?;
        let mut state = self.state(transaction)?;
        state.retained_bytes = state.retained_bytes.saturating_sub(size(freed));
        STATE.put(transaction, number, &state);
        LOG.put(transaction, (number, sequence), &record);
        MUST_REWRITE.put(transaction, &true);
        let tail = self.tail.clone();
        transaction.after_commit(move || tail.forget_through(sequence));
        Ok(true)
    }
}
