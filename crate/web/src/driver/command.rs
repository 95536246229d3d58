//! The commands that an application sends to a driver.

use remuda_client::{
    CommandId, Decision, Failure, RepeatVerdict, SnapshotGeneration, SnapshotPart, Start, SubscriptionSpec, TailKey,
};
use remuda_position::PositionKey;
use remuda_wire::audit::HeldObject;
use remuda_wire::claim::HeadClaim;
use remuda_wire::context::FinalizedView;
use remuda_wire::grant::StreamGrant;
use remuda_wire::range::RangeQuery;
use remuda_wire::request::{AppendRequest, RequestBody};
use remuda_wire::scope::LaneScope;
use remuda_wire::{bound, Bytes, Bytes32};

/// A snapshot that is stored already, and is to be named by a manifest.
#[derive(Debug)]
pub struct StoredSnapshotPart {
    /// Of one lane; `None` of the whole stream.
    pub lane_id: Option<Bytes32>,
    /// The stored bytes, exactly.
    pub bytes: Vec<u8>,
    /// Where they are stored.
    pub cbfs_reference: Bytes<{ bound::MAX_CBFS_REFERENCE_BYTES }>,
    /// The data-key generation that they are encrypted under; 0 in the clear.
    pub encryption_generation: u64,
}

impl StoredSnapshotPart {
    /// The same, borrowed.
    pub fn as_part(&self) -> SnapshotPart<'_> {
        SnapshotPart {
            lane_id: self.lane_id,
            bytes: &self.bytes,
            cbfs_reference: self.cbfs_reference.clone(),
            encryption_generation: self.encryption_generation,
        }
    }
}

/// What an application asks a running driver for.
#[derive(Debug)]
pub enum Command {
    /// Subscribe.
    Subscribe(SubscriptionSpec),
    /// Subscribe to lanes, and start here without a position.
    SubscribeFrom(SubscriptionSpec, Start),
    /// Read one page of a range.
    ReadRange(CommandId, Box<RangeQuery>),
    /// Add a signed claim of the snapshot store to the recording, if there is one.
    RecordClaim(Box<HeadClaim>),
    /// Subscribe after a checkpoint, and store nothing.
    Follow(PositionKey, SubscriptionSpec, Option<remuda_position::CheckpointEnd>),
    /// As `Follow`, through range reads. Without a checkpoint it starts at the oldest retained record.
    Replay(PositionKey, SubscriptionSpec, Option<remuda_position::CheckpointEnd>),
    /// See [`remuda_client::Engine::note_receipts`].
    Receipts(PositionKey, Vec<HeldObject>),
    /// See [`remuda_client::Engine::require_predecessors`].
    RequirePredecessors(u64),
    /// Report the grant and the keys that verify snapshots.
    Archive(CommandId, Option<FinalizedView>),
    /// The same for a request beside the session or its answer. It fails while the grant has run out.
    Permit(CommandId),
    /// Unsubscribe.
    Unsubscribe(PositionKey),
    /// Begin a tail.
    Tail(LaneScope),
    /// End a tail.
    EndTail(TailKey),
    /// Subscribe, and have the position begin anew behind snapshots.
    Hydrate(CommandId, SubscriptionSpec, Box<SnapshotGeneration>),
    /// Compose manifests of a replica at this item of a position.
    DraftSnapshots(CommandId, PositionKey, u64, Vec<StoredSnapshotPart>),
    /// See [`remuda_client::Engine::handle_expiry`].
    Expiry(Option<u64>),
    /// Go on from the signed floor of a subscription.
    AcceptGap(PositionKey),
    /// Begin a recording of a subscription, of at most so many bytes.
    StartRecording(PositionKey, usize),
    /// End the recording.
    StopRecording,
    /// Ask for one thing, a record to append excepted.
    Request(CommandId, Box<RequestBody>),
    /// Decide what becomes of a lease of a group.
    Decide(CommandId, PositionKey, Bytes32, Decision),
    /// Lease so many records of a group, after the last lease that the application has seen.
    Demand(PositionKey, u32, Option<Bytes32>),
    /// Create the lane of this nonce when a request finds it missing.
    CreateOnDemand(Bytes32),
    /// The outbox of the database has more.
    Enqueued,
    /// The owner has activated this key generation.
    Activate(u64),
    /// There are more data keys: what waits for another seal may have one.
    Reseal,
    /// An append has another seal, or will have none.
    Resealed(u64, Box<Result<AppendRequest, Failure>>),
    /// The original of a repeated append was read.
    Repeated(u64, Box<RepeatVerdict>),
    /// Send a void append again.
    Resend(u64),
    /// A failed append was seen, or a void one is not to be sent again: it may be forgotten.
    Dismiss(u64),
    /// The browser says that the network is back: try now.
    Online,
    /// Read the latest view of the chain.
    ReadChain,
    /// Use this grant from now on.
    Grant(Box<StreamGrant>),
    /// See [`remuda_client::Engine::suspend_grant`].
    SuspendGrant,
    /// Send a presence message on the open WebSocket, if there is one. The function gets the bytes of every later reply.
    Presence(Vec<u8>, js_sys::Function),
    /// Close for good.
    Close,
}
