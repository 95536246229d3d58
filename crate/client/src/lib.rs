//! `remuda-client`: the engine. It speaks to a provider, verifies what it says, and plans what becomes durable; it owns no
//! socket, no disk and no clock.
//!
//! ```text
//!  subscribe ─▶ Load ─▶ handle_loaded          command            what the driver does         what it gives back
//!  (time)    ─▶ Post, Sign, ReadChain          ─────────▶ Engine ─▶ outputs            ─────▶ handle_*
//!  frames    ─▶ verify ─▶ Commit ─▶ handle_committed ─▶ Event::Committed
//! ```
//! The driver gives one input, drains [`Engine::poll_output`] until it is empty, then sleeps until [`Engine::wake_at`].
//! What is appended goes through the outbox of the database, and is sent from there: [`Engine::handle_enqueued`].
//! What a consumer group leases is told by [`Event::Group`], and settled by [`Engine::decide`].
//! Frames are applied in the order in which they came; while a key is read or a commit is under way they wait.
#![no_std]
extern crate alloc;

mod advice;
mod answer_check;
mod append_check;
mod archive;
mod catch_up;
mod chain_quorum;
mod command;
mod demand;
mod denial;
mod durable_receipts;
mod earlier;
mod engine;
mod error_kind;
mod event;
mod failure;
mod feed;
mod floor_rule;
mod group;
mod grpc_failure;
mod key_book;
mod keyring;
mod load;
pub mod member_keys;
mod number_set;
mod outbox;
mod outcome;
mod owner_facts;
mod range_read;
mod recorder;
mod seen;
mod start;
mod subscription;
mod trail;
mod verifier;
mod watermarks;
mod work;

pub use advice::with_advice;
pub use archive::Archive;
pub use chain_quorum::{ChainAnswer, ChainConclusion, ChainQuorum};
pub use command::{Append, CommandId, CommandOutcome};
pub use earlier::{EarlierReader, SharedChecks};
pub use engine::{Engine, EngineConfig, Output, SnapshotDraft, SnapshotPart, TailKey, TimeReading};
pub use error_kind::ErrorKind;
pub use event::{BatchSummary, Connection, Event, FollowedBatch, Hydrated, SegmentSummary, TransitionSummary};
pub use failure::{Failure, Finding, HIDDEN_REFUSAL};
pub use floor_rule::FloorRule;
pub use group::{undecryptable, Decision, GroupId, GroupNews};
pub use keyring::{Keyring, OpenedPayload};
pub use load::{load_positions, Loaded};
pub use outbox::{AppendUpdate, Clearance, OutboxCounts, Repeat, RepeatVerdict, StalePolicy, VoidPolicy};
pub use outcome::ChainReadError;
pub use owner_facts::OwnerFacts;
pub use range_read::{RangeAsker, RangeFault, RangeRequest, StoreRequest};
pub use recorder::Recording;
pub use remuda_verify::snapshot_generation::{FetchedSnapshot, SnapshotGeneration};
pub use start::Start;
pub use subscription::{ProofScope, Subscription, SubscriptionSpec, SubscriptionState};
pub use watermarks::Watermarks;
