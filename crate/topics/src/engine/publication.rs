//! The calls that publish a batch of attempts, or the follow-up envelopes of a send.
//!
//! A refused batch is halved. A failure that may have followed a commit is resolved by reading the topic.

use alloc::vec::Vec;

use remuda_session::body_limit::BodyLimit;
use remuda_streaming::bound::{MAX_ENVELOPE_BYTES, MAX_QUERY_LIMIT};
use remuda_streaming::envelope::payload_of;
use remuda_streaming::method::Method;
use remuda_streaming::publish::{destination, publish_answer, publish_request, Published};
use remuda_streaming::query::OrderedQuery;
use remuda_streaming::{Bytes, GrpcCode, OrderedPrefix, SequenceId, StreamRefused, Topic};

use super::CallFailure;
use crate::position::sending::ToPublish;

/// A search for one envelope whose outcome is unknown.
#[derive(Debug)]
struct Search {
    topic: Topic,
    payload: Bytes,
    after: SequenceId,
    limit: u32,
    /// Reported if the envelope is not found.
    cause: CallFailure,
}

impl Search {
    fn query(&self) -> Result<OrderedQuery, StreamRefused> {
        OrderedQuery::new(&[(self.topic, self.after.get())], self.limit)
    }
}

/// What follows a response.
pub(super) enum Next {
    /// Make the next call now.
    Continue,
    /// Repeat the call after a delay.
    Retry(CallFailure),
    /// For attempts: the first ones are stored, or the first one is refused. The rest is published after that is recorded.
    /// For follow-up envelopes: each is stored or refused, and the error is the first refusal.
    Done(Result<Vec<Published>, CallFailure>),
}

/// Progress is kept in memory. After a restart the backend deduplicates envelopes that are sent again.
#[derive(Debug)]
pub(super) struct Publication {
    pub sent: ToPublish,
    group: Topic,
    settled: usize,
    batch_size: usize,
    /// How many of the attempts the link's limit has admitted to the current call.
    admitted: usize,
    search: Option<Search>,
    refusal: Option<CallFailure>,
}

impl Publication {
    pub fn new(group: Topic, sent: ToPublish) -> Self {
        let batch_size = sent.envelopes.len();
        Self { batch_size, admitted: batch_size, sent, group, settled: 0, search: None, refusal: None }
    }

    /// Follows this publication. The rest of a halved batch starts at the size that was reached.
    pub fn followed_by(&self, sent: ToPublish) -> Self {
        let is_rest = sent.attempts.first().is_some_and(|first| self.sent.attempts.contains(first));
        let whole = Self::new(self.group, sent);
        Self { batch_size: if is_rest { self.batch_size } else { whole.batch_size }, ..whole }
    }

    /// Whether `sent` starts with a new attempt of the send that this one started with.
    pub fn is_replaced_by(&self, sent: &ToPublish) -> bool {
        let is_same_send = self.sent.number == sent.number && !sent.attempts.is_empty();
        is_same_send && (self.is_done() || self.sent.attempts.first() != sent.attempts.first())
    }

    fn has_attempts(&self) -> bool {
        !self.sent.attempts.is_empty()
    }

    pub fn is_done(&self) -> bool {
        self.settled == self.sent.envelopes.len() || self.has_attempts() && self.settled > 0
    }

    fn batch(&self) -> &[Vec<u8>] {
        let rest = self.sent.envelopes.get(self.settled..).unwrap_or_default();
        rest.get(..self.batch_size.min(self.admitted)).unwrap_or(rest)
    }

    pub fn request(&mut self, limit: BodyLimit) -> (Method, Vec<u8>) {
        if self.has_attempts() && self.search.is_none() {
            let mut bytes = 0;
            let fitting = self.sent.envelopes.iter().take_while(|envelope| {
                bytes += envelope.len();
                limit.admits(bytes)
            });
            self.admitted = fitting.count().max(1);
        }
        match self.search.as_ref().map(Search::query) {
            Some(Ok(query)) => (Method::Query, query.to_bytes()),
            _ => (Method::Publish, publish_request(self.batch())),
        }
    }

    /// Tells the limit what the response to [`Self::request`] says about the link.
    pub fn adjust(&self, limit: &mut BodyLimit, answer: &Result<Bytes, CallFailure>) {
        if !self.has_attempts() || self.search.is_some() {
            return;
        }
        let batch = self.batch();
        match answer {
            Ok(_) if batch.len() == self.admitted && self.admitted < self.sent.envelopes.len() => limit.answered_full(),
            Err(failure) if failure.is_retryable() && batch.len() > 1 => limit.lost(batch.iter().map(Vec::len).sum()),
            _ => {}
        }
    }

    /// Takes the response to [`Self::request`]. A search of the group starts after `processed`.
    pub fn handle(&mut self, answer: Result<Bytes, CallFailure>, processed: SequenceId) -> Next {
        if let Some(search) = self.search.take() {
            return self.handle_page(search, answer);
        }
        let published =
            answer.and_then(|message| publish_answer(message, self.batch().len()).map_err(CallFailure::Refused));
        let Err(failure) = published else { return self.settle(published) };
        // An expired token says nothing about the message.
        if failure.code() == GrpcCode::Unauthenticated {
            return Next::Retry(failure);
        }
        let may_be_stored = !matches!(&failure, CallFailure::Status(status) if !status.is_too_large());
        // A send fails only by an answer to its own envelope.
        let is_final_for_sends = self.has_attempts() && !failure.is_retryable();
        let splits = failure.suggests_splitting() || failure == CallFailure::ExtraMessage || is_final_for_sends;
        match self.batch() {
            batch @ [_, _, ..] if splits => {
                self.batch_size = batch.len().div_ceil(2);
                Next::Continue
            }
            [envelope] if failure.suggests_splitting() && !may_be_stored && envelope.len() > MAX_ENVELOPE_BYTES => {
                self.settle(Err(failure))
            }
            _ if failure.is_retryable() => Next::Retry(failure),
            [envelope] if may_be_stored => {
                let Some((topic, payload)) = destination(envelope, self.group) else {
                    return self.settle(Err(failure));
                };
                let after = if self.has_attempts() { processed } else { SequenceId::BEGINNING };
                self.search = Some(Search { topic, payload, after, limit: MAX_QUERY_LIMIT, cause: failure });
                Next::Continue
            }
            _ => self.settle(Err(failure)),
        }
    }

    fn handle_page(&mut self, mut search: Search, answer: Result<Bytes, CallFailure>) -> Next {
        let page =
            answer.and_then(|page| search.query().and_then(|query| query.answer(page)).map_err(CallFailure::Refused));
        let next = match page {
            Ok(page) => {
                let rows = page.prefixes.first().map(OrderedPrefix::rows).unwrap_or_default();
                if let Some(row) = rows.iter().find(|row| payload_of(row.bytes()).as_ref() == Some(&search.payload)) {
                    let published = Published { sequence_id: row.sequence_id(), message_hash: *row.message_hash() };
                    return self.settle(Ok(alloc::vec![published]));
                }
                let Some(last) = rows.last().filter(|_| page.has_more) else { return self.settle(Err(search.cause)) };
                search.after = last.sequence_id();
                Next::Continue
            }
            Err(failure) if failure.suggests_splitting() && search.limit > 1 => {
                search.limit /= 2;
                Next::Continue
            }
            Err(failure) if failure.is_retryable() || failure.code() == GrpcCode::Unauthenticated => {
                Next::Retry(failure)
            }
            Err(failure) => return self.settle(Err(failure)),
        };
        self.search = Some(search);
        next
    }

    fn settle(&mut self, outcome: Result<Vec<Published>, CallFailure>) -> Next {
        self.settled += self.batch().len();
        if self.has_attempts() && outcome.is_ok() {
            self.batch_size = self.batch_size.saturating_mul(2);
        }
        let outcome = self.refusal.take().map_or(outcome, Err);
        if self.is_done() {
            return Next::Done(outcome);
        }
        self.refusal = outcome.err();
        Next::Continue
    }
}
