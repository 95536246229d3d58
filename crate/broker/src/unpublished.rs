//! The lanes that have changed since the caller last asked. It is only in memory, so an append writes nothing for it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use remuda_wire::record::{RecordHeader, RecordKind};
use remuda_wire::{object, Bytes32};

use crate::lane_index::Place;

object! {
    /// The last application record of a lane. A standard stream has the epoch zero.
    pub struct LastRecord {
        place: Place,
        message_id: Bytes32,
        committed_at_ms: u64,
    }
}

impl LastRecord {
    /// `None` for a provider event.
    pub(crate) fn of(header: &RecordHeader, place: Place, committed_at_ms: u64) -> Option<Self> {
        let message_id = header.client_message_id;
        (header.kind == RecordKind::Application).then_some(Self { place, message_id, committed_at_ms })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Changed {
    /// The last durable record, if there is a new one.
    pub through: Option<Place>,
    /// A lane without a record has only changed its state.
    pub lanes: BTreeMap<Bytes32, Option<LastRecord>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Unpublished(Arc<Mutex<Changed>>);

impl Unpublished {
    /// Takes each record once it is durable, in order.
    pub fn add(&self, header: &RecordHeader, place: Place, committed_at_ms: u64) {
        let mut changed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        changed.through = Some(place);
        if let Some(last) = LastRecord::of(header, place, committed_at_ms) {
            changed.lanes.insert(header.lane_id, Some(last));
        }
    }

    /// Takes a lane that has become a document, or was deleted.
    pub fn touch(&self, lane: Bytes32) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).lanes.entry(lane).or_default();
    }

    pub fn take(&self) -> Changed {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
