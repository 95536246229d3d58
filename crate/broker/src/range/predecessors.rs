//! The signed objects before a page. They date its floor, show where each lane of a standard stream starts, or contradict
//! a position that the provider lacks.

use anyhow::{ensure, Context, Result};
use remuda_wire::audit::HeldObject;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, StreamPoint};
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, List};
use serde::Serialize;

use super::standard::last_before;
use crate::batches::{self, CHECKPOINTS, FLOORS};
use crate::claim;
use crate::documents::Denied;
use crate::exchange::Exchange;

const MOVED: &str = "the floor moved while it was read";

/// Adds the predecessors to a page of [`super::read`]. `request` is the digest that the holder has signed.
///
/// # Errors
/// When the store fails, or records have expired since the page was read.
pub fn add_predecessors(
    exchange: &Exchange,
    request: Bytes32,
    query: &RangeQuery,
    page: RangePage,
) -> Result<RangePage, Denied> {
    let (objects, claim) = match (&page.end, &query.start) {
        (RangeEnd::Diverged, RangeStart::Resume(position)) => {
            (rival(exchange, position.point)?.into_iter().collect(), claim::sign(exchange, request, &[])?)
        }
        _ => (predecessors(exchange, query, &page)?, None),
    };
    let added = objects.into_iter().map(RangeEntry::Predecessor).chain(claim.map(RangeEntry::Skip));
    let entries = page.entries.into_vec().into_iter().chain(added);
    Ok(RangePage { entries: List::new(entries.collect()).map_err(anyhow::Error::from)?, ..page })
}

/// The receipt that has the place before `position`, or the transition that ended its epoch earlier.
fn rival(exchange: &Exchange, position: StreamPoint) -> Result<Option<HeldObject>> {
    let (store, epoch) = (&*exchange.env.store, position.broker_epoch);
    let Some(last) = position.next_sequence.checked_sub(1) else { return Ok(None) };
    if exchange.env.stream().delivery_class == DeliveryClass::Standard {
        return Ok(exchange.log_of(&exchange.env.stream_id()).receipt(store, last)?.map(HeldObject::from));
    }
    let has_ended = epoch < exchange.broker.head().borrow().epoch;
    Ok(match batches::checkpoint_covering(store, epoch, last)? {
        Some(receipt) => Some(receipt.into()),
        None if has_ended => Some(exchange.broker.transition(epoch + 1)?.into()),
        None => None,
    })
}

fn predecessors(exchange: &Exchange, query: &RangeQuery, page: &RangePage) -> Result<Vec<HeldObject>> {
    let (store, log) = (&*exchange.env.store, exchange.log_of(&exchange.env.stream_id()));
    let is_last = matches!(query.start, RangeStart::Last(_));
    let (start, named) = match (&page.end, page.entries.first()) {
        (RangeEnd::Floor(HeldObject::FastRetentionAnchor(anchor)), _) => {
            let last = (anchor.broker_epoch, anchor.first_retained_sequence.saturating_sub(1));
            return Ok(vec![CHECKPOINTS.get(store, last)?.context(MOVED)?.into()]);
        }
        (RangeEnd::Floor(HeldObject::StandardRetentionAnchor(anchor)), _) => {
            let named = log.last_behind(store, anchor)?;
            // A floor that has moved has lost its receipt too, and must not pass for one of an earlier release.
            let is_dated = matches!(named, HeldObject::AppendReceipt(_));
            ensure!(is_dated || log.floor_above(store, &query.scope, 0)?.as_ref() == Some(anchor), MOVED);
            (anchor.first_retained_sequence, Some(named))
        }
        (_, Some(RangeEntry::Record(first))) if is_last && first.append_receipt.is_some() => {
            (first.record_id.sequence(), None)
        }
        (RangeEnd::Head(HeldObject::AppendReceipt(latest)), _) => (latest.record_id.sequence().saturating_add(1), None),
        _ => return Ok(Vec::new()),
    };
    let mut objects = Vec::new();
    for lane in query.scope.lanes().filter(|lanes| lanes.len() > 1).unwrap_or_default() {
        if let Some(sequence) = last_before(&log, &LaneScope::Exact(*lane), start, 1)?.pop() {
            objects.push(log.receipt(store, sequence)?.context(MOVED)?.into());
        } else if let Some(anchor) = log.lane_floor(store, *lane)? {
            objects.push(log.last_behind(store, &anchor)?);
            ensure!(anchor.first_retained_sequence <= start && log.lane_floor(store, *lane)? == Some(anchor), MOVED);
        }
    }
    objects.extend(named);
    Ok(objects)
}

/// The answer of the route `expiry`. The owner of a stream from an earlier release stores it once.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Expiry {
    /// Only records from before this time have expired. Zero if none has.
    removed_before_ms: u64,
    /// The floors of a standard stream through this sequence may lack their receipts.
    undated_floor: u64,
    /// The epoch and the first retained sequence of the last floor, as 32 hexadecimal digits. Empty without a floor.
    floor: String,
}

/// What has expired so far.
///
/// # Errors
/// When the store fails, or records expire during the read.
pub fn expiry(exchange: &Exchange) -> Result<Expiry> {
    let (store, log) = (&*exchange.env.store, exchange.log_of(&exchange.env.stream_id()));
    if let Some((epoch, anchor)) = FLOORS.last(store, 0..=u64::MAX)? {
        let last = CHECKPOINTS.get(store, (epoch, anchor.first_retained_sequence.saturating_sub(1)))?.context(MOVED)?;
        let floor = format!("{epoch:016x}{:016x}", anchor.first_retained_sequence);
        return Ok(Expiry { removed_before_ms: last.committed_at_ms + 1, undated_floor: 0, floor });
    }
    let Some(anchor) = log.floor_above(store, &LaneScope::Any, 0)? else { return Ok(Expiry::default()) };
    // The expired records are older than their floor, and than the first retained record.
    let next_ms = log.receipt(store, anchor.first_retained_sequence)?.map_or(u64::MAX, |it| it.committed_at_ms);
    let removed_before_ms = anchor.committed_at_ms.min(next_ms) + 1;
    let floor = format!("{:032x}", anchor.first_retained_sequence);
    Ok(Expiry { removed_before_ms, undated_floor: anchor.first_retained_sequence, floor })
}
