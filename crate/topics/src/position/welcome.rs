//! Welcomes: independent of each other, and joins that never rewind a group (STR-080 to STR-086, STR-115).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use remuda_position::StoreError;
use remuda_streaming::{SequenceId, Topic, TopicKind};
use remuda_wire::codec::VersionOne;
use remuda_wire::{object, Canonical};

use super::interest::mark_changed;
use super::key::{Key, KeyRange};
use super::limits::{MAX_ADMISSION, WELCOME_RETENTION_MS};
use super::message::{load_numbers, number_messages, NewMessage};
use super::processing::{process_with_identities, Step};
use super::processor::{Attempt, Block, Join, JoinAnchor, Outcome, Processor, RejectionReason};
use super::rewind::record_rewind;
use super::row::{decode, PendingRow, Phase, RejectedRow, TopicRow};
use super::sending::discard_attempt;
use super::store::{Entry, TopicStore};
use super::transaction::{Transaction, ATTEMPTS};

/// By group and anchor: the group's head, sampled after that welcome arrived. It ends the wait for an anchor that the backend lacks.
pub type PrefixHeads = BTreeMap<(Topic, SequenceId), SequenceId>;

object! {
    /// The welcome that installed a group. The row is empty for a created group, and in earlier releases.
    #[derive(Copy)]
    pub struct DiscoveryRow {
        version: VersionOne,
        welcomes: Topic,
        sequence_id: u64,
    }
}

/// The followed groups that welcomes of `topic` up to `through` have installed, in any tab (STR-041).
///
/// # Errors
/// [`StoreError`].
pub async fn joined_through(
    store: &impl TopicStore,
    topic: &Topic,
    through: SequenceId,
) -> Result<Vec<Topic>, StoreError> {
    let mut answers = store.read(&[KeyRange::discoveries(), KeyRange::all_followed()]).await?.into_iter();
    let discoveries = answers.next().unwrap_or_default();
    let followed: BTreeMap<_, _> = answers.flatten().collect();
    let mut groups = Vec::new();
    for (key, value) in discoveries.iter().filter(|(_, value)| !value.is_empty()) {
        let (row, group) = (decode::<DiscoveryRow>(value)?, key.only_topic().ok_or(StoreError::Corrupt)?);
        let is_unfollowed = followed.get(&Key::followed(&group)).is_some_and(|flag| flag == &[0]);
        if row.welcomes == *topic && row.sequence_id <= through.get() && !is_unfollowed {
            groups.push(group);
        }
    }
    Ok(groups)
}

/// The welcomes at or below `through` that are neither installed nor rejected: what a barrier through it waits for.
///
/// # Errors
/// [`StoreError`].
pub async fn unresolved(
    store: &impl TopicStore,
    topic: &Topic,
    through: SequenceId,
) -> Result<Vec<SequenceId>, StoreError> {
    let rows = store.read(&[KeyRange::all_pending(topic, through)]).await?;
    places(rows.concat())
}

/// The places of pending rows.
pub(crate) fn places(rows: Vec<Entry>) -> Result<Vec<SequenceId>, StoreError> {
    let place = |key: &Key| SequenceId::of_row(key.last_number().unwrap_or_default()).map_err(|_| StoreError::Corrupt);
    rows.iter().map(|(key, _)| place(key)).collect()
}

/// Attempts one welcome, whatever became of those before it.
///
/// # Errors
/// [`StoreError`]: nothing was written. [`StoreError::Conflict`] when others were faster every time.
pub async fn process_welcome(
    store: &impl TopicStore,
    processor: &impl Processor,
    topic: &Topic,
    sequence_id: SequenceId,
    now_ms: u64,
) -> Result<Step, StoreError> {
    let mut steps =
        process_welcomes(store, processor, topic, sequence_id..=sequence_id, &PrefixHeads::new(), now_ms).await?;
    Ok(steps.pop().map_or(Step::Idle, |(_, step)| step))
}

/// Attempts the first pending welcomes in `range` in one transaction, at most [`MAX_ADMISSION`].
///
/// # Errors
/// As [`process_welcome`].
pub async fn process_welcomes(
    store: &impl TopicStore,
    processor: &impl Processor,
    topic: &Topic,
    range: RangeInclusive<SequenceId>,
    heads: &PrefixHeads,
    now_ms: u64,
) -> Result<Vec<(SequenceId, Step)>, StoreError> {
    let (first, last) = (Key::pending(topic, *range.start()), Key::pending(topic, *range.end()));
    let range = KeyRange { first, last, limit: MAX_ADMISSION };
    for _ in 0..ATTEMPTS {
        match attempt(store, processor, topic, range.clone(), heads, now_ms).await {
            Err(StoreError::Conflict) => {}
            steps => return steps,
        }
    }
    Err(StoreError::Conflict)
}

async fn attempt(
    store: &impl TopicStore,
    processor: &impl Processor,
    topic: &Topic,
    range: KeyRange,
    heads: &PrefixHeads,
    now_ms: u64,
) -> Result<Vec<(SequenceId, Step)>, StoreError> {
    let mut transaction = Transaction::default();
    let keys = [Key::topic(topic), Key::kind(topic.kind()), Key::state(topic)];
    let mut judged = Vec::new();
    for (key, value) in transaction.load(store, &keys, &[range]).await?.into_iter().flatten() {
        let sequence_id = SequenceId::of_row(key.last_number().unwrap_or_default()).map_err(|_| StoreError::Corrupt)?;
        let pending: PendingRow = decode(&value)?;
        let attempt = Attempt {
            topic: *topic,
            sequence_id,
            envelope: &pending.envelope,
            message_hash: &pending.message_hash.0,
            state: transaction.get(&Key::state(topic)),
            identities: &[],
            own: None,
        };
        let outcome = process_with_identities(&transaction, store, processor, attempt, &BTreeSet::new()).await?;
        judged.push((Welcome { topic, sequence_id, key, pending, heads }, outcome));
    }
    // Two reads serve all the joins.
    let joins = judged.iter().filter_map(|(_, outcome)| match outcome {
        Outcome::Joined(join) => Some(join),
        _ => None,
    });
    let groups: Vec<_> = joins.clone().map(|join| Key::topic(&join.group)).collect();
    transaction.load(store, &groups, &[]).await?;
    load_numbers(&mut transaction, store, joins.flat_map(|join| &join.messages)).await?;
    let mut steps = Vec::with_capacity(judged.len());
    for (welcome, outcome) in judged {
        steps.push((welcome.sequence_id, settle(&mut transaction, store, processor, &welcome, outcome, now_ms).await?));
    }
    transaction.commit(store).await?;
    Ok(steps)
}

async fn settle(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    processor: &impl Processor,
    welcome: &Welcome<'_>,
    outcome: Outcome,
    now_ms: u64,
) -> Result<Step, StoreError> {
    let sequence_id = welcome.sequence_id;
    let settled = match outcome {
        Outcome::Joined(join) => install(transaction, store, processor, welcome, join).await?,
        Outcome::Rejected(reason) | Outcome::RejectedWithState(reason, _) => Settled::Rejected(reason),
        Outcome::Blocked(block) => Settled::Waits(Step::Blocked { sequence_id, block }),
        // Nothing but a join applies a welcome.
        Outcome::Retry | Outcome::Applied(_) | Outcome::Interim(_) => Settled::Waits(Step::Retry { sequence_id }),
    };
    Ok(match settled {
        Settled::Installed { group, messages } => {
            welcome.complete(transaction)?;
            Step::Joined { sequence_id, group, messages }
        }
        Settled::Rejected(reason) => welcome.reject(transaction, reason)?,
        Settled::Waits(step) => match welcome.pending.deadline_ms {
            // This was the one further attempt at or after the deadline.
            Some(deadline) if now_ms >= deadline => welcome.reject(transaction, RejectionReason::Expired)?,
            Some(_) => step,
            None => {
                welcome.set_deadline(transaction, now_ms.saturating_add(WELCOME_RETENTION_MS))?;
                step
            }
        },
    })
}

/// A pending welcome.
struct Welcome<'a> {
    topic: &'a Topic,
    sequence_id: SequenceId,
    key: Key,
    pending: PendingRow,
    heads: &'a PrefixHeads,
}

impl Welcome<'_> {
    fn complete(&self, transaction: &mut Transaction) -> Result<(), StoreError> {
        let mut row = transaction.topic(self.topic)?;
        transaction.take_pending(self.topic, &mut row, self.key.clone(), self.pending.envelope.len())?;
        transaction.put_topic(self.topic, row);
        Ok(())
    }

    fn reject(&self, transaction: &mut Transaction, reason: RejectionReason) -> Result<Step, StoreError> {
        self.complete(transaction)?;
        transaction.put(Key::rejected(self.topic, self.sequence_id), RejectedRow::bytes(reason));
        Ok(Step::Rejected { sequence_id: self.sequence_id, reason })
    }

    /// Once: a retry or restart does not extend it.
    fn set_deadline(&self, transaction: &mut Transaction, deadline_ms: u64) -> Result<(), StoreError> {
        let pending = PendingRow { deadline_ms: Some(deadline_ms), ..self.pending.clone() };
        transaction.put(self.key.clone(), pending.to_bytes());
        transaction.put_topic(self.topic, transaction.topic(self.topic)?);
        Ok(())
    }
}

/// What a welcome came to.
enum Settled {
    Installed { group: Topic, messages: usize },
    Rejected(RejectionReason),
    Waits(Step),
}

async fn install(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    processor: &impl Processor,
    welcome: &Welcome<'_>,
    mut join: Join,
) -> Result<Settled, StoreError> {
    let anchor = join.anchor.place();
    let is_group = join.group.kind() == TopicKind::Group;
    if !is_group || join.anchor == JoinAnchor::At(SequenceId::BEGINNING) || anchor >= welcome.sequence_id {
        return Ok(Settled::Rejected(RejectionReason::InvalidAnchor));
    }
    let group = join.group;
    let mut row = transaction.topic(&group)?;
    let mut rejoin = None;
    if row.phase != Phase::Absent {
        transaction.load(store, &[Key::state(&group)], &[]).await?;
        rejoin = transaction.get(&Key::state(&group)).and_then(|stored| processor.rejoin(&join, stored));
    }
    let prefix_end = welcome.heads.get(&(group, anchor)).map_or(anchor, |head| anchor.min(*head));
    let is_replacement = rejoin.is_some();
    let verdict = match rejoin {
        None => judge(&row, anchor, join.epoch),
        Some(Err(RejectionReason::StaleWelcome)) => Verdict::Reject(RejectionReason::StaleWelcome),
        Some(_) if row.phase == Phase::Active && row.processed() < prefix_end => Verdict::PrefixFirst,
        Some(Err(reason)) => Verdict::Reject(reason),
        Some(Ok(state)) => {
            join.state = state;
            Verdict::Install
        }
    };
    match verdict {
        Verdict::Install => {}
        Verdict::Reject(reason) => return Ok(Settled::Rejected(reason)),
        Verdict::PrefixFirst => {
            let block = Block::GroupPrefix { group, through: anchor };
            return Ok(Settled::Waits(Step::Blocked { sequence_id: welcome.sequence_id, block }));
        }
    }
    if is_replacement {
        discard_attempt(transaction, store, &group).await?;
    }
    // The old state could not read the rows after the anchor, so they are fetched again.
    if row.processed() > anchor {
        transaction.drop_pending(store, &group, &mut row, SequenceId::MAX).await?;
        row.received = anchor.get();
        record_rewind(transaction, store, &group, anchor).await?;
    }
    // What the anchor covers is not processed again; what lies above it waits for the joined state.
    transaction.drop_pending(store, &group, &mut row, anchor).await?;
    row.processed = anchor.get();
    row.received = row.received.max(anchor.get());
    row.epoch = join.epoch;
    row.phase = Phase::Active;
    transaction.put_topic(&group, row);
    transaction.put(Key::state(&group), join.state);
    let discovery =
        DiscoveryRow { version: VersionOne, welcomes: *welcome.topic, sequence_id: welcome.sequence_id.get() };
    transaction.put(Key::discovered(&group), discovery.to_bytes());
    // Whatever was said of it before it was joined anew.
    transaction.remove(Key::followed(&group));
    mark_changed(transaction, store).await?;
    let messages: Vec<NewMessage> = join.messages.into_iter().filter(|message| message.group == group).collect();
    Ok(Settled::Installed { group, messages: number_messages(transaction, messages)? })
}

enum Verdict {
    Install,
    /// The old group's prefix through the anchor comes first: a removal may be in it.
    PrefixFirst,
    Reject(RejectionReason),
}

/// STR-082, case by case.
fn judge(row: &TopicRow, anchor: SequenceId, epoch: u64) -> Verdict {
    match row.phase {
        Phase::Absent => Verdict::Install,
        Phase::Inactive if row.processed() < anchor => Verdict::Install,
        // The commit that removed us and added us again.
        Phase::Inactive if row.processed() == anchor && epoch >= row.epoch => Verdict::Install,
        Phase::Inactive => Verdict::Reject(RejectionReason::StaleWelcome),
        Phase::Active if row.epoch >= epoch => Verdict::Reject(RejectionReason::StaleWelcome),
        Phase::Active if row.processed() < anchor => Verdict::PrefixFirst,
        Phase::Active => Verdict::Reject(RejectionReason::ConflictingWelcome),
    }
}
