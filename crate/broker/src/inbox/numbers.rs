//! Numbers the messages of each lane that an inbox has named. A count is then the difference of two numbers.

use anyhow::Result;
use remuda_store::{Read, Store, Transaction};
use remuda_wire::Bytes32;

use super::marks;
use super::records::{following, Kind, Lane};
use crate::lane_index::Place;
use crate::table::{Step, Table};

/// The number of each retained message in its lane, erased ones included.
const NUMBERS: Table<(Bytes32, Place), u64> = Table::new("message-numbers");
/// The numbered messages that are erased.
const ERASED: Table<(Bytes32, Place), bool> = Table::new("erased-messages");
/// The end of each lane's last numbered part.
const THROUGH: Table<Bytes32, Place> = Table::new("numbered-lanes");

/// Whether a request has numbered messages of this lane.
pub(super) fn has_lane(source: &dyn Read, lane: Bytes32) -> Result<bool> {
    Ok(THROUGH.get(source, lane)?.is_some())
}

/// Numbers the new messages of these lanes, and forgets the expired ones. It writes nothing if there are neither.
pub(super) fn update(store: &Store, lanes: &[Lane]) -> Result<()> {
    let mut due = Vec::new();
    for lane in lanes {
        if THROUGH.get(store, lane.id)? < lane.end(store)? || first_expired(store, *lane)?.is_some() {
            due.push(*lane);
        }
    }
    if due.is_empty() {
        return Ok(());
    }
    let work = |transaction: &Transaction<'_>, step: &mut Step| {
        while let Some(lane) = due.last().filter(|_| !step.is_full()) {
            forget_expired(transaction, *lane, step)?;
            number_new(transaction, *lane, step)?;
            due.pop_if(|_| !step.is_full());
        }
        Ok(())
    };
    Step::repeat(store, work).map(drop)
}

/// The lane's oldest numbered message, if it has expired.
fn first_expired(source: &dyn Read, lane: Lane) -> Result<Option<Place>> {
    let Some(((_, oldest), _)) = NUMBERS.first(source, Place::LAST.keys_through(lane.id))? else { return Ok(None) };
    Ok((!lane.has_record(source, oldest)?).then_some(oldest))
}

fn forget_expired(transaction: &Transaction<'_>, lane: Lane, step: &mut Step) -> Result<()> {
    while let Some(place) = first_expired(transaction, lane)?.filter(|_| !step.is_full()) {
        NUMBERS.delete(transaction, (lane.id, place));
        ERASED.delete(transaction, (lane.id, place));
        step.spend(0);
    }
    Ok(())
}

fn number_new(transaction: &Transaction<'_>, lane: Lane, step: &mut Step) -> Result<()> {
    let mut through = THROUGH.get(transaction, lane.id)?;
    let mut number = NUMBERS.last(transaction, Place::LAST.keys_through(lane.id))?.map_or(0, |(_, number)| number);
    for part in lane.parts(transaction, through) {
        if step.is_full() {
            break;
        }
        let part = part?;
        for (place, kind) in lane.records(transaction, part.end)? {
            let erased = match kind {
                Kind::Other => continue,
                Kind::Order(places) => places,
                Kind::Message | Kind::Erased => {
                    number += 1;
                    NUMBERS.put(transaction, (lane.id, place), &number);
                    step.spend(0);
                    Vec::from_iter(matches!(kind, Kind::Erased).then_some(place))
                }
            };
            for place in erased {
                note_erased(transaction, lane, place)?;
            }
        }
        for (member, place) in marks::of_senders(&part, through) {
            marks::advance(transaction, lane.id, member, place)?;
        }
        through = Some(part.end);
        THROUGH.put(transaction, lane.id, &part.end);
        step.spend(0);
    }
    Ok(())
}

fn note_erased(transaction: &Transaction<'_>, lane: Lane, place: Place) -> Result<()> {
    if NUMBERS.get(transaction, (lane.id, place))?.is_some() {
        ERASED.put(transaction, (lane.id, place), &true);
    }
    Ok(())
}

/// The number of messages after a mark that are not erased.
pub(super) fn count_after(source: &dyn Read, lane: Bytes32, mark: Option<Place>) -> Result<u64> {
    let keys = (lane, following(mark))..=(lane, Place::LAST);
    let Some((_, first)) = NUMBERS.first(source, keys.clone())? else { return Ok(0) };
    let last = NUMBERS.last(source, keys.clone())?.map_or(first, |(_, number)| number);
    let erased = ERASED.range(source, keys).try_fold(0, |count, row| row.map(|_| count + 1))?;
    Ok((last + 1).saturating_sub(first + erased))
}
