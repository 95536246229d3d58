//! Queries the destinations of welcome pointers (STR-081).
//!
//! A pointee stays in memory. As a stored row it would be a second welcome, with its own retries and deadline.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cell::RefCell;

use remuda_streaming::envelope::ReceivedEnvelope;
use remuda_streaming::method::Method;
use remuda_streaming::query::OrderedQuery;
use remuda_streaming::{Bytes, SequenceId, Topic};

use super::dependencies::Parent;
use super::{Asked, CallFailure, TopicEngine, TopicEvent};
use crate::position::dependency::Dependency;
use crate::position::limits::{MAX_DEPENDENCY_REQUESTS, MAX_PENDING_WELCOME};
use crate::position::processor::{Attempt, Block, IdentityReference, Join, Outcome, Processor, RejectionReason};
use crate::position::store::TopicStore;

/// The pause after a query without a pointee doubles between these bounds, in milliseconds.
const MIN_PAUSE_MS: u64 = 1_000;
const MAX_PAUSE_MS: u64 = 60_000;

/// Anyone can publish pointers, so they get only half of the queries in flight.
const MAX_QUERIES: usize = MAX_DEPENDENCY_REQUESTS / 2;

/// The search for a destination's first envelope.
#[derive(Debug)]
enum Search {
    /// No query has ended since a pointer or a sync asked for it.
    New,
    Missed {
        due_at_ms: u64,
        pause_ms: u64,
    },
    Found(ReceivedEnvelope),
}

impl Search {
    const fn due_at_ms(&self) -> Option<u64> {
        match self {
            Self::New => Some(0),
            Self::Missed { due_at_ms, .. } => Some(*due_at_ms),
            Self::Found(_) => None,
        }
    }

    const fn pointee(&self) -> Option<&ReceivedEnvelope> {
        match self {
            Self::Found(pointee) => Some(pointee),
            Self::New | Self::Missed { .. } => None,
        }
    }

    fn miss(&mut self, now_ms: u64) {
        let pause_ms = match self {
            Self::Missed { pause_ms, .. } => MAX_PAUSE_MS.min(*pause_ms * 2),
            Self::New | Self::Found(_) => MIN_PAUSE_MS,
        };
        *self = Self::Missed { due_at_ms: now_ms.saturating_add(pause_ms), pause_ms };
    }
}

/// The pending welcomes that have named a destination.
#[derive(Debug, Default)]
pub(super) struct Pointers {
    destinations: BTreeMap<Parent, Topic>,
    searches: BTreeMap<Topic, Search>,
    in_flight: BTreeSet<Topic>,
}

impl Pointers {
    /// Forgets the pointers of `topic` that are no longer open.
    pub fn release(&mut self, topic: &Topic, open: &[SequenceId]) {
        self.destinations.retain(|parent, _| !parent.is_resolved(topic, open));
        let named: BTreeSet<_> = self.destinations.values().collect();
        self.searches.retain(|destination, _| named.contains(destination));
    }

    /// Ends the pauses of the pointers on these topics.
    pub fn retry(&mut self, topics: &[Topic]) {
        for (_, destination) in self.destinations.iter().filter(|(parent, _)| topics.contains(&parent.topic)) {
            if let Some(search @ Search::Missed { .. }) = self.searches.get_mut(destination) {
                *search = Search::New;
            }
        }
    }

    /// The topics with a pointer that waits for its first answer.
    pub fn unanswered(&self) -> impl Iterator<Item = Topic> + '_ {
        self.destinations
            .iter()
            .filter(|(_, destination)| matches!(self.searches.get(*destination), Some(Search::New)))
            .map(|(parent, _)| parent.topic)
    }

    /// The destination that has been due for the longest time, while there is room for its pointee.
    fn next_due(&self, now_ms: u64) -> Option<Topic> {
        let bytes: usize = self.searches.values().filter_map(Search::pointee).map(|row| row.bytes().len()).sum();
        if bytes >= MAX_PENDING_WELCOME.bytes {
            return None;
        }
        let idle = self.searches.iter().filter(|(topic, _)| !self.in_flight.contains(*topic));
        let (due_at_ms, topic) = idle.filter_map(|(topic, search)| Some((search.due_at_ms()?, *topic))).min()?;
        (due_at_ms <= now_ms).then_some(topic)
    }
}

/// Gives the application's processor the results of its welcomes' dependencies.
pub(super) struct WelcomeProcessor<'a, P> {
    pub inner: &'a P,
    pub pointers: RefCell<&'a mut Pointers>,
    /// The identity references whose wait has ended.
    pub invalid: BTreeSet<IdentityReference>,
}

impl<P: Processor> WelcomeProcessor<'_, P> {
    /// The outcome of a pointer whose pointee is known. Otherwise it starts the search.
    fn resolve(&self, pointer: &Attempt<'_>) -> Option<Outcome> {
        let destination = self.inner.destination(pointer)?;
        let mut pointers = self.pointers.borrow_mut();
        pointers.destinations.insert(Parent::new(pointer.topic, Some(pointer.sequence_id)), destination);
        let row = pointers.searches.entry(destination).or_insert(Search::New).pointee()?;
        let pointee = Attempt {
            topic: destination,
            sequence_id: row.sequence_id(),
            envelope: row.bytes(),
            message_hash: row.message_hash(),
            ..*pointer
        };
        Some(self.inner.process_pointee(pointer, &pointee))
    }
}

impl<P: Processor> Processor for WelcomeProcessor<'_, P> {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        let mut outcome = self.inner.process(attempt);
        if matches!(outcome, Outcome::Blocked(Block::UnresolvedPointer)) {
            outcome = self.resolve(attempt).unwrap_or(outcome);
        }
        match outcome {
            Outcome::Blocked(Block::Identity(reference)) if self.invalid.contains(&reference) => {
                Outcome::Rejected(RejectionReason::InvalidReference)
            }
            outcome => outcome,
        }
    }

    fn rejoin(&self, join: &Join, stored: &[u8]) -> Option<Result<Vec<u8>, RejectionReason>> {
        self.inner.rejoin(join, stored)
    }
}

impl<S: TopicStore, P: Processor> TopicEngine<S, P> {
    /// Sends the queries that are due. It needs no timer, because blocked welcomes are attempted at intervals.
    pub(super) fn query_destinations(&mut self, now_ms: u64) {
        let room = MAX_DEPENDENCY_REQUESTS.saturating_sub(self.receiver.queries_in_flight());
        while self.pointers.in_flight.len() < room.min(MAX_QUERIES) {
            let Some(destination) = self.pointers.next_due(now_ms) else { break };
            // One topic from its beginning is always a valid query.
            let Ok(query) = OrderedQuery::new(&[(destination, 0)], 1) else { break };
            let message = query.to_bytes();
            self.out.call(Asked::Pointee(destination, query), Method::Query, message);
            self.pointers.in_flight.insert(destination);
        }
        self.receiver.reserve_queries(self.pointers.in_flight.len());
    }

    pub(super) fn handle_pointee(
        &mut self,
        destination: Topic,
        query: OrderedQuery,
        answer: Result<Bytes, CallFailure>,
        now_ms: u64,
    ) {
        self.pointers.in_flight.remove(&destination);
        let Some(search) = self.pointers.searches.get_mut(&destination) else { return };
        let page = answer.and_then(|message| query.answer(message).map_err(CallFailure::Refused));
        match page.map(|page| page.prefixes.first()?.rows().first().cloned()) {
            Ok(Some(pointee)) => {
                *search = Search::Found(pointee);
                for (parent, _) in self.pointers.destinations.iter().filter(|(_, named)| **named == destination) {
                    self.work.blocked.remove(&parent.topic);
                    self.work.turns.wake(parent.topic);
                }
            }
            Ok(None) => search.miss(now_ms),
            Err(failure) => {
                search.miss(now_ms);
                let needed = Dependency { topic: destination, through: SequenceId::BEGINNING };
                self.dependencies.failures.insert(needed, failure.clone());
                self.out.tell(TopicEvent::CallFailed(failure));
            }
        }
    }
}
