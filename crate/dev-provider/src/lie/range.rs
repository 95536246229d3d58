//! Lies about the pages of range reads.

use anyhow::Result;
use remuda_broker::signer::sign;
use remuda_wire::preimage::keccak256;
use remuda_wire::range::{RangeEntry, RangePage};
use remuda_wire::List;

use super::{Liar, Lie};
use crate::keys::DevKeys;

impl Liar {
    /// Bends the second batch of a page, or the second record on a standard stream. A page needs three for that.
    pub(crate) fn bend_page(&self, page: &mut RangePage, keys: &DevKeys) -> Result<()> {
        let ends_batch = |entry: &RangeEntry| match entry {
            RangeEntry::Record(record) => record.append_receipt.is_some(),
            RangeEntry::Checkpoint(_) => true,
            _ => false,
        };
        let mut batches: Vec<_> = page.entries.split_inclusive(ends_batch).map(<[_]>::to_vec).collect();
        if batches.len() < 3 {
            return Ok(());
        }
        if self.commits(Lie::ForeignBatch) {
            match batches[1].last_mut() {
                Some(RangeEntry::Checkpoint(frame)) => {
                    frame.receipt.stream_id = keccak256(&frame.receipt.stream_id.0);
                    frame.receipt.signature = sign(&keys.provider, &frame.receipt);
                }
                Some(RangeEntry::Record(record)) => {
                    record.header.stream_id = keccak256(&record.header.stream_id.0);
                    if let Some(receipt) = &mut record.append_receipt {
                        receipt.stream_id = record.header.stream_id;
                        receipt.header_hash = remuda_wire::preimage::record_header_hash(&record.header);
                        receipt.signature = sign(&keys.provider, receipt);
                    }
                }
                _ => {}
            }
        }
        if self.commits(Lie::ReorderBatches) {
            batches.swap(1, 2);
        }
        if self.commits(Lie::WithholdBatch) {
            batches.remove(1);
        }
        page.entries = List::new(batches.concat())?;
        Ok(())
    }
}
