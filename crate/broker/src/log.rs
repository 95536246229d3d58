//! The durable log of a standard stream (§11, §14.1): records with their append receipts, in one global chain and one
//! chain for each lane. Of a fast stream it holds the receipts of lane events alone.
//!
//! ```text
//! log          (log, sequence)        -> LogRecord
//! log-lanes    (log, lane, sequence)  -> the author: the index of one lane
//! log-state    log                    -> LogState: next sequence, global tail, bytes
//! log-tails    (log, lane)            -> the lane's last receipt
//! ```
//! Whatever §14.3 commits together is one transaction here: callers hand it in.

use std::ops::Range;
use std::sync::Arc;

use remuda_store::{Read, Transaction};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::preimage::{lane_receipt_genesis, record_header_hash, stream_receipt_genesis};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::record::{RecordHeader, RecordId, StandardRecordId};
use remuda_wire::scope::LaneScope;
use remuda_wire::{object, Bytes32, Canonical, Payload, ProviderEpoch, Signature, Signed};

use crate::env::Env;
use crate::lane_index::Place;
use crate::opened::Opened;
use crate::quota::{Budget, Member};
use crate::record::StoredRecord;
use crate::table::{size, Raw, Table};
use crate::unpublished::Unpublished;

mod append;
mod erasure;
mod retention;
mod tail;

pub(crate) use append::{check_generation, Accepted};
pub use retention::cursor_too_old;
pub(crate) use tail::{Recent, Tail};

pub(crate) const LOG: Table<(u8, u64), LogRecord> = Table::new("log");
/// Rows from before usage was counted per member are empty.
pub(crate) const LANES: Table<(u8, Bytes32, u64), Raw> = Table::new("log-lanes");
const STATE: Table<u8, LogState> = Table::new("log-state");
const TAILS: Table<(u8, Bytes32), Bytes32> = Table::new("log-tails");

/// The charge for a record: its payload, header, receipt and index rows.
pub(crate) fn record_bytes(payload: usize) -> u64 {
    size(payload) + 850
}

object! {
    /// A record with its receipt.
    pub struct LogRecord {
        header: RecordHeader,
        payload: Payload,
        receipt: AppendReceipt,
    }
}

impl LogRecord {
    /// The record as a subscription without leases is sent it.
    pub fn delivery(self, subscription_id: Bytes32) -> RecordDelivery {
        RecordDelivery {
            subscription_id,
            record_id: self.receipt.record_id,
            header: self.header,
            payload: self.payload,
            append_receipt: Some(self.receipt),
            lease: None,
            delivery_state_receipt: None,
            durable_watermark: None,
        }
    }
}

object! {
    /// Where a log stands.
    pub struct LogState {
        /// The sequence of the next record.
        next_sequence: u64,
        /// The last receipt, or the stream's genesis.
        tail: Bytes32,
        /// The first sequence that is still there.
        first_retained: u64,
        /// Payload bytes from there on.
        retained_bytes: u64,
    }
}

/// Which stream a log is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogOf {
    /// The main stream.
    Main,
    /// Its key stream.
    Key,
}

impl LogOf {
    pub(crate) const fn number(self) -> u8 {
        match self {
            Self::Main => 0,
            Self::Key => 1,
        }
    }
}

/// One stream's log.
#[derive(Debug)]
pub struct Log {
    pub(crate) of: LogOf,
    /// The id of the stream.
    pub stream_id: Bytes32,
    pub(crate) env: Arc<Env>,
    opened: Opened,
    pub(crate) tail: Tail,
    pub(crate) unpublished: Unpublished,
}

impl Log {
    pub(crate) fn open(of: LogOf, stream_id: Bytes32, env: Arc<Env>, opened: Opened) -> anyhow::Result<Self> {
        let state = STATE.get(&*env.store, of.number())?;
        let (floor, end) = state.map_or((0, 0), |state| (state.first_retained, state.next_sequence));
        Ok(Self { of, stream_id, env, opened, tail: Tail::new(floor, end), unpublished: Unpublished::default() })
    }

    pub(crate) fn state(&self, source: &dyn Read) -> anyhow::Result<LogState> {
        Ok(STATE.get(source, self.of.number())?.unwrap_or_else(|| {
            let tail = stream_receipt_genesis(self.env.chain.context(), &self.stream_id);
            LogState { next_sequence: 0, tail, first_retained: 0, retained_bytes: 0 }
        }))
    }

    /// Appends a record: its bytes, its receipt and both tails. A record of the main stream is charged to `author`.
    pub(crate) fn append_in(
        &self,
        transaction: &Transaction<'_>,
        record: StoredRecord,
        author: Member,
    ) -> anyhow::Result<AppendReceipt> {
        let mut state = self.state(transaction)?;
        let (number, sequence) = (self.of.number(), state.next_sequence);
        state.next_sequence = sequence.saturating_add(1);
        state.retained_bytes = state.retained_bytes.saturating_add(size(record.payload.len()));
        let id = RecordId::Standard(StandardRecordId { provider_epoch: ProviderEpoch, sequence });
        let receipt = self.link_in(transaction, state, &record, id)?;
        if self.of == LogOf::Main {
            Budget::Records.charge(transaction, author, record_bytes(record.payload.len()))?;
        }
        LANES.put(transaction, (number, record.header.lane_id, sequence), &Raw(author.to_bytes()));
        let row = LogRecord { header: record.header, payload: record.payload, receipt };
        LOG.put(transaction, (number, sequence), &row);
        let (tail, unpublished, receipt) = (self.tail.clone(), self.unpublished.clone(), row.receipt.clone());
        transaction.after_commit(move || {
            unpublished.add(&row.header, &row.payload, Place { epoch: 0, sequence }, row.receipt.committed_at_ms);
            tail.push(row);
        });
        Ok(receipt)
    }

    /// Signs the receipt of a record under `id` and stores `state` with both tails moved to it.
    pub(crate) fn link_in(
        &self,
        transaction: &Transaction<'_>,
        mut state: LogState,
        record: &StoredRecord,
        id: RecordId,
    ) -> anyhow::Result<AppendReceipt> {
        let (header, context) = (&record.header, self.env.chain.context());
        let key = (self.of.number(), header.lane_id);
        let lane_tail = TAILS.get(transaction, key)?;
        let mut receipt = AppendReceipt {
            context: context.clone(),
            served_at: self.env.chain.view(),
            stream_id: self.stream_id,
            lane_id: header.lane_id,
            origin: header.origin,
            kind: header.kind,
            record_id: id,
            client_message_id: header.client_message_id,
            header_hash: record_header_hash(header),
            payload_hash: record.payload.hash(),
            visible_after_ms: header.visible_after_ms,
            expires_at_ms: header.expires_at_ms,
            encryption_generation: header.encryption_generation,
            previous_global_receipt: state.tail,
            previous_lane_receipt: lane_tail
                .unwrap_or_else(|| lane_receipt_genesis(context, &self.stream_id, &header.lane_id)),
            committed_at_ms: self.opened.commit_ms(self.env.now_ms()),
            signature: Signature::ZERO,
        };
        state.tail = receipt.digest();
        receipt.signature = self.env.signer.sign_digest(&state.tail);
        TAILS.put(transaction, key, &state.tail);
        STATE.put(transaction, self.of.number(), &state);
        Ok(receipt)
    }

    /// One record.
    ///
    /// # Errors
    /// When the store fails.
    pub fn record(&self, source: &dyn Read, sequence: u64) -> anyhow::Result<Option<LogRecord>> {
        LOG.get(source, (self.of.number(), sequence))
    }

    /// The first of `sequences` that is a record of `lane`.
    pub(crate) fn first_of_lane(&self, lane: Bytes32, sequences: Range<u64>) -> anyhow::Result<Option<u64>> {
        let (number, Some(last)) = (self.of.number(), sequences.clone().next_back()) else { return Ok(None) };
        let first = LANES.first(&*self.env.store, (number, lane, sequences.start)..=(number, lane, last))?;
        Ok(first.map(|((_, _, sequence), _)| sequence))
    }

    /// The number of a lane's records at or after `sequence`. It reads those that are not in memory.
    pub(crate) fn count_of_lane(&self, lane: Bytes32, sequence: u64) -> anyhow::Result<u64> {
        let (number, (first, recent)) = (self.of.number(), self.tail.count(&LaneScope::Exact(lane), sequence));
        let Some(last) = (sequence..first).next_back() else { return Ok(recent) };
        let mut older = LANES.range(&*self.env.store, (number, lane, sequence)..=(number, lane, last));
        older.try_fold(recent, |count, row| row.map(|_| count + 1))
    }
}
