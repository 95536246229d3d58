//! The stored items of all subscriptions to one stream.
//!
//! Each subscription numbers its own items. A record's bytes are stored by the first subscription that commits it,
//! and the others store a reference. A reference always points at stored bytes, never at another reference.
//! Every function here runs inside one transaction.

mod earlier;
mod erase;
mod hole;
mod inherit;
mod prune;
mod read;
mod recent;
mod row;
mod share;

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::future::Future;
use core::pin::Pin;

use remuda_wire::codec::VersionOne;
use remuda_wire::scope::LaneScope;
use remuda_wire::{object, Bytes32};

pub use self::earlier::{extend, front, EarlierPosition, Extension, Front};
pub use self::erase::{apply_stored_orders, delete_orders, erase, erase_originals, list_dead_letters};
pub(crate) use self::hole::HOLE_ITEMS;
pub use self::hole::{hole_at, Filling, Hole, OpenHole};
pub use self::inherit::{open, resume_point, Opened, Opening};
pub use self::prune::{prune, remove, usage};
pub use self::read::{is_pruned, read, stream_of};
pub use self::recent::Recent;
pub use self::share::share;
use crate::{PositionKey, RowBytes, StoreError, StoredPosition};

object! {
    /// A catalog entry: the lanes that a position covers. Its key alone is a hash and does not tell.
    pub struct Coverage {
        version: VersionOne,
        position: Bytes32,
        is_fast: bool,
        scope: LaneScope,
    }
}

impl Coverage {
    /// The key of the position.
    pub const fn key(&self) -> PositionKey {
        PositionKey(self.position)
    }

    /// Whether `other` is a different subscription that can receive the same records.
    fn overlaps(&self, other: &Self) -> bool {
        let shares_lane = |lanes: &[Bytes32]| lanes.iter().any(|lane| self.scope.contains(lane));
        self.position != other.position && self.is_fast == other.is_fast && other.scope.lanes().is_none_or(shares_lane)
    }
}

/// A store whose rows can be read and rewritten in one transaction.
pub trait HistoryStore {
    /// Its transaction.
    type Transaction<'a>: HistoryTransaction
    where
        Self: 'a;

    /// Opens a transaction. A writable one is strictly durable.
    ///
    /// # Errors
    /// [`StoreError`].
    fn history(&self, is_writable: bool) -> Result<Self::Transaction<'_>, StoreError>;

    /// The catalog as [`open`] has left it, or empty. Commits use it to find records that are already stored.
    ///
    /// Only the stream's owner changes the catalog, so a store that others share empties this when it takes the fence.
    fn cached_catalog(&self) -> &RefCell<Rc<[Coverage]>>;
}

/// The result of a request. It is boxed so that a module has one copy of this folder's code for all kinds of store.
pub type Answer<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + 'a>>;

/// Positions, rows and the catalog of one stream. Every method can fail with a [`StoreError`].
#[allow(async_fn_in_trait, reason = "a page has one thread")]
pub trait HistoryTransaction {
    /// Every catalog entry.
    fn catalog(&self) -> Answer<'_, Vec<Coverage>>;
    /// Adds a catalog entry.
    fn put_coverage(&self, coverage: &Coverage) -> Result<(), StoreError>;
    /// Reads a position.
    fn position(&self, key: PositionKey) -> Answer<'_, Option<StoredPosition>> {
        Box::pin(async move { Ok(self.positions(&[key]).await?.pop().flatten()) })
    }
    /// Reads many positions with one wait.
    fn positions<'a>(&'a self, keys: &'a [PositionKey]) -> Answer<'a, Vec<Option<StoredPosition>>>;
    /// Reads the row 1 of many keys with one wait.
    fn first_rows<'a>(&'a self, keys: &'a [PositionKey]) -> Answer<'a, Vec<Option<Vec<u8>>>>;
    /// Writes a position.
    fn put_position(&self, key: PositionKey, position: &[u8]) -> Result<(), StoreError>;
    /// Deletes a position and its catalog entry.
    fn delete_position(&self, key: PositionKey) -> Result<(), StoreError>;
    /// As [`crate::Store::rows_after`].
    fn rows(&self, key: PositionKey, after_item: u64, max_bytes: usize) -> Answer<'_, Vec<Vec<u8>>>;
    /// Writes a row.
    fn put_row(&self, key: PositionKey, row: &RowBytes) -> Result<(), StoreError>;
    /// Deletes the rows whose first item is at most `through`.
    fn delete_rows(&self, key: PositionKey, through: u64) -> Result<(), StoreError>;
    /// Commits. A read ends together with the others that share its transaction.
    async fn complete(self) -> Result<(), StoreError>
    where
        Self: Sized;
}
