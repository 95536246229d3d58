//! Verifies the records before a subscription's stored history.
//!
//! The provider chooses where the range starts. It is verified forwards, and its end must be the [`Front`]'s link.
//! An empty range is only the claim that nothing earlier exists. The reader then reads from the start of the stream, or
//! from a floor that the owner's facts explain, and only that range ends the history.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::mem::{swap, take};

use remuda_position::history::Front;
use remuda_position::{Boundary, DeliveredRecord, Evidence, PositionKey, StoredItem, StreamPoint};
use remuda_session::TransportError;
use remuda_verify::authentic::{Authority, Verified};
use remuda_verify::fast::FastState;
use remuda_verify::retention::judge_cursor_too_old;
use remuda_verify::standard::StandardState;
use remuda_verify::summary::{Part, VerifiedSummary};
use remuda_wire::audit::HeldObject;
use remuda_wire::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use remuda_wire::chain::{BrokerState, Purpose};
use remuda_wire::preimage::{checkpoint_genesis, lane_receipt_genesis, stream_receipt_genesis};
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, MAX_PAGE_BYTES};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::request::OpenSubscriptionRequest;
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::{ProtocolViolation, Refusal, VerifyError};
use remuda_wire::{Bytes32, Canonical, List, Signed, VersionOne};

use crate::archive::ProviderKey;
use crate::floor_rule::{floor_of, FloorRule};
use crate::group::Consumer;
use crate::trail::{Frame, Trail};
use crate::verifier::{StreamFacts, Verifier};
use crate::{Archive, Failure, Finding, RangeFault, Subscription, SubscriptionSpec};

/// Evidence yields all its items from a boundary that has nothing.
pub(crate) const NOWHERE: Boundary = Boundary::empty(PositionKey(Bytes32::ZERO));

/// A provider's key with its tables, and the checkpoints that it is known to have signed.
#[derive(Default)]
pub struct SharedChecks(Option<(Bytes32, ProviderKey)>);

/// Reads one range backwards, page by page.
pub struct EarlierReader {
    stream: StreamFacts,
    keys: ProviderKey,
    provider_key: Bytes32,
    scope: LaneScope,
    verifier: Verifier,
    front: Front,
    /// Whether the range must end with the links of `front`.
    is_linked: bool,
    start: RangeStart,
    records: Vec<StoredItem>,
    /// Where the range starts, once its first batch or record is verified.
    first: Option<StreamPoint>,
    /// The predecessor of its first batch.
    previous_checkpoint: Option<Bytes32>,
    /// The first receipt of each chain in the range.
    oldest: Vec<Verified<AppendReceipt>>,
    /// The receipts that follow the range. They are judged after its last page, so their place in a page does not matter.
    following: Vec<Verified<AppendReceipt>>,
    /// The provider's word, which can only make the reader ask again.
    has_earlier: bool,
    floors: FloorRule,
    /// The start of the retained history, once the range must begin there.
    origin: Option<StreamPoint>,
    /// The digests of the last expired receipts of a standard stream. `None` if the provider need not keep them.
    expired: Option<Vec<Bytes32>>,
    request: OpenSubscriptionRequest,
    trail: Trail,
    read: Option<BrokerState>,
    /// The proof of the current page's jumps.
    summary: Option<VerifiedSummary>,
}

impl EarlierReader {
    /// A reader of at least `count` records before `front`, if the provider retains as many.
    pub fn new(archive: &Archive, spec: &SubscriptionSpec, front: Front, count: u32) -> Self {
        let stream = StreamFacts {
            context: archive.grant.context.clone(),
            stream_id: archive.grant.stream_id,
            encrypted: archive.encrypted,
            purpose: Purpose::Main,
            authority: archive.authority,
            holder_signing_key_id: Bytes32::ZERO,
        };
        Self {
            verifier: Verifier::new(spec, &stream, Bytes32::ZERO, &NOWHERE, &mut Consumer::default(), None),
            stream,
            keys: archive.keys(),
            provider_key: archive.provider_key.0,
            scope: spec.scope(),
            front,
            is_linked: true,
            start: RangeStart::Last(count),
            records: Vec::new(),
            first: None,
            previous_checkpoint: None,
            oldest: Vec::new(),
            following: Vec::new(),
            floors: FloorRule { expired_before_ms: archive.keeps_all.then_some(0), ..FloorRule::UNKNOWN },
            has_earlier: false,
            origin: None,
            expired: Some(Vec::new()),
            request: Subscription::new(spec.clone(), NOWHERE).request(archive.grant.stream_id, Bytes32::ZERO),
            trail: Trail::default(),
            read: archive.read.clone(),
            summary: None,
        }
    }

    /// A reader of `count` records of a lane, through the one after the point `at`. Nothing links them to later ones.
    /// [`Self::take`] then gives that record last, if the provider has it.
    pub fn through(archive: &Archive, spec: &SubscriptionSpec, at: StreamPoint, count: u32) -> Self {
        let front = Front { known_from: at.next(), until: at.next(), links: List::EMPTY, has_earlier: true };
        Self { is_linked: false, ..Self::new(archive, spec, front, count) }
    }

    #[doc(hidden)]
    pub const fn judge_floors_by(&mut self, floors: FloorRule) {
        self.floors = floors;
    }

    /// The start of the retained history, if the range has begun there.
    pub const fn origin(&self) -> Option<StreamPoint> {
        self.origin
    }

    /// The request for the next page.
    pub fn query(&self) -> RangeQuery {
        let (scope, start, until) = (self.scope.clone(), self.start.clone(), Some(self.front.until));
        RangeQuery { version: VersionOne, scope, start, until, max_bytes: MAX_PAGE_BYTES }
    }

    /// As [`Self::take`]. It uses and adds to the work of other readers, because many lanes have the same checkpoints.
    ///
    /// # Errors
    /// As [`Self::take`].
    pub fn take_sharing(
        &mut self,
        page: RangePage,
        shared: &mut SharedChecks,
    ) -> Result<Option<(Front, Vec<StoredItem>)>, Finding> {
        shared.0.take_if(|(key, _)| *key != self.provider_key);
        let (_, keys) = shared.0.get_or_insert_with(|| (self.provider_key, self.keys.clone()));
        swap(keys, &mut self.keys);
        let taken = self.take(page);
        swap(keys, &mut self.keys);
        taken
    }

    /// Verifies a page. After the last one it returns the new front, and the records in ascending order.
    ///
    /// # Errors
    /// The verdict on a page that is withheld in part, reordered, foreign or not linked to the front.
    pub fn take(&mut self, page: RangePage) -> Result<Option<(Front, Vec<StoredItem>)>, Finding> {
        if let RangeEnd::Floor(anchor) = &page.end {
            let floor = self.pass_floor(anchor, &page)?;
            return Ok(self.start_at(floor, Some(anchor)));
        }
        self.has_earlier |= page.has_earlier;
        let is_empty = page.entries.is_empty();
        let mut entries = page.entries.into_vec().into_iter();
        loop {
            self.keys.verify_ahead(entries.as_slice());
            let Some(entry) = entries.next() else { break };
            let lone = if let RangeEntry::Link(receipt) = &entry { Some(Frame::Lone((*receipt).into())) } else { None };
            if let Err(refusal) = self.verify(entry) {
                lone.into_iter().for_each(|frame| self.trail.push(frame));
                return Err(self.prove(refusal.into()));
            }
        }
        match page.end {
            RangeEnd::More(next) => {
                if is_empty || matches!(self.start, RangeStart::Continue(asked) if next <= asked) {
                    return Err(Refusal::from(ProtocolViolation::RecordOrder).into());
                }
                self.start = RangeStart::Continue(next);
                Ok(None)
            }
            _ if !self.is_linked => Ok(Some(self.finish()?)),
            _ if self.origin.is_none() && (self.first.is_none() || self.records.is_empty() && !self.has_earlier) => {
                Ok(self.start_at(StreamPoint::START, None))
            }
            _ => {
                self.check_end().map_err(|error| match self.first {
                    Some(_) => Refusal::from(error).into(),
                    None => Failure::unexplained_gap(),
                })?;
                Ok(Some(self.finish()?))
            }
        }
    }

    fn prove(&self, failure: Failure) -> Finding {
        self.trail.prove(failure, &self.stream.context, self.request.clone(), &|_| self.read.clone())
    }

    /// Returns the floor of a page, if the owner's facts explain it.
    fn pass_floor(&mut self, anchor: &HeldObject, page: &RangePage) -> Result<StreamPoint, Finding> {
        let is_next = |floor: &StreamPoint| self.records.is_empty() && self.origin.is_some_and(|it| it < *floor);
        // Otherwise retention has overtaken the read, so it must be repeated.
        let floor = floor_of(anchor).filter(is_next).ok_or(RangeFault::Transport(TransportError::Aborted))?;
        let StreamFacts { context, stream_id, .. } = &self.stream;
        let predecessors = self.floors.predecessors(page, stream_id, &self.provider_key);
        self.trail = Trail::default();
        predecessors.last().into_iter().for_each(|receipt| self.trail.push(Frame::Held(*receipt)));
        self.trail.push(Frame::Floor(*anchor));
        // The details of a refusal are the anchor without its tag.
        let details = anchor.to_bytes().split_off(1);
        judge_cursor_too_old(&self.request, &details, &Authority { context, stream_id, keys: &self.keys })
            .map_err(|refusal| self.prove(refusal.into()))?;
        if self.floors.refuses(anchor, self.floors.has_predecessors.then_some(&predecessors), None) {
            return Err(self.prove(Failure::unexplained_gap()));
        }
        let digests = predecessors.iter().filter_map(|object| match object {
            HeldObject::AppendReceipt(it) if StreamPoint::before(it.record_id) < floor => Some(it.digest()),
            HeldObject::StandardRetentionAnchor(it) => {
                Some(it.previous_lane_receipt.unwrap_or(it.previous_global_receipt))
            }
            _ => None,
        });
        self.expired = self.floors.has_predecessors.then(|| digests.collect());
        Ok(floor)
    }

    /// Reads again from the start of the retained history. Returns the result if the stored records reach that far.
    fn start_at(&mut self, origin: StreamPoint, anchor: Option<&HeldObject>) -> Option<(Front, Vec<StoredItem>)> {
        (self.origin, self.start, self.trail) = (Some(origin), RangeStart::Continue(origin), Trail::default());
        (self.first, self.previous_checkpoint) = (None, None);
        self.following.clear();
        if let Verifier::Fast(verifier) = &mut self.verifier {
            let tail = if let Some(HeldObject::FastRetentionAnchor(it)) = anchor {
                Some(it.previous_checkpoint)
            } else {
                None
            };
            verifier.restart(FastState {
                broker_epoch: Some(origin.broker_epoch),
                next_sequence: Some(origin.next_sequence),
                tail,
                last_checkpoint: tail.or(Some(checkpoint_genesis(&self.stream.context, &self.stream.stream_id))),
                last_durable_sequence: origin.next_sequence.checked_sub(1),
            });
        }
        (origin >= self.front.known_from).then(|| self.ended())
    }

    fn ended(&self) -> (Front, Vec<StoredItem>) {
        (Front { has_earlier: false, ..self.front.clone() }, Vec::new())
    }

    fn verify(&mut self, entry: RangeEntry) -> Result<(), Refusal> {
        let StreamFacts { context, stream_id, .. } = &self.stream;
        let authority = Authority { context, stream_id, keys: &self.keys };
        let kept =
            |record: &Rc<_>| DeliveredRecord::new(Rc::clone(record)).under_authority(self.stream.authority.as_ref());
        match (entry, &mut self.verifier) {
            (RangeEntry::Record(record), Verifier::Fast(verifier)) => {
                let record = Rc::new(record);
                self.trail.push(Frame::Delivery(Rc::clone(&record)));
                verifier.handle_delivery(&record, kept(&record))?;
            }
            (RangeEntry::Checkpoint(frame), Verifier::Fast(verifier)) => {
                self.trail.push(Frame::Checkpoint(frame.clone()));
                let batch = verifier.handle_checkpoint(frame, &self.keys)?;
                self.trail.accept();
                self.first.get_or_insert(StreamPoint::before_batch(batch.receipt()));
                self.previous_checkpoint.get_or_insert(batch.receipt().previous_checkpoint);
                let known_from = self.front.known_from;
                let count =
                    batch.records().partition_point(|it| StreamPoint::before(it.delivery().record_id) < known_from);
                self.records.extend(batch.into_items(&NOWHERE).into_iter().take(count));
            }
            (RangeEntry::Transition(transition), Verifier::Fast(verifier)) if self.first.or(self.origin).is_some() => {
                self.trail.push(Frame::Transition(transition));
                verifier.handle_transition(transition, &self.keys)?;
                self.trail.note(&[transition.into()]);
            }
            (RangeEntry::Summary(proof), Verifier::Fast(_)) => {
                self.trail = Trail::default();
                let key = self.stream.authority.ok_or(VerifyError::Summary)?;
                self.summary = Some(VerifiedSummary::verify(&key, stream_id, proof)?);
            }
            (RangeEntry::Jump(to), Verifier::Fast(verifier)) => {
                self.trail = Trail::default();
                let (summary, lanes) = self.summary.as_ref().zip(self.scope.lanes()).ok_or(VerifyError::Summary)?;
                for part in summary.bridge(lanes, verifier.state(), to)? {
                    match part {
                        Part::Transition(it) => verifier.handle_transition(it, &self.keys).map(|_| ())?,
                        Part::Batches(span) => verifier.handle_span(&span)?,
                    }
                }
            }
            (RangeEntry::Record(record), Verifier::Standard(verifier)) => {
                let (at, record) = (StreamPoint::before(record.record_id), Rc::new(record));
                if at >= self.front.known_from {
                    self.trail = Trail::default();
                    return Err(ProtocolViolation::RecordOrder.into());
                }
                self.trail.push(Frame::Delivery(Rc::clone(&record)));
                verifier.handle_delivery(&record, kept(&record), &self.keys)?;
                self.trail.accept();
                let segment = verifier.take_segment().ok_or(ProtocolViolation::UnexpectedFrame)?;
                self.first.get_or_insert(at);
                if let Some(receipt) = record.append_receipt.filter(|it| self.is_new_chain(it)) {
                    self.oldest.push(authority.authenticate(receipt)?);
                }
                self.records.extend(segment.into_items(&NOWHERE));
            }
            (RangeEntry::Link(receipt), Verifier::Standard(_)) => {
                if !self.scope.contains(&receipt.lane_id) || self.following.len() >= MAX_PROOF_LANES_PER_SUBSCRIPTION {
                    return Err(ProtocolViolation::OutOfScopeRecord.into());
                }
                if StreamPoint::before(receipt.record_id) < self.front.known_from {
                    return Err(VerifyError::LaneChain.into());
                }
                self.following.push(authority.authenticate(receipt)?);
            }
            _ => {
                self.trail = Trail::default();
                return Err(ProtocolViolation::UnexpectedFrame.into());
            }
        }
        Ok(())
    }

    /// A scope of all lanes follows one chain, and any other scope one for each lane.
    fn is_new_chain(&self, receipt: &AppendReceipt) -> bool {
        !self.oldest.iter().any(|it| self.scope == LaneScope::Any || it.lane_id == receipt.lane_id)
    }

    /// Whether a receipt follows the genesis of its chain, or an expired record.
    fn is_first_retained(&self, receipt: &AppendReceipt) -> bool {
        let StreamFacts { context, stream_id, .. } = &self.stream;
        let (previous, genesis) = match self.scope {
            LaneScope::Any => (receipt.previous_global_receipt, stream_receipt_genesis(context, stream_id)),
            _ => (receipt.previous_lane_receipt, lane_receipt_genesis(context, stream_id, &receipt.lane_id)),
        };
        previous == genesis || self.expired.as_ref().is_none_or(|expired| expired.contains(&previous))
    }

    fn finish(&mut self) -> Result<(Front, Vec<StoredItem>), Failure> {
        // A chain without a record in the range keeps its link.
        let (stored, others) = take(&mut self.following).into_iter().partition::<Vec<_>, _>(|it| self.is_link(it));
        for receipt in stored.into_iter().chain(others) {
            if self.is_new_chain(&receipt) {
                self.oldest.push(receipt);
            }
        }
        let starts_chains = self.oldest.iter().all(|it| self.is_first_retained(it));
        if self.origin.is_some() && !starts_chains {
            return Err(Failure::unexplained_gap());
        }
        let Some(known_from) = self.first else { return Ok(self.ended()) };
        // The receipts of a standard stream name their genesis, so they need no second range.
        let is_at_genesis = starts_chains && !self.oldest.is_empty() && !self.has_earlier;
        let has_earlier = self.origin.is_none() && !is_at_genesis;
        let links = self.previous_checkpoint.into_iter().chain(self.oldest.iter().map(Verified::digest)).collect();
        let links = List::new(links).map_err(|_| Refusal::from(ProtocolViolation::OutOfScopeRecord))?;
        Ok((Front { known_from, until: known_from, links, has_earlier }, take(&mut self.records)))
    }

    fn is_link(&self, receipt: &Verified<AppendReceipt>) -> bool {
        self.front.links.contains(&receipt.digest())
    }

    /// The whole range must end at every link of the front.
    fn check_end(&self) -> Result<(), VerifyError> {
        match &self.verifier {
            Verifier::Fast(verifier) => {
                let is_joined = verifier.state().tail == self.front.links.first().copied();
                (is_joined && verifier.waiting() == 0).then_some(()).ok_or(VerifyError::CheckpointPredecessor)
            }
            Verifier::Standard(verifier) => {
                let state = verifier.state();
                self.following.iter().try_for_each(|receipt| check_link(state, receipt))?;
                let is_tail = |link: &Bytes32| match state.global_tail {
                    Some(tail) => tail == *link,
                    None => state.lane_tails.iter().any(|(_, tail)| tail == link),
                };
                let is_met = |link: &Bytes32| is_tail(link) || self.following.iter().any(|it| it.digest() == *link);
                self.front.links.iter().all(is_met).then_some(()).ok_or(VerifyError::LaneChain)
            }
            _ => Ok(()),
        }
    }
}

/// A receipt after the range must name the range's last receipt in each chain that is followed.
fn check_link(state: &StandardState, receipt: &AppendReceipt) -> Result<(), VerifyError> {
    if state.global_tail.is_some_and(|tail| tail != receipt.previous_global_receipt) {
        return Err(VerifyError::GlobalChain);
    }
    if state.lane_tails.get(&receipt.lane_id).is_some_and(|tail| *tail != receipt.previous_lane_receipt) {
        return Err(VerifyError::LaneChain);
    }
    Ok(())
}
