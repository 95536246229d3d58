//! Background work of a stream, and the operations of its operator.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{anyhow, Result};
use remuda_store::{Read, Rows};
use remuda_wire::chain::{DeliveryClass, StreamStatus};
use remuda_wire::summary::SummaryWork;
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};

use super::Exchange;
use crate::batches::{self, RECORDS};
use crate::documents::ages::{self, Ages};
use crate::documents::retention;
use crate::documents::versions::DELETED;
use crate::erasure::{self, MUST_REWRITE};
use crate::expiry::{Cutoff, CIP39_RETENTION_MS};
use crate::quota::{self, Budget, Member};
use crate::table::{Cell, Step};
use crate::{files, floor, lane_book};

/// When maintenance first found the stream closed.
const CLOSED_AT: Cell<u64> = Cell::new("closed-at");
/// The tables of a closed stream that stay: its chain records and epochs, which auditors read.
const KEPT: [&[u8]; 3] = [b"chain\0", b"meta\0", b"transitions\0"];
/// How often the store is checked while nothing is due.
const TICK_MS: u64 = 1_000;
/// The receipts of a group stay at least this long, for a worker that repeats an answer. A shorter retention ends them sooner.
const RETRY_MS: u64 = 86_400_000;
/// For this long after the clock has jumped, maintenance ends no job and no dead letter.
const DEADLINE_PAUSE_MS: u64 = 3_600_000;

/// What a stream holds. Sizes are in bytes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Usage {
    /// The size of [`Budget::Records`].
    pub limit_bytes: u64,
    /// The stream's `retained_bytes_limit`, which is the size of each other budget.
    #[serde(default)]
    pub other_limit_bytes: u64,
    /// [`Budget::Records`].
    pub record_bytes: u64,
    /// [`Budget::Snapshots`].
    pub snapshot_bytes: u64,
    /// [`Budget::Archive`].
    pub archive_bytes: u64,
    /// [`Budget::Bookkeeping`].
    pub bookkeeping_bytes: u64,
    /// [`Budget::Files`].
    pub file_bytes: u64,
    /// The space that the storage engine occupies.
    pub disk_bytes: u64,
    /// Lanes, including closed ones.
    pub lanes: u64,
    /// Lanes that the owner has deleted.
    #[serde(default)]
    pub deleted_lanes: u64,
    /// Erasure orders. The owner compares it with its own count to notice a restore.
    #[serde(default)]
    pub erasure_orders: u64,
    /// Open sessions.
    pub sessions: usize,
}

impl Usage {
    /// Each budget with its name and its used bytes.
    pub const fn budgets(&self) -> [(&'static str, Budget, u64); 5] {
        [
            ("records", Budget::Records, self.record_bytes),
            ("snapshots", Budget::Snapshots, self.snapshot_bytes),
            ("archive", Budget::Archive, self.archive_bytes),
            ("bookkeeping", Budget::Bookkeeping, self.bookkeeping_bytes),
            ("files", Budget::Files, self.file_bytes),
        ]
    }

    /// Whether the stream holds anything that can expire.
    pub const fn has_data(&self) -> bool {
        self.record_bytes
            + self.snapshot_bytes
            + self.archive_bytes
            + self.bookkeeping_bytes
            + self.file_bytes
            + self.lanes
            > 0
    }
}

impl Exchange {
    /// Commits batches, prunes, and recovers from storage failures, until it is dropped.
    pub async fn run(self: Arc<Self>) {
        futures_util::future::join(self.broker.run(), self.maintain()).await;
    }

    /// Prunes ten times per retention period, but at least each minute and at most each tenth of a second.
    /// The first run is at the first tick, so that a provider which restarts often prunes too.
    async fn maintain(self: &Arc<Self>) {
        let (mut waited_ms, mut was_failing) = (u64::MAX, false);
        loop {
            let period_ms = (self.env.chain.records().stream.config.retention_ms / 10).clamp(100, 60_000);
            self.env.clock.sleep(Duration::from_millis(period_ms.min(TICK_MS))).await;
            waited_ms = waited_ms.saturating_add(period_ms.min(TICK_MS));
            let is_failing = self.env.store.failure().is_some();
            if waited_ms < period_ms && !is_failing {
                continue;
            }
            waited_ms = 0;
            let exchange = Arc::clone(self);
            let work = move || {
                // Pruning may be what frees the disk, so it is tried even if the store has not recovered.
                let maintained = exchange.env.store.maintain();
                exchange.collect(None).and(maintained.map_err(Into::into))
            };
            let outcome = self.env.clock.write(work).await;
            match (&outcome, was_failing) {
                (Err(error), false) => tracing::error!("maintenance failed and will be tried again: {error:#}"),
                (Ok(()), true) => tracing::info!("maintenance succeeds again"),
                _ => {}
            }
            was_failing = outcome.is_err();
        }
    }

    /// The owner's next step of the summary. It first finds the snapshots that have become old since the last maintenance.
    ///
    /// # Errors
    /// When the store fails.
    pub fn summary_work(&self) -> Result<SummaryWork> {
        if !self.is_restored && self.env.store.loss().is_none() {
            retention::prune(&self.env, self.cutoff(self.options.history_ms))?;
        }
        crate::summary::owner::work(&self.broker)
    }

    /// The ages of the documents' edits. Hiding deletes nothing, so they need no guard against a wrong clock.
    ///
    /// # Errors
    /// When the store fails.
    pub fn edit_ages(&self) -> Result<Ages> {
        ages::list(&*self.env.store, self.env.now_ms().saturating_sub(self.options.history_ms))
    }

    /// Prunes what is older than `keep_ms`, or than its own retention. Returns whether records were pruned.
    ///
    /// # Errors
    /// When the store fails.
    pub fn collect(&self, keep_ms: Option<u64>) -> Result<bool> {
        let (records, now_ms) = (self.env.chain.records(), self.env.now_ms());
        let cutoff =
            |retention_ms| keep_ms.map_or_else(|| self.cutoff(retention_ms), |keep_ms| Cutoff::new(now_ms, keep_ms));
        let retention_ms = records.stream.config.retention_ms;
        self.log.tail.age();
        self.key_stream.iter().for_each(|keys| keys.log().tail.age());
        if matches!(records.stream.status, StreamStatus::Closed | StreamStatus::DataExpired) {
            self.rewrite_if_due()?;
            return self.purge(cutoff(retention_ms.min(CIP39_RETENTION_MS)));
        }
        // Pruning signs floors and the ends of leases.
        if self.env.store.loss().is_some() {
            return self.rewrite_if_due().map(|()| false);
        }
        if self.is_restored {
            self.rewrite_if_due()?;
            return self.warn_of_budgets().map(|()| false);
        }
        let mut has_pruned = match records.stream.delivery_class {
            DeliveryClass::Fast => floor::prune(&self.broker, cutoff(retention_ms))?,
            DeliveryClass::Standard => {
                let pause_ms = keep_ms.unwrap_or(retention_ms.min(DEADLINE_PAUSE_MS));
                let recent = cutoff(pause_ms);
                let retried = cutoff(retention_ms.min(records.stream.config.idempotency_horizon_ms.max(RETRY_MS)));
                self.groups.collect(cutoff(retention_ms), retried, recent.now_ms - recent.before_ms > pause_ms)?
            }
        };
        if let (Some(keys), Some(record)) = (&self.key_stream, &records.key_stream) {
            has_pruned |=
                keys.log().prune_key_batches(&self.log, cutoff(retention_ms.max(record.config.retention_ms)))?;
        }
        if has_pruned {
            self.env.signal.raise();
        }
        crate::retries::prune(&self.env.store, cutoff(retention_ms.min(remuda_wire::retries::REMEMBERED_MS)))?;
        retention::prune(&self.env, cutoff(self.options.history_ms))?;
        files::expire_uploads(&self.env, cutoff(files::UPLOAD_MS))?;
        self.rewrite_if_due()?;
        if quota::has_removed(&*self.env.store)? {
            self.env.store.write(quota::count_released)?;
        }
        self.warn_of_budgets()?;
        Ok(has_pruned)
    }

    /// When [`Self::collect`] is next needed, if nobody writes. `None` without records or remains.
    ///
    /// Records may stay a tenth of their retention too long.
    ///
    /// # Errors
    /// When the store fails.
    pub fn next_expiry_ms(&self) -> Result<Option<u64>> {
        Ok([self.records_expiry_ms()?, self.rewrite_due_ms()?].into_iter().flatten().min())
    }

    fn records_expiry_ms(&self) -> Result<Option<u64>> {
        let (store, stream) = (&*self.env.store, self.env.stream());
        let retention_ms = stream.config.retention_ms;
        if let Some(at_ms) = CLOSED_AT.get(store)? {
            return Ok(Some(at_ms.saturating_add(retention_ms.min(CIP39_RETENTION_MS) + TICK_MS)));
        }
        let oldest_ms = match RECORDS.first(store, (0, 0)..=(u64::MAX, u64::MAX))? {
            Some(((epoch, sequence), _)) => {
                batches::checkpoint_covering(store, epoch, sequence)?.map(|receipt| receipt.committed_at_ms)
            }
            None => self.log.record(store, self.log.state(store)?.first_retained)?.map(|it| it.receipt.committed_at_ms),
        };
        let pause_ms = (retention_ms / 10).max(TICK_MS);
        // A stamp in the future counts from now, as in `Cutoff`.
        let now_ms = self.env.now_ms();
        Ok(oldest_ms.map(|at_ms| (at_ms.min(now_ms) + retention_ms + TICK_MS).max(now_ms + pause_ms)))
    }

    /// Deletes a closed stream's data after its retention, and at most 30 days. Nobody can read it any more.
    fn purge(&self, cutoff: Cutoff) -> Result<bool> {
        let has_purged = Step::repeat(&self.env.store, |transaction, step| {
            match CLOSED_AT.get(transaction)? {
                Some(at_ms) if at_ms < cutoff.before_ms => {}
                Some(at_ms) if at_ms <= cutoff.now_ms => return Ok(()),
                _ => {
                    CLOSED_AT.put(transaction, &cutoff.now_ms);
                    return Ok(());
                }
            }
            let source: &dyn Read = transaction;
            for row in Rows::new(source, vec![]..vec![0xff], false) {
                let (key, value) = row?;
                if step.is_full() {
                    break;
                }
                if !KEPT.iter().any(|table| key.starts_with(table)) {
                    transaction.delete(key);
                    MUST_REWRITE.put(transaction, &true);
                    lane_book::COUNT.delete(transaction);
                    step.spend(value.len());
                }
            }
            Ok(())
        })?;
        if has_purged {
            tracing::info!("the data of the closed stream was deleted");
        }
        self.rewrite()?;
        Ok(has_purged)
    }

    /// Lets closed lanes take records again. The inner error is a lane that was deleted, and nothing is reopened then.
    ///
    /// # Errors
    /// The outer when the store fails.
    pub async fn reopen_lanes(&self, lanes: &[Bytes32]) -> Result<Result<(), Bytes32>> {
        let _one_at_a_time = self.lane_changes.lock().await;
        for lane in lanes {
            if DELETED.get(&*self.env.store, *lane)?.is_some() {
                return Ok(Err(*lane));
            }
        }
        for lane in lanes {
            if let Some(change) = self.lanes.plan_reopening(lane, self.env.now_ms())? {
                self.change_lane(Ok(change), Member::NOBODY).await?.map_err(|refusal| anyhow!(refusal.message))?;
                tracing::info!(stream = %self.log.stream_id, %lane, "a lane was reopened");
            }
        }
        Ok(Ok(()))
    }

    /// Whether a persistent connection has a session.
    pub fn has_connections(&self) -> bool {
        self.sessions.has_sockets(self.env.now_ms())
    }

    /// Whether any session is open. A long-poll session can outlast its client by an hour.
    pub fn has_sessions(&self) -> bool {
        self.sessions.count(self.env.now_ms(), self.validity()) > 0
    }

    /// What the stream holds now.
    ///
    /// # Errors
    /// When the store fails.
    pub fn usage(&self) -> Result<Usage> {
        let store = &*self.env.store;
        Ok(Usage {
            limit_bytes: Budget::Records.size(self.env.limit()),
            other_limit_bytes: self.env.limit(),
            record_bytes: Budget::Records.used(store)?,
            snapshot_bytes: Budget::Snapshots.used(store)?,
            archive_bytes: Budget::Archive.used(store)?,
            bookkeeping_bytes: Budget::Bookkeeping.used(store)?,
            file_bytes: Budget::Files.used(store)?,
            disk_bytes: store.stored_bytes()?,
            lanes: lane_book::count(store)?,
            deleted_lanes: DELETED.count(store)?,
            erasure_orders: erasure::count(store)?,
            sessions: self.sessions.count(self.env.now_ms(), self.validity()),
        })
    }
}
