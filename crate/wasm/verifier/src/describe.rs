//! Decodes the fields that trust roots and monitors need. Nothing here checks a signature.

use alloc::string::String;

use remuda_verify::chain_view::ChainView;
use remuda_verify::json::Json;
use remuda_wire::audit::HeldObject;
use remuda_wire::chain::{BrokerState, DeliveryClass};
use remuda_wire::context::SigningContext;
use remuda_wire::grant::StreamGrant;
use remuda_wire::preimage::keccak256;
use remuda_wire::record::RecordId;
use remuda_wire::signed::digest;
use remuda_wire::snapshot::{SnapshotCoverage, SnapshotManifest, SnapshotScope};
use remuda_wire::{Bytes, Bytes32, Canonical, DecodeError, Refusal, Signature, Signed};
use wasm_bindgen::prelude::wasm_bindgen;

/// A JSON object with the fields that `write` adds, and `code`, `rule` and `detail` if it fails.
pub(crate) fn object(write: &dyn Fn(&mut Json) -> Result<(), Refusal>) -> String {
    let mut json = Json::default();
    json.raw("{");
    if let Err(refusal) = write(&mut json) {
        json.refusal(refusal);
    }
    json.raw("}");
    json.finish()
}

pub(crate) fn write_epoch(json: &mut Json, epoch: Option<u64>) {
    match epoch {
        Some(epoch) => json.u64_field("epoch", epoch),
        None => {
            json.next("epoch");
            json.raw("null");
        }
    }
}

pub(crate) fn write_range(json: &mut Json, epoch: Option<u64>, [first, last]: [u64; 2]) {
    write_epoch(json, epoch);
    json.u64_field("first", first);
    json.u64_field("last", last);
}

pub(crate) fn write_receipt(json: &mut Json, receipt: &HeldObject) {
    let signed = receipt.signed();
    json.hex_field("context", &signed.context().to_bytes());
    json.hex_field("stream", &signed.stream_id().0);
    json.hex_field("digest", &digest(signed).0);
    json.u64_field("height", signed.served_at().height);
    json.hex_field("block", &signed.served_at().block_hash.0);
    let kind = match receipt {
        HeldObject::AppendReceipt(it) => {
            let epoch = match it.record_id {
                RecordId::Fast(id) => Some(id.broker_epoch),
                RecordId::Standard(_) => None,
            };
            write_range(json, epoch, [it.record_id.sequence(); 2]);
            json.hex_field("previous", &it.previous_global_receipt.0);
            json.hex_field("lane", &it.lane_id.0);
            json.hex_field("previous_in_lane", &it.previous_lane_receipt.0);
            json.hex_field("payload_hash", &it.payload_hash.0);
            "append-receipt"
        }
        HeldObject::CheckpointReceipt(it) => {
            write_range(json, Some(it.broker_epoch), [it.first_sequence, it.last_sequence]);
            json.hex_field("previous", &it.previous_checkpoint.0);
            "checkpoint"
        }
        HeldObject::BrokerEpochTransition(it) => {
            json.u64_field("epoch", it.replacement_broker_epoch);
            json.hex_field("previous", &it.last_durable_checkpoint.0);
            "transition"
        }
        HeldObject::DeliveryStateReceipt(_) => "group-receipt",
        HeldObject::StandardRetentionAnchor(_)
        | HeldObject::GroupRetentionAnchor(_)
        | HeldObject::FastRetentionAnchor(_) => "retention-anchor",
        HeldObject::KeyBatchReceipt(it) => {
            json.hex_field("main_stream", &it.main_stream_id.0);
            "key-batch-receipt"
        }
    };
    json.next("kind");
    json.text(kind);
}

/// Describes a chain read, which must be of this chain and stream.
#[wasm_bindgen(js_name = describeChainRead)]
pub fn describe_chain_read(read: &[u8], context: &[u8], stream_id: &[u8]) -> String {
    object(&|json| {
        let (context, stream_id) = (SigningContext::from_bytes(context)?, Bytes32::from_bytes(stream_id)?);
        let read = ChainView::admit(BrokerState::from_bytes(read)?, &context, &stream_id)?;
        let BrokerState { view, stream, .. } = read.state();
        json.u64_field("height", view.height);
        json.hex_field("block", &view.block_hash.0);
        if let Some(stream) = stream {
            json.hex_field("record", &keccak256(&stream.to_bytes()).0);
            json.hex_field("providerKey", &stream.provider_signing_key.0 .0);
            json.flag("isFast", stream.delivery_class == DeliveryClass::Fast);
            json.flag("isEncrypted", stream.encrypted);
        }
        Ok(())
    })
}

/// The chain, stream and lanes of a grant. `lanes` is absent when it covers all of them.
#[wasm_bindgen(js_name = describeGrant)]
pub fn describe_grant(grant: &[u8]) -> String {
    object(&|json| {
        let grant = StreamGrant::from_bytes(grant)?;
        json.hex_field("context", &grant.context.to_bytes());
        json.hex_field("stream", &grant.stream_id.0);
        if let Some(lanes) = grant.lane_scope.lanes() {
            json.next("lanes");
            json.list(lanes, |json, lane| json.hexadecimal(&lane.0));
        }
        Ok(())
    })
}

/// The unsigned manifest of an empty snapshot at a receipt, and its digest. A monitor has no state, so it resumes from one.
#[wasm_bindgen(js_name = draftEmptySnapshot)]
pub fn draft_empty_snapshot(receipt: &[u8]) -> String {
    object(&|json| {
        let receipt = HeldObject::from_bytes(receipt)?;
        let provider_anchor = digest(receipt.signed());
        let covered_through = match receipt {
            HeldObject::AppendReceipt(it) => match it.record_id {
                RecordId::Standard(id) => SnapshotCoverage::StandardRecordId(id),
                RecordId::Fast(_) => return Err(DecodeError::UnknownTag.into()),
            },
            _ => SnapshotCoverage::CheckpointReceiptDigest(provider_anchor),
        };
        let manifest = SnapshotManifest {
            context: receipt.signed().context().clone(),
            stream_id: *receipt.signed().stream_id(),
            scope: SnapshotScope::Stream,
            snapshot_hash: keccak256(&[]),
            cbfs_reference: Bytes::new(alloc::vec::Vec::new()).map_err(|_| DecodeError::LengthOverBound)?,
            covered_through,
            encryption_generation: 0,
            provider_anchor,
            application_signature: Signature::ZERO,
        };
        json.hex_field("manifest", &manifest.to_bytes());
        json.hex_field("digest", &manifest.digest().0);
        Ok(())
    })
}
