//! Snapshot anchors on their own, and sets of snapshots that begin a subscription.

use remuda_verify::snapshot::verify_anchor;
use remuda_verify::snapshot_generation::{FetchedSnapshot, SnapshotGeneration, VerifiedGeneration};
use remuda_verify::trusted_chain::TrustedChain;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::snapshot::{SnapshotManifest, SnapshotScope};
use remuda_wire::verdict::AdmissionRefused;
use remuda_wire::{Bytes32, Refusal};

use crate::support::{bytes, code, object, objects, own_key, vector, OTHER};

fn fetched(name: &str) -> (SnapshotGeneration, TrustedChain) {
    let input = vector("snapshot", &format!("snapshot/accept-{name}"));
    let manifest: SnapshotManifest = object(&input["manifest"]);
    let mut chain = TrustedChain::new(manifest.context.clone(), manifest.stream_id);
    objects(&input["chain"]).into_iter().try_for_each(|read| chain.add(read)).expect("consistent reads");
    let snapshot = FetchedSnapshot {
        application_key: object(&input["application_key"]),
        bytes: bytes(&input["bytes"]),
        lane_id: if let SnapshotScope::Lane(lane) = manifest.scope { Some(lane) } else { None },
        cbfs_reference: bytes(&input["expected"]["cbfs_reference"]),
        encryption_generation: manifest.encryption_generation,
        manifest,
    };
    let authorized_keys = objects(&input["expected"]["authorized_keys"]);
    (SnapshotGeneration { receipt: object(&input["receipt"]), snapshots: vec![snapshot], authorized_keys }, chain)
}

/// Begins a subscription to the snapshot's own lane and to `extra`, for which a copy is offered if `is_offered`.
fn begin(
    name: &str,
    class: DeliveryClass,
    extra: Option<Bytes32>,
    is_offered: bool,
) -> Result<VerifiedGeneration, Refusal> {
    let (mut generation, chain) = fetched(name);
    let first = generation.snapshots[0].clone();
    if is_offered {
        // With no signer authorized, the code tells a refused set from a refused member.
        generation.authorized_keys.clear();
        generation.snapshots.push(FetchedSnapshot { lane_id: extra, ..first.clone() });
    }
    let mut lanes: Vec<_> = first.lane_id.into_iter().chain(extra).collect();
    lanes.sort_unstable();
    let scope = LaneSet::new(lanes).expect("lanes").map_or(LaneScope::Any, LaneScope::Set);
    generation.verify(&first.manifest.context, &first.manifest.stream_id, &scope, class, &chain)
}

#[test]
fn snapshots_cover_the_whole_scope_in_the_class_of_the_stream() {
    use DeliveryClass::{Fast, Standard};
    for (name, class, other) in
        [("fast", Fast, Standard), ("fast-lane", Fast, Standard), ("standard-lane", Standard, Fast)]
    {
        let verified = begin(name, class, None, false).unwrap();
        assert_eq!(verified.manifests().len(), 1);
        assert!(!verified.checks().is_empty());
        assert_eq!(code(begin(name, other, None, false)), "verify/snapshot-coverage");
    }
    let uncovered = AdmissionRefused::SnapshotExpectation.code();
    assert_eq!(code(begin("fast-lane", Fast, Some(OTHER), false)), uncovered);
    assert_eq!(code(begin("standard-lane", Standard, Some(OTHER), true)), uncovered);
    assert_ne!(code(begin("fast-lane", Fast, Some(OTHER), true)), uncovered);
}

#[test]
fn an_anchor_is_the_signed_receipt_that_the_manifest_names() {
    let (SnapshotGeneration { receipt, mut snapshots, .. }, chain) = fetched("fast");
    let manifest = &mut snapshots[0].manifest;
    assert_eq!(code(verify_anchor(manifest, &receipt, &chain)), "ok");
    assert_eq!(code(verify_anchor(manifest, &receipt, &own_key())), "verify/signature");
    manifest.provider_anchor = OTHER;
    assert_eq!(code(verify_anchor(manifest, &receipt, &chain)), "verify/snapshot-anchor");
}
