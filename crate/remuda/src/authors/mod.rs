//! Verified authors (`spec/AUTHORS.md`): fetches the certificates that payloads name, and judges the payloads.
//!
//! The crate and the npm package differ only in their [`Endpoint`].

mod checker;
mod directory;
#[cfg(feature = "access")]
mod member;
#[cfg(feature = "access")]
mod signing;
#[cfg(all(test, feature = "access"))]
mod tests;

use futures_util::future::LocalBoxFuture;
use remuda_verify::authors::{Authorship, Certificate, CertificateId};
use remuda_web::network::Pause;
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Remedy};

pub use self::checker::AuthorChecker;
pub(crate) use self::checker::Case;
#[cfg(feature = "access")]
pub(crate) use self::{member::check_authors, signing::Authors};
use crate::Failure;

/// A result that an [`Endpoint`] gives later.
pub type Pending<'a, T> = LocalBoxFuture<'a, Result<T, Failure>>;

/// A certificate with the terms that the endpoint states for it. Its signature is not checked yet.
#[derive(Clone, Debug)]
pub struct Issued {
    /// The owner's statement.
    pub certificate: Certificate,
    /// The lanes that its key could write in each stretch of the stream. `None` restricts nothing.
    pub rights: Option<Vec<u8>>,
    /// When its key lost a right that it has not regained, or zero.
    pub revoked_at_ms: u64,
}

/// The `authors` of an access answer.
#[derive(Clone, Debug)]
pub struct AuthorsAnswer {
    /// The key that signs the certificates.
    pub authority: Bytes32,
    /// Whether the stream has had authors since its first record.
    pub is_strict: bool,
    /// Counts removals and revocations. A certificate that was fetched under a lower number may have ended since.
    pub revision: u64,
    /// The caller's own certificate, then those that it asked for.
    pub certificates: Vec<Issued>,
}

/// A certificate as a device stores it.
#[derive(Clone, Debug)]
pub struct Known {
    /// The certificate and its terms.
    pub issued: Issued,
    /// The revision at which those terms were current.
    pub revision: u64,
    /// It was fetched after the device had seen this point, so it lacks no right through there.
    pub checked: StreamPoint,
}

/// The state of a client's connection to its provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The provider answers.
    Online,
    /// It does not answer now.
    Offline,
    /// The client has ended.
    Ended,
}

/// How long a check waits while the endpoint fails. It always waits while the provider answers, and never after the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Patience {
    /// Offline, it judges by the stored certificates.
    WhileOnline,
    /// Offline, it waits only for certificates that the device lacks.
    ForMissing,
    /// Offline, it also waits for the current terms of stored certificates.
    Always,
}

/// The source of one client's certificates.
pub trait Endpoint {
    /// The latest answer that this device has. It needs no network.
    fn current(&self) -> Pending<'_, AuthorsAnswer>;

    /// Makes one request for at most 64 certificates. `None` for a client without network access.
    fn ask<'a>(&'a self, ids: &'a [CertificateId]) -> Pending<'a, Option<AuthorsAnswer>>;

    /// Those of these certificates that the device has stored.
    fn load<'a>(&'a self, ids: &'a [CertificateId]) -> Pending<'a, Vec<Known>>;

    /// Stores verified certificates in the background, in one transaction.
    fn store(&self, certificates: &[(CertificateId, Known)]);

    /// The state of the connection.
    fn reach(&self) -> Reach;

    /// Emits a failure that ends nothing.
    fn report(&self, failure: Failure);

    /// Waits before another request, after this many failed ones.
    fn pause(&self, failures: u32) -> LocalBoxFuture<'_, ()> {
        Box::pin(Pause::after(failures).wait())
    }

    /// The time in milliseconds.
    fn now_ms(&self) -> u64 {
        remuda_web::clock::now_ms()
    }
}

/// The result of checking one payload.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// `None` if the device lacks the certificate and cannot reach the endpoint.
    pub authorship: Option<Authorship>,
    /// Whether readers must not act on the payload. A repeat is not refused, because its original was accepted.
    pub is_refused: bool,
    /// The date that a user or the owner has signed.
    pub signed_at_ms: Option<u64>,
}

impl Verdict {
    /// The verified user.
    pub fn author(&self) -> Option<&str> {
        self.authorship.as_ref()?.author()
    }
}

/// The failure for a certificate that the stream's authority did not sign.
pub fn invalid_certificate() -> Failure {
    let meaning = "An author's certificate has a false signature. Give every access endpoint the same owner keys.";
    Failure::new("client/access-invalid", Remedy::FixRequest, meaning)
}

/// The reverse of [`remuda_verify::authors::point_after`].
pub fn place_before(point: StreamPoint) -> String {
    match point.next_sequence.checked_sub(1) {
        Some(sequence) => format!("{:016x}{sequence:016x}", point.broker_epoch),
        None => String::new(),
    }
}
