//! How far the groups of a lane have got. A new group that starts at the oldest job would run their finished jobs again.

use std::collections::BTreeSet;

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::group::GroupStart;
use remuda_wire::{object, Bytes32};

use super::index::Order;
use super::rows::{GroupId, GroupRow};
use super::{Groups, GROUPS};
use crate::refusal::{Code, Refusal};
use crate::table::Table;

object! {
    /// The jobs that a group has finished.
    #[derive(Copy)]
    pub struct Progress {
        /// Whether the lane still has a job that the group has finished.
        has_finished: bool,
        /// No earlier job waits for the group.
        first_unfinished: u64,
    }
}

/// A deleted group loses its cycles, so its progress is stored. A copy of it, and one of release 0.8.0, has no row.
pub(super) const LAST_PROGRESS: Table<GroupId, Progress> = Table::new("group-progress");

/// The sequence at which a group without an explicit one has started. A copy of it, and one of release 0.8.0, has no row.
pub(super) const HEAD_STARTS: Table<GroupId, u64> = Table::new("group-starts");

impl Groups {
    /// The progress of a group that is not deleted.
    pub(super) fn progress_in(
        &self,
        transaction: &Transaction<'_>,
        group: GroupId,
        row: &GroupRow,
    ) -> Result<Progress> {
        let cycles = Order::LIVE.cycles(transaction, group, 0..=u64::MAX);
        let unfinished = cycles.map(|cycle| Ok(cycle?.1.record_sequence)).collect::<Result<BTreeSet<u64>>>()?;
        let first_unfinished = unfinished.first().copied().unwrap_or(row.next_record);
        let mut next = first_job(transaction, group, row)?;
        while let Some(job) = self.log.first_of_lane(group.lane_id, next..row.next_record)? {
            if !unfinished.contains(&job) {
                return Ok(Progress { has_finished: true, first_unfinished });
            }
            next = job + 1;
        }
        Ok(Progress { has_finished: false, first_unfinished })
    }

    /// Refuses a new group without a chosen start if another group of its lane has finished a job.
    pub(super) fn check_no_repeat(
        &self,
        transaction: &Transaction<'_>,
        lane_id: Bytes32,
    ) -> Result<Result<(), Refusal>> {
        let [first, last] = [0, 0xff].map(|byte| GroupId { lane_id, group_id: Bytes32([byte; 32]) });
        // For each group with a finished job: its first unfinished one, if that is known.
        let mut resumptions = Vec::new();
        for other in GROUPS.range(transaction, first..=last) {
            let (group, row) = other?;
            let progress = match row.deleted {
                true => LAST_PROGRESS.get(transaction, group)?,
                false => Some(self.progress_in(transaction, group, &row)?),
            };
            let jobs = first_job(transaction, group, &row)?..row.next_record;
            let has_had_job = self.log.first_of_lane(lane_id, jobs)?.is_some();
            if has_had_job && progress.is_none_or(|it| it.has_finished) {
                resumptions.push(progress.map(|it| it.first_unfinished));
            }
        }
        Ok(resumptions.into_iter().max().map_or(Ok(()), |resumption| Err(needs_start(resumption))))
    }
}

/// The sequence before which the group has had no job. Where that is unknown, only zero is certain.
fn first_job(transaction: &Transaction<'_>, group: GroupId, row: &GroupRow) -> Result<u64> {
    Ok(match &row.config.start {
        GroupStart::Head => HEAD_STARTS.get(transaction, group)?.unwrap_or(0),
        GroupStart::At(id) => id.sequence,
    })
}

fn needs_start(first_unfinished: Option<u64>) -> Refusal {
    let resume = first_unfinished.map(|sequence| format!("{sequence} to begin at its first unfinished job, "));
    let message = format!(
        "another group has finished jobs of this lane, so pass `start`: {}0 to run every job, or null to skip all that exist",
        resume.unwrap_or_default()
    );
    Refusal::new(Code::GroupConfigInvalid, message).with_details(b"start".to_vec())
}
