//! Planning: from evidence to a complete write set, before any transaction opens.

use alloc::vec::Vec;

use remuda_wire::audit::HeldObject;
use remuda_wire::codec::Canonical;
use remuda_wire::verdict::{AdmissionRefused, Refusal};

use crate::boundary::{Anchor, Boundary, Place, StoredPosition};
use crate::evidence::Evidence;
use crate::history::{Hole, HOLE_ITEMS};
use crate::item::{pack, RowBytes, StoredItem};
use crate::outbox::OutboxChanges;
use crate::store::{Fence, WriteSet};

/// How much one admission may hold: it is one transaction, built in memory first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdmissionBudget {
    /// Items.
    pub max_items: usize,
    /// Bytes of all rows.
    pub max_bytes: usize,
}

impl Default for AdmissionBudget {
    /// The largest legal batch (§4.2): 256 MiB of payloads, and 1 KiB for the rest of each item.
    fn default() -> Self {
        Self { max_items: 65_536, max_bytes: (256 + 64) * 1024 * 1024 }
    }
}

/// A write set and the boundary that holds once it is committed. Made only by [`Boundary::plan`].
#[derive(Clone, Debug)]
pub struct Admission {
    pub(crate) write: WriteSet,
    pub(crate) boundary: Boundary,
    pub(crate) receipts: Vec<HeldObject>,
}

impl Admission {
    /// The boundary that it leads to, once committed.
    pub const fn planned(&self) -> &Boundary {
        &self.boundary
    }

    /// Lets it wait for evidence that is at hand, so that one transaction writes both.
    pub const fn defer(self) -> Passage {
        Passage(self)
    }

    /// The same, and what its evidence says of our own appends.
    #[must_use]
    pub fn with_outbox(mut self, changes: OutboxChanges) -> Self {
        self.write.outbox = Some(changes);
        self
    }

    /// Adds the receipts that the position ends with. After a reload, they are part of the evidence of a broken link.
    #[must_use]
    pub fn with_receipts(self, receipts: Vec<HeldObject>) -> Self {
        Self { receipts, ..self }
    }

    /// What will be written.
    pub const fn write_set(&self) -> &WriteSet {
        &self.write
    }
}

/// An admission that waits to be written with the next one. If it is dropped, its evidence is requested again.
#[derive(Clone, Debug)]
pub struct Passage(Admission);

impl Passage {
    /// Adds an admission that was planned from [`Self::planned`], so that one transaction moves the position past both.
    /// Their items share a row where they fit.
    pub fn join(self, mut next: Admission) -> Admission {
        let WriteSet { expected, mut rows, orders, .. } = self.0.write;
        for row in next.write.rows {
            let is_absorbed = rows.last_mut().is_some_and(|last| last.absorb(&row));
            if !is_absorbed {
                rows.push(row);
            }
        }
        next.write.expected = expected;
        next.write.rows = rows;
        next.write.orders.extend(orders);
        next
    }

    /// The boundary that it leads to, once committed.
    pub const fn planned(&self) -> &Boundary {
        &self.0.boundary
    }

    /// The bytes of its rows.
    pub fn row_bytes(&self) -> usize {
        self.0.write.rows.iter().map(|row| row.bytes.len()).sum()
    }

    /// Whether it has items to store.
    pub const fn has_rows(&self) -> bool {
        !self.0.write.rows.is_empty()
    }

    /// As what is written by itself.
    pub fn into_admission(self) -> Admission {
        self.0
    }
}

impl Boundary {
    /// Plans the advance that `evidence` allows, for the owner that holds `fence`. `None` when there is nothing to write.
    ///
    /// # Errors
    /// Those of [`Evidence::place`]; [`AdmissionRefused::BatchTooLarge`].
    pub fn plan(
        &self,
        evidence: impl Evidence,
        fence: Fence,
        budget: &AdmissionBudget,
    ) -> Result<Option<Admission>, Refusal> {
        let Some(place) = evidence.place(self)? else { return Ok(None) };
        let anchor = evidence.anchor(self);
        self.advance(place, anchor, evidence.into_items(self), fence, budget).map(Some)
    }

    /// The part of [`Self::plan`] that is the same for every kind of evidence.
    fn advance(
        &self,
        place: Place,
        anchor: Anchor,
        items: Vec<StoredItem>,
        fence: Fence,
        budget: &AdmissionBudget,
    ) -> Result<Admission, Refusal> {
        if items.len() > budget.max_items {
            return Err(AdmissionRefused::BatchTooLarge.into());
        }
        let count = u64::try_from(items.len()).unwrap_or(u64::MAX);
        let orders = items.iter().filter_map(StoredItem::erasure_order).collect();
        let durable = self.left.is_some().then(|| self.durable());
        let (mut rows, mut last_item) = (Vec::new(), durable.as_ref().unwrap_or(self).last_item());
        if let Some(from) = durable.as_ref().and_then(Self::next_record) {
            let hole = Hole { count: HOLE_ITEMS, from, is_filled: false };
            rows = hole.row(last_item.saturating_add(1)).map_err(|_| AdmissionRefused::BatchTooLarge)?;
            last_item = last_item.saturating_add(HOLE_ITEMS);
        }
        rows.extend(pack(last_item.saturating_add(1), items));
        check_bytes(&rows, budget)?;
        let expected = durable.as_ref().unwrap_or(self).revision();
        let revision = expected.map_or(1, |revision| revision.saturating_add(1));
        let stored = StoredPosition::at(place, revision, anchor, last_item.saturating_add(count));
        let write =
            WriteSet { key: self.key, expected, fence, position: stored.to_bytes(), rows, orders, outbox: None };
        Ok(Admission { write, boundary: Self::stored(self.key, stored), receipts: Vec::new() })
    }
}

fn check_bytes(rows: &[RowBytes], budget: &AdmissionBudget) -> Result<(), AdmissionRefused> {
    let lengths: Vec<_> = rows.iter().map(|row| row.bytes.len()).collect();
    if lengths.iter().sum::<usize>() > budget.max_bytes {
        Err(AdmissionRefused::BatchTooLarge)
    } else {
        Ok(())
    }
}
