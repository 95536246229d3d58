//! The types in the signatures of [`crate::Client`], [`crate::Config`] and [`crate::Item::Other`].
//! An application that only calls `connect` needs none of them.

pub use remuda_client::member_keys::MemberKeyEvent;
pub use remuda_client::{
    Append, Archive, ChainAnswer, ChainReadError, CommandId, CommandOutcome, Decision, Engine, Event as EngineEvent,
    GroupId, Hydrated, OpenedPayload, ProofScope, SnapshotDraft, TailKey,
};
pub use remuda_position::outbox::{AppendOrder, DurableAppend, OutboxKey};
pub use remuda_position::{
    CheckpointEnd, Fence, PositionKey, Store, StoreError, StoredDeadLetter, StoredGap, StoredItem, StoredItemBody,
    StoredKeyBatchHeader, StoredRecord, StoredSnapshot, StoredStandardRecord, StoredTransition,
};
pub use remuda_verify::secret::SecretBytes;
pub use remuda_web::chain_nodes::ChainReader;
pub use remuda_web::dial::DialRefused;
pub use remuda_web::driver::{Commands, StoredSnapshotPart};
pub use remuda_web::store::AnyStore;
pub use zeroize::Zeroizing;
