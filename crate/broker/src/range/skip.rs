//! Signed claims that stand for the batches between the records of a quiet lane (`spec/RANGE-READS.md`).

use std::collections::BTreeSet;

use anyhow::Result;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::claim::{HeadClaim, LaneHead};
use remuda_wire::range::{RangeQuery, RangeStart, StreamPoint, MAX_LAST_RECORDS, MAX_PAGE_ENTRIES};
use remuda_wire::{Bytes32, Canonical, List, Signature};

use crate::batches::{CHECKPOINTS, FLOORS};
use crate::broker::Broker;
use crate::documents::versions::DELETED;
use crate::lane_index::{Place, BATCHES};

/// The latest or earlier records are proven whole among this many transitions and batches of other lanes. They cost about 64 kB.
const PROVEN_BATCHES: usize = 128;
/// The same for a subscription's first page from the start or from its position. They cost about 16 kB.
const PROVEN_FIRST_BATCHES: usize = 32;

/// The batches that a page serves: those with a record of the scope, and the last one of the range.
pub(super) struct Skips<'a> {
    broker: &'a Broker,
    lanes: &'a [Bytes32],
    served: BTreeSet<Place>,
    /// No skip starts at or before this batch.
    linked: Option<Place>,
}

impl<'a> Skips<'a> {
    /// `None` if the range is cheap to prove, or if the provider cannot vouch for its index.
    /// The rows that it reads depend on the size of a page, and not on the length of the range.
    pub fn plan(
        broker: &'a Broker,
        query: &'a RangeQuery,
        start: StreamPoint,
        end: StreamPoint,
    ) -> Result<Option<Self>> {
        let store = &*broker.env.store;
        let Some(lanes) = query.scope.lanes().filter(|_| store.loss().is_none() && start < end) else {
            return Ok(None);
        };
        let first = Place { epoch: start.broker_epoch, sequence: start.next_sequence };
        let mut last = match end.next_sequence.checked_sub(1) {
            Some(sequence) => Place { epoch: end.broker_epoch, sequence },
            None => Place { epoch: end.broker_epoch - 1, sequence: u64::MAX },
        };
        let limit = match query.start {
            // Its first page decides for the whole range.
            RangeStart::Last(_) => usize::try_from(MAX_LAST_RECORDS)?,
            _ => MAX_PAGE_ENTRIES.min(1 + usize::try_from(query.max_bytes)? / CheckpointReceipt::MIN_BYTES),
        };
        let mut served = BTreeSet::new();
        for lane in lanes {
            for row in BATCHES.range(store, (*lane, first)..=(*lane, last)).take(limit + 1) {
                served.insert(row?.0 .1);
                if served.len() > limit {
                    // The plan ends with the first batch that no longer fits.
                    last = served.pop_last().map_or(last, |beyond| beyond.min(last));
                }
            }
            if DELETED.get(store, *lane)?.is_some() {
                return Ok(None);
            }
        }
        let keys = (first.epoch, first.sequence)..=(last.epoch, last.sequence);
        let transitions = usize::try_from(end.broker_epoch - start.broker_epoch)?;
        // The outline has the reader's own batches too, so it saves nothing where they are nearly all.
        let others = match query.start {
            RangeStart::Last(_) => PROVEN_BATCHES,
            RangeStart::Continue(_) => PROVEN_BATCHES.max(served.len() / 4),
            RangeStart::First | RangeStart::Resume(_) => PROVEN_FIRST_BATCHES.max(served.len() / 4),
        };
        let affordable = (served.len() + others).saturating_sub(transitions);
        if CHECKPOINTS.range(store, keys.clone()).nth(affordable).transpose()?.is_none() {
            return Ok(None);
        }
        // The batch after a stored position names it by digest, which shows the reader a rollback.
        let linked = match query.start {
            RangeStart::Resume(_) => CHECKPOINTS.first(store, keys.clone())?.map(|(_, receipt)| Place::of(&receipt)),
            _ => None,
        };
        served.extend(CHECKPOINTS.last(store, keys)?.map(|(_, receipt)| Place::of(&receipt)));
        Ok(Some(Self { broker, lanes, served, linked }))
    }

    /// The claim that leads from `at` to the next served batch, unless that starts at `at` or there is none.
    pub fn after(&self, at: StreamPoint) -> Result<Option<HeadClaim>> {
        let store = &*self.broker.env.store;
        let here = Place { epoch: at.broker_epoch, sequence: at.next_sequence };
        let Some(next) = self.served.range(here..).next() else { return Ok(None) };
        let Some(receipt) = CHECKPOINTS.get(store, (next.epoch, next.sequence))? else { return Ok(None) };
        let to = StreamPoint::before_batch(&receipt);
        if to <= at || Some(here) <= self.linked {
            return Ok(None);
        }
        // A pruned batch leaves the index. The floors are read after the index, so no claim covers such a batch.
        for row in FLOORS.range(store, at.broker_epoch..=to.broker_epoch) {
            let (broker_epoch, floor) = row?;
            if (StreamPoint { broker_epoch, next_sequence: floor.first_retained_sequence }) > at {
                return Ok(None);
            }
        }
        self.sign(at, to).map(Some)
    }

    pub fn sign(&self, from: StreamPoint, to: StreamPoint) -> Result<HeadClaim> {
        let env = &self.broker.env;
        let mut claim = HeadClaim {
            context: env.chain.context().clone(),
            served_at: env.chain.view(),
            stream_id: env.stream_id(),
            request: Bytes32::ZERO,
            floor: StreamPoint::START,
            head: to,
            as_of_ms: 0,
            lanes: List::new(self.lanes.iter().map(|&lane_id| LaneHead { lane_id, head: from }).collect())?,
            signature: Signature::ZERO,
        };
        claim.signature = env.sign(&claim);
        Ok(claim)
    }
}
