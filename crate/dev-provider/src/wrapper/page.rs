//! Range reads while the provider tells a lie of the session. An honest page would lead a client past that lie.

use anyhow::Result;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart};
use remuda_wire::{Bytes32, List};

use crate::lie::BentBatch;
use crate::served::Served;

/// Tells the lie in the page, or leaves the page's records to the session.
pub(super) fn bend(served: &Served, holder: &Bytes32, query: &RangeQuery, page: &mut RangePage) -> Result<()> {
    if query.until.is_some() || query.start == RangeStart::Last(0) || page.end == RangeEnd::Diverged {
        return Ok(());
    }
    // The session of a fast stream may start after these records.
    if served.exchange.env.stream().delivery_class == DeliveryClass::Fast {
        page.entries = List::new(bend_batches(served, holder, query, page.entries.to_vec())?)?;
    } else if !matches!(query.start, RangeStart::Last(_)) {
        (page.entries, page.backlog, page.end) = (List::new(Vec::new())?, 0, RangeEnd::Done);
    }
    Ok(())
}

fn bend_batches(
    served: &Served,
    holder: &Bytes32,
    query: &RangeQuery,
    honest: Vec<RangeEntry>,
) -> Result<Vec<RangeEntry>> {
    let Served { liar, keys, exchange, .. } = served;
    let mut sent = Vec::new();
    for entries in honest.split_inclusive(|entry| matches!(entry, RangeEntry::Checkpoint(_))) {
        let batch = match entries.last() {
            Some(RangeEntry::Checkpoint(frame)) if liar.is_armed(holder) => {
                exchange.broker.batch_covering(frame.receipt.broker_epoch, frame.receipt.last_sequence)?
            }
            _ => None,
        };
        liar.count(holder);
        let Some(mut batch) = batch.map(|batch| BentBatch::new(batch, Bytes32::ZERO, query.scope.clone(), None)) else {
            sent.extend_from_slice(entries);
            continue;
        };
        for entry in entries.iter().cloned() {
            match entry {
                RangeEntry::Record(record) => {
                    sent.extend(
                        batch.bend_record(liar, keys, &exchange.env, record)?.into_iter().map(RangeEntry::Record),
                    );
                }
                RangeEntry::Checkpoint(mut frame) => {
                    sent.extend(batch.bend_checkpoint(liar, keys, &mut frame)?.map(RangeEntry::Record));
                    sent.push(RangeEntry::Checkpoint(frame));
                }
                other => sent.push(other),
            }
        }
    }
    Ok(sent)
}
