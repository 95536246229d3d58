//! `remuda-position`: what is durable, and how it moves.
//!
//! ```text
//! evidence ──Boundary::plan──▶ Admission ──commit──▶ Committed ──▶ Boundary'
//!  (verified)                   (write set)  (one strict transaction, after its `complete`)
//! ```
//! A position moves only with its rows. Only verified evidence can be planned: a hint, a watermark or a target has no
//! way in, because [`Evidence`] is sealed.
//!
//! [`outbox`] is what goes the other way: appends, kept from before they are sent until it is known what came of them.
//!
//! Pure: a [`Store`] is a trait; this crate has only the one in memory.
#![no_std]
extern crate alloc;

mod admission;
mod beginning;
mod boundary;
mod dead_letter;
mod delivered;
mod evidence;
pub mod history;
mod item;
pub mod memory;
pub mod outbox;
pub mod retention;
mod store;
#[cfg(feature = "suite")]
pub mod suite;

pub use admission::{Admission, AdmissionBudget, Passage};
pub use beginning::{AcceptedGap, HeadStart};
pub use boundary::{
    AdoptedLineage, Anchor, Boundary, CheckpointEnd, DeadLetterPosition, FastPosition, GroupPosition, LaneTail, Place,
    PositionKey, ReceiptChainEnd, StandardPosition, StoredPosition, StreamPoint, UntoldGroupPosition,
};
pub use dead_letter::{DeadLetters, Death, Deaths, FollowedGroup, StoredDeaths};
pub use delivered::DeliveredRecord;
pub use evidence::Evidence;
pub use item::{
    ItemAssurance, RotationKeyAt, RowBytes, StoredDeadLetter, StoredGap, StoredItem, StoredItemBody,
    StoredKeyBatchHeader, StoredRecord, StoredRow, StoredSnapshot, StoredStandardRecord, StoredTransition,
};
pub use store::{commit, commit_all, stored_receipts, Committed, Fence, Store, StoreError, Write, WriteSet};
