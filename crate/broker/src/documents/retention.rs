//! Expiry of document history, and deletion of documents.

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::Bytes32;

use super::history::drop_archived;
use super::versions::{Version, AGES, DELETED, VERSIONS};
use super::{ages, hiding};
use crate::env::Env;
use crate::erasure::MUST_REWRITE;
use crate::expiry::Cutoff;
use crate::lane_index::{LaneState, Place, BATCHES};
use crate::table::{Cell, Step};

/// Set once every version has been put in `AGES`. Releases through 0.8.0 visited old versions without hiding any edits.
const INDEXED: Cell<bool> = Cell::new("snapshots-scheduled");
const LAST_LANE: Bytes32 = Bytes32([0xff; 32]);

/// Deletes the snapshots and archived records that a snapshot replaced before `cutoff`.
pub(crate) fn prune(env: &Env, cutoff: Cutoff) -> Result<()> {
    index_versions(env)?;
    ages::expire(env, cutoff.before_ms)?;
    let (store, start) = (&*env.store, |time_ms| (time_ms, Bytes32::ZERO, 0));
    let old = AGES.range(store, start(0)..=start(cutoff.before_ms));
    let future = AGES.range(store, start(cutoff.now_ms.saturating_add(1))..=(u64::MAX, LAST_LANE, u64::MAX));
    for row in old.chain(future) {
        let (key @ (_, lane, _), _) = row?;
        Step::repeat(&env.store, |transaction, step| {
            prune_lane(transaction, step, lane, cutoff)?;
            if !step.is_full() {
                AGES.delete(transaction, key);
            }
            Ok(())
        })?;
    }
    Ok(())
}

fn index_versions(env: &Env) -> Result<()> {
    if INDEXED.get(&*env.store)?.is_some() {
        return Ok(());
    }
    let mut from = (Bytes32::ZERO, 0);
    let index = |transaction: &Transaction<'_>, step: &mut Step| {
        for row in VERSIONS.range(transaction, from..=(LAST_LANE, u64::MAX)) {
            let (key, version) = row?;
            from = key;
            if step.is_full() {
                return Ok(());
            }
            version.schedule(transaction, key);
            step.spend(0);
        }
        INDEXED.put(transaction, &true);
        Ok(())
    };
    Step::repeat(&env.store, index).map(drop)
}

fn prune_lane(transaction: &Transaction<'_>, step: &mut Step, lane: Bytes32, cutoff: Cutoff) -> Result<()> {
    let versions = Version::list(transaction, lane)?;
    // After the clock has stepped back, the period starts again.
    for (number, version) in versions.iter().filter(|(_, version)| version.stored_at_ms > cutoff.now_ms) {
        let restarted = Version { stored_at_ms: cutoff.now_ms, ..version.clone() };
        VERSIONS.put(transaction, (lane, *number), &restarted);
        restarted.schedule(transaction, (lane, *number));
    }
    let Some(base) = versions.iter().rposition(|(_, version)| version.stored_at_ms < cutoff.before_ms) else {
        return Ok(());
    };
    remove_versions(transaction, step, lane, &versions[..base])?;
    hiding::note_old_snapshot(transaction, lane, versions[base].1.place)?;
    drop_archived(transaction, step, lane, versions[base].1.place, |_| true)
}

fn remove_versions(
    transaction: &Transaction<'_>,
    step: &mut Step,
    lane: Bytes32,
    versions: &[(u64, Version)],
) -> Result<()> {
    for (number, version) in versions {
        version.remove(transaction, (lane, *number))?;
        step.spend(0);
    }
    Ok(())
}

/// Deletes a closed lane's snapshots, and marks it as deleted.
pub(crate) fn delete(transaction: &Transaction<'_>, lane: Bytes32) -> Result<()> {
    DELETED.put(transaction, lane, &true);
    MUST_REWRITE.put(transaction, &true);
    remove_versions(transaction, &mut Step::default(), lane, &Version::list(transaction, lane)?)?;
    let last = BATCHES.last(transaction, Place::LAST.keys_through(lane))?.map(|((_, place), _)| place);
    LaneState::update(transaction, lane, |state| {
        (state.is_document, state.expired) = (false, state.expired.max(last).max(state.snapshot));
        state.snapshot = None;
    })
}

/// Deletes the archived records of a deleted lane.
pub(crate) fn sweep(env: &Env, lane: Bytes32) -> Result<()> {
    Step::repeat(&env.store, |transaction, step| drop_archived(transaction, step, lane, Place::LAST, |_| true))
        .map(drop)
}
