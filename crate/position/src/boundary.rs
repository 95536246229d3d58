//! F: the durable boundary of one subscription, and how it is stored.

use alloc::boxed::Box;
use alloc::vec::Vec;

use remuda_verify::fast::FastState;
use remuda_verify::standard::{NewLanes, StandardState};
use remuda_wire::codec::{Canonical, List};
use remuda_wire::context::SigningContext;
use remuda_wire::preimage::keccak256;
pub use remuda_wire::range::StreamPoint;
use remuda_wire::record::{FastRecordId, RecordId, StandardRecordId};
use remuda_wire::request::VerificationMode;
use remuda_wire::scope::LaneScope;
use remuda_wire::{object, tags, union, Bytes32, ProviderEpoch, Writer};

use crate::dead_letter::{Deaths, StoredDeaths, MAX_DEATHS};
use crate::history::EarlierPosition;

/// The lanes whose chains one position follows: the governance ceiling of lanes per stream (§18).
const MAX_LANE_TAILS: usize = 65_536;

/// Names a position: one chain, one stream, one mode, one scope. Another scope has another position, since what is
/// complete for some lanes says nothing of others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PositionKey(pub Bytes32);

impl PositionKey {
    /// `keccak("remuda/position/v1" || context || stream_id || mode || scope)`.
    pub fn derive(context: &SigningContext, stream_id: &Bytes32, mode: VerificationMode, scope: &LaneScope) -> Self {
        let mut writer = Writer::new();
        writer.raw(b"remuda/position/v1");
        context.encode(&mut writer);
        stream_id.encode(&mut writer);
        mode.encode(&mut writer);
        scope.encode(&mut writer);
        Self(keccak256(writer.as_slice()))
    }

    /// The position of a standard replay: `keccak("remuda/position/standard/v1" || context || stream_id || scope)`.
    pub fn derive_standard(context: &SigningContext, stream_id: &Bytes32, scope: &LaneScope) -> Self {
        let mut writer = Writer::new();
        writer.raw(b"remuda/position/standard/v1");
        context.encode(&mut writer);
        stream_id.encode(&mut writer);
        scope.encode(&mut writer);
        Self(keccak256(writer.as_slice()))
    }
}

impl PositionKey {
    /// The position in the receipts of a consumer group:
    /// `keccak("remuda/position/group/v1" || context || stream_id || lane_id || group_id)`.
    pub fn derive_group(context: &SigningContext, stream_id: &Bytes32, lane_id: &Bytes32, group_id: &Bytes32) -> Self {
        Self::of_group(b"remuda/position/group/v1", context, stream_id, lane_id, group_id)
    }

    /// The position in the dead letters of a group:
    /// `keccak("remuda/position/dead-letters/v1" || context || stream_id || lane_id || group_id)`.
    pub fn derive_dead_letters(
        context: &SigningContext,
        stream_id: &Bytes32,
        lane_id: &Bytes32,
        group_id: &Bytes32,
    ) -> Self {
        Self::of_group(b"remuda/position/dead-letters/v1", context, stream_id, lane_id, group_id)
    }

    /// The key of a position that belongs with this one: `keccak("remuda/position/variant/v1" || key || name)`.
    #[must_use]
    pub fn variant(self, name: &[u8]) -> Self {
        Self(keccak256(&[b"remuda/position/variant/v1", &self.0 .0[..], name].concat()))
    }

    /// The key of the records before this position's first item.
    #[must_use]
    pub fn earlier(self) -> Self {
        self.variant(b"earlier")
    }

    /// The key of the same subscription when it accepts claims at every start. A reader that needs proofs never shares it.
    #[must_use]
    pub fn claimed(self) -> Self {
        self.variant(b"claimed")
    }

    /// The key of the one row with the receipts that this position ends with.
    #[must_use]
    pub fn receipts(self) -> Self {
        self.variant(b"receipts")
    }

    fn of_group(
        name: &[u8],
        context: &SigningContext,
        stream_id: &Bytes32,
        lane_id: &Bytes32,
        group_id: &Bytes32,
    ) -> Self {
        let mut writer = Writer::new();
        writer.raw(name);
        context.encode(&mut writer);
        [stream_id, lane_id, group_id].into_iter().for_each(|id| id.encode(&mut writer));
        Self(keccak256(writer.as_slice()))
    }
}

tags! {
    /// What the start of a position rests on (`RESOLUTIONS.md` §5).
    pub enum Anchor: u8 {
        /// The first checkpoint that the provider chose to show: its own word.
        Provider = 1,
        /// The first record of the stream: there is nothing before it.
        Genesis = 2,
        /// A signed retention floor behind which nothing was seen: there is a hole before it.
        Retention = 3,
        /// A snapshot bound to an authentic receipt.
        Snapshot = 4,
    }
}

object! {
    /// The end of a verified checkpoint.
    #[derive(Copy)]
    pub struct CheckpointEnd {
        broker_epoch: u64,
        last_sequence: u64,
        digest: Bytes32,
    }
}

object! {
    /// A lineage that was adopted since the last checkpoint, before any checkpoint of its own. Without a checkpoint before it,
    /// it is the floor from which the next checkpoint is taken as it comes.
    #[derive(Copy)]
    pub struct AdoptedLineage {
        broker_epoch: u64,
        transition: Bytes32,
        /// What the transition names: the next one names it too when no checkpoint comes between.
        last_durable_checkpoint: Bytes32,
    }
}

impl From<CheckpointEnd> for StreamPoint {
    fn from(end: CheckpointEnd) -> Self {
        Self { broker_epoch: end.broker_epoch, next_sequence: end.last_sequence.saturating_add(1) }
    }
}

impl From<AdoptedLineage> for StreamPoint {
    fn from(adopted: AdoptedLineage) -> Self {
        Self { broker_epoch: adopted.broker_epoch, next_sequence: 0 }
    }
}

object! {
    /// The last receipt of one lane's chain.
    #[derive(Copy)]
    pub struct LaneTail {
        lane_id: Bytes32,
        receipt: Bytes32,
    }
}

object! {
    /// A place in the receipt chains of a standard stream: after the record of `last_sequence`.
    pub struct ReceiptChainEnd {
        last_sequence: u64,
        /// The last receipt of the stream; `None` for a scope of lanes, which follows no global chain.
        global_tail: Option<Bytes32>,
        /// The lanes that were met. A position that starts at the head has the lane of that record first.
        lane_tails: List<LaneTail, MAX_LANE_TAILS>,
        /// Whether the first record of the stream was seen, so that every lane begins at its genesis.
        from_genesis: bool,
    }
}

object! {
    /// A position in a fast stream, as it is stored.
    pub struct FastPosition {
        revision: u64,
        anchor: Anchor,
        checkpoint: Option<CheckpointEnd>,
        adopted: Option<AdoptedLineage>,
        last_item: u64,
    }
}

object! {
    /// A position in a standard stream, as it is stored.
    pub struct StandardPosition {
        revision: u64,
        anchor: Anchor,
        end: ReceiptChainEnd,
        last_item: u64,
    }
}

object! {
    /// A position in the receipts of a consumer group, as it is stored. It has no rows: what was delivered is delivered again
    /// until the application has settled it (§11.2).
    pub struct GroupPosition {
        revision: u64,
        anchor: Anchor,
        /// The last verified receipt of the group.
        receipt: Bytes32,
        /// The dead letters that there are, by the receipts up to there.
        deaths: StoredDeaths,
    }
}

object! {
    /// A position in the receipts of a group from before dead letters were followed with it: what died until then is not known, so the
    /// group is followed again from its creation.
    pub struct UntoldGroupPosition {
        revision: u64,
        anchor: Anchor,
        receipt: Bytes32,
    }
}

object! {
    /// A position in the dead letters of a group, as it is stored.
    pub struct DeadLetterPosition {
        revision: u64,
        anchor: Anchor,
        /// The delivery cycles of those that are items already, as long as they may come again.
        told: List<Bytes32, MAX_DEATHS>,
        last_item: u64,
    }
}

union! {
    /// A position as it is stored.
    pub enum StoredPosition: u8 {
        Fast(fast: FastPosition) = 1,
        Standard(standard: StandardPosition) = 2,
        UntoldGroup(group: UntoldGroupPosition) = 3,
        Group(group: GroupPosition) = 4,
        DeadLetters(letters: DeadLetterPosition) = 5,
        Earlier(earlier: EarlierPosition) = 6,
    }
}

impl StoredPosition {
    /// What the store compares before it lets the position move.
    pub const fn revision(&self) -> u64 {
        match self {
            Self::Fast(fast) => fast.revision,
            Self::Standard(standard) => standard.revision,
            Self::UntoldGroup(group) => group.revision,
            Self::Group(group) => group.revision,
            Self::DeadLetters(letters) => letters.revision,
            Self::Earlier(earlier) => earlier.revision,
        }
    }

    /// What its start rests on.
    pub const fn anchor(&self) -> Anchor {
        match self {
            Self::Fast(fast) => fast.anchor,
            Self::Standard(standard) => standard.anchor,
            Self::UntoldGroup(group) => group.anchor,
            Self::Group(group) => group.anchor,
            Self::DeadLetters(letters) => letters.anchor,
            Self::Earlier(_) => Anchor::Provider,
        }
    }

    /// The number of its last item.
    pub const fn last_item(&self) -> u64 {
        match self {
            Self::Fast(fast) => fast.last_item,
            Self::Standard(standard) => standard.last_item,
            Self::UntoldGroup(_) | Self::Group(_) => 0,
            Self::DeadLetters(letters) => letters.last_item,
            Self::Earlier(earlier) => earlier.last_item,
        }
    }

    /// Where it is.
    pub fn place(&self) -> Place {
        match self {
            Self::Fast(fast) => Place::Fast { checkpoint: fast.checkpoint, adopted: fast.adopted },
            Self::Standard(standard) => Place::Standard(standard.end.clone()),
            Self::UntoldGroup(group) => Place::Group { receipt: group.receipt, deaths: StoredDeaths::NONE },
            Self::Group(group) => Place::Group { receipt: group.receipt, deaths: group.deaths.clone() },
            Self::DeadLetters(letters) => Place::DeadLetters(letters.told.clone()),
            Self::Earlier(_) => Place::Fast { checkpoint: None, adopted: None },
        }
    }

    /// A position at `place`.
    pub(crate) fn at(place: Place, revision: u64, anchor: Anchor, last_item: u64) -> Self {
        match place {
            Place::Fast { checkpoint, adopted } => {
                Self::Fast(FastPosition { revision, anchor, checkpoint, adopted, last_item })
            }
            Place::Standard(end) => Self::Standard(StandardPosition { revision, anchor, end, last_item }),
            Place::Group { receipt, deaths } => Self::Group(GroupPosition { revision, anchor, receipt, deaths }),
            Place::DeadLetters(told) => Self::DeadLetters(DeadLetterPosition { revision, anchor, told, last_item }),
        }
    }
}

/// A place in a stream of either class, or in a group of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// After a checkpoint, and after a transition that was adopted since.
    Fast {
        /// The last verified checkpoint.
        checkpoint: Option<CheckpointEnd>,
        /// The lineage that was adopted since.
        adopted: Option<AdoptedLineage>,
    },
    /// After a record and its receipts.
    Standard(ReceiptChainEnd),
    /// After a receipt of a group.
    Group {
        /// The receipt.
        receipt: Bytes32,
        /// The dead letters that there are.
        deaths: StoredDeaths,
    },
    /// In the dead letters of a group, by the cycles of those that were told and may come again.
    DeadLetters(List<Bytes32, MAX_DEATHS>),
}

/// F: everything at and below it is durable here, nothing above it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Boundary {
    pub(crate) key: PositionKey,
    pub(crate) stored: Option<StoredPosition>,
    expected_from: Option<StreamPoint>,
    /// Whether its first batch is linked to the genesis transition.
    pub(crate) is_from_genesis: bool,
    /// The stored position, while the next evidence is to begin anew after a hole.
    pub(crate) left: Option<Box<StoredPosition>>,
}

impl Boundary {
    /// A subscription that has nothing durable yet.
    pub const fn empty(key: PositionKey) -> Self {
        Self { key, stored: None, expected_from: None, is_from_genesis: false, left: None }
    }

    /// The boundary that a store holds.
    pub const fn stored(key: PositionKey, stored: StoredPosition) -> Self {
        Self { key, stored: Some(stored), expected_from: None, is_from_genesis: false, left: None }
    }

    /// Takes the next evidence as if nothing were durable. Its items follow a hole, which keeps numbers for the missed ones.
    pub fn leave(&mut self) {
        if let Some(stored) = self.stored.take() {
            self.left = Some(Box::new(stored));
        }
    }

    /// Whether it has left its position, and has taken no evidence since.
    pub const fn is_leaping(&self) -> bool {
        self.left.is_some()
    }

    /// The boundary that the store holds. It undoes [`Self::leave`].
    #[must_use]
    pub fn durable(&self) -> Self {
        self.left.as_deref().map_or_else(|| self.clone(), |left| Self::stored(self.key, left.clone()))
    }

    /// The first place that it has not passed.
    pub(crate) fn next_record(&self) -> Option<RecordId> {
        let StreamPoint { broker_epoch, next_sequence: sequence } = self.end()?;
        Some(match self.fast() {
            Some(_) => RecordId::Fast(FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence }),
            None => RecordId::Standard(StandardRecordId { provider_epoch: ProviderEpoch, sequence }),
        })
    }

    /// While nothing is durable, makes a first record later than `point` follow a gap item.
    pub const fn expect_from(&mut self, point: Option<StreamPoint>) {
        if self.stored.is_none() {
            self.expected_from = point;
        }
    }

    /// Notes that the verifier starts with the genesis transition, so no record can have been missed.
    pub const fn begin_at_genesis(&mut self) {
        (self.is_from_genesis, self.expected_from) = (true, None);
    }

    /// The point after everything that is durable, in a stream of either class.
    pub fn end(&self) -> Option<StreamPoint> {
        self.point().or(self.last_record().map(|id| StreamPoint::before(id).next()))
    }

    /// Receipt digests of a standard stream, among them that of its last durable record.
    pub fn receipt_tails(&self) -> Vec<Bytes32> {
        let Some(end) = self.receipt_chain_end() else { return Vec::new() };
        end.global_tail
            .map_or_else(|| end.lane_tails.iter().map(|tail| tail.receipt).collect(), |tail| alloc::vec![tail])
    }

    /// Whether a subscription that starts at `first` may have missed records.
    pub(crate) fn starts_late(&self, first: StreamPoint) -> bool {
        self.expected_from.is_some_and(|expected| expected < first)
    }

    const fn fast(&self) -> Option<&FastPosition> {
        match &self.stored {
            Some(StoredPosition::Fast(fast)) => Some(fast),
            _ => None,
        }
    }

    /// The end of what is durable of a standard stream.
    pub const fn receipt_chain_end(&self) -> Option<&ReceiptChainEnd> {
        match &self.stored {
            Some(StoredPosition::Standard(standard)) => Some(&standard.end),
            _ => None,
        }
    }

    /// The last durable receipt of a group, as `after_group_receipt` of a new subscription.
    pub const fn group_receipt(&self) -> Option<Bytes32> {
        match &self.stored {
            Some(StoredPosition::Group(group)) => Some(group.receipt),
            _ => None,
        }
    }

    /// The dead letters of a group as of [`Boundary::group_receipt`].
    pub fn deaths(&self) -> Deaths {
        match &self.stored {
            Some(StoredPosition::Group(group)) => Deaths::from(&group.deaths),
            _ => Deaths::default(),
        }
    }

    /// The delivery cycles whose dead letters are items already, and may come again.
    pub fn told_letters(&self) -> &[Bytes32] {
        match &self.stored {
            Some(StoredPosition::DeadLetters(letters)) => &letters.told,
            _ => &[],
        }
    }

    /// The last durable record of a standard stream, as the cursor of a new subscription.
    pub fn standard_cursor(&self) -> Option<StandardRecordId> {
        let sequence = self.receipt_chain_end()?.last_sequence;
        Some(StandardRecordId { provider_epoch: ProviderEpoch, sequence })
    }

    /// The state to verify from after asking for what follows [`Boundary::standard_cursor`]. Without one nothing is known:
    /// the first record is taken as it comes, and shows by itself whether it is the first of its stream.
    pub fn receipt_chain_state(&self) -> StandardState {
        self.receipt_chain_end().map_or_else(
            || StandardState::after(None),
            |end| StandardState {
                global_tail: end.global_tail,
                last_sequence: Some(end.last_sequence),
                lane_tails: end.lane_tails.iter().map(|tail| (tail.lane_id, tail.receipt)).collect(),
                new_lanes: if end.from_genesis { NewLanes::Genesis } else { NewLanes::Unknown },
            },
        )
    }

    /// Its name.
    pub const fn key(&self) -> PositionKey {
        self.key
    }

    /// What the store compares before it lets the position move; `None` when there is no row.
    pub fn revision(&self) -> Option<u64> {
        self.stored.as_ref().map(StoredPosition::revision)
    }

    /// What its start rests on; `None` before anything is durable.
    pub fn anchor(&self) -> Option<Anchor> {
        self.stored.as_ref().map(StoredPosition::anchor)
    }

    /// The number of the last durable item; 0 before the first.
    pub fn last_item(&self) -> u64 {
        self.stored.as_ref().map_or(0, StoredPosition::last_item)
    }

    /// The last durable record boundary, as the cursor of a new subscription: it always names a checkpoint's end.
    pub fn cursor(&self) -> Option<FastRecordId> {
        let checkpoint = self.checkpoint()?;
        Some(FastRecordId {
            provider_epoch: ProviderEpoch,
            broker_epoch: checkpoint.broker_epoch,
            sequence: checkpoint.last_sequence,
        })
    }

    /// The last place that a fast position has passed. Without a checkpoint, that is the end of the previous epoch.
    pub fn passed(&self) -> Option<FastRecordId> {
        self.cursor().or_else(|| {
            let broker_epoch = self.broker_epoch()?.checked_sub(1)?;
            Some(FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence: u64::MAX })
        })
    }

    /// The last durable record, of either class; `None` where no cursor names it.
    pub fn last_record(&self) -> Option<RecordId> {
        self.cursor().map(RecordId::Fast).or(self.standard_cursor().map(RecordId::Standard))
    }

    /// Whether it begins in a lineage of which no checkpoint is known: the next one is taken as it comes.
    pub fn is_unanchored(&self) -> bool {
        self.fast().is_some_and(|fast| fast.checkpoint.is_none())
    }

    /// The last verified checkpoint.
    pub fn checkpoint(&self) -> Option<CheckpointEnd> {
        self.fast().and_then(|fast| fast.checkpoint)
    }

    /// What a transition that continues from here names as the last durable checkpoint. A transition that is adopted names
    /// ours, or, when we have none yet, the one that we began behind.
    pub fn last_durable_checkpoint(&self) -> Option<Bytes32> {
        let stored = self.fast()?;
        stored.adopted.map(|adopted| adopted.last_durable_checkpoint).or(stored.checkpoint.map(|end| end.digest))
    }

    /// The lineage in force: that of an adopted transition, else the checkpoint's.
    pub fn broker_epoch(&self) -> Option<u64> {
        let stored = self.fast()?;
        stored.adopted.map(|adopted| adopted.broker_epoch).or(stored.checkpoint.map(|end| end.broker_epoch))
    }

    /// The state to verify from after asking for what follows [`Boundary::cursor`]: that of the checkpoint itself, since
    /// the provider serves a transition after it again.
    pub fn resume_state(&self) -> FastState {
        self.checkpoint().map_or_else(FastState::default, |end| FastState {
            broker_epoch: Some(end.broker_epoch),
            next_sequence: Some(end.last_sequence.saturating_add(1)),
            tail: Some(end.digest),
            last_checkpoint: Some(end.digest),
            last_durable_sequence: Some(end.last_sequence),
        })
    }

    /// Where it stands in the order of the stream; `None` before anything is durable.
    pub fn point(&self) -> Option<StreamPoint> {
        let stored = self.fast()?;
        stored.adopted.map(StreamPoint::from).or(stored.checkpoint.map(StreamPoint::from))
    }

    /// The digest at the end of what is durable: the adopted transition's, else the checkpoint's.
    pub fn tail(&self) -> Option<Bytes32> {
        let stored = self.fast()?;
        stored.adopted.map(|adopted| adopted.transition).or(stored.checkpoint.map(|end| end.digest))
    }
}
