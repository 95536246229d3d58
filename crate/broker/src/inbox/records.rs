//! One lane's retained records, on both classes.

use anyhow::Result;
use remuda_store::Read;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::companion::companion_of;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::record::{RecordHeader, RecordKind};
use remuda_wire::{Bytes32, Payload};

use crate::batches::{CHECKPOINTS, RECORDS};
use crate::env::Env;
use crate::lane_index::{Place, BATCHES};
use crate::log::{LogOf, LANES, LOG};
use crate::quota::{stored_member, Member};

const MAIN: u8 = LogOf::Main.number();

/// The meaning of a record for a count.
pub(super) enum Kind {
    Message,
    Erased,
    /// An order that erases the records at these places.
    Order(Vec<Place>),
    Other,
}

impl Kind {
    fn of(header: &RecordHeader, payload: &Payload) -> Self {
        if let Some(order) = Order::in_record(header, payload) {
            let Target::Records(records) = order.target else { return Self::Other };
            let places =
                records.iter().map(|it| Place { epoch: it.place.broker_epoch, sequence: it.place.next_sequence });
            return Self::Order(places.collect());
        }
        match header.kind {
            RecordKind::Application if payload.is_content(header) => Self::Message,
            RecordKind::Application => Self::Erased,
            _ => Self::Other,
        }
    }
}

/// A lane's part of one batch, or one record of a standard stream.
pub(super) struct Part {
    pub end: Place,
    pub senders: Vec<Member>,
}

#[derive(Clone, Copy)]
pub(super) struct Lane {
    pub id: Bytes32,
    is_fast: bool,
}

impl Lane {
    pub fn new(env: &Env, id: Bytes32) -> Self {
        Self { id, is_fast: env.stream().delivery_class == DeliveryClass::Fast }
    }

    pub fn companion(self) -> Self {
        Self { id: companion_of(&self.id), ..self }
    }

    /// The parts that end after `after`, ascending.
    pub fn parts<'a>(self, source: &'a dyn Read, after: Option<Place>) -> Box<dyn Iterator<Item = Result<Part>> + 'a> {
        let first = following(after);
        if self.is_fast {
            let rows = BATCHES.range(source, (self.id, first)..=(self.id, Place::LAST));
            return Box::new(rows.map(|row| row.map(|((_, end), entry)| Part { end, senders: entry.members() })));
        }
        let rows = LANES.range(source, (MAIN, self.id, first.sequence)..=(MAIN, self.id, u64::MAX));
        Box::new(rows.map(|row| {
            let ((_, _, sequence), sender) = row?;
            Ok(Part { end: Place { epoch: 0, sequence }, senders: vec![stored_member(&sender.0)?] })
        }))
    }

    /// The end of the first part.
    pub fn start(self, source: &dyn Read) -> Result<Option<Place>> {
        Ok(self.parts(source, None).next().transpose()?.map(|part| part.end))
    }

    /// The end of the last part.
    pub fn end(self, source: &dyn Read) -> Result<Option<Place>> {
        if self.is_fast {
            return Ok(BATCHES.last(source, Place::LAST.keys_through(self.id))?.map(|((_, end), _)| end));
        }
        let last = LANES.last(source, (MAIN, self.id, 0)..=(MAIN, self.id, u64::MAX))?;
        Ok(last.map(|((_, _, sequence), _)| Place { epoch: 0, sequence }))
    }

    /// Whether the record at this place is retained.
    pub fn has_record(self, source: &dyn Read, place: Place) -> Result<bool> {
        if self.is_fast {
            return Ok(RECORDS.get(source, (place.epoch, place.sequence))?.is_some());
        }
        Ok(LANES.get(source, (MAIN, self.id, place.sequence))?.is_some())
    }

    /// The lane's records in the part that ends at `end`. It has none once the part has expired.
    pub fn records(self, source: &dyn Read, end: Place) -> Result<Vec<(Place, Kind)>> {
        if !self.is_fast {
            let record = LOG.get(source, (MAIN, end.sequence))?;
            return Ok(record.iter().map(|it| (end, Kind::of(&it.header, &it.payload))).collect());
        }
        let Some(receipt) = CHECKPOINTS.get(source, (end.epoch, end.sequence))? else { return Ok(Vec::new()) };
        let mut records = Vec::new();
        for row in RECORDS.range(source, (end.epoch, receipt.first_sequence)..=(end.epoch, end.sequence)) {
            let ((epoch, sequence), record) = row?;
            if record.header.lane_id == self.id {
                records.push((Place { epoch, sequence }, Kind::of(&record.header, &record.payload)));
            }
        }
        Ok(records)
    }
}

/// The first place after this one, or the first of all.
pub(super) fn following(place: Option<Place>) -> Place {
    place.map_or(Place::FIRST, |place| Place { sequence: place.sequence.saturating_add(1), ..place })
}
