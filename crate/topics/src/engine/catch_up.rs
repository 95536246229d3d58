//! How far what is followed is: a snapshot at any time, and what left the scope unfinished (STR-013, STR-025).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use remuda_streaming::{SequenceId, Target, Topic};

use crate::position::place::{Processed, Received};
use crate::position::processing::{Progress, Step};
use crate::position::processor::Block;

/// The connection to the backend. It says nothing of what is processed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ConnectionState {
    /// Nothing has started yet.
    #[default]
    Connecting,
    /// The streams that are wanted are there.
    Connected,
    /// One broke off, and is opened again.
    Reconnecting,
    /// The backend blames the request.
    Failed,
}

/// What a topic still has to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Processing {
    /// Something, and it goes on.
    Pending,
    /// Nothing up to its target.
    Complete,
    /// Its head waits for this.
    Blocked(Block),
}

/// One topic of the scope.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicStatus {
    /// H of its registration; `None` while that is pending.
    pub target: Option<Target>,
    /// F.
    pub received: Received,
    /// P; `None` of a welcome topic.
    pub processed: Option<Processed>,
    /// No welcome before this place is unresolved; `None`: none is at all.
    pub unresolved: Option<SequenceId>,
    blocked: Option<Block>,
    /// This installation was removed: its removal completes what it owed (STR-086).
    is_left: bool,
}

impl TopicStatus {
    /// How far it is. Without a target nothing is complete.
    pub fn processing(&self) -> Processing {
        let is_reached = self.target.is_some_and(|target| match self.processed {
            Some(processed) => target.is_reached_by(processed.sequence_id()),
            None => {
                target.is_reached_by(self.received.sequence_id())
                    && self.unresolved.is_none_or(|open| open > target.through())
            }
        });
        match (is_reached || self.is_left, self.blocked) {
            // A row beyond the target also stops every later message of its group.
            (true, Some(block)) if self.processed.is_some() && !self.is_left => Processing::Blocked(block),
            (true, _) => Processing::Complete,
            (false, Some(block)) => Processing::Blocked(block),
            (false, None) => Processing::Pending,
        }
    }
}

/// The scope in numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Topics.
    pub topics: usize,
    /// Those with an active registration.
    pub active: usize,
    /// Those that are processed through their target.
    pub complete: usize,
    /// Those whose head waits for something.
    pub blocked: usize,
    /// Whether the scope is known in full, and no registration is pending (STR-025).
    pub is_settled: bool,
}

impl Summary {
    /// Whether everything is complete and nothing is pending.
    pub const fn is_caught_up(&self) -> bool {
        self.is_settled && self.complete == self.topics
    }
}

/// The current scope.
#[derive(Clone, Debug, Default)]
pub struct CatchUp {
    generation: u64,
    connection: ConnectionState,
    is_settled: bool,
    topics: BTreeMap<Topic, TopicStatus>,
    /// The topics whose target was captured since the connection last broke.
    registered: BTreeSet<Topic>,
}

impl CatchUp {
    /// What is durable of a scope, where nobody here has a connection.
    pub fn durable(scope: Vec<(Topic, Progress)>) -> Self {
        let mut catch_up = Self::default();
        catch_up.set_scope(scope);
        catch_up
    }

    /// Rises with every change of the scope.
    pub const fn generation(&self) -> u64 {
        self.generation
    }

    /// The connection.
    pub const fn connection(&self) -> ConnectionState {
        self.connection
    }

    /// Every topic.
    pub const fn topics(&self) -> &BTreeMap<Topic, TopicStatus> {
        &self.topics
    }

    /// The scope in numbers.
    pub fn summary(&self) -> Summary {
        let is_settled = self.is_settled && (self.connection == ConnectionState::Connected || self.topics.is_empty());
        let mut summary = Summary { topics: self.topics.len(), is_settled, ..Summary::default() };
        for status in self.topics.values() {
            summary.active += usize::from(status.target.is_some());
            match status.processing() {
                Processing::Complete => summary.complete += 1,
                Processing::Blocked(_) => summary.blocked += 1,
                Processing::Pending => {}
            }
        }
        summary
    }

    /// Replaces the scope; returns what left it unfinished. What stays keeps its target: it does not begin again.
    pub(super) fn set_scope(&mut self, scope: Vec<(Topic, Progress)>) -> Vec<(Topic, TopicStatus)> {
        let mut before = core::mem::take(&mut self.topics);
        for (topic, progress) in scope {
            let known = before.remove(&topic);
            let status = TopicStatus {
                target: known.and_then(|known| known.target),
                received: progress.received,
                processed: progress.processed,
                unresolved: match known {
                    Some(known) => known.unresolved,
                    None if progress.processed.is_none() && progress.pending > 0 => Some(SequenceId::BEGINNING),
                    None => None,
                },
                blocked: known.and_then(|known| known.blocked),
                is_left: false,
            };
            self.topics.insert(topic, status);
        }
        self.generation = self.generation.saturating_add(1);
        self.registered.retain(|topic| self.topics.contains_key(topic));
        before.retain(|_, status| status.processing() != Processing::Complete);
        before.into_iter().collect()
    }

    pub(super) fn set_settled(&mut self, is_settled: bool) {
        self.is_settled = is_settled;
    }

    pub(super) fn clear_targets(&mut self) {
        self.topics.values_mut().for_each(|status| status.target = None);
    }

    pub(super) fn set_connection(&mut self, connection: ConnectionState) {
        self.connection = connection;
        self.registered.clear();
    }

    /// A reconnect captures new targets (STR-015). A stream that is replaced to change its topics raises none (STR-014).
    pub(super) fn handle_started(&mut self, targets: Vec<(Topic, Target)>) {
        self.connection = ConnectionState::Connected;
        for (topic, target) in targets {
            if let Some(status) = self.topics.get_mut(&topic) {
                let is_new = self.registered.insert(topic);
                // A lower target means that the rows up to the old one have expired.
                if is_new || status.target.is_none_or(|old| target.through() < old.through()) {
                    status.target = Some(target);
                }
            }
        }
    }

    pub(super) fn handle_received(&mut self, topic: &Topic, received: Received) {
        if let Some(status) = self.topics.get_mut(topic) {
            // What came lies behind what was there, and is looked at next.
            if status.processed.is_none() {
                status.unresolved.get_or_insert(status.received.sequence_id());
            }
            status.received = received;
        }
    }

    pub(super) fn handle_left(&mut self, topic: &Topic) {
        if let Some(status) = self.topics.get_mut(topic) {
            status.is_left = true;
        }
    }

    pub(super) fn handle_step(&mut self, topic: &Topic, step: &Step) {
        let Some(status) = self.topics.get_mut(topic) else { return };
        // A welcome topic has no P, whatever became of one welcome.
        status.processed = status.processed.map(|processed| step.processed().unwrap_or(processed));
        status.blocked = match step {
            Step::Blocked { block, .. } => Some(*block),
            _ => None,
        };
    }

    /// Whether we know of rows that are received and not processed.
    pub(super) fn is_behind(&self, topic: &Topic) -> bool {
        let behind = |status: &TopicStatus| {
            status.processed.is_some_and(|processed| processed.sequence_id() < status.received.sequence_id())
        };
        self.topics.get(topic).is_some_and(behind)
    }

    pub(super) fn handle_progress(&mut self, topic: &Topic, progress: &Progress) {
        if let Some(status) = self.topics.get_mut(topic) {
            (status.received, status.processed) = (progress.received, progress.processed);
        }
    }

    pub(super) fn handle_unresolved(&mut self, topic: &Topic, first: Option<SequenceId>) {
        if let Some(status) = self.topics.get_mut(topic) {
            status.unresolved = first;
        }
    }
}
