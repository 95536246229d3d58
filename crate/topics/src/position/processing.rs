//! Processing: the next pending envelope of a topic becomes state and messages, and P moves with them, in one transaction
//! (STR-070 to STR-077).
//!
//! Every attempt loads what it decides from, and throws away what it computed when it is overtaken. Nothing in it waits for
//! the network: what is missing is answered as a [`Block`], and the attempt after it begins anew.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::{OrderedPrefix, SequenceId, Topic, TopicKind};

use super::evidence::PrefixEvidence;
use super::interest::mark_changed;
use super::key::{Key, KeyRange};
use super::limits::{Limit, ReceiptLimits, MAX_ADMISSION, MAX_ATTEMPTS};
use super::message::{load_numbers, number_messages, NewMessage};
use super::place::{Processed, Received};
use super::processor::{Applied, Attempt, Block, IdentityReference, Outcome, Processor, RejectionReason};
use super::queue::Queue;
use super::receipt::{plan_receipt, Receipt};
use super::row::{decode, PendingRow, Phase, RejectedRow, TopicRow};
use super::sending::{own_attempt, OwnAttempt};
use super::store::{Entry, TopicStore};
use super::transaction::{Transaction, ATTEMPTS};

/// Identity states that one envelope may ask for, one after the other.
const MAX_IDENTITY_REFERENCES: usize = 64;

/// What one attempt came to. Only the first three moved anything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// An envelope is applied.
    Applied {
        /// Which.
        sequence_id: SequenceId,
        /// Messages that are deliverable since.
        messages: usize,
    },
    /// A welcome is installed: its group is followed since.
    Joined {
        /// Which.
        sequence_id: SequenceId,
        /// The group.
        group: Topic,
        /// Messages that are deliverable since.
        messages: usize,
    },
    /// An envelope is terminally rejected, and that is recorded.
    Rejected {
        /// Which.
        sequence_id: SequenceId,
        /// Why.
        reason: RejectionReason,
    },
    /// The head waits, and everything behind it on this topic with it.
    Blocked {
        /// Which.
        sequence_id: SequenceId,
        /// For what.
        block: Block,
    },
    /// The head failed transiently.
    Retry {
        /// Which.
        sequence_id: SequenceId,
    },
    /// Nothing is pending.
    Idle,
    /// The group is not joined, or this installation was removed: what is pending stays (STR-086).
    Inactive,
}

impl Step {
    /// P of a group or identity after it, where it moved.
    pub const fn processed(&self) -> Option<Processed> {
        match self {
            Self::Applied { sequence_id, .. } | Self::Rejected { sequence_id, .. } => Some(Processed(*sequence_id)),
            _ => None,
        }
    }
}

/// Attempts the head of a group or identity topic. `invalid` names identity references whose wait has ended without them
/// (STR-076).
///
/// # Errors
/// [`StoreError`]: nothing was written. [`StoreError::Conflict`] when others were faster every time.
pub async fn process(
    store: &impl TopicStore,
    processor: &impl Processor,
    topic: &Topic,
    invalid: &BTreeSet<IdentityReference>,
) -> Result<Step, StoreError> {
    let steps = attempts(store, processor, core::slice::from_ref(topic), 1, invalid).await?;
    steps.into_iter().flatten().next().ok_or(StoreError::Corrupt)
}

/// Attempts envelopes of several topics, each topic on its own and in its order, and commits what came of them together: one
/// transaction for many costs little more than one for one. They are at most [`MAX_ATTEMPTS`], or one of each topic: where few
/// topics are ready, many of each.
///
/// Answers for each topic what became of its envelopes. The last step says how it goes on: one that moved something has more
/// behind it.
///
/// # Errors
/// As [`process`].
pub async fn process_all(
    store: &impl TopicStore,
    processor: &impl Processor,
    topics: &[Topic],
    invalid: &BTreeSet<IdentityReference>,
) -> Result<Vec<Vec<Step>>, StoreError> {
    attempts(store, processor, topics, (MAX_ATTEMPTS / topics.len().max(1)).max(1), invalid).await
}

async fn attempts(
    store: &impl TopicStore,
    processor: &impl Processor,
    topics: &[Topic],
    rows: usize,
    invalid: &BTreeSet<IdentityReference>,
) -> Result<Vec<Vec<Step>>, StoreError> {
    for attempt in 0..ATTEMPTS {
        match attempt_stored(store, processor, topics, rows, invalid, attempt == 0).await {
            Err(StoreError::Conflict) => {}
            steps => return steps,
        }
    }
    Err(StoreError::Conflict)
}

async fn attempt_stored(
    store: &impl TopicStore,
    processor: &impl Processor,
    topics: &[Topic],
    rows: usize,
    invalid: &BTreeSet<IdentityReference>,
    is_first_attempt: bool,
) -> Result<Vec<Vec<Step>>, StoreError> {
    let mut transaction = Transaction::default();
    let kinds: BTreeSet<_> = topics.iter().map(Topic::kind).collect();
    let keys: Vec<_> = topics.iter().map(Key::topic).chain(kinds.into_iter().map(Key::kind)).collect();
    let first = Limit { rows, bytes: MAX_ADMISSION.bytes / topics.len().max(1) };
    let pending = |topic: &Topic| KeyRange::pending(topic, SequenceId::BEGINNING, SequenceId::MAX, first);
    let loaded = load_topics(&mut transaction, store, &keys, topics, pending).await?;
    let steps = attempt_all(&mut transaction, store, processor, loaded, invalid, is_first_attempt).await?;
    transaction.commit(store).await?;
    Ok(steps)
}

/// The result of [`receive_and_process`].
#[derive(Debug)]
pub struct Intake {
    /// What became of each prefix.
    pub receipts: Vec<Receipt>,
    /// The topics whose new envelopes were attempted.
    pub topics: Vec<Topic>,
    /// The steps of each, as [`process_all`] returns them.
    pub steps: Vec<Vec<Step>>,
}

/// As [`super::receipt::receive`], and attempts the new envelopes of each group and identity that had none pending.
///
/// F and P then move in one transaction, and only an envelope that waits is stored as pending.
///
/// # Errors
/// As [`process`].
pub async fn receive_and_process<E: PrefixEvidence>(
    store: &impl TopicStore,
    processor: &impl Processor,
    limits: &ReceiptLimits,
    prefixes: Vec<E>,
    invalid: &BTreeSet<IdentityReference>,
) -> Result<Intake, StoreError> {
    let prefixes: Vec<_> = prefixes.into_iter().map(PrefixEvidence::into_prefix).collect();
    for attempt in 0..ATTEMPTS {
        match attempt_received(store, processor, limits, &prefixes, invalid, attempt == 0).await {
            Err(StoreError::Conflict) => {}
            intake => return intake,
        }
    }
    Err(StoreError::Conflict)
}

async fn attempt_received(
    store: &impl TopicStore,
    processor: &impl Processor,
    limits: &ReceiptLimits,
    prefixes: &[OrderedPrefix],
    invalid: &BTreeSet<IdentityReference>,
    is_first_attempt: bool,
) -> Result<Intake, StoreError> {
    let (mut transaction, receipts) =
        plan_receipt(store, limits, prefixes, is_first_attempt, processor.is_strict()).await?;
    let mut topics = Vec::new();
    for Receipt { topic, admitted, .. } in &receipts {
        let are_all_new = usize::try_from(transaction.topic(topic)?.pending_rows) == Ok(*admitted);
        if *admitted > 0 && are_all_new && topic.kind() != TopicKind::Welcome {
            topics.push(*topic);
        }
    }
    let mut loaded =
        load_topics(&mut transaction, store, &[], &topics, |topic| KeyRange::one(Key::topic(topic))).await?;
    let mut received = Vec::new();
    for Loaded { topic, rows, .. } in &mut loaded {
        // The processor must never get a state that is newer than the position which the receipt was planned from.
        if rows.first().map(|(_, row)| row) != transaction.stored(&Key::topic(topic)) {
            return Err(StoreError::Conflict);
        }
        *rows = transaction.planned(&KeyRange::all_pending(topic, SequenceId::MAX));
        received.extend(rows.iter().map(|(key, _)| key.clone()));
    }
    let steps = attempt_all(&mut transaction, store, processor, loaded, invalid, is_first_attempt).await?;
    received.iter().for_each(|key| transaction.skip_removal(key));
    transaction.commit(store).await?;
    Ok(Intake { receipts, topics, steps })
}

/// Loads `keys`. From the same snapshot, it reads each topic's state and the rows of its `range`.
async fn load_topics(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    keys: &[Key],
    topics: &[Topic],
    range: impl Fn(&Topic) -> KeyRange,
) -> Result<Vec<Loaded>, StoreError> {
    let ranges = |topic| [range(topic), KeyRange::one(Key::state(topic)), KeyRange::one(Key::sending(topic))];
    let ranges: Vec<_> = topics.iter().flat_map(ranges).collect();
    let mut answers = transaction.load(store, keys, &ranges).await?.into_iter();
    let mut next = || answers.next().unwrap_or_default();
    let mut loaded = Vec::with_capacity(topics.len());
    for topic in topics {
        let rows = next();
        let state = next().pop().map(|(_, state)| state);
        loaded.push(Loaded { topic: *topic, rows, state, has_sends: !next().is_empty() });
    }
    Ok(loaded)
}

/// Plans what becomes of the loaded envelopes.
async fn attempt_all(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    processor: &impl Processor,
    loaded: Vec<Loaded>,
    invalid: &BTreeSet<IdentityReference>,
    is_first_attempt: bool,
) -> Result<Vec<Vec<Step>>, StoreError> {
    let mut attempted = Vec::with_capacity(loaded.len());
    for loaded in loaded {
        attempted.push(attempt_topic(transaction, store, processor, loaded, invalid).await?);
    }
    let messages = || attempted.iter().flatten().flat_map(|attempted| &attempted.messages);
    // Copies of a stored message are rare. The commit compares each id anyway, and the attempt after a conflict reads them.
    if is_first_attempt {
        messages().for_each(|message| transaction.assume(Key::stable_id(&message.stable_id), None));
    }
    load_numbers(transaction, store, messages()).await?;
    let mut steps = Vec::with_capacity(attempted.len());
    for attempted in attempted {
        steps.push(attempted.into_iter().map(|attempted| attempted.number(transaction)).collect::<Result<_, _>>()?);
    }
    Ok(steps)
}

/// A topic as one snapshot had it.
struct Loaded {
    topic: Topic,
    /// The envelopes to attempt.
    rows: Vec<Entry>,
    state: Option<Vec<u8>>,
    /// Whether anything was ever sent to it.
    has_sends: bool,
}

/// The state of a topic before the transaction, and the sends that its envelopes may be.
struct Before {
    state: Option<Vec<u8>>,
    queue: Option<Queue>,
}

/// What one envelope came to, before its messages have numbers.
struct Attempted {
    step: Step,
    messages: Vec<NewMessage>,
}

impl Attempted {
    fn number(mut self, transaction: &mut Transaction) -> Result<Step, StoreError> {
        let numbered = number_messages(transaction, self.messages)?;
        if let Step::Applied { messages, .. } = &mut self.step {
            *messages = numbered;
        }
        Ok(self.step)
    }
}

impl From<Step> for Attempted {
    fn from(step: Step) -> Self {
        Self { step, messages: Vec::new() }
    }
}

/// Plans what becomes of one topic's first envelopes, up to one that waits.
async fn attempt_topic(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    processor: &impl Processor,
    Loaded { ref topic, rows, state, has_sends }: Loaded,
    invalid: &BTreeSet<IdentityReference>,
) -> Result<Vec<Attempted>, StoreError> {
    let queue = match has_sends && !rows.is_empty() {
        true => Some(Queue::load(transaction, store, topic).await?),
        false => None,
    };
    let mut before = Before { state, queue };
    let mut attempted = Vec::with_capacity(rows.len() + 1);
    for entry in rows {
        if transaction.topic(topic)?.phase != Phase::Active {
            break;
        }
        let next = attempt(transaction, store, processor, topic, &mut before, entry, invalid).await?;
        let moved = next.step.processed().is_some();
        attempted.push(next);
        if !moved {
            return Ok(attempted);
        }
    }
    let row = transaction.topic(topic)?;
    if row.phase != Phase::Active {
        attempted.push(Step::Inactive.into());
    } else if row.pending_rows == 0 {
        attempted.push(Step::Idle.into());
    }
    Ok(attempted)
}

/// Plans what becomes of the next envelope of a topic; nothing, where it waits.
async fn attempt(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    processor: &impl Processor,
    topic: &Topic,
    before: &mut Before,
    (key, value): Entry,
    invalid: &BTreeSet<IdentityReference>,
) -> Result<Attempted, StoreError> {
    let sequence_id = SequenceId::of_row(key.last_number().unwrap_or_default()).map_err(|_| StoreError::Corrupt)?;
    let pending: PendingRow = decode(&value)?;
    let own = before.queue.as_mut().and_then(|queue| own_attempt(queue, &pending.envelope));
    let attempt = Attempt {
        topic: *topic,
        sequence_id,
        envelope: &pending.envelope,
        message_hash: &pending.message_hash.0,
        // What the envelope before it left, if that is of this commit too.
        state: transaction.get(&Key::state(topic)).or(before.state.as_deref()),
        identities: &[],
        own: own.as_ref().map(OwnAttempt::staged),
    };
    let outcome = process_with_identities(transaction, store, processor, attempt, invalid).await?;
    let mut row = transaction.topic(topic)?;
    let is_interim = matches!(outcome, Outcome::Interim(_));
    if let Outcome::RejectedWithState(_, state) = &outcome {
        transaction.put(Key::state(topic), state.clone());
    }
    match outcome {
        Outcome::Applied(mut applied) | Outcome::Interim(mut applied) => {
            row.processed = sequence_id.get();
            transaction.take_pending(topic, &mut row, key, pending.envelope.len())?;
            match own {
                Some(own) if is_interim => own.superseded(transaction),
                Some(own) => own.applied(transaction, applied.follow_up.take()),
                None => {}
            }
            let messages = apply(transaction, store, topic, row, applied).await?;
            Ok(Attempted { step: Step::Applied { sequence_id, messages: 0 }, messages })
        }
        Outcome::Rejected(reason) | Outcome::RejectedWithState(reason, _) => {
            row.processed = sequence_id.get();
            transaction.take_pending(topic, &mut row, key, pending.envelope.len())?;
            if let Some(own) = own {
                own.superseded(transaction);
            }
            transaction.put(Key::rejected(topic, sequence_id), RejectedRow::bytes(reason));
            transaction.put_topic(topic, row);
            Ok(Step::Rejected { sequence_id, reason }.into())
        }
        Outcome::Blocked(block) => Ok(Step::Blocked { sequence_id, block }.into()),
        // A join is no answer to anything but a welcome.
        Outcome::Retry | Outcome::Joined(_) => Ok(Step::Retry { sequence_id }.into()),
    }
}

/// Calls the processor, and calls it again with each stored identity state that it asks for (STR-076).
pub(super) async fn process_with_identities(
    transaction: &Transaction,
    store: &impl TopicStore,
    processor: &impl Processor,
    attempt: Attempt<'_>,
    invalid: &BTreeSet<IdentityReference>,
) -> Result<Outcome, StoreError> {
    let mut identities = Vec::new();
    loop {
        let outcome = processor.process(&Attempt { identities: &identities, ..attempt });
        let Outcome::Blocked(Block::Identity(reference)) = outcome else { return Ok(outcome) };
        if reference.at >= attempt.sequence_id || invalid.contains(&reference) {
            return Ok(Outcome::Rejected(RejectionReason::InvalidReference));
        }
        match snapshot(transaction, store, &reference).await? {
            Some(state) if identities.len() < MAX_IDENTITY_REFERENCES => identities.push((reference, state)),
            _ => return Ok(outcome),
        }
    }
}

/// Plans the state that an envelope leaves; returns the messages that it makes.
async fn apply(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    topic: &Topic,
    mut row: TopicRow,
    applied: Applied,
) -> Result<Vec<NewMessage>, StoreError> {
    row.epoch = applied.epoch;
    if applied.removes_us && topic.kind() == TopicKind::Group {
        row.phase = Phase::Inactive;
        mark_changed(transaction, store).await?;
    }
    if topic.kind() == TopicKind::Identity {
        transaction.put(Key::snapshot(topic, row.processed()), applied.state.clone());
    }
    transaction.put(Key::state(topic), applied.state);
    transaction.put_topic(topic, row);
    // An envelope makes messages of its own group, and an identity makes none.
    let ours = |message: &NewMessage| topic.kind() == TopicKind::Group && message.group == *topic;
    Ok(applied.messages.into_iter().filter(ours).collect())
}

/// The verified state of an inbox at exactly one update, which may be of this commit. Written once and never changed: it needs no
/// comparison.
async fn snapshot(
    transaction: &Transaction,
    store: &impl TopicStore,
    reference: &IdentityReference,
) -> Result<Option<Vec<u8>>, StoreError> {
    let key = Key::snapshot(&reference.inbox, reference.at);
    if let Some(state) = transaction.get(&key) {
        return Ok(Some(state.to_vec()));
    }
    let rows = store.read(&[KeyRange::one(key)]).await?;
    Ok(rows.into_iter().flatten().next().map(|(_, state)| state))
}

/// Installs a group that this client created: it has no welcome and begins at its beginning (STR-103).
///
/// # Errors
/// [`StoreError`]; [`StoreError::Conflict`] when the group is there already.
pub async fn install_created_group(
    store: &impl TopicStore,
    group: &Topic,
    created: Applied,
) -> Result<usize, StoreError> {
    for _ in 0..ATTEMPTS {
        match try_install(store, group, created.clone()).await {
            Err(StoreError::Conflict) => {}
            installed => return installed,
        }
    }
    Err(StoreError::Conflict)
}

async fn try_install(store: &impl TopicStore, group: &Topic, created: Applied) -> Result<usize, StoreError> {
    let mut transaction = Transaction::default();
    transaction.load(store, &[Key::topic(group), Key::discovered(group)], &[]).await?;
    let mut row = transaction.topic(group)?;
    if row.phase != Phase::Absent {
        return Err(StoreError::Conflict);
    }
    row.phase = Phase::Active;
    transaction.put(Key::discovered(group), Vec::new());
    mark_changed(&mut transaction, store).await?;
    let messages = apply(&mut transaction, store, group, row, created).await?;
    load_numbers(&mut transaction, store, &messages).await?;
    let numbered = number_messages(&mut transaction, messages)?;
    transaction.commit(store).await?;
    Ok(numbered)
}

/// How far a topic has come, as everyone sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// F.
    pub received: Received,
    /// P; `None` of a welcome topic, which has none.
    pub processed: Option<Processed>,
    /// Rows between them.
    pub pending: u64,
    /// A group that was left, or is not joined yet.
    pub inactive: bool,
}

impl Progress {
    pub(crate) fn of(topic: &Topic, row: &TopicRow) -> Self {
        Self {
            received: Received(row.received()),
            processed: (topic.kind() != TopicKind::Welcome).then(|| Processed(row.processed())),
            pending: row.pending_rows,
            inactive: row.phase == Phase::Inactive,
        }
    }
}

/// Reads the progress of a topic.
///
/// # Errors
/// [`StoreError`].
pub async fn progress(store: &impl TopicStore, topic: &Topic) -> Result<Progress, StoreError> {
    let mut transaction = Transaction::default();
    transaction.load(store, &[Key::topic(topic)], &[]).await?;
    Ok(Progress::of(topic, &transaction.topic(topic)?))
}

/// Every terminal rejection of a topic, ascending.
///
/// # Errors
/// [`StoreError`].
pub async fn rejections(
    store: &impl TopicStore,
    topic: &Topic,
) -> Result<Vec<(SequenceId, RejectionReason)>, StoreError> {
    let rows = store.read(&[KeyRange::rejections(topic)]).await?;
    let decoded = rows.into_iter().flatten().map(|(key, value)| {
        let place = SequenceId::of_row(key.last_number().unwrap_or_default()).map_err(|_| StoreError::Corrupt)?;
        Ok((place, decode::<RejectedRow>(&value)?.reason))
    });
    decoded.collect()
}

/// Every group that is stored, from one snapshot: what an all-groups controller reconciles its interests with (STR-085).
///
/// # Errors
/// [`StoreError`].
pub async fn discovered_groups(store: &impl TopicStore) -> Result<Vec<Topic>, StoreError> {
    let rows = store.read(&[KeyRange::discoveries()]).await?;
    rows.into_iter().flatten().map(|(key, _)| key.only_topic().ok_or(StoreError::Corrupt)).collect()
}
