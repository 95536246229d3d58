//! The owner's statements about the old edits of documents. `documents/hiding.rs` applies them.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::erasure::{Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use crate::lane_index::{LaneState, Place};
use crate::table::Table;

/// The last statement about each lane.
const STATEMENTS: Table<Bytes32, Order> = Table::new("hidden-edits");
/// The others, by their lane and first place. Each record that is no edit ends a statement, so a writer can cause many.
const EARLIER: Table<(Bytes32, Place), Order> = Table::new("earlier-hidden-edits");

/// The last statements of one stream. Each delivery looks here, so they are in memory.
#[derive(Debug)]
pub(crate) struct Statements(RwLock<BTreeMap<Bytes32, Order>>);

impl Statements {
    pub fn read(source: &dyn Read) -> Result<Self> {
        Ok(Self(RwLock::new(STATEMENTS.all(source).collect::<Result<_>>()?)))
    }

    pub fn get(&self, lane: &Bytes32) -> Option<Order> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(lane).cloned()
    }

    /// The only statement that can cover the lane's record after `point`.
    pub fn find(&self, source: &dyn Read, lane: Bytes32, point: StreamPoint) -> Result<Option<Order>> {
        let (last, place) = (self.get(&lane), place_after(point));
        if last.as_ref().and_then(start) <= Some(place) {
            return Ok(last);
        }
        Ok(EARLIER.last(source, place.keys_through(lane))?.map(|(_, statement)| statement))
    }

    /// Takes a stored statement, unless a later one has overtaken it.
    pub fn add(&self, statement: Order) {
        let mut all = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if through(&statement) > all.get(&statement.lane_id).and_then(through) {
            all.insert(statement.lane_id, statement);
        }
    }
}

/// Stores a statement that ends after the lane's last one. Returns whether it does.
pub(crate) fn store(transaction: &Transaction<'_>, statement: &Order) -> Result<bool> {
    let lane = statement.lane_id;
    if let Some(known) = STATEMENTS.get(transaction, lane)? {
        if through(statement) <= through(&known) {
            return Ok(false);
        }
        let is_needed =
            start(&known) < start(statement) && through(&known) > LaneState::read(transaction, lane)?.expired;
        if let Some(first) = start(&known).filter(|_| is_needed) {
            EARLIER.put(transaction, (lane, first), &known);
        }
    }
    STATEMENTS.put(transaction, lane, statement);
    Ok(true)
}

const fn start(statement: &Order) -> Option<Place> {
    let Target::Edits(edits) = &statement.target else { return None };
    Some(place_after(edits.first))
}

/// The last record that a statement covers. `None` for an erasure order.
pub(crate) const fn through(statement: &Order) -> Option<Place> {
    let Target::Edits(edits) = &statement.target else { return None };
    Some(place_after(edits.last))
}

const fn place_after(point: StreamPoint) -> Place {
    Place { epoch: point.broker_epoch, sequence: point.next_sequence }
}
