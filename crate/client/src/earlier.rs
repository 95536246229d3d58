//! Verifies the records before a subscription's stored history.
//!
//! The provider chooses where the range starts. It is verified forwards, and its end must be the [`Front`]'s link.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::mem::take;

use remuda_position::history::Front;
use remuda_position::{Boundary, DeliveredRecord, Evidence, PositionKey, StoredItem, StreamPoint};
use remuda_session::TransportError;
use remuda_verify::authentic::{Authority, Verified};
use remuda_verify::standard::StandardState;
use remuda_wire::bound::MAX_PROOF_LANES_PER_SUBSCRIPTION;
use remuda_wire::chain::{BrokerState, Purpose};
use remuda_wire::preimage::{lane_receipt_genesis, stream_receipt_genesis};
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, MAX_PAGE_BYTES};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::request::OpenSubscriptionRequest;
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::{ProtocolViolation, Refusal, VerifyError};
use remuda_wire::{Bytes32, List, VersionOne};

use crate::archive::ProviderKey;
use crate::group::Consumer;
use crate::trail::{Frame, Trail};
use crate::verifier::{StreamFacts, Verifier};
use crate::{Archive, Failure, Finding, RangeFault, Subscription, SubscriptionSpec};

/// Evidence yields all its items from a boundary that has nothing.
pub(crate) const NOWHERE: Boundary = Boundary::empty(PositionKey(Bytes32::ZERO));

/// Reads one range backwards, page by page.
pub struct EarlierReader {
    stream: StreamFacts,
    keys: ProviderKey,
    scope: LaneScope,
    verifier: Verifier,
    front: Front,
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
    has_earlier: bool,
    /// No record can have expired, so a standard stream's chains must reach their genesis.
    keeps_all: bool,
    request: OpenSubscriptionRequest,
    trail: Trail,
    read: Option<BrokerState>,
}

impl EarlierReader {
    /// A reader of at least `count` records before `front`, if the provider retains as many.
    pub fn new(archive: &Archive, spec: &SubscriptionSpec, front: Front, count: u32) -> Self {
        let stream = StreamFacts {
            context: archive.grant.context.clone(),
            stream_id: archive.grant.stream_id,
            encrypted: archive.encrypted,
            purpose: Purpose::Main,
            holder_signing_key_id: Bytes32::ZERO,
        };
        Self {
            verifier: Verifier::new(spec, &stream, Bytes32::ZERO, &NOWHERE, &mut Consumer::default(), None),
            stream,
            keys: archive.keys(),
            scope: spec.scope(),
            front,
            start: RangeStart::Last(count),
            records: Vec::new(),
            first: None,
            previous_checkpoint: None,
            oldest: Vec::new(),
            following: Vec::new(),
            has_earlier: false,
            keeps_all: archive.keeps_all && !spec.is_fast(),
            request: Subscription::new(spec.clone(), NOWHERE).request(archive.grant.stream_id, Bytes32::ZERO),
            trail: Trail::default(),
            read: archive.read.clone(),
        }
    }

    /// The request for the next page.
    pub fn query(&self) -> RangeQuery {
        let (scope, start, until) = (self.scope.clone(), self.start.clone(), Some(self.front.until));
        RangeQuery { version: VersionOne, scope, start, until, max_bytes: MAX_PAGE_BYTES }
    }

    /// Verifies a page. After the last one it returns the new front, and the records in ascending order.
    ///
    /// # Errors
    /// The verdict on a page that is withheld in part, reordered, foreign or not linked to the front.
    pub fn take(&mut self, page: RangePage) -> Result<Option<(Front, Vec<StoredItem>)>, Finding> {
        self.has_earlier |= page.has_earlier;
        let is_empty = page.entries.is_empty();
        for entry in page.entries.into_vec() {
            let is_frame = !matches!(entry, RangeEntry::Link(_) | RangeEntry::Skip(_));
            self.verify(entry).map_err(|refusal| match is_frame {
                true => {
                    self.trail.prove(refusal.into(), &self.stream.context, self.request.clone(), &|_| self.read.clone())
                }
                false => refusal.into(),
            })?;
        }
        match page.end {
            RangeEnd::More(next) => {
                if is_empty || matches!(self.start, RangeStart::Continue(asked) if next <= asked) {
                    return Err(Refusal::from(ProtocolViolation::RecordOrder).into());
                }
                self.start = RangeStart::Continue(next);
                Ok(None)
            }
            RangeEnd::Floor(_) if self.keeps_all => Err(Failure::unexplained_gap().into()),
            // Retention overtook the read, so it must be repeated.
            RangeEnd::Floor(_) => Err(RangeFault::Transport(TransportError::Aborted).into()),
            // The stored receipts show whether anything precedes them, and the provider repeats them after an empty range.
            _ if self.keeps_all && self.first.is_none() && matches!(self.start, RangeStart::Last(_)) => {
                self.start = RangeStart::Continue(self.front.until);
                Ok(None)
            }
            RangeEnd::Done | RangeEnd::Head(_) | RangeEnd::Diverged => Ok(Some(self.finish()?)),
        }
    }

    fn verify(&mut self, entry: RangeEntry) -> Result<(), Refusal> {
        let StreamFacts { context, stream_id, .. } = &self.stream;
        let authority = Authority { context, stream_id, keys: &self.keys };
        match (entry, &mut self.verifier) {
            (RangeEntry::Record(record), Verifier::Fast(verifier)) => {
                let record = Rc::new(record);
                self.trail.push(Frame::Delivery(Rc::clone(&record)));
                verifier.handle_delivery(&record, DeliveredRecord::new(Rc::clone(&record)))?;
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
            (RangeEntry::Transition(transition), Verifier::Fast(verifier)) if self.first.is_some() => {
                self.trail.push(Frame::Transition(transition));
                verifier.handle_transition(transition, &self.keys)?;
            }
            (RangeEntry::Skip(claim), Verifier::Fast(verifier)) => {
                verifier.handle_skip(claim, &self.keys)?;
                self.trail = Trail::default();
            }
            (RangeEntry::Record(record), Verifier::Standard(verifier)) => {
                let (at, record) = (StreamPoint::before(record.record_id), Rc::new(record));
                if at >= self.front.known_from {
                    self.trail = Trail::default();
                    return Err(ProtocolViolation::RecordOrder.into());
                }
                self.trail.push(Frame::Delivery(Rc::clone(&record)));
                verifier.handle_delivery(&record, DeliveredRecord::new(Rc::clone(&record)), &self.keys)?;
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

    fn is_first_of_chain(&self, receipt: &AppendReceipt) -> bool {
        let StreamFacts { context, stream_id, .. } = &self.stream;
        match self.scope {
            LaneScope::Any => receipt.previous_global_receipt == stream_receipt_genesis(context, stream_id),
            _ => receipt.previous_lane_receipt == lane_receipt_genesis(context, stream_id, &receipt.lane_id),
        }
    }

    fn finish(&mut self) -> Result<(Front, Vec<StoredItem>), Failure> {
        self.check_end().map_err(Refusal::from)?;
        // A chain without a record in the range keeps its link.
        let (stored, others) = take(&mut self.following).into_iter().partition::<Vec<_>, _>(|it| self.is_link(it));
        for receipt in stored.into_iter().chain(others) {
            if self.is_new_chain(&receipt) {
                self.oldest.push(receipt);
            }
        }
        let has_earlier = self.has_earlier && self.first.is_some();
        if self.keeps_all && !has_earlier && !self.oldest.iter().all(|it| self.is_first_of_chain(it)) {
            return Err(Failure::unexplained_gap());
        }
        let Some(known_from) = self.first else { return Ok((Front { has_earlier, ..self.front.clone() }, Vec::new())) };
        let links = self.previous_checkpoint.into_iter().chain(self.oldest.iter().map(Verified::digest)).collect();
        let links = List::new(links).map_err(|_| Refusal::from(ProtocolViolation::OutOfScopeRecord))?;
        Ok((Front { known_from, until: known_from, links, has_earlier }, take(&mut self.records)))
    }

    fn is_link(&self, receipt: &Verified<AppendReceipt>) -> bool {
        self.front.links.contains(&receipt.digest())
    }

    /// The whole range must end at every link of the front. An empty range is the claim that nothing earlier is retained.
    fn check_end(&self) -> Result<(), VerifyError> {
        match &self.verifier {
            Verifier::Fast(verifier) => {
                let is_joined = self.first.is_none() || verifier.state().tail == self.front.links.first().copied();
                (is_joined && verifier.waiting() == 0).then_some(()).ok_or(VerifyError::CheckpointPredecessor)
            }
            Verifier::Standard(verifier) if self.first.is_some() || self.keeps_all => {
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
