//! The owner's erasure orders, and the rows that they change (`spec/ERASURE.md`).
//!
//! The provider checks no signature. An order comes with the operator token, and every reader checks it.

use anyhow::{Context, Result};
use remuda_store::{Read, Transaction};
use remuda_wire::erasure::{NamedRecord, Order, MAX_PAGE_ORDERS};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::{FastRecordId, RecordHeader, RecordId};
use remuda_wire::{Bytes32, Canonical, Payload, ProviderEpoch};

use crate::batches::{self, RECORDS};
use crate::broker::Broker;
use crate::lane_index::{Place, BATCHES};
use crate::record::{application_header, StoredRecord};
use crate::table::{size, Cell, Step, Table};

/// In the order of their arrival, from zero.
const ORDERS: Table<u64, Order> = Table::new("erasure-orders");
/// The number of each order, by its id.
const NUMBERS: Table<Bytes32, u64> = Table::new("erasure-order-numbers");
/// Set while the storage may hold remains of rows that must be gone.
pub(crate) const MUST_REWRITE: Cell<bool> = Cell::new("must-erase");

pub(crate) fn count(source: &dyn Read) -> Result<u64> {
    Ok(ORDERS.last(source, 0..=u64::MAX)?.map_or(0, |(last, _)| last + 1))
}

pub(crate) fn contains(source: &dyn Read, order: &Order) -> Result<bool> {
    Ok(NUMBERS.get(source, order.id())?.is_some())
}

pub(crate) fn insert(transaction: &Transaction<'_>, order: &Order) -> Result<()> {
    let number = count(transaction)?;
    ORDERS.put(transaction, number, order);
    NUMBERS.put(transaction, order.id(), &number);
    Ok(())
}

/// The orders that arrived after the one with the id `after`. With an unknown id the page starts at the first.
///
/// # Errors
/// When the store fails.
pub fn page(source: &dyn Read, after: Bytes32) -> Result<Vec<Order>> {
    let first = NUMBERS.get(source, after)?.map_or(0, |number| number + 1);
    ORDERS.range(source, first..=u64::MAX).take(MAX_PAGE_ORDERS).map(|row| Ok(row?.1)).collect()
}

/// The record that carries an order in its lane. It is not encrypted, so that a reader without the key learns of it too.
pub(crate) fn record_of(order: &Order, encryption_generation: u64) -> Result<StoredRecord> {
    let header = application_header(&order.stream_id, &order.lane_id, &order.id(), order.at_ms);
    Ok(StoredRecord {
        header: RecordHeader { encryption_generation, ..header },
        payload: Payload::new(order.to_bytes())?,
    })
}

/// Erases the listed records of a fast stream. It reads no other record.
pub(crate) fn erase_fast_records(broker: &Broker, order: &Order, records: &[NamedRecord]) -> Result<()> {
    let erased = broker.env.store.write(|transaction| {
        for NamedRecord { place, .. } in records {
            let key = (place.broker_epoch, place.next_sequence);
            let Some(record) = RECORDS.get(transaction, key)? else { continue };
            let receipt = batches::checkpoint_covering(transaction, key.0, key.1)?.context("a record has no batch")?;
            let freed = erase_fast_row(transaction, order, key, record);
            refund(transaction, (order.lane_id, Place::of(&receipt)), freed)?;
        }
        anyhow::Ok(())
    });
    broker.forget_batches();
    erased
}

/// Erases the retained records of a fast lane through `last`. It reads only the batches that have one.
pub(crate) fn erase_fast_lane(broker: &Broker, order: &Order, last: StreamPoint) -> Result<()> {
    let (lane, mut from) = (order.lane_id, Place::FIRST);
    let erased = Step::repeat(&broker.env.store, |transaction, step| {
        for row in BATCHES.range(transaction, (lane, from)..=(lane, Place::LAST)) {
            let (key @ (_, end), entry) = row?;
            from = end;
            if step.is_full() {
                break;
            }
            let Some(receipt) = batches::CHECKPOINTS.get(transaction, (end.epoch, end.sequence))? else { continue };
            if entry.archived.is_some() || StreamPoint::before_batch(&receipt) > last {
                continue;
            }
            let mut freed = 0;
            for (sequence, record) in (receipt.first_sequence..).zip(batches::records(transaction, &receipt)?) {
                step.spend(record.payload.len());
                freed += erase_fast_row(transaction, order, (end.epoch, sequence), record);
            }
            refund(transaction, key, freed)?;
            from.sequence += 1;
        }
        Ok(())
    });
    broker.forget_batches();
    erased.map(drop)
}

/// Returns the bytes that it has freed. A record that the order does not cover stays as it is.
fn erase_fast_row(transaction: &Transaction<'_>, order: &Order, key: (u64, u64), mut record: StoredRecord) -> u64 {
    let id = RecordId::Fast(FastRecordId { provider_epoch: ProviderEpoch, broker_epoch: key.0, sequence: key.1 });
    let Some(freed) = record.payload.erase(id, &record.header, order) else { return 0 };
    RECORDS.put(transaction, key, &record);
    MUST_REWRITE.put(transaction, &true);
    size(freed)
}

fn refund(transaction: &Transaction<'_>, key: (Bytes32, Place), freed: u64) -> Result<()> {
    let Some(entry) = BATCHES.get(transaction, key)?.filter(|_| freed > 0) else { return Ok(()) };
    entry.remove(transaction, key)?;
    entry.without(freed)?.insert(transaction, key)
}
