//! The source of certificates in the npm package. It is the `CertificateEndpoint` of `pkg/src/cbqs/worker/authors.ts`.

use js_sys::Array;
use remuda::authors::{invalid_certificate, place_before, AuthorsAnswer, Endpoint, Issued, Known, Pending, Reach};
use remuda_client::Failure;
use remuda_verify::authors::{point_after, Certificate, CertificateId};
use remuda_wire::range::StreamPoint;
use remuda_wire::Signature;
use wasm_bindgen::{JsCast, JsValue};

use crate::calls::{call, failure, settled};
use crate::object::{number, time_ms, Builder, ToJs};
use crate::options::{count, digest, fixed, flag, member, optional, text};
use crate::thrown::{bad_argument, thrown};

pub struct PageEndpoint(pub JsValue);

impl PageEndpoint {
    fn call(&self, method: &str, argument: &JsValue) -> JsValue {
        call(&self.0, method, &[argument])
    }

    async fn request(&self, method: &str, ids: &[CertificateId]) -> Result<JsValue, JsValue> {
        let ids: Array = ids.iter().map(|id| hex::encode(id).to_js()).collect();
        settled(self.call(method, &ids)).await
    }
}

impl Endpoint for PageEndpoint {
    fn current(&self) -> Pending<'_, AuthorsAnswer> {
        Box::pin(async { self.request("current", &[]).await.and_then(|it| answer(&it)).map_err(failure) })
    }

    fn ask<'a>(&'a self, ids: &'a [CertificateId]) -> Pending<'a, Option<AuthorsAnswer>> {
        let parse = |given: JsValue| (!given.is_null()).then(|| answer(&given)).transpose();
        Box::pin(async move { self.request("ask", ids).await.and_then(parse).map_err(failure) })
    }

    fn load<'a>(&'a self, ids: &'a [CertificateId]) -> Pending<'a, Vec<Known>> {
        let parse = |rows: JsValue| Array::from(&rows).iter().map(|row| known(&row)).collect();
        Box::pin(async move { self.request("load", ids).await.and_then(parse).map_err(failure) })
    }

    fn store(&self, certificates: &[(CertificateId, Known)]) {
        self.call("store", &certificates.iter().map(to_row).collect::<Array>());
    }

    fn reach(&self) -> Reach {
        match self.call("connection", &JsValue::UNDEFINED).as_string().as_deref() {
            Some("open") => Reach::Online,
            Some("closed") => Reach::Ended,
            _ => Reach::Offline,
        }
    }

    fn report(&self, failure: Failure) {
        self.call("report", &thrown(&failure));
    }
}

fn answer(given: &JsValue) -> Result<AuthorsAnswer, JsValue> {
    let certificates: Array = member(given, "certificates").dyn_into().map_err(|_| thrown(&invalid_certificate()))?;
    Ok(AuthorsAnswer {
        authority: digest(&text(given, "authority")?, "authority")?,
        is_strict: flag(given, "isStrict"),
        revision: count(given, "revision")?,
        certificates: certificates.iter().map(|it| issued(&it)).collect::<Result<_, _>>()?,
    })
}

fn to_row((id, Known { issued, revision, checked }): &(CertificateId, Known)) -> JsValue {
    let Certificate { user, key, tenure, signature, until } = &issued.certificate;
    let mut row = Builder::new()
        .with("id", &hex::encode(id))
        .with("user", user)
        .with("key", key)
        .with_value("tenure", &number(*tenure))
        .with("signature", &hex::encode(signature.0))
        .with_value("revision", &time_ms(*revision))
        .with("checked", &place_before(*checked));
    if let Some(until) = until {
        row = row.with("until", &place_before(*until));
    }
    if let Some(rights) = &issued.rights {
        row = row.with("rights", &hex::encode(rights));
    }
    row.build()
}

/// The first reader stores rows without `checked`.
fn known(row: &JsValue) -> Result<Known, JsValue> {
    let checked = optional(row, "checked").map_or(Ok(StreamPoint::START), |_| point(row, "checked"))?;
    Ok(Known { issued: issued(row)?, revision: count(row, "revision")?, checked })
}

fn issued(given: &JsValue) -> Result<Issued, JsValue> {
    Ok(Issued {
        certificate: certificate(given)?,
        rights: optional(given, "rights").map(|_| decode(given, "rights")).transpose()?,
        revoked_at_ms: optional(given, "revokedAtMs").map_or(Ok(0), |_| count(given, "revokedAtMs"))?,
    })
}

pub fn certificate(given: &JsValue) -> Result<Certificate, JsValue> {
    Ok(Certificate {
        user: text(given, "user")?,
        key: digest(&text(given, "key")?, "key")?,
        tenure: count(given, "tenure")?,
        signature: Signature(fixed(&decode(given, "signature")?, "signature")?),
        until: optional(given, "until").map(|_| point(given, "until")).transpose()?,
    })
}

pub fn point(object: &JsValue, name: &str) -> Result<StreamPoint, JsValue> {
    point_after(&text(object, name)?).ok_or_else(|| bad_argument(&format!("`{name}` must be a place")))
}

fn decode(given: &JsValue, name: &str) -> Result<Vec<u8>, JsValue> {
    hex::decode(text(given, name)?).map_err(|_| thrown(&invalid_certificate()))
}
