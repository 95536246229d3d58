//! Judges payloads by the certificates that they name.

use std::cell::{RefCell, RefMut};

use remuda_verify::authors::{AuthorVerifier, Authorship, Carrier, CertificateId, Envelope, Subject, OWNER_ID};
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Remedy};

use super::directory::{Directory, Lookup, MAX_LOOKUP};
use super::{invalid_certificate, AuthorsAnswer, Endpoint, Issued, Patience, Verdict};
use crate::Failure;

/// A payload, and whether its signature is known to be valid.
pub(crate) struct Case<'a> {
    pub subject: Subject<'a>,
    pub is_signature_valid: bool,
    pub verdict: Verdict,
}

impl<'a> Case<'a> {
    pub fn new(subject: Subject<'a>) -> Self {
        Self { subject, is_signature_valid: false, verdict: Verdict::default() }
    }

    fn signer(&self) -> Option<CertificateId> {
        Some(Envelope::parse(self.subject.payload)?.certificate_id).filter(|id| *id != OWNER_ID)
    }
}

/// Checks the authors of one client's stream.
pub struct AuthorChecker {
    stream_id: Bytes32,
    directory: Directory,
    /// It trusts the authority of the first answer.
    verifier: RefCell<Option<AuthorVerifier>>,
}

impl AuthorChecker {
    /// It asks `endpoint` only when it needs a certificate.
    pub fn new(stream_id: Bytes32, endpoint: Box<dyn Endpoint>) -> Self {
        let directory = Directory::new(stream_id, endpoint);
        Self { stream_id, directory, verifier: RefCell::default() }
    }

    pub(crate) fn endpoint(&self) -> &dyn Endpoint {
        &*self.directory.endpoint
    }

    /// One verdict for each subject. `receipt` is the encoded checkpoint of a snapshot, and otherwise empty.
    ///
    /// # Errors
    /// The failure of [`Endpoint::current`].
    pub async fn judge(
        &self,
        subjects: &[Subject<'_>],
        receipt: &[u8],
        patience: Patience,
    ) -> Result<Vec<Verdict>, Failure> {
        let mut cases: Vec<_> = subjects.iter().copied().map(Case::new).collect();
        self.judge_cases(&self.endpoint().current().await?, &mut cases, receipt, patience).await;
        Ok(cases.into_iter().map(|case| case.verdict).collect())
    }

    pub(crate) async fn judge_cases(
        &self,
        current: &AuthorsAnswer,
        cases: &mut [Case<'_>],
        receipt: &[u8],
        patience: Patience,
    ) {
        let mut open: Vec<_> = cases.iter_mut().collect();
        let mut through = StreamPoint::START;
        // The signer of a refused payload may have gained the right since its certificate was fetched.
        for is_second_look in [false, true] {
            let mut ids = Vec::new();
            for id in open.iter().filter_map(|case| case.signer()) {
                if !ids.contains(&id) {
                    ids.push(id);
                }
            }
            let lookups = self.directory.find(current, &ids, through, patience).await;
            let mut verifier = self.verifier(current);
            let mut unchecked = Vec::new();
            for (id, lookup) in ids.iter().zip(lookups) {
                match lookup {
                    Lookup::Found(issued) => self.admit(&mut verifier, issued),
                    Lookup::Unknown => {}
                    Lookup::Unchecked => unchecked.push(*id),
                }
            }
            check_signatures(&mut verifier, &mut open);
            for case in &mut open {
                let authorship = verifier.judge_checked(&case.subject, receipt, case.is_signature_valid);
                let is_open = authorship == Authorship::UnknownKey || (is_second_look && authorship.author().is_none());
                let is_unchecked = is_open && case.signer().is_some_and(|id| unchecked.contains(&id));
                case.verdict = if is_unchecked { Verdict::default() } else { verdict(case, authorship, current) };
            }
            open.retain(|case| case.verdict.authorship == Some(Authorship::Removed));
            through = open.iter().map(|case| case.subject.end).fold(through, Ord::max);
        }
    }

    /// Whether readers accept `record`, and name the author who has signed this client's payload `own`.
    ///
    /// # Errors
    /// The endpoint's failure, or `client/author-unchecked`.
    pub(crate) async fn has_same_author(&self, record: Subject<'_>, own: &[u8]) -> Result<bool, Failure> {
        let patience = Patience::WhileOnline;
        let verdict = self.judge(&[record], &[], patience).await?.pop();
        let authorship = verdict.and_then(|it| it.authorship).ok_or_else(no_endpoint)?;
        let id = match Envelope::parse(own).map(|it| it.certificate_id) {
            None => return Ok(authorship == Authorship::Unsigned),
            Some(OWNER_ID) => return Ok(authorship == Authorship::Owner),
            Some(id) => id,
        };
        let current = self.endpoint().current().await?;
        match self.directory.find(&current, &[id], StreamPoint::START, patience).await.pop() {
            Some(Lookup::Found(own)) => Ok(authorship.author() == Some(own.certificate.user.as_str())),
            Some(Lookup::Unknown) => Ok(false),
            Some(Lookup::Unchecked) | None => Err(no_endpoint()),
        }
    }

    /// For each certificate its user, if it is for the given key and that user has not been removed.
    ///
    /// # Errors
    /// The failure of [`Endpoint::current`].
    pub async fn holders(&self, claims: &[(CertificateId, Bytes32)]) -> Result<Vec<Option<String>>, Failure> {
        let current = self.endpoint().current().await?;
        let ids: Vec<_> = claims.iter().map(|(id, _)| *id).collect();
        let lookups = self.directory.find(&current, &ids, StreamPoint::START, Patience::WhileOnline).await;
        let holder = |(lookup, (_, key)): (Lookup, &(_, Bytes32))| {
            let Lookup::Found(Issued { certificate, .. }) = lookup else { return None };
            (certificate.key == *key && certificate.until.is_none()).then_some(certificate.user)
        };
        Ok(lookups.into_iter().zip(claims).map(holder).collect())
    }

    /// Of some certificates, those that may no longer write a lane. Each has the time at which it lost the right, or zero.
    /// It always asks the endpoint, because a provider can hide a revocation.
    ///
    /// # Errors
    /// The endpoint's failure, or `client/author-unchecked` for a client without network access.
    pub async fn former_writers(
        &self,
        ids: &[CertificateId],
        lane_id: &Bytes32,
    ) -> Result<Vec<(CertificateId, u64)>, Failure> {
        let current = self.endpoint().current().await?;
        let ids: Vec<_> = ids.iter().copied().filter(|id| *id != OWNER_ID).collect();
        let mut former = Vec::new();
        for asked in ids.chunks(MAX_LOOKUP) {
            let answer = self.endpoint().ask(asked).await?.ok_or_else(no_endpoint)?;
            let mut verifier = self.verifier(&current);
            for issued in &answer.certificates {
                admit(&mut verifier, &self.stream_id, issued.clone())?;
            }
            for id in asked.iter().filter(|id| !verifier.is_writer(id, lane_id)) {
                let issued = answer.certificates.iter().find(|it| it.certificate.id(&self.stream_id) == *id);
                former.push((*id, issued.map_or(0, |it| it.revoked_at_ms)));
            }
        }
        Ok(former)
    }

    fn verifier(&self, current: &AuthorsAnswer) -> RefMut<'_, AuthorVerifier> {
        let new = || AuthorVerifier::new(self.stream_id, current.authority);
        RefMut::map(self.verifier.borrow_mut(), |verifier| verifier.get_or_insert_with(new))
    }

    /// A stored certificate is false if the owner's keys have changed. Its payloads then have an unknown key.
    fn admit(&self, verifier: &mut AuthorVerifier, issued: Issued) {
        if let Err(failure) = admit(verifier, &self.stream_id, issued) {
            self.endpoint().report(failure);
        }
    }
}

/// Checks the signatures that are not known to be valid.
fn check_signatures(verifier: &mut AuthorVerifier, cases: &mut [&mut Case<'_>]) {
    let subjects: Vec<_> = cases.iter().filter(|case| !case.is_signature_valid).map(|case| case.subject).collect();
    let unchecked = cases.iter_mut().filter(|case| !case.is_signature_valid);
    for (case, is_valid) in unchecked.zip(verifier.check_signatures(&subjects)) {
        case.is_signature_valid = is_valid;
    }
}

fn admit(verifier: &mut AuthorVerifier, stream_id: &Bytes32, issued: Issued) -> Result<(), Failure> {
    let id = issued.certificate.id(stream_id);
    verifier.admit(vec![issued.certificate]).map_err(|_| invalid_certificate())?;
    if let Some(rights) = issued.rights {
        verifier.restrict(&id, rights);
    }
    Ok(())
}

fn verdict(Case { subject, .. }: &Case<'_>, authorship: Authorship, current: &AuthorsAnswer) -> Verdict {
    let is_document = matches!(subject.carrier, Carrier::DocumentRecord | Carrier::Snapshot);
    let is_refused = match authorship {
        Authorship::Forged | Authorship::Removed => true,
        Authorship::Unsigned => current.is_strict,
        // After a restore, the endpoint may lack an honest device's key. No member would send that message again.
        Authorship::UnknownKey => current.is_strict && is_document,
        Authorship::User(_) | Authorship::Owner | Authorship::Relayed | Authorship::Repeated => false,
    };
    let is_claimed = matches!(authorship, Authorship::User(_) | Authorship::Owner);
    let envelope = Envelope::parse(subject.payload).filter(|_| is_claimed);
    let signed_at_ms = envelope.and_then(|it| it.signed_at_ms(&subject.binding.message_id));
    Verdict { authorship: Some(authorship), is_refused, signed_at_ms }
}

fn no_endpoint() -> Failure {
    let meaning = "The access endpoint gave no certificate for a record's key. Check that it runs.";
    Failure::new("client/author-unchecked", Remedy::Retry, meaning)
}
