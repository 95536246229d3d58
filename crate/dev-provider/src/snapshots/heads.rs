//! Where the stream and its lanes end. CIP-39 has no request for this, and a reader needs it to know that it has everything.

use redb::{ReadTransaction, ReadableDatabase, ReadableTable};
use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::{Bytes32, Canonical};
use serde::{Deserialize, Serialize};

use super::history::quota;
use super::index::{charge, LaneState, Place, BATCHES, LANES};
use super::proof::require_lane;
use super::{parse_lane, Denied};
use crate::broker::Broker;
use crate::epoch::Head;

/// What a document's row counts against the quota.
const ROW_BYTES: usize = 128;
const MAX_TRANSITIONS: u64 = 16;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Query {
    lanes: Vec<String>,
    /// The lanes whose records are to outlive retention until a snapshot covers them. Ignored without APPEND.
    #[serde(default)]
    documents: Vec<String>,
    /// How many records of the stream the caller is willing to replay.
    #[serde(default)]
    replay: u64,
    /// The last broker epoch that the caller knows.
    epoch: Option<u64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Heads {
    epoch: u64,
    generation: u64,
    checkpoint: Option<String>,
    transitions: Vec<String>,
    replay_from: String,
    lanes: Vec<LaneHead>,
}

/// Places are hexadecimal, so they compare as text. An absent one is empty.
#[derive(Serialize)]
pub(super) struct LaneHead {
    lane: String,
    last: String,
    expired: String,
    snapshot: String,
    generation: u64,
}

pub(super) fn read(broker: &Broker, grant: &StreamGrant, body: &[u8]) -> Result<Heads, Denied> {
    let query: Query = serde_json::from_slice(body).map_err(Denied::malformed)?;
    let granted = |lanes: &[String]| -> Result<Vec<_>, Denied> {
        lanes.iter().map(|lane| parse_lane(lane).and_then(|lane| require_lane(grant, &lane).map(|()| lane))).collect()
    };
    let (lanes, documents) = (granted(&query.lanes)?, granted(&query.documents)?);
    if grant.verbs.contains(Verb::Append) {
        register(broker, &documents)?;
    }
    let replay = if grant.verbs.contains(Verb::Replay) { query.replay } else { 0 };
    Ok(heads(broker, &lanes, replay, query.epoch)?)
}

fn heads(broker: &Broker, lanes: &[Bytes32], replay: u64, known_epoch: Option<u64>) -> anyhow::Result<Heads> {
    // The head is read before the lanes, so no lane lacks a batch through it.
    let (head, store) = (broker.head().borrow().clone(), broker.store());
    let checkpoint = match head.next_sequence.checked_sub(1) {
        Some(sequence) => store.checkpoint_covering(head.epoch, sequence)?,
        None => store.last_checkpoint()?,
    };
    let transaction = store.database().begin_read()?;
    let through = checkpoint.as_ref().map(Place::of);
    let epochs = known_epoch.unwrap_or(head.epoch).max(head.epoch.saturating_sub(MAX_TRANSITIONS))..head.epoch;
    let transitions = epochs.map(|epoch| Ok(hex::encode(broker.transition(epoch + 1)?.to_bytes())));
    Ok(Heads {
        epoch: head.epoch,
        generation: broker.chain.records().stream.encryption_generation,
        checkpoint: checkpoint.map(|receipt| hex::encode(receipt.to_bytes())),
        transitions: transitions.collect::<anyhow::Result<_>>()?,
        replay_from: text(Some(replay_from(broker, &head, replay)?)),
        lanes: lanes.iter().map(|lane| lane_head(&transaction, lane, through)).collect::<anyhow::Result<_>>()?,
    })
}

/// The documents that have records after their snapshot, or a snapshot under an earlier data key.
pub(super) fn due(broker: &Broker, grant: &StreamGrant) -> anyhow::Result<serde_json::Value> {
    let generation = broker.chain.records().stream.encryption_generation;
    let (transaction, mut lanes) = (broker.store().database().begin_read()?, Vec::new());
    for row in transaction.open_table(LANES)?.iter()? {
        let (lane, state) = row?;
        let lane = Bytes32(lane.value());
        if grant.lane_scope.contains(&lane) && LaneState::from_bytes(state.value())?.is_document {
            let head = lane_head(&transaction, &lane, Some(Place::LAST))?;
            if head.last > head.snapshot || !head.last.is_empty() && head.generation < generation {
                lanes.push(head);
            }
        }
    }
    Ok(serde_json::json!({ "generation": generation, "lanes": lanes }))
}

fn register(broker: &Broker, lanes: &[Bytes32]) -> anyhow::Result<()> {
    let (table, mut new) = (broker.store().database().begin_read()?.open_table(LANES)?, Vec::new());
    for lane in lanes {
        new.extend((!LaneState::read(&table, lane)?.is_document).then_some(lane));
    }
    if new.is_empty() {
        return Ok(());
    }
    broker.store().write(|transaction| {
        // A full store must stay readable. Writers learn of it when they publish.
        if charge(transaction, ROW_BYTES * new.len(), 0, quota(broker))? {
            for lane in new {
                LaneState::update(transaction, lane, |state| {
                    if !std::mem::replace(&mut state.is_document, true) {
                        state.generation = broker.chain.records().stream.encryption_generation;
                    }
                    Ok(())
                })?;
            }
        }
        Ok(())
    })
}

fn lane_head(transaction: &ReadTransaction, lane: &Bytes32, through: Option<Place>) -> anyhow::Result<LaneHead> {
    let state = LaneState::read(&transaction.open_table(LANES)?, lane)?;
    let last = match through {
        Some(through) => transaction.open_table(BATCHES)?.range(through.keys_through(lane))?.next_back().transpose()?,
        None => None,
    };
    Ok(LaneHead {
        lane: lane.to_string(),
        last: text(last.map(|(key, _)| Place::of_key(key.value())).max(state.expired)),
        expired: text(state.expired),
        snapshot: text(state.snapshot),
        generation: state.generation,
    })
}

/// The earliest place from which a subscription is accepted and is sent at most `records` of the past.
fn replay_from(broker: &Broker, head: &Head, records: u64) -> anyhow::Result<Place> {
    let first = |epoch, next_sequence: u64, records| -> anyhow::Result<u64> {
        let floor = broker.floor_of(epoch)?.map_or(0, |anchor| anchor.first_retained_sequence);
        Ok(floor.max(next_sequence.saturating_sub(records)))
    };
    let (epoch, first) = match (head.epoch.checked_sub(1), first(head.epoch, head.next_sequence, records)?) {
        (Some(previous), 0) => {
            let end = broker.transition(head.epoch)?.last_durable_sequence.map_or(0, |last| last + 1);
            (previous, first(previous, end, records - head.next_sequence)?)
        }
        (_, first) => (head.epoch, first),
    };
    Ok(Place { epoch, sequence: first.saturating_sub(1) })
}

fn text(place: Option<Place>) -> String {
    place.map(|place| hex::encode(place.to_bytes())).unwrap_or_default()
}
