//! Verifies the records before a subscription's stored history.
//!
//! The provider chooses where the range starts. It is verified forwards, and its end must be the [`Front`]'s link.

use alloc::rc::Rc;
use alloc::vec::Vec;

use remuda_position::history::Front;
use remuda_position::{Boundary, DeliveredRecord, Evidence, PositionKey, StoredItem, StreamPoint};
use remuda_session::TransportError;
use remuda_verify::authentic::Authority;
use remuda_verify::standard::StandardState;
use remuda_wire::chain::Purpose;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, MAX_PAGE_BYTES};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::scope::LaneScope;
use remuda_wire::verdict::{ProtocolViolation, Refusal, VerifyError};
use remuda_wire::{Bytes32, List, VersionOne};

use crate::archive::ProviderKey;
use crate::group::Consumer;
use crate::verifier::{StreamFacts, Verifier};
use crate::{Archive, Failure, RangeFault, SubscriptionSpec};

/// Evidence yields all its items from a boundary that has nothing.
const NOWHERE: Boundary = Boundary::empty(PositionKey(Bytes32::ZERO));

/// Reads one range backwards, page by page.
pub struct EarlierReader {
    stream: StreamFacts,
    keys: ProviderKey,
    scope: LaneScope,
    verifier: Verifier,
    front: Front,
    start: RangeStart,
    records: Vec<StoredItem>,
    /// The front after this range, once its first batch or record is verified.
    next: Option<(StreamPoint, Vec<Bytes32>)>,
    /// The chains that have a link in `next`. The chain of the whole stream has the id zero.
    linked_lanes: Vec<Bytes32>,
    /// The links of `front` that the range has not met.
    unmet: Vec<Bytes32>,
    has_earlier: bool,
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
            unmet: front.links.to_vec(),
            front,
            start: RangeStart::Last(count),
            records: Vec::new(),
            next: None,
            linked_lanes: Vec::new(),
            has_earlier: false,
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
    pub fn take(&mut self, page: RangePage) -> Result<Option<(Front, Vec<StoredItem>)>, Failure> {
        self.has_earlier |= page.has_earlier;
        let is_empty = page.entries.is_empty();
        page.entries.into_vec().into_iter().try_for_each(|entry| self.verify(entry))?;
        match page.end {
            RangeEnd::More(next) => {
                if is_empty || matches!(self.start, RangeStart::Continue(asked) if next <= asked) {
                    return Err(Refusal::from(ProtocolViolation::RecordOrder).into());
                }
                self.start = RangeStart::Continue(next);
                Ok(None)
            }
            // Retention overtook the read, so it must be repeated.
            RangeEnd::Floor(_) => Err(RangeFault::Transport(TransportError::Aborted).into()),
            RangeEnd::Done | RangeEnd::Head(_) | RangeEnd::Diverged => Ok(Some(self.finish()?)),
        }
    }

    fn verify(&mut self, entry: RangeEntry) -> Result<(), Refusal> {
        match (entry, &mut self.verifier) {
            (RangeEntry::Record(record), Verifier::Fast(verifier)) => {
                let record = Rc::new(record);
                verifier.handle_delivery(&record, DeliveredRecord::new(Rc::clone(&record)))?;
            }
            (RangeEntry::Checkpoint(frame), Verifier::Fast(verifier)) => {
                let batch = verifier.handle_checkpoint(frame, &self.keys)?;
                let receipt = batch.receipt();
                self.next.get_or_insert((StreamPoint::before_batch(receipt), alloc::vec![receipt.previous_checkpoint]));
                let known_from = self.front.known_from;
                let count =
                    batch.records().partition_point(|it| StreamPoint::before(it.delivery().record_id) < known_from);
                self.records.extend(batch.into_items(&NOWHERE).into_iter().take(count));
            }
            (RangeEntry::Transition(transition), Verifier::Fast(verifier)) if self.next.is_some() => {
                verifier.handle_transition(transition, &self.keys)?;
            }
            (RangeEntry::Skip(claim), Verifier::Fast(verifier)) => verifier.handle_skip(claim, &self.keys)?,
            (RangeEntry::Record(record), Verifier::Standard(verifier)) => {
                let record = Rc::new(record);
                verifier.handle_delivery(&record, DeliveredRecord::new(Rc::clone(&record)), &self.keys)?;
                let at = StreamPoint::before(record.record_id);
                if at >= self.front.known_from {
                    return Err(ProtocolViolation::RecordOrder.into());
                }
                let segment = verifier.take_segment().ok_or(ProtocolViolation::UnexpectedFrame)?;
                self.next.get_or_insert((at, Vec::new()));
                segment.records().iter().for_each(|(digest, _)| self.meet(record.header.lane_id, *digest));
                self.records.extend(segment.into_items(&NOWHERE));
            }
            (RangeEntry::Link(receipt), Verifier::Standard(verifier)) => {
                let StreamFacts { context, stream_id, .. } = &self.stream;
                let receipt = Authority { context, stream_id, keys: &self.keys }.authenticate(receipt)?;
                check_link(verifier.state(), &receipt)?;
                self.meet(receipt.lane_id, receipt.digest());
            }
            _ => return Err(ProtocolViolation::UnexpectedFrame.into()),
        }
        Ok(())
    }

    /// Notes a receipt of a standard stream. The first of each chain becomes a link of the next front.
    fn meet(&mut self, lane: Bytes32, digest: Bytes32) {
        self.unmet.retain(|link| *link != digest);
        let chain = if self.scope == LaneScope::Any { Bytes32::ZERO } else { lane };
        if let Some((_, links)) = self.next.as_mut().filter(|_| !self.linked_lanes.contains(&chain)) {
            self.linked_lanes.push(chain);
            links.push(digest);
        }
    }

    fn finish(&mut self) -> Result<(Front, Vec<StoredItem>), Refusal> {
        let Some((known_from, links)) = self.next.take() else {
            return Ok((Front { has_earlier: false, ..self.front.clone() }, Vec::new()));
        };
        match &self.verifier {
            Verifier::Fast(verifier)
                if verifier.waiting() > 0 || verifier.state().tail != self.unmet.first().copied() =>
            {
                return Err(VerifyError::CheckpointPredecessor.into())
            }
            Verifier::Standard(_) if !self.unmet.is_empty() => return Err(VerifyError::LaneChain.into()),
            _ => {}
        }
        let links = List::new(links).map_err(|_| ProtocolViolation::OutOfScopeRecord)?;
        let front = Front { known_from, until: known_from, links, has_earlier: self.has_earlier };
        Ok((front, core::mem::take(&mut self.records)))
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
