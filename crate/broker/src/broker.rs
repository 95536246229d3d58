//! The durable fast broker of one stream (§12).
//!
//! ```text
//! append -> open batch -(fast_batch_max_ms or fast_batch_max_records)-> one transaction -> head moves, readers wake
//! ```
//! The time counts from the last checkpoint. A record on a quiet stream is thus committed at once, and checkpoints are no more frequent.
//! The open batch stays locked while it commits: no provisional answer is given past a threshold that was reached.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context;
use remuda_store::Transaction;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::FastRecordId;
use remuda_wire::response::DurableWatermark;
use remuda_wire::retention::FastRetentionAnchor;
use remuda_wire::scope::LaneScope;
use remuda_wire::transition::BrokerEpochTransition;
use remuda_wire::{Bytes32, Canonical, ProviderEpoch, Signature};
use tokio::sync::{watch, Notify};

use crate::batch::{range_root, Batch, LaneMap};
use crate::batches::{self, CHECKPOINTS, CLEAN, FLOORS, RECORDS, TRANSITIONS};
use crate::env::Env;
use crate::epoch::{self, Head};
use crate::lane_index::{self, Place};
use crate::lane_map::Summaries;
use crate::opened::Opened;
use crate::quota::Member;
use crate::record::StoredRecord;
use crate::refusal::{Code, Refusal};
use crate::retries::{self, RetryKey, Sender};
use crate::statements::Statements;
use crate::unpublished::Unpublished;

/// Batches kept in memory: a live subscriber never reads the store.
/// They cover the batches that a range read proves whole, so that the reads of many lanes hash each batch once.
const CACHED_BATCHES: usize = 256;
/// Older batches leave the cache when its payloads exceed this.
const CACHED_BYTES: usize = 32 << 20;
/// The pause before a failed commit is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// Records that were answered and are not durable yet, while they wait for their commit: tails are pushed them already.
#[derive(Debug, Default)]
struct Provisional {
    first_sequence: u64,
    records: Vec<StoredRecord>,
    authors: Vec<Member>,
    /// The sequences of those that may be retried.
    retries: BTreeMap<RetryKey, u64>,
    /// Their charge to the records budget.
    bytes: u64,
}

/// How an append relates to the earlier ones.
enum Known {
    /// It gets these keys if it is stored.
    New([Option<RetryKey>; 2]),
    /// Its bytes are stored after this point.
    Retry(StreamPoint),
    /// The record after this point has its message id.
    Repeat { at: StreamPoint, is_copy: bool },
}

impl Head {
    const fn is_provisional(&self, at: StreamPoint) -> bool {
        at.broker_epoch == self.epoch && at.next_sequence >= self.next_sequence
    }
}

fn cannot_write() -> Refusal {
    Refusal::new(Code::Backpressure, "the provider cannot write to its storage")
}

/// Whoever holds it appends or commits.
#[derive(Debug, Default)]
struct OpenBatch {
    /// When its time began. `None` while it has no record.
    began_ms: Option<u64>,
    /// When the last commit ended, or the stream was opened.
    committed_ms: u64,
    /// Shut down: nothing more is accepted.
    closed: bool,
    /// The last commit failed. Its records stay provisional, and no more are accepted until a retry succeeds.
    has_failed: bool,
}

/// The broker.
#[derive(Debug)]
pub struct Broker {
    pub(crate) env: Arc<Env>,
    pub(crate) opened: Opened,
    /// See [`crate::exchange::Options::holds_batches`].
    holds_batches: bool,
    open: tokio::sync::Mutex<OpenBatch>,
    /// Changed only by whoever holds `open`.
    provisional: Mutex<Provisional>,
    /// One more than there are tails.
    tails: Arc<()>,
    changed: Notify,
    head: watch::Sender<Head>,
    recent: Mutex<VecDeque<Arc<Batch>>>,
    /// Counts the erasures. A batch that was read before one may have a payload that is gone.
    erasures: AtomicU64,
    pub(crate) unpublished: Unpublished,
    pub(crate) summaries: Summaries,
    pub(crate) statements: Statements,
}

impl Broker {
    /// Begins the next epoch of the stream, unless it `resumes` the last one or its storage has lost commits.
    ///
    /// # Errors
    /// When the store fails.
    pub(crate) fn open(env: Arc<Env>, resumes: bool, opened: Opened, holds_batches: bool) -> anyhow::Result<Self> {
        let head = watch::Sender::new(match (env.store.loss(), resumes) {
            (Some(_), _) => epoch::last(&env),
            (None, true) => epoch::resume(&env, opened),
            (None, false) => epoch::begin(&env, opened),
        }?);
        let open = tokio::sync::Mutex::new(OpenBatch { committed_ms: env.now_ms(), ..OpenBatch::default() });
        let (provisional, tails, changed, recent, erasures, unpublished, summaries) = Default::default();
        let statements = Statements::read(&*env.store)?;
        Ok(Self {
            env,
            statements,
            opened,
            holds_batches,
            open,
            provisional,
            tails,
            changed,
            head,
            recent,
            erasures,
            unpublished,
            summaries,
        })
    }

    /// False while an append or a commit runs.
    pub(crate) fn is_idle(&self) -> bool {
        self.open.try_lock().is_ok()
    }

    /// The charge for the records that are not durable yet.
    pub(crate) fn provisional_bytes(&self) -> u64 {
        self.provisional().bytes
    }

    fn provisional(&self) -> MutexGuard<'_, Provisional> {
        self.provisional.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Held by a subscription that is pushed what is provisional: while there is one, each append wakes who waits.
    pub(crate) fn tail(&self) -> Arc<()> {
        Arc::clone(&self.tails)
    }

    /// The first provisional record of `scope` from `sequence` on. A caller whose records were committed meanwhile finds
    /// none here: the head has moved past them, or will.
    pub(crate) fn provisional_in(&self, scope: &LaneScope, sequence: u64) -> Option<(u64, StoredRecord)> {
        let provisional = self.provisional();
        let skipped = usize::try_from(sequence.checked_sub(provisional.first_sequence)?).ok()?;
        let mut rest = (sequence..).zip(provisional.records.get(skipped..)?);
        rest.find(|(_, record)| scope.contains(&record.header.lane_id)).map(|(at, record)| (at, record.clone()))
    }

    /// What is durable now, and a way to wait for more.
    pub fn head(&self) -> watch::Receiver<Head> {
        self.head.subscribe()
    }

    /// Takes one record; its id is provisional until a checkpoint covers it. Waits while a full batch commits.
    ///
    /// # Errors
    /// 3914 while the provider closes or its store fails.
    pub async fn append(
        &self,
        record: StoredRecord,
        author: Member,
    ) -> Result<(FastRecordId, DurableWatermark), Refusal> {
        let (mut open, head) = self.room().await?;
        Ok(self.accept(&mut open, &head, record, author))
    }

    /// As [`Self::append`], but a retry gets the id of its first copy, and a repeat is refused. `admit` judges only a new record.
    pub(crate) async fn append_once(
        &self,
        record: StoredRecord,
        sender: Sender,
        remembers: bool,
        admit: impl FnOnce(&StoredRecord) -> anyhow::Result<Result<(), Refusal>>,
    ) -> anyhow::Result<Result<(FastRecordId, DurableWatermark), Refusal>> {
        let (mut open, head) = match self.room().await {
            Ok(room) => room,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let known = if remembers { self.recognise(&head, &record, &sender)? } else { Known::New([None; 2]) };
        match known {
            Known::Retry(StreamPoint { broker_epoch, next_sequence: sequence }) => {
                let id = FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence };
                Ok(Ok((id, self.watermark_of(broker_epoch)?)))
            }
            Known::Repeat { at, is_copy } => {
                // The client reads the original next, and a refusal must not rest on a record that can become void.
                if head.is_provisional(at) {
                    if let Err(error) = self.commit(&mut open).await {
                        tracing::error!("a batch could not be committed and will be tried again: {error:#}");
                        return Ok(Err(cannot_write()));
                    }
                }
                Ok(Err(retries::repeated(at, is_copy)))
            }
            Known::New(keys) => Ok(admit(&record)?.map(|()| {
                let (id, watermark) = self.accept(&mut open, &head, record, sender.member);
                self.provisional().retries.extend(keys.into_iter().flatten().map(|key| (key, id.sequence)));
                (id, watermark)
            })),
        }
    }

    fn recognise(&self, head: &Head, record: &StoredRecord, sender: &Sender) -> anyhow::Result<Known> {
        let header = &record.header;
        // An earlier attempt may have had no mark, or may have reached an earlier release.
        let bytes_key = sender.may_retry().then(|| sender.bytes_key(record));
        if let Some(at) = bytes_key.map(|key| self.place_of(head, key)).transpose()?.flatten() {
            return Ok(Known::Retry(at));
        }
        if sender.identity == Member::NOBODY {
            return Ok(Known::New([bytes_key, sender.key_as_copy(header)]));
        }
        let (key, older_key) = sender.message_keys(header, self.env.now_ms());
        for key in [Some(key), older_key] {
            match self.record_of(head, key)? {
                Some((at, first)) if sender.may_retry() && first == *record => return Ok(Known::Retry(at)),
                Some((at, _)) if sender.refuses_repeats() => return Ok(Known::Repeat { at, is_copy: false }),
                _ => {}
            }
        }
        if let Some((at, _)) = self.record_of(head, sender.key_of_copy(header))? {
            return Ok(Known::Repeat { at, is_copy: true });
        }
        Ok(Known::New([if sender.once.is_some() { Some(key) } else { bytes_key }, None]))
    }

    fn place_of(&self, head: &Head, key: RetryKey) -> anyhow::Result<Option<StreamPoint>> {
        let Some(next_sequence) = self.provisional().retries.get(&key).copied() else {
            return retries::find(&*self.env.store, key);
        };
        Ok(Some(StreamPoint { broker_epoch: head.epoch, next_sequence }))
    }

    /// The record of a key, unless it has expired.
    fn record_of(&self, head: &Head, key: Option<RetryKey>) -> anyhow::Result<Option<(StreamPoint, StoredRecord)>> {
        let Some(at) = key.map(|key| self.place_of(head, key)).transpose()?.flatten() else { return Ok(None) };
        let record = if head.is_provisional(at) {
            self.provisional().records.get(usize::try_from(at.next_sequence - head.next_sequence)?).cloned()
        } else {
            RECORDS.get(&*self.env.store, (at.broker_epoch, at.next_sequence))?
        };
        Ok(record.map(|record| (at, record)))
    }

    /// Locks the open batch once it has room for a record.
    async fn room(&self) -> Result<(tokio::sync::MutexGuard<'_, OpenBatch>, Head), Refusal> {
        let closing = || Refusal::new(Code::Backpressure, "the provider is closing");
        let mut head = self.head.subscribe();
        loop {
            let open = self.open.lock().await;
            if open.closed {
                return Err(closing());
            }
            if open.has_failed {
                return Err(cannot_write());
            }
            let current = head.borrow_and_update().clone();
            if self.provisional().records.len() < self.batch_limit() {
                return Ok((open, current));
            }
            drop(open);
            if head.changed().await.is_err() {
                return Err(closing());
            }
        }
    }

    fn accept(
        &self,
        open: &mut OpenBatch,
        head: &Head,
        record: StoredRecord,
        author: Member,
    ) -> (FastRecordId, DurableWatermark) {
        let sequence = self.push(head, record, author);
        let began_ms = if self.holds_batches { self.env.now_ms() } else { open.committed_ms };
        open.began_ms.get_or_insert(began_ms);
        self.changed.notify_one();
        if Arc::strong_count(&self.tails) > 1 {
            self.env.signal.raise();
        }
        (FastRecordId { provider_epoch: ProviderEpoch, broker_epoch: head.epoch, sequence }, self.watermark(head))
    }

    /// Takes a record into the open batch, under the next sequence.
    fn push(&self, head: &Head, record: StoredRecord, author: Member) -> u64 {
        let mut provisional = self.provisional();
        let offset = u64::try_from(provisional.records.len()).unwrap_or(u64::MAX);
        provisional.first_sequence = head.next_sequence;
        provisional.bytes += lane_index::record_bytes(&record);
        provisional.records.push(record);
        provisional.authors.push(author);
        head.next_sequence.saturating_add(offset)
    }

    fn batch_limit(&self) -> usize {
        usize::try_from(self.env.chain.records().stream.config.fast_batch_max_records).unwrap_or(usize::MAX)
    }

    /// How long the open batch may still wait. `None` if there is nothing to commit.
    fn time_left(&self, open: &OpenBatch) -> Option<Duration> {
        let began_ms = open.began_ms.filter(|_| !open.closed)?;
        // An instruction can change both limits.
        if self.provisional().records.len() >= self.batch_limit() {
            return Some(Duration::ZERO);
        }
        let longest = Duration::from_millis(u64::from(self.env.chain.records().stream.config.fast_batch_max_ms));
        Some(self.env.clock.left(began_ms, longest))
    }

    /// Commits the open batch if it is due, without waiting for [`Self::run`]. Returns whether every record is durable.
    pub(crate) async fn commit_if_due(&self) -> bool {
        let mut open = self.open.lock().await;
        // `run` repeats a failed commit, at its own pace.
        if !open.has_failed && self.time_left(&open) == Some(Duration::ZERO) {
            if let Err(error) = self.commit(&mut open).await {
                tracing::error!("a batch could not be committed and will be tried again: {error:#}");
            }
        }
        open.began_ms.is_none()
    }

    /// Commits batches as they fall due, for ever. A standard stream has none.
    pub async fn run(&self) {
        if self.env.stream().delivery_class == DeliveryClass::Standard {
            return;
        }
        loop {
            let left = {
                let mut open = self.open.lock().await;
                let left = self.time_left(&open);
                if left == Some(Duration::ZERO) {
                    if let Err(error) = self.commit(&mut open).await {
                        tracing::error!("a batch could not be committed and will be tried again: {error:#}");
                        drop(open);
                        self.env.clock.sleep(RETRY).await;
                    }
                    continue;
                }
                left
            };
            match left {
                None => self.changed.notified().await,
                Some(left) => tokio::select! {
                    () = self.changed.notified() => {}
                    () = self.env.clock.sleep(left) => {}
                },
            }
        }
    }

    /// Appends a provider event and makes it durable at once, with the receipt and whatever else `with` writes of it.
    ///
    /// # Errors
    /// When the broker is closed or the store fails.
    pub(crate) async fn append_event<T>(
        &self,
        record: StoredRecord,
        with: impl FnOnce(&Transaction<'_>, FastRecordId) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut open = self.open.lock().await;
        anyhow::ensure!(!open.closed, "the provider is closing");
        if self.provisional().records.len() >= self.batch_limit() {
            self.commit(&mut open).await?;
        }
        self.commit_with(&mut open, Some(record), with).await
    }

    async fn commit(&self, open: &mut OpenBatch) -> anyhow::Result<()> {
        if self.provisional().records.is_empty() {
            return Ok(());
        }
        self.commit_with(open, None, |_, _| Ok(())).await
    }

    /// Commits the provisional records and then `event`. `with` gets the id of the last record.
    async fn commit_with<T>(
        &self,
        open: &mut OpenBatch,
        event: Option<StoredRecord>,
        with: impl FnOnce(&Transaction<'_>, FastRecordId) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let (mut records, authors, keys) = {
            let provisional = self.provisional();
            (provisional.records.clone(), provisional.authors.clone(), provisional.retries.clone())
        };
        records.extend(event);
        let erasures = self.erasures();
        let head = self.head.borrow().clone();
        // No await lies between the commit and the move of the head, so a cancelled caller cannot separate them.
        let committed = self.env.clock.write_here(|| {
            let batch = self.seal(&head, records)?;
            let Place { epoch, sequence } = Place::of(&batch.receipt);
            let done = self.env.store.write(|transaction| {
                batches::put(transaction, &batch.receipt, &batch.records);
                for (key, sequence) in keys {
                    retries::add(transaction, key, (epoch, sequence), batch.receipt.committed_at_ms);
                }
                let authors = authors.into_iter().chain([Member::NOBODY]);
                lane_index::add(transaction, Place { epoch, sequence }, batch.records.iter().zip(authors))?;
                with(transaction, FastRecordId { provider_epoch: ProviderEpoch, broker_epoch: epoch, sequence })
            })?;
            anyhow::Ok((batch, done))
        });
        open.has_failed = committed.is_err() && !self.provisional().records.is_empty();
        // Appends that wait for room must see a failure.
        let (batch, done) = committed.inspect_err(|_| self.head.send_modify(|_| {}))?;
        open.began_ms = None;
        open.committed_ms = self.env.now_ms();
        *self.provisional() = Provisional::default();
        let (digest, last) = (batch.digest, batch.receipt.last_sequence);
        for (sequence, record) in (batch.receipt.first_sequence..).zip(batch.records.iter()) {
            let place = Place { epoch: head.epoch, sequence };
            self.unpublished.add(&record.header, &record.payload, place, batch.receipt.committed_at_ms);
        }
        self.keep(Arc::new(batch), erasures);
        self.head.send_replace(Head {
            epoch: head.epoch,
            next_sequence: last.saturating_add(1),
            tail: digest,
            checkpoint: digest,
            last_durable_sequence: Some(last),
        });
        Ok(done)
    }

    fn seal(&self, head: &Head, records: Vec<StoredRecord>) -> anyhow::Result<Batch> {
        let context = self.env.chain.context().clone();
        let lanes = LaneMap::build(&context, head.epoch, head.next_sequence, &records)?;
        let last_sequence = head.next_sequence + u64::try_from(records.len())? - 1;
        let mut receipt = CheckpointReceipt {
            context,
            served_at: self.env.chain.view(),
            stream_id: self.env.stream_id(),
            provider_epoch: ProviderEpoch,
            broker_epoch: head.epoch,
            first_sequence: head.next_sequence,
            last_sequence,
            ordered_range_root: Bytes32::ZERO,
            previous_checkpoint: head.tail,
            durable_high_water: last_sequence,
            committed_at_ms: self.opened.commit_ms(self.env.now_ms()),
            signature: Signature::ZERO,
        };
        receipt.ordered_range_root = range_root(&receipt, &lanes);
        receipt.signature = self.env.sign(&receipt);
        Ok(Batch::new(receipt, records, lanes))
    }

    /// How many erasures there have been since the stream was opened.
    pub(crate) fn erasures(&self) -> u64 {
        self.erasures.load(Ordering::SeqCst)
    }

    /// Call it after an erasure's commit.
    pub(crate) fn forget_batches(&self) {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        self.erasures.fetch_add(1, Ordering::SeqCst);
        recent.clear();
    }

    /// Caches a batch, unless there has been an erasure since [`Self::erasures`] was `erasures`.
    fn keep(&self, batch: Arc<Batch>, erasures: u64) {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        if self.erasures() != erasures {
            return;
        }
        recent.push_back(batch);
        while recent.len() > CACHED_BATCHES
            || recent.len() > 1 && recent.iter().map(|it| it.bytes).sum::<usize>() > CACHED_BYTES
        {
            recent.pop_front();
        }
    }

    /// The durable batch of `epoch` that covers `sequence`, or `None` when none does yet.
    ///
    /// # Errors
    /// When the store fails.
    pub fn batch_covering(&self, epoch: u64, sequence: u64) -> anyhow::Result<Option<Arc<Batch>>> {
        let head = self.head.borrow().clone();
        if epoch == head.epoch && sequence >= head.next_sequence {
            return Ok(None);
        }
        let found = {
            let recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
            recent.iter().rev().find(|batch| batch.covers(epoch, sequence)).cloned()
        };
        if found.is_some() {
            return Ok(found);
        }
        let erasures = self.erasures();
        let Some(receipt) = batches::checkpoint_covering(&*self.env.store, epoch, sequence)? else { return Ok(None) };
        let records = batches::records(&*self.env.store, &receipt)?;
        anyhow::ensure!(receipt.first_sequence <= sequence, "a batch expired while it was read");
        let batch = Arc::new(Batch::restore(receipt, records)?);
        self.keep(Arc::clone(&batch), erasures);
        Ok(Some(batch))
    }

    /// Whether a position is at the head, or in a recent batch. Neither is behind a floor.
    pub(crate) fn is_in_memory(&self, epoch: u64, sequence: u64) -> bool {
        let head = self.head.borrow().clone();
        let recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        epoch == head.epoch && sequence >= head.next_sequence
            || recent.iter().rev().any(|it| it.covers(epoch, sequence))
    }

    /// The signed floor of an epoch, when it has one.
    pub(crate) fn floor_of(&self, epoch: u64) -> anyhow::Result<Option<FastRetentionAnchor>> {
        FLOORS.get(&*self.env.store, epoch)
    }

    /// The refusal of a position that lies behind its epoch's floor, when it does.
    pub(crate) fn floor_above(&self, epoch: u64, next_sequence: u64) -> anyhow::Result<Option<Refusal>> {
        let anchor = self.floor_of(epoch)?.filter(|anchor| anchor.first_retained_sequence > next_sequence);
        Ok(anchor.map(|anchor| {
            let message = "the position is behind the retention floor";
            Refusal::new(Code::CursorTooOld, message).with_details(anchor.to_bytes())
        }))
    }

    /// Forgets the batches of `epoch` that end before `floor`.
    pub(crate) fn forget(&self, epoch: u64, floor: u64) {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.retain(|batch| batch.receipt.broker_epoch != epoch || batch.receipt.last_sequence >= floor);
    }

    /// True when a checkpoint of `epoch` ends at exactly `sequence`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn is_boundary(&self, epoch: u64, sequence: u64) -> anyhow::Result<bool> {
        Ok(CHECKPOINTS.get(&*self.env.store, (epoch, sequence))?.is_some())
    }

    /// The transition into `epoch`.
    ///
    /// # Errors
    /// When the store fails, or has none.
    pub fn transition(&self, epoch: u64) -> anyhow::Result<BrokerEpochTransition> {
        TRANSITIONS.get(&*self.env.store, epoch)?.with_context(|| format!("no transition into epoch {epoch}"))
    }

    /// The watermark of the epoch in force.
    pub fn watermark(&self, head: &Head) -> DurableWatermark {
        DurableWatermark {
            stream_id: self.env.stream_id(),
            provider_epoch: ProviderEpoch,
            broker_epoch: head.epoch,
            last_durable_sequence: head.last_durable_sequence,
            checkpoint_anchor: head.checkpoint,
        }
    }

    /// The watermark of a record of `epoch`: a lineage that ended has the one that its transition names.
    ///
    /// # Errors
    /// When the store fails.
    pub fn watermark_of(&self, epoch: u64) -> anyhow::Result<DurableWatermark> {
        let head = self.head.borrow().clone();
        let watermark = self.watermark(&head);
        if epoch == head.epoch {
            return Ok(watermark);
        }
        let transition = self.transition(epoch.saturating_add(1))?;
        Ok(DurableWatermark {
            broker_epoch: epoch,
            last_durable_sequence: transition.last_durable_sequence,
            checkpoint_anchor: transition.last_durable_checkpoint,
            ..watermark
        })
    }

    /// Ends as a killed process does: what is provisional is lost, and nothing says that the end was clean. A commit that
    /// is under way is waited for; its like may or may not be in the store of one that is killed.
    pub async fn crash(&self) {
        let mut open = self.open.lock().await;
        open.closed = true;
        *self.provisional() = Provisional::default();
    }

    /// Closes a broker that has nothing to commit, without waiting. Returns false, and continues, if it has.
    ///
    /// # Errors
    /// When the store fails. The broker then continues too.
    pub fn suspend(&self) -> anyhow::Result<bool> {
        let Ok(mut open) = self.open.try_lock() else { return Ok(false) };
        if !self.provisional().records.is_empty() {
            return Ok(false);
        }
        self.mark_clean()?;
        open.closed = true;
        Ok(true)
    }

    fn mark_clean(&self) -> anyhow::Result<()> {
        self.env.write(|transaction| {
            CLEAN.put(transaction, &true);
            Ok(())
        })
    }

    /// Stops accepting, makes everything durable and then says so durably: the next epoch begins `Clean`.
    ///
    /// # Errors
    /// When the store fails: the next epoch then begins `Void`.
    pub async fn close(&self) -> anyhow::Result<()> {
        let mut open = self.open.lock().await;
        anyhow::ensure!(!open.closed, "the stream has already stopped");
        open.closed = true;
        self.commit(&mut open).await?;
        self.env.clock.write_here(|| self.mark_clean())
    }
}
