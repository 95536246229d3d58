//! What was fetched and is not durable yet: bounded, and offered topic by topic in turns (STR-063, STR-066).

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use remuda_streaming::{OrderedPrefix, SequenceId, Topic, TopicKind};

use crate::position::limits::{MAX_ADMISSION, MAX_FETCHED};

/// Prefixes by topic, in the order in which they came.
///
/// A topic with something to offer is in one queue, once: it is ready, or it waits with its kind; or it is paused alone.
#[derive(Debug, Default)]
pub struct Inbox {
    waiting: BTreeMap<Topic, VecDeque<OrderedPrefix>>,
    /// Topics whose turn comes in this order.
    ready: VecDeque<Topic>,
    /// Topics that wait for capacity of their own.
    paused: BTreeSet<Topic>,
    /// Kinds whose shared capacity is used up: none of their topics is offered.
    full: BTreeSet<TopicKind>,
    /// Topics of such kinds whose turn would have come, in this order.
    held: VecDeque<Topic>,
    rows: usize,
    bytes: usize,
}

impl Inbox {
    /// Whether more may be fetched. The message that is being read may exceed the bound, and is the last.
    pub fn has_room(&self) -> bool {
        self.rows < MAX_FETCHED.rows && self.bytes < MAX_FETCHED.bytes
    }

    /// Whether rows of this topic wait here.
    pub fn holds(&self, topic: &Topic) -> bool {
        self.waiting.contains_key(topic)
    }

    /// Whether the store has no room for this topic or its kind.
    pub fn is_paused(&self, topic: &Topic) -> bool {
        self.paused.contains(topic) || self.full.contains(&topic.kind())
    }

    /// Whether a topic has something to offer.
    pub fn is_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Takes what a source served.
    pub fn offer(&mut self, prefixes: Vec<OrderedPrefix>) {
        for prefix in prefixes {
            self.count(&prefix);
            self.queue(prefix.topic()).push_back(prefix);
        }
    }

    /// The first rows of each topic whose turn it is, as much as one transaction takes. What follows it waits for the next.
    pub fn take_batch(&mut self) -> Vec<OrderedPrefix> {
        let (mut batch, mut rows, mut bytes) = (Vec::new(), 0, 0);
        for _ in 0..self.ready.len() {
            if rows >= MAX_ADMISSION.rows || bytes >= MAX_ADMISSION.bytes {
                break;
            }
            let Some(topic) = self.ready.pop_front() else { break };
            if self.full.contains(&topic.kind()) {
                self.held.push_back(topic);
                continue;
            }
            let Some(queue) = self.waiting.get_mut(&topic) else { continue };
            let first = take_joined(queue, MAX_ADMISSION.rows - rows);
            if queue.is_empty() {
                self.waiting.remove(&topic);
            } else {
                self.ready.push_back(topic);
            }
            if let Some(prefix) = first {
                self.uncount(&prefix);
                rows += prefix.rows().len();
                bytes += prefix.byte_count();
                batch.push(prefix);
            }
        }
        batch
    }

    /// Puts back what was not taken, in front of what came later.
    pub fn give_back(&mut self, prefixes: impl IntoIterator<Item = OrderedPrefix>) {
        for prefix in prefixes {
            self.count(&prefix);
            self.queue(prefix.topic()).push_front(prefix);
        }
    }

    /// Puts back what had no room, and offers nothing of its topic until there is some. The others go on.
    pub fn pause(&mut self, topic: Topic, rest: Option<OrderedPrefix>) {
        self.paused.insert(topic);
        self.forget_turn(&topic);
        self.give_back(rest);
    }

    /// Offers nothing of a kind until there is room; answers whether it is news that there is none.
    pub fn pause_kind(&mut self, kind: TopicKind) -> bool {
        self.full.insert(kind)
    }

    /// There may be room again: every topic gets a turn, those first whose turn would have come.
    pub fn resume(&mut self) {
        self.full.clear();
        self.held.append(&mut self.ready);
        self.ready = core::mem::take(&mut self.held);
        let paused = core::mem::take(&mut self.paused);
        self.ready.extend(paused.into_iter().filter(|topic| self.waiting.contains_key(topic)));
    }

    /// Drops what waits of a topic, because a prefix before it is missing; returns the last place that was dropped.
    pub fn drop_topic(&mut self, topic: &Topic) -> Option<SequenceId> {
        let dropped = self.waiting.remove(topic)?;
        self.forget_turn(topic);
        dropped.iter().for_each(|prefix| self.uncount(prefix));
        dropped.back().map(OrderedPrefix::through)
    }

    /// Drops every row, and returns each topic's last dropped place. Paused topics and kinds stay paused.
    pub fn evict(&mut self) -> Vec<(Topic, SequenceId)> {
        (self.ready, self.held, self.rows, self.bytes) = Default::default();
        let waiting = core::mem::take(&mut self.waiting);
        waiting.into_iter().filter_map(|(topic, queue)| Some((topic, queue.back()?.through()))).collect()
    }

    /// What waits of a topic; one of which nothing waited gets a turn.
    fn queue(&mut self, topic: Topic) -> &mut VecDeque<OrderedPrefix> {
        if !self.waiting.contains_key(&topic) && !self.paused.contains(&topic) {
            self.ready.push_back(topic);
        }
        self.waiting.entry(topic).or_default()
    }

    fn forget_turn(&mut self, topic: &Topic) {
        self.ready.retain(|ready| ready != topic);
        self.held.retain(|held| held != topic);
    }

    fn count(&mut self, prefix: &OrderedPrefix) {
        self.rows = self.rows.saturating_add(prefix.rows().len());
        self.bytes = self.bytes.saturating_add(prefix.byte_count());
    }

    fn uncount(&mut self, prefix: &OrderedPrefix) {
        self.rows = self.rows.saturating_sub(prefix.rows().len());
        self.bytes = self.bytes.saturating_sub(prefix.byte_count());
    }
}

/// Takes the first prefix, and joins those that continue it until it has `rows` rows. A stream sends a backlog in small frames.
fn take_joined(queue: &mut VecDeque<OrderedPrefix>, rows: usize) -> Option<OrderedPrefix> {
    let mut joined = queue.pop_front()?;
    while joined.rows().len() < rows {
        let Some(next) = queue.pop_front() else { break };
        if let Some(apart) = joined.join(next) {
            queue.push_front(apart);
            break;
        }
    }
    Some(joined)
}
