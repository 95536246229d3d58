//! The last frames of a subscription, so that a failure can carry an audit file that shows it.

use alloc::rc::Rc;
use alloc::vec::Vec;

use remuda_wire::audit::HeldObject;
use remuda_wire::chain::BrokerState;
use remuda_wire::checkpoint::{CheckpointFrame, CheckpointReceipt};
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::frame::ServerMessage;
use remuda_wire::range::RangeEntry;
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::record::{FastRecordId, StandardRecordId};
use remuda_wire::request::{OpenSubscriptionRequest, SubscriptionSource};
use remuda_wire::scope::LaneScope;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::{Bytes32, Canonical, ProviderEpoch, Signed};

use crate::group::GroupUpdate;
use crate::recorder::{page_of, Recorder};
use crate::{Failure, Finding};

/// A larger file is not kept. It travels with every status of its subscription.
pub(crate) const MAX_FILE_BYTES: usize = 4 << 20;
/// The lanes of a standard stream whose last receipt is remembered.
const MAX_LANES: usize = 16;
/// The last frames of a group that are remembered.
const MAX_GROUP_FRAMES: usize = 32;

/// Something that the provider sent to a subscription.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "a batch has one checkpoint")]
pub(crate) enum Frame {
    Delivery(Rc<RecordDelivery>),
    Checkpoint(CheckpointFrame),
    Transition(BrokerEpochTransition),
    Group(GroupUpdate),
    /// The receipt that the next floor names.
    Held(HeldObject),
    /// The anchor of a refused cursor.
    Floor(HeldObject),
    /// A refused head or link of a page.
    Lone(HeldObject),
}

/// Finds the chain read at a view. `None` asks for the latest.
pub(crate) type Reads<'a> = &'a dyn Fn(Option<&FinalizedView>) -> Option<BrokerState>;

/// The verified objects that the next frames must link to, and the frames since.
#[derive(Debug, Default)]
pub(crate) struct Trail {
    checkpoint: Option<CheckpointReceipt>,
    /// The last transition after that checkpoint. A new reader may have verified nothing else.
    transition: Option<BrokerEpochTransition>,
    /// The last receipt of each recent lane of a standard stream, oldest first.
    records: Vec<AppendReceipt>,
    /// The receipt of a group that precedes `frames`.
    group_receipt: Option<Bytes32>,
    frames: Vec<Frame>,
}

impl Trail {
    /// The subscription opens with this request. `durable` is the last receipt that it stored.
    pub(crate) fn open(&mut self, request: &OpenSubscriptionRequest, durable: Option<&HeldObject>) {
        self.frames.clear();
        match &request.source {
            // No cursor names the start of an epoch.
            SubscriptionSource::Fast(source) if source.after.is_none() && self.transition.is_some() => {}
            SubscriptionSource::Fast(source) => {
                let durable = if let Some(HeldObject::CheckpointReceipt(it)) = durable { Some(*it) } else { None };
                let is_at_cursor = |it: &CheckpointReceipt| source.after == Some(end_of(it));
                self.checkpoint = self.checkpoint.filter(is_at_cursor).or(durable.filter(is_at_cursor));
                // The transitions after a cursor come again.
                self.transition = None;
            }
            SubscriptionSource::StandardReplay(source) => {
                self.records.retain(|it| source.after.is_some_and(|after| it.record_id.sequence() <= after.sequence));
            }
            SubscriptionSource::StandardGroup(_) | SubscriptionSource::DeadLetters(_) => {
                self.group_receipt = request.after_group_receipt;
            }
        }
    }

    /// Takes receipts that the next frames must link to.
    pub(crate) fn note(&mut self, receipts: &[HeldObject]) {
        for receipt in receipts {
            match receipt {
                HeldObject::CheckpointReceipt(receipt) => (self.checkpoint, self.transition) = (Some(*receipt), None),
                HeldObject::BrokerEpochTransition(transition) => self.transition = Some(*transition),
                HeldObject::AppendReceipt(receipt) => {
                    self.records.retain(|it| it.lane_id != receipt.lane_id);
                    self.records.drain(..self.records.len().saturating_sub(MAX_LANES - 1));
                    self.records.push(*receipt);
                }
                _ => {}
            }
        }
    }

    /// The receipts to store with the position, for [`Self::note`] after a reload.
    pub(crate) fn receipts(&self, scope: &LaneScope) -> Vec<HeldObject> {
        let needless = self.records.len().saturating_sub(scope.lanes().map_or(1, <[_]>::len));
        let records = self.records.iter().skip(needless).copied().map(HeldObject::from);
        records.chain(self.checkpoint.map(HeldObject::from).or(self.transition.map(HeldObject::from))).collect()
    }

    /// A trail for another fast subscription that starts where this one ends.
    pub(crate) fn links(&self) -> Self {
        Self { checkpoint: self.checkpoint, transition: self.transition, ..Self::default() }
    }

    /// Whether it has the provider's signature for a record.
    pub(crate) const fn has_receipt(&self) -> bool {
        self.checkpoint.is_some() || !self.records.is_empty()
    }

    /// Call it before the frame is verified.
    pub(crate) fn push(&mut self, frame: Frame) {
        self.frames.push(frame);
    }

    /// As [`Self::push`], for a group. Its rules span many frames, so verified ones stay.
    pub(crate) fn push_of_group(&mut self, frame: Frame) {
        if self.frames.len() >= MAX_GROUP_FRAMES {
            self.group_receipt = match self.frames.remove(0) {
                Frame::Delivery(record) => record.delivery_state_receipt.as_ref().map(Signed::digest),
                Frame::Group(update) => Some(update.receipt().digest()),
                _ => None,
            };
        }
        self.push(frame);
    }

    /// The last frame was verified. A checkpoint or a record with a receipt makes the frames before it needless.
    pub(crate) fn accept(&mut self) {
        let receipt = match self.frames.last() {
            Some(Frame::Checkpoint(frame)) => Some(frame.receipt.into()),
            Some(Frame::Delivery(record)) => record.append_receipt.map(HeldObject::from),
            _ => None,
        };
        let Some(receipt) = receipt else { return };
        self.note(&[receipt]);
        self.frames.clear();
    }

    /// The transitions and the checkpoint since the last accepted frame, as a `RangePage`.
    pub(crate) fn proof(&self) -> Vec<u8> {
        let (mut entries, mut count) = (Vec::new(), 0);
        for frame in &self.frames {
            entries.extend(match frame {
                Frame::Checkpoint(it) => RangeEntry::Checkpoint(it.clone()).to_bytes(),
                Frame::Transition(it) => RangeEntry::Transition(*it).to_bytes(),
                _ => continue,
            });
            count += 1;
        }
        page_of(count, &entries)
    }

    /// Attaches an audit file to a failure of the last frame, if the frames are enough to show it.
    pub(crate) fn prove(
        &self,
        failure: Failure,
        context: &SigningContext,
        request: OpenSubscriptionRequest,
        reads: Reads<'_>,
    ) -> Finding {
        Finding { evidence: self.file(&failure.code, context, request, reads), failure }
    }

    fn file(
        &self,
        code: &str,
        context: &SigningContext,
        mut request: OpenSubscriptionRequest,
        reads: Reads<'_>,
    ) -> Option<Vec<u8>> {
        let (mut checkpoint, mut transition, mut record, mut skipped) = (None, None, None, 0);
        match (&mut request.source, self.frames.last()?) {
            // The id is not signed, and the file replaces it.
            _ if code == "protocol/unknown-subscription" => return None,
            // The anchor is judged by the request's own cursor.
            (_, Frame::Floor(_)) => {}
            // An audit lacks the page's request, so it can judge only the signature.
            (_, Frame::Lone(_)) if code != "verify/signature" => return None,
            (_, Frame::Lone(_)) => skipped = self.frames.len() - 1,
            (SubscriptionSource::Fast(source), _) => match (&self.checkpoint, &self.transition) {
                _ if !needs_predecessor(code) => source.after = None,
                (Some(receipt), None) => (checkpoint, source.after) = (Some(*receipt), Some(end_of(receipt))),
                (_, Some(last)) => {
                    let verified = self.frames.split_last()?.1;
                    skipped = verified.iter().rposition(|it| matches!(it, Frame::Transition(_))).map_or(0, |at| at + 1);
                    (transition, source.after) = (Some(Frame::Transition(*last)), None);
                }
                // The cursor names the epoch.
                _ if source.after.is_some() && has_part(code, "/epoch-") => {}
                _ => return None,
            },
            (SubscriptionSource::StandardReplay(source), Frame::Delivery(failed)) if needs_predecessor(code) => {
                let lane = Some(failed.header.lane_id).filter(|_| code == "verify/lane-chain");
                source.scope = lane.map_or_else(|| source.scope.clone(), LaneScope::Exact);
                record = self.records.iter().rfind(|it| source.scope.contains(&it.lane_id));
                // Only the start of the stream is a predecessor that an audit knows by itself.
                if record.is_none() && source.after.is_some() {
                    return None;
                }
                let last = record.map(|it| it.record_id.sequence());
                source.after = last.map(|sequence| StandardRecordId { provider_epoch: ProviderEpoch, sequence });
            }
            // An audit does not know who asked for a lease.
            (SubscriptionSource::StandardGroup(_), _) if code == "verify/holder" => return None,
            (SubscriptionSource::StandardGroup(_), _) => request.after_group_receipt = self.group_receipt,
            _ => {}
        }
        let mut recorder = Recorder::new(MAX_FILE_BYTES);
        let read = |recorder: &mut Recorder, view| reads(view).into_iter().for_each(|it| recorder.chain_read(it));
        read(&mut recorder, None);
        if let Some(receipt) = checkpoint.map(HeldObject::from).or(record.copied().map(HeldObject::from)) {
            recorder.predecessor(receipt);
        }
        recorder.subscription(&request);
        for frame in transition.iter().chain(self.frames.get(skipped..)?) {
            for view in frame.served_at().into_iter().flatten() {
                read(&mut recorder, Some(view));
            }
            match frame {
                Frame::Delivery(it) => recorder.frame(ServerMessage::Delivery((**it).clone())),
                Frame::Checkpoint(it) => recorder.frame(ServerMessage::Checkpoint(it.clone())),
                Frame::Transition(it) => recorder.frame(ServerMessage::BrokerEpochTransition(*it)),
                Frame::Group(update) => recorder.frame(update.message()),
                Frame::Held(receipt) => recorder.predecessor(*receipt),
                Frame::Lone(object) => recorder.held(*object),
                Frame::Floor(anchor) => recorder.cursor_too_old(request.subscription_id, anchor),
            }
        }
        Some(recorder.finish(context, request.stream_id)).filter(|it| it.is_complete).map(|it| it.file)
    }
}

impl Frame {
    fn served_at(&self) -> [Option<&FinalizedView>; 2] {
        match self {
            Self::Delivery(record) => [
                record.append_receipt.as_ref().map(|receipt| &receipt.served_at),
                record.delivery_state_receipt.as_ref().map(|receipt| &receipt.served_at),
            ],
            Self::Checkpoint(frame) => [Some(&frame.receipt.served_at), None],
            Self::Transition(transition) => [Some(&transition.served_at), None],
            Self::Group(update) => [Some(&update.receipt().served_at), None],
            Self::Held(_) => [None, None],
            Self::Floor(object) | Self::Lone(object) => [Some(object.signed().served_at()), None],
        }
    }
}

const fn end_of(receipt: &CheckpointReceipt) -> FastRecordId {
    FastRecordId { provider_epoch: ProviderEpoch, broker_epoch: receipt.broker_epoch, sequence: receipt.last_sequence }
}

/// Whether a frame with this fault is false only after the object that preceded it.
fn needs_predecessor(code: &str) -> bool {
    let parts = ["-chain", "/checkpoint-", "/transition-", "/epoch-", "/stale-", "/record-order"];
    parts.iter().any(|part| has_part(code, part))
}

/// `str::contains` would add its search and the tables of Unicode to the download.
fn has_part(code: &str, part: &str) -> bool {
    code.as_bytes().windows(part.len()).any(|window| window == part.as_bytes())
}
