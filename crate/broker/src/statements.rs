//! The owner's statements about the old edits of documents. `documents/hiding.rs` applies them.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

use anyhow::Result;
use remuda_store::Read;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::Bytes32;

use crate::lane_index::Place;
use crate::table::Table;

/// The last statement about each lane.
pub(crate) const STATEMENTS: Table<Bytes32, Order> = Table::new("hidden-edits");

/// The statements of one stream. Each delivery looks here, so they are in memory.
#[derive(Debug)]
pub(crate) struct Statements(RwLock<BTreeMap<Bytes32, Order>>);

impl Statements {
    pub fn read(source: &dyn Read) -> Result<Self> {
        Ok(Self(RwLock::new(STATEMENTS.all(source).collect::<Result<_>>()?)))
    }

    pub fn get(&self, lane: &Bytes32) -> Option<Order> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(lane).cloned()
    }

    /// Takes a stored statement, unless a later one has overtaken it.
    pub fn add(&self, statement: Order) {
        let mut all = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if through(&statement) > all.get(&statement.lane_id).and_then(through) {
            all.insert(statement.lane_id, statement);
        }
    }
}

/// The last batch that a statement covers. `None` for an erasure order.
pub(crate) const fn through(statement: &Order) -> Option<Place> {
    let Target::Edits(edits) = &statement.target else { return None };
    Some(Place { epoch: edits.last.broker_epoch, sequence: edits.last.next_sequence })
}
