//! The export that checks authors. It works in every tab.

use js_sys::Array;
use remuda::{invalid_certificate, AuthorVerifier};
use remuda_verify::authors::{point_after, Authorship, Binding, Carrier, Certificate, Envelope, Subject};
use remuda_wire::range::StreamPoint;
use remuda_wire::Signature;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};

use crate::client::Client;
use crate::object::Builder;
use crate::options::{bytes, count, digest, fixed, member, optional, text};
use crate::thrown::{bad_argument, thrown};

#[wasm_bindgen]
impl Client {
    /// Takes an `AuthorCheck` of `pkg/src/cbqs/author-types.ts`, and returns `{ author, authorship, signedAtMs }` for each subject.
    /// A subject with a `signer` has no payload. It is `relayed` if that certificate may still write the lane.
    ///
    /// # Errors
    /// Throws `client/access-invalid` for a false certificate, or `misuse/argument`.
    #[wasm_bindgen(js_name = checkAuthors)]
    pub fn check_authors(&self, check: &JsValue) -> Result<JsValue, JsValue> {
        let authority = digest(&text(check, "authority")?, "authority")?;
        let mut verifier = self.2.borrow_mut();
        let verifier = verifier.get_or_insert_with(|| AuthorVerifier::new(self.0.stream_id, authority));
        for given in list(check, "certificates")?.iter() {
            let certificate = certificate(&given)?;
            let id = certificate.id(&self.0.stream_id);
            verifier.admit(vec![certificate]).map_err(|_| thrown(&invalid_certificate()))?;
            if optional(&given, "rights").is_some() {
                verifier.restrict(&id, decode(&given, "rights")?);
            }
        }
        for earlier in list(check, "earlier")?.iter() {
            verifier.recall(&bytes(&earlier, "payload")?, point(&earlier, "place")?);
        }
        let verdicts = Array::new();
        for subject in list(check, "subjects")?.iter() {
            let id = |name| digest(&text(&subject, name)?, name);
            if optional(&subject, "signer").is_some() {
                let signer = fixed(&decode(&subject, "signer")?, "signer")?;
                let is_writer = verifier.is_writer(&signer, &id("lane")?);
                let authorship = if is_writer { Authorship::Relayed } else { Authorship::Removed };
                verdicts.push(&Builder::new().with("authorship", authorship.name()).build());
                continue;
            }
            let binding = Binding { lane_id: id("lane")?, message_id: id("messageId")? };
            let (carrier, payload) = (carrier(&text(&subject, "carrier")?)?, &bytes(&subject, "payload")?);
            let receipt = if carrier == Carrier::Snapshot { bytes(&subject, "receipt")? } else { Vec::new() };
            let end = point(&subject, "place")?;
            let authorship = verifier.judge_anchored(&Subject { binding, carrier, end, payload }, &receipt);
            let signed_at_ms = Envelope::parse(payload).and_then(|it| it.signed_at_ms(&binding.message_id));
            let author = authorship.author().map_or(JsValue::NULL, JsValue::from_str);
            let verdict = Builder::new().with_value("author", &author).with("authorship", authorship.name());
            verdicts.push(&verdict.with("signedAtMs", &signed_at_ms).build());
        }
        Ok(verdicts.into())
    }
}

fn list(object: &JsValue, name: &str) -> Result<Array, JsValue> {
    member(object, name).dyn_into().map_err(|_| bad_argument(&format!("`{name}` must be a list")))
}

fn point(object: &JsValue, name: &str) -> Result<StreamPoint, JsValue> {
    point_after(&text(object, name)?).ok_or_else(|| bad_argument(&format!("`{name}` must be a place")))
}

fn carrier(name: &str) -> Result<Carrier, JsValue> {
    Ok(match name {
        "record" => Carrier::Record,
        "provisional" => Carrier::ProvisionalRecord,
        "document" => Carrier::DocumentRecord,
        "snapshot" => Carrier::Snapshot,
        _ => return Err(bad_argument("`carrier` is unknown")),
    })
}

fn decode(given: &JsValue, name: &str) -> Result<Vec<u8>, JsValue> {
    hex::decode(text(given, name)?).map_err(|_| thrown(&invalid_certificate()))
}

pub(crate) fn certificate(given: &JsValue) -> Result<Certificate, JsValue> {
    Ok(Certificate {
        user: text(given, "user")?,
        key: digest(&text(given, "key")?, "key")?,
        tenure: count(given, "tenure")?,
        signature: Signature(fixed(&decode(given, "signature")?, "signature")?),
        until: optional(given, "until").map(|_| point(given, "until")).transpose()?,
    })
}
