//! Evidence by which a position begins anew: a signed floor with a hole before it, or a snapshot that stands for what was.
//!
//! Neither moves a position backwards (`SNP-19`): what lies at or behind what is durable leads nowhere.

use alloc::vec::Vec;

use remuda_verify::coverage::Floor;
use remuda_verify::evidence::AuthenticatedObject;
use remuda_verify::retention::JustifiedRefusal;
use remuda_verify::snapshot::SnapshotResume;
use remuda_verify::snapshot_generation::VerifiedGeneration;
use remuda_verify::standard::{NewLanes, StandardState};
use remuda_wire::audit::HeldObject;
use remuda_wire::codec::List;
use remuda_wire::record::{RecordId, StandardRecordId};
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::{AdmissionRefused, Contradiction, ProtocolViolation, Refusal, VerifyError};
use remuda_wire::{bound, ProviderEpoch};

use crate::boundary::{AdoptedLineage, Anchor, Boundary, CheckpointEnd, Place, StreamPoint};
use crate::evidence::{fast_record, receipt_chain_place, Evidence, FastEnd};
use crate::item::{ItemAssurance, StoredGap, StoredItem, StoredItemBody, StoredSnapshot};

/// A signed floor that the application goes on from: what lay behind it is a hole, and stays one (`ANC-13`).
#[derive(Debug)]
pub struct AcceptedGap {
    refusal: JustifiedRefusal,
    scope: LaneScope,
    predecessors: Option<Vec<HeldObject>>,
}

impl AcceptedGap {
    /// Goes on from the floor that justified the refusal of a subscription to `scope`.
    pub const fn new(refusal: JustifiedRefusal, scope: LaneScope) -> Self {
        Self { refusal, scope, predecessors: None }
    }

    /// Adds the last expired receipt of each lane that has one, so that every lane of a standard stream joins by digest.
    #[must_use]
    pub fn with_predecessors(self, predecessors: Option<Vec<HeldObject>>) -> Self {
        Self { predecessors, ..self }
    }

    /// The floor of a fast stream.
    pub fn floor(&self) -> Option<Floor> {
        Floor::new(&self.refusal)
    }

    /// The first record behind the floor.
    fn first(&self) -> Option<RecordId> {
        match &**self.refusal.anchor() {
            HeldObject::FastRetentionAnchor(anchor) => {
                Some(fast_record(anchor.broker_epoch, anchor.first_retained_sequence))
            }
            HeldObject::StandardRetentionAnchor(anchor) => {
                let sequence = anchor.first_retained_sequence;
                Some(RecordId::Standard(StandardRecordId { provider_epoch: ProviderEpoch, sequence }))
            }
            _ => None,
        }
    }
}

impl Evidence for AcceptedGap {
    fn place(&self, boundary: &Boundary) -> Result<Option<Place>, Refusal> {
        match &**self.refusal.anchor() {
            HeldObject::FastRetentionAnchor(anchor) => {
                let digest = anchor.previous_checkpoint;
                let broker_epoch = anchor.broker_epoch;
                let point = StreamPoint { broker_epoch, next_sequence: anchor.first_retained_sequence };
                if boundary.point().is_some_and(|durable| point <= durable) {
                    return Ok(None);
                }
                let place = match anchor.first_retained_sequence.checked_sub(1) {
                    Some(last_sequence) => {
                        let checkpoint = CheckpointEnd { broker_epoch, last_sequence, digest };
                        Place::Fast { checkpoint: Some(checkpoint), adopted: None }
                    }
                    // The whole lineage is there, but no cursor names its beginning.
                    None => {
                        let adopted =
                            AdoptedLineage { broker_epoch, transition: digest, last_durable_checkpoint: digest };
                        Place::Fast { checkpoint: None, adopted: Some(adopted) }
                    }
                };
                Ok(Some(place))
            }
            HeldObject::StandardRetentionAnchor(_) => {
                let Some(anchor) = self.refusal.anchor().clone().into_standard_anchor() else { return Ok(None) };
                let mut state = StandardState::from_anchor(&anchor, &self.scope);
                let Some(last_sequence) = state.last_sequence else { return Ok(None) };
                if boundary.receipt_chain_end().is_some_and(|end| last_sequence <= end.last_sequence) {
                    return Ok(None);
                }
                if let Some(receipts) = self.predecessors.as_deref().filter(|_| anchor.lane_id.is_none()) {
                    let lanes =
                        StandardState::after_receipts(&anchor.context, &anchor.stream_id, &self.scope, receipts);
                    if lanes.last_sequence > state.last_sequence {
                        return Err(ProtocolViolation::RecordOrder.into());
                    }
                    state.lane_tails = lanes.lane_tails;
                }
                receipt_chain_place(&state, last_sequence, false).map(Some)
            }
            HeldObject::GroupRetentionAnchor(anchor) => Ok(Some(Place::Group {
                receipt: anchor.latest_retained_receipt,
                deaths: boundary.deaths().after_gap(anchor.group_queue_sequence),
            })),
            // No other object is an anchor.
            _ => Ok(None),
        }
    }

    fn anchor(&self, _: &Boundary) -> Anchor {
        Anchor::Retention
    }

    fn into_items(self, boundary: &Boundary) -> Vec<StoredItem> {
        let anchor = Some(**self.refusal.anchor());
        let gap = self.first().map(|before| StoredGap { after: boundary.last_record(), before, anchor });
        gap.map(StoredItem::gap).into_iter().collect()
    }
}

/// The provider's latest signed object, for a subscription that starts after it.
#[derive(Debug)]
pub struct HeadStart {
    latest: AuthenticatedObject,
    scope: LaneScope,
    is_fast: bool,
    tails: Option<StandardState>,
}

impl HeadStart {
    /// Starts a subscription to `scope` after a checkpoint, a transition or an append receipt.
    pub const fn new(latest: AuthenticatedObject, scope: LaneScope, is_fast: bool) -> Self {
        Self { latest, scope, is_fast, tails: None }
    }

    /// Adds where the lanes of a standard stream end.
    #[must_use]
    pub fn with_tails(self, tails: Option<StandardState>) -> Self {
        Self { tails, ..self }
    }

    fn next(&self) -> Option<RecordId> {
        match &*self.latest {
            HeldObject::CheckpointReceipt(it) => Some(fast_record(it.broker_epoch, it.last_sequence.saturating_add(1))),
            HeldObject::BrokerEpochTransition(it) => Some(fast_record(it.replacement_broker_epoch, 0)),
            HeldObject::AppendReceipt(it) => {
                let sequence = it.record_id.sequence().saturating_add(1);
                Some(RecordId::Standard(StandardRecordId { provider_epoch: ProviderEpoch, sequence }))
            }
            _ => None,
        }
    }
}

impl Evidence for HeadStart {
    fn place(&self, _: &Boundary) -> Result<Option<Place>, Refusal> {
        let digest = self.latest.digest();
        Ok(Some(match (&*self.latest, self.is_fast) {
            (HeldObject::CheckpointReceipt(it), true) => {
                let end = CheckpointEnd { broker_epoch: it.broker_epoch, last_sequence: it.last_sequence, digest };
                Place::Fast { checkpoint: Some(end), adopted: None }
            }
            (HeldObject::BrokerEpochTransition(it), true) => {
                let (broker_epoch, last_durable_checkpoint) = (it.replacement_broker_epoch, it.last_durable_checkpoint);
                let adopted = AdoptedLineage { broker_epoch, transition: digest, last_durable_checkpoint };
                Place::Fast { checkpoint: None, adopted: Some(adopted) }
            }
            (HeldObject::AppendReceipt(it), false) if self.scope.contains(&it.lane_id) => {
                let mut state = self.tails.clone().unwrap_or(StandardState::after(None));
                if state.last_sequence > Some(it.record_id.sequence()) {
                    return Err(ProtocolViolation::RecordOrder.into());
                }
                state.pass(it);
                state.global_tail = matches!(self.scope, LaneScope::Any).then_some(digest);
                let mut place = receipt_chain_place(&state, it.record_id.sequence(), false)?;
                if let Place::Standard(end) = &mut place {
                    let mut tails = end.lane_tails.to_vec();
                    let at = tails.iter().position(|tail| tail.receipt == digest);
                    tails.swap(0, at.unwrap_or(0));
                    end.lane_tails = List::new(tails).map_err(|_| AdmissionRefused::BatchTooLarge)?;
                }
                place
            }
            _ => return Err(ProtocolViolation::UnexpectedFrame.into()),
        }))
    }

    fn into_items(self, boundary: &Boundary) -> Vec<StoredItem> {
        let late = self.next().filter(|next| boundary.starts_late(StreamPoint::before(*next)));
        late.map(|before| StoredItem::gap(StoredGap { after: None, before, anchor: None })).into_iter().collect()
    }
}

impl Evidence for VerifiedGeneration {
    fn place(&self, boundary: &Boundary) -> Result<Option<Place>, Refusal> {
        if self.manifests().len() > bound::MAX_PROOF_LANES_PER_SUBSCRIPTION {
            return Err(AdmissionRefused::BatchTooLarge.into());
        }
        match (self.resume(), &**self.anchor()) {
            (SnapshotResume::Fast(_), HeldObject::CheckpointReceipt(receipt)) => {
                let digest = self.anchor().digest();
                let checkpoint =
                    CheckpointEnd { broker_epoch: receipt.broker_epoch, last_sequence: receipt.last_sequence, digest };
                // What it stands for need not continue what is durable: that is what it is for.
                let fork = Contradiction::CheckpointFork;
                let end = FastEnd { point: checkpoint.into(), digest, follows: true, fork };
                Ok(end.leads_on(boundary)?.then_some(Place::Fast { checkpoint: Some(checkpoint), adopted: None }))
            }
            (SnapshotResume::Standard { last_sequence, global_tail, lane_id }, _) => {
                if boundary.receipt_chain_end().is_some_and(|end| *last_sequence <= end.last_sequence) {
                    return Ok(None);
                }
                let state = StandardState {
                    // A scope of lanes follows no global chain.
                    global_tail: matches!(self.scope(), LaneScope::Any).then_some(*global_tail),
                    last_sequence: Some(*last_sequence),
                    lane_tails: [(*lane_id, *global_tail)].into_iter().collect(),
                    new_lanes: NewLanes::Unknown,
                };
                receipt_chain_place(&state, *last_sequence, false).map(Some)
            }
            _ => Err(VerifyError::SnapshotCoverage.into()),
        }
    }

    fn anchor(&self, _: &Boundary) -> Anchor {
        Anchor::Snapshot
    }

    fn into_items(self, _: &Boundary) -> Vec<StoredItem> {
        let receipt = **Self::anchor(&self);
        // At most one for each lane of a scope.
        let Ok(manifests) = List::new(self.manifests().to_vec()) else { return Vec::new() };
        let body = StoredItemBody::Snapshot(StoredSnapshot { receipt, manifests });
        alloc::vec![StoredItem { assurance: ItemAssurance::Snapshot, body }]
    }
}
