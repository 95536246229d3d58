//! Signs where the stream and its lanes end (`spec/CLAIMS.md`). A false claim is evidence, so each field errs on the safe side.

use anyhow::Result;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::claim::{HeadClaim, LaneHead};
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, List, Signature};

use crate::batches::RECORDS;
use crate::broker::Broker;
use crate::documents::versions::DELETED;
use crate::exchange::Exchange;
use crate::lane_index::{Place, BATCHES};
use crate::log::{Log, LANES};

/// How often the heads are read while pruning moves the floor.
const ATTEMPTS: usize = 3;

struct Heads {
    floor: StreamPoint,
    head: StreamPoint,
    /// No record from `head` on is committed before this time.
    now_ms: u64,
    lanes: Vec<LaneHead>,
}

/// The claim about `lanes` for the request with this digest. `None` if records expired during every attempt, or if the
/// storage has lost commits.
///
/// # Errors
/// When the store fails.
pub fn sign(exchange: &Exchange, request: Bytes32, lanes: &[Bytes32]) -> Result<Option<HeadClaim>> {
    let env = &exchange.env;
    // Its head may lie before heads that were signed earlier.
    if env.store.loss().is_some() {
        return Ok(None);
    }
    let read = || match env.stream().delivery_class {
        DeliveryClass::Fast => fast(&exchange.broker, lanes),
        DeliveryClass::Standard => standard(&exchange.log_of(&env.stream_id()), lanes),
    };
    let Some(heads) = (0..ATTEMPTS).find_map(|_| read().transpose()).transpose()? else { return Ok(None) };
    let mut claim = HeadClaim {
        context: env.chain.context().clone(),
        served_at: env.chain.view(),
        stream_id: env.stream_id(),
        request,
        floor: heads.floor,
        head: heads.head,
        as_of_ms: exchange.broker.opened.as_of_ms(heads.now_ms),
        lanes: List::new(heads.lanes)?,
        signature: Signature::ZERO,
    };
    claim.signature = env.sign(&claim);
    Ok(Some(claim))
}

fn standard(log: &Log, lanes: &[Bytes32]) -> Result<Option<Heads>> {
    let (store, number, now_ms) = (&*log.env.store, log.of.number(), log.env.now_ms());
    let point = |next_sequence| StreamPoint { broker_epoch: 0, next_sequence };
    let state = log.state(store)?;
    let lane_head = |&lane_id: &Bytes32| {
        let last =
            LANES.last(store, (number, lane_id, 0)..=(number, lane_id, state.next_sequence.saturating_sub(1)))?;
        let head = last.map_or(0, |((_, _, sequence), _)| sequence + 1).min(state.next_sequence);
        Ok(LaneHead { lane_id, head: point(head) })
    };
    let lanes = lanes.iter().map(lane_head).collect::<Result<_>>()?;
    // A record gets its time before it is durable, and a stalled commit can take minutes. A transaction sees such a record.
    let ((staged, floor), _unchanged) = store.stage(|transaction| {
        anyhow::Ok((log.record(transaction, state.next_sequence)?, log.state(transaction)?.first_retained))
    })?;
    let now_ms = staged.map_or(now_ms, |record| record.receipt.committed_at_ms.min(now_ms));
    let heads = Heads { floor: point(floor), head: point(state.next_sequence), now_ms, lanes };
    Ok((floor == state.first_retained).then_some(heads))
}

fn fast(broker: &Broker, lanes: &[Bytes32]) -> Result<Option<Heads>> {
    let store = &*broker.env.store;
    let first_retained = || -> Result<_> {
        let first = RECORDS.first(store, (0, 0)..=(u64::MAX, u64::MAX))?;
        Ok(first.map(|((broker_epoch, next_sequence), _)| StreamPoint { broker_epoch, next_sequence }))
    };
    let (first, now_ms) = (first_retained()?, broker.env.now_ms());
    // A batch gets its time before it is durable.
    let now_ms = if broker.is_idle() { now_ms } else { 0 };
    let head = broker.head().borrow().clone();
    let head = StreamPoint { broker_epoch: head.epoch, next_sequence: head.next_sequence };
    let through = Place::before(head);
    let mut heads = Vec::new();
    for &lane_id in lanes {
        let last = through.map(|through| BATCHES.last(store, through.keys_through(lane_id))).transpose()?.flatten();
        let head = last.map_or(StreamPoint::START, |((_, place), _)| place.start().next());
        // A deleted document leaves the index before its records leave the stream.
        heads.extend(DELETED.get(store, lane_id)?.is_none().then_some(LaneHead { lane_id, head }));
    }
    let heads = Heads { floor: first.map_or(head, |first| first.min(head)), head, now_ms, lanes: heads };
    Ok((first_retained()? == first).then_some(heads))
}
