//! Members do not get the old edits of a document, which hold its deleted text (`spec/SNAPSHOTS.md`). Nothing is deleted.
//!
//! Any writer can upload a snapshot for a chat, so edits are hidden only under the owner's signed statement.

use anyhow::Result;
use remuda_store::{Read, Transaction};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::Order;
use remuda_wire::grant::StreamGrant;
use remuda_wire::grant_flags::{self, OLD_EDITS, OWNER, SERVER};
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Canonical};
use serde::Deserialize;

use super::{parse_lane, parse_place, text, Denied, Place};
use crate::broker::Broker;
use crate::lane_index::BATCHES;
use crate::statements::{through, STATEMENTS};
use crate::table::Table;

/// The last batch of each lane that an old snapshot covers, until the owner has answered for it.
const DUE: Table<Bytes32, Place> = Table::new("hideable-edits");
const LISTED_LANES: usize = 16;

/// Which edits a grant gets.
#[derive(Clone, Copy, Debug)]
pub struct Sight {
    has_old_edits: bool,
}

impl Sight {
    /// The owner and its server get every edit.
    pub fn of(grant: &StreamGrant) -> Self {
        Self { has_old_edits: grant_flags::of(&grant.grant_nonce) & (OWNER | SERVER | OLD_EDITS) != 0 }
    }

    fn statement(self, broker: &Broker, lane: &Bytes32) -> Option<Order> {
        (!self.has_old_edits).then(|| broker.statements.get(lane)).flatten()
    }

    /// The lane's last batch that is hidden from it.
    pub(crate) fn hidden_through(self, broker: &Broker, lane: &Bytes32) -> Option<Place> {
        self.statement(broker, lane).as_ref().and_then(through)
    }

    /// The record with the hash of its payload and the statement, if it is hidden.
    pub(crate) fn show(self, broker: &Broker, mut record: RecordDelivery) -> RecordDelivery {
        let statement = self.statement(broker, &record.header.lane_id);
        if let Some(statement) = statement.filter(|_| record.payload.is_content(&record.header)) {
            record.payload.erase(record.record_id, &record.header, &statement);
        }
        record
    }
}

/// Notes that a snapshot at `place` is older than the history.
pub(super) fn note_old_snapshot(transaction: &Transaction<'_>, lane: Bytes32, place: Place) -> Result<()> {
    let last = BATCHES.last(transaction, place.keys_through(lane))?.map(|((_, place), _)| place);
    let hidden = STATEMENTS.get(transaction, lane)?.as_ref().and_then(through);
    if let Some(last) = last.filter(|_| last > hidden) {
        DUE.put(transaction, lane, &last);
    }
    Ok(())
}

/// The end of the latest batch that the owner is about to be asked for.
pub(crate) fn due_through(source: &dyn Read) -> Result<Option<StreamPoint>> {
    let places = DUE.all(source).take(LISTED_LANES).map(|row| Ok(row?.1.start().next()));
    Ok(places.collect::<Result<Vec<_>>>()?.into_iter().max())
}

/// The first lanes that wait for the owner, with its last statement about each.
///
/// # Errors
/// When the store fails.
pub fn due(broker: &Broker) -> Result<serde_json::Value> {
    let describe = |(lane, place): (Bytes32, Place)| {
        let statement = broker.statements.get(&lane).map(|it| hex::encode(it.to_bytes()));
        serde_json::json!({ "lane": lane.to_string(), "through": text(Some(place)), "statement": statement })
    };
    let lanes = DUE.all(&*broker.env.store).take(LISTED_LANES).map(|row| row.map(describe));
    Ok(serde_json::json!({ "lanes": lanes.collect::<Result<Vec<_>>>()? }))
}

#[derive(Deserialize)]
struct Answer {
    lane: String,
    statement: Option<String>,
    /// The owner will state no more through this place. It is empty while the owner continues.
    settled: String,
}

/// Takes the owner's answer for one lane. An older statement than the stored one changes nothing.
///
/// # Errors
/// For a malformed answer, and when the store fails.
pub fn hide(broker: &Broker, body: &[u8]) -> Result<(), Denied> {
    let Answer { lane, statement, settled } = serde_json::from_slice(body).map_err(Denied::malformed)?;
    let (lane, settled) = (parse_lane(&lane)?, parse_place(settled.as_bytes())?);
    let decode = |text| {
        let order = Order::from_bytes(&hex::decode(text).ok()?).ok()?;
        (order.lane_id == lane && through(&order).is_some()).then_some(order)
    };
    let wrong = || Denied::malformed("the statement is not about the edits of this lane");
    let statement = statement.map(|text| decode(text).ok_or_else(wrong)).transpose()?;
    let stored = broker.env.store.write(|transaction| {
        if DUE.get(transaction, lane)? <= settled {
            DUE.delete(transaction, lane);
        }
        let known = STATEMENTS.get(transaction, lane)?;
        let newer = statement.filter(|it| through(it) > known.as_ref().and_then(through));
        newer.iter().for_each(|statement| STATEMENTS.put(transaction, lane, statement));
        anyhow::Ok(newer)
    })?;
    stored.into_iter().for_each(|statement| broker.statements.add(statement));
    Ok(())
}
