//! Fills a page up to its limits.

use anyhow::Result;
use remuda_wire::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use remuda_wire::checkpoint::{CheckpointReceipt, LaneProof};
use remuda_wire::claim::{HeadClaim, LaneHead};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::range::{
    PageVersion, RangeEnd, RangeEntry, RangePage, RangeQuery, StreamPoint, MAX_PAGE_BYTES, MAX_PAGE_ENTRIES,
};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::response::DurableWatermark;
use remuda_wire::summary::{SeriesLeaf, SummaryProof};
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::{Canonical, List};

/// A page under construction.
pub(super) struct PageBuilder {
    entries: Vec<RangeEntry>,
    bytes: usize,
    max_bytes: usize,
    head: StreamPoint,
    pub backlog: u64,
    pub has_earlier: bool,
}

impl PageBuilder {
    pub fn new(query: &RangeQuery, head: StreamPoint) -> Result<Self> {
        let max_bytes = usize::try_from(query.max_bytes.min(MAX_PAGE_BYTES))?;
        Ok(Self { entries: Vec::new(), bytes: 0, max_bytes, head, backlog: 0, has_earlier: false })
    }

    /// A full page still has room for the checkpoint of its last record, or for a link of each lane.
    pub const fn is_full(&self) -> bool {
        self.bytes >= self.max_bytes || self.entries.len() >= MAX_PAGE_ENTRIES - MAX_PROOF_LANES_PER_SUBSCRIPTION
    }

    pub fn push(&mut self, entry: RangeEntry) {
        self.bytes += match &entry {
            RangeEntry::Record(record) => {
                let proof = record.append_receipt.map_or(DurableWatermark::MIN_BYTES, |_| AppendReceipt::MIN_BYTES);
                let order = record.payload.order().map_or(0, |order| order.to_bytes().len());
                RecordDelivery::MIN_BYTES + proof + record.payload.len() + order
            }
            RangeEntry::Checkpoint(frame) => {
                let proofs = frame.lanes.iter().map(|proof| LaneProof::MIN_BYTES + 32 * proof.siblings.len());
                CheckpointReceipt::MIN_BYTES + proofs.sum::<usize>()
            }
            RangeEntry::Transition(_) => BrokerEpochTransition::MIN_BYTES,
            RangeEntry::Link(_) | RangeEntry::Predecessor(_) => AppendReceipt::MIN_BYTES,
            RangeEntry::Skip(claim) => HeadClaim::MIN_BYTES + LaneHead::MIN_BYTES * claim.lanes.len(),
            // Each jump adds about one leaf to the proof.
            RangeEntry::Summary(_) | RangeEntry::Jump(_) => SeriesLeaf::MIN_BYTES,
        };
        self.entries.push(entry);
    }

    /// Puts the proof before the first jump.
    pub fn prove_jumps(&mut self, proof: Option<SummaryProof>) {
        let first = self.entries.iter().position(|entry| matches!(entry, RangeEntry::Jump(_)));
        if let Some((index, proof)) = first.zip(proof) {
            self.entries.insert(index, RangeEntry::Summary(proof));
        }
    }

    pub fn finish(self, end: RangeEnd) -> Result<RangePage> {
        let Self { head, backlog, has_earlier, .. } = self;
        let version = PageVersion::of(&self.entries);
        Ok(RangePage { version, head, backlog, has_earlier, end, entries: List::new(self.entries)? })
    }
}
