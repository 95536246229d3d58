//! The newest snapshot of each lane.

use axum::http::StatusCode;
use redb::ReadableDatabase;
use remuda_verify::signature::verify_signature;
use remuda_wire::archive::SnapshotFile;
use remuda_wire::preimage::keccak256;
use remuda_wire::snapshot::SnapshotScope;
use remuda_wire::{Bytes32, Canonical, Signed};

use super::history::quota;
use super::index::{charge, LaneState, Place, BATCHES, FILES};
use super::Denied;
use crate::broker::Broker;
use crate::grant::AdmittedGrant;

/// Empty if the lane has no snapshot.
pub(super) fn get(broker: &Broker, lane: &Bytes32) -> anyhow::Result<Vec<u8>> {
    let table = broker.store().database().begin_read()?.open_table(FILES)?;
    Ok(table.get(lane.0)?.map(|row| row.value().to_vec()).unwrap_or_default())
}

/// Replaces the lane's snapshot and deletes the archived batches that it covers. An older snapshot changes nothing.
pub(super) fn put(broker: &Broker, caller: &AdmittedGrant, lane: &Bytes32, bytes: &[u8]) -> Result<(), Denied> {
    let (place, generation) = check(broker, caller, lane, bytes)?;
    let fits = broker.store().attempt(|transaction| {
        LaneState::update(transaction, lane, |state| {
            if state.snapshot > Some(place) {
                return Ok((true, false));
            }
            (state.is_document, state.snapshot, state.generation) = (true, Some(place), generation);
            let mut freed = transaction.open_table(FILES)?.insert(lane.0, bytes)?.map_or(0, |old| old.value().len());
            transaction.open_table(BATCHES)?.retain_in(place.keys_through(lane), |key, archived| {
                if !archived.is_empty() {
                    freed += archived.len();
                    state.expired = state.expired.max(Some(Place::of_key(key)));
                }
                archived.is_empty()
            })?;
            let fits = charge(transaction, bytes.len(), freed, quota(broker))?;
            Ok((fits, fits))
        })
    })?;
    let full = format!("the stream's quota of {} bytes is used up; raise its retained-bytes limit", quota(broker));
    fits.then_some(()).ok_or(Denied(StatusCode::INSUFFICIENT_STORAGE, full))
}

/// Readers verify a snapshot themselves. This check stops a damaged one from replacing a good one.
fn check(broker: &Broker, caller: &AdmittedGrant, lane: &Bytes32, bytes: &[u8]) -> Result<(Place, u64), Denied> {
    let SnapshotFile { receipt, grant, content, manifest, .. } =
        SnapshotFile::from_bytes(bytes).map_err(Denied::malformed)?;
    let (stream, anchor) = (&broker.chain.records().stream, receipt.digest());
    let is_anchored = receipt.stream_id == stream.stream_id
        && manifest.provider_anchor == anchor
        && verify_signature(&stream.provider_signing_key.0, &anchor.0, &receipt.signature).is_ok();
    let is_signed = grant.holder_signing_key == caller.grant.holder_signing_key
        && caller.holder.verify_digest(&manifest, &manifest.digest()).is_ok();
    for (holds, cause) in [
        (manifest.scope == SnapshotScope::Lane(*lane), "the snapshot is of another lane"),
        (is_anchored, "the snapshot is not bound to a checkpoint of this stream"),
        (is_signed, "the sender did not sign the snapshot"),
        (manifest.snapshot_hash == keccak256(&content), "the content does not match the manifest"),
    ] {
        holds.then_some(()).ok_or_else(|| Denied::malformed(cause))?;
    }
    if manifest.encryption_generation != stream.encryption_generation {
        return Err(Denied::new(StatusCode::CONFLICT, "another encryption generation is active"));
    }
    Ok((Place::of(&receipt), manifest.encryption_generation))
}
