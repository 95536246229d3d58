//! The list of streams, in the root store.
//!
//! Nodes of a cluster write the root without a lease. A stream's status therefore only advances, and each step is a row of its own.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use remuda_broker::table::{Cell, Raw, Table};
use remuda_store::{Store, Transaction};
use remuda_wire::preimage::key_stream_id;
use remuda_wire::{Bytes32, Canonical};

/// (main stream id, status) -> true
const STATUSES: Table<(Bytes32, u8), bool> = Table::new("stream-statuses");
/// key stream id -> main stream id
const MAIN_IDS: Table<Bytes32, Bytes32> = Table::new("main-streams");
/// Earlier roots have the concatenated ids of each status in one value.
const OLD_LISTS: [(Cell<Raw>, Status); 2] =
    [(Cell::new("streams"), Status::Active), (Cell::new("deleted-streams"), Status::Deleted)];

/// The stages of a stream's life, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// It counts against the limit on streams.
    Active,
    /// Its owner has closed it.
    Closed,
    /// Creating it again would fork its signed history.
    Deleted,
}

impl Status {
    const fn code(self) -> u8 {
        match self {
            Self::Active => 0,
            Self::Closed => 1,
            Self::Deleted => 2,
        }
    }

    const fn from_code(code: u8) -> Self {
        match code {
            0 => Self::Active,
            1 => Self::Closed,
            _ => Self::Deleted,
        }
    }
}

/// The streams of a root store. Every method fails when the store does.
#[derive(Debug)]
pub struct Index(Arc<Store>);

impl Index {
    /// Converts the lists of an earlier root.
    pub fn open(root: Arc<Store>) -> Result<Self> {
        root.write(|transaction| {
            for (list, status) in &OLD_LISTS {
                let Some(Raw(ids)) = list.get(transaction)? else { continue };
                for id in ids.chunks(32) {
                    put(transaction, Bytes32::from_bytes(id)?, *status);
                }
                list.delete(transaction);
            }
            anyhow::Ok(())
        })?;
        Ok(Self(root))
    }

    /// `None` for an id that no main stream ever had.
    pub fn status(&self, id: &Bytes32) -> Result<Option<Status>> {
        Ok(STATUSES.last(&*self.0, (*id, 0)..=(*id, u8::MAX))?.map(|((_, code), _)| Status::from_code(code)))
    }

    /// The id of the main stream that has this key stream. Any other id is returned as it is.
    pub fn main_id(&self, id: &Bytes32) -> Result<Bytes32> {
        Ok(MAIN_IDS.get(&*self.0, *id)?.unwrap_or(*id))
    }

    /// Every stream, including the deleted ones.
    pub fn all(&self) -> Result<BTreeMap<Bytes32, Status>> {
        let mut streams = BTreeMap::new();
        for row in STATUSES.all(&*self.0) {
            let ((id, code), _) = row?;
            streams.insert(id, Status::from_code(code));
        }
        Ok(streams)
    }

    /// The streams that are not deleted.
    pub fn existing(&self) -> Result<BTreeMap<Bytes32, Status>> {
        Ok(self.all()?.into_iter().filter(|(_, status)| *status != Status::Deleted).collect())
    }

    /// Does nothing for a stream that has reached the status or passed it.
    pub fn advance(&self, id: &Bytes32, status: Status) -> Result<()> {
        if self.status(id)? >= Some(status) {
            return Ok(());
        }
        self.0.write(|transaction| {
            put(transaction, *id, status);
            Ok(())
        })
    }
}

fn put(transaction: &Transaction<'_>, id: Bytes32, status: Status) {
    STATUSES.put(transaction, (id, status.code()), &true);
    MAIN_IDS.put(transaction, key_stream_id(&id), &id);
}
