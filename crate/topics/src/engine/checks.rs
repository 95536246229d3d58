//! For a strict processor: samples a topic's head, and checks that the backend still has the row at our cursor.
//!
//! A missing row has expired, lags on a replica, or was lost in a restore. The three look alike, and reading again is safe in each.
//! The cursor therefore returns to the newest stored mark that the backend still has.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::bound::MAX_NEWEST_TOPICS;
use remuda_streaming::method::Method;
use remuda_streaming::query::{NewestQuery, OrderedQuery};
use remuda_streaming::{Bytes, SequenceId, Topic, TopicKind};

use super::{Asked, CallFailure, CallId, TopicEngine, TopicEvent};
use crate::position::limits::{ACTIVE_DATABASE_POLL_INTERVAL_MS, MAX_DEPENDENCY_REQUESTS};
use crate::position::processor::Processor;
use crate::position::rewind::{marks, rewind, Mark, Rewind};
use crate::position::store::TopicStore;

/// A call without an answer is repeated after this long, in milliseconds.
const CALL_TIMEOUT_MS: u64 = 30_000;
/// How often a rewind waits for pending rows. A topic that stays blocked retains its position.
const MAX_WAITS: u32 = 40;

/// Orders requests for heads. A head satisfies every ticket that was issued before it was asked for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket(u64);

#[derive(Debug, Default)]
struct Check {
    ticket: Ticket,
    /// The marks that the backend may still have, ascending.
    marks: Vec<Mark>,
    /// Whether the backend lacks the mark at the cursor.
    has_lost: bool,
    /// Whether the backend has the last of `marks`, or there is none.
    is_decided: bool,
    head: Option<SequenceId>,
    call: Option<CallId>,
    due_at_ms: u64,
    failures: u32,
    waits: u32,
}

impl Check {
    /// Takes what the backend has at the last mark.
    fn compare(&mut self, row: Option<(SequenceId, Option<&[u8; 32]>)>) {
        self.is_decided = self.marks.last().is_none_or(|mark| row.is_some_and(|(at, hash)| mark.is(at, hash)));
        if !self.is_decided {
            self.marks.pop();
            (self.has_lost, self.is_decided) = (true, self.marks.is_empty());
        }
    }
}

/// The checks of one engine.
#[derive(Debug, Default)]
pub(super) struct Checks {
    last_ticket: Ticket,
    wanted: BTreeSet<Topic>,
    /// The latest request of each topic that cannot be withdrawn.
    required: BTreeMap<Topic, Ticket>,
    running: BTreeMap<Topic, Check>,
    heads: BTreeMap<Topic, (Ticket, SequenceId)>,
    /// The check of each streamed topic since the connection last broke.
    of_connection: BTreeMap<Topic, Ticket>,
    /// How often the number of topics in one call was halved.
    halvings: u32,
}

impl Checks {
    /// Asks for fresh heads.
    pub fn request(&mut self, topics: impl IntoIterator<Item = Topic> + Clone) -> Ticket {
        let ticket = self.request_for_sync(topics.clone());
        self.required.extend(topics.into_iter().map(|topic| (topic, ticket)));
        ticket
    }

    /// Ends the check of a topic that no sync waits for, unless a stream, a send or a welcome does.
    pub fn withdraw(&mut self, topic: &Topic) {
        if self.required.get(topic).is_none_or(|ticket| self.head(topic, *ticket).is_some()) {
            self.wanted.remove(topic);
            self.running.remove(topic);
        }
    }

    /// As [`Self::request`], but [`Self::withdraw`] may end it.
    pub fn request_for_sync(&mut self, topics: impl IntoIterator<Item = Topic>) -> Ticket {
        self.wanted.extend(topics);
        self.last_ticket.0 = self.last_ticket.0.saturating_add(1);
        self.last_ticket
    }

    /// The head of a topic, once a check for `ticket` has ended.
    pub fn head(&self, topic: &Topic, ticket: Ticket) -> Option<SequenceId> {
        self.heads.get(topic).filter(|(sampled, _)| *sampled >= ticket).map(|(_, head)| *head)
    }

    /// A stream started. Its new topics are checked, and failed calls are repeated now.
    pub fn handle_started(&mut self, topics: impl Iterator<Item = Topic>) {
        let new: Vec<_> = topics.filter(|topic| !self.of_connection.contains_key(topic)).collect();
        let ticket = self.request(new.iter().copied());
        self.of_connection.extend(new.into_iter().map(|topic| (topic, ticket)));
        self.handle_online();
    }

    pub fn handle_online(&mut self) {
        self.running.values_mut().filter(|check| check.call.is_none()).for_each(|check| check.due_at_ms = 0);
    }

    pub fn handle_disconnected(&mut self) {
        self.of_connection.clear();
    }

    /// Whether every streamed topic was checked on this connection.
    pub fn is_connection_checked(&self) -> bool {
        let is_checked = |topic: &Topic| self.of_connection.get(topic).is_none_or(|at| self.head(topic, *at).is_some());
        self.wanted.iter().chain(self.running.keys()).all(is_checked)
    }

    fn has_room(&self) -> bool {
        let calls: BTreeSet<_> = self.running.values().filter_map(|check| check.call).collect();
        calls.len() < MAX_DEPENDENCY_REQUESTS
    }

    pub fn wake_at(&self) -> Option<u64> {
        if self.wanted.iter().any(|topic| !self.running.contains_key(topic)) {
            return Some(0);
        }
        let has_room = self.has_room();
        let can_run = |check: &&Check| has_room || check.call.is_some() || check.is_decided;
        self.running.values().filter(can_run).map(|check| check.due_at_ms).min()
    }
}

impl<S: TopicStore, P: Processor> TopicEngine<S, P> {
    /// Advances the checks that are due. It runs before any receipt, so the marks are those from before a reconnect.
    pub(super) async fn check(&mut self, now_ms: u64) -> Result<(), StoreError> {
        let Checks { wanted, running, .. } = &mut self.checks;
        let new: Vec<_> = wanted.iter().filter(|topic| !running.contains_key(*topic)).copied().collect();
        for (topic, mut marks) in new.iter().zip(marks(&self.store, &new).await?) {
            // Snapshots of identities are stored by position, so those topics are never read again.
            marks.retain(|_| topic.kind() != TopicKind::Identity);
            running.insert(*topic, Check { marks, ..Check::default() });
        }
        let (mut headless, mut undecided, mut decided) = (Vec::new(), Vec::new(), Vec::new());
        for (topic, check) in running.iter_mut().filter(|(_, check)| check.due_at_ms <= now_ms) {
            check.call = None;
            match check.head {
                None => headless.push(*topic),
                Some(head) if check.is_decided => decided.push((*topic, head)),
                Some(_) => undecided.extend(check.marks.last().map(|mark| (*topic, mark.sequence_id))),
            }
        }
        for topics in headless.chunks((MAX_NEWEST_TOPICS >> self.checks.halvings).max(1)) {
            let Some(query) = NewestQuery::new(topics).ok().filter(|_| self.checks.has_room()) else { break };
            let message = query.to_bytes();
            let call = self.out.call(Asked::Heads(query), Method::QueryNewest, message);
            topics.iter().for_each(|topic| self.await_call(topic, call, now_ms));
        }
        for (topic, mark) in undecided {
            let query = OrderedQuery::new(&[(topic, mark.get().saturating_sub(1))], 1);
            let Some(query) = query.ok().filter(|_| self.checks.has_room()) else { break };
            let message = query.to_bytes();
            let call = self.out.call(Asked::Mark(topic, query), Method::Query, message);
            self.await_call(&topic, call, now_ms);
        }
        for (topic, head) in decided {
            match self.conclude(topic, head, now_ms).await {
                // Another tab wrote the topic. The check stays due.
                Ok(()) | Err(StoreError::Conflict) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn await_call(&mut self, topic: &Topic, call: CallId, now_ms: u64) {
        let Some(check) = self.checks.running.get_mut(topic) else { return };
        (check.call, check.due_at_ms) = (Some(call), now_ms.saturating_add(CALL_TIMEOUT_MS));
        if check.head.is_none() {
            check.ticket = self.checks.last_ticket;
            self.checks.wanted.remove(topic);
        }
    }

    async fn conclude(&mut self, topic: Topic, head: SequenceId, now_ms: u64) -> Result<(), StoreError> {
        let Some(check) = self.checks.running.get_mut(&topic) else { return Ok(()) };
        if check.has_lost {
            let to = check.marks.last().map_or(SequenceId::BEGINNING, |mark| mark.sequence_id);
            match rewind(&self.store, &topic, to).await? {
                Rewind::Pending if check.waits < MAX_WAITS => {
                    check.waits += 1;
                    check.due_at_ms = now_ms.saturating_add(ACTIVE_DATABASE_POLL_INTERVAL_MS);
                    self.work.turns.wake(topic);
                    return Ok(());
                }
                Rewind::Moved => self.out.tell(TopicEvent::Rewound(topic, to)),
                Rewind::Pending | Rewind::Needless => {}
            }
            check.has_lost = false;
        }
        let ticket = check.ticket;
        self.handle_sampled(topic, head, now_ms).await?;
        self.checks.running.remove(&topic);
        self.checks.heads.insert(topic, (ticket, head));
        self.out.tell(TopicEvent::CatchUp);
        self.wake();
        Ok(())
    }

    pub(super) fn handle_heads(
        &mut self,
        call: CallId,
        query: NewestQuery,
        answer: Result<Bytes, CallFailure>,
        now_ms: u64,
    ) {
        let count = query.topics().count();
        let heads = match answer.and_then(|message| query.heads(message).map_err(CallFailure::Refused)) {
            Ok(heads) => heads,
            Err(failure) if failure.suggests_splitting() && count > 1 => {
                while MAX_NEWEST_TOPICS >> self.checks.halvings >= count {
                    self.checks.halvings += 1;
                }
                let asked = self.checks.running.values_mut().filter(|check| check.call == Some(call));
                return asked.for_each(|check| check.due_at_ms = 0);
            }
            Err(failure) => return self.handle_check_failure(call, failure, now_ms),
        };
        for (topic, head) in heads {
            let Some(check) = self.checks.running.get_mut(&topic).filter(|it| it.call == Some(call)) else { continue };
            (check.call, check.due_at_ms, check.head) = (None, 0, Some(head.sequence_id));
            while !check.is_decided && check.marks.last().is_none_or(|mark| mark.sequence_id >= head.sequence_id) {
                check.compare(Some((head.sequence_id, head.message_hash.as_ref())));
            }
        }
    }

    pub(super) fn handle_mark(
        &mut self,
        call: CallId,
        (topic, query): (Topic, OrderedQuery),
        answer: Result<Bytes, CallFailure>,
        now_ms: u64,
    ) {
        let page = match answer.and_then(|message| query.answer(message).map_err(CallFailure::Refused)) {
            Ok(page) => page,
            Err(failure) => return self.handle_check_failure(call, failure, now_ms),
        };
        let Some(check) = self.checks.running.get_mut(&topic).filter(|it| it.call == Some(call)) else { return };
        (check.call, check.due_at_ms) = (None, 0);
        let row = page.prefixes.first().and_then(|prefix| prefix.rows().first());
        check.compare(row.map(|row| (row.sequence_id(), Some(row.message_hash()))));
    }

    /// Every failure is retried, because queued sends wait for the check.
    fn handle_check_failure(&mut self, call: CallId, failure: CallFailure, now_ms: u64) {
        let failures = self.checks.running.values().filter(|it| it.call == Some(call)).map(|it| it.failures).min();
        let Some(failures) = failures else { return };
        let due_at_ms = now_ms.saturating_add(self.sends.delay_ms(failures));
        for (topic, check) in self.checks.running.iter_mut().filter(|(_, check)| check.call == Some(call)) {
            self.dependencies.handle_failure(&[*topic], &failure, now_ms);
            (check.call, check.due_at_ms, check.failures) = (None, due_at_ms, failures.saturating_add(1));
        }
        self.out.tell(TopicEvent::CallFailed(failure));
    }
}
