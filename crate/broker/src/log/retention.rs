//! The floor of a log (§15): what lies before it is gone, and signed to be.
//!
//! ```text
//! log-floors       log          -> StandardRetentionAnchor of the whole stream
//! log-lane-floors  (log, lane)  -> StandardRetentionAnchor of one lane that lost records
//! log-floor-receipts  (log, sequence) -> the AppendReceipt that a lane's anchor names
//! ```

use std::collections::BTreeMap;

use remuda_store::{Read, Transaction};
use remuda_wire::audit::HeldObject;
use remuda_wire::key_batch::KeyRotationBatch;
use remuda_wire::preimage::stream_receipt_genesis;
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::record::RecordKind;
use remuda_wire::retention::StandardRetentionAnchor;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, Canonical, ProviderEpoch, Signature, Signed};

use super::append::{Accepted, ACCEPTED};
use super::{record_bytes, Log, LogOf, LogRecord, LANES, LOG, STATE};
use crate::expiry::Cutoff;
use crate::quota::{stored_member, Budget};
use crate::refusal::{Code, Refusal};
use crate::table::{size, Step, Table};

const FLOORS: Table<u8, StandardRetentionAnchor> = Table::new("log-floors");
const LANE_FLOORS: Table<(u8, Bytes32), StandardRetentionAnchor> = Table::new("log-lane-floors");

const FLOOR_RECEIPTS: Table<(u8, u64), AppendReceipt> = Table::new("log-floor-receipts");

impl Log {
    /// Whether a record is older than its retention.
    pub(crate) fn has_expired(
        &self,
        transaction: &Transaction<'_>,
        cutoff: Cutoff,
        sequence: u64,
        record: &LogRecord,
    ) -> anyhow::Result<bool> {
        let positions = (sequence, self.state(transaction)?.next_sequence);
        cutoff.has_passed(
            transaction,
            || format!("log/{}", self.of.number()),
            positions,
            record.receipt.committed_at_ms,
        )
    }

    /// One step of pruning the expired records below `pinned`. The floors and their anchors move with it.
    pub(crate) fn prune_in(
        &self,
        transaction: &Transaction<'_>,
        step: &mut Step,
        cutoff: Cutoff,
        pinned: u64,
    ) -> anyhow::Result<()> {
        let (number, mut state) = (self.of.number(), self.state(transaction)?);
        let (mut lanes, mut tail) = (BTreeMap::new(), None);
        for row in LOG.range(transaction, (number, state.first_retained)..=(number, u64::MAX)) {
            let ((_, sequence), record) = row?;
            if step.is_full() || sequence >= pinned || !self.has_expired(transaction, cutoff, sequence, &record)? {
                break;
            }
            step.spend(record.payload.len());
            state.first_retained = sequence.saturating_add(1);
            state.retained_bytes = state.retained_bytes.saturating_sub(size(record.payload.len()));
            tail = Some(record.receipt.digest());
            lanes.insert(record.header.lane_id, (state.first_retained, record.receipt));
            self.remove_in(transaction, sequence, record)?;
        }
        let Some(tail) = tail else { return Ok(()) };
        FLOORS.put(transaction, number, &self.anchor(state.first_retained, tail, None));
        for (lane, (floor, receipt)) in lanes {
            if let Some(earlier) = self.lane_floor(transaction, lane)? {
                FLOOR_RECEIPTS.delete(transaction, (number, earlier.first_retained_sequence.saturating_sub(1)));
            }
            FLOOR_RECEIPTS.put(transaction, (number, receipt.record_id.sequence()), &receipt);
            LANE_FLOORS.put(transaction, (number, lane), &self.anchor(floor, tail, Some((lane, receipt.digest()))));
        }
        STATE.put(transaction, number, &state);
        let recent = self.tail.clone();
        transaction.after_commit(move || recent.prune(state.first_retained));
        Ok(())
    }

    /// The floor of a lane that has lost records.
    pub(crate) fn lane_floor(
        &self,
        source: &dyn Read,
        lane: Bytes32,
    ) -> anyhow::Result<Option<StandardRetentionAnchor>> {
        LANE_FLOORS.get(source, (self.of.number(), lane))
    }

    /// The receipt that a floor names. Releases before 0.5.0 kept none, so their floor stands for it.
    pub(crate) fn last_behind(&self, source: &dyn Read, floor: &StandardRetentionAnchor) -> anyhow::Result<HeldObject> {
        let receipt = self.receipt(source, floor.first_retained_sequence.saturating_sub(1))?;
        Ok(receipt.map_or_else(|| (*floor).into(), HeldObject::from))
    }

    /// The receipt of a retained record, or of the last expired record of its lane.
    pub(crate) fn receipt(&self, source: &dyn Read, sequence: u64) -> anyhow::Result<Option<AppendReceipt>> {
        match self.record(source, sequence)? {
            Some(record) => Ok(Some(record.receipt)),
            None => Ok(FLOOR_RECEIPTS.get(source, (self.of.number(), sequence))?),
        }
    }

    fn remove_in(&self, transaction: &Transaction<'_>, sequence: u64, record: LogRecord) -> anyhow::Result<()> {
        let key = (self.of.number(), record.header.lane_id, sequence);
        if self.of == LogOf::Main {
            let author = stored_member(&LANES.get(transaction, key)?.unwrap_or_default().0)?;
            Budget::Records.refund(transaction, author, record_bytes(record.payload.len()))?;
            if let Some(accepted) = ACCEPTED.get(transaction, sequence)? {
                let payer = accepted.remove(transaction, sequence)?;
                Accepted { receipt: Some(record.receipt), ..accepted }.insert(transaction, sequence, payer)?;
            }
        }
        LOG.delete(transaction, (key.0, sequence));
        LANES.delete(transaction, key);
        Ok(())
    }

    /// Prunes the whole generations of a key stream that have expired, and that no record of `main` is sealed under.
    pub(crate) fn prune_key_batches(&self, main: &Self, mut cutoff: Cutoff) -> anyhow::Result<bool> {
        let (store, number) = (&*self.env.store, self.of.number());
        let oldest = main.record(store, main.state(store)?.first_retained)?;
        cutoff.before_ms = oldest.map_or(u64::MAX, |record| record.receipt.committed_at_ms).min(cutoff.before_ms);
        let pinned = store.write(|transaction| {
            // The first batch of each generation.
            let mut batches = BTreeMap::new();
            for row in LOG.range(transaction, (number, 0)..=(number, u64::MAX)) {
                let ((_, sequence), record) = row?;
                if !self.has_expired(transaction, cutoff, sequence, &record)? {
                    break;
                }
                if record.header.kind == RecordKind::KeyBatchHeader {
                    batches
                        .entry(KeyRotationBatch::from_bytes(&record.payload)?.encryption_generation)
                        .or_insert(sequence);
                }
            }
            // A batch is for the active generation or the next, so the one before the newest may still have been active.
            let needed = batches.keys().next_back().map_or(0, |generation| generation.saturating_sub(1));
            anyhow::Ok(batches.range(needed..).map(|(_, sequence)| *sequence).min().unwrap_or(0))
        })?;
        // A reader must never find the floor inside a batch, so this is one transaction.
        store.write(|transaction| {
            let before = self.state(transaction)?.first_retained;
            loop {
                let mut step = Step::default();
                self.prune_in(transaction, &mut step, cutoff, pinned)?;
                if !step.is_full() {
                    return Ok(self.state(transaction)?.first_retained > before);
                }
            }
        })
    }

    fn anchor(&self, floor: u64, tail: Bytes32, lane: Option<(Bytes32, Bytes32)>) -> StandardRetentionAnchor {
        let mut anchor = StandardRetentionAnchor {
            context: self.env.chain.context().clone(),
            served_at: self.env.chain.view(),
            stream_id: self.stream_id,
            provider_epoch: ProviderEpoch,
            lane_id: lane.map(|(lane, _)| lane),
            first_retained_sequence: floor,
            previous_global_receipt: tail,
            previous_lane_receipt: lane.map(|(_, tail)| tail),
            committed_at_ms: self.env.now_ms(),
            signature: Signature::ZERO,
        };
        anchor.signature = self.env.sign(&anchor);
        anchor
    }

    /// The signed floor of the stream as it is, also when nothing was pruned yet.
    ///
    /// # Errors
    /// When the store fails.
    pub fn floor(&self) -> anyhow::Result<StandardRetentionAnchor> {
        match FLOORS.get(&*self.env.store, self.of.number())? {
            Some(anchor) => Ok(anchor),
            None => Ok(self.anchor(0, stream_receipt_genesis(self.env.chain.context(), &self.stream_id), None)),
        }
    }

    /// The anchor behind whose floor the next record of `scope` lies, when it does.
    ///
    /// # Errors
    /// When the store fails.
    pub fn floor_above(
        &self,
        source: &dyn Read,
        scope: &LaneScope,
        next_sequence: u64,
    ) -> anyhow::Result<Option<StandardRetentionAnchor>> {
        let number = self.of.number();
        let Some(stream) = FLOORS.get(source, number)?.filter(|anchor| anchor.first_retained_sequence > next_sequence)
        else {
            return Ok(None);
        };
        let Some(lanes) = scope.lanes() else { return Ok(Some(stream)) };
        for lane in lanes {
            let Some(anchor) = LANE_FLOORS.get(source, (number, *lane))? else { continue };
            if anchor.first_retained_sequence > next_sequence {
                // A lane's floor governs a scope of that lane alone.
                return Ok(Some(if lanes.len() == 1 { anchor } else { stream }));
            }
        }
        Ok(None)
    }
}

/// The refusal that such an anchor justifies.
pub fn cursor_too_old(anchor: &StandardRetentionAnchor) -> Refusal {
    Refusal::new(Code::CursorTooOld, "the position is behind the retention floor").with_details(anchor.to_bytes())
}
