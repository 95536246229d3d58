//! Storing and reading snapshots.

use remuda_verify::signature::verify_signature;
use remuda_wire::archive::SnapshotFile;
use remuda_wire::preimage::keccak256;
use remuda_wire::snapshot::SnapshotScope;
use remuda_wire::{Bytes32, Canonical, Signed};

use super::history::{drop_archived, is_crowded};
use super::versions::{Version, DELETED, FILES, ROW_BYTES, VERSIONS};
use super::{text, Denied};
use crate::batches;
use crate::env::Env;
use crate::grant::AdmittedGrant;
use crate::lane_index::{LaneState, Place};
use crate::quota::Budget;
use crate::table::{size, Step};

const DAY_MS: u64 = 86_400_000;

/// The snapshot with this number, or the current one. The result is empty if there is none.
///
/// # Errors
/// When the store fails.
pub fn get(env: &Env, lane: Bytes32, number: Option<u64>) -> anyhow::Result<Vec<u8>> {
    let keys = (lane, number.unwrap_or(0))..=(lane, number.unwrap_or(u64::MAX));
    let read = |source: &dyn remuda_store::Read| {
        VERSIONS
            .last(source, keys.clone())?
            .map_or(Ok(Vec::new()), |(key, version)| FILES.get(source, key, version.bytes))
    };
    // An upload can replace the snapshot during the first read. The second excludes writers.
    read(&*env.store).or_else(|_| env.store.write(|transaction| read(transaction)))
}

/// The stored snapshots of a lane as JSON, oldest first.
///
/// # Errors
/// When the store fails.
pub fn versions(env: &Env, lane: Bytes32) -> anyhow::Result<serde_json::Value> {
    let describe = |(number, version): (u64, Version)| {
        serde_json::json!({
            "number": number,
            "place": text(Some(version.place)),
            "generation": version.generation,
            "storedAtMs": version.stored_at_ms,
            "bytes": version.bytes,
        })
    };
    Ok(
        serde_json::json!({ "versions": Version::list(&*env.store, lane)?.into_iter().map(describe).collect::<Vec<_>>() }),
    )
}

/// Makes a snapshot the lane's current one. An older snapshot changes nothing.
///
/// # Errors
/// When the snapshot is invalid, the lane was deleted or the member's share is used up.
pub fn put(env: &Env, caller: &AdmittedGrant, lane: Bytes32, file: &[u8]) -> Result<(), Denied> {
    let (place, generation) = check(env, caller, &lane, file)?;
    let (member, bytes, stored_at_ms) = (caller.member(), size(file.len()), env.now_ms());
    env.store.write(|transaction| {
        if DELETED.get(transaction, lane)?.is_some() {
            return Err(Denied::Forbidden("the owner deleted this document".into()));
        }
        if LaneState::read(transaction, lane)?.snapshot > Some(place) {
            return Ok(());
        }
        let versions = Version::list(transaction, lane)?;
        let mut freed = 0;
        // A member replaces only their own last upload. One that shrinks by half may be a mistake, so it replaces nothing.
        if let Some((number, own)) = versions.iter().rfind(|(_, version)| version.member == member) {
            if !own.is_daily && own.bytes <= 2 * bytes {
                own.remove(transaction, (lane, *number))?;
                freed = own.bytes;
            }
        }
        if bytes > freed {
            let admitted = Budget::Snapshots.admit(transaction, env.limit(), member, bytes + ROW_BYTES)?;
            admitted.map_err(|refusal| Denied::Full(refusal.message))?;
        }
        let is_daily = !versions.iter().any(|(_, it)| it.is_daily && it.stored_at_ms.abs_diff(stored_at_ms) < DAY_MS);
        let key = (lane, versions.last().map_or(1, |(number, _)| number + 1));
        Version { place, generation, member, stored_at_ms, bytes, is_daily }.insert(transaction, key, file)?;
        Ok(LaneState::update(transaction, lane, |state| {
            (state.is_document, state.snapshot, state.generation) = (true, Some(place), generation);
        })?)
    })?;
    if is_crowded(env, &*env.store)? && LaneState::read(&*env.store, lane)?.snapshot == Some(place) {
        Step::repeat(&env.store, |transaction, step| {
            drop_archived(transaction, step, lane, place, |author| author == member)
        })?;
    }
    Ok(())
}

/// Readers verify a snapshot themselves. This check stops a damaged one from replacing a good one.
fn check(env: &Env, caller: &AdmittedGrant, lane: &Bytes32, bytes: &[u8]) -> Result<(Place, u64), Denied> {
    let file = SnapshotFile::from_bytes(bytes).map_err(Denied::malformed)?;
    let SnapshotFile { receipt, grant, content, manifest, .. } = &file;
    let (stream, anchor) = (&env.chain.records().stream, receipt.digest());
    let is_anchored = receipt.stream_id == stream.stream_id
        && manifest.provider_anchor == anchor
        && verify_signature(&stream.provider_signing_key.0, &anchor.0, &receipt.signature).is_ok();
    let is_signed = grant.holder_signing_key == caller.grant.holder_signing_key
        && caller.holder.verify_digest(manifest, &manifest.digest()).is_ok();
    for (holds, cause) in [
        (manifest.scope == SnapshotScope::Lane(*lane), "the snapshot is of another lane"),
        (is_anchored, "the snapshot is not bound to a checkpoint of this stream"),
        (is_signed, "the sender did not sign the snapshot"),
        (manifest.snapshot_hash == keccak256(content), "the content does not match the manifest"),
    ] {
        holds.then_some(()).ok_or_else(|| Denied::malformed(cause))?;
    }
    // After a restore, a writer may still hold a lost checkpoint. No reader could prove a snapshot that ends there.
    if !batches::may_contain(&*env.store, receipt)? {
        return Err(Denied::LostCheckpoint);
    }
    if manifest.encryption_generation != stream.encryption_generation {
        return Err(Denied::StaleGeneration);
    }
    // Readers refuse such a snapshot, so it must not release the records that it covers.
    let is_granted =
        *grant == caller.grant || verify_signature(&stream.admin_key.0, &grant.digest().0, &grant.signature).is_ok();
    if !is_granted || !file.grant_covers(lane) {
        return Err(Denied::StaleGrant);
    }
    Ok((Place::of(receipt), manifest.encryption_generation))
}
