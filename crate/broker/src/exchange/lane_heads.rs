//! Where each lane ends, for a caller that keeps a copy outside the stream's store.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::companion::is_companion;
use remuda_wire::{object, Bytes32};

use super::Exchange;
use crate::documents::versions::DELETED;
use crate::lane_index::{LaneState, Place, BATCHES};
use crate::unpublished::{Changed, LastRecord};
use crate::{batches, lane_book, log};

object! {
    /// The end and the state of a lane.
    pub struct LaneHead {
        /// Absent if no application record is retained, or if only the state has changed.
        last: Option<LastRecord>,
        is_document: bool,
        is_deleted: bool,
    }
}

/// The result of [`Exchange::take_heads`].
#[derive(Debug)]
pub struct TakenHeads {
    /// The last record that the heads include, if any has become durable since the last call.
    pub through: Option<Place>,
    /// The heads by lane.
    pub lanes: Vec<(Bytes32, LaneHead)>,
    /// The lanes that have had records erased. Their earlier `last` no longer holds.
    pub erased: BTreeSet<Bytes32>,
    /// The record of each lane's last new order for single records.
    pub orders: BTreeMap<Bytes32, LastRecord>,
}

impl Exchange {
    /// The place of the last durable record.
    ///
    /// # Errors
    /// When the store fails.
    pub fn last_place(&self) -> Result<Option<Place>> {
        let store = &*self.env.store;
        Ok(if self.is_fast() {
            batches::last_checkpoint(store)?.as_ref().map(Place::of)
        } else {
            self.log.state(store)?.next_sequence.checked_sub(1).map(|sequence| Place { epoch: 0, sequence })
        })
    }

    /// The heads of the lanes that have changed since the last call. With `all`, those of every lane that has had content.
    ///
    /// # Errors
    /// When the store fails. The next call then needs `all`.
    pub fn take_heads(&self, all: bool) -> Result<TakenHeads> {
        let store = &*self.env.store;
        let unpublished = if self.is_fast() { &self.broker.unpublished } else { &self.log.unpublished };
        let Changed { through, mut lanes, mut erased, mut orders } = unpublished.take();
        // Edits and reactions are no messages, so they make no lane unread.
        lanes.retain(|lane, _| !is_companion(lane));
        erased.retain(|lane| !is_companion(lane));
        orders.retain(|lane, _| !is_companion(lane));
        for lane in orders.keys() {
            lanes.entry(*lane).or_default();
        }
        for lane in &erased {
            lanes.insert(*lane, self.find_last(*lane)?.flatten());
        }
        if all {
            let listed = lane_book::LANES.all(store).map(|row| row.map(|(lane, _)| lane));
            for lane in listed.chain([Ok(Bytes32::ZERO)]) {
                let lane = lane?;
                lanes.extend(self.find_last(lane)?.map(|last| (lane, last)));
            }
        }
        let head = |(lane, last): (Bytes32, Option<LastRecord>)| -> Result<_> {
            let (state, deletion) = (LaneState::read(store, lane)?, DELETED.get(store, lane)?);
            Ok((lane, LaneHead { last, is_document: state.is_document, is_deleted: deletion.is_some() }))
        };
        Ok(TakenHeads { through, lanes: lanes.into_iter().map(head).collect::<Result<_>>()?, erased, orders })
    }

    pub(super) fn is_fast(&self) -> bool {
        self.env.chain.records().stream.delivery_class == DeliveryClass::Fast
    }

    /// The outer `None` means a lane that has never had content, and the inner one that its records have left retention.
    fn find_last(&self, lane: Bytes32) -> Result<Option<Option<LastRecord>>> {
        if !self.is_fast() {
            return Ok(self.last_standard(lane)?.map(Some));
        }
        if DELETED.get(&*self.env.store, lane)?.is_some() {
            return Ok(Some(None));
        }
        self.last_fast(lane)
    }

    fn last_fast(&self, lane: Bytes32) -> Result<Option<Option<LastRecord>>> {
        let (store, mut through) = (&*self.env.store, Some(Place::LAST));
        while let Some(bound) = through {
            let Some(((_, Place { epoch, sequence }), _)) = BATCHES.last(store, bound.keys_through(lane))? else {
                break;
            };
            let receipt = batches::checkpoint_covering(store, epoch, sequence)?;
            let Some(receipt) = receipt.filter(|it| it.first_sequence <= sequence) else { return Ok(Some(None)) };
            let mut last = None;
            for row in batches::RECORDS.range(store, (epoch, receipt.first_sequence)..=(epoch, sequence)) {
                let ((_, sequence), record) = row?;
                if record.header.lane_id == lane {
                    let place = Place { epoch, sequence };
                    last = LastRecord::of(&record.header, &record.payload, place, receipt.committed_at_ms).or(last);
                }
            }
            if last.is_some() {
                return Ok(Some(last));
            }
            through = match sequence.checked_sub(1) {
                Some(sequence) => Some(Place { epoch, sequence }),
                None => epoch.checked_sub(1).map(|epoch| Place { epoch, sequence: u64::MAX }),
            };
        }
        let state = LaneState::read(store, lane)?;
        Ok(state.expired.or(state.snapshot).map(|_| None))
    }

    fn last_standard(&self, lane: Bytes32) -> Result<Option<LastRecord>> {
        let (store, number, mut through) = (&*self.env.store, self.log.of.number(), Some(u64::MAX));
        while let Some(bound) = through {
            let Some(((_, _, sequence), _)) = log::LANES.last(store, (number, lane, 0)..=(number, lane, bound))? else {
                break;
            };
            let (record, place) = (self.log.record(store, sequence)?, Place { epoch: 0, sequence });
            if let Some(last) =
                record.and_then(|it| LastRecord::of(&it.header, &it.payload, place, it.receipt.committed_at_ms))
            {
                return Ok(Some(last));
            }
            through = sequence.checked_sub(1);
        }
        Ok(None)
    }
}
