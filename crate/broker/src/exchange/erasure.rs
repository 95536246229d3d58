//! The operator's erasures (`spec/ERASURE.md`).

use std::sync::Arc;

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::chain::StreamStatus;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::{NamedRecord, Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::Exchange;
use crate::batches::RECORDS;
use crate::documents::retention;
use crate::quota::Member;
use crate::{erasure, files};

impl Exchange {
    /// The durable record at a place, without a proof. `None` if the stream has none there.
    ///
    /// # Errors
    /// When the store fails.
    pub fn record_at(&self, place: StreamPoint) -> Result<Option<RecordDelivery>> {
        let (store, StreamPoint { broker_epoch, next_sequence }) = (&*self.env.store, place);
        if !self.is_fast() {
            let record = self.log.record(store, next_sequence)?.filter(|_| broker_epoch == 0);
            return Ok(record.map(|record| record.delivery(Bytes32::ZERO)));
        }
        let Some(record) = RECORDS.get(store, (broker_epoch, next_sequence))? else { return Ok(None) };
        Ok(Some(record.into_delivery(Bytes32::ZERO, next_sequence, self.broker.watermark_of(broker_epoch)?)))
    }

    /// Appends each order to its lane, and erases the part of the lane that it names. No read then gives that part.
    /// Returns the time by which the storage has no remains of it. `None` if it may keep them for ever.
    ///
    /// # Errors
    /// When the store fails. The call can be repeated.
    pub async fn erase(self: &Arc<Self>, orders: Vec<Order>) -> Result<Option<u64>> {
        let one_at_a_time = self.lane_changes.lock().await;
        for order in orders {
            self.append_order(&order).await?;
            let exchange = Arc::clone(self);
            self.env.clock.write(move || exchange.carry_out(&order)).await?;
            self.env.signal.raise();
        }
        drop(one_at_a_time);
        let exchange = Arc::clone(self);
        self.env.clock.write(move || exchange.rewrite_if_small()).await
    }

    /// A closed or full lane takes the order too. A stream that signs nothing more only stores it.
    async fn append_order(&self, order: &Order) -> Result<()> {
        let (stream, store) = (self.env.stream(), &*self.env.store);
        if erasure::contains(store, order)? {
            return Ok(());
        }
        let insert = |transaction: &Transaction<'_>| erasure::insert(transaction, order);
        if stream.status != StreamStatus::Active || store.loss().is_some() || !self.lanes.exists(&order.lane_id)? {
            return self.env.clock.write_here(|| store.write(insert));
        }
        let record = erasure::record_of(order, stream.encryption_generation)?;
        if self.is_fast() {
            return self.broker.append_event(record, |transaction, _| insert(transaction)).await;
        }
        let append = |transaction: &Transaction<'_>| {
            self.log.append_in(transaction, record, Member::NOBODY)?;
            insert(transaction)
        };
        self.env.clock.write_here(|| store.write(append))
    }

    fn carry_out(&self, order: &Order) -> Result<()> {
        let lane = order.lane_id;
        match &order.target {
            Target::Files(hashes) => files::erase(&self.env, lane, hashes),
            Target::Edits(_) => Ok(()),
            Target::Through(last) => {
                files::delete_lanes(&self.env, &[lane])?;
                self.env.store.write(|transaction| retention::delete(transaction, lane))?;
                retention::sweep(&self.env, lane)?;
                self.broker.unpublished.touch(lane);
                erasure::erase_fast_lane(&self.broker, order, *last)
            }
            // Such an order is only for devices, and names records of a replaced stream.
            Target::Records(_) if !self.lanes.exists(&lane)? => Ok(()),
            Target::Records(records) if self.is_fast() => {
                erasure::erase_fast_records(&self.broker, order, records)?;
                self.broker.unpublished.mark_erased(lane);
                Ok(())
            }
            Target::Records(records) => {
                self.env.store.write(|transaction| self.erase_standard_in(transaction, order, records))?;
                self.log.unpublished.mark_erased(lane);
                Ok(())
            }
        }
    }

    fn erase_standard_in(&self, transaction: &Transaction<'_>, order: &Order, records: &[NamedRecord]) -> Result<()> {
        // The end of a job is signed.
        let may_sign = self.env.store.loss().is_none();
        for NamedRecord { place, .. } in records {
            if self.log.erase_in(transaction, place.next_sequence, order)? && may_sign {
                self.groups.end_record_in(transaction, order.lane_id, place.next_sequence)?;
            }
        }
        Ok(())
    }
}
