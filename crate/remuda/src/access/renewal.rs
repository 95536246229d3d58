//! Drives the [`Machine`] of an open connection: it makes the requests, runs the timers and performs the outputs.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::rc::Rc;

use futures_channel::oneshot;
use futures_util::future::{abortable, AbortHandle};
use futures_util::FutureExt;
use remuda_verify::authors::CertificateId;
use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::network::Pause;
use remuda_wire::grant::StreamGrant;
use serde_json::Value;

use super::answer::Answer;
use super::refused::{rolled_back, stream_changed, user_changed, Refused};
use super::rules::admit;
use super::source::apply;
use super::{stored, Source};
use crate::connection::Waiters;
use crate::membership::{self, Fault, Input, Machine, Output, Purpose, Refusal, Situation, Timer};
use crate::{closed, Command, Connection, Failure};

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

#[derive(Default)]
pub(super) struct Membership {
    machine: RefCell<Machine>,
    timers: RefCell<BTreeMap<Timer, AbortHandle>>,
    /// The tasks that wait for the end of a renewal.
    renewed: RefCell<Waiters>,
}

/// The reply that an input is about.
#[derive(Clone, Copy)]
enum Reply<'a> {
    None,
    Answer(&'a Answer),
    Refused(&'a Refused),
}

impl Source {
    /// Asks once for these certificates, and returns the `authors` of the answer. `Remedy::Retry` marks an outage.
    pub async fn look_up(self: &Rc<Self>, author_ids: &[CertificateId]) -> Result<Value, Failure> {
        let ids = author_ids.iter().map(hex::encode).collect();
        match self.ask(Purpose::LookUp, Some(("authorIds", ids))).await {
            Ok(answer) => Ok(answer.authors),
            Err(Failed::ForNow(failure) | Failed::ForGood(failure)) => Err(failure),
        }
    }

    /// Gives `client/stream-changed` or `client/stream-deleted` for a refusal that such a stream has caused.
    pub async fn explain(self: &Rc<Self>, failure: Failure) -> Failure {
        if !STREAM_FAILURES.iter().any(|start| failure.code.starts_with(start)) {
            return failure;
        }
        match self.ask(Purpose::Cause, None).await {
            Err(Failed::ForGood(end)) => end,
            _ => failure,
        }
    }

    /// Waits for a new grant. `None` once the connection has ended.
    pub(super) async fn renew(self: Rc<Self>) -> Option<StreamGrant> {
        let (sender, grant) = oneshot::channel();
        // The end of the connection drops the sender.
        self.link().spawn(async move {
            let renewed = self.membership.renewed.borrow_mut().next();
            self.notify(Input::RenewalWanted).await;
            renewed.await;
            // The caller may have stopped waiting.
            let (Ok(()) | Err(_)) = sender.send(self.answer().grant.clone());
        });
        grant.await.ok()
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

    /// Gives the machine each change of the connection.
    pub(super) async fn follow_connection(self: Rc<Self>) {
        loop {
            let changed = self.link().network_changed();
            self.notify(Input::Changed).await;
            changed.await;
        }
    }

    pub(super) fn permits(&self, purpose: Purpose) -> bool {
        self.membership.machine.borrow().permits(purpose)
    }

    /// One request, with an `extra` field.
    pub(super) async fn ask(self: &Rc<Self>, purpose: Purpose, extra: Option<(&str, Value)>) -> Result<Answer, Failed> {
        let known = self.answer();
        self.note_writes();
        let refused = match self.route.ask(Some(&known), true, extra, purpose.timeout_ms()).await {
            Ok(answer) => {
                let input = Input::Answered(purpose, admit(&known.seat(), &answer.seat()));
                let Err(failure) = self.run(input, Reply::Answer(&answer)).await else { return Ok(answer) };
                let is_other = answer.named_user != known.named_user;
                Refused { user: is_other.then(|| answer.user().to_owned()), ..failure.into() }
            }
            Err(refused) => refused,
        };
        Err(self.fail(purpose, refused).await)
    }

    async fn check_rights(self: &Rc<Self>) {
        self.note_writes();
        match self.route.check(&self.answer()).await {
            Ok(checked) => self.notify(checked).await,
            Err(refused) => drop(self.fail(Purpose::Rights, refused).await),
        }
    }

    fn note_writes(&self) {
        if self.link().client().is_ok_and(|client| client.has_written.take()) {
            self.route.note_activity();
        }
    }

    async fn fail(self: &Rc<Self>, purpose: Purpose, refused: Refused) -> Failed {
        if let Some(visits) = self.visits() {
            self.report(visits.note_refusal(&refused).await.map_err(Failure::from));
        }
        let Refused { failure, kind, .. } = &refused;
        let names_other_user = refused.has_failed_other(&self.answer());
        let fault = Fault::of(&failure.code, failure.is_forbidden(), kind.is_some(), names_other_user);
        let pause_ms = self.route.retry_at_ms().saturating_sub(now_ms());
        match self.run(Input::Failed(purpose, fault, pause_ms), Reply::Refused(&refused)).await {
            Ok(()) => Failed::ForNow(refused.failure),
            Err(end) => Failed::ForGood(end),
        }
    }

    /// For an input without a reply.
    pub(super) async fn notify(self: &Rc<Self>, input: Input) {
        self.report(Box::pin(self.run(input, Reply::None)).await);
    }

    /// Fails if an answer is not taken, or if a refusal ends the connection.
    async fn run(self: &Rc<Self>, input: Input, reply: Reply<'_>) -> Result<(), Failure> {
        let outputs = self.membership.machine.borrow_mut().step(input, &self.situation());
        for output in outputs {
            self.perform(output, reply).await?;
        }
        Ok(())
    }

    fn situation(&self) -> Situation {
        let link = self.link();
        Situation {
            connection: match link.connection() {
                Connection::Open => membership::Connection::Open,
                Connection::Offline => membership::Connection::Waiting,
                Connection::Closed => membership::Connection::Closed,
                Connection::Connecting => membership::Connection::Connecting,
            },
            is_reachable: link.is_reachable(),
            leads: link.is_leading(),
            has_endpoint: true,
            has_token: self.route.uses_token(),
            can_check: self.answer().renewal_token.is_some(),
            can_hold: self.notes.get().is_some() && !self.knows_user(),
            can_relay: false,
            clocks: None,
        }
    }

    async fn perform(self: &Rc<Self>, output: Output, reply: Reply<'_>) -> Result<(), Failure> {
        let link = self.link();
        match (output, reply) {
            (Output::Ask(purpose), _) => self.start_request(purpose),
            (Output::Wait(timer, ms), _) => self.start_timer(timer, sleep_until(now_ms() + ms)),
            (Output::BackOff { failures, pause_ms }, _) => {
                let back_off = Pause::after(failures.min(MAX_DOUBLINGS));
                self.start_timer(Timer::Retry, sleep_until(now_ms() + pause_ms).then(move |()| back_off.wait()));
            }
            (Output::Refuse(refusal), _) => return Err(failure_of(refusal)),
            (Output::Adopt, Reply::Answer(answer)) => self.adopt(answer.clone()).await?,
            (Output::Confirm, Reply::Answer(answer)) => self.confirm(answer).await?,
            (Output::Finish, _) => Box::pin(self.run(Input::Finished, reply)).await?,
            (Output::Renewed, _) => self.membership.renewed.borrow_mut().wake(),
            (Output::ReplaceGrant, _) => self.replace_grant(),
            (Output::Suspend { .. }, _) => {
                self.report(link.client().map(|client| client.commands.send(Command::SuspendGrant)));
            }
            (Output::Hold, _) => {
                // The crate's tabs share no grant, so this one takes that of the renewal.
                self.replace_grant();
                self.report(self.hold_appends(true).await);
            }
            (Output::NoteRefusal, _) => self.note_refusal(),
            (Output::Report, Reply::Refused(refused)) => link.report(refused.failure.clone()),
            (Output::Failing { .. }, _) => link.set_lacks_access(true),
            (Output::Recovered, _) => link.set_lacks_access(false),
            (Output::Halt, Reply::Refused(refused)) => return Err(self.halt(refused).await),
            (Output::HaltForOtherUser, Reply::Refused(refused)) => {
                return Err(self.halt_for_other_user(refused.user.clone()).await);
            }
            // The crate does not ask the nodes about a deletion, so only the endpoint can tell.
            (Output::AskNodes, _) => self.notify(Input::StreamDoubted).await,
            (Output::HaltIfDeleted, _) => {}
            // The end of the connection has ended every wait.
            (Output::Abandon, _) => {}
            (Output::RenewByLeader | Output::LookUpByLeader, _) => unreachable!("the crate cannot relay"),
            (Output::Adopt | Output::Confirm | Output::Report | Output::Halt | Output::HaltForOtherUser, _) => {
                unreachable!("these follow only their kind of reply")
            }
        }
        Ok(())
    }

    fn start_request(self: &Rc<Self>, purpose: Purpose) {
        let source = Rc::clone(self);
        self.link().spawn(async move {
            match purpose {
                Purpose::Rights => source.check_rights().await,
                // The machine has taken the outcome.
                _ => drop(source.ask(purpose, None).await),
            }
        });
    }

    fn start_timer(self: &Rc<Self>, timer: Timer, waiting: impl Future<Output = ()> + 'static) {
        let (source, (waiting, handle)) = (Rc::clone(self), abortable(waiting));
        if let Some(earlier) = self.membership.timers.borrow_mut().insert(timer, handle) {
            earlier.abort();
        }
        self.link().spawn(async move {
            if waiting.await.is_ok() {
                source.notify(Input::Elapsed(timer)).await;
            }
        });
    }

    fn replace_grant(self: &Rc<Self>) {
        self.link().spawn(Rc::clone(self).renew_and_offer());
    }

    async fn adopt(&self, mut answer: Answer) -> Result<(), Failure> {
        let (known, client) = (self.answer(), self.link().client()?);
        if !answer.authors.is_object() {
            answer.authors = known.authors.clone();
            answer.json["authors"] = known.authors.clone();
        }
        match self.save(&answer).await {
            // No append may be sealed under a key that a successor could not find.
            Err(failure) if answer.seat().newest_key != known.seat().newest_key => return Err(failure),
            saved => self.report(saved),
        }
        apply(&client, &answer)?;
        self.latest.replace(Rc::new(answer));
        self.answers.borrow_mut().wake();
        Ok(())
    }

    /// Stores an answer of this user's stream, for its successor and for an offline start.
    async fn save(&self, answer: &Answer) -> Result<(), Failure> {
        let Some(visits) = self.visits() else { return Ok(()) };
        stored::save_answer(visits.notes, answer).await?;
        Ok(visits.save(answer).await?)
    }

    pub(super) fn report(&self, outcome: Result<(), Failure>) {
        if let Err(failure) = outcome {
            self.link().report(failure);
        }
    }
}

fn failure_of(refusal: Refusal) -> Failure {
    match refusal {
        Refusal::Closed => closed(),
        Refusal::OtherUser => user_changed(),
        Refusal::OtherStream => stream_changed(),
        Refusal::RolledBack => rolled_back(),
    }
}
