//! Moves groups to a successor stream. CIP-39 has no request for this.
//!
//! The owner reads the groups and their unfinished jobs, maps lanes and sequences, and imports them page by page.
//! An imported job gets a lease and a settlement for each earlier attempt, so that the new receipt chain verifies.

use anyhow::{Context, Result};
use remuda_store::Transaction;
use remuda_verify::group_config::mutable_part;
use remuda_wire::frame::ServerMessage;
use remuda_wire::group::GroupConfig;
use remuda_wire::{Bytes32, Canonical};
use serde::{Deserialize, Serialize};

use super::index::Order;
use super::progress::{HEAD_STARTS, LAST_PROGRESS};
use super::rows::{CycleRow, GroupId, GroupRow, Phase};
use super::{Groups, Settlement, GROUPS};
use crate::documents::{parse_lane, Denied};
use crate::quota::Member;
use crate::refusal::Refusal;

/// The jobs of one request. Each may need 200 signatures.
const PAGE_JOBS: usize = 128;
/// The `next_record` of a group whose import is unfinished. No record enters its queue.
const IMPORTING: u64 = u64::MAX;

/// A group without its jobs. The settings are a canonical `GroupConfigV1` in hex.
#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ExportedGroup {
    lane: String,
    group: String,
    created: String,
    config: String,
    is_deleted: bool,
    /// The records from this sequence on have not entered the queue. An import leaves it out until its last page.
    next_record: Option<u64>,
}

/// An unfinished job or a dead letter.
#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Job {
    sequence: u64,
    attempts: u16,
    delay_ms: u64,
    /// Present for a dead letter: the hash of the reason for its rejection, or zeros.
    reason: Option<String>,
}

/// Asks for the jobs of a group whose records come after a sequence.
#[derive(Debug, Deserialize)]
struct JobsQuery {
    lane: String,
    group: String,
    after: u64,
}

#[derive(Debug, Deserialize)]
struct ImportPage {
    #[serde(flatten)]
    group: ExportedGroup,
    jobs: Vec<Job>,
}

impl Groups {
    /// Every group, also the deleted ones, whose names stay taken.
    ///
    /// # Errors
    /// When the store fails.
    pub fn export(&self) -> Result<Vec<ExportedGroup>> {
        let store = &*self.log.env.store;
        let end = self.log.state(store)?.next_sequence;
        let export = |(group, row): (GroupId, GroupRow)| {
            let created = match self.update(&group, 0)? {
                Some(ServerMessage::GroupState(first)) => first.config,
                _ => None,
            };
            Ok(ExportedGroup {
                lane: group.lane_id.to_string(),
                group: group.group_id.to_string(),
                created: hex::encode(created.unwrap_or(row.config).to_bytes()),
                config: hex::encode(row.config.to_bytes()),
                is_deleted: row.deleted,
                next_record: Some(row.next_record.min(end)),
            })
        };
        GROUPS.all(store).map(|row| export(row?)).collect()
    }

    /// A page of unfinished jobs and dead letters, in record order. An empty page is the end.
    ///
    /// # Errors
    /// For a malformed query, or when the store fails.
    pub fn export_jobs(&self, query: &[u8]) -> Result<Vec<Job>, Denied> {
        let JobsQuery { lane, group, after } = serde_json::from_slice(query).map_err(malformed)?;
        let group = GroupId { lane_id: parse_lane(&lane)?, group_id: parse_lane(&group)? };
        let now = self.log.env.now_ms();
        let mut jobs = Vec::new();
        for order in [Order::LIVE, Order::DEAD_RECORD] {
            let cycles = order.cycles(&*self.log.env.store, group, after.saturating_add(1)..=u64::MAX);
            let kept = |cycle: &CycleRow| order == Order::LIVE || cycle.is_dead_letter(now);
            for row in cycles.filter(|row| row.as_ref().map_or(true, |(_, cycle)| kept(cycle))).take(PAGE_JOBS) {
                jobs.push(self.job_of(&group, &row?.1, now)?);
            }
        }
        jobs.sort_by_key(|job| job.sequence);
        jobs.truncate(PAGE_JOBS);
        Ok(jobs)
    }

    fn job_of(&self, group: &GroupId, cycle: &CycleRow, now: u64) -> Result<Job> {
        let settled = cycle.settled.as_ref().map(|settled| self.update(group, settled.index)).transpose()?;
        let reason = match settled.flatten() {
            Some(ServerMessage::DeliveryState(update)) => update.state.reason_hash,
            _ => None,
        };
        let (delay_ms, is_dead) = match &cycle.phase {
            Phase::Waiting(waiting) => (waiting.available_at_ms.saturating_sub(now), false),
            // The worker is locked out, so the lease would expire.
            Phase::Leased(_) => (0, cycle.attempts >= cycle.terms.max_attempts),
            Phase::Ended(_) => (0, true),
        };
        let reason = is_dead.then(|| reason.unwrap_or(Bytes32::ZERO).to_string());
        Ok(Job { sequence: cycle.record_sequence, attempts: cycle.attempts, delay_ms, reason })
    }

    /// Imports one page of a group. A page that was imported before changes nothing.
    ///
    /// # Errors
    /// For a malformed page, for settings that this stream does not allow, or when the store fails.
    pub fn import(&self, page: &[u8], holder: &Bytes32) -> Result<(), Denied> {
        let ImportPage { group: exported, jobs } = serde_json::from_slice(page).map_err(malformed)?;
        if jobs.len() > PAGE_JOBS {
            return Err(malformed(format!("a page has at most {PAGE_JOBS} jobs")));
        }
        let group = GroupId { lane_id: parse_lane(&exported.lane)?, group_id: parse_lane(&exported.group)? };
        let retention_ms = self.log.env.chain.records().stream.config.retention_ms;
        let settings = |text: &str| {
            let config = GroupConfig::from_bytes(&hex::decode(text).map_err(malformed)?).map_err(malformed)?;
            // The owner may have shortened the retention since the group was created.
            let dead_letter_ttl_ms = config.dead_letter_ttl_ms.min(retention_ms);
            Ok::<_, Denied>(GroupConfig {
                lane_id: group.lane_id,
                group_id: group.group_id,
                dead_letter_ttl_ms,
                ..config
            })
        };
        let (created, config) = (settings(&exported.created)?, settings(&exported.config)?);
        let reasons = jobs.iter().map(|job| job.reason.as_deref().map(parse_lane).transpose());
        let reasons = reasons.collect::<Result<Vec<_>, _>>()?;
        for Job { sequence, .. } in &jobs {
            if self.log.record(&*self.log.env.store, *sequence)?.is_none_or(|it| it.header.lane_id != group.lane_id) {
                return Err(malformed(format!("the lane has no record {sequence}")));
            }
        }
        let import = |transaction: &Transaction<'_>| {
            if let Err(refusal) = self.begin_import_in(transaction, &group, created, &config)? {
                return Ok(Err(Denied::Forbidden(refusal.message)));
            }
            let mut row = GROUPS.get(transaction, group)?.context("the group was just created")?;
            if row.next_record != IMPORTING {
                return Ok(Ok(()));
            }
            for (job, reason) in jobs.iter().zip(reasons) {
                self.import_job_in(transaction, &group, &mut row, (job, reason), holder)?;
            }
            row.next_record = exported.next_record.unwrap_or(IMPORTING);
            self.refresh_in(transaction, &group, &mut row)?;
            if !exported.is_deleted {
                return Ok(Ok(()));
            }
            let deleted = self.delete(transaction, &group, Member::NOBODY)?;
            // The copy lacks the jobs that were unfinished at the deletion.
            LAST_PROGRESS.delete(transaction, group);
            Ok(deleted.map(drop).map_err(|refusal| Denied::Forbidden(refusal.message)))
        };
        self.log.env.write(import)?
    }

    /// Creates the group as it was created, so that a worker's `createGroup` succeeds as before.
    fn begin_import_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        created: GroupConfig,
        config: &GroupConfig,
    ) -> Result<Result<(), Refusal>> {
        if GROUPS.get(transaction, *group)?.is_some() {
            return Ok(Ok(()));
        }
        // A refusal must come before the first write.
        if let Err(refusal) = self.check_config(&mutable_part(config)) {
            return Ok(Err(refusal));
        }
        if let Err(refusal) = self.create(transaction, created, false, Member::NOBODY)? {
            return Ok(Err(refusal));
        }
        let mut row = GROUPS.get(transaction, *group)?.context("the group was just created")?;
        // The original started earlier than its copy.
        HEAD_STARTS.delete(transaction, *group);
        row.next_record = IMPORTING;
        GROUPS.put(transaction, *group, &row);
        if created == *config {
            return Ok(Ok(()));
        }
        Ok(self.update_config(transaction, group, &mutable_part(config), None, Member::NOBODY)?.map(drop))
    }

    fn import_job_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        (job, reason): (&Job, Option<Bytes32>),
        holder: &Bytes32,
    ) -> Result<()> {
        let record = self.log.record(transaction, job.sequence)?.context("the record was just read")?;
        let mut cycle = self.first_cycle(group, row, job.sequence, &record);
        if record.payload.order().is_some() || Self::cycle_in(transaction, group, &cycle.cycle_id)?.is_some() {
            return Ok(());
        }
        let queue = row.next_queue;
        self.add_cycle_in(transaction, group, queue, &cycle, Member::NOBODY)?;
        row.next_queue = queue.saturating_add(1);
        // The job may have entered under other settings.
        let most = cycle.terms.max_attempts;
        let attempts = if reason.is_some() { job.attempts.clamp(1, most) } else { job.attempts.min(most - 1) };
        for attempt in 1..=attempts {
            let lease = self.next_lease(group, queue, &cycle, holder);
            let (held, _) = self.hold_in(transaction, group, row, &mut cycle, &lease)?;
            let settlement = match reason {
                _ if attempt < attempts => Settlement::Nack { retry_after_ms: 0 },
                Some(reason_hash) if !reason_hash.is_zero() || attempt < most => Settlement::Reject { reason_hash },
                _ => Settlement::Nack { retry_after_ms: job.delay_ms },
            };
            self.apply_in(transaction, group, row, (queue, &mut cycle), &held, settlement)?;
        }
        Ok(())
    }
}

fn malformed(cause: impl ToString) -> Denied {
    Denied::Malformed(cause.to_string())
}
