//! The lanes that have changed since the caller last asked. It is only in memory, so an append writes nothing for it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use remuda_wire::erasure::{Order, Target};
use remuda_wire::record::{RecordHeader, RecordKind};
use remuda_wire::{object, Bytes32, Payload};

use crate::lane_index::Place;

object! {
    /// The last application record of a lane that has its content. A standard stream has the epoch zero.
    pub struct LastRecord {
        place: Place,
        message_id: Bytes32,
        committed_at_ms: u64,
    }
}

impl LastRecord {
    /// `None` for a provider event, an erased record or an order.
    pub(crate) fn of(header: &RecordHeader, payload: &Payload, place: Place, committed_at_ms: u64) -> Option<Self> {
        let message_id = header.client_message_id;
        let has_content = header.kind == RecordKind::Application && payload.is_content(header);
        has_content.then_some(Self { place, message_id, committed_at_ms })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Changed {
    /// The last durable record, if there is a new one.
    pub through: Option<Place>,
    /// A lane without a record has only changed its state.
    pub lanes: BTreeMap<Bytes32, Option<LastRecord>>,
    /// The lanes whose last record may have been erased.
    pub erased: BTreeSet<Bytes32>,
    /// The record of each lane's last order.
    pub orders: BTreeMap<Bytes32, LastRecord>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Unpublished {
    changed: Arc<Mutex<Changed>>,
    /// The last record of each lane that has got one since the stream opened.
    ends: Arc<Mutex<BTreeMap<Bytes32, Place>>>,
}

impl Unpublished {
    /// Takes each record once it is durable, in order.
    pub fn add(&self, header: &RecordHeader, payload: &Payload, place: Place, committed_at_ms: u64) {
        let mut changed = self.changed.lock().unwrap_or_else(PoisonError::into_inner);
        changed.through = Some(place);
        self.ends.lock().unwrap_or_else(PoisonError::into_inner).insert(header.lane_id, place);
        if let Some(last) = LastRecord::of(header, payload, place, committed_at_ms) {
            changed.lanes.insert(header.lane_id, Some(last));
        } else if Order::in_record(header, payload).is_some_and(|order| matches!(order.target, Target::Records(_))) {
            let message_id = header.client_message_id;
            changed.orders.insert(header.lane_id, LastRecord { place, message_id, committed_at_ms });
        }
    }

    /// Takes a lane that has become a document, or was deleted.
    pub fn touch(&self, lane: Bytes32) {
        self.changed.lock().unwrap_or_else(PoisonError::into_inner).lanes.entry(lane).or_default();
    }

    /// Takes a lane that has had records erased.
    pub fn mark_erased(&self, lane: Bytes32) {
        self.changed.lock().unwrap_or_else(PoisonError::into_inner).erased.insert(lane);
    }

    /// The lanes that have got a record after `place` since the stream opened, and the last record since then.
    pub fn lanes_after(&self, place: Option<Place>) -> (Vec<Bytes32>, Option<Place>) {
        let ends = self.ends.lock().unwrap_or_else(PoisonError::into_inner);
        let lanes = ends.iter().filter(|(_, end)| Some(**end) > place).map(|(lane, _)| *lane);
        (lanes.collect(), ends.values().max().copied())
    }

    pub fn take(&self) -> Changed {
        std::mem::take(&mut *self.changed.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
