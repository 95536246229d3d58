//! The certificates of an export, the owner's signatures of their rights, and the seal.

use std::collections::{BTreeMap, BTreeSet};

use remuda_verify::authors::{AuthorVerifier, Certificate, CertificateId, OWNER_ID};
use remuda_verify::signature::verify_signature;
use remuda_wire::{Bytes32, Signature};
use serde_json::{json, Value};

use super::format::{Exporter, Fault};
use crate::authors::{admit, bytes};

/// The start of the digest of a file's claims. The owner signs it, so nobody can reuse rights from before those claims.
pub type Challenge = [u8; 16];

#[derive(Debug)]
pub struct Signers {
    pub verifier: AuthorVerifier,
    /// Present if the owner has signed the terms.
    pub challenge: Option<Challenge>,
    stream_id: Bytes32,
    authority: Bytes32,
    /// Each with the number of those before it.
    certificates: BTreeMap<CertificateId, (Certificate, usize)>,
    /// The ids that were used while the file had no such certificate.
    absent: BTreeSet<CertificateId>,
}

impl Signers {
    pub fn new(stream_id: Bytes32, authority: Bytes32, header: &Value) -> Result<Self, Fault> {
        let verifier = AuthorVerifier::new(stream_id, authority);
        let (certificates, absent) = (BTreeMap::new(), BTreeSet::new());
        let mut signers = Self { verifier, challenge: None, stream_id, authority, certificates, absent };
        if !header["termsSignature"].is_null() {
            signers.challenge = bytes(&header["challenge"]);
            signers.verify_terms(&OWNER_ID, header["terms"].as_str().ok_or(Fault::TERMS)?, header)?;
        }
        Ok(signers)
    }

    pub fn certificate(&mut self, given: &Value) -> Result<(), Fault> {
        let is_signed = !given["termsSignature"].is_null();
        // Beside signed terms, a certificate with unsigned rights can only seal the file.
        let mut unused = AuthorVerifier::new(self.stream_id, self.authority);
        let verifier = if is_signed || self.challenge.is_none() { &mut self.verifier } else { &mut unused };
        let certificate = admit(verifier, &self.stream_id, given).ok_or(Fault("certificate"))?;
        let id = certificate.id(&self.stream_id);
        if is_signed {
            self.verify_terms(&id, &json!([given["until"], given["rights"]]).to_string(), given)?;
        }
        Fault::MALFORMED.unless(!self.absent.contains(&id))?;
        Fault::MALFORMED.unless(self.certificates.insert(id, (certificate, self.count())).is_none())
    }

    /// The number of certificates so far.
    pub fn count(&self) -> usize {
        self.certificates.len()
    }

    /// Notes a signature in a frame that `count` certificates precede. Its certificate must not follow that frame.
    pub fn note_use(&mut self, id: CertificateId, count: usize) -> Result<(), Fault> {
        let Some((_, before)) = self.certificates.get(&id) else {
            self.absent.insert(id);
            return Ok(());
        };
        Fault::MALFORMED.unless(*before < count)
    }

    /// The user whom a certificate of the file names.
    pub fn user_of(&self, id: &CertificateId) -> Option<&str> {
        self.certificates.get(id).map(|(certificate, _)| certificate.user.as_str())
    }

    /// Returns the user who has sealed the file, or `None` for the owner.
    pub fn sealer(&self, digest: &Bytes32, exporter: &Exporter) -> Result<Option<String>, Fault> {
        let id = exporter.certificate_id.to_be_bytes();
        let certificate = self.certificates.get(&id).map(|(certificate, _)| certificate);
        Fault::SEAL.unless(certificate.is_some() || id == OWNER_ID)?;
        let key = certificate.map_or(&self.authority, |it| &it.key);
        let message = [&b"remuda/export-seal/v1\n"[..], &digest.0].concat();
        verify_signature(key, &message, &exporter.signature).map_err(|_| Fault::SEAL)?;
        Ok(certificate.map(|it| it.user.clone()))
    }

    /// Whether the owner has signed a record for a user, which it does only in a copy.
    pub fn has_copies(&self) -> bool {
        self.certificates.values().any(|(it, _)| it.tenure == u32::MAX)
    }

    fn verify_terms(&self, id: &CertificateId, text: &str, carrier: &Value) -> Result<(), Fault> {
        let (challenge, signature) = self.challenge.zip(bytes(&carrier["termsSignature"])).ok_or(Fault::TERMS)?;
        let message = [&b"remuda/export-terms/v1\n"[..], &self.stream_id.0, &challenge, id, text.as_bytes()].concat();
        verify_signature(&self.authority, &message, &Signature(signature)).map_err(|_| Fault::TERMS)
    }
}
