//! The checker against the vectors of `spec/AUTHORS.md`, with an endpoint that the test controls.

use std::cell::{Cell, RefCell};
use std::future::{poll_fn, Future};
use std::pin::pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use futures_util::future::join_all;
use remuda_verify::authors::{point_after, Binding, Carrier, Subject};
use serde_json::Value;

use super::member::parse_issued;
use super::*;
use crate::access::decode;

/// Polls until the future is ready. Nothing here waits for a waker.
fn run<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return output;
        }
    }
}

async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|context| {
        context.waker().wake_by_ref();
        if std::mem::replace(&mut has_yielded, true) {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    })
    .await;
}

fn file() -> Value {
    serde_json::from_str(include_str!("../../../../pkg/test/vectors/authors.json")).unwrap()
}

fn id(name: &str) -> Bytes32 {
    decode(&file(), name).unwrap()
}

#[derive(Default)]
struct Server {
    certificates: RefCell<Vec<Issued>>,
    revision: Cell<u64>,
    is_lenient: Cell<bool>,
    /// The number of requests that still fail.
    failures: Cell<u32>,
    is_offline: Cell<bool>,
    now_ms: Cell<u64>,
    /// The number of ids in each request.
    asked: RefCell<Vec<usize>>,
    stored: RefCell<Vec<Known>>,
    reported: RefCell<Vec<String>>,
}

impl Server {
    fn new() -> Rc<Self> {
        let certificates =
            file()["certificates"].as_array().unwrap().iter().map(|it| parse_issued(it).unwrap()).collect();
        Rc::new(Self { certificates: RefCell::new(certificates), ..Self::default() })
    }

    fn answer(&self, ids: &[CertificateId]) -> AuthorsAnswer {
        let mut certificates = self.certificates.borrow().clone();
        certificates.retain(|it| ids.contains(&it.certificate.id(&id("streamId"))));
        let is_strict = !self.is_lenient.get();
        AuthorsAnswer { authority: id("authority"), is_strict, revision: self.revision.get(), certificates }
    }

    /// A page load.
    fn checker(self: &Rc<Self>) -> AuthorChecker {
        AuthorChecker::new(id("streamId"), Box::new(Rc::clone(self)))
    }
}

impl Endpoint for Rc<Server> {
    fn current(&self) -> Pending<'_, AuthorsAnswer> {
        Box::pin(async { Ok(self.answer(&[])) })
    }

    fn ask<'a>(&'a self, ids: &'a [CertificateId]) -> Pending<'a, Option<AuthorsAnswer>> {
        Box::pin(async {
            self.asked.borrow_mut().push(ids.len());
            yield_now().await;
            match self.failures.replace(self.failures.get().saturating_sub(1)) {
                0 => Ok(Some(self.answer(ids))),
                _ => Err(Failure::new("client/access-unreachable", Remedy::Retry, "")),
            }
        })
    }

    fn load<'a>(&'a self, _: &'a [CertificateId]) -> Pending<'a, Vec<Known>> {
        Box::pin(async { Ok(self.stored.borrow().clone()) })
    }

    fn store(&self, certificates: &[(CertificateId, Known)]) {
        self.stored.borrow_mut().extend(certificates.iter().map(|(_, known)| known.clone()));
    }

    fn reach(&self) -> Reach {
        if self.is_offline.get() {
            Reach::Offline
        } else {
            Reach::Online
        }
    }

    fn report(&self, failure: Failure) {
        self.reported.borrow_mut().push(failure.code);
    }

    fn pause(&self, _: u32) -> LocalBoxFuture<'_, ()> {
        Box::pin(yield_now())
    }

    fn now_ms(&self) -> u64 {
        self.now_ms.get()
    }
}

fn vector(name: &str) -> Value {
    file()["vectors"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap().clone()
}

async fn judge(checker: &AuthorChecker, vector: &Value, carrier: Carrier, patience: Patience) -> Verdict {
    let payload = hex::decode(vector["payload"].as_str().unwrap()).unwrap();
    let message_id = if carrier == Carrier::Snapshot { Bytes32::ZERO } else { id("messageId") };
    let end = point_after(vector["place"].as_str().unwrap()).unwrap();
    let subject = Subject { binding: Binding { lane_id: id("lane"), message_id }, carrier, end, payload: &payload };
    checker.judge(&[subject], &[], patience).await.unwrap().remove(0)
}

fn check(checker: &AuthorChecker, name: &str, patience: Patience) -> &'static str {
    let verdict = run(judge(checker, &vector(name), Carrier::Record, patience));
    verdict.authorship.map_or("unchecked", |it| it.name())
}

const SIGNED: &str = "a signed record";
const UNKNOWN: &str = "lie: a key without a certificate";
const REMOVED: &str = "lie: the first record after a removal";

#[test]
fn each_vector_gets_its_verdict() {
    for vector in file()["vectors"].as_array().unwrap() {
        let carrier = if vector["isSnapshot"] == true { Carrier::Snapshot } else { Carrier::Record };
        let verdict = run(judge(&Server::new().checker(), vector, carrier, Patience::WhileOnline));
        let expected = (vector["authorship"].as_str(), vector["author"].as_str());
        assert_eq!((verdict.authorship.as_ref().map(Authorship::name), verdict.author()), expected, "{vector}");
    }
}

#[test]
fn a_busy_key_judges_as_a_new_one() {
    let checker = Server::new().checker();
    (0..300).for_each(|_| assert_eq!(check(&checker, SIGNED, Patience::WhileOnline), "verified"));
    for name in ["lie: changed content", "lie: a second form of a signature"] {
        assert_eq!(check(&checker, name, Patience::WhileOnline), "forged");
    }
}

#[test]
fn only_a_strict_stream_refuses_what_nobody_has_signed() {
    let server = Server::new();
    let refusals = || {
        [("lie: no signature", Carrier::Record), (UNKNOWN, Carrier::Record), (UNKNOWN, Carrier::DocumentRecord)]
            .map(|(name, carrier)| run(judge(&server.checker(), &vector(name), carrier, Patience::Always)).is_refused)
    };
    assert_eq!(refusals(), [true, false, true]);
    server.is_lenient.set(true);
    assert_eq!(refusals(), [false; 3]);
}

#[test]
fn a_certificate_is_fetched_once_and_again_after_a_removal() {
    let server = Server::new();
    for checker in [server.checker(), server.checker()] {
        (0..3).for_each(|_| assert_eq!(check(&checker, SIGNED, Patience::WhileOnline), "verified"));
    }
    assert_eq!(*server.asked.borrow(), [1]);
    server.revision.set(1);
    check(&server.checker(), SIGNED, Patience::WhileOnline);
    assert_eq!(*server.asked.borrow(), [1, 1]);
}

#[test]
fn a_refusal_fetches_the_rights_again_once_for_each_place() {
    let server = Server::new();
    for checker in [server.checker(), server.checker()] {
        (0..3).for_each(|_| assert_eq!(check(&checker, REMOVED, Patience::WhileOnline), "removed"));
    }
    assert_eq!(*server.asked.borrow(), [1, 1]);
}

#[test]
fn lookups_that_wait_share_one_request() {
    let server = Server::new();
    let checker = server.checker();
    let claims: Vec<_> = (1..=30).map(|byte| [([byte; 16], Bytes32::ZERO)]).collect();
    run(join_all(claims.iter().map(|claim| checker.holders(claim))));
    assert_eq!(*server.asked.borrow(), [1, 29]);
}

#[test]
fn a_failure_halves_the_request() {
    let server = Server::new();
    server.failures.set(2);
    let claims: Vec<_> = (1..=100).map(|byte| ([byte; 16], Bytes32::ZERO)).collect();
    run(server.checker().holders(&claims)).unwrap();
    assert_eq!(*server.asked.borrow(), [64, 32, 16, 32, 52]);
    assert_eq!(*server.reported.borrow(), ["client/access-unreachable"; 2]);
}

#[test]
fn an_unknown_certificate_is_asked_for_again_later() {
    let server = Server::new();
    let checker = server.checker();
    for now_ms in [0, 5_000, 5_001] {
        server.now_ms.set(now_ms);
        assert_eq!(check(&checker, UNKNOWN, Patience::WhileOnline), "unknown-key");
    }
    assert_eq!(*server.asked.borrow(), [1, 1]);
}

#[test]
fn an_offline_reader_waits_as_long_as_its_patience_says() {
    let outcomes = [Patience::WhileOnline, Patience::ForMissing, Patience::Always].map(|patience| {
        let server = Server::new();
        server.is_offline.set(true);
        server.failures.set(3);
        let missing = check(&server.checker(), SIGNED, patience);
        server.failures.set(0);
        check(&server.checker(), SIGNED, patience);
        server.revision.set(1);
        server.failures.set(3);
        (missing, check(&server.checker(), SIGNED, patience), server.failures.get())
    });
    assert_eq!(outcomes, [("unchecked", "verified", 2), ("verified", "verified", 2), ("verified", "verified", 0)]);
}

#[test]
fn a_false_certificate_is_reported_and_names_nobody() {
    let server = Server::new();
    server.certificates.replace(vec![parse_issued(&file()["falseCertificate"]).unwrap()]);
    assert_eq!(check(&server.checker(), UNKNOWN, Patience::WhileOnline), "unknown-key");
    assert_eq!(*server.reported.borrow(), ["client/access-invalid"]);
}

#[test]
fn a_peer_is_named_only_by_a_current_certificate_for_its_own_key() {
    let server = Server::new();
    let [(zoe, zoes_key), (removed, removed_key)] = [0, 1].map(|at| {
        let certificate = &server.certificates.borrow()[at].certificate;
        (certificate.id(&id("streamId")), certificate.key)
    });
    let checker = server.checker();
    let users = run(checker.holders(&[(zoe, zoes_key), (zoe, removed_key), (removed, removed_key)])).unwrap();
    assert_eq!(users, [Some("Zoë".into()), None, None]);
    assert_eq!(run(checker.former_writers(&[zoe, removed], &id("lane"))).unwrap(), [(removed, 0)]);
}
