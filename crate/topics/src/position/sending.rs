//! What is to be sent: the exact bytes of each attempt, kept until ordered processing says what became of it (STR-110
//! to STR-114).
//!
//! ```text
//! waiting ──prepare──▶ prepared ──reply──▶ published ──its own row is applied──▶ follow-up ──published──▶ gone
//!    ▲                    │ refused by the backend: known, and kept for whoever asks
//!    └────────────────────┴── its own row is rejected: another attempt
//! ```
//! The sends of a group are in order. The first ones are prepared as one batch, and the next batch waits for their outcomes.
//! A change of membership is a batch of its own, so two of them cannot compete (STR-112).
//! An attempt whose outcome is not known is published again as it is, from whichever tab.

use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::envelope::payload_of;
use remuda_streaming::publish::Published;
use remuda_streaming::{GrpcCode, SequenceId, Topic};
use remuda_wire::codec::{Bytes, List, VersionOne};
use remuda_wire::preimage::keccak256;
use remuda_wire::{object, union, Bytes32, Canonical};

use super::key::{Key, KeyRange};
use super::preparation::prepare;
use super::processor::Processor;
use super::queue::{load_sending, Queue};
use super::row::{decode, Phase, MAX_VALUE_BYTES};
use super::store::TopicStore;
use super::transaction::{Transaction, ATTEMPTS};

/// Envelopes that follow one send.
pub const MAX_FOLLOW_UP: usize = 1_000;

object! {
    /// Which sends of a group are open: from `first` up to, and not including, `next`.
    #[derive(Copy)]
    pub struct SendingRow {
        version: VersionOne,
        first: u64,
        next: u64,
    }
}

union! {
    /// How far a send is.
    pub enum SendState: u8 {
        /// Nothing of it is prepared.
        Waiting = 0,
        /// One attempt exists. It may be published, or not.
        Prepared(attempt: PreparedRow) = 1,
        /// It is applied; these envelopes are to be published as they are.
        FollowUp(envelopes: List<Bytes<MAX_VALUE_BYTES>, MAX_FOLLOW_UP>) = 2,
        /// It will never be sent: the backend or the processor said so.
        Refused(refusal: SendRefusal) = 3,
    }
}

union! {
    /// Who refused a send.
    #[derive(Copy)]
    pub enum SendRefusal: u8 {
        /// The backend, with this gRPC status.
        Backend(status: u32) = 1,
        /// The processor, which prepares no such message.
        Processor = 2,
        /// The application, before it was prepared.
        Cancelled = 3,
    }
}

object! {
    /// An attempt: nothing of it changes until its outcome is known.
    pub struct PreparedRow {
        /// Of the inner bytes alone, however they are wrapped.
        payload_id: Bytes32,
        envelope: Bytes<MAX_VALUE_BYTES>,
        /// The processor's own, for when the envelope comes back in order.
        staged: Bytes<MAX_VALUE_BYTES>,
        /// The epoch that it was prepared in.
        base_epoch: u64,
        follow_up: List<Bytes<MAX_VALUE_BYTES>, MAX_FOLLOW_UP>,
        published: Option<PublishedRow>,
    }
}

object! {
    /// The backend's word about an attempt. It proves no order (STR-062).
    #[derive(Copy)]
    pub struct PublishedRow {
        sequence_id: u64,
        /// The authoritative envelope hash.
        message_hash: Bytes32,
    }
}

object! {
    /// One send; its key is its group and its number there.
    pub struct SendRow {
        version: VersionOne,
        content: Bytes<MAX_VALUE_BYTES>,
        state: SendState,
    }
}

remuda_wire::verdicts! {
    /// Why a send is not confirmed.
    pub enum SendRefused in "send" {
        PublishedUnconfirmed = "published-unconfirmed", "STR-114", "The backend has the message, but has not returned it yet. Wait again; do not resend.", Retry;
        Unconfirmed = "unconfirmed", "STR-111", "The outcome is not known yet. The client resends the same bytes.", Retry;
        Backend = "backend-refused", "STR-111", "The backend refused the message for good. Check its size and your rights.", FixRequest;
        Processor = "processor-refused", "STR-110", "The processor's `prepare` refused the message. Check the group and the content.", FixRequest;
        Cancelled = "cancelled", "STR-110", "The send was cancelled before it was published. Send it again if it is still needed.", Surface;
    }
}

impl From<SendRefusal> for SendRefused {
    fn from(refusal: SendRefusal) -> Self {
        match refusal {
            SendRefusal::Backend(_) => Self::Backend,
            SendRefusal::Processor => Self::Processor,
            SendRefusal::Cancelled => Self::Cancelled,
        }
    }
}

/// What is to be published now, exactly as it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ToPublish {
    /// The number of its first send in the group.
    pub number: u64,
    /// The send's number and the payload id of each envelope. Empty for what follows an applied send.
    pub attempts: Vec<(u64, Bytes32)>,
    /// The `ClientEnvelope`s.
    pub envelopes: Vec<Vec<u8>>,
}

/// The first sends of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextSend {
    /// Nothing is open.
    None,
    /// These bytes, now.
    Publish(ToPublish),
    /// The backend has them up to this place: what they came to is for ordered processing to say.
    Published(SequenceId),
    /// A strict processor needs a fresh head. One that is sampled from now on covers the sends before this number.
    NeedsHead(u64),
    /// The group is not processed through the sampled head yet.
    Behind,
    /// The processor holds the send back.
    Held,
}

/// A group's head on the backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SampledHead {
    /// The sequence id of its newest row.
    pub head: SequenceId,
    /// The sends before this number were queued before the sample.
    pub covers: u64,
}

/// What became of a send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendOutcome {
    /// It came back in order and was applied, and what follows it is published.
    Confirmed,
    /// Not known yet: its attempt stays the current one. The place is where the backend said that it put it.
    Open(Option<SequenceId>),
    /// It will never be sent.
    Refused(SendRefusal),
    /// The group has no send of this number.
    Unknown,
}

/// Takes a message to be sent, behind those of its group; returns its number there.
///
/// # Errors
/// [`StoreError`].
pub async fn enqueue(store: &impl TopicStore, group: &Topic, content: &[u8]) -> Result<u64, StoreError> {
    for _ in 0..ATTEMPTS {
        let mut transaction = Transaction::default();
        let sending = load_sending(&mut transaction, store, group).await?;
        let number = sending.next;
        let content = Bytes::new(content.to_vec()).map_err(|_| StoreError::Quota)?;
        let row = SendRow { version: VersionOne, content, state: SendState::Waiting };
        transaction.put(Key::send(group, number), row.to_bytes());
        transaction.put(Key::sending(group), SendingRow { next: number.saturating_add(1), ..sending }.to_bytes());
        transaction.count(store, Key::sends()).await?;
        match transaction.commit(store).await {
            Err(StoreError::Conflict) => {}
            committed => return committed.map(|()| number),
        }
    }
    Err(StoreError::Conflict)
}

/// The groups with open sends.
///
/// # Errors
/// [`StoreError`].
pub async fn open_sends(store: &impl TopicStore) -> Result<Vec<Topic>, StoreError> {
    let mut open = Vec::new();
    for (key, value) in store.read(&[KeyRange::all_sending()]).await?.into_iter().flatten() {
        let sending: SendingRow = decode(&value)?;
        if sending.first < sending.next {
            open.push(key.only_topic().ok_or(StoreError::Corrupt)?);
        }
    }
    Ok(open)
}

/// Counts the queued sends of all groups. It reads no encrypted row, so a cancelled send counts until the queue passes it.
///
/// # Errors
/// [`StoreError`].
pub async fn count_queued(store: &impl TopicStore) -> Result<usize, StoreError> {
    let mut count = 0_u64;
    for (_, value) in store.read_one(&KeyRange::all_sending()).await? {
        let sending: SendingRow = decode(&value)?;
        count = count.saturating_add(sending.next.saturating_sub(sending.first));
    }
    usize::try_from(count).map_err(|_| StoreError::Corrupt)
}

/// The first open sends of a group, prepared under the state that the group has now where they were not yet (STR-110).
///
/// # Errors
/// [`StoreError`]; [`StoreError::Conflict`] when others were faster every time.
pub async fn next_send(
    store: &impl TopicStore,
    processor: &impl Processor,
    group: &Topic,
) -> Result<NextSend, StoreError> {
    next_send_at(store, processor, group, None).await
}

/// As [`next_send`]. A strict processor's send proceeds only after the group is processed through `sampled`.
///
/// # Errors
/// As [`next_send`].
pub async fn next_send_at(
    store: &impl TopicStore,
    processor: &impl Processor,
    group: &Topic,
    sampled: Option<SampledHead>,
) -> Result<NextSend, StoreError> {
    for _ in 0..ATTEMPTS {
        match try_next(store, processor, group, sampled).await {
            Err(StoreError::Conflict) | Ok(None) => {}
            Ok(Some(next)) => return Ok(next),
            Err(error) => return Err(error),
        }
    }
    Err(StoreError::Conflict)
}

/// `None`: a change was committed, and the queue is to be read again.
async fn try_next(
    store: &impl TopicStore,
    processor: &impl Processor,
    group: &Topic,
    sampled: Option<SampledHead>,
) -> Result<Option<NextSend>, StoreError> {
    let mut transaction = Transaction::default();
    let mut queue = Queue::load(&mut transaction, store, group).await?;
    let number = queue.sending.first;
    match queue.state(number) {
        None => return Ok(Some(NextSend::None)),
        Some(SendState::FollowUp(envelopes)) => {
            let envelopes = envelopes.iter().map(|envelope| envelope.to_vec()).collect();
            return Ok(Some(NextSend::Publish(ToPublish { number, attempts: Vec::new(), envelopes })));
        }
        Some(SendState::Refused(_)) => {
            queue.advance(&mut transaction);
            return transaction.commit(store).await.map(|()| None);
        }
        Some(SendState::Waiting | SendState::Prepared(_)) => {}
    }
    // The state is read with the topic's row, which the commit compares in its place.
    let beside = transaction.load(store, &[Key::topic(group)], &[KeyRange::one(Key::state(group))]).await?;
    let topic = transaction.topic(group)?;
    let is_passed = |attempt: &PreparedRow| attempt.published.is_some_and(|at| at.sequence_id <= topic.processed);
    let mut before = queue.sending.next;
    if processor.is_strict() {
        match sampled.filter(|sampled| number < sampled.covers) {
            _ if topic.phase != Phase::Active => return Ok(Some(NextSend::None)),
            None => return Ok(Some(NextSend::NeedsHead(queue.sending.next))),
            Some(sampled) if topic.processed() < sampled.head => return Ok(Some(NextSend::Behind)),
            Some(sampled) => before = before.min(sampled.covers),
        }
        // Every member rejects these bytes now. Only a member whom the commit removed could read them.
        let drop_stale = |_, attempt: &PreparedRow| (attempt.base_epoch != topic.epoch).then_some(SendState::Waiting);
        if queue.change_attempts(&mut transaction, drop_stale) {
            return transaction.commit(store).await.map(|()| None);
        }
        // New bytes got an old position, so the backend may have been restored.
        if queue.attempts().any(|(_, attempt)| is_passed(attempt)) {
            withdraw_receipt(store, group, SequenceId::BEGINNING).await?;
            return Ok(Some(NextSend::NeedsHead(queue.sending.next)));
        }
    }
    // Processing is past it, so it will never come back. Either a rejoin skipped it,
    // or the backend deduplicated it against an earlier envelope with the same bytes.
    let end_passed = |_, attempt: &PreparedRow| {
        is_passed(attempt).then(|| match attempt.base_epoch == topic.epoch {
            true => SendState::Refused(SendRefusal::Backend(GrpcCode::AlreadyExists.number())),
            false => SendState::Waiting,
        })
    };
    if queue.change_attempts(&mut transaction, end_passed) {
        return transaction.commit(store).await.map(|()| None);
    }
    if queue.attempts().next().is_none() {
        if topic.phase != Phase::Active {
            // Nothing is prepared for a group that is not ours: it may be joined again.
            return Ok(Some(NextSend::None));
        }
        let state = beside.into_iter().flatten().next().map(|(_, state)| state);
        if !prepare(&mut transaction, store, processor, &mut queue, state.as_deref(), before).await? {
            return Ok(Some(NextSend::Held));
        }
        transaction.commit(store).await?;
    }
    next_of(&queue)
}

/// Publishes the attempts that have no receipt, or else waits for the last receipt. `None` without an attempt.
fn next_of(queue: &Queue) -> Result<Option<NextSend>, StoreError> {
    let unpublished = || queue.attempts().filter(|(_, attempt)| attempt.published.is_none());
    if let Some((number, _)) = unpublished().next() {
        let attempts = unpublished().map(|(number, attempt)| (number, attempt.payload_id)).collect();
        let envelopes = unpublished().map(|(_, attempt)| attempt.envelope.to_vec()).collect();
        return Ok(Some(NextSend::Publish(ToPublish { number, attempts, envelopes })));
    }
    let last = queue.attempts().filter_map(|(_, attempt)| attempt.published).map(|at| at.sequence_id).max();
    last.map(|last| SequenceId::new(last).map(NextSend::Published).map_err(|_| StoreError::Corrupt)).transpose()
}

pub(super) fn bounded(envelopes: Vec<Vec<u8>>) -> Option<List<Bytes<MAX_VALUE_BYTES>, MAX_FOLLOW_UP>> {
    List::new(envelopes.into_iter().map(Bytes::new).collect::<Result<Vec<_>, _>>().ok()?).ok()
}

/// The backend has published the first attempts of `sent`, or all follow-up envelopes: attaches its word to each attempt that it
/// is about. One that is no longer current learns nothing (STR-113).
///
/// # Errors
/// [`StoreError`].
pub async fn handle_published(
    store: &impl TopicStore,
    group: &Topic,
    sent: &ToPublish,
    published: &[Published],
) -> Result<(), StoreError> {
    settle(store, group, |transaction, queue| {
        if is_current_follow_up(queue, sent) {
            queue.finish(transaction, sent.number);
        }
        queue.change_attempts(transaction, |number, attempt| {
            let (_, at) =
                sent.attempts.iter().zip(published).find(|(sent, _)| **sent == (number, attempt.payload_id))?;
            let at = PublishedRow { sequence_id: at.sequence_id.get(), message_hash: Bytes32(at.message_hash) };
            Some(SendState::Prepared(PreparedRow { published: Some(at), ..attempt.clone() }))
        });
    })
    .await
}

/// Deletes the backend's receipts that lie beyond `head`. The same bytes are then published again.
/// Returns whether there was one.
///
/// # Errors
/// [`StoreError`].
pub async fn withdraw_receipt(store: &impl TopicStore, group: &Topic, head: SequenceId) -> Result<bool, StoreError> {
    let mut transaction = Transaction::default();
    let mut queue = Queue::load(&mut transaction, store, group).await?;
    let is_withdrawn = queue.change_attempts(&mut transaction, |_, attempt| {
        let is_beyond = attempt.published.is_some_and(|published| published.sequence_id > head.get());
        is_beyond.then(|| SendState::Prepared(PreparedRow { published: None, ..attempt.clone() }))
    });
    transaction.commit(store).await.map(|()| is_withdrawn)
}

/// Discards the current attempts, because the state that prepared them is replaced.
pub(crate) async fn discard_attempt(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    group: &Topic,
) -> Result<(), StoreError> {
    let mut queue = Queue::load(transaction, store, group).await?;
    queue.change_attempts(transaction, |_, _| Some(SendState::Waiting));
    Ok(())
}

/// The backend will never take the first send of `sent`.
///
/// # Errors
/// [`StoreError`].
pub async fn handle_refused(
    store: &impl TopicStore,
    group: &Topic,
    sent: &ToPublish,
    status: u32,
) -> Result<(), StoreError> {
    settle(store, group, |transaction, queue| {
        let is_first =
            |(number, attempt): (u64, &PreparedRow)| sent.attempts.first() == Some(&(number, attempt.payload_id));
        if is_current_follow_up(queue, sent) || queue.attempts().any(is_first) {
            queue.set(transaction, sent.number, SendState::Refused(SendRefusal::Backend(status)));
        }
    })
    .await
}

fn is_current_follow_up(queue: &Queue, sent: &ToPublish) -> bool {
    sent.attempts.is_empty() && matches!(queue.state(sent.number), Some(SendState::FollowUp(_)))
}

/// Stores the backend's answer. Each new send of the group conflicts with this write, so its attempts have no limit.
async fn settle(
    store: &impl TopicStore,
    group: &Topic,
    change: impl Fn(&mut Transaction, &mut Queue),
) -> Result<(), StoreError> {
    loop {
        let mut transaction = Transaction::default();
        let mut queue = match Queue::load(&mut transaction, store, group).await {
            Err(StoreError::Conflict) => continue,
            queue => queue?,
        };
        change(&mut transaction, &mut queue);
        match transaction.commit(store).await {
            Err(StoreError::Conflict) => {}
            committed => return committed,
        }
    }
}

/// What became of a send. The row of a confirmed send is deleted, and the row of a refused one stays.
///
/// # Errors
/// [`StoreError`].
pub async fn outcome(store: &impl TopicStore, group: &Topic, number: u64) -> Result<SendOutcome, StoreError> {
    let ranges = [Key::send(group, number), Key::sending(group)].map(KeyRange::one);
    let mut rows = store.read(&ranges).await?.into_iter().map(|rows| rows.into_iter().next());
    let Some((_, value)) = rows.next().flatten() else {
        let sending = rows.next().flatten().map(|(_, value)| decode::<SendingRow>(&value)).transpose()?;
        let was_sent = sending.is_some_and(|sending| (1..sending.next).contains(&number));
        return Ok(if was_sent { SendOutcome::Confirmed } else { SendOutcome::Unknown });
    };
    Ok(match decode::<SendRow>(&value)?.state {
        SendState::Refused(refusal) => SendOutcome::Refused(refusal),
        SendState::Prepared(PreparedRow { published: Some(published), .. }) => {
            SendOutcome::Open(SequenceId::new(published.sequence_id).ok())
        }
        _ => SendOutcome::Open(None),
    })
}

/// Deletes the content of a refused send. The refusal stays, and what is still to be sent is not touched.
///
/// # Errors
/// [`StoreError`].
pub async fn dismiss(store: &impl TopicStore, group: &Topic, number: u64) -> Result<(), StoreError> {
    let mut transaction = Transaction::default();
    let key = Key::send(group, number);
    transaction.load(store, core::slice::from_ref(&key), &[]).await?;
    if let Some(row @ SendRow { state: SendState::Refused(_), .. }) = transaction.decoded(&key)? {
        transaction.put(key, SendRow { content: Bytes::default(), ..row }.to_bytes());
    }
    transaction.commit(store).await
}

/// Names a payload by its inner bytes, whatever envelope is around them (STR-110).
pub(super) fn payload_id(data: &[u8]) -> Bytes32 {
    keccak256(&[b"remuda-payload:".as_slice(), data].concat())
}

/// The current attempt that an incoming envelope is, if any (STR-113).
pub(super) fn own_attempt<'a>(queue: &'a mut Queue, envelope: &[u8]) -> Option<OwnAttempt<'a>> {
    // Without an attempt, the payload needs no hash.
    queue.attempts().next()?;
    let id = payload_id(&payload_of(envelope)?);
    let (number, attempt) = queue.attempts().find(|(_, attempt)| attempt.payload_id == id)?;
    let attempt = attempt.clone();
    Some(OwnAttempt { queue, number, attempt })
}

/// An attempt of ours that came back in order.
pub(super) struct OwnAttempt<'a> {
    queue: &'a mut Queue,
    number: u64,
    attempt: PreparedRow,
}

impl OwnAttempt<'_> {
    /// What the processor left with it.
    pub fn staged(&self) -> &[u8] {
        &self.attempt.staged
    }

    /// It is applied: it is over, or what follows it comes next.
    pub fn applied(self, transaction: &mut Transaction, replacement: Option<Vec<Vec<u8>>>) {
        match replacement.map_or(Some(self.attempt.follow_up), bounded) {
            Some(envelopes) if envelopes.is_empty() => self.queue.finish(transaction, self.number),
            Some(envelopes) => self.queue.set(transaction, self.number, SendState::FollowUp(envelopes)),
            None => self.queue.set(transaction, self.number, SendState::Refused(SendRefusal::Processor)),
        }
    }

    /// The prefix before it made it stale: the message is prepared anew (STR-111).
    pub fn superseded(self, transaction: &mut Transaction) {
        self.queue.set(transaction, self.number, SendState::Waiting);
    }
}
