//! Verified authors for a client of an access endpoint: it signs appends, and fetches the certificates of records.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use ed25519_dalek::{Signer, SigningKey};
use remuda_verify::authors::{
    point_after, signed_payload, AuthorVerifier, Authorship, Binding, Carrier, Certificate, CertificateId, Envelope,
    Subject, OWNER_ID,
};
use remuda_web::network::Pause;
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Remedy, Signature};
use serde_json::Value;

use crate::access::{decode, invalid, text, Source};
use crate::{invalid_certificate, Authored, Failure, Item, Record};

/// The most certificates that one request may ask for.
const MAX_LOOKUP: usize = 64;

pub(crate) struct Authors {
    source: Rc<Source>,
    stream_id: Bytes32,
    holder: SigningKey,
    verifier: RefCell<AuthorVerifier>,
    /// The number of removals, and the certificates that were fetched since it last rose.
    fetched: RefCell<(u64, BTreeSet<CertificateId>)>,
}

impl Authors {
    /// `None` for a stream without authors.
    pub fn of(source: &Rc<Source>, stream_id: Bytes32, holder: &SigningKey) -> Result<Option<Self>, Failure> {
        let authors = source.authors();
        if authors.is_null() {
            return Ok(None);
        }
        let verifier = RefCell::new(AuthorVerifier::new(stream_id, decode(&authors, "authority")?));
        let (source, holder) = (Rc::clone(source), holder.clone());
        Ok(Some(Self { source, stream_id, holder, verifier, fetched: RefCell::default() }))
    }

    pub fn own(&self) -> Result<Certificate, Failure> {
        certificate(&self.source.authors()["certificates"][0])
    }

    pub fn sign(&self, lane_id: Bytes32, message_id: Bytes32, content: &[u8]) -> Result<Vec<u8>, Failure> {
        let own = self.own()?.id(&self.stream_id);
        let sign = |message: &[u8]| Signature(self.holder.sign(message).to_bytes());
        Ok(signed_payload(&self.stream_id, &Binding { lane_id, message_id }, own, content, sign))
    }

    /// Replaces each readable payload by its content, and sets its authorship. It waits while the endpoint is down.
    pub async fn check(&self, items: &mut [Authored]) -> Result<(), Failure> {
        let envelopes = records(items.iter().map(|(item, _)| item))
            .filter_map(|record| Envelope::parse(record.payload.as_ref().ok()?));
        self.fetch(envelopes.map(|envelope| envelope.certificate_id).collect()).await?;
        let mut rechecked = BTreeSet::new();
        for (item, verdict) in items {
            let Item::Record(record) = item else { continue };
            let Ok(payload) = &mut record.payload else { continue };
            let binding = Binding { lane_id: record.header.lane_id, message_id: record.header.client_message_id };
            let end = StreamPoint::before(record.id).next();
            let subject = Subject { binding, carrier: Carrier::Record, end, payload };
            let mut authorship = self.verifier.borrow_mut().judge(&subject);
            if let Some(envelope) = Envelope::parse(payload) {
                // The signer may have gained the right since its certificate was fetched.
                if authorship == Authorship::Removed && rechecked.insert(envelope.certificate_id) {
                    self.fetched.borrow_mut().1.remove(&envelope.certificate_id);
                    self.fetch(BTreeSet::from([envelope.certificate_id])).await?;
                    authorship = self.verifier.borrow_mut().judge(&subject);
                }
                if matches!(authorship, Authorship::User(_) | Authorship::Owner) {
                    let header = &mut record.header;
                    header.created_at_ms = envelope.signed_at_ms(&binding.message_id).unwrap_or(header.created_at_ms);
                }
                *payload = envelope.content.to_vec();
            }
            *verdict = Some(authorship);
        }
        Ok(())
    }

    /// Notes the stored records through the item number `through`, so that their repeats are noticed.
    pub fn recall(&self, items: &[Item], through: u64) {
        for record in records(items.iter()).filter(|record| record.number <= through) {
            if let Ok(payload) = &record.payload {
                self.verifier.borrow_mut().recall(payload, StreamPoint::before(record.id).next());
            }
        }
    }

    fn admit(&self, given: &Value) -> Result<CertificateId, Failure> {
        let (certificate, mut verifier) = (certificate(given)?, self.verifier.borrow_mut());
        let id = certificate.id(&self.stream_id);
        verifier.admit(vec![certificate]).map_err(|_| invalid_certificate())?;
        if let Some(rights) = given["rights"].as_str() {
            verifier.restrict(&id, hex::decode(rights).map_err(|_| invalid("rights"))?);
        }
        Ok(id)
    }

    /// Outlasts an outage while the connection is open.
    async fn look_up(&self, ids: &[CertificateId]) -> Result<Value, Failure> {
        let mut failures = 0;
        loop {
            match self.source.look_up(ids).await {
                Err(failure) if failure.remedy == Remedy::Retry => Pause::after(failures).wait().await,
                outcome => return outcome,
            }
            self.source.link().client()?;
            failures += 1;
        }
    }

    async fn fetch(&self, mut ids: BTreeSet<CertificateId>) -> Result<(), Failure> {
        let revision = self.source.authors()["revision"].as_u64().ok_or_else(|| invalid("revision"))?;
        {
            let mut fetched = self.fetched.borrow_mut();
            if fetched.0 != revision {
                *fetched = (revision, BTreeSet::new());
            }
            ids.retain(|id| *id != OWNER_ID && !fetched.1.contains(id));
        }
        for asked in Vec::from_iter(ids).chunks(MAX_LOOKUP) {
            let answer = self.look_up(asked).await?;
            let found = answer["certificates"].as_array().ok_or_else(|| invalid("authors"))?;
            let ids: Vec<_> = found.iter().map(|given| self.admit(given)).collect::<Result<_, _>>()?;
            let mut fetched = self.fetched.borrow_mut();
            if fetched.0 == revision {
                fetched.1.extend(ids);
            }
        }
        Ok(())
    }
}

fn records<'a>(items: impl Iterator<Item = &'a Item>) -> impl Iterator<Item = &'a Record> {
    items.filter_map(|item| if let Item::Record(record) = item { Some(&**record) } else { None })
}

fn certificate(given: &Value) -> Result<Certificate, Failure> {
    let tenure = given["tenure"].as_u64().and_then(|tenure| tenure.try_into().ok());
    Ok(Certificate {
        user: text(given, "user")?.to_owned(),
        key: decode(given, "key")?,
        tenure: tenure.ok_or_else(|| invalid("tenure"))?,
        signature: decode(given, "signature")?,
        until: given["until"].as_str().map(|place| point_after(place).ok_or_else(|| invalid("until"))).transpose()?,
    })
}
