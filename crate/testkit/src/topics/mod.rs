//! Topics for tests: a store that fails when told to, a processor that does what an envelope's first letter says, a model of all
//! that may become durable, and a page that is killed at each of its steps.

pub mod crash;
pub mod model;

use std::cell::Cell;

use remuda_position::StoreError;
use remuda_streaming::{SequenceId, Topic, TopicKind};
use remuda_topics::position::key::{Key, KeyRange};
use remuda_topics::position::limits::{Limit, ReceiptLimits};
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_topics::position::message::{MessageKind, NewMessage};
use remuda_topics::position::processor::{
    Applied, Attempt, Block, IdentityReference, Join, JoinAnchor, Outcome, Preparation, PrepareRefused, Prepared,
    Processor, RejectionReason,
};
use remuda_topics::position::store::{Change, Entry, TopicStore};
use remuda_wire::preimage::keccak256;
use remuda_wire::Bytes32;

use crate::builder::rows::{data_of, group, topic};

/// What happens to the next commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The transaction aborts.
    Aborts,
    /// The transaction completes, and the page never hears of it.
    Unheard,
    /// The quota is used up.
    Quota,
}

/// A store whose next commit fails when told to.
#[derive(Debug, Default)]
pub struct FailingStore<S = MemoryTopicStore> {
    /// What keeps the rows.
    pub inner: S,
    /// Of the next commit.
    pub fault: Cell<Option<Fault>>,
    /// Commits that were tried.
    pub commits: Cell<usize>,
}

impl<S: TopicStore> TopicStore for FailingStore<S> {
    async fn read(&self, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
        self.inner.read(ranges).await
    }

    async fn commit(&self, change: &Change) -> Result<(), StoreError> {
        self.commits.set(self.commits.get() + 1);
        match self.fault.take() {
            Some(Fault::Aborts) => Err(StoreError::Aborted),
            Some(Fault::Quota) => Err(StoreError::Quota),
            Some(Fault::Unheard) => {
                self.inner.commit(change).await?;
                Err(StoreError::Aborted)
            }
            None => self.inner.commit(change).await,
        }
    }

    fn recall(&self, key: &Key) -> Option<Vec<u8>> {
        self.inner.recall(key)
    }
}

/// An inbox of its own for each number.
pub fn identity(number: u8) -> Topic {
    topic(TopicKind::Identity, number)
}

/// The welcomes of our installation.
pub fn welcome() -> Topic {
    topic(TopicKind::Welcome, 0x77)
}

/// A place in a topic.
pub fn place(number: u64) -> SequenceId {
    SequenceId::new(number).expect("in range")
}

/// Small enough to be filled by hand.
pub fn small_limits() -> ReceiptLimits {
    let rows = |rows| Limit { rows, bytes: 100_000 };
    ReceiptLimits { admission: rows(4), topic: rows(5), group: rows(8), welcome: rows(3), identity: rows(3) }
}

/// The stable id of the message that a row makes.
pub fn stable_id(topic: &Topic, sequence_id: u64) -> Bytes32 {
    keccak256(&[topic.as_bytes(), &sequence_id.to_be_bytes()].concat())
}

/// The message that a row makes.
pub fn message(group: &Topic, sequence_id: u64, content: &[u8]) -> NewMessage {
    let (stable_id, kind) = (stable_id(group, sequence_id), MessageKind::Application);
    NewMessage { stable_id, kind, group: *group, disappears_at_ms: None, content: content.to_vec() }
}

/// A processor whose state is the list of places that it applied, with the epoch in front.
///
/// | payload | what it does |
/// |---|---|
/// | `a…` | applies, with one message of the whole payload |
/// | `s` | applies, with no message |
/// | `c` | applies: the next epoch |
/// | `e` epoch | an application message of that epoch: applies in it, is rejected in another |
/// | `x` | applies: removes this installation |
/// | `r` | is rejected |
/// | `t` | fails transiently while [`Script::transient`] |
/// | `u` | is of a version that nobody supports |
/// | `m` | misses state that was there |
/// | `i` inbox, place | needs that identity, and then applies |
/// | `j` group, anchor, epoch | joins; anchor 0 is an initial state |
#[derive(Clone, Debug, Default)]
pub struct Script {
    /// Whether `t` fails.
    pub transient: bool,
}

fn number(bytes: &[u8]) -> u64 {
    u64::from(bytes.first().copied().unwrap_or_default())
}

impl Processor for Script {
    fn process(&self, attempt: &Attempt<'_>) -> Outcome {
        let data = data_of(attempt.envelope);
        let before = attempt.state.map(<[u8]>::to_vec).unwrap_or_default();
        let epoch = before.first().copied().unwrap_or_default();
        let applied = |epoch: u8, messages: Vec<NewMessage>, removes_us| {
            let mut state = if before.is_empty() { vec![0] } else { before.clone() };
            state[0] = epoch;
            state.extend(attempt.sequence_id.get().to_be_bytes());
            Outcome::Applied(Applied { state, epoch: epoch.into(), messages, removes_us, follow_up: None })
        };
        let our_message = || vec![message(&attempt.topic, attempt.sequence_id.get(), &data)];
        let (command, rest) = data.split_first().expect("a command");
        match command {
            b'a' => applied(epoch, our_message(), false),
            b's' => applied(epoch, vec![], false),
            b'c' => applied(epoch + 1, vec![], false),
            b'e' if rest[0] == epoch => applied(epoch, our_message(), false),
            b'e' | b'r' => Outcome::Rejected(RejectionReason::Validation(1)),
            b'x' => applied(epoch, vec![], true),
            b't' if self.transient => Outcome::Retry,
            b't' => applied(epoch, our_message(), false),
            b'u' => Outcome::Blocked(Block::Unsupported),
            b'm' => Outcome::Blocked(Block::MissingState),
            b'i' => {
                let reference = IdentityReference { inbox: identity(rest[0]), at: place(number(&rest[1..])) };
                match attempt.identity(&reference) {
                    Some(_) => applied(epoch, our_message(), false),
                    None => Outcome::Blocked(Block::Identity(reference)),
                }
            }
            b'j' => {
                let anchor = match number(&rest[1..]) {
                    0 => JoinAnchor::InitialState,
                    anchor => JoinAnchor::At(place(anchor)),
                };
                let (group, epoch) = (group(rest[0]), number(&rest[2..]));
                let messages = vec![message(&group, 1_000_000 + attempt.sequence_id.get(), b"joined")];
                Outcome::Joined(Join { group, anchor, epoch, state: vec![rest[2]], messages })
            }
            other => panic!("no command {other}"),
        }
    }

    /// Sends what is to be sent as it is: `s` with a welcome behind it, `n` never.
    fn prepare(&self, preparation: &Preparation<'_>) -> Result<Prepared, PrepareRefused> {
        let follow_up = match preparation.content {
            [b'n', ..] => return Err(PrepareRefused),
            [b's', ..] => vec![b"the welcome".to_vec()],
            _ => Vec::new(),
        };
        Ok(Prepared { data: preparation.content.to_vec(), should_push: true, follow_up, ..Prepared::default() })
    }
}
