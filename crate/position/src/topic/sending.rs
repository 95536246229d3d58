//! What is to be sent: the exact bytes of one attempt at a time, kept until ordered processing says what became of it (STR-110
//! to STR-114).
//!
//! ```text
//! waiting ──prepare──▶ prepared ──reply──▶ published ──its own row is applied──▶ follow-up ──published──▶ gone
//!    ▲                    │ refused by the backend: known, and kept for whoever asks
//!    └────────────────────┴── its own row is rejected: another attempt
//! ```
//! The sends of a group are in order, and the first one alone has an attempt: two of them cannot compete (STR-112). An
//! attempt whose outcome is not known is published again as it is, from whichever tab.

use alloc::vec::Vec;

use remuda_streaming::envelope::payload_of;
use remuda_streaming::publish::Published;
use remuda_streaming::{GrpcCode, SequenceId, Topic};
use remuda_wire::codec::{Bytes, List, VersionOne};
use remuda_wire::preimage::keccak256;
use remuda_wire::{object, union, Bytes32, Canonical};

use super::key::{Key, KeyRange};
use super::processor::{Preparation, PrepareRefused, Prepared, Processor};
use super::row::{decode, Phase, MAX_VALUE_BYTES};
use super::store::TopicStore;
use super::transaction::{Transaction, ATTEMPTS};
use crate::store::StoreError;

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
    /// The send's number in its group.
    pub number: u64,
    /// Names the attempt; `None` of what follows an applied one.
    pub payload_id: Option<Bytes32>,
    /// The `ClientEnvelope`s.
    pub envelopes: Vec<Vec<u8>>,
}

/// The first send of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextSend {
    /// Nothing is open.
    None,
    /// These bytes, now.
    Publish(ToPublish),
    /// The backend has it at this place: what it came to is for ordered processing to say.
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
        let sending = load(&mut transaction, store, group).await?;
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

/// The first open send of a group, prepared under the state that the group has now where it was not yet (STR-110).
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

/// `None`: the first send is refused, and the one behind it is the first now.
async fn try_next(
    store: &impl TopicStore,
    processor: &impl Processor,
    group: &Topic,
    sampled: Option<SampledHead>,
) -> Result<Option<NextSend>, StoreError> {
    let mut transaction = Transaction::default();
    let Some((sending, row)) = first(&mut transaction, store, group).await? else { return Ok(Some(NextSend::None)) };
    let number = sending.first;
    if processor.is_strict() && matches!(row.state, SendState::Waiting | SendState::Prepared(_)) {
        transaction.load(store, &[Key::topic(group)], &[]).await?;
        let topic = transaction.topic(group)?;
        match sampled.filter(|sampled| number < sampled.covers) {
            _ if topic.phase != Phase::Active => return Ok(Some(NextSend::None)),
            None => return Ok(Some(NextSend::NeedsHead(sending.next))),
            Some(sampled) if topic.processed() < sampled.head => return Ok(Some(NextSend::Behind)),
            Some(_) => {}
        }
        match &row.state {
            // Every member rejects these bytes now. Only a member whom the commit removed could read them.
            SendState::Prepared(attempt) if attempt.base_epoch != topic.epoch => {
                OwnAttempt { sending, row }.superseded(&mut transaction, group);
                return transaction.commit(store).await.map(|()| None);
            }
            // New bytes got an old position, so the backend may have been restored.
            SendState::Prepared(PreparedRow { published: Some(at), .. }) if at.sequence_id <= topic.processed => {
                withdraw_receipt(store, group, SequenceId::BEGINNING).await?;
                return Ok(Some(NextSend::NeedsHead(sending.next)));
            }
            _ => {}
        }
    }
    match row.state {
        SendState::Prepared(PreparedRow { published: Some(published), base_epoch, .. }) => {
            transaction.load(store, &[Key::topic(group)], &[]).await?;
            let topic = transaction.topic(group)?;
            if published.sequence_id > topic.processed {
                let at = SequenceId::new(published.sequence_id).map_err(|_| StoreError::Corrupt)?;
                return Ok(Some(NextSend::Published(at)));
            }
            // Processing is past it, so it will never come back. Either a rejoin skipped it,
            // or the backend deduplicated it against an earlier envelope with the same bytes.
            if base_epoch == topic.epoch {
                refuse(&mut transaction, group, sending, row, SendRefusal::Backend(GrpcCode::AlreadyExists.number()));
            } else {
                OwnAttempt { sending, row }.superseded(&mut transaction, group);
            }
            transaction.commit(store).await?;
            Ok(None)
        }
        SendState::Prepared(attempt) => {
            let envelopes = alloc::vec![attempt.envelope.to_vec()];
            Ok(Some(NextSend::Publish(ToPublish { number, payload_id: Some(attempt.payload_id), envelopes })))
        }
        SendState::FollowUp(envelopes) => {
            let envelopes = envelopes.iter().map(|envelope| envelope.to_vec()).collect();
            Ok(Some(NextSend::Publish(ToPublish { number, payload_id: None, envelopes })))
        }
        SendState::Refused(_) => {
            advance(&mut transaction, group, sending);
            transaction.commit(store).await.map(|()| None)
        }
        SendState::Waiting => {
            let beside = transaction.load(store, &[Key::topic(group)], &[KeyRange::one(Key::state(group))]).await?;
            let topic = transaction.topic(group)?;
            if topic.phase != Phase::Active {
                // Nothing is prepared for a group that is not ours: it may be joined again.
                return Ok(Some(NextSend::None));
            }
            let state = beside.into_iter().flatten().next().map(|(_, state)| state);
            let preparation = Preparation {
                group: *group,
                number,
                epoch: topic.epoch,
                state: state.as_deref(),
                content: &row.content,
            };
            if processor.holds(&preparation) {
                return Ok(Some(NextSend::Held));
            }
            let prepared = processor.prepare(&preparation);
            match prepared.and_then(|mut prepared| Ok((prepared.state.take(), attempt(prepared, topic.epoch, number)?)))
            {
                Ok((state, (attempt, publish))) => {
                    if let Some(state) = state {
                        transaction.put_state(group, state)?;
                    }
                    let row = SendRow { state: SendState::Prepared(attempt), ..row };
                    transaction.put(Key::send(group, number), row.to_bytes());
                    transaction.commit(store).await?;
                    Ok(Some(NextSend::Publish(publish)))
                }
                Err(PrepareRefused) => {
                    refuse(&mut transaction, group, sending, row, SendRefusal::Processor);
                    transaction.commit(store).await?;
                    Ok(None)
                }
            }
        }
    }
}

fn bounded(envelopes: Vec<Vec<u8>>) -> Option<List<Bytes<MAX_VALUE_BYTES>, MAX_FOLLOW_UP>> {
    List::new(envelopes.into_iter().map(Bytes::new).collect::<Result<Vec<_>, _>>().ok()?).ok()
}

fn attempt(prepared: Prepared, base_epoch: u64, number: u64) -> Result<(PreparedRow, ToPublish), PrepareRefused> {
    let bytes = |bytes: Vec<u8>| Bytes::new(bytes).map_err(|_| PrepareRefused);
    let payload_id = payload_id(&prepared.data);
    let envelope = prepared.envelope();
    let row = PreparedRow {
        payload_id,
        envelope: bytes(envelope.clone())?,
        staged: bytes(prepared.staged)?,
        base_epoch,
        follow_up: bounded(prepared.follow_up).ok_or(PrepareRefused)?,
        published: None,
    };
    Ok((row, ToPublish { number, payload_id: Some(payload_id), envelopes: alloc::vec![envelope] }))
}

/// The backend has published: attaches its word to the attempt that it is about. One that is no longer the current attempt
/// learns nothing (STR-113).
///
/// # Errors
/// [`StoreError`].
pub async fn handle_published(
    store: &impl TopicStore,
    group: &Topic,
    sent: &ToPublish,
    published: &Published,
) -> Result<(), StoreError> {
    settle(store, group, sent, |transaction, sending, row| {
        match row.state {
            SendState::Prepared(attempt) => {
                let message_hash = Bytes32(published.message_hash);
                let published = Some(PublishedRow { sequence_id: published.sequence_id.get(), message_hash });
                let state = SendState::Prepared(PreparedRow { published, ..attempt });
                transaction.put(Key::send(group, sending.first), SendRow { state, ..row }.to_bytes());
            }
            _ => finish(transaction, group, sending),
        };
    })
    .await
}

/// Deletes the backend's receipt of the current attempt if it lies beyond `head`. The same bytes are then published again.
/// Returns whether it did.
///
/// # Errors
/// [`StoreError`].
pub async fn withdraw_receipt(store: &impl TopicStore, group: &Topic, head: SequenceId) -> Result<bool, StoreError> {
    let mut transaction = Transaction::default();
    let Some((sending, row)) = first(&mut transaction, store, group).await? else { return Ok(false) };
    let SendState::Prepared(attempt) = row.state else { return Ok(false) };
    if attempt.published.is_none_or(|published| published.sequence_id <= head.get()) {
        return Ok(false);
    }
    let state = SendState::Prepared(PreparedRow { published: None, ..attempt });
    transaction.put(Key::send(group, sending.first), SendRow { state, ..row }.to_bytes());
    transaction.commit(store).await.map(|()| true)
}

/// Discards the current attempt, because the state that prepared it is replaced.
pub(crate) async fn discard_attempt(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    group: &Topic,
) -> Result<(), StoreError> {
    if let Some((sending, row @ SendRow { state: SendState::Prepared(_), .. })) =
        first(transaction, store, group).await?
    {
        OwnAttempt { sending, row }.superseded(transaction, group);
    }
    Ok(())
}

/// The backend will never take it.
///
/// # Errors
/// [`StoreError`].
pub async fn handle_refused(
    store: &impl TopicStore,
    group: &Topic,
    sent: &ToPublish,
    status: u32,
) -> Result<(), StoreError> {
    settle(store, group, sent, |transaction, sending, row| {
        refuse(transaction, group, sending, row, SendRefusal::Backend(status));
    })
    .await
}

/// Stores the backend's answer. Each new send of the group conflicts with this write, so its attempts have no limit.
async fn settle(
    store: &impl TopicStore,
    group: &Topic,
    sent: &ToPublish,
    change: impl Fn(&mut Transaction, SendingRow, SendRow),
) -> Result<(), StoreError> {
    loop {
        let mut transaction = Transaction::default();
        let open = match first(&mut transaction, store, group).await {
            Err(StoreError::Conflict) => continue,
            open => open?,
        };
        let Some((sending, row)) = open else { return Ok(()) };
        let is_current = sending.first == sent.number
            && match &row.state {
                SendState::Prepared(attempt) => Some(attempt.payload_id) == sent.payload_id,
                SendState::FollowUp(_) => sent.payload_id.is_none(),
                SendState::Waiting | SendState::Refused(_) => false,
            };
        if !is_current {
            return Ok(());
        }
        change(&mut transaction, sending, row);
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
fn payload_id(data: &[u8]) -> Bytes32 {
    keccak256(&[b"remuda-payload:".as_slice(), data].concat())
}

/// The current attempt of a group, where an incoming envelope is it (STR-113). What it answers is compared when the
/// transaction commits.
pub(crate) async fn own_attempt(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    group: &Topic,
    envelope: &[u8],
) -> Result<Option<OwnAttempt>, StoreError> {
    let Some((sending, row)) = first(transaction, store, group).await? else { return Ok(None) };
    let SendState::Prepared(attempt) = &row.state else { return Ok(None) };
    let is_ours = payload_of(envelope).is_some_and(|data| payload_id(&data) == attempt.payload_id);
    Ok(is_ours.then_some(OwnAttempt { sending, row }))
}

/// An attempt of ours that came back in order.
pub(crate) struct OwnAttempt {
    sending: SendingRow,
    row: SendRow,
}

impl OwnAttempt {
    /// What the processor left with it.
    pub fn staged(&self) -> &[u8] {
        match &self.row.state {
            SendState::Prepared(attempt) => &attempt.staged,
            _ => &[],
        }
    }

    /// It is applied: it is over, or what follows it comes next.
    pub fn applied(self, transaction: &mut Transaction, group: &Topic, replacement: Option<Vec<Vec<u8>>>) {
        let SendState::Prepared(attempt) = &self.row.state else { return };
        match replacement.map_or_else(|| Some(attempt.follow_up.clone()), bounded) {
            Some(envelopes) if envelopes.is_empty() => finish(transaction, group, self.sending),
            Some(envelopes) => {
                let state = SendState::FollowUp(envelopes);
                transaction.put(Key::send(group, self.sending.first), SendRow { state, ..self.row }.to_bytes());
            }
            None => refuse(transaction, group, self.sending, self.row, SendRefusal::Processor),
        }
    }

    /// The prefix before it made it stale: the message is prepared anew (STR-111).
    pub fn superseded(self, transaction: &mut Transaction, group: &Topic) {
        let row = SendRow { state: SendState::Waiting, ..self.row };
        transaction.put(Key::send(group, self.sending.first), row.to_bytes());
    }
}

fn finish(transaction: &mut Transaction, group: &Topic, sending: SendingRow) {
    transaction.remove(Key::send(group, sending.first));
    advance(transaction, group, sending);
}

fn refuse(transaction: &mut Transaction, group: &Topic, sending: SendingRow, row: SendRow, refusal: SendRefusal) {
    let row = SendRow { state: SendState::Refused(refusal), ..row };
    transaction.put(Key::send(group, sending.first), row.to_bytes());
    advance(transaction, group, sending);
}

fn advance(transaction: &mut Transaction, group: &Topic, sending: SendingRow) {
    let first = sending.first.saturating_add(1);
    transaction.put(Key::sending(group), SendingRow { first, ..sending }.to_bytes());
}

async fn load(transaction: &mut Transaction, store: &impl TopicStore, group: &Topic) -> Result<SendingRow, StoreError> {
    transaction.load(store, &[Key::sending(group)], &[]).await?;
    let none = SendingRow { version: VersionOne, first: 1, next: 1 };
    Ok(transaction.decoded(&Key::sending(group))?.unwrap_or(none))
}

/// The first open send; `None` where nothing is open.
async fn first(
    transaction: &mut Transaction,
    store: &impl TopicStore,
    group: &Topic,
) -> Result<Option<(SendingRow, SendRow)>, StoreError> {
    let sending = load(transaction, store, group).await?;
    if sending.first >= sending.next {
        return Ok(None);
    }
    let key = Key::send(group, sending.first);
    transaction.load(store, core::slice::from_ref(&key), &[]).await?;
    match transaction.decoded(&key)? {
        Some(row) => Ok(Some((sending, row))),
        // Another tab may have finished the send between the two reads.
        None if load(&mut Transaction::default(), store, group).await?.first != sending.first => {
            Err(StoreError::Conflict)
        }
        None => Err(StoreError::Corrupt),
    }
}
