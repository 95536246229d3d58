//! Whose head is attempted, and what a blocked one needs (STR-072 to STR-076, STR-080).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::cell::RefCell;

use remuda_position::StoreError;
use remuda_streaming::{SequenceId, Topic, TopicKind};

use super::checks::Ticket;
use super::dependencies::Parent;
use super::pointers::WelcomeProcessor;
use super::{TopicEngine, TopicEvent};
use crate::position::dependency::Dependency;
use crate::position::limits::MAX_ATTEMPTS;
use crate::position::processing::{process_all, progress, Step};
use crate::position::processor::{Block, Processor};
use crate::position::recent::Recent;
use crate::position::store::TopicStore;
use crate::position::turns::ProcessingTurns;
use crate::position::welcome::{process_welcomes, unresolved};

/// What is being processed. Nothing of it is durable: the database says it again.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub turns: ProcessingTurns,
    pub blocked: BTreeMap<Topic, Block>,
    /// The welcomes of each topic that this round has not attempted yet.
    rounds: BTreeMap<Topic, VecDeque<SequenceId>>,
    joined_at_ms: u64,
    /// By group and anchor: the head that a waiting welcome has asked for.
    prefixes: BTreeMap<(Topic, SequenceId), Ticket>,
}

impl Work {
    /// Whether a welcome was installed so recently that more are likely to follow.
    pub fn is_joining(&self, now_ms: u64) -> bool {
        let has_more = self.rounds.values().any(|round| !round.is_empty());
        now_ms.saturating_sub(self.joined_at_ms) < if has_more { 2_000 } else { 200 }
    }

    /// Whether a welcome waits for the rows of this group.
    pub fn awaits_prefix(&self, group: &Topic) -> bool {
        self.prefixes.keys().any(|(awaited, _)| awaited == group)
    }

    /// Who waits for rows of this topic.
    fn parents_of(&self, topic: &Topic) -> Vec<Topic> {
        let waits = |block: &Block| Dependency::of(block).is_some_and(|needed| needed.topic == *topic);
        self.blocked.iter().filter(|(_, block)| waits(block)).map(|(parent, _)| *parent).collect()
    }
}

impl<S: TopicStore, P: Processor> TopicEngine<S, P> {
    /// Attempts envelopes of the topics whose turn it is: many of each where few have any, all in one commit.
    pub(super) async fn attempt(&mut self, now_ms: u64) -> Result<(), StoreError> {
        let (mut topics, mut welcomes) = (Vec::new(), None);
        while topics.len() < MAX_ATTEMPTS && welcomes.is_none() {
            match self.work.turns.poll(now_ms) {
                Some(topic) if topic.kind() == TopicKind::Welcome => welcomes = Some(topic),
                Some(topic) => topics.push(topic),
                None => break,
            }
        }
        if !topics.is_empty() {
            let invalid = self.dependencies.waits.invalid();
            let steps = process_all(&Recent(&self.store), &self.processor, &topics, &invalid).await;
            self.handle_steps(&topics, steps, now_ms).await?;
        }
        if let Some(topic) = welcomes {
            let steps = self.attempt_welcomes(&topic, now_ms).await;
            self.handle_steps(&[topic], steps.map(|steps| alloc::vec![steps]), now_ms).await?;
            self.query_destinations(now_ms);
            if self.work.rounds.get(&topic).is_some_and(|round| !round.is_empty()) {
                // Only the end of a round waits.
                self.work.turns.wake(topic);
            }
        }
        Ok(())
    }

    /// Takes what became of each topic's envelopes. The last one says how it goes on.
    pub(super) async fn handle_steps(
        &mut self,
        topics: &[Topic],
        steps: Result<Vec<Vec<Step>>, StoreError>,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        match steps {
            Ok(steps) => {
                let waits = |step: &Step| matches!(step, Step::Blocked { .. } | Step::Retry { .. });
                if !steps.iter().flatten().all(waits) {
                    self.out.tell(TopicEvent::Progress);
                }
                let delivers = |step: &Step| {
                    matches!(step, Step::Applied { messages: 1.., .. } | Step::Joined { messages: 1.., .. })
                };
                if steps.iter().flatten().any(delivers) {
                    self.out.tell(TopicEvent::Messages);
                }
                for (topic, steps) in topics.iter().zip(steps) {
                    self.work.turns.handle_step(*topic, steps.last(), now_ms);
                    for step in &steps {
                        self.handle_step(*topic, step, now_ms).await?;
                    }
                }
                Ok(())
            }
            Err(error) => {
                topics.iter().for_each(|topic| self.work.turns.handle_step(*topic, None, now_ms));
                // Another tab is faster: a fresh check finds what is left.
                if error == StoreError::Conflict {
                    Ok(())
                } else {
                    Err(error)
                }
            }
        }
    }

    /// Attempts the next welcomes of this round. One that waits hinders none behind it.
    async fn attempt_welcomes(&mut self, topic: &Topic, now_ms: u64) -> Result<Vec<Step>, StoreError> {
        if self.work.rounds.get(topic).is_none_or(VecDeque::is_empty) {
            let open = unresolved(&self.store, topic, SequenceId::MAX).await?;
            if self.catch_up.topics().get(topic).is_some_and(|status| status.unresolved != open.first().copied()) {
                // This tab or another one may have joined a group.
                (self.is_scope_stale, self.check_at_ms) = (true, 0);
            }
            if open.is_empty() {
                self.work.prefixes.clear();
                self.work.blocked.remove(topic);
            }
            self.catch_up.handle_unresolved(topic, open.first().copied());
            self.release_welcomes(topic, &open);
            self.work.rounds.insert(*topic, open.into());
        }
        let round = self.work.rounds.entry(*topic).or_default();
        let (Some(&first), Some(&last)) = (round.front(), round.back()) else { return Ok(alloc::vec![Step::Idle]) };
        let head = |(key, ticket): (&(Topic, SequenceId), &Ticket)| Some((*key, self.checks.head(&key.0, *ticket)?));
        let heads = self.work.prefixes.iter().filter_map(head).collect();
        let processor = WelcomeProcessor {
            inner: &self.processor,
            pointers: RefCell::new(&mut self.pointers),
            invalid: self.dependencies.waits.invalid(),
        };
        let steps = process_welcomes(&self.store, &processor, topic, first..=last, &heads, now_ms).await?;
        let through = steps.last().map_or(last, |(at, _)| *at);
        round.retain(|at| *at > through);
        Ok(steps.into_iter().map(|(_, step)| step).collect())
    }

    async fn handle_step(&mut self, topic: Topic, step: &Step, now_ms: u64) -> Result<(), StoreError> {
        let moved = matches!(step, Step::Applied { .. } | Step::Joined { .. } | Step::Rejected { .. });
        self.catch_up.handle_step(&topic, step);
        self.out.tell(TopicEvent::CatchUp);
        let needed = match step {
            Step::Blocked { block, .. } => Dependency::of(block),
            _ => None,
        };
        self.set_dependency(Parent::new(topic, sequence_id_of(step)), needed);
        if moved {
            self.work.blocked.remove(&topic);
            self.work.parents_of(&topic).into_iter().for_each(|parent| self.work.turns.wake(parent));
            self.sends.wake(&topic, now_ms);
        } else if matches!(step, Step::Idle) {
            self.sends.wake_awaiting(&topic, now_ms);
        }
        // A topic is also idle after another tab has processed its rows.
        if (moved || matches!(step, Step::Idle)) && core::mem::take(&mut self.waits_for_room) {
            self.receiver.handle_capacity(now_ms);
        }
        match step {
            Step::Joined { group, .. } => {
                self.is_scope_stale = true;
                // It is followed since, and may have rows already.
                self.work.turns.wake(*group);
                self.work.joined_at_ms = now_ms;
                self.sends.wake(group, now_ms);
                self.wake();
            }
            // A group that was left is followed no longer; one that is not joined waits for its welcome.
            Step::Inactive if progress(&self.store, &topic).await?.inactive => {
                self.catch_up.handle_left(&topic);
                self.wake();
            }
            Step::Blocked { block, .. } => self.need(topic, *block, now_ms).await?,
            // Another tab did what was left of it.
            Step::Idle if self.catch_up.is_behind(&topic) => {
                let progress = progress(&self.store, &topic).await?;
                self.catch_up.handle_progress(&topic, &progress);
            }
            _ => {}
        }
        Ok(())
    }

    /// Asks for what a head waits for.
    async fn need(&mut self, topic: Topic, block: Block, now_ms: u64) -> Result<(), StoreError> {
        self.work.blocked.insert(topic, block);
        if let (Block::GroupPrefix { group, through }, true) = (block, self.processor.is_strict()) {
            // The anchor may not exist, so the group is fetched through its head instead.
            self.work.prefixes.entry((group, through)).or_insert_with(|| self.checks.request([group]));
            return Ok(());
        }
        self.request_dependency(block, now_ms).await
    }
}

const fn sequence_id_of(step: &Step) -> Option<SequenceId> {
    match step {
        Step::Applied { sequence_id, .. }
        | Step::Joined { sequence_id, .. }
        | Step::Rejected { sequence_id, .. }
        | Step::Blocked { sequence_id, .. }
        | Step::Retry { sequence_id } => Some(*sequence_id),
        Step::Idle | Step::Inactive => None,
    }
}
