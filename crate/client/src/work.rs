//! What waits to be applied, in order, and what it waits for.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use remuda_position::PositionKey;
use remuda_verify::coverage::Floor;
use remuda_verify::snapshot::SnapshotCheck;
use remuda_wire::audit::HeldObject;
use remuda_wire::checkpoint::{CheckpointFrame, CheckpointReceipt};
use remuda_wire::context::FinalizedView;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::record::RecordId;
use remuda_wire::response::ResponseBody;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::Bytes32;

use crate::catch_up::RangeStep;
use crate::command::{receipt_view, CommandId, PendingRequest};
use crate::engine::Beginning;
use crate::event::{BatchSummary, SegmentSummary, TransitionSummary};
use crate::failure::Failure;
use crate::group::GroupUpdate;

/// One frame for one subscription. Thousands may wait: whatever is large has a place of its own.
#[derive(Debug)]
pub(crate) enum Work {
    /// A record.
    Delivery(Rc<RecordDelivery>),
    /// The end of a batch.
    Checkpoint(Box<CheckpointFrame>),
    /// A transition, for the subscription named: the frame itself names none, so every open one gets it.
    Transition(Bytes32, Rc<BrokerEpochTransition>),
    /// A transition that the subscription named has reached.
    Adopt(Bytes32, Rc<BrokerEpochTransition>),
    /// A link of a group's chain, for the subscription that follows it.
    Group(Bytes32, Box<GroupUpdate>),
    /// The provider ended the subscription named, after everything that came before.
    Ended(Bytes32, Failure),
    /// The provider refused the cursor of the subscription named.
    TooOld(Bytes32, Box<TooOld>),
    /// A step of the range that the subscription named reads.
    Range(Bytes32, Box<RangeStep>),
    /// The session refused the cursor of the subscription named. A range read may still serve it.
    Refused(Bytes32, Box<TooOld>),
    /// A position begins anew: of no subscription.
    Begin(PositionKey, Box<Beginning>),
    /// A request was answered: of no subscription.
    Answer(Box<(PendingRequest, ResponseBody)>),
}

impl Work {
    /// The subscription that it is for, where it is for one.
    pub(crate) fn subscription_id(&self) -> Option<Bytes32> {
        match self {
            Self::Delivery(delivery) => Some(delivery.subscription_id),
            Self::Checkpoint(frame) => Some(frame.subscription_id),
            Self::Transition(subscription_id, _)
            | Self::Adopt(subscription_id, _)
            | Self::Group(subscription_id, _)
            | Self::Ended(subscription_id, _)
            | Self::Range(subscription_id, _)
            | Self::Refused(subscription_id, _)
            | Self::TooOld(subscription_id, _) => Some(*subscription_id),
            Self::Begin(..) | Self::Answer(..) => None,
        }
    }

    /// Whether it can show what became of our own appends.
    pub(crate) const fn is_evidence(&self) -> bool {
        matches!(self, Self::Checkpoint(_) | Self::Adopt(..))
    }

    /// The lineage that it is of, where it is of one.
    pub(crate) fn lineage(&self) -> Option<u64> {
        match self {
            Self::Delivery(delivery) => match &delivery.record_id {
                RecordId::Fast(id) => Some(id.broker_epoch),
                RecordId::Standard(_) => None,
            },
            Self::Checkpoint(frame) => Some(frame.receipt.broker_epoch),
            Self::Transition(..)
            | Self::Adopt(..)
            | Self::Group(..)
            | Self::Ended(..)
            | Self::TooOld(..)
            | Self::Range(..)
            | Self::Refused(..)
            | Self::Begin(..)
            | Self::Answer(..) => None,
        }
    }

    /// The views whose keys it needs.
    pub(crate) fn served_at(&self) -> impl Iterator<Item = &FinalizedView> {
        let (one, other) = match self {
            Self::Delivery(delivery) => (
                delivery.append_receipt.as_ref().map(|receipt| &receipt.served_at),
                delivery.delivery_state_receipt.as_ref().map(|receipt| &receipt.served_at),
            ),
            Self::Transition(..) | Self::Ended(..) | Self::Begin(..) | Self::Refused(..) => (None, None),
            Self::Range(_, step) => match &**step {
                RangeStep::Head(latest, _) => (Some(latest.signed().served_at()), None),
                RangeStep::Next(_)
                | RangeStep::Jump(..)
                | RangeStep::Pass(_)
                | RangeStep::Join(_)
                | RangeStep::Leap => (None, None),
            },
            Self::TooOld(_, too_old) => (Some(too_old.anchor.signed().served_at()), None),
            Self::Checkpoint(frame) => (Some(&frame.receipt.served_at), None),
            Self::Adopt(_, transition) => (Some(&transition.served_at), None),
            Self::Group(_, update) => (Some(&update.receipt().served_at), None),
            Self::Answer(answered) => (receipt_view(&answered.1), None),
        };
        one.into_iter().chain(other)
    }
}

/// What the queue waits for.
#[derive(Debug)]
pub(crate) enum Waiting {
    /// Nothing: the next piece of work is taken.
    Nothing,
    /// A chain read; `retry_at_ms` when the last one failed.
    Key { view: FinalizedView, retry_at_ms: Option<u64> },
    /// A commit of these positions. Each event has the number of the last item up to it.
    Commit(Vec<(PositionKey, Vec<(Told, u64)>)>),
}

/// What is told of a commit once it is one.
#[derive(Debug)]
pub(crate) enum Told {
    /// A batch, with its receipt.
    Batch(BatchSummary, Box<CheckpointReceipt>),
    /// Records of a standard stream, with the receipt of the last one.
    Segment(SegmentSummary, Option<Box<AppendReceipt>>),
    /// So many of what a group's consumer has to tell.
    Group(usize),
    /// So many dead letters.
    DeadLetters(usize),
    /// A transition.
    Transition(TransitionSummary),
    /// A new position at the head.
    Started,
    /// A position that begins anew.
    Begun(Begun),
}

/// What a position began anew with.
#[derive(Debug)]
pub(crate) enum Begun {
    /// A hole. A fast stream has its floor here.
    Gap(Option<Floor>),
    /// Snapshots, asked for under this id.
    Snapshots { id: CommandId, contents: Vec<Vec<u8>>, checks: Vec<SnapshotCheck> },
}

/// A `CursorTooOld` whose anchor is not judged yet.
#[derive(Debug)]
pub(crate) struct TooOld {
    /// The receipts before the floor, with the one that the anchor names last. `None` if they were not asked for.
    pub(crate) predecessors: Option<Vec<HeldObject>>,
    /// The anchor, not authentic yet.
    pub(crate) anchor: HeldObject,
    /// The same, as it came.
    pub(crate) details: Vec<u8>,
    /// What it is when the anchor is good.
    pub(crate) failure: Failure,
}
