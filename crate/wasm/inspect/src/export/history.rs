//! Checks that the records of an export are all records of its lanes between a signed start and a signed end.

use std::collections::{BTreeMap, BTreeSet};

use remuda_verify::authentic::{Authority, OneKey};
use remuda_verify::fast::{FastState, FastSubscription, FastSubscriptionConfig, Verification};
use remuda_verify::record_shape::StreamShape;
use remuda_verify::signature::PublicKey;
use remuda_verify::standard::{StandardReplay, StandardReplayConfig, StandardState};
use remuda_wire::audit::HeldObject;
use remuda_wire::chain::Purpose;
use remuda_wire::checkpoint::CheckpointFrame;
use remuda_wire::claim::HeadClaim;
use remuda_wire::range::StreamPoint;
use remuda_wire::scope::LaneScope;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::{Bytes32, Signed};
use serde_json::{json, Value};

use super::format::{Boundary, Chain, Disclosed, Fault, Header};

/// A start or an end does not join the records next to it.
const UNLINKED: Fault = Fault("boundary");

/// Verified records, and the provider's date of them.
pub type Proven = (Vec<Disclosed>, u64);

#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "one for each file")]
enum Verifier {
    Fast(FastSubscription<Disclosed>),
    Standard(StandardReplay),
}

/// The part of a claim that is about one chain.
#[derive(Clone, Copy, Debug)]
struct Head {
    of_chain: StreamPoint,
    floor: StreamPoint,
    as_of_ms: u64,
}

#[derive(Debug)]
pub struct History {
    pub header: Header,
    key: OneKey,
    /// Made after the last start.
    verifier: Option<Verifier>,
    heads: BTreeMap<Chain, Head>,
    /// The earliest end of the stream that a claim names.
    claimed_end: Option<StreamPoint>,
    starts: Vec<HeldObject>,
    /// The point that each chain has reached.
    reached: BTreeMap<Chain, StreamPoint>,
    /// The chains whose next object is dated after the period.
    ended: BTreeSet<Chain>,
    /// The latest date of an object that precedes every claim.
    latest_ms: u64,
}

impl History {
    pub fn new(header: Header) -> Self {
        let key = OneKey(PublicKey::parse(&header.provider_key));
        let (verifier, heads, claimed_end, starts, reached, ended, latest_ms) = Default::default();
        Self { header, key, verifier, heads, claimed_end, starts, reached, ended, latest_ms }
    }

    pub fn claim(&mut self, claim: HeadClaim) -> Result<(), Fault> {
        let claim = self.authority().authenticate(claim)?;
        // The head of a skip is not the end of the stream.
        Fault::MALFORMED.unless(!claim.request.is_zero())?;
        self.claimed_end = Some(self.claimed_end.unwrap_or(claim.head).min(claim.head));
        for (chain, of_chain) in self.header.heads(&claim) {
            let head = Head { of_chain, floor: claim.floor, as_of_ms: claim.as_of_ms };
            Fault::MALFORMED.unless(self.heads.insert(chain, head).is_none())?;
        }
        Ok(())
    }

    pub fn start(&mut self, object: HeldObject) -> Result<(), Fault> {
        let boundary = self.authenticate(object)?;
        Fault::MALFORMED.unless(!self.reached.contains_key(&boundary.chain))?;
        self.starts.push(object);
        self.pass(object).map(drop)
    }

    pub fn record(&mut self, disclosed: Disclosed) -> Result<Proven, Fault> {
        match self.verifier() {
            (Verifier::Fast(fast), _) => {
                fast.handle_delivery(&disclosed.record, disclosed.clone())?;
                Ok(Proven::default())
            }
            (Verifier::Standard(replay), key) => {
                let receipt = replay.handle_delivery(&disclosed.record, key)?.into_inner();
                Ok((vec![disclosed], self.pass(receipt.into())?))
            }
        }
    }

    pub fn checkpoint(&mut self, frame: CheckpointFrame) -> Result<Proven, Fault> {
        let (Verifier::Fast(fast), key) = self.verifier() else { return Err(Fault::MALFORMED) };
        // A verifier without a state would accept any checkpoint as its first.
        UNLINKED.unless(fast.state().tail.is_some())?;
        let receipt = frame.receipt;
        let records = fast.handle_checkpoint(frame, key)?.into_records();
        Ok((records, self.pass(receipt.into())?))
    }

    pub fn transition(&mut self, transition: BrokerEpochTransition) -> Result<(), Fault> {
        let (Verifier::Fast(fast), key) = self.verifier() else { return Err(Fault::MALFORMED) };
        UNLINKED.unless(fast.state().tail.is_some() || transition.previous_lineage.is_none())?;
        fast.handle_transition(transition, key)?;
        self.reached.insert(None, StreamPoint { broker_epoch: transition.replacement_broker_epoch, next_sequence: 0 });
        Ok(())
    }

    pub fn end(&mut self, object: HeldObject) -> Result<(), Fault> {
        let Boundary { chain, at_ms, .. } = self.authenticate(object)?;
        let follows = match (self.verifier().0, object) {
            (Verifier::Fast(fast), HeldObject::CheckpointReceipt(next)) => {
                fast.state().tail == Some(next.previous_checkpoint)
            }
            (Verifier::Standard(replay), HeldObject::AppendReceipt(next)) => match chain {
                Some(lane) => replay.state().lane_tails.get(&lane) == Some(&next.previous_lane_receipt),
                None => replay.state().global_tail == Some(next.previous_global_receipt),
            },
            _ => false,
        };
        UNLINKED.unless(follows && at_ms >= self.header.to_ms && self.ended.insert(chain))
    }

    /// How much of the period the objects so far cover.
    pub fn coverage(&self) -> Value {
        let starts = || self.starts.iter().filter_map(|object| self.header.boundary(object));
        let late_start_ms = starts().map(|it| it.at_ms).max().filter(|at_ms| *at_ms >= self.header.from_ms);
        let start = starts().map(|it| it.after).max().unwrap_or(StreamPoint::START);
        let mut has_start = late_start_ms.is_none();
        let mut has_end = !matches!(&self.verifier, Some(Verifier::Fast(fast)) if fast.waiting() > 0);
        let (mut to_ms, mut is_end_claimed) = (self.header.to_ms, false);
        for chain in self.header.chains().iter().filter(|chain| !self.ended.contains(chain)) {
            let reached = self.reached.get(chain).copied().unwrap_or(StreamPoint::START);
            let Some(head) = self.heads.get(chain) else {
                has_end = false;
                continue;
            };
            if chain.is_some() && head.of_chain == StreamPoint::START && reached <= head.floor {
                // The lane has no retained record. It may have had some, unless the floor is before the period.
                has_start &= head.floor <= start;
            } else {
                has_end &= reached == head.of_chain;
            }
            to_ms = to_ms.min(head.as_of_ms.max(self.latest_ms));
            is_end_claimed = true;
        }
        json!({
            "hasStart": has_start, "lateStartMs": late_start_ms, "isFromGenesis": has_start && self.starts.is_empty(),
            "toMs": has_end.then_some(to_ms), "isEndClaimed": is_end_claimed,
        })
    }

    const fn authority(&self) -> Authority<'_, OneKey> {
        Authority { context: &self.header.context, stream_id: &self.header.stream_id, keys: &self.key }
    }

    fn authenticate(&self, object: HeldObject) -> Result<Boundary, Fault> {
        self.authority().authenticate_held(object)?;
        self.header.boundary(&object).ok_or(UNLINKED)
    }

    /// Advances the chain of a verified object, and returns the object's date.
    fn pass(&mut self, object: HeldObject) -> Result<u64, Fault> {
        let Boundary { chain, after, at_ms } = self.header.boundary(&object).ok_or(UNLINKED)?;
        self.reached.insert(chain, after);
        // A floor has the date of the expiry, which can be after the claims.
        if Some(after) <= self.claimed_end && !matches!(object, HeldObject::StandardRetentionAnchor(_)) {
            self.latest_ms = self.latest_ms.max(at_ms);
        }
        Ok(at_ms)
    }

    fn verifier(&mut self) -> (&mut Verifier, &OneKey) {
        let make = if self.header.is_fast { fast_after } else { standard_after };
        (self.verifier.get_or_insert_with(|| make(self.header.clone(), &self.starts)), &self.key)
    }
}

fn fast_after(header: Header, starts: &[HeldObject]) -> Verifier {
    let Header { context, stream_id, is_encrypted: encrypted, scope, .. } = header;
    let state = match starts {
        [HeldObject::CheckpointReceipt(start)] => FastState {
            broker_epoch: Some(start.broker_epoch),
            next_sequence: Some(start.last_sequence.saturating_add(1)),
            tail: Some(start.digest()),
            last_checkpoint: Some(start.digest()),
            last_durable_sequence: Some(start.last_sequence),
        },
        _ => FastState::default(),
    };
    let verification =
        if scope == LaneScope::Any { Verification::FullStream } else { Verification::ScopedProofs(scope) };
    let config = FastSubscriptionConfig { context, stream_id, encrypted, subscription_id: Bytes32::ZERO, verification };
    Verifier::Fast(FastSubscription::new(config, state))
}

fn standard_after(header: Header, starts: &[HeldObject]) -> Verifier {
    let Header { context, stream_id, is_encrypted: encrypted, scope, .. } = header;
    let after = |tail| StandardState { global_tail: Some(tail), ..StandardState::after(None) };
    let state = match (&scope, starts) {
        (LaneScope::Any, [HeldObject::AppendReceipt(start)]) => after(start.digest()),
        (LaneScope::Any, [HeldObject::StandardRetentionAnchor(floor)]) => after(floor.previous_global_receipt),
        (LaneScope::Any, _) => StandardState::genesis(&context, &stream_id, &scope),
        _ => StandardState::after_receipts(&context, &stream_id, &scope, starts),
    };
    let shape = StreamShape { purpose: Purpose::Main, encrypted };
    let config = StandardReplayConfig { context, stream_id, shape, subscription_id: Bytes32::ZERO, scope };
    Verifier::Standard(StandardReplay::new(config, state))
}
