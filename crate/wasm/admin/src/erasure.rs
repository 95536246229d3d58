//! The owner's side of an erasure (`spec/ERASURE.md`).

use ed25519_dalek::Signer;
use remuda_verify::authors::Envelope;
use remuda_verify::erasure::check_order;
use remuda_verify::key_derivation::{data_key, SecretBytes};
use remuda_verify::payload::open_by_library;
use remuda_wasm_js::object::Builder;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::{Edits, NamedRecord, Order, Target};
use remuda_wire::preimage::erased_record_digest;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical, Signature};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::convert::{convert, expected, field, string, Convert, Thrown};
use crate::objects::decode;
use crate::{refused, signing_key};

convert!(StreamPoint: |it| hex::encode(it.to_bytes()), |value, name| {
    let bytes = hex::decode(string(value, name)?).unwrap_or_default();
    Self::from_bytes(&bytes).map_err(|_| expected(name, "a place of 32 hexadecimal digits"))
});
convert!(NamedRecord: |it| Builder::new().with_value("place", &it.place.to_js()).with("digest", &it.digest).build(), |value, _name| {
    Ok(Self { place: field(value, "place")?, digest: field(value, "digest")? })
});
convert!(Edits: |it| Builder::new().with_value("first", &it.first.to_js()).with_value("last", &it.last.to_js()).build(), |value, _name| {
    Ok(Self { first: field(value, "first")?, last: field(value, "last")? })
});

/// Signs `{ streamId, lane, atMs }` with one of `records`, `through`, `edits` and `files`, and perhaps an `asker`.
/// Returns the order in hexadecimal.
#[wasm_bindgen(js_name = signErasureOrder)]
pub fn sign_erasure_order(of: &JsValue, seed: &JsValue) -> Thrown<String> {
    let target = match (field(of, "records")?, field(of, "through")?, field(of, "edits")?) {
        (Some(records), ..) => Target::Records(records),
        (_, Some(place), _) => Target::Through(place),
        (.., Some(edits)) => Target::Edits(edits),
        _ => Target::Files(field(of, "files")?),
    };
    let asker = Some(js_sys::Reflect::get(of, &"asker".into())?).filter(|it| !it.is_undefined());
    let mut order = Order {
        stream_id: field(of, "stream_id")?,
        lane_id: field(of, "lane")?,
        at_ms: field(of, "at_ms")?,
        target,
        asker: asker.map(|it| certificate_id(&it)).transpose()?,
        signature: Signature::ZERO,
    };
    order.signature = Signature(signing_key(seed)?.sign(&order.statement()).to_bytes());
    Ok(hex::encode(order.to_bytes()))
}

fn certificate_id(value: &JsValue) -> Thrown<[u8; 16]> {
    let bytes = hex::decode(string(value, "asker")?).unwrap_or_default();
    bytes.try_into().map_err(|_| expected("asker", "a certificate id of 32 hexadecimal digits"))
}

/// The `{ first, last }` of a statement about edits that `{ authority, streamId, lane }` has signed.
#[wasm_bindgen(js_name = statedEdits)]
pub fn stated_edits(statement: &JsValue, of: &JsValue) -> Thrown<JsValue> {
    let order: Order = decode(statement, "statement")?;
    check_order(Some(&field(of, "authority")?), &order).map_err(refused)?;
    let is_ours = (order.stream_id, order.lane_id) == (field(of, "stream_id")?, field(of, "lane")?);
    match order.target {
        Target::Edits(edits) if is_ours => Ok(edits.to_js()),
        _ => Err(refused(VerifyError::ErasureScope)),
    }
}

/// The `{ lane, messageId, digest, isMessage, erasedAtMs, certificateId, content }` of a record that the provider has located.
/// `root` is that of an encrypted stream. `content` is null if it is erased or does not decrypt. No proof is checked.
#[wasm_bindgen(js_name = describeRecord)]
pub fn describe_record(record: &JsValue, root: &JsValue) -> Thrown<JsValue> {
    let RecordDelivery { header, payload, .. } = decode(record, "record")?;
    let plaintext = match Option::<Bytes32>::from_js(root, "root")? {
        _ if payload.order().is_some() => None,
        None => Some(payload.to_vec()),
        Some(root) => {
            let key = data_key(&SecretBytes::new(root.0), &header.stream_id, header.encryption_generation);
            open_by_library(&key, (&header, &payload)).ok()
        }
    };
    let envelope = plaintext.as_deref().and_then(Envelope::parse);
    let content = envelope.as_ref().map(|envelope| envelope.content).or(plaintext.as_deref());
    let is_order = Order::in_record(&header, &payload).is_some_and(|order| order.id() == header.client_message_id);
    Ok(Builder::new()
        .with("lane", &header.lane_id)
        .with("messageId", &header.client_message_id)
        .with("digest", &erased_record_digest(&header, &payload.hash()))
        .with("isMessage", &(header.kind == RecordKind::Application && !is_order))
        .with("erasedAtMs", &payload.order().map(|order| order.at_ms))
        .with_value("certificateId", &envelope.as_ref().map(|it| hex::encode(it.certificate_id)).into())
        .with_value("content", &content.map_or(JsValue::NULL, |bytes| js_sys::Uint8Array::from(bytes).into()))
        .build())
}
