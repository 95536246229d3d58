//! One fast subscription (§12.2.1): what it is owed next, computed before anything moves.
//!
//! ```text
//! per batch:    in-scope records ascending, then its checkpoint (a verifying mode only), then the next batch
//! per lineage:  its owed batches, then the transition, then the next lineage from sequence zero
//! ```
//! Without verification what is provisional is pushed as well, before it is durable; it is void when its epoch is.

use std::sync::Arc;

use anyhow::Context;
use remuda_wire::checkpoint::CheckpointFrame;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::frame::ServerMessage;
use remuda_wire::request::VerificationMode;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, List};

use super::Owed;
use crate::batch::Batch;
use crate::broker::Broker;
use crate::documents::hiding::Sight;
use crate::outbox::Window;
use crate::record::StoredRecord;

/// A place in the stream: everything of `epoch` below `next_sequence` is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// The broker epoch.
    pub epoch: u64,
    /// The first sequence that is still owed.
    pub next_sequence: u64,
}

/// A batch on its way.
#[derive(Debug)]
struct Opened {
    batch: Arc<Batch>,
    /// The records to send: their sequences and their indexes in the batch.
    wanted: Vec<(u64, usize)>,
    next: usize,
    /// The broker's count of erasures when the batch was read.
    erasures: u64,
}

/// Where a subscription of a fast stream stands.
#[derive(Debug)]
pub struct Fast {
    scope: LaneScope,
    mode: VerificationMode,
    sight: Sight,
    cursor: Cursor,
    opened: Option<Opened>,
    /// Held while what is provisional is pushed as well.
    _tail: Option<Arc<()>>,
}

/// What sending a frame will change.
#[derive(Clone, Copy, Debug)]
pub(super) enum Then {
    NextRecord { bytes: u64 },
    NextProvisional { sequence: u64, bytes: u64 },
    CloseBatch,
    AdoptEpoch,
}

const fn owed(message: ServerMessage, then: Then) -> Owed {
    Owed { message, then: super::Then::Fast(then) }
}

impl Fast {
    /// The records of `scope` from `cursor` on.
    pub fn new(scope: LaneScope, mode: VerificationMode, sight: Sight, cursor: Cursor, broker: &Broker) -> Self {
        let tail = (mode == VerificationMode::None).then(|| broker.tail());
        Self { scope, mode, sight, cursor, opened: None, _tail: tail }
    }

    pub(super) fn owed(&mut self, id: &Bytes32, window: Window, broker: &Broker) -> anyhow::Result<Option<Owed>> {
        if self.opened.is_none() && !broker.is_in_memory(self.cursor.epoch, self.cursor.next_sequence) {
            if let Some(refusal) = broker.floor_above(self.cursor.epoch, self.cursor.next_sequence)? {
                // Retention overtook a reader that took nothing for so long.
                let message = refusal.ending(*id).unasked();
                return Ok(Some(Owed { message, then: super::Then::End }));
            }
        }
        loop {
            let erasures = broker.erasures();
            let opened = match self.opened.take() {
                Some(opened) if opened.erasures != erasures => {
                    let batch = broker.batch_covering(self.cursor.epoch, self.cursor.next_sequence)?;
                    Opened { batch: batch.context("a batch expired while it was sent")?, erasures, ..opened }
                }
                Some(opened) => opened,
                None => match broker.batch_covering(self.cursor.epoch, self.cursor.next_sequence)? {
                    Some(batch) => self.open(batch, erasures),
                    None if self.cursor.epoch < broker.head().borrow().epoch => {
                        return self.owed_transition(broker);
                    }
                    None if self.mode == VerificationMode::None => return self.owed_provisional(id, window, broker),
                    None => return Ok(None),
                },
            };
            let opened = self.opened.insert(opened);
            if let Some(&(sequence, index)) = opened.wanted.get(opened.next) {
                let record =
                    delivery(broker, id, &opened.batch.records[index], opened.batch.receipt.broker_epoch, sequence)?;
                let record = self.sight.show(broker, record)?;
                let bytes = u64::try_from(record.payload.len())?;
                if !window.covers(bytes) {
                    return Ok(None);
                }
                let message = ServerMessage::Delivery(record);
                return Ok(Some(owed(message, Then::NextRecord { bytes })));
            }
            if self.mode == VerificationMode::None {
                self.close_batch();
                continue;
            }
            let message = checkpoint(*id, self.mode, &self.scope, &opened.batch)?;
            return Ok(Some(owed(message, Then::CloseBatch)));
        }
    }

    pub(super) fn sent(&mut self, then: Then, window: &mut Window) {
        match then {
            Then::NextRecord { bytes } => {
                window.spend(bytes);
                if let Some(opened) = &mut self.opened {
                    opened.next += 1;
                }
            }
            Then::NextProvisional { sequence, bytes } => {
                window.spend(bytes);
                self.cursor.next_sequence = sequence.saturating_add(1);
            }
            Then::CloseBatch => self.close_batch(),
            Then::AdoptEpoch => self.adopt_epoch(),
        }
    }

    fn open(&self, batch: Arc<Batch>, erasures: u64) -> Opened {
        let wanted = (batch.receipt.first_sequence..).zip(0..batch.records.len()).filter(|(sequence, index)| {
            *sequence >= self.cursor.next_sequence && self.scope.contains(&batch.records[*index].header.lane_id)
        });
        Opened { wanted: wanted.collect(), batch, next: 0, erasures }
    }

    fn owed_provisional(&self, id: &Bytes32, window: Window, broker: &Broker) -> anyhow::Result<Option<Owed>> {
        let Cursor { epoch, next_sequence } = self.cursor;
        let Some((sequence, record)) = broker.provisional_in(&self.scope, next_sequence) else { return Ok(None) };
        let bytes = u64::try_from(record.payload.len())?;
        if !window.covers(bytes) {
            return Ok(None);
        }
        let message = ServerMessage::Delivery(delivery(broker, id, &record, epoch, sequence)?);
        Ok(Some(owed(message, Then::NextProvisional { sequence, bytes })))
    }

    fn owed_transition(&self, broker: &Broker) -> anyhow::Result<Option<Owed>> {
        let transition = broker.transition(self.cursor.epoch.saturating_add(1))?;
        Ok(Some(owed(ServerMessage::BrokerEpochTransition(transition), Then::AdoptEpoch)))
    }

    fn close_batch(&mut self) {
        if let Some(opened) = self.opened.take() {
            self.cursor.next_sequence = opened.batch.receipt.last_sequence.saturating_add(1);
        }
    }

    const fn adopt_epoch(&mut self) {
        self.cursor = Cursor { epoch: self.cursor.epoch.saturating_add(1), next_sequence: 0 };
    }
}

fn delivery(
    broker: &Broker,
    subscription_id: &Bytes32,
    record: &StoredRecord,
    epoch: u64,
    sequence: u64,
) -> anyhow::Result<RecordDelivery> {
    Ok(record.clone().into_delivery(*subscription_id, sequence, broker.watermark_of(epoch)?))
}

fn checkpoint(
    subscription_id: Bytes32,
    mode: VerificationMode,
    scope: &LaneScope,
    batch: &Batch,
) -> anyhow::Result<ServerMessage> {
    let lanes = match mode {
        VerificationMode::ScopedProofs => scope.lanes().unwrap_or_default(),
        VerificationMode::None | VerificationMode::FullStream => &[],
    };
    let proofs = lanes.iter().map(|lane| batch.lanes.prove(lane)).collect::<anyhow::Result<Vec<_>>>()?;
    Ok(ServerMessage::Checkpoint(CheckpointFrame {
        subscription_id,
        receipt: batch.receipt,
        lanes: List::new(proofs)?,
    }))
}
