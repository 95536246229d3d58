//! Asks the access endpoint to erase a message (`spec/ERASURE.md`).
//!
//! A request is stored first. The message and its changes then leave the outbox, the endpoint erases what the provider has,
//! and this device applies the orders. The leading tab continues the requests of closed pages.

use std::collections::BTreeSet;
use std::future::Future;
use std::rc::Rc;

use futures_channel::oneshot;
use futures_util::future::join_all;
use remuda_position::outbox::{OutboxState, HEAD};
use remuda_web::clock::{date_ms, now_ms, sleep_until};
use remuda_web::locks::try_lock;
use remuda_web::network::Pause;
use remuda_wire::companion::companion_of;
use remuda_wire::{grant_flags, Bytes32, Remedy};
use serde::Deserialize;
use serde_json::{json, Value};

use super::dismiss::{already_sent, is_withdrawn};
use super::erase_requests::{Doubt, EraseRequest};
use super::renewal::{Failed, MAX_DOUBLINGS};
use super::{page, stored, Source};
use crate::lists::own::Row;
use crate::membership::evidence::SignIn;
use crate::membership::Purpose;
use crate::messages::{is_change_of, position};
use crate::{closed, Failure};

/// The flag of a grant whose holder may ask for erasures.
const MAY_ERASE: u8 = 32;
/// How often the leading tab looks for the requests of closed pages.
const RESUME_MS: u64 = 20_000;
/// The application hears of this failure in a row.
const REPORTED_ATTEMPT: u32 = 4;

/// The result of [`crate::messages::Messages::erase`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Erasure {
    /// The hashes of the files that the sent message or its edits named. They stay.
    pub kept_files: Vec<String>,
}

impl Source {
    /// The work continues if the future is dropped after the request is stored.
    pub async fn erase(
        self: &Rc<Self>,
        lane_id: Bytes32,
        message_id: Bytes32,
        position: Option<String>,
    ) -> Result<Erasure, Failure> {
        let (client, answer) = (self.link().client()?, self.answer());
        if grant_flags::of(&answer.grant.grant_nonce) & MAY_ERASE == 0 {
            return Err(denied());
        }
        let doubt = self.held_after_refusal().map(|follows_refusal| Doubt {
            since_ms: date_ms(now_ms()),
            sign_in: answer.sign_in.as_ref().map(SignIn::to_json),
            follows_refusal,
            is_contested: false,
        });
        let request = EraseRequest { stream_id: answer.stream_id(), lane_id, message_id, position, doubt };
        // Without the lock, the leader may repeat the request. That erases nothing more.
        let lock = try_lock(&lock_name(&request)).await.unwrap_or(None);
        self.save_lanes(&client).await?;
        if let Some(notes) = self.notes.get() {
            request.save(notes).await?;
        }
        let (source, (sender, outcome)) = (Rc::clone(self), oneshot::channel());
        self.link().spawn(async move {
            if let Err(unheard) = sender.send(source.carry_out(&request).await) {
                source.report(unheard.map(drop));
            }
            drop(lock);
        });
        outcome.await.unwrap_or_else(|_| Err(self.link().client().err().unwrap_or_else(closed)))
    }

    /// Whether this tab has begun to erase a message.
    pub fn is_erasing(&self, message_id: &Bytes32) -> bool {
        self.erasing.borrow().contains(message_id)
    }

    /// Resolves at the next change of [`Self::is_erasing`].
    pub fn erasing_changed(&self) -> impl Future<Output = ()> + use<> {
        self.erasing_waiters.borrow_mut().next()
    }

    /// A request that fails and stays stored waits for the next connection.
    pub(super) async fn resume_erasures(self: Rc<Self>) {
        let Some(notes) = self.notes.get() else { return };
        let answer = self.answer();
        let predecessors = answer.redirection.iter().flat_map(|it| &it.predecessors);
        let streams: Vec<_> = predecessors.map(|it| it.stream_id).chain([answer.stream_id()]).collect();
        let mut failed = BTreeSet::new();
        loop {
            self.link().until_leading().await;
            let stored = EraseRequest::all(notes).await.map_err(|error| self.link().report(error.into()));
            let mut requests = stored.unwrap_or_default();
            requests.retain(|it| streams.contains(&it.stream_id) && !failed.contains(&it.name()));
            let outcomes = join_all(requests.iter().map(|request| self.resume(request))).await;
            for (request, outcome) in requests.iter().zip(outcomes) {
                failed.extend(outcome.is_err().then(|| request.name()));
                self.report(outcome);
            }
            sleep_until(now_ms() + RESUME_MS).await;
        }
    }

    async fn resume(self: &Rc<Self>, request: &EraseRequest) -> Result<(), Failure> {
        match try_lock(&lock_name(request)).await {
            Ok(None) => Ok(()),
            _lock => self.carry_out(request).await.map(drop),
        }
    }

    async fn carry_out(self: &Rc<Self>, request: &EraseRequest) -> Result<Erasure, Failure> {
        self.erasing.borrow_mut().insert(request.message_id);
        self.erasing_waiters.borrow_mut().wake();
        let outcome = self.withdraw_and_ask(request).await;
        // A list may get the order later, so an erased message stays hidden.
        if outcome.is_err() {
            self.erasing.borrow_mut().remove(&request.message_id);
            self.erasing_waiters.borrow_mut().wake();
        }
        let is_refusal = |failure: &Failure| *failure == denied() || *failure == position::no_message();
        if let Some(notes) = self.notes.get().filter(|_| outcome.as_ref().err().is_none_or(is_refusal)) {
            request.delete(notes).await?;
        }
        outcome
    }

    async fn withdraw_and_ask(self: &Rc<Self>, request: &EraseRequest) -> Result<Erasure, Failure> {
        let answer = self.answer();
        let nonces = match self.notes.get() {
            Some(notes) => stored::lane_nonces(notes).await?,
            None => Vec::new(),
        };
        let predecessors = answer.redirection.as_ref().map_or(&[][..], |it| &it.predecessors);
        let lane_id = request.lane_in(&answer.stream_id(), &nonces, predecessors).ok_or_else(position::no_message)?;
        let may_have_left = self.withdraw(lane_id, request.message_id).await?;
        if request.position.is_none() && !may_have_left {
            return Ok(Erasure::default());
        }
        if let Some(doubt) = &request.doubt {
            self.require_own(doubt).await?;
        }
        let message = json!({ "id": request.message_id.to_string(), "position": request.position, "files": false });
        self.send(lane_id, Some(message)).await
    }

    /// Takes a message and its changes out of the outbox, or waits for their outcome.
    /// Returns whether the provider may have any of them.
    async fn withdraw(&self, lane_id: Bytes32, message_id: Bytes32) -> Result<bool, Failure> {
        let (link, member) = (self.link(), self.confirmation.member.borrow().upgrade());
        let is_message = |(_, entry): &Row| entry.request.client_message_id == message_id;
        let mut may_have_left = false;
        loop {
            let changed = link.outbox_changed();
            let (client, rows) = (link.client()?, self.outbox_rows().await?);
            let is_queued = |row: &Row| is_message(row) && row.1.state == OutboxState::Queued;
            may_have_left |= !rows.iter().any(is_queued);
            let is_change = |(_, entry): &Row| {
                entry.request.lane_id == companion_of(&lane_id) && is_change_of(&client, entry, message_id)
            };
            let is_open = |(_, entry): &&Row| !matches!(entry.state, OutboxState::Durable(_)) && !is_withdrawn(entry);
            let mut is_on_its_way = false;
            // The changes go first, because the outbox sends them as soon as their message has left it.
            for (_, entry) in rows.iter().rev().filter(is_open).filter(|row| is_message(row) || is_change(row)) {
                match link.dismiss(member.as_deref(), entry.number).await {
                    Err(failure) if failure == already_sent() => is_on_its_way = true,
                    outcome => outcome?,
                }
            }
            if !is_on_its_way {
                return Ok(may_have_left);
            }
            may_have_left = true;
            changed.await;
        }
    }

    async fn outbox_rows(&self) -> Result<Vec<Row>, Failure> {
        let client = self.link().client()?;
        Ok(client.outbox()?.list(&client.store.outboxes(false)?, HEAD, usize::MAX).await?)
    }

    /// Anybody may have used a page that did not know its user. After evidence of that, the user decides.
    async fn require_own(self: &Rc<Self>, doubt: &Doubt) -> Result<(), Failure> {
        let fresh = self.until_answered(async || self.ask(Purpose::Act, None).await.map(Some)).await?;
        if !doubt.needs_user(fresh.sign_in.as_ref()) {
            return Ok(());
        }
        match page::ask_user(1, doubt.since_ms).await {
            Some(true) => Ok(()),
            Some(false) => Err(denied()),
            None => Err(super::refused::disputed()),
        }
    }

    /// Has the endpoint erase the lane's changes whose message is erased. It needs no right, and waits while offline.
    pub async fn erase_orphans(self: &Rc<Self>, lane_id: Bytes32) -> Result<(), Failure> {
        self.send(lane_id, None).await.map(drop)
    }

    /// For a lane whose orders the device has just learnt of. It may have sent a change of such a message, or will.
    pub(super) async fn erase_late_changes(self: &Rc<Self>, lane_id: Bytes32) -> Result<(), Failure> {
        let mut has_written = false;
        loop {
            let changed = self.link().outbox_changed();
            let mut rows = self.outbox_rows().await?;
            rows.retain(|(_, entry)| entry.request.lane_id == companion_of(&lane_id));
            has_written |= !rows.is_empty();
            if rows.iter().all(|(_, entry)| entry.state.is_ended()) {
                break;
            }
            changed.await;
        }
        if has_written {
            self.erase_orphans(lane_id).await?;
        }
        Ok(())
    }

    /// Returns once this device has applied the orders.
    async fn send(self: &Rc<Self>, lane_id: Bytes32, message: Option<Value>) -> Result<Erasure, Failure> {
        let answer = self.answer();
        let (stream_id, lane) = (answer.stream_id().to_string(), lane_id.to_string());
        let mut erase = json!({ "user": answer.user(), "streamId": stream_id, "lane": lane });
        if let Some(message) = message {
            erase["message"] = message;
        }
        let ask = async || {
            let erasure = self.ask(Purpose::Act, Some(("erase", erase.clone()))).await?.json["erasure"].take();
            Ok((erasure["outcome"] != "busy").then_some(erasure))
        };
        let erasure = self.until_answered(ask).await?;
        match (erasure["outcome"].as_str(), erasure["orders"].as_u64()) {
            (Some("erased"), Some(orders)) => {
                self.until_answered(async || Ok(Some(self.apply_orders_through(orders).await?))).await?;
                Erasure::deserialize(&erasure).map_err(|_| super::invalid("erasure"))
            }
            (Some("denied"), _) => Err(denied()),
            (Some("no-message"), _) => Err(position::no_message()),
            _ => Err(unserved()),
        }
    }

    /// Repeats `ask` while it fails or gives nothing. It asks nothing while the user is unknown.
    async fn until_answered<T>(&self, ask: impl AsyncFn() -> Result<Option<T>, Failed>) -> Result<T, Failure> {
        let mut failures = 0;
        loop {
            self.link().client()?;
            let pause = Pause::after(failures.min(MAX_DOUBLINGS));
            failures += 1;
            match if self.permits(Purpose::Act) { ask().await } else { Ok(None) } {
                Ok(Some(answer)) => return Ok(answer),
                Err(Failed::ForGood(failure)) => return Err(failure),
                Err(Failed::ForNow(failure)) if failures == REPORTED_ATTEMPT && self.link().is_open() => {
                    self.link().report(failure);
                }
                Ok(None) | Err(Failed::ForNow(_)) => {}
            }
            pause.wait().await;
        }
    }
}

fn lock_name(request: &EraseRequest) -> String {
    format!("remuda/erase/{}", request.name())
}

pub fn denied() -> Failure {
    let meaning = "No stored message was erased. A user needs `mayErase` and the lane from `authorize`, \
                   on a stream with authors. Only an admin erases another's message.";
    Failure::new("client/erase-denied", Remedy::Surface, meaning)
}

fn unserved() -> Failure {
    let meaning = "The access endpoint has ignored an erasure. Pass the request's `erase` to `stream.access()`.";
    Failure::new("client/erase-unserved", Remedy::Surface, meaning)
}
