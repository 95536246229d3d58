//! Where the stream and its lanes end. CIP-39 has no request for this, and a reader needs it to know that it has everything.

use remuda_store::Read;
use remuda_wire::bound::MAX_LANE_IDS_PER_GRANT;
use remuda_wire::claim::HeadClaim;
use remuda_wire::grant::{StreamGrant, Verb};
use remuda_wire::{Bytes32, Canonical};
use serde::{Deserialize, Serialize};

use super::hiding::Sight;
use super::versions::{DELETED, ROW_BYTES};
use super::{parse_lane, require_lane, text, Denied};
use crate::batches;
use crate::broker::Broker;
use crate::epoch::Head;
use crate::grant::AdmittedGrant;
use crate::lane_book;
use crate::lane_index::{LaneState, Place, BATCHES, LANES};
use crate::quota::{Budget, Member};

const MAX_TRANSITIONS: u64 = 16;
/// An open writer publishes a snapshot sooner than this after its last edit.
const IDLE_MS: u64 = 600_000;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Query {
    pub(super) lanes: Vec<String>,
    /// The lanes whose records are to outlive retention until a snapshot covers them. Ignored without APPEND.
    #[serde(default)]
    pub(super) documents: Vec<String>,
    /// How many records of the stream the caller is willing to replay.
    #[serde(default)]
    replay: u64,
    /// The last broker epoch that the caller knows.
    epoch: Option<u64>,
    /// Whether the answer names each lane by its rank among the sorted `lanes`, as in `#12;`.
    #[serde(default)]
    compact: bool,
}

/// The answer of `heads`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Heads {
    epoch: u64,
    generation: u64,
    checkpoint: Option<String>,
    transitions: Vec<String>,
    pub(super) replay_from: String,
    pub(super) lanes: Vec<LaneHead>,
    /// A `HeadClaim` about these lanes.
    claim: Option<String>,
}

/// Places are hexadecimal, so they compare as text. An absent one is empty.
#[derive(Serialize)]
pub(super) struct LaneHead {
    lane: String,
    pub(super) last: String,
    pub(super) expired: String,
    pub(super) snapshot: String,
    generation: u64,
    /// Whether the owner has deleted the lane.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
}

/// Answers a JSON query, and registers its documents. `sign` makes the claim about its lanes.
///
/// # Errors
/// For a malformed query or a lane outside the grant.
pub fn read(
    broker: &Broker,
    caller: &AdmittedGrant,
    body: &[u8],
    sign: impl FnOnce(&[Bytes32]) -> anyhow::Result<Option<HeadClaim>>,
) -> Result<Heads, Denied> {
    answer(broker, caller, &serde_json::from_slice(body).map_err(Denied::malformed)?, sign)
}

pub(super) fn answer(
    broker: &Broker,
    caller: &AdmittedGrant,
    query: &Query,
    sign: impl FnOnce(&[Bytes32]) -> anyhow::Result<Option<HeadClaim>>,
) -> Result<Heads, Denied> {
    let grant = &caller.grant;
    let granted = |lanes: &[String]| -> Result<Vec<_>, Denied> {
        lanes.iter().map(|lane| parse_lane(lane).and_then(|lane| require_lane(grant, &lane).map(|()| lane))).collect()
    };
    let (lanes, documents) = (granted(&query.lanes)?, granted(&query.documents)?);
    if grant.verbs.contains(Verb::Append) {
        register(broker, caller.member(), &documents)?;
    }
    let replay = if grant.verbs.contains(Verb::Replay) { query.replay } else { 0 };
    let claimed = lanes.get(..MAX_LANE_IDS_PER_GRANT).unwrap_or(&lanes);
    let claim = sign(claimed)?;
    let mut heads = heads(broker, &lanes, replay, query.epoch)?;
    let mut ranked = if query.compact { lanes.clone() } else { Vec::new() };
    ranked.sort_unstable();
    ranked.dedup();
    let name = |lane: &Bytes32| ranked.binary_search(lane).map_or_else(|_| lane.to_string(), |at| format!("#{at};"));
    for (head, lane) in heads.lanes.iter_mut().zip(&lanes) {
        // A reader treats hidden edits as expired ones.
        head.expired = text(Sight::of(grant).hidden_through(broker, lane)?).max(std::mem::take(&mut head.expired));
        head.lane = name(lane);
    }
    Ok(Heads { claim: claim.map(|claim| claim_text(&claim, name)), ..heads })
}

/// The claim in hexadecimal, with `name` in the place of each lane's id. Only the signature follows its lanes.
fn claim_text(claim: &HeadClaim, name: impl Fn(&Bytes32) -> String) -> String {
    let (bytes, signature) = (claim.to_bytes(), claim.signature.to_bytes());
    let start = bytes.len() - signature.len() - claim.lanes.len() * remuda_wire::claim::LaneHead::MIN_BYTES;
    let lanes = claim.lanes.iter().flat_map(|lane| [name(&lane.lane_id), hex::encode(lane.head.to_bytes())]);
    [hex::encode(&bytes[..start]), lanes.collect(), hex::encode(signature)].concat()
}

fn heads(broker: &Broker, lanes: &[Bytes32], replay: u64, known_epoch: Option<u64>) -> anyhow::Result<Heads> {
    // The head is read before the lanes, so no lane lacks a batch through it.
    let (head, store) = (broker.head().borrow().clone(), &*broker.env.store);
    let checkpoint = match head.next_sequence.checked_sub(1) {
        Some(sequence) => batches::checkpoint_covering(store, head.epoch, sequence)?,
        None => batches::last_checkpoint(store)?,
    };
    let through = checkpoint.as_ref().map(Place::of);
    let epochs = known_epoch.unwrap_or(head.epoch).max(head.epoch.saturating_sub(MAX_TRANSITIONS))..head.epoch;
    let transitions = epochs.map(|epoch| Ok(hex::encode(broker.transition(epoch + 1)?.to_bytes())));
    Ok(Heads {
        epoch: head.epoch,
        generation: broker.env.chain.records().stream.encryption_generation,
        checkpoint: checkpoint.map(|receipt| hex::encode(receipt.to_bytes())),
        transitions: transitions.collect::<anyhow::Result<_>>()?,
        replay_from: text(Some(replay_from(broker, &head, replay)?)),
        lanes: lanes.iter().map(|lane| lane_head(store, lane, through)).collect::<anyhow::Result<_>>()?,
        claim: None,
    })
}

/// The documents that have records after their snapshot, or a snapshot under an earlier data key.
/// `idle` names those whose writers have left without publishing.
///
/// # Errors
/// When the store fails.
pub fn due(broker: &Broker, grant: &StreamGrant) -> anyhow::Result<serde_json::Value> {
    let generation = broker.env.chain.records().stream.encryption_generation;
    let (store, mut lanes) = (&*broker.env.store, Vec::new());
    let (idle_before_ms, mut idle) = (broker.env.now_ms().saturating_sub(IDLE_MS), Vec::new());
    for row in LANES.all(store) {
        let (lane, state) = row?;
        if grant.lane_scope.contains(&lane) && state.is_document {
            let head = lane_head(store, &lane, Some(Place::LAST))?;
            if head.last > head.snapshot && committed_at_ms(store, lane)?.is_some_and(|at_ms| at_ms < idle_before_ms) {
                idle.push(head.lane.clone());
            }
            if head.last > head.snapshot || !head.last.is_empty() && head.generation < generation {
                lanes.push(head);
            }
        }
    }
    Ok(serde_json::json!({ "generation": generation, "lanes": lanes, "idle": idle }))
}

/// The time of a lane's last batch, while that is retained.
fn committed_at_ms(source: &dyn Read, lane: Bytes32) -> anyhow::Result<Option<u64>> {
    let Some(((_, place), _)) = BATCHES.last(source, Place::LAST.keys_through(lane))? else { return Ok(None) };
    Ok(batches::CHECKPOINTS.get(source, (place.epoch, place.sequence))?.map(|receipt| receipt.committed_at_ms))
}

fn register(Broker { env, unpublished, .. }: &Broker, member: Member, lanes: &[Bytes32]) -> anyhow::Result<()> {
    let (store, mut new) = (&*env.store, Vec::new());
    for lane in lanes {
        new.extend((!LaneState::read(store, *lane)?.is_document).then_some(*lane));
    }
    if new.is_empty() {
        return Ok(());
    }
    store.write(|transaction| {
        for lane in new {
            if LaneState::read(transaction, lane)?.is_document || DELETED.get(transaction, lane)?.is_some() {
                continue;
            }
            // `max_lanes` bounds the lanes that exist. Any other id needs room, and a reader is not refused for lack of it.
            if lane_book::LANES.get(transaction, lane)?.is_none() {
                if Budget::Snapshots.admit(transaction, env.limit(), member, ROW_BYTES)?.is_err() {
                    continue;
                }
                Budget::Snapshots.charge(transaction, member, ROW_BYTES)?;
            }
            let generation = env.chain.records().stream.encryption_generation;
            LaneState::update(transaction, lane, |state| (state.is_document, state.generation) = (true, generation))?;
            let unpublished = unpublished.clone();
            transaction.after_commit(move || unpublished.touch(lane));
        }
        Ok(())
    })
}

fn lane_head(source: &dyn Read, lane: &Bytes32, through: Option<Place>) -> anyhow::Result<LaneHead> {
    let last = match through {
        Some(through) => BATCHES.last(source, through.keys_through(*lane))?,
        None => None,
    };
    // This is read second, so it includes a batch that was deleted in between.
    let state = LaneState::read(source, *lane)?;
    Ok(LaneHead {
        lane: lane.to_string(),
        last: text(last.map(|((_, place), _)| place).max(state.expired)),
        expired: text(state.expired),
        snapshot: text(state.snapshot),
        generation: state.generation,
        deleted: !state.is_document && DELETED.get(source, *lane)?.is_some(),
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
