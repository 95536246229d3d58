//! Ordered queries after durable F: for a sync's targets, for a missing prefix, for a push (STR-042, STR-062, STR-065).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use remuda_streaming::bound::{MAX_QUERY_LIMIT, MAX_QUERY_TOPICS};
use remuda_streaming::query::{OrderedQuery, QueryPage};
use remuda_streaming::{Bytes, SequenceId, StreamRefused, Topic};

use super::inbox::Inbox;
use super::CallFailure;
use crate::position::limits::{ACTIVE_DATABASE_POLL_INTERVAL_MS, MAX_DEPENDENCY_REQUESTS};
use crate::position::place::Received;

/// Names a question that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QueryId(u64);

#[derive(Clone, Copy, Debug)]
struct Wanted {
    through: SequenceId,
    in_flight: bool,
    /// Not before then: the last page had nothing for it.
    not_before_ms: u64,
    /// Its streamed rows were dropped, so only queries can bring them.
    is_deferred: bool,
    /// Its next query names no other topic.
    is_alone: bool,
}

#[derive(Debug)]
struct InFlight {
    query: OrderedQuery,
    topics: Vec<Topic>,
    halvings: u32,
}

/// The topics that have to be fetched up to a place, and the questions that are in flight.
#[derive(Debug, Default)]
pub struct Fetches {
    wanted: BTreeMap<Topic, Wanted>,
    in_flight: BTreeMap<QueryId, InFlight>,
    last_id: u64,
    /// How often the topic count and the row limit are halved. It resets when nothing is left to fetch.
    halvings: u32,
    /// Whether the last query failed.
    pub is_failing: bool,
    /// Other dependency queries in flight, which count toward the same bound.
    pub(super) reserved: usize,
}

impl Fetches {
    /// Fetches a topic through a place; one that is received through it already is not asked for.
    pub fn want(&mut self, topic: Topic, through: SequenceId, received: Received) {
        if received.sequence_id() >= through {
            return;
        }
        if self.wanted.is_empty() {
            self.halvings = 0;
        }
        let wanted = self.wanted.entry(topic).or_insert(Wanted {
            through,
            in_flight: false,
            not_before_ms: 0,
            is_deferred: false,
            is_alone: false,
        });
        wanted.through = wanted.through.max(through);
        wanted.not_before_ms = 0;
    }

    /// Drops every wish. Answers to earlier questions are ignored.
    pub(super) fn restart(&mut self) {
        *self = Self { last_id: self.last_id, reserved: self.reserved, ..Self::default() };
    }

    /// Fetches rows that were dropped from memory, once the store has room for them.
    pub fn defer(&mut self, topic: Topic, through: SequenceId, received: Received) {
        self.want(topic, through, received);
        self.wanted.entry(topic).and_modify(|wanted| wanted.is_deferred = true);
    }

    /// Whether dropped rows of this topic are still to be fetched.
    pub fn is_deferred(&self, topic: &Topic) -> bool {
        self.wanted.get(topic).is_some_and(|wanted| wanted.is_deferred)
    }

    /// The next question: topics with neither a page in flight nor rows that wait for their commit, each behind its F.
    pub fn poll_query(
        &mut self,
        received: &BTreeMap<Topic, Received>,
        inbox: &Inbox,
        now_ms: u64,
    ) -> Option<(QueryId, Vec<u8>)> {
        // A topic that is due but cannot be asked for must not leave a wake-up time in the past.
        self.wanted.values_mut().filter(|it| it.not_before_ms <= now_ms).for_each(|it| it.not_before_ms = 0);
        if self.in_flight.len() + self.reserved >= MAX_DEPENDENCY_REQUESTS || !inbox.has_room() {
            return None;
        }
        let due = self.wanted.iter_mut().filter(|(topic, wanted)| {
            let waits_for_room = || inbox.holds(topic) || wanted.is_deferred && inbox.is_paused(topic);
            !wanted.in_flight && wanted.not_before_ms == 0 && !waits_for_room()
        });
        let mut topics = Vec::new();
        for (topic, wanted) in due.take((MAX_QUERY_TOPICS >> self.halvings).max(1)) {
            if wanted.is_alone && !topics.is_empty() {
                continue;
            }
            wanted.in_flight = true;
            topics.push((*topic, received.get(topic).copied().unwrap_or_default().sequence_id().get()));
            if core::mem::take(&mut wanted.is_alone) {
                break;
            }
        }
        // Topics of ours are unique and in range: only their absence refuses.
        let query = OrderedQuery::new(&topics, MAX_QUERY_LIMIT >> self.halvings).ok()?;
        self.last_id = self.last_id.saturating_add(1);
        let (id, message) = (QueryId(self.last_id), query.to_bytes());
        self.in_flight.insert(
            id,
            InFlight { query, topics: topics.into_iter().map(|(topic, _)| topic).collect(), halvings: self.halvings },
        );
        Some((id, message))
    }

    /// Judges an answer. A topic without a row in it, or whose question failed, is asked for again after a while: the serving
    /// replica may lag.
    ///
    /// # Errors
    /// Those of [`OrderedQuery::answer`]; [`StreamRefused::NoStatus`] when there is none.
    pub fn handle_answer(
        &mut self,
        id: QueryId,
        message: Option<Bytes>,
        now_ms: u64,
    ) -> Result<QueryPage, StreamRefused> {
        let Some(InFlight { query, topics, .. }) = self.in_flight.remove(&id) else {
            return Ok(QueryPage { prefixes: Vec::new(), has_more: false });
        };
        let page = message.ok_or(StreamRefused::NoStatus).and_then(|message| query.answer(message));
        self.is_failing = page.is_err();
        for topic in topics {
            let Some(wanted) = self.wanted.get_mut(&topic) else { continue };
            wanted.in_flight = false;
            // A full page may have had no place left for this topic: then it is asked for again at once.
            let served = page
                .as_ref()
                .is_ok_and(|page| page.has_more || page.prefixes.iter().any(|prefix| prefix.topic() == topic));
            if !served {
                wanted.not_before_ms = now_ms.saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS);
            }
        }
        page
    }

    /// A query failed. It is made smaller, repeated later or abandoned. Returns the abandoned topics,
    /// or `None` if a smaller query follows.
    pub fn handle_failure(&mut self, id: QueryId, failure: &CallFailure, now_ms: u64) -> Option<Vec<Topic>> {
        let InFlight { topics, halvings, .. } = self.in_flight.remove(&id)?;
        self.is_failing = true;
        let shrinks = failure.suggests_splitting() && MAX_QUERY_LIMIT >> halvings > 1;
        if shrinks {
            self.halvings = self.halvings.max(halvings + 1);
        } else if !failure.is_retryable() {
            for topic in &topics {
                self.wanted.remove(topic);
            }
            self.halvings = 0;
            return Some(topics);
        }
        for topic in &topics {
            let Some(wanted) = self.wanted.get_mut(topic) else { continue };
            wanted.in_flight = false;
            wanted.not_before_ms = if shrinks { 0 } else { now_ms.saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS) };
        }
        (!shrinks).then(Vec::new)
    }

    pub(super) fn topics_of(&self, id: QueryId) -> &[Topic] {
        self.in_flight.get(&id).map_or(&[], |query| query.topics.as_slice())
    }

    pub(super) fn in_flight(&self) -> usize {
        self.in_flight.len()
    }

    pub(super) fn split(&mut self, id: QueryId, alone: &[Topic]) {
        for topic in self.in_flight.remove(&id).into_iter().flat_map(|query| query.topics) {
            let Some(wanted) = self.wanted.get_mut(&topic) else { continue };
            wanted.in_flight = false;
            wanted.is_alone = alone.contains(&topic);
        }
    }

    /// F moved, whoever moved it: what is received is not fetched again.
    pub fn handle_received(&mut self, topic: Topic, received: Received) {
        if self.wanted.get(&topic).is_some_and(|wanted| received.sequence_id() >= wanted.through) {
            self.wanted.remove(&topic);
        }
    }

    /// A topic is not asked for any more, unless its streamed rows were dropped.
    pub fn give_up(&mut self, topic: &Topic) {
        if !self.is_deferred(topic) {
            self.wanted.remove(topic);
        }
    }

    /// When a topic is due again.
    pub fn wake_at(&self) -> Option<u64> {
        self.wanted
            .values()
            .filter(|wanted| !wanted.in_flight)
            .map(|wanted| wanted.not_before_ms)
            .filter(|due| *due > 0)
            .min()
    }
}
