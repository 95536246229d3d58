//! The receipts before a page. They date its floor, and show where each lane of a standard stream starts.

use anyhow::{Context, Result};
use remuda_wire::audit::HeldObject;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart};
use remuda_wire::scope::LaneScope;
use remuda_wire::List;

use super::standard::last_before;
use crate::batches::CHECKPOINTS;
use crate::documents::Denied;
use crate::exchange::Exchange;

/// Adds the predecessors to a page of [`super::read`].
///
/// # Errors
/// When the store fails, or records have expired since the page was read.
pub fn add_predecessors(exchange: &Exchange, query: &RangeQuery, page: RangePage) -> Result<RangePage, Denied> {
    let receipts = predecessors(exchange, query, &page)?;
    let entries = page.entries.into_vec().into_iter().chain(receipts.into_iter().map(RangeEntry::Predecessor));
    Ok(RangePage { entries: List::new(entries.collect()).map_err(anyhow::Error::from)?, ..page })
}

fn predecessors(exchange: &Exchange, query: &RangeQuery, page: &RangePage) -> Result<Vec<HeldObject>> {
    const MOVED: &str = "the floor moved while it was read";
    let (store, log) = (&*exchange.env.store, exchange.log_of(&exchange.env.stream_id()));
    let receipt = |sequence: u64| -> Result<HeldObject> { Ok(log.receipt(store, sequence)?.context(MOVED)?.into()) };
    let is_last = matches!(query.start, RangeStart::Last(_));
    let (start, named) = match (&page.end, page.entries.first()) {
        (RangeEnd::Floor(HeldObject::FastRetentionAnchor(anchor)), _) => {
            let last = (anchor.broker_epoch, anchor.first_retained_sequence.saturating_sub(1));
            return Ok(vec![CHECKPOINTS.get(store, last)?.context(MOVED)?.into()]);
        }
        (RangeEnd::Floor(HeldObject::StandardRetentionAnchor(anchor)), _) => {
            (anchor.first_retained_sequence, Some(receipt(anchor.first_retained_sequence.saturating_sub(1))?))
        }
        (_, Some(RangeEntry::Record(first))) if is_last && first.append_receipt.is_some() => {
            (first.record_id.sequence(), None)
        }
        (RangeEnd::Head(HeldObject::AppendReceipt(latest)), _) => (latest.record_id.sequence().saturating_add(1), None),
        _ => return Ok(Vec::new()),
    };
    let mut receipts = Vec::new();
    for lane in query.scope.lanes().filter(|lanes| lanes.len() > 1).unwrap_or_default() {
        let retained = last_before(&log, &LaneScope::Exact(*lane), start, 1)?.pop();
        if let Some(sequence) = retained.or(log.last_expired(store, *lane)?) {
            anyhow::ensure!(sequence < start, MOVED);
            receipts.push(receipt(sequence)?);
        }
    }
    receipts.extend(named);
    Ok(receipts)
}
