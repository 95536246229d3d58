//! The certificates of a client of [`crate::connect`]: from its access endpoint, and from its database.

use std::rc::Rc;

use remuda_position::StoreError;
use remuda_verify::authors::{point_after, Certificate, CertificateId};
use remuda_web::store::AnyStore;
use remuda_wire::range::StreamPoint;
use serde_json::{json, Value};

use super::{AuthorsAnswer, Endpoint, Issued, Known, Pending, Reach};
use crate::access::{decode, invalid, text, Source};
use crate::{Client, Failure};

const CERTIFICATE: &[u8] = b"certificate/";

/// Makes a client check the authors of everything that it reads, if its stream has authors.
pub fn check_authors(client: &Client, source: &Rc<Source>) {
    if !source.authors().is_null() {
        client.check_authors(Box::new(Certificates { source: Rc::clone(source), store: Rc::clone(&client.store) }));
    }
}

struct Certificates {
    source: Rc<Source>,
    store: Rc<AnyStore>,
}

impl Endpoint for Certificates {
    fn current(&self) -> Pending<'_, AuthorsAnswer> {
        Box::pin(async { parse_answer(&self.source.authors()) })
    }

    fn ask<'a>(&'a self, ids: &'a [CertificateId]) -> Pending<'a, Option<AuthorsAnswer>> {
        Box::pin(async { parse_answer(&self.source.look_up(ids).await?).map(Some) })
    }

    fn load<'a>(&'a self, ids: &'a [CertificateId]) -> Pending<'a, Vec<Known>> {
        Box::pin(async move {
            let Some(database) = self.store.database() else { return Ok(Vec::new()) };
            let keys: Vec<_> = ids.iter().map(key_of).collect();
            database.cached(&keys).await?.iter().flatten().map(|row| parse_row(row)).collect()
        })
    }

    fn store(&self, certificates: &[(CertificateId, Known)]) {
        let (store, link) = (Rc::clone(&self.store), self.source.link());
        let rows: Vec<_> = certificates.iter().map(|(id, known)| (key_of(id), to_row(known))).collect();
        self.source.link().spawn(async move {
            let Some(database) = store.database() else { return };
            if let Err(error) = database.cache(&rows).await {
                link.report(error.into());
            }
        });
    }

    fn reach(&self) -> Reach {
        let link = self.source.link();
        match link.client() {
            Err(_) => Reach::Ended,
            Ok(_) if link.is_reachable() => Reach::Online,
            Ok(_) => Reach::Offline,
        }
    }

    fn report(&self, failure: Failure) {
        self.source.link().report(failure);
    }
}

fn key_of(id: &CertificateId) -> Vec<u8> {
    [CERTIFICATE, id].concat()
}

pub fn parse_answer(given: &Value) -> Result<AuthorsAnswer, Failure> {
    let certificates = given["certificates"].as_array().ok_or_else(|| invalid("authors"))?;
    Ok(AuthorsAnswer {
        authority: decode(given, "authority")?,
        is_strict: given["isStrict"].as_bool().ok_or_else(|| invalid("isStrict"))?,
        revision: given["revision"].as_u64().ok_or_else(|| invalid("revision"))?,
        certificates: certificates.iter().map(parse_issued).collect::<Result<_, _>>()?,
    })
}

pub fn parse_issued(given: &Value) -> Result<Issued, Failure> {
    let tenure = given["tenure"].as_u64().and_then(|tenure| tenure.try_into().ok());
    let certificate = Certificate {
        user: text(given, "user")?.to_owned(),
        key: decode(given, "key")?,
        tenure: tenure.ok_or_else(|| invalid("tenure"))?,
        signature: decode(given, "signature")?,
        until: parse_place(given, "until")?,
    };
    let rights = given["rights"].as_str().map(hex::decode).transpose().map_err(|_| invalid("rights"))?;
    Ok(Issued { certificate, rights, revoked_at_ms: given["revokedAtMs"].as_u64().unwrap_or(0) })
}

fn parse_place(given: &Value, name: &str) -> Result<Option<StreamPoint>, Failure> {
    given[name].as_str().map(|place| point_after(place).ok_or_else(|| invalid(name))).transpose()
}

/// A row has the fields of the endpoint's certificate, and `revision` and `checked`.
fn to_row(Known { issued, revision, checked }: &Known) -> Vec<u8> {
    let Certificate { user, key, tenure, signature, until } = &issued.certificate;
    let row = json!({
        "user": user,
        "key": key.to_string(),
        "tenure": tenure,
        "signature": hex::encode(signature.0),
        "until": until.map(super::place_before),
        "rights": issued.rights.as_ref().map(hex::encode),
        "revision": revision,
        "checked": super::place_before(*checked),
    });
    row.to_string().into_bytes()
}

fn parse_row(row: &[u8]) -> Result<Known, Failure> {
    let row: Value = serde_json::from_slice(row).map_err(|_| StoreError::Corrupt)?;
    let checked = parse_place(&row, "checked")?.ok_or(StoreError::Corrupt)?;
    Ok(Known { issued: parse_issued(&row)?, revision: row["revision"].as_u64().ok_or(StoreError::Corrupt)?, checked })
}
