//! The owner's side of a summary (`spec/SUMMARY.md`).

use ed25519_dalek::Signer;
use remuda_verify::authentic::{Authority, OneKey};
use remuda_verify::signature::PublicKey;
use remuda_verify::summary::{extend, VerifiedSummary};
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::options::object;
use remuda_wire::summary::{Summary, SummaryWork};
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical, Signature};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::convert::{expected, field, Thrown};
use crate::{refused, signing_key};

/// Verifies the provider's `work` for `{ context, streamId, providerKey, mayRestart }`, and returns `{ summary, hasOldEdits }`.
/// `known` is the last summary in the owner's state. Both are in hexadecimal.
#[wasm_bindgen(js_name = nextSummary)]
pub fn next_summary(work: &[u8], known: Option<String>, of: &JsValue, seed: &JsValue) -> Thrown<JsValue> {
    let work: SummaryWork = object(work)?;
    let result = Builder::new().with("hasOldEdits", &work.has_old_edits);
    let summary = next(work, known, of, seed)?.map(|summary| hex::encode(summary.to_bytes()));
    Ok(result.with_value("summary", &summary.map_or(JsValue::NULL, JsValue::from)).build())
}

/// The summary that the provider should have. `None` if it needs no other.
fn next(work: SummaryWork, known: Option<String>, of: &JsValue, seed: &JsValue) -> Thrown<Option<Summary>> {
    let SummaryWork { base, page, .. } = work;
    let decode = |text| object::<Summary>(&hex::decode(text).map_err(|_| expected("known", "hexadecimal"))?);
    let known = known.map(decode).transpose()?;
    let (key, stream_id) = (signing_key(seed)?, field(of, "stream_id")?);
    let verify = |proof| VerifiedSummary::verify(&Bytes32(key.verifying_key().to_bytes()), &stream_id, proof);
    let base = base.map(verify).transpose().map_err(refused)?;
    let keys = OneKey(PublicKey::from_signing_key(&field(of, "provider_key")?));
    let authority = Authority { context: &field(of, "context")?, stream_id: &stream_id, keys: &keys };
    let may_restart = field(of, "may_restart")?;
    let next = (!page.runs.is_empty()).then(|| extend(&authority, base.as_ref(), &page.runs, may_restart));
    let mut next = next.transpose().map_err(refused)?;
    if let Some(known) = known {
        let stored = base.as_ref().map(VerifiedSummary::summary);
        if stored.is_some_and(|it| it.end == known.end && it.digest != known.digest) {
            return Err(refused(VerifyError::Summary));
        }
        // The owner never signs a stretch twice, because the provider could show it another history there.
        if stored.is_none_or(|it| it.end < known.end) && next.is_none_or(|it| it.start < known.end) {
            return Ok(Some(known));
        }
    }
    if let Some(summary) = &mut next {
        summary.signature = Signature(key.sign(&summary.statement()).to_bytes());
    }
    Ok(next)
}
