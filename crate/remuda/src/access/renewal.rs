//! Keeps an open connection's grant and data keys current, and ends it when its user or its stream is gone.

use std::rc::Rc;

use remuda_verify::authors::CertificateId;
use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::network::Pause;
use remuda_wire::grant::StreamGrant;
use serde_json::Value;
use wasm_bindgen_futures::spawn_local;

use super::answer::Answer;
use super::forget::{still_stored, Remains};
use super::refused::{rolled_back, stream_changed, user_changed, Refused};
use super::request::{CHECK_TIMEOUT_MS, TIMEOUT_MS};
use super::rules::{admit, Admission, Kind};
use super::source::apply;
use super::{stored, Source};
use crate::{Command, Failure, Storage};

const LOOKUP_TIMEOUT_MS: u64 = 5_000;
/// How often a client that cannot hear its provider asks whether the stream has been replaced.
const STREAM_CHECK_MS: u64 = 20_000;
/// With a check and a renewal after it, a change of rights takes about a minute.
const RIGHTS_CHECK_MS: u64 = 50_000;
/// The pause between renewals stops growing after this many failures, at about 15 seconds.
pub(super) const MAX_DOUBLINGS: u32 = 5;
/// The starts of the codes that a replaced stream can cause.
const STREAM_FAILURES: [&str; 5] = [
    "provider/stream-",
    "provider/authorization-",
    "provider/encryption-",
    "client/stream-rolled-back",
    "client/grant-not-renewed",
];

/// A request that has failed.
pub(super) enum Failed {
    /// The same request may succeed later.
    ForNow(Failure),
    /// The connection has ended with this failure.
    ForGood(Failure),
}

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Self {
        Self::ForNow(failure)
    }
}

impl Source {
    /// Asks once for these certificates, and returns the `authors` of the answer. `Remedy::Retry` marks an outage.
    pub async fn look_up(self: &Rc<Self>, author_ids: &[CertificateId]) -> Result<Value, Failure> {
        let ids = author_ids.iter().map(hex::encode).collect();
        match self.ask(Some(("authorIds", ids)), LOOKUP_TIMEOUT_MS).await {
            Ok(answer) => Ok(answer.authors),
            Err(Failed::ForNow(failure) | Failed::ForGood(failure)) => Err(failure),
        }
    }

    /// Gives `client/stream-changed` or `client/stream-deleted` for a refusal that such a stream has caused.
    pub async fn explain(self: &Rc<Self>, failure: Failure) -> Failure {
        if !STREAM_FAILURES.iter().any(|start| failure.code.starts_with(start)) {
            return failure;
        }
        match self.ask(None, CHECK_TIMEOUT_MS).await {
            Err(Failed::ForGood(end)) => end,
            _ => failure,
        }
    }

    /// Asks until the endpoint gives a grant, and reports each failure. `None` once the connection has ended.
    ///
    /// Concurrent calls share one answer.
    pub(super) async fn renew(self: Rc<Self>) -> Option<StreamGrant> {
        let known = self.answer();
        let _turn = self.renewals.take().await;
        let mut failures = 0;
        while Rc::ptr_eq(&known, &self.answer()) || self.is_holding() {
            sleep_until(self.route.retry_at_ms()).await;
            self.link().client().ok()?;
            let pause = Pause::after(failures.min(MAX_DOUBLINGS));
            let renewed = self.renew_once().await;
            self.link().set_lacks_access(renewed.is_err());
            match renewed {
                Ok(()) => break,
                Err(Failed::ForNow(failure)) => self.link().report(failure),
                Err(Failed::ForGood(_)) => return None,
            }
            pause.wait().await;
            failures += 1;
        }
        Some(self.answer().grant.clone())
    }

    /// As [`Self::renew`], for a client that has not asked.
    pub async fn renew_and_offer(self: Rc<Self>) {
        let Some(grant) = Rc::clone(&self).renew().await else { return };
        let Ok(client) = self.link().client() else { return };
        match client.offer_grant(grant) {
            Ok(()) => client.online(),
            Err(failure) => self.link().report(failure),
        }
    }

    /// A provider that has lost a stream never refuses its grant, so no renewal would find the successor.
    pub(super) async fn watch_stream(self: Rc<Self>) {
        loop {
            sleep_until(now_ms() + STREAM_CHECK_MS).await;
            if !self.is_holding() && self.has_abandoned_appends().await {
                Rc::clone(&self).renew_and_offer().await;
            }
            // The endpoint usually fails together with the provider, so its outage is not reported.
            if !self.link().is_reachable() && matches!(self.ask(None, CHECK_TIMEOUT_MS).await, Err(Failed::ForGood(_)))
            {
                return;
            }
        }
    }

    /// Lets the leading tab learn that the application's `authorize` has changed its answer.
    pub(super) async fn watch_rights(self: Rc<Self>) {
        loop {
            sleep_until(self.route.retry_at_ms().max(now_ms() + RIGHTS_CHECK_MS)).await;
            let answer = self.answer();
            if answer.renewal_token.is_none() || self.is_holding() || !self.link().is_leading() {
                continue;
            }
            let has_written = self.link().client().is_ok_and(|client| client.has_written.take());
            let is_current = match self.route.is_current(&answer, has_written).await {
                Err(refused) if refused.is_signed_out() => {
                    self.pause().await;
                    false
                }
                // The grant stays valid, so an outage matters only at its renewal.
                checked => checked.unwrap_or_else(|refused| !is_final(&refused)),
            };
            if !is_current {
                Rc::clone(&self).renew_and_offer().await;
            }
        }
    }

    async fn renew_once(self: &Rc<Self>) -> Result<(), Failed> {
        let known = self.answer();
        let mut answer = self.ask(None, TIMEOUT_MS).await?;
        if admit(&known.seat(), &answer.seat()) == Admission::RolledBack {
            return Err(rolled_back().into());
        }
        if !answer.authors.is_object() {
            answer.authors = known.authors.clone();
            answer.json["authors"] = known.authors.clone();
        }
        let client = self.link().client().map_err(Failed::ForGood)?;
        match self.save(&answer).await {
            // No append may be sealed under a key that a successor could not find.
            Err(failure) if answer.seat().newest_key != known.seat().newest_key => return Err(failure.into()),
            Err(failure) => self.link().report(failure),
            Ok(()) => {}
        }
        apply(&client, &answer)?;
        let answer = Rc::new(answer);
        self.latest.replace(Rc::clone(&answer));
        self.answers.borrow_mut().wake();
        self.confirm(&answer).await
    }

    /// Stores an answer of this user's stream, for its successor and for an offline start.
    async fn save(&self, answer: &Answer) -> Result<(), Failure> {
        let Some(visits) = self.visits() else { return Ok(()) };
        stored::save_answer(visits.notes, answer).await?;
        Ok(visits.save(answer).await?)
    }

    /// One request. Its answer is for this connection's user and stream.
    pub(super) async fn ask(self: &Rc<Self>, extra: Option<(&str, Value)>, timeout_ms: u64) -> Result<Answer, Failed> {
        let known = self.answer();
        let answer = match self.route.ask(Some(&known), true, extra, timeout_ms).await {
            Ok(answer) => answer,
            Err(refused) => return Err(self.handle_refusal(refused, &known).await),
        };
        match admit(&known.seat(), &answer.seat()) {
            Admission::OtherUser => Err(self.end_for_user(answer.user()).await),
            Admission::OtherStream => {
                // The next connection moves the appends to the new stream.
                self.confirm(&answer).await?;
                Err(self.end(stream_changed()))
            }
            _ => Ok(answer),
        }
    }

    async fn handle_refusal(self: &Rc<Self>, refused: Refused, known: &Rc<Answer>) -> Failed {
        if let Some(visits) = self.visits() {
            self.report(visits.note_refusal(&refused).await.map_err(Failure::from));
        }
        if refused.is_signed_out() {
            self.pause().await;
        }
        match &refused.user {
            Some(other) if self.is_holding() && refused.has_failed_other(known) => self.end_for_user(other).await,
            _ if refused.proves_deletion(known) => self.end_and_forget(refused.failure, Rc::clone(known)).await,
            _ if is_final(&refused) => self.end(refused.failure),
            _ => Failed::ForNow(refused.failure),
        }
    }

    /// After a 401 the client reads and sends nothing until its user has signed in again.
    async fn pause(self: &Rc<Self>) {
        self.report(self.link().client().map(|client| client.commands.send(Command::SuspendGrant)));
        self.report(self.hold_after_sign_in_ended().await);
    }

    async fn end_for_user(&self, other: &str) -> Failed {
        self.report(self.yield_to(other).await);
        self.end(user_changed())
    }

    /// The data of a deleted stream leaves the device, unless it has unsent appends.
    async fn end_and_forget(self: &Rc<Self>, failure: Failure, answer: Rc<Answer>) -> Failed {
        let Some(remains) = self.remains(&answer) else { return self.end(failure) };
        match remains.count_unsent().await {
            Ok(0) => {}
            Ok(unsent) => return self.end(still_stored(unsent)),
            Err(unknown) => self.link().report(unknown),
        }
        let ended = self.end(failure);
        let source = Rc::clone(self);
        // The end of the connection aborts its tasks. After a failure here, the next `connect` deletes the data.
        spawn_local(async move {
            let Some(remains) = source.remains(&answer) else { return };
            if remains.count_unsent().await == Ok(0) {
                source.report(remains.delete().await);
            }
        });
        ended
    }

    fn remains<'a>(&'a self, answer: &'a Answer) -> Option<Remains<'a>> {
        let Storage::Durable { database, user, .. } = &self.storage else { return None };
        Some(Remains { database, user, visits: self.visits()?, answer })
    }

    /// A sign-out keeps its own failure.
    pub(super) fn end(&self, failure: Failure) -> Failed {
        match self.link().client() {
            Err(ended) if ended.code == "client/signed-out" => Failed::ForGood(ended),
            _ => {
                self.link().halt(failure.clone());
                Failed::ForGood(failure)
            }
        }
    }

    pub(super) fn report(&self, outcome: Result<(), Failure>) {
        if let Err(failure) = outcome {
            self.link().report(failure);
        }
    }
}

/// After a 401 the user can still sign in again, for instance in another tab.
fn is_final(refused: &Refused) -> bool {
    matches!(refused.kind, Some(Kind::Forbidden | Kind::Deleted))
}
