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
use crate::batches;
use crate::broker::Broker;
use crate::lane_index::BATCHES;
use crate::statements::{self, through};
use crate::table::Table;

/// The last batch of each lane that an old snapshot covers, until the owner has answered for it.
pub(super) const DUE: Table<Bytes32, Place> = Table::new("hideable-edits");
/// The last batch of each lane that the owner has read for its statements.
pub(super) const CHECKED: Table<Bytes32, Place> = Table::new("checked-edits");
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

    /// The lane's last batch with a record that is hidden from it.
    pub(crate) fn hidden_through(self, broker: &Broker, lane: &Bytes32) -> Result<Option<Place>> {
        let statement = broker.statements.get(lane).filter(|_| !self.has_old_edits);
        let Some(last) = statement.as_ref().and_then(through) else { return Ok(None) };
        // A statement ends within a batch if a later record of that batch is no edit.
        let batch = batches::checkpoint_covering(&*broker.env.store, last.epoch, last.sequence)?;
        Ok(Some(batch.filter(|it| it.first_sequence <= last.sequence).as_ref().map_or(last, Place::of)))
    }

    /// The record with the hash of its payload and the statement, if it is hidden.
    pub(crate) fn show(self, broker: &Broker, mut record: RecordDelivery) -> Result<RecordDelivery> {
        if self.has_old_edits {
            return Ok(record);
        }
        let point = StreamPoint::before(record.record_id);
        let statement = broker.statements.find(&*broker.env.store, record.header.lane_id, point)?;
        if let Some(statement) = statement.filter(|_| record.payload.is_content(&record.header)) {
            record.payload.erase(record.record_id, &record.header, &statement);
        }
        Ok(record)
    }
}

/// Notes that a snapshot at `place` is older than the history.
pub(super) fn note_old_snapshot(transaction: &Transaction<'_>, lane: Bytes32, place: Place) -> Result<()> {
    let last = BATCHES.last(transaction, place.keys_through(lane))?.map(|((_, place), _)| place);
    let known = CHECKED.get(transaction, lane)?.max(DUE.get(transaction, lane)?);
    if let Some(last) = last.filter(|_| last > known) {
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
    let store = &*broker.env.store;
    let describe = |row: Result<(Bytes32, Place)>| {
        let (lane, place) = row?;
        Ok(serde_json::json!({
            "lane": lane.to_string(),
            "through": text(Some(place)),
            "checked": text(CHECKED.get(store, lane)?),
            "statement": broker.statements.get(&lane).map(|it| hex::encode(it.to_bytes())),
        }))
    };
    let lanes = DUE.all(store).take(LISTED_LANES).map(describe);
    Ok(serde_json::json!({ "lanes": lanes.collect::<Result<Vec<_>>>()? }))
}

#[derive(Deserialize)]
struct Answer {
    lane: String,
    /// In the order of the lane.
    statements: Vec<String>,
    /// The owner has stated all edits through this batch.
    checked: String,
    /// The owner will state no more through this place. It is empty while the owner continues.
    settled: String,
}

/// Takes the owner's answer for one lane. An older statement than the stored one changes nothing.
///
/// # Errors
/// For a malformed answer, and when the store fails.
pub fn hide(broker: &Broker, body: &[u8]) -> Result<(), Denied> {
    let Answer { lane, statements, checked, settled } = serde_json::from_slice(body).map_err(Denied::malformed)?;
    let (lane, checked, settled) =
        (parse_lane(&lane)?, parse_place(checked.as_bytes())?, parse_place(settled.as_bytes())?);
    let decode = |text: &String| {
        let order = Order::from_bytes(&hex::decode(text).ok()?).ok()?;
        (order.lane_id == lane && through(&order).is_some()).then_some(order)
    };
    let wrong = || Denied::malformed("a statement is not about the edits of this lane");
    let given = statements.iter().map(decode).collect::<Option<Vec<_>>>().ok_or_else(wrong)?;
    let stored = broker.env.store.write(|transaction| {
        if DUE.get(transaction, lane)? <= settled {
            DUE.delete(transaction, lane);
        }
        if let Some(checked) = checked.max(CHECKED.get(transaction, lane)?) {
            CHECKED.put(transaction, lane, &checked);
        }
        let mut last = None;
        for statement in given {
            if statements::store(transaction, &statement)? {
                last = Some(statement);
            }
        }
        anyhow::Ok(last)
    })?;
    stored.into_iter().for_each(|statement| broker.statements.add(statement));
    Ok(())
}
