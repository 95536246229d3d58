//! The certificates that PostgreSQL's manual makes and webpki refuses: version 1, an authority's own, or without alternative names.

use std::net::IpAddr;

use rustls::pki_types::{
    CertificateDer, ServerName, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::CertificateError;
use x509_cert::der::oid::db::{rfc4519, rfc5280};
use x509_cert::der::oid::AssociatedOid;
use x509_cert::der::{Decode, Encode};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage, NameConstraints, SubjectAltName};
use x509_cert::spki::AlgorithmIdentifierOwned;
use x509_cert::Version;

type Algorithms<'a> = &'a [&'a dyn SignatureVerificationAlgorithm];
type Result<T> = std::result::Result<T, CertificateError>;

/// The most intermediate authorities in a chain.
const MAX_DEPTH: u8 = 6;

#[derive(PartialEq)]
pub(super) struct Certificate(x509_cert::Certificate);

impl Certificate {
    pub fn parse(der: &CertificateDer<'_>) -> Result<Self> {
        x509_cert::Certificate::from_der(der).map(Self).map_err(|_| CertificateError::BadEncoding)
    }

    fn extension<'a, T: Decode<'a> + AssociatedOid>(&'a self) -> Result<Option<T>> {
        Ok(self.0.tbs_certificate.get().map_err(|_| CertificateError::BadEncoding)?.map(|(_, extension)| extension))
    }

    pub fn public_key(&self) -> Result<SubjectPublicKeyInfoDer<'static>> {
        let der = self.0.tbs_certificate.subject_public_key_info.to_der();
        der.map(Into::into).map_err(|_| CertificateError::BadEncoding)
    }

    pub fn has_legacy_form(&self) -> bool {
        self.0.tbs_certificate.version == Version::V1 || self.may_issue(0)
    }

    /// Whether it is an authority that may have `depth` others below it.
    fn may_issue(&self, depth: u8) -> bool {
        let permits = |it: BasicConstraints| it.ca && it.path_len_constraint.is_none_or(|most| depth <= most);
        self.extension().is_ok_and(|constraints| constraints.is_some_and(permits))
            && self.extension::<KeyUsage>().is_ok_and(|usage| usage.is_none_or(|usage| usage.key_cert_sign()))
    }

    pub fn has_signed(&self, algorithm: &dyn SignatureVerificationAlgorithm, message: &[u8], signature: &[u8]) -> bool {
        let key = &self.0.tbs_certificate.subject_public_key_info;
        is_algorithm(&key.algorithm, &algorithm.public_key_alg_id())
            && algorithm.verify_signature(key.subject_public_key.raw_bytes(), message, signature).is_ok()
    }

    fn has_issued(&self, Self(other): &Self, algorithms: Algorithms<'_>) -> bool {
        let mut named = algorithms.iter().filter(|it| is_algorithm(&other.signature_algorithm, &it.signature_alg_id()));
        let is_signed = |signed: Vec<u8>| named.any(|it| self.has_signed(*it, &signed, other.signature.raw_bytes()));
        other.tbs_certificate.issuer == self.0.tbs_certificate.subject
            && other.tbs_certificate.to_der().is_ok_and(is_signed)
    }

    /// Refuses a certificate that is out of date, is not for servers, or has a restriction that this module does not check.
    fn check_usable(&self, now: UnixTime) -> Result<()> {
        let (fields, known) = (
            &self.0.tbs_certificate,
            [BasicConstraints::OID, KeyUsage::OID, ExtendedKeyUsage::OID, SubjectAltName::OID],
        );
        let mut extensions = fields.extensions.iter().flatten();
        if now.as_secs() < fields.validity.not_before.to_unix_duration().as_secs() {
            Err(CertificateError::NotValidYet)
        } else if now.as_secs() > fields.validity.not_after.to_unix_duration().as_secs() {
            Err(CertificateError::Expired)
        } else if extensions.any(|it| it.extn_id == NameConstraints::OID || it.critical && !known.contains(&it.extn_id))
        {
            Err(CertificateError::UnhandledCriticalExtension)
        } else if self.extension::<ExtendedKeyUsage>()?.is_some_and(|it| !it.0.contains(&rfc5280::ID_KP_SERVER_AUTH)) {
            Err(CertificateError::InvalidPurpose)
        } else {
            Ok(())
        }
    }

    /// Succeeds if this is one of `roots`, or if valid signatures lead to one.
    pub fn check_chain(
        &self,
        intermediates: &[CertificateDer<'_>],
        roots: &[CertificateDer<'_>],
        now: UnixTime,
        algorithms: Algorithms<'_>,
    ) -> Result<()> {
        let [intermediates, roots] =
            [intermediates, roots].map(|list| list.iter().flat_map(Self::parse).collect::<Vec<_>>());
        let mut current = self;
        for depth in 0..=MAX_DEPTH {
            current.check_usable(now)?;
            if roots.contains(current) {
                return Ok(());
            }
            // A root of version 1 cannot say that it is an authority.
            let old_roots = roots.iter().filter(|root| root.0.tbs_certificate.version == Version::V1);
            let mut issuers = old_roots.chain(roots.iter().chain(&intermediates).filter(|it| it.may_issue(depth)));
            current = issuers.find(|it| it.has_issued(current, algorithms)).ok_or(CertificateError::UnknownIssuer)?;
        }
        Err(CertificateError::UnknownIssuer)
    }

    /// libpq's rule: any alternative name may match, and so may the common name if none is of the host's kind.
    pub fn check_name(&self, expected: &ServerName<'_>) -> Result<()> {
        let (mut names, mut addresses) = (Vec::new(), Vec::new());
        for name in self.extension::<SubjectAltName>()?.into_iter().flat_map(|names| names.0) {
            match name {
                GeneralName::DnsName(name) => names.push(name.to_string()),
                GeneralName::IpAddress(bytes) => addresses.extend(address_of(bytes.as_bytes())),
                _ => {}
            }
        }
        let of_kind = if matches!(expected, ServerName::IpAddress(_)) { addresses.len() } else { names.len() };
        if of_kind == 0 {
            let mut attributes = self.0.tbs_certificate.subject.0.iter().flat_map(|part| part.0.iter());
            let common = attributes.find(|attribute| attribute.oid == rfc4519::CN);
            names.extend(common.map(|name| String::from_utf8_lossy(name.value.value()).into_owned()));
        }
        names.extend(addresses.iter().map(ToString::to_string));
        let host = expected.to_str();
        let wildcard = host.split_once('.').filter(|_| matches!(expected, ServerName::DnsName(_)));
        let wildcard = wildcard.map(|(_, parent)| format!("*.{parent}"));
        let accepted = [Some(&*host), wildcard.as_deref()];
        if names.iter().any(|name| accepted.iter().flatten().any(|it| it.eq_ignore_ascii_case(name))) {
            return Ok(());
        }
        Err(CertificateError::NotValidForNameContext { expected: expected.to_owned(), presented: names })
    }
}

fn address_of(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// rustls names an algorithm by the contents of its identifier's sequence.
fn is_algorithm(identifier: &AlgorithmIdentifierOwned, contents: &[u8]) -> bool {
    matches!((identifier.oid.to_der(), identifier.parameters.to_der()), (Ok(oid), Ok(rest)) if [&oid[..], &rest].concat() == contents)
}
