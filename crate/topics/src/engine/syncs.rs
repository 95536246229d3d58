//! Explicit syncs beside the streams: their targets are asked for, fetched at once, and measured (STR-040 to STR-044).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::method::Method;
use remuda_streaming::query::NewestQuery;
use remuda_streaming::{Bytes, SequenceId, Topic, TopicKind};

use super::checks::Ticket;
use super::{Asked, CallFailure, TopicEngine, TopicEvent};
use crate::position::interest::interests;
use crate::position::limits::ACTIVE_DATABASE_POLL_INTERVAL_MS;
use crate::position::obligation::{measure_all, Obligation};
use crate::position::processor::{Block, Processor};
use crate::position::store::TopicStore;
use crate::position::welcome::joined_through;
use crate::receiver::{QueryId, SyncOutcome, SyncRun};

/// Names a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SyncId(u64);

#[derive(Debug)]
struct Sync {
    run: SyncRun,
    /// Targets are not asked for before then: the last question had no answer.
    ask_at_ms: u64,
    /// For a strict processor: a position counts only after this check has compared it with the backend.
    checks: BTreeMap<Topic, Ticket>,
}

/// The syncs that are not over.
#[derive(Debug, Default)]
pub(super) struct Syncs {
    runs: BTreeMap<SyncId, Sync>,
    last_id: u64,
}

impl Syncs {
    /// Measures every topic again, and returns the targets to fetch.
    pub fn reopen(&mut self) -> Vec<(Topic, SequenceId)> {
        let mut wanted = Vec::new();
        for sync in self.runs.values_mut() {
            for (topic, target) in sync.run.targets().collect::<Vec<_>>() {
                sync.run.reopen(&topic);
                wanted.push((topic, target.through()));
            }
        }
        wanted
    }
}

impl<S: TopicStore, P: Processor> TopicEngine<S, P> {
    /// Begins a sync of these topics. [`TopicEvent::SyncEnded`] says what came of it.
    pub fn sync(&mut self, topics: impl IntoIterator<Item = Topic>, timeout_ms: Option<u64>, now_ms: u64) -> SyncId {
        self.syncs.last_id = self.syncs.last_id.saturating_add(1);
        let id = SyncId(self.syncs.last_id);
        let topics: Vec<_> = topics.into_iter().collect();
        let mut checks = BTreeMap::new();
        if self.processor.is_strict() {
            let ticket = self.checks.request_for_sync(topics.iter().copied());
            checks.extend(topics.iter().map(|topic| (*topic, ticket)));
        }
        self.pointers.retry(&topics);
        let run = SyncRun::start(topics, now_ms, timeout_ms);
        self.syncs.runs.insert(id, Sync { run, ask_at_ms: 0, checks });
        self.wake();
        id
    }

    /// Ends a sync. What was committed stays.
    pub fn cancel_sync(&mut self, id: SyncId) {
        if let Some(sync) = self.syncs.runs.remove(&id) {
            self.end_sync(id, sync.run.cancel());
        }
    }

    pub(super) async fn handle_targets(
        &mut self,
        id: SyncId,
        query: NewestQuery,
        answer: Result<Bytes, CallFailure>,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        let Some(sync) = self.syncs.runs.get_mut(&id) else { return Ok(()) };
        if let Err(failure) = answer {
            if !sync.run.handle_failure(&query, &failure) {
                sync.ask_at_ms = now_ms.saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS);
                self.out.tell(TopicEvent::CallFailed(failure));
            }
            self.wake();
            return Ok(());
        }
        match sync.run.handle_newest(query, answer.ok()) {
            Ok(targets) => {
                let wanted: Vec<_> = targets.iter().map(|(topic, target)| (*topic, target.through())).collect();
                self.fetch(&wanted, now_ms).await?;
                self.wake();
            }
            Err(refused) => {
                sync.ask_at_ms = now_ms.saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS);
                self.out.tell(TopicEvent::AnswerRefused(refused));
            }
        }
        Ok(())
    }

    pub(super) fn handle_query_failure(&mut self, query: QueryId, failure: CallFailure, now_ms: u64) {
        if self.split_refused_query(query, &failure, now_ms) {
            return;
        }
        let topics = self.receiver.topics_of(query);
        let Some(abandoned) = self.receiver.handle_query_failure(query, &failure, now_ms) else { return };
        self.dependencies.handle_failure(&topics, &failure, now_ms);
        self.out.tell(TopicEvent::CallFailed(failure));
        // A stream may still deliver what the query could not.
        let streamed = self.receiver.active_topics();
        for topic in abandoned.into_iter().filter(|topic| !streamed.contains(topic)) {
            self.syncs.runs.values_mut().for_each(|sync| sync.run.refuse(topic));
        }
    }

    /// The blocked topics that a sync still waits for.
    async fn resolving_topics(&self) -> Result<BTreeSet<Topic>, StoreError> {
        let mut topics = BTreeSet::new();
        if !self.is_owner {
            // This engine ends with its sync, and the owner counts healthy time only for followed topics (STR-076).
            topics = self.dependencies.awaiting_identities(&self.work.blocked);
        }
        if !topics.is_empty() {
            for (followed, _) in interests(&self.store).await? {
                topics.remove(&followed);
            }
        }
        topics.extend(self.pointers.unanswered());
        Ok(topics)
    }

    /// Asks for targets, measures, and ends what is over.
    pub(super) async fn look_at_syncs(&mut self, now_ms: u64) -> Result<(), StoreError> {
        let resolving = self.resolving_topics().await?;
        let mut over = Vec::new();
        for (id, sync) in &mut self.syncs.runs {
            while let Some(query) = (now_ms >= sync.ask_at_ms).then(|| sync.run.poll_newest()).flatten() {
                let message = query.to_bytes();
                self.out.call(Asked::Targets(*id, query), Method::QueryNewest, message);
            }
            let mut joined = Vec::new();
            for (topic, obligation) in measure_all(&self.store, &sync.run.open()).await? {
                let is_checked = sync.checks.get(&topic).is_none_or(|at| self.checks.head(&topic, *at).is_some());
                if obligation == Obligation::Complete && !is_checked {
                    continue;
                }
                let welcomes = sync.run.target(&topic).filter(|_| topic.kind() == TopicKind::Welcome);
                let is_received = |through| match &obligation {
                    Obligation::Complete => true,
                    Obligation::Unfinished { received, .. } => received.sequence_id() >= through,
                };
                if let Some(target) = welcomes.filter(|target| is_received(target.through())) {
                    let groups = joined_through(&self.store, &topic, target.through()).await?;
                    let is_last_look = obligation == Obligation::Complete;
                    joined.extend(groups.into_iter().map(|group| (group, is_last_look)));
                }
                if let Obligation::Unfinished { target, received, .. } = &obligation {
                    if target.is_reached_by(received.sequence_id()) {
                        self.work.turns.wake(topic);
                    }
                }
                // The wait for a prefix ends by itself, unless that group is blocked too.
                let lasts = |block: &Block| match block {
                    Block::GroupPrefix { group, .. } if self.processor.is_strict() => {
                        self.work.blocked.contains_key(group)
                    }
                    _ => true,
                };
                let is_resolving = resolving.contains(&topic) && now_ms < sync.run.deadline_ms();
                let block = self.work.blocked.get(&topic).copied().filter(|block| !is_resolving && lasts(block));
                sync.run.handle_measured(&topic, obligation, block);
            }
            // Any tab may have installed them, also before the target was known (STR-041).
            for (group, is_last_look) in joined {
                sync.run.enroll(group);
                if is_last_look {
                    sync.run.reopen(&group);
                    self.check_at_ms = 0;
                }
            }
            if let Some(outcome) = sync.run.poll_outcome(now_ms) {
                over.push((*id, outcome));
            }
        }
        for (id, outcome) in over {
            self.syncs.runs.remove(&id);
            self.end_sync(id, outcome);
        }
        Ok(())
    }

    fn end_sync(&mut self, id: SyncId, outcome: SyncOutcome) {
        if let SyncOutcome::Incomplete(unfinished) = &outcome {
            // Another run that wants the same asks again.
            for topic in unfinished.iter().map(|unfinished| unfinished.topic) {
                let is_wanted = self.syncs.runs.values().any(|sync| sync.run.target(&topic).is_some());
                if !is_wanted {
                    self.receiver.give_up(&topic);
                }
                if !self.syncs.runs.values().any(|sync| sync.checks.contains_key(&topic)) {
                    self.checks.withdraw(&topic);
                }
            }
        }
        self.out.tell(TopicEvent::SyncEnded(id, outcome));
    }
}
