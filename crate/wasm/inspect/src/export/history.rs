//! Checks that the records of an export are all records of its lanes between a signed start and a signed end.

use std::collections::BTreeSet;

use remuda_verify::authentic::{Authority, OneKey};
use remuda_verify::evidence::AuthenticatedObject;
use remuda_verify::fast::{FastState, FastSubscription, FastSubscriptionConfig, Verification};
use remuda_verify::record_shape::StreamShape;
use remuda_verify::signature::PublicKey;
use remuda_verify::standard::{StandardReplay, StandardReplayConfig, StandardState};
use remuda_wire::audit::HeldObject;
use remuda_wire::chain::Purpose;
use remuda_wire::checkpoint::CheckpointFrame;
use remuda_wire::claim::HeadClaim;
use remuda_wire::companion::{companion_of, is_companion, lane_bounds};
use remuda_wire::range::StreamPoint;
use remuda_wire::scope::LaneScope;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::verdict::ProtocolViolation;
use remuda_wire::{Bytes32, Signed};

use super::companions::{Changes, Companions};
use super::coverage::{Coverage, Span};
use super::format::{Boundary, Disclosed, Fault, Header};
use super::ledger::Receipt;

/// Verified records, and the receipt or checkpoint that dates them.
pub type Proven = (Vec<Disclosed>, Boundary);

#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "one for each file")]
enum Verifier {
    Fast(FastSubscription<Disclosed>),
    Standard(StandardReplay),
}

#[derive(Debug)]
pub struct History {
    pub header: Header,
    pub key: OneKey,
    pub coverage: Coverage,
    /// The verified objects that the caller has not taken yet.
    pub signed: Vec<AuthenticatedObject>,
    /// The digests that a snapshot can name. Only a file with a start has snapshots.
    pub checkpoints: BTreeSet<Bytes32>,
    /// The date of the last receipt or checkpoint.
    pub last_ms: u64,
    companions: Companions,
    /// Made after the last start.
    verifier: Option<Verifier>,
    starts: Vec<HeldObject>,
}

impl History {
    pub fn new(header: Header) -> Self {
        let key = OneKey(PublicKey::parse(&header.provider_key));
        let coverage = Coverage::new(&header);
        Self {
            header,
            key,
            coverage,
            signed: Vec::new(),
            checkpoints: BTreeSet::new(),
            last_ms: 0,
            companions: Companions::default(),
            verifier: None,
            starts: Vec::new(),
        }
    }

    pub fn claim(&mut self, claim: HeadClaim) -> Result<(), Fault> {
        let claim = self.authority().authenticate(claim)?;
        // The head of a skip is not the end of the stream.
        Fault::MALFORMED.unless(!claim.request.is_zero())?;
        self.companions.claim(&claim);
        self.coverage.claim(&self.header, &claim)
    }

    pub fn start(&mut self, object: HeldObject) -> Result<(), Fault> {
        let authentic = self.authority().authenticate_held(object)?;
        let boundary = self.header.boundary(&object).ok_or(Fault::UNLINKED)?;
        let span = self.coverage.span(boundary.chain);
        Fault::MALFORMED.unless(span.start.replace(boundary).is_none())?;
        span.reached = boundary.after;
        self.starts.push(object);
        // A floor has the date of the expiry, which can be after the claims.
        if !matches!(object, HeldObject::StandardRetentionAnchor(_)) {
            self.pass(authentic)?;
        }
        Ok(())
    }

    /// The record of a fast stream waits for its checkpoint.
    pub fn record(&mut self, disclosed: Disclosed) -> Result<Option<Proven>, Fault> {
        match self.verifier() {
            (Verifier::Fast(fast), _) => {
                fast.handle_delivery(&disclosed.record, disclosed.clone())?;
                Ok(None)
            }
            (Verifier::Standard(replay), key) => {
                let receipt = replay.handle_delivery(&disclosed.record, key)?.held();
                let Boundary { chain, after, .. } = self.header.boundary(&receipt).ok_or(Fault::UNLINKED)?;
                Fault::from(ProtocolViolation::RecordOrder).unless(after > self.coverage.span(chain).reached)?;
                self.companions.record(after);
                Ok(Some((vec![disclosed], self.pass(receipt)?)))
            }
        }
    }

    pub fn checkpoint(&mut self, frame: CheckpointFrame) -> Result<Proven, Fault> {
        self.companions.checkpoint(&frame);
        let (Verifier::Fast(fast), key) = self.verifier() else { return Err(Fault::MALFORMED) };
        // A verifier without a state would accept any checkpoint as its first.
        Fault::UNLINKED.unless(fast.state().tail.is_some())?;
        let batch = fast.handle_checkpoint(frame, key)?;
        let boundary = self.pass(batch.receipt().held())?;
        Ok((batch.into_records(), boundary))
    }

    pub fn transition(&mut self, transition: BrokerEpochTransition) -> Result<(), Fault> {
        let (Verifier::Fast(fast), key) = self.verifier() else { return Err(Fault::MALFORMED) };
        Fault::UNLINKED.unless(fast.state().tail.is_some() || transition.previous_lineage.is_none())?;
        fast.handle_transition(transition, key)?;
        self.signed.push(self.authority().authenticate_held(transition.into())?);
        if transition.previous_lineage.is_none() {
            self.coverage.created_ms = Some(transition.created_at_ms);
        }
        let broker_epoch = transition.replacement_broker_epoch;
        self.coverage.span(None).reached = StreamPoint { broker_epoch, next_sequence: 0 };
        Ok(())
    }

    pub fn end(&mut self, object: HeldObject) -> Result<(), Fault> {
        let authentic = self.authority().authenticate_held(object)?;
        let end = self.header.boundary(&object).ok_or(Fault::UNLINKED)?;
        let follows = match (self.verifier().0, object) {
            (Verifier::Fast(fast), HeldObject::CheckpointReceipt(next)) => {
                fast.state().tail == Some(next.previous_checkpoint)
            }
            (Verifier::Standard(replay), HeldObject::AppendReceipt(next)) => match end.chain {
                Some(lane) => replay.state().lane_tails.get(&lane) == Some(&next.previous_lane_receipt),
                None => replay.state().global_tail == Some(next.previous_global_receipt),
            },
            _ => false,
        };
        Fault::UNLINKED.unless(follows && end.at_ms >= self.header.to_ms)?;
        self.signed.push(authentic);
        Fault::UNLINKED.unless(self.coverage.span(end.chain).end.replace(end).is_none())
    }

    /// The end of the covered period, if the records reach a signed end.
    pub fn end_ms(&self) -> Option<u64> {
        let is_waiting = matches!(&self.verifier, Some(Verifier::Fast(fast)) if fast.waiting() > 0);
        self.coverage.end_ms().filter(|_| !is_waiting)
    }

    /// The digest of the checkpoint after which a fast stream's records begin.
    pub fn start_digest(&self) -> Option<Bytes32> {
        match self.starts.as_slice() {
            [HeldObject::CheckpointReceipt(start)] => Some(start.digest()),
            _ => None,
        }
    }

    /// Whether a fast stream's records stop with this checkpoint.
    pub fn stops_at(&mut self, checkpoint: Bytes32) -> bool {
        let (Verifier::Fast(fast), _) = self.verifier() else { return false };
        fast.waiting() == 0 && fast.state().last_checkpoint == Some(checkpoint)
    }

    /// Whether the file has every record that was copied into its lanes. Copies have the date of the copy.
    pub fn has_all_copies(&self) -> bool {
        self.header.terms.copy.as_ref().is_none_or(|copy| {
            let mut ended = self.coverage.spans.values().filter_map(|span| Some((span.reached, span.end?)));
            // The owner's clock may differ from the provider's, so the places must agree too.
            let ends_later = ended.all(|(reached, end)| match end.chain {
                Some(_) => end.after > copy.through,
                None => reached >= copy.through,
            });
            self.coverage.is_from_genesis() && self.header.to_ms >= copy.at_ms && ends_later
        })
    }

    /// How many of the edits and reactions of a selected lane the file has.
    pub fn changes_of(&self, lane_id: &Bytes32) -> Changes {
        if self.header.scope.contains(&companion_of(lane_id)) {
            return Changes::All;
        }
        match self.span_of(Some(*lane_id)).filter(|_| !self.header.is_fast) {
            Some(span) => self.companions.of_standard_lane(lane_id, span),
            None => self.companions.of_fast_lane(lane_id),
        }
    }

    /// Whether the file selects a lane, or shows that this companion of a selected lane has no record.
    pub fn has_lane(&self, lane_id: &Bytes32) -> bool {
        if self.header.scope.contains(lane_id) {
            return true;
        }
        let listed = self.header.scope.lanes().unwrap_or_default();
        let (lowest, _) = lane_bounds(lane_id);
        let nearest = listed.get(listed.partition_point(|it| *it < lowest));
        is_companion(lane_id)
            && nearest.is_some_and(|it| companion_of(it) == *lane_id && self.changes_of(it) == Changes::All)
    }

    /// The span that has a lane's receipts, or the checkpoints.
    pub fn span_of(&self, lane_id: Option<Bytes32>) -> Option<&Span> {
        self.coverage.spans.get(&lane_id.and_then(|lane_id| self.header.chain_of(lane_id)))
    }

    /// The file has every record of a selected lane from this point on.
    pub fn first_of(&self, lane_id: Bytes32) -> StreamPoint {
        self.span_of(Some(lane_id)).map_or(StreamPoint::START, Span::first)
    }

    /// Whether a receipt of this file only marks its end. The file does not have that receipt's records.
    pub fn is_end(&self, receipt: &Receipt) -> bool {
        self.span_of(receipt.lane_id).is_some_and(|span| receipt.after > span.reached)
    }

    const fn authority(&self) -> Authority<'_, OneKey> {
        Authority { context: &self.header.context, stream_id: &self.header.stream_id, keys: &self.key }
    }

    /// Advances the chain of a verified receipt or checkpoint.
    fn pass(&mut self, object: AuthenticatedObject) -> Result<Boundary, Fault> {
        let boundary = self.header.boundary(&object).ok_or(Fault::UNLINKED)?;
        self.coverage.pass(boundary);
        self.last_ms = boundary.at_ms;
        if self.header.is_fast && !self.starts.is_empty() {
            self.checkpoints.insert(object.digest());
        }
        self.signed.push(object);
        Ok(boundary)
    }

    fn verifier(&mut self) -> (&mut Verifier, &OneKey) {
        let make = if self.header.is_fast { fast_after } else { standard_after };
        (self.verifier.get_or_insert_with(|| make(self.header.clone(), &self.starts)), &self.key)
    }
}

fn fast_after(header: Header, starts: &[HeldObject]) -> Verifier {
    let Header { context, stream_id, is_encrypted: encrypted, scope, erasure_key: authority, .. } = header;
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
    let config = FastSubscriptionConfig {
        context,
        stream_id,
        encrypted,
        authority,
        subscription_id: Bytes32::ZERO,
        verification,
    };
    Verifier::Fast(FastSubscription::new(config, state))
}

fn standard_after(header: Header, starts: &[HeldObject]) -> Verifier {
    let Header { context, stream_id, is_encrypted: encrypted, scope, erasure_key: authority, .. } = header;
    let after = |tail| StandardState { global_tail: Some(tail), ..StandardState::after(None) };
    let state = match (&scope, starts) {
        (LaneScope::Any, [HeldObject::AppendReceipt(start)]) => after(start.digest()),
        (LaneScope::Any, [HeldObject::StandardRetentionAnchor(floor)]) => after(floor.previous_global_receipt),
        (LaneScope::Any, _) => StandardState::genesis(&context, &stream_id, &scope),
        // The records of one lane may precede the start of another.
        _ => {
            StandardState { last_sequence: None, ..StandardState::after_receipts(&context, &stream_id, &scope, starts) }
        }
    };
    let shape = StreamShape { purpose: Purpose::Main, encrypted, authority };
    let config = StandardReplayConfig { context, stream_id, shape, subscription_id: Bytes32::ZERO, scope };
    Verifier::Standard(StandardReplay::new(config, state))
}
