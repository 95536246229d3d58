//! The exports that check authors. They work in every tab. `pkg/src/cbqs/author-types.ts` has their types.

use js_sys::Array;
use remuda::authors::{AuthorChecker, Patience, Verdict};
use remuda::Authorship;
use remuda_verify::authors::{Binding, Carrier, CertificateId, Envelope, Subject};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::endpoint::{point, PageEndpoint};
use crate::object::{time_ms, Builder, ToJs};
use crate::options::{bytes, digest, text};
use crate::thrown::{bad_argument, thrown};

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// From now on [`Client::read`] gives each record with its author. It takes a `CertificateEndpoint`.
    #[wasm_bindgen(js_name = checkAuthors)]
    pub fn check_authors(&self, endpoint: JsValue) {
        self.0.check_authors(Box::new(PageEndpoint(endpoint)));
    }

    /// Resolves to an `AuthorVerdict` for each `AuthorSubject`. With `is_patient` it waits for certificates while offline.
    ///
    /// # Errors
    /// Throws `misuse/argument`, or the endpoint's failure.
    #[wasm_bindgen(js_name = judgeAuthors)]
    pub async fn judge_authors(
        &self,
        given: Array,
        carrier: String,
        receipt: Vec<u8>,
        is_patient: bool,
    ) -> Result<Array, JsValue> {
        let (carrier, mut payloads, mut subjects) = (carrier_of(&carrier)?, Vec::new(), Vec::new());
        for it in given.iter() {
            payloads.push(bytes(&it, "payload")?);
        }
        for (it, payload) in given.iter().zip(&payloads) {
            let id = |name| digest(&text(&it, name)?, name);
            let binding = Binding { lane_id: id("lane")?, message_id: id("messageId")? };
            subjects.push(Subject { binding, carrier, end: point(&it, "place")?, payload });
        }
        let patience = if is_patient { Patience::Always } else { Patience::WhileOnline };
        let verdicts = self.checker()?.judge(&subjects, &receipt, patience).await.map_err(|it| thrown(&it))?;
        let objects = Array::new();
        for (verdict, payload) in verdicts.iter().zip(&payloads) {
            let signer = Envelope::parse(payload).map(|it| hex::encode(it.certificate_id));
            objects.push(&verdict_members(Builder::new(), verdict, payload).with("signer", &signer).build());
        }
        Ok(objects)
    }

    /// Resolves to the user of each `{ certificateId, key }`, or null unless that certificate is for the key and a member.
    ///
    /// # Errors
    /// Throws `misuse/argument`, or the endpoint's failure.
    pub async fn holders(&self, given: Array) -> Result<Array, JsValue> {
        let mut claims = Vec::new();
        for it in given.iter() {
            claims.push((certificate_id(&text(&it, "certificateId")?)?, digest(&text(&it, "key")?, "key")?));
        }
        let users = self.checker()?.holders(&claims).await.map_err(|failure| thrown(&failure))?;
        Ok(users.iter().map(ToJs::to_js).collect())
    }

    /// Resolves to `[id, atMs]` for each of these certificates that may no longer write the lane.
    ///
    /// # Errors
    /// Throws `misuse/argument`, `client/author-unchecked`, or the endpoint's failure.
    #[wasm_bindgen(js_name = formerWriters)]
    pub async fn former_writers(&self, given: Array, lane: String) -> Result<Array, JsValue> {
        let mut ids = Vec::new();
        for it in given.iter() {
            ids.push(certificate_id(&it.as_string().unwrap_or_default())?);
        }
        let former = self.checker()?.former_writers(&ids, &digest(&lane, "lane")?).await.map_err(|it| thrown(&it))?;
        Ok(former.iter().map(|(id, at_ms)| Array::of2(&hex::encode(id).to_js(), &time_ms(*at_ms))).collect())
    }

    fn checker(&self) -> Result<&AuthorChecker, JsValue> {
        Ok(self.0.authors().ok_or_else(|| bad_argument("the stream has no authors"))?)
    }
}

/// Adds the fields of a verdict, and the payload without its signature.
pub fn verdict_members(object: Builder, verdict: &Verdict, payload: &[u8]) -> Builder {
    let mut object = object
        .with("payload", Envelope::parse(payload).map_or(payload, |it| it.content))
        .with("author", &verdict.author())
        .with("authorship", verdict.authorship.as_ref().map_or("unchecked", Authorship::name));
    if verdict.is_refused {
        object = object.with("isRefused", &true);
    }
    if let Some(at_ms) = &verdict.signed_at_ms {
        object = object.with("createdAtMs", at_ms);
    }
    if has_own_date(verdict, payload) {
        object = object.with("signedAtMs", &verdict.signed_at_ms);
    }
    object
}

/// Whether the signed date is in the payload, and not in the message id.
pub fn has_own_date(verdict: &Verdict, payload: &[u8]) -> bool {
    let undated = remuda_wire::Bytes32::ZERO;
    verdict.signed_at_ms.is_some() && Envelope::parse(payload).is_some_and(|it| it.signed_at_ms(&undated).is_some())
}

fn certificate_id(text: &str) -> Result<CertificateId, JsValue> {
    let mut id = CertificateId::default();
    hex::decode_to_slice(text, &mut id).map_err(|_| bad_argument("a certificate's id has 32 hexadecimal digits"))?;
    Ok(id)
}

fn carrier_of(name: &str) -> Result<Carrier, JsValue> {
    Ok(match name {
        "record" => Carrier::Record,
        "provisional" => Carrier::ProvisionalRecord,
        "document" => Carrier::DocumentRecord,
        "snapshot" => Carrier::Snapshot,
        _ => return Err(bad_argument("`carrier` is unknown")),
    })
}
