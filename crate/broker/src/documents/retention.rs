//! Expiry of document history, and deletion of documents.

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::Bytes32;

use super::history::drop_archived;
use super::versions::{Version, DELETED, VERSIONS};
use crate::env::Env;
use crate::expiry::Cutoff;
use crate::lane_index::{LaneState, Place, BATCHES};
use crate::table::Step;

/// Deletes the snapshots and archived records that a snapshot replaced before `cutoff`.
pub(crate) fn prune(env: &Env, cutoff: Cutoff) -> Result<()> {
    let mut from = Some((Bytes32::ZERO, 0));
    while let Some(start) = from {
        let Some(((lane, _), _)) = VERSIONS.first(&*env.store, start..=(Bytes32([0xff; 32]), u64::MAX))? else { break };
        Step::repeat(&env.store, |transaction, step| prune_lane(transaction, step, lane, cutoff))?;
        from = Some((lane, u64::MAX));
    }
    Ok(())
}

fn prune_lane(transaction: &Transaction<'_>, step: &mut Step, lane: Bytes32, cutoff: Cutoff) -> Result<()> {
    let versions = Version::list(transaction, lane)?;
    // After the clock has stepped back, the period starts again.
    for (number, version) in versions.iter().filter(|(_, version)| version.stored_at_ms > cutoff.now_ms) {
        VERSIONS.put(transaction, (lane, *number), &Version { stored_at_ms: cutoff.now_ms, ..version.clone() });
    }
    let Some(base) = versions.iter().rposition(|(_, version)| version.stored_at_ms < cutoff.before_ms) else {
        return Ok(());
    };
    remove_versions(transaction, step, lane, &versions[..base])?;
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

/// Deletes a closed lane's snapshots, and marks it so that [`sweep_deleted`] deletes the rest.
pub(crate) fn delete(transaction: &Transaction<'_>, lane: Bytes32) -> Result<()> {
    DELETED.put(transaction, lane, &true);
    remove_versions(transaction, &mut Step::default(), lane, &Version::list(transaction, lane)?)?;
    let last = BATCHES.last(transaction, Place::LAST.keys_through(lane))?.map(|((_, place), _)| place);
    LaneState::update(transaction, lane, |state| {
        (state.is_document, state.expired) = (false, state.expired.max(last).max(state.snapshot));
        state.snapshot = None;
    })
}

/// Deletes the archived records of deleted lanes. Returns the lanes that no row has data of any more.
pub(crate) fn sweep_deleted(env: &Env) -> Result<Vec<Bytes32>> {
    let mut emptied = Vec::new();
    for row in DELETED.all(&*env.store) {
        let (lane, true) = row? else { continue };
        Step::repeat(&env.store, |transaction, step| drop_archived(transaction, step, lane, Place::LAST, |_| true))?;
        if BATCHES.first(&*env.store, Place::LAST.keys_through(lane))?.is_none() {
            emptied.push(lane);
        }
    }
    Ok(emptied)
}
