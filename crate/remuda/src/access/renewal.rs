//! Keeps an open connection's grant and data keys current, and ends it when its stream is gone.

use std::rc::Rc;

use remuda_verify::authors::CertificateId;
use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::network::Pause;
use remuda_wire::grant::StreamGrant;
use remuda_wire::Remedy;
use serde_json::Value;

use super::answer::Answer;
use super::request::stream_deleted;
use super::source::apply;
use super::{stored, Source};
use crate::Failure;

/// How often a client that cannot hear its provider asks whether the stream has been replaced.
const CHECK_MS: u64 = 20_000;
/// The starts of the codes that a replaced stream can cause.
const STREAM_FAILURES: [&str; 5] = [
    "provider/stream-",
    "provider/authorization-",
    "provider/encryption-",
    "client/stream-rolled-back",
    "client/grant-not-renewed",
];

impl Source {
    /// Asks once for these certificates, and returns the `authors` of the answer. [`Remedy::Retry`] marks an outage.
    pub async fn look_up(&self, author_ids: &[CertificateId]) -> Result<Value, Failure> {
        Ok(self.ask(author_ids).await?.authors)
    }

    /// One request. It ends the connection if the stream was replaced or deleted.
    async fn ask(&self, author_ids: &[CertificateId]) -> Result<Answer, Failure> {
        let end = match self.route.ask(author_ids).await {
            Ok(answer) if answer.stream_id() != self.answer().stream_id() => stream_changed(),
            Err(failure) if failure == stream_deleted() => failure,
            outcome => return outcome,
        };
        self.link.borrow().halt(end.clone());
        Err(end)
    }

    /// As `ask`, but it outlasts an outage while the connection is open.
    async fn ask_patiently(&self) -> Result<Answer, Failure> {
        let mut failures = 0;
        loop {
            match self.ask(&[]).await {
                Err(failure) if failure.remedy == Remedy::Retry => Pause::after(failures).wait().await,
                outcome => return outcome,
            }
            self.link.borrow().client()?;
            failures += 1;
        }
    }

    /// An endpoint that fails says nothing about the stream. It usually fails together with the provider.
    async fn end_of_stream(&self) -> Option<Failure> {
        let failure = self.ask(&[]).await.err()?;
        [stream_changed(), stream_deleted()].contains(&failure).then_some(failure)
    }

    /// A provider that has lost a stream never refuses its grant, so no renewal would find the successor.
    pub(super) async fn watch(self: Rc<Self>) {
        loop {
            sleep_until(now_ms().saturating_add(CHECK_MS)).await;
            let is_reachable = self.link.borrow().is_reachable();
            if !is_reachable && self.end_of_stream().await.is_some() {
                return;
            }
        }
    }

    pub async fn explain(&self, failure: Failure) -> Failure {
        let may_be_replaced = STREAM_FAILURES.iter().any(|start| failure.code.starts_with(start));
        if may_be_replaced {
            return self.end_of_stream().await.unwrap_or(failure);
        }
        failure
    }

    /// After repeated refusals the engine ends with `client/grant-not-renewed`.
    pub(super) async fn renew(self: Rc<Self>) -> Option<StreamGrant> {
        let mut answer = self.ask_patiently().await.ok()?;
        let known = self.answer();
        if answer.user() != known.user() {
            return None;
        }
        if !answer.authors.is_object() {
            answer.authors = self.authors();
        }
        let client = self.link.borrow().client().ok()?;
        // No append may be sealed under a key that a successor could not find.
        if let Some(notes) = self.notes.get() {
            if let Err(error) = stored::save_answer(notes, &answer).await {
                self.link.borrow().halt(error.into());
                return None;
            }
        }
        apply(&client, &answer).ok()?;
        let grant = answer.grant.clone();
        self.latest.replace(Rc::new(answer));
        Some(grant)
    }
}

fn stream_changed() -> Failure {
    let meaning = "The access endpoint now names another stream. Connect again; unsent appends move to a successor.";
    Failure::new("client/stream-changed", Remedy::Surface, meaning)
}
