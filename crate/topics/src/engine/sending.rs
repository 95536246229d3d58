//! Sends: each group's first ones are published as they are until their outcomes are known (STR-110 to STR-114).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_session::body_limit::BodyLimit;
use remuda_streaming::{Bytes, GrpcCode, SequenceId, Topic};

use super::checks::Ticket;
use super::publication::{Next, Publication};
use super::{Asked, CallFailure, TopicEngine, TopicEvent};
use crate::position::limits::{ACTIVE_DATABASE_POLL_INTERVAL_MS, RECEIVER_FALLBACK_INTERVAL_MS};
use crate::position::processing::progress;
use crate::position::processor::Processor;
use crate::position::recent::Recent;
use crate::position::sending::{
    handle_published, handle_refused, next_send_at, withdraw_receipt, NextSend, SampledHead, ToPublish,
};
use crate::position::state::read_state;
use crate::position::store::TopicStore;
use crate::receiver::StreamsConfig;

/// How often one send is prepared again in one epoch. A processor that always rejects its own envelope stops here.
const MAX_REPLACEMENTS: u32 = 8;

/// A head that the group has not reached by then is sampled again, because its row may have expired. In milliseconds.
const HEAD_PATIENCE_MS: u64 = 10_000;

/// The head that a group's sends wait for.
#[derive(Clone, Copy, Debug)]
struct Sample {
    ticket: Ticket,
    /// The sends before this number were queued before the request.
    covers: u64,
    asked_at_ms: u64,
}

#[derive(Clone, Copy, Debug)]
enum Sending {
    /// To be looked at then.
    Due(u64),
    /// Its bytes are on their way.
    InFlight,
    /// Published there: received by a stream until then, or fetched.
    Awaited(SequenceId, u64),
    /// Fetched: ordered processing says the rest.
    Fetched,
    /// Waits for a check of the group.
    Checking,
}

/// The groups with something to send.
#[derive(Debug)]
pub(super) struct Sends {
    groups: BTreeMap<Topic, Sending>,
    publications: BTreeMap<Topic, Publication>,
    /// For each group: the number and epoch of the send that was last prepared again, and how often.
    replacements: BTreeMap<Topic, ((u64, u64), u32)>,
    samples: BTreeMap<Topic, Sample>,
    /// Whether the last call got no response.
    is_offline: bool,
    body_limit: BodyLimit,
    config: StreamsConfig,
    failures: u32,
}

impl Sends {
    pub const fn new(config: StreamsConfig) -> Self {
        Self {
            groups: BTreeMap::new(),
            publications: BTreeMap::new(),
            replacements: BTreeMap::new(),
            samples: BTreeMap::new(),
            is_offline: false,
            body_limit: BodyLimit::FIRST,
            config,
            failures: 0,
        }
    }

    /// The groups that have open sends now.
    pub fn learn(&mut self, open: Vec<Topic>, now_ms: u64) {
        for group in open {
            self.groups.entry(group).or_insert(Sending::Due(now_ms));
        }
    }

    /// Something was processed there: it may be ours.
    pub fn wake(&mut self, group: &Topic, now_ms: u64) {
        match self.groups.get_mut(group) {
            Some(Sending::InFlight) | None => {}
            Some(sending) => *sending = Sending::Due(now_ms),
        }
    }

    /// Another tab may have processed the awaited envelope.
    pub fn wake_awaiting(&mut self, group: &Topic, now_ms: u64) {
        if let Some(sending @ Sending::Fetched) = self.groups.get_mut(group) {
            *sending = Sending::Due(now_ms);
        }
    }

    /// The connection broke or the device slept, so every group may have changed unseen.
    pub fn expire_heads(&mut self) {
        for group in core::mem::take(&mut self.samples).into_keys() {
            self.wake_awaiting(&group, 0);
        }
    }

    /// The pause after this many failures.
    pub fn delay_ms(&mut self, failures: u32) -> u64 {
        self.config.backoff.delay_ms(failures, self.config.entropy.jitter())
    }

    /// A stream started, so sends that waited for the network go now.
    pub fn handle_connected(&mut self) {
        if core::mem::take(&mut self.is_offline) {
            self.retry_now();
        }
    }

    pub fn handle_online(&mut self) {
        self.failures = 0;
        self.retry_now();
    }

    fn retry_now(&mut self) {
        let waiting = self.groups.values_mut().filter(|sending| matches!(sending, Sending::Due(_)));
        waiting.for_each(|sending| *sending = Sending::Due(0));
    }

    pub fn is_due(&self, now_ms: u64) -> bool {
        self.wake_at().is_some_and(|at| at <= now_ms)
    }

    pub fn wake_at(&self) -> Option<u64> {
        let at = |sending: &Sending| match sending {
            Sending::Due(at) | Sending::Awaited(_, at) => Some(*at),
            Sending::InFlight | Sending::Fetched | Sending::Checking => None,
        };
        self.groups.values().filter_map(at).min()
    }
}

impl<S: TopicStore, P: Processor> TopicEngine<S, P> {
    /// Looks at one group that is due.
    pub(super) async fn send_next(&mut self, now_ms: u64) -> Result<(), StoreError> {
        let due = self.sends.groups.iter().find_map(|(group, sending)| match sending {
            Sending::Due(at) if *at <= now_ms => Some((*group, None)),
            Sending::Awaited(through, at) if *at <= now_ms => Some((*group, Some(*through))),
            _ => None,
        });
        let Some((group, awaited)) = due else { return Ok(()) };
        if let Some(through) = awaited {
            self.sends.groups.insert(group, Sending::Fetched);
            return self.fetch(&[(group, through)], now_ms).await;
        }
        let sample = self.sends.samples.get(&group).copied();
        let sampled = sample.and_then(|Sample { ticket, covers, .. }| {
            Some(SampledHead { head: self.checks.head(&group, ticket)?, covers })
        });
        let next = match next_send_at(&Recent(&self.store), &self.processor, &group, sampled).await {
            Err(StoreError::Conflict) => return Ok(()),
            next => next?,
        };
        if !matches!(next, NextSend::Behind | NextSend::Held) {
            self.out.tell(TopicEvent::Progress);
        }
        match next {
            NextSend::NeedsHead(covers) => {
                if sample.is_none() || sampled.is_some() {
                    let ticket = self.checks.request([group]);
                    self.sends.samples.insert(group, Sample { ticket, covers, asked_at_ms: now_ms });
                }
                self.sends.groups.insert(group, Sending::Checking);
            }
            NextSend::Behind | NextSend::Held => {
                let is_old = sample.is_some_and(|sample| now_ms.saturating_sub(sample.asked_at_ms) > HEAD_PATIENCE_MS);
                if is_old && next == NextSend::Behind {
                    self.sends.samples.remove(&group);
                }
                self.sends.groups.insert(group, Sending::Due(now_ms.saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS)));
            }
            NextSend::None => {
                self.sends.samples.remove(&group);
                self.sends.groups.remove(&group);
                self.sends.publications.remove(&group);
                self.sends.replacements.remove(&group);
            }
            NextSend::Published(through) => {
                let fallback = now_ms.saturating_add(RECEIVER_FALLBACK_INTERVAL_MS);
                self.sends.groups.insert(group, Sending::Awaited(through, fallback));
            }
            NextSend::Publish(sent) => self.publish(group, sent).await?,
        }
        Ok(())
    }

    /// A check has sampled this head. The sends and welcomes that wait for it continue.
    pub(super) async fn handle_sampled(
        &mut self,
        group: Topic,
        head: SequenceId,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        let sending = self.sends.groups.get(&group).copied();
        let is_lost = sending.is_some() && withdraw_receipt(&self.store, &group, head).await?;
        if is_lost {
            self.sends.publications.remove(&group);
            self.receiver.give_up(&group);
        }
        if is_lost || matches!(sending, Some(Sending::Checking)) {
            self.sends.wake(&group, now_ms);
        }
        if sending.is_some() || self.work.awaits_prefix(&group) {
            self.work.turns.wake(group);
            self.fetch(&[(group, head)], now_ms).await?;
        }
        Ok(())
    }

    async fn publish(&mut self, group: Topic, sent: ToPublish) -> Result<(), StoreError> {
        let mut publication = match self.sends.publications.remove(&group) {
            None => Publication::new(group, sent),
            Some(previous) if previous.sent == sent && !previous.is_done() => previous,
            Some(previous) => {
                let is_replacement = previous.is_replaced_by(&sent);
                if is_replacement && self.count_replacement(group, sent.number).await? > MAX_REPLACEMENTS {
                    return handle_refused(&self.store, &group, &sent, GrpcCode::Aborted.number()).await;
                }
                previous.followed_by(sent)
            }
        };
        let (method, message) = publication.request(self.sends.body_limit);
        self.sends.publications.insert(group, publication);
        self.sends.groups.insert(group, Sending::InFlight);
        self.out.call(Asked::Publish(group), method, message);
        Ok(())
    }

    async fn count_replacement(&mut self, group: Topic, number: u64) -> Result<u32, StoreError> {
        let send = (number, read_state(&self.store, &group).await?.epoch);
        let counted = self.sends.replacements.get(&group).filter(|(counted, _)| *counted == send);
        let count = counted.map_or(1, |(_, count)| count + 1);
        self.sends.replacements.insert(group, (send, count));
        Ok(count)
    }

    pub(super) async fn handle_publication(
        &mut self,
        group: Topic,
        answer: Result<Bytes, CallFailure>,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        self.sends.groups.insert(group, Sending::Due(now_ms));
        let Some(publication) = self.sends.publications.get_mut(&group) else { return Ok(()) };
        let processed = if answer.is_err() { progress(&self.store, &group).await?.processed } else { None };
        publication.adjust(&mut self.sends.body_limit, &answer);
        match publication.handle(answer, processed.map_or(SequenceId::BEGINNING, |at| at.sequence_id())) {
            Next::Continue => {}
            Next::Done(Ok(published)) => {
                self.sends.failures = 0;
                handle_published(&Recent(&self.store), &group, &publication.sent, &published).await?;
            }
            Next::Done(Err(failure)) => {
                let is_too_large = matches!(&failure, CallFailure::Status(status) if status.http_status == Some(413));
                let code = if is_too_large { GrpcCode::ResourceExhausted } else { failure.code() };
                handle_refused(&self.store, &group, &publication.sent, code.number()).await?;
                self.out.tell(TopicEvent::CallFailed(failure));
            }
            Next::Retry(failure) => {
                let delay = self.sends.delay_ms(self.sends.failures);
                self.sends.samples.remove(&group);
                self.sends.failures = self.sends.failures.saturating_add(1);
                self.sends.is_offline = failure == CallFailure::Unreachable;
                self.sends.groups.insert(group, Sending::Due(now_ms.saturating_add(delay)));
                self.out.tell(TopicEvent::CallFailed(failure));
            }
        }
        Ok(())
    }
}
