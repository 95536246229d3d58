//! Converts the rows of releases 0.1.0 and 0.2.0. Each bounded step stores its progress, so a kill loses nothing.
//!
//! Those releases counted no usage per member, stored snapshots in one value, and had no time index of retry entries.

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::record::RecordId;
use remuda_wire::response::AppendResult;
use remuda_wire::{object, Bytes32, List};

use crate::batches::{self, CHECKPOINTS, EPOCH};
use crate::documents::history::ARCHIVE;
use crate::documents::versions::Version;
use crate::env::Env;
use crate::groups::{CYCLES, CYCLE_BYTES, UPDATES, UPDATE_BYTES};
use crate::lane_book;
use crate::lane_index::{self, Entry, LaneState, Place, Share};
use crate::log::{self, Accepted, LOG};
use crate::quota::{Budget, Member};
use crate::table::{size, Cell, Raw, Step, Table};

/// Absent in the rows of those releases.
const CURRENT: Cell<bool> = Cell::new("rows-2");
/// The index of the current stage, and the position in it.
const PROGRESS: Cell<Progress> = Cell::new("upgrade");

const OLD_FILES: Table<Bytes32, Raw> = Table::new("snapshot-files");
/// Empty while the batch is retained, and a `LaneBatch` after that.
const OLD_BATCHES: Table<(Bytes32, Place), Raw> = Table::new("snapshot-batches");
/// Absent in release 0.1.0, which had no index.
const OLD_QUOTA: Cell<u64> = Cell::new("snapshot-bytes");
/// By holder key id and message id.
const OLD_ACCEPTED: Table<(Bytes32, Bytes32), OldAccepted> = Table::new("accepted");

object! {
    pub struct Progress { stage: u8, next: Place, }
}

object! {
    pub struct OldAccepted { body_hash: Bytes32, received_at_ms: u64, result: AppendResult, }
}

type Stage = fn(&Env, &Transaction<'_>, &mut Step, &mut Place) -> Result<()>;

pub(crate) fn run(env: &Env) -> Result<()> {
    const STAGES: [Stage; 6] = [snapshots, archive, index, accepted, records, totals];
    if CURRENT.get(&*env.store)?.is_some() {
        return Ok(());
    }
    // A stream that never ran has nothing to convert.
    let stages = if EPOCH.get(&*env.store)?.is_some() { &STAGES[..] } else { &[] };
    for (stage, number) in stages.iter().zip(0..) {
        Step::repeat(&env.store, |transaction, step| {
            let Progress { stage: current, mut next } = PROGRESS.get(transaction)?.unwrap_or(Progress::start(0));
            if current == number {
                stage(env, transaction, step, &mut next)?;
                PROGRESS.put(
                    transaction,
                    &if step.is_full() { Progress { stage: number, next } } else { Progress::start(number + 1) },
                );
            }
            Ok(())
        })?;
    }
    env.store.write(|transaction| {
        PROGRESS.delete(transaction);
        OLD_QUOTA.delete(transaction);
        CURRENT.put(transaction, &true);
        Ok(())
    })
}

impl Progress {
    const fn start(stage: u8) -> Self {
        Self { stage, next: Place::FIRST }
    }
}

fn snapshots(env: &Env, transaction: &Transaction<'_>, step: &mut Step, _: &mut Place) -> Result<()> {
    // One at a time, because a row can have 64 MiB.
    while let Some((lane, Raw(file))) = OLD_FILES.all(transaction).next().transpose()?.filter(|_| !step.is_full()) {
        let state = LaneState::read(transaction, lane)?;
        let version = Version {
            place: state.snapshot.unwrap_or(Place::FIRST),
            generation: state.generation,
            member: Member::NOBODY,
            stored_at_ms: env.now_ms(),
            bytes: size(file.len()),
            is_daily: true,
        };
        version.insert(transaction, (lane, 1), &file)?;
        OLD_FILES.delete(transaction, lane);
        step.spend(file.len());
    }
    Ok(())
}

fn archive(_: &Env, transaction: &Transaction<'_>, step: &mut Step, _: &mut Place) -> Result<()> {
    for row in OLD_BATCHES.all(transaction) {
        let (key, Raw(batch)) = row?;
        if !batch.is_empty() {
            let shares = List::new(vec![Share { member: Member::NOBODY, bytes: 1 }])?;
            Entry { shares, archived: None }
                .archive(ARCHIVE.put(transaction, key, &batch))?
                .insert(transaction, key)?;
        }
        OLD_BATCHES.delete(transaction, key);
        step.spend(batch.len());
        if step.is_full() {
            break;
        }
    }
    Ok(())
}

fn index(_: &Env, transaction: &Transaction<'_>, step: &mut Step, next: &mut Place) -> Result<()> {
    for row in CHECKPOINTS.range(transaction, (next.epoch, next.sequence)..=(u64::MAX, u64::MAX)) {
        let (_, receipt) = row?;
        let (place, records) = (Place::of(&receipt), batches::records(transaction, &receipt)?);
        // Retention leaves the checkpoint before the floor, without its records.
        if records.is_empty() && OLD_QUOTA.get(transaction)?.is_none() {
            assume_expired(transaction, place)?;
        }
        lane_index::add(transaction, place, records.iter().map(|record| (record, Member::NOBODY)))?;
        step.spend(records.iter().map(|record| record.payload.len()).sum());
        *next = Place { sequence: place.sequence + 1, ..place };
        if step.is_full() {
            break;
        }
    }
    Ok(())
}

/// Any lane that existed at `pruned` may have had records in the batches that were never indexed.
fn assume_expired(transaction: &Transaction<'_>, pruned: Place) -> Result<()> {
    for row in lane_book::LANES.all(transaction) {
        let (lane, row) = row?;
        match row.created.map(|receipt| receipt.record_id) {
            Some(RecordId::Fast(id)) if (id.broker_epoch, id.sequence) >= (pruned.epoch, pruned.sequence) => {}
            _ => LaneState::note_expired(transaction, lane, pruned)?,
        }
    }
    LaneState::note_expired(transaction, Bytes32::ZERO, pruned)
}

fn accepted(_: &Env, transaction: &Transaction<'_>, step: &mut Step, _: &mut Place) -> Result<()> {
    for row in OLD_ACCEPTED.all(transaction) {
        let ((holder, message), OldAccepted { body_hash, received_at_ms, result }) = row?;
        let RecordId::Standard(id) = result.record_id else { anyhow::bail!("a retry entry has a fast record id") };
        let key = Accepted::key(&holder, &message);
        Accepted { key, body_hash, received_at_ms, receipt: result.append_receipt }.insert(
            transaction,
            id.sequence,
            Member::NOBODY,
        )?;
        OLD_ACCEPTED.delete(transaction, (holder, message));
        step.spend(0);
        if step.is_full() {
            break;
        }
    }
    Ok(())
}

fn records(_: &Env, transaction: &Transaction<'_>, step: &mut Step, next: &mut Place) -> Result<()> {
    for row in LOG.range(transaction, (0, next.sequence)..=(0, u64::MAX)) {
        let ((_, sequence), record) = row?;
        Budget::Records.charge(transaction, Member::NOBODY, log::record_bytes(record.payload.len()))?;
        step.spend(record.payload.len());
        next.sequence = sequence + 1;
        if step.is_full() {
            break;
        }
    }
    Ok(())
}

fn totals(_: &Env, transaction: &Transaction<'_>, _: &mut Step, _: &mut Place) -> Result<()> {
    lane_book::COUNT.put(transaction, &lane_book::LANES.count(transaction)?);
    let bytes = UPDATES.count(transaction)? * UPDATE_BYTES + CYCLES.count(transaction)? * CYCLE_BYTES;
    Budget::Bookkeeping.charge(transaction, Member::NOBODY, bytes)
}
