//! Signed claims that stand for the batches between the records of a quiet lane (`spec/RANGE-READS.md`).

use std::collections::BTreeSet;

use anyhow::Result;
use remuda_wire::claim::{HeadClaim, LaneHead};
use remuda_wire::range::{StreamPoint, MAX_LAST_RECORDS};
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes32, List, Signature};

use crate::batches::{CHECKPOINTS, FLOORS};
use crate::broker::Broker;
use crate::documents::versions::DELETED;
use crate::lane_index::{Place, BATCHES};

/// A range with at most this many transitions and batches of other lanes is proven whole. They cost about 64 kB.
const PROVEN_BATCHES: usize = 128;

/// The batches that a range serves: those with a record of the scope, and the last one.
pub(super) struct Skips<'a> {
    broker: &'a Broker,
    lanes: &'a [Bytes32],
    served: BTreeSet<Place>,
}

impl<'a> Skips<'a> {
    /// `None` if the range is cheap to prove, or if the provider cannot vouch for its index.
    pub fn plan(
        broker: &'a Broker,
        scope: &'a LaneScope,
        start: StreamPoint,
        end: StreamPoint,
    ) -> Result<Option<Self>> {
        let store = &*broker.env.store;
        let Some(lanes) = scope.lanes().filter(|_| store.loss().is_none() && start < end) else { return Ok(None) };
        let first = Place { epoch: start.broker_epoch, sequence: start.next_sequence };
        let last = match end.next_sequence.checked_sub(1) {
            Some(sequence) => Place { epoch: end.broker_epoch, sequence },
            None => Place { epoch: end.broker_epoch - 1, sequence: u64::MAX },
        };
        // The index is read whole, so a range that no `Last` could have selected is served as it is.
        let (mut served, mut rows) = (BTreeSet::new(), 2 * usize::try_from(MAX_LAST_RECORDS)?);
        for lane in lanes {
            for row in BATCHES.range(store, (*lane, first)..=(*lane, last)) {
                let Some(left) = rows.checked_sub(1) else { return Ok(None) };
                rows = left;
                served.insert(row?.0 .1);
            }
            if DELETED.get(store, *lane)?.is_some() {
                return Ok(None);
            }
        }
        let keys = (first.epoch, first.sequence)..=(last.epoch, last.sequence);
        let transitions = usize::try_from(end.broker_epoch - start.broker_epoch)?;
        let affordable = (served.len() + PROVEN_BATCHES).saturating_sub(transitions);
        if CHECKPOINTS.range(store, keys.clone()).nth(affordable).transpose()?.is_none() {
            return Ok(None);
        }
        served.extend(CHECKPOINTS.last(store, keys)?.map(|(_, receipt)| Place::of(&receipt)));
        Ok(Some(Self { broker, lanes, served }))
    }

    /// The claim that leads from `at` to the next served batch, unless that starts at `at` or there is none.
    pub fn after(&self, at: StreamPoint) -> Result<Option<HeadClaim>> {
        let store = &*self.broker.env.store;
        let here = Place { epoch: at.broker_epoch, sequence: at.next_sequence };
        let Some(next) = self.served.range(here..).next() else { return Ok(None) };
        let Some(receipt) = CHECKPOINTS.get(store, (next.epoch, next.sequence))? else { return Ok(None) };
        let to = StreamPoint::before_batch(&receipt);
        if to <= at {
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
