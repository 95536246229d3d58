//! Fetches the rows that blocked envelopes wait for, and reports each dependency's failure (STR-073, STR-075, STR-076).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::{Bytes, SequenceId, Topic, TopicKind};

use super::{CallFailure, ConnectionState, TopicEngine};
use crate::position::dependency::{Dependency, ReferenceWaits};
use crate::position::place::Received;
use crate::position::processing::progress;
use crate::position::processor::{Block, IdentityReference, Processor};
use crate::position::store::TopicStore;
use crate::receiver::QueryId;

/// The pause before a missing dependency is requested again, or its failure is reported again, in milliseconds.
/// The receiver drops a request after a refusal or a rewind, and when a sync of the same topic gives up.
const REQUEST_AGAIN_MS: u64 = 5_000;

/// How long a successful query shows that the connection is healthy, in milliseconds.
const HEALTHY_AFTER_ANSWER_MS: u64 = 1_000;

/// An envelope that may wait: one welcome, or the head of any other topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Parent {
    pub topic: Topic,
    welcome: Option<SequenceId>,
}

impl Parent {
    pub fn new(topic: Topic, sequence_id: Option<SequenceId>) -> Self {
        Self { topic, welcome: sequence_id.filter(|_| topic.kind() == TopicKind::Welcome) }
    }

    /// Whether it is a welcome of `topic` that the ascending list `open` lacks.
    pub fn is_resolved(&self, topic: &Topic, open: &[SequenceId]) -> bool {
        self.topic == *topic && self.welcome.is_some_and(|at| open.binary_search(&at).is_err())
    }
}

#[derive(Debug)]
struct Reported {
    at_ms: u64,
    is_retryable: bool,
}

/// Nothing here is durable. After a restart, the pending envelopes name their dependencies again.
#[derive(Debug, Default)]
pub(super) struct Dependencies {
    pub waits: ReferenceWaits,
    /// The latest failures that the driver has not taken yet.
    pub failures: BTreeMap<Dependency, CallFailure>,
    needs: BTreeMap<Parent, Dependency>,
    /// When each dependency was last requested. The receiver bounds the queries in flight.
    requested: BTreeMap<Dependency, u64>,
    reported: BTreeMap<Dependency, Reported>,
    healthy_until_ms: u64,
}

const fn reference_of(needed: &Dependency) -> IdentityReference {
    IdentityReference { inbox: needed.topic, at: needed.through }
}

impl Dependencies {
    pub fn handle_received(&mut self, topic: Topic, received: Received) {
        self.requested.retain(|needed, _| needed.topic != topic || needed.through > received.sequence_id());
    }

    /// A query of these topics failed.
    pub fn handle_failure(&mut self, topics: &[Topic], failure: &CallFailure, now_ms: u64) {
        let is_retryable = failure.is_retryable();
        for needed in self.needs.values().filter(|needed| topics.contains(&needed.topic)) {
            if !is_retryable {
                // A refused query does not show that an identity update is absent (STR-074).
                self.waits.settle(&reference_of(needed));
            }
            let last = self.reported.get(needed).filter(|last| last.is_retryable == is_retryable);
            if last.is_none_or(|last| now_ms.saturating_sub(last.at_ms) >= REQUEST_AGAIN_MS) {
                self.reported.insert(*needed, Reported { at_ms: now_ms, is_retryable });
                self.failures.insert(*needed, failure.clone());
            }
        }
    }

    /// The topics that wait for an identity update whose own topic is neither refused nor blocked.
    pub fn awaiting_identities(&self, blocked: &BTreeMap<Topic, Block>) -> BTreeSet<Topic> {
        let can_end = |needed: &Dependency| {
            let is_refused = self.reported.get(needed).is_some_and(|last| !last.is_retryable);
            needed.topic.kind() == TopicKind::Identity && !is_refused && !blocked.contains_key(&needed.topic)
        };
        self.needs.iter().filter(|(_, needed)| can_end(needed)).map(|(parent, _)| parent.topic).collect()
    }
}

impl<S: TopicStore, P: Processor> TopicEngine<S, P> {
    /// The next dependency whose query failed, with the cause (STR-075). Its envelope stays blocked.
    ///
    /// [`CallFailure::is_retryable`] tells a transient failure from a permanent one.
    pub fn poll_dependency_failure(&mut self) -> Option<(Dependency, CallFailure)> {
        self.dependencies.failures.pop_first()
    }

    /// Whether the time from now on counts toward the wait for an identity update (STR-076).
    pub(super) fn is_healthy(&self, now_ms: u64) -> bool {
        let is_reachable = self.is_streaming() || now_ms < self.dependencies.healthy_until_ms;
        is_reachable && !self.receiver.are_queries_failing()
    }

    fn is_streaming(&self) -> bool {
        self.catch_up.connection() == ConnectionState::Connected && !self.catch_up.topics().is_empty()
    }

    pub(super) fn handle_page(&mut self, query: QueryId, page: Bytes, now_ms: u64) {
        let topics = self.receiver.topics_of(query);
        match self.receiver.judge_page(query, Some(page), now_ms) {
            Some(refused) => self.dependencies.handle_failure(&topics, &CallFailure::Refused(refused), now_ms),
            None => self.dependencies.healthy_until_ms = now_ms.saturating_add(HEALTHY_AFTER_ANSWER_MS),
        }
    }

    /// A refusal does not say which topic caused it, so each dependency of a shared query is queried alone.
    /// Returns whether such queries follow.
    pub(super) fn split_refused_query(&mut self, query: QueryId, failure: &CallFailure, now_ms: u64) -> bool {
        let mut topics = self.receiver.topics_of(query);
        if topics.len() < 2 || failure.is_retryable() || failure.suggests_splitting() {
            return false;
        }
        topics.retain(|topic| self.dependencies.needs.values().any(|needed| needed.topic == *topic));
        if topics.is_empty() {
            return false;
        }
        self.receiver.split_query(query, &topics, now_ms);
        true
    }

    /// Records a parent's dependency. Its previous one ends, unless another parent shares it.
    pub(super) fn set_dependency(&mut self, parent: Parent, needed: Option<Dependency>) {
        let dependencies = &mut self.dependencies;
        let previous = match needed {
            Some(needed) => dependencies.needs.insert(parent, needed),
            None => dependencies.needs.remove(&parent),
        };
        let Some(previous) = previous.filter(|_| previous != needed) else { return };
        if dependencies.needs.values().any(|other| *other == previous) {
            return;
        }
        dependencies.waits.settle(&reference_of(&previous));
        dependencies.reported.remove(&previous);
        dependencies.failures.remove(&previous);
        if dependencies.requested.remove(&previous).is_some() {
            self.receiver.give_up(&previous.topic);
        }
    }

    /// Ends the dependencies of the welcomes that any tab has resolved.
    pub(super) fn release_welcomes(&mut self, topic: &Topic, open: &[SequenceId]) {
        let parents = self.dependencies.needs.keys().copied();
        let resolved: Vec<_> = parents.filter(|parent| parent.is_resolved(topic, open)).collect();
        for parent in resolved {
            self.set_dependency(parent, None);
        }
        self.pointers.release(topic, open);
    }

    /// Fetches the rows that a block waits for.
    pub(super) async fn request_dependency(&mut self, block: Block, now_ms: u64) -> Result<(), StoreError> {
        let Some(needed) = Dependency::of(&block) else { return Ok(()) };
        if let Block::Identity(reference) = block {
            self.dependencies.waits.require(reference);
        }
        let requested_at_ms = self.dependencies.requested.get(&needed);
        if requested_at_ms.is_some_and(|at_ms| now_ms.saturating_sub(*at_ms) < REQUEST_AGAIN_MS) {
            return Ok(());
        }
        self.dependencies.requested.insert(needed, now_ms);
        self.work.turns.wake(needed.topic);
        let stored = progress(&self.store, &needed.topic).await?;
        let mut through = needed.through;
        if let Block::Identity(reference) = block {
            let is_passed = stored.processed.is_some_and(|processed| processed.sequence_id() >= through);
            if !is_passed && stored.pending > 0 {
                // The update may be among the rows that are not processed yet (STR-074).
                self.dependencies.waits.settle(&reference);
            } else if is_passed && !self.is_streaming() {
                // No row is missing, but only a query can show that the connection is healthy.
                let next = stored.received.sequence_id().get().saturating_add(1);
                through = SequenceId::new(next).unwrap_or(SequenceId::MAX);
            }
        }
        self.receiver.fetch(&[((needed.topic, stored.received), through)], now_ms);
        Ok(())
    }
}
