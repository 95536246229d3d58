//! An owner's log: its changed streams and lanes, each once, in the order of their last change.
//!
//! Many nodes write pending rows, so those have no order. A reader's request numbers them, under a lease in a cluster.

use std::collections::BTreeSet;
use std::sync::PoisonError;

use anyhow::Result;
use remuda_broker::signer::random32;
use remuda_broker::table::{Cell, Table};
use remuda_store::{Error, Read, Store, Transaction};
use remuda_wire::{object, Bytes32};

use super::rows::{whole, Subject, HEADS, LANE, LAST_ID, PENDING, STREAM, STREAMS};
use super::LOG_STORE;
use crate::registry::on_demand::schedule;
use crate::registry::Registry;

/// The entries of one answer, and about those that one request numbers.
const PAGE: usize = 500;

/// By owner and number.
const ENTRIES: Table<(Bytes32, u64), Entry> = Table::new("change-entries");
/// subject -> the number of its entry
const NUMBERS: Table<Subject, u64> = Table::new("change-numbers");
/// owner -> a random id. A cursor of another log starts this one from its beginning.
const LOG_IDS: Table<Bytes32, Bytes32> = Table::new("change-logs");
/// Set in a shared root once the streams of earlier releases are scheduled.
const BACKFILLED: Cell<bool> = Cell::new("heads-scheduled");

object! {
    /// A lane that has changed. Without a lane, all lanes of the stream follow, or it was deleted.
    pub struct Entry {
        stream: Bytes32,
        lane: Option<Bytes32>,
    }
}

object! {
    pub struct Cursor {
        log: Bytes32,
        number: u64,
    }
}

pub(super) struct Page {
    pub entries: Vec<Entry>,
    pub cursor: Option<Cursor>,
    /// Whether changes from before the request are left.
    pub has_more: bool,
}

type PendingKey = (Bytes32, Subject, u64);

/// Makes every reader start again. A restored log gives its numbers to other changes.
pub(in crate::registry) fn void_cursors(transaction: &remuda_store::Transaction<'_>) -> Result<()> {
    LOG_IDS.all(transaction).try_for_each(|row| row.map(|(owner, _)| LOG_IDS.delete(transaction, owner)))
}

impl Registry {
    pub(super) fn read_changes(&self, owner: Bytes32, after: Option<Cursor>) -> Result<Page> {
        self.publish_heads()?;
        let _one_at_a_time = self.numbering.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.is_shared {
            return self.read_page(&self.root, true, owner, after);
        }
        self.schedule_unpublished()?;
        let catalog = &self.options.catalog;
        if let Some(view) = &catalog.view(LOG_STORE)?.map(Store::new) {
            if LOG_IDS.get(view, owner)?.is_some() && self.pending(owner)?.is_empty() {
                return self.read_page(view, false, owner, after);
            }
        }
        match catalog.open_or_create(LOG_STORE).map(Store::new) {
            Ok(log) => {
                let page = self.read_page(&log, true, owner, after);
                log.close()?;
                page
            }
            // Another node is numbering changes.
            Err(Error::InUse) => Ok(Page { entries: Vec::new(), cursor: after, has_more: true }),
            Err(error) => Err(error.into()),
        }
    }

    fn read_page(&self, log: &Store, is_writer: bool, owner: Bytes32, after: Option<Cursor>) -> Result<Page> {
        let (stored_id, last) = (LOG_IDS.get(log, owner)?, last_number(log, owner)?);
        let id = stored_id.map_or_else(|| self.start_log(log, owner), Ok)?;
        // A cursor beyond the end is from before a restore.
        let after = after.filter(|it| it.log == id && it.number <= last).map_or(0, |it| it.number);
        let has_pending = is_writer && self.number_pending(log, owner)?;
        let rows = ENTRIES.range(log, (owner, after + 1)..=(owner, u64::MAX)).take(PAGE).collect::<Result<Vec<_>>>()?;
        Ok(Page {
            cursor: Some(Cursor { log: id, number: rows.last().map_or(after, |((_, number), _)| *number) }),
            has_more: has_pending || rows.len() == PAGE,
            entries: rows.into_iter().map(|(_, entry)| entry).collect(),
        })
    }

    /// A root can have heads that an earlier log has taken, as in the backup of a cluster.
    fn start_log(&self, log: &Store, owner: Bytes32) -> Result<Bytes32> {
        let (id, mut streams) = (random32()?, Vec::new());
        for row in STREAMS.all(&*self.root) {
            let (stream, published) = row?;
            streams.extend((published.owner == owner).then_some(stream));
        }
        streams.chunks(PAGE).try_for_each(|ids| self.announce(owner, ids))?;
        log.write(|transaction| {
            LOG_IDS.put(transaction, owner, &id);
            Ok(id)
        })
    }

    fn pending(&self, owner: Bytes32) -> Result<Vec<PendingKey>> {
        let keys = (owner, whole(Bytes32::ZERO), 0)..=(owner, (LAST_ID, LANE, LAST_ID), u64::MAX);
        PENDING.range(&*self.root, keys).take(PAGE).map(|row| Ok(row?.0)).collect()
    }

    /// Moves pending rows to the log, and returns whether more may be left. A crash in between only repeats entries.
    fn number_pending(&self, log: &Store, owner: Bytes32) -> Result<bool> {
        let (pending, mut taken, mut subjects) = (self.pending(owner)?, Vec::new(), Vec::new());
        if pending.is_empty() {
            return Ok(false);
        }
        for key @ (_, subject @ (stream, kind, _), _) in pending.iter().copied() {
            if subjects.len() >= PAGE {
                break;
            }
            taken.push(key);
            subjects.push(subject);
            if kind == STREAM {
                for row in HEADS.range(&*self.root, (stream, Bytes32::ZERO)..=(stream, LAST_ID)) {
                    subjects.push((stream, LANE, row?.0 .1));
                }
            }
        }
        log.write(|transaction| {
            // Numbers follow the clock, so a restored log does not use those again that a reader has passed.
            let first = (last_number(transaction, owner)? + 1).max(self.options.clock.now_ms().saturating_mul(1_000));
            subjects.iter().zip(first..).try_for_each(|(subject, number)| append(transaction, owner, *subject, number))
        })?;
        self.root.write(|transaction| {
            for key in &taken {
                PENDING.delete(transaction, *key);
            }
            Ok(taken.len() < pending.len() || pending.len() == PAGE)
        })
    }

    /// A data folder opens every stream after its start. A cluster has to be told to open those without heads, once.
    fn schedule_unpublished(&self) -> Result<()> {
        if BACKFILLED.get(&*self.root)?.is_some() {
            return Ok(());
        }
        let published = STREAMS.all(&*self.root).map(|row| Ok(row?.0)).collect::<Result<BTreeSet<_>>>()?;
        let missing: Vec<_> = self.index.existing()?.into_keys().filter(|id| !published.contains(id)).collect();
        for ids in missing.chunks(64) {
            self.root.write(|transaction| ids.iter().try_for_each(|id| schedule(transaction, id, 0)))?;
        }
        self.root.write(|transaction| {
            BACKFILLED.put(transaction, &true);
            Ok(())
        })
    }
}

fn last_number(log: &dyn Read, owner: Bytes32) -> Result<u64> {
    Ok(ENTRIES.last(log, (owner, 0)..=(owner, u64::MAX))?.map_or(0, |((_, number), _)| number))
}

/// An entry replaces the earlier one of its lane. That of a whole stream replaces those of all its lanes too.
fn append(transaction: &Transaction<'_>, owner: Bytes32, subject: Subject, number: u64) -> Result<()> {
    let (stream, kind, lane) = subject;
    let replaced: Vec<_> = if kind == STREAM {
        NUMBERS.range(transaction, subject..=(stream, LANE, LAST_ID)).collect::<Result<_>>()?
    } else {
        NUMBERS.get(transaction, subject)?.map(|before| (subject, before)).into_iter().collect()
    };
    for (subject, before) in replaced {
        NUMBERS.delete(transaction, subject);
        ENTRIES.delete(transaction, (owner, before));
    }
    NUMBERS.put(transaction, subject, &number);
    ENTRIES.put(transaction, (owner, number), &Entry { stream, lane: (kind == LANE).then_some(lane) });
    Ok(())
}
