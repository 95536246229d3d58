//! The exports of `remuda/admin`. Each throws an error with a code: `misuse/argument`, or the verdict on its input.

// `convert!` passes every expression through `JsValue::from`, including those that already are a `JsValue`.
#![allow(clippy::useless_conversion)]

mod convert;
mod erasure;
mod objects;
mod summary;

use ed25519_dalek::{Signer, SigningKey};
use remuda_registry::instruction::{Action, Instruction};
use remuda_registry::rent;
use remuda_verify::chain_view::ChainView;
use remuda_verify::grant::{GrantBounds, VerifiedGrant};
use remuda_verify::hpke;
use remuda_verify::key_derivation::{data_key, rotation_seed, SecretBytes};
use remuda_verify::price_quote::QuoteRequest;
use remuda_verify::signature::PublicKey;
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::options::object;
use remuda_wasm_js::thrown::{bad_argument, thrown};
use remuda_wire::archive::SnapshotFile;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::context::SigningContext;
use remuda_wire::grant::StreamGrant;
use remuda_wire::key_batch::KeyBatchReceipt;
use remuda_wire::price::PriceQuote;
use remuda_wire::{preimage, Bytes32, Canonical, Refusal, Signature, Signed, VersionOne};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::convert::{expected, field, Convert, Thrown};
use crate::objects::decode;

/// The default governance values of §18.
const BOUNDS: GrantBounds =
    GrantBounds { max_clock_skew_ms: 60_000, max_grant_ttl_ms: 86_400_000, max_lane_creates_per_min: 256 };

fn refused(refusal: impl Into<Refusal>) -> JsValue {
    thrown(&refusal.into().into())
}

fn signing_key(seed: &JsValue) -> Thrown<SigningKey> {
    Ok(SigningKey::from_bytes(&Bytes32::from_js(seed, "seed")?.0))
}

/// The Ed25519 public key of a seed.
#[wasm_bindgen(js_name = publicKey)]
pub fn public_key(seed: &JsValue) -> Thrown<String> {
    Ok(hex::encode(signing_key(seed)?.verifying_key()))
}

/// Refuses an Ed25519 key that cannot verify any signature.
#[wasm_bindgen(js_name = checkHolderKey)]
pub fn check_holder_key(key: &JsValue) -> Thrown<()> {
    let parsed = PublicKey::from_signing_key(&Convert::from_js(key, "holderKey")?);
    parsed.map(drop).ok_or_else(|| expected("holderKey", "an Ed25519 public key"))
}

/// Refuses an X25519 key that nothing can be encrypted to.
#[wasm_bindgen(js_name = checkMemberKey)]
pub fn check_member_key(key: &JsValue) -> Thrown<()> {
    let agreed = hpke::agree(&SecretBytes::new([1; 32]), &Bytes32::from_js(key, "memberKey")?);
    agreed.map(drop).ok_or_else(|| expected("memberKey", "an X25519 public key"))
}

/// The stream id of `{ context, owner, ownerNonce }`.
#[wasm_bindgen(js_name = streamId)]
pub fn stream_id(of: &JsValue) -> Thrown<String> {
    let SigningContext { chain_id, chain_instance_id, .. } = field(of, "context")?;
    Ok(preimage::stream_id(chain_id, &chain_instance_id, &field(of, "owner")?, field(of, "owner_nonce")?).to_string())
}

/// The id of an encrypted stream's key stream.
#[wasm_bindgen(js_name = keyStreamId)]
pub fn key_stream_id(stream_id: &JsValue) -> Thrown<String> {
    Ok(preimage::key_stream_id(&Convert::from_js(stream_id, "streamId")?).to_string())
}

/// The lane id of `{ streamId, laneNonce }`.
#[wasm_bindgen(js_name = laneId)]
pub fn lane_id(of: &JsValue) -> Thrown<String> {
    Ok(preimage::lane_id(&field(of, "stream_id")?, &field(of, "lane_nonce")?).to_string())
}

/// The nonce of a named lane, or the id of a named group.
#[wasm_bindgen(js_name = nameDigest)]
pub fn name_digest(name: &str) -> String {
    remuda_registry::name_digest(name).to_string()
}

/// The data key of `{ root, streamId, generation }`.
#[wasm_bindgen(js_name = dataKey)]
pub fn derive_data_key(of: &JsValue) -> Thrown<Vec<u8>> {
    let root = SecretBytes::new(field::<Bytes32>(of, "root")?.0);
    Ok(data_key(&root, &field(of, "stream_id")?, field(of, "generation")?).expose().to_vec())
}

/// The rotation seed of `{ root, streamId }`.
#[wasm_bindgen(js_name = rotationSeed)]
pub fn derive_rotation_seed(of: &JsValue) -> Thrown<String> {
    let root = SecretBytes::new(field::<Bytes32>(of, "root")?.0);
    Ok(hex::encode(rotation_seed(&root, &field(of, "stream_id")?).expose()))
}

/// Signs a grant and returns its canonical bytes.
#[wasm_bindgen(js_name = signGrant)]
pub fn sign_grant(grant: &JsValue, seed: &JsValue) -> Thrown<Vec<u8>> {
    let mut grant = StreamGrant::from_js(grant, "grant")?;
    check_holder_key(&grant.holder_signing_key.to_js())?;
    grant.signature = Signature(signing_key(seed)?.sign(&grant.digest().0).to_bytes());
    Ok(grant.to_bytes())
}

/// The fields of a grant, unverified.
#[wasm_bindgen(js_name = decodeGrant)]
pub fn decode_grant(grant: &JsValue) -> Thrown<JsValue> {
    Ok(decode::<StreamGrant>(grant, "grant")?.to_js())
}

/// The `{ height, hash }` of the block at which a checkpoint was served. Nothing is verified.
#[wasm_bindgen(js_name = checkpointBlock)]
pub fn checkpoint_block(receipt: &JsValue) -> Thrown<JsValue> {
    let CheckpointReceipt { served_at, .. } = decode(receipt, "receipt")?;
    Ok(Builder::new().with("height", &served_at.height).with("hash", &served_at.block_hash).build())
}

/// The digest of the key batch that a receipt names. Nothing is verified.
#[wasm_bindgen(js_name = keyBatchDigest)]
pub fn key_batch_digest(receipt: &JsValue) -> Thrown<String> {
    Ok(hex::encode(decode::<KeyBatchReceipt>(receipt, "receipt")?.batch_digest.0))
}

/// The authorization generation of a snapshot's grant. Nothing is verified.
#[wasm_bindgen(js_name = snapshotGeneration)]
pub fn snapshot_generation(file: &[u8]) -> Thrown<u64> {
    Ok(object::<SnapshotFile>(file)?.grant.authorization_generation)
}

/// The fields of a grant that is valid for `{ context, stream, nowMs }`.
#[wasm_bindgen(js_name = verifyGrant)]
pub fn verify_grant(grant: &JsValue, at: &JsValue) -> Thrown<JsValue> {
    let (context, stream, now_ms) = (field(at, "context")?, field(at, "stream")?, field(at, "now_ms")?);
    Ok(VerifiedGrant::verify(decode(grant, "grant")?, &context, &stream, now_ms, &BOUNDS)
        .map_err(refused)?
        .grant()
        .to_js())
}

/// The canonical bytes of an instruction.
#[wasm_bindgen(js_name = encodeInstruction)]
pub fn encode_instruction(action: &JsValue) -> Thrown<Vec<u8>> {
    let bytes = Instruction { version: VersionOne, action: Action::from_js(action, "instruction")? }.to_bytes();
    // Some rules, such as the scheme of an endpoint, are checked only by the decoder.
    object::<Instruction>(&bytes)?;
    Ok(bytes)
}

/// The fields of an instruction.
#[wasm_bindgen(js_name = decodeInstruction)]
pub fn decode_instruction(bytes: &JsValue) -> Thrown<JsValue> {
    Ok(decode::<Instruction>(bytes, "instruction")?.action.to_js())
}

/// The fields of a chain read that is consistent with `{ context, streamId }`.
#[wasm_bindgen(js_name = decodeBrokerState)]
pub fn decode_broker_state(bytes: &JsValue, of: &JsValue) -> Thrown<JsValue> {
    let view = ChainView::admit(decode(bytes, "the chain read")?, &field(of, "context")?, &field(of, "stream_id")?);
    Ok(view.map_err(refused)?.state().to_js())
}

fn price(rate_per_block: Option<u128>) -> Thrown<Builder> {
    let wrong =
        || bad_argument("No price exists: the capacity is zero, a unit is zero, or the amount exceeds 128 bits.");
    let charge = rate_per_block.and_then(rent::creation_charge).ok_or_else(wrong)?;
    Ok(Builder::new().with_value("ratePerBlock", &rate_per_block.to_js()).with_value("creationCharge", &charge.to_js()))
}

/// `{ ratePerBlock, creationCharge }` of `{ config, rates }`.
#[wasm_bindgen(js_name = basePrice)]
pub fn base_price(of: &JsValue) -> Thrown<JsValue> {
    Ok(price(rent::base_rate(&field(of, "config")?, &field(of, "rates")?))?.build())
}

/// The rent accrued by `{ ratePerBlock, lastSettledBlock, height }`.
#[wasm_bindgen(js_name = accruedRent)]
pub fn accrued_rent(of: &JsValue) -> Thrown<u128> {
    rent::accrued(field(of, "rate_per_block")?, field(of, "last_settled_block")?, field(of, "height")?)
        .ok_or_else(|| expected("height", "at least `lastSettledBlock`, and give an amount within 128 bits"))
}

/// `{ ratePerBlock, creationCharge, validUntilBlock, digest }` of a quote that answers `request`.
#[wasm_bindgen(js_name = verifyPriceQuote)]
pub fn verify_price_quote(quote: &JsValue, request: &JsValue) -> Thrown<JsValue> {
    let quote: PriceQuote = decode(quote, "quote")?;
    let asked = QuoteRequest {
        context: &field(request, "context")?,
        stream_id: &field(request, "stream_id")?,
        owner: &field(request, "owner")?,
        delivery_class: field(request, "delivery_class")?,
        pricing_generation: field(request, "pricing_generation")?,
        config: &field(request, "config")?,
        block_height: field(request, "height")?,
    };
    let digest = asked.verify(&quote, &field(request, "provider")?).map_err(refused)?;
    Ok(price(Some(quote.rate_per_block))?
        .with("validUntilBlock", &quote.valid_until_block)
        .with("digest", &digest)
        .build())
}
