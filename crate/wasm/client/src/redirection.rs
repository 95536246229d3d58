//! The export that verifies a succession. It works in every tab.

use js_sys::Array;
use remuda_verify::redirection::{Predecessor, Redirection};
use remuda_wire::Canonical;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

use crate::client::Client;
use crate::config::whole_ms;
use crate::options::{flag, member, optional};

#[wasm_bindgen]
impl Client {
    /// Takes two access answers, and returns [`Redirection::signer`]. A malformed statement has no signer.
    #[wasm_bindgen(js_name = redirectionSigner)]
    pub fn redirection_signer(&self, old: &JsValue, now: &JsValue) -> Option<String> {
        let signer = redirection(now)?.signer(&decode(old, "grant")?, redirection(old).as_ref())?;
        Some(signer.to_string())
    }
}

fn redirection(answer: &JsValue) -> Option<Redirection> {
    let given = optional(answer, "redirection")?;
    let list = |name| member(&given, name).dyn_into::<Array>().ok();
    let mut predecessors = Vec::new();
    for it in list("predecessors")?.iter() {
        predecessors
            .push(Predecessor { stream_id: decode(&it, "streamId")?, is_copied_by_id: flag(&it, "isCopiedById") });
    }
    let mut signatures = Vec::new();
    for it in list("signatures")?.iter() {
        signatures.push((decode(&it, "adminKey")?, decode(&it, "signature")?));
    }
    Some(Redirection {
        context: member(answer, "context").as_string()?,
        stream_id: decode(answer, "streamId")?,
        issued_at_ms: whole_ms(member(&given, "issuedAtMs").as_f64()?),
        predecessors,
        signatures,
    })
}

fn decode<T: Canonical>(parent: &JsValue, name: &str) -> Option<T> {
    T::from_bytes(&hex::decode(member(parent, name).as_string()?).ok()?).ok()
}
