//! The export that checks authors. It works in every tab.

use js_sys::Array;
use remuda::{invalid_certificate, AuthorVerifier};
use remuda_verify::authors::{point_after, Binding, Carrier, Certificate, Subject};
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
    /// Takes an `AuthorCheck` of `pkg/src/cbqs/author-types.ts`, and returns `{ author, authorship }` for each subject.
    ///
    /// # Errors
    /// Throws `client/access-invalid` for a false certificate, or `misuse/argument`.
    #[wasm_bindgen(js_name = checkAuthors)]
    pub fn check_authors(&self, check: &JsValue) -> Result<JsValue, JsValue> {
        let authority = digest(&text(check, "authority")?, "authority")?;
        let mut verifier = self.2.borrow_mut();
        let verifier = verifier.get_or_insert_with(|| AuthorVerifier::new(self.0.stream_id, authority));
        let certificates = list(check, "certificates")?.iter().map(|it| certificate(&it)).collect::<Result<_, _>>()?;
        verifier.admit(certificates).map_err(|_| thrown(&invalid_certificate()))?;
        for earlier in list(check, "earlier")?.iter() {
            verifier.recall(&bytes(&earlier, "payload")?, point(&earlier, "place")?);
        }
        let verdicts = Array::new();
        for subject in list(check, "subjects")?.iter() {
            let id = |name| digest(&text(&subject, name)?, name);
            let authorship = verifier.judge(&Subject {
                binding: Binding { lane_id: id("lane")?, message_id: id("messageId")? },
                carrier: carrier(&text(&subject, "carrier")?)?,
                end: point(&subject, "place")?,
                payload: &bytes(&subject, "payload")?,
            });
            let author = authorship.author().map_or(JsValue::NULL, JsValue::from_str);
            verdicts.push(&Builder::new().with_value("author", &author).with("authorship", authorship.name()).build());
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

fn certificate(given: &JsValue) -> Result<Certificate, JsValue> {
    let signature = hex::decode(text(given, "signature")?).map_err(|_| thrown(&invalid_certificate()))?;
    Ok(Certificate {
        user: text(given, "user")?,
        key: digest(&text(given, "key")?, "key")?,
        tenure: count(given, "tenure")?,
        signature: Signature(fixed(&signature, "signature")?),
        until: optional(given, "until").map(|_| point(given, "until")).transpose()?,
    })
}
