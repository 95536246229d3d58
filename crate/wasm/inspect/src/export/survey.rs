//! Finds the stretch of each chain that has all entries of a period. After a step of the provider's clock, the first
//! date after the period is not its end.

use std::collections::BTreeMap;
use std::mem::take;

use remuda_wire::audit::HeldObject;
use remuda_wire::range::{RangeEntry, StreamPoint};
use remuda_wire::record::RecordKind;

use super::format::{Boundary, Chain, Header};

#[derive(Debug, Default)]
pub struct Survey {
    /// The last object with a date before the period that precedes all entries of the period.
    last_early: BTreeMap<Chain, StreamPoint>,
    /// The last object that dates an entry inside the period.
    last_inside: BTreeMap<Chain, StreamPoint>,
    has_undated_entry: bool,
}

impl Survey {
    pub fn read(&mut self, header: &Header, entries: &[RangeEntry]) {
        for entry in entries {
            self.has_undated_entry |=
                matches!(entry, RangeEntry::Record(it) if it.header.kind == RecordKind::Application);
            let Some(Boundary { chain, after, at_ms }) = dated(entry).and_then(|it| header.boundary(&it)) else {
                continue;
            };
            if take(&mut self.has_undated_entry) && (header.from_ms..header.to_ms).contains(&at_ms) {
                self.last_inside.insert(chain, after);
            } else if at_ms < header.from_ms && self.last_inside.is_empty() {
                self.last_early.insert(chain, after);
            }
        }
    }

    pub fn is_before_period(&self, object: Boundary) -> bool {
        self.last_early.get(&object.chain).is_some_and(|last| object.after <= *last)
    }

    pub fn is_after_period(&self, object: Boundary) -> bool {
        self.last_inside.get(&object.chain).is_none_or(|last| object.after > *last)
    }
}

/// The receipt or the checkpoint of a page's entry.
pub fn dated(entry: &RangeEntry) -> Option<HeldObject> {
    match entry {
        RangeEntry::Record(record) => record.append_receipt.map(Into::into),
        RangeEntry::Checkpoint(frame) => Some(frame.receipt.into()),
        _ => None,
    }
}
