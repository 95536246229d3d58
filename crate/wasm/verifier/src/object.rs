//! Describes and checks one receipt, lane proof or snapshot anchor.

use alloc::string::String;
use alloc::vec::Vec;

use remuda_verify::bundle::Bundle;
use remuda_verify::json::Json;
use remuda_wire::preimage::keccak256;
use remuda_wire::snapshot::SnapshotScope;
use remuda_wire::{Bytes32, Canonical, DecodeError};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::describe::{object, write_receipt};

fn write_bundle(bundle: &Bundle, json: &mut Json) {
    json.raw("\"receipt\":{");
    write_receipt(json, &bundle.receipt);
    json.raw("}");
    json.next("lanes");
    json.list(&bundle.proofs, |json, proof| {
        json.raw("{");
        json.hex_field("lane", &proof.lane_id.0);
        json.next("records");
        json.number(proof.payload.map_or(0, |it| usize::try_from(it.lane_record_count).unwrap_or(usize::MAX)));
        if let Some(payload) = &proof.payload {
            json.u64_field("first", payload.lane_first_sequence);
            json.u64_field("last", payload.lane_last_sequence);
            json.hex_field("root", &payload.lane_sub_root.0);
        }
        json.raw("}");
    });
    if let Some(manifest) = &bundle.manifest {
        json.raw(",\"snapshot\":{");
        json.hex_field("hash", &manifest.snapshot_hash.0);
        json.hex_field("reference", &manifest.cbfs_reference);
        json.u64_field("generation", manifest.encryption_generation);
        json.flag("has_bytes", bundle.snapshot_hash.is_some());
        if let SnapshotScope::Lane(lane) = &manifest.scope {
            json.hex_field("lane", &lane.0);
        }
        json.raw("}");
    }
}

/// Describes an object as JSON. With a 32-byte `provider_key` it also verifies it, for the chain and stream that it names.
#[wasm_bindgen(js_name = checkObject)]
pub fn check_object(bytes: &[u8], provider_key: &[u8], application_key: &[u8], snapshot: Option<Vec<u8>>) -> String {
    let snapshot_hash = snapshot.map(|bytes| keccak256(&bytes));
    object(&|json| {
        let mut bundle = Bundle::decode(bytes).ok_or(DecodeError::UnknownTag)?;
        bundle.snapshot_hash = snapshot_hash.or(bundle.snapshot_hash);
        write_bundle(&bundle, json);
        if provider_key.is_empty() {
            return Ok(());
        }
        bundle.verify(Bytes32::from_bytes(provider_key)?, Bytes32::from_bytes(application_key).ok())
    })
}
