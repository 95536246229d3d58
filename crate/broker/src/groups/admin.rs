//! Creating, updating and deleting a group.

use remuda_store::Transaction;
use remuda_verify::group_config::mutable_part;
use remuda_wire::chain::StreamConfig;
use remuda_wire::frame::ServerMessage;
use remuda_wire::group::{DeliveryStateAction, GroupConfig, GroupMutableConfig, GroupStart, GroupStateUpdate};
use remuda_wire::preimage::{group_config_state, group_deleted_state};
use remuda_wire::scope::LaneScope;
use remuda_wire::{bound, group_revision};

use super::index::Order;
use super::progress::{HEAD_STARTS, LAST_PROGRESS};
use super::rows::{GroupId, GroupRow, Phase};
use super::{Groups, Said, CREATORS, GROUPS};
use crate::log::cursor_too_old;
use crate::quota::{Budget, Exceeded, Member, Quota};
use crate::refusal::{Code, Refusal};

/// `cbqs.max_groups_per_stream`, default.
const MAX_GROUPS: u64 = 4_096;

type Decided = anyhow::Result<Result<GroupStateUpdate, Refusal>>;

impl Groups {
    /// Creates a group. The same request again is answered as before; a name is never used twice.
    /// With `refuses_repeats`, no other group of the lane may have finished a job.
    ///
    /// # Errors
    /// The outer when the store fails; the inner: 3939, 3915, 3914, 3917.
    pub fn create(
        &self,
        transaction: &Transaction<'_>,
        config: GroupConfig,
        refuses_repeats: bool,
        by: Member,
    ) -> Decided {
        let group = GroupId { lane_id: config.lane_id, group_id: config.group_id };
        if let Some(row) = GROUPS.get(transaction, group)? {
            // Only the first receipt can answer a creation (§13.2), and it names the first settings.
            let first = first_update(transaction, &group)?;
            if row.config == config && !row.deleted && first.config.as_ref() == Some(&config) {
                return Ok(Ok(first));
            }
            let message = if row.deleted {
                "a group of this name was deleted; choose another name"
            } else {
                "a group of this name has or had other settings; update it instead"
            };
            return Ok(Err(Refusal::new(Code::IdempotencyConflict, message)));
        }
        if let Err(refusal) = self.check_config(&mutable_part(&config)).and(self.admit_in(transaction, by)?) {
            return Ok(Err(refusal));
        }
        if refuses_repeats {
            if let Err(refusal) = self.check_no_repeat(transaction, group.lane_id)? {
                return Ok(Err(refusal));
            }
        }
        let live = count_in(transaction)?;
        if let Some(exceeded) = Quota::GROUPS.check(transaction, (MAX_GROUPS, live), by, 0, 1)? {
            let message = match exceeded {
                Exceeded::Limit => "the stream has as many groups as it may",
                Exceeded::Share => "this member's share of the stream's groups is used up",
            };
            return Ok(Err(Refusal::new(Code::Backpressure, message)));
        }
        let log = self.log.state(transaction)?;
        let next_record = match &config.start {
            GroupStart::Head => {
                HEAD_STARTS.put(transaction, group, &log.next_sequence);
                log.next_sequence
            }
            GroupStart::At(id) if id.sequence < log.first_retained => {
                // The lane may have lost nothing of it, but it was to begin at what is gone.
                let scope = LaneScope::Exact(group.lane_id);
                if let Some(anchor) = self.log.floor_above(transaction, &scope, id.sequence)? {
                    return Ok(Err(cursor_too_old(&anchor)));
                }
                id.sequence
            }
            GroupStart::At(id) => id.sequence,
        };
        let tail = self.genesis(&group);
        let mut row = GroupRow {
            config,
            deleted: false,
            tail,
            updates: 0,
            next_queue: 1,
            next_record,
            first_live: 1,
            in_flight: 0,
        };
        CREATORS.put(transaction, group, &by);
        Quota::GROUPS.charge(transaction, by, 1)?;
        self.mutate_in(transaction, &group, &mut row, DeliveryStateAction::GroupCreate, by).map(Ok)
    }

    /// Replaces what can change, unless the group has another `revision`. Cycles that entered before keep their terms.
    ///
    /// # Errors
    /// The outer when the store fails; the inner: 3918, 3915, 3939, 3914.
    pub fn update_config(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        config: &GroupMutableConfig,
        revision: Option<u64>,
        by: Member,
    ) -> Decided {
        let mut row = match self.live_row_in(transaction, group)? {
            Ok(row) => row,
            Err(refusal) => return Ok(Err(refusal)),
        };
        if revision.is_some_and(|expected| expected != group_revision::of(&row.config)) {
            let message = "the group's settings have changed since they were read";
            return Ok(Err(Refusal::new(Code::IdempotencyConflict, message)));
        }
        if let Err(refusal) = self.check_config(config).and(self.admit_in(transaction, by)?) {
            return Ok(Err(refusal));
        }
        self.sweep_in(transaction, group, &mut row)?;
        if config.mode != row.config.mode && row.in_flight > 0 {
            return Ok(Err(invalid("mode")));
        }
        row.config = GroupConfig {
            group_id: row.config.group_id,
            lane_id: row.config.lane_id,
            mode: config.mode,
            start: row.config.start.clone(),
            visibility_timeout_ms: config.visibility_timeout_ms,
            max_visibility_ms: config.max_visibility_ms,
            max_in_flight: config.max_in_flight,
            max_attempts: config.max_attempts,
            record_deadline_ms: config.record_deadline_ms,
            dead_letter_ttl_ms: config.dead_letter_ttl_ms,
            retention_pin_until_ms: config.retention_pin_until_ms,
        };
        self.mutate_in(transaction, group, &mut row, DeliveryStateAction::GroupUpdate, by).map(Ok)
    }

    /// Deletes a group: its leases are over, its name stays taken.
    ///
    /// # Errors
    /// The outer when the store fails; the inner: 3918.
    pub fn delete(&self, transaction: &Transaction<'_>, group: &GroupId, by: Member) -> Decided {
        let Some(mut row) = GROUPS.get(transaction, *group)? else { return Ok(Err(not_found())) };
        if row.deleted {
            let last = row.updates.saturating_sub(1);
            let ServerMessage::GroupState(update) = Self::update_in(transaction, group, last)? else {
                anyhow::bail!("a deleted group ends with its deletion");
            };
            return Ok(Ok(update));
        }
        LAST_PROGRESS.put(transaction, *group, &self.progress_in(transaction, *group, &row)?);
        for live in Order::LIVE.cycles(transaction, *group, 0..=u64::MAX) {
            if let Phase::Leased(lease) = &live?.1.phase {
                self.release_lease_in(transaction, &mut row, lease)?;
            }
        }
        Quota::GROUPS.refund(transaction, CREATORS.get(transaction, *group)?.unwrap_or(Member::NOBODY), 1)?;
        CREATORS.delete(transaction, *group);
        row.deleted = true;
        self.set_due(group, u64::MAX);
        self.mutate_in(transaction, group, &mut row, DeliveryStateAction::GroupDelete, by).map(Ok)
    }

    /// Whether there is room for a receipt that a client could request any number of times.
    pub(super) fn admit_in(
        &self,
        transaction: &Transaction<'_>,
        member: Member,
    ) -> anyhow::Result<Result<(), Refusal>> {
        Budget::Bookkeeping.admit(transaction, self.log.env.limit(), member, 0)
    }

    /// The row of a group that is not deleted.
    pub(super) fn live_row_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
    ) -> anyhow::Result<Result<GroupRow, Refusal>> {
        Ok(GROUPS.get(transaction, *group)?.filter(|row| !row.deleted).ok_or_else(not_found))
    }

    fn mutate_in(
        &self,
        transaction: &Transaction<'_>,
        group: &GroupId,
        row: &mut GroupRow,
        action: DeliveryStateAction,
        payer: Member,
    ) -> anyhow::Result<GroupStateUpdate> {
        let (context, stream_id) = (self.log.env.chain.context(), &self.log.stream_id);
        let config = (action != DeliveryStateAction::GroupDelete).then(|| row.config.clone());
        let digest = match &config {
            Some(config) => group_config_state(context, stream_id, config),
            None => group_deleted_state(context, stream_id, &group.lane_id, &group.group_id),
        };
        let receipt = self.receipt(group, row.tail, Said { action, record_id: None, lease_id: None, digest });
        let update = GroupStateUpdate { config, receipt };
        let frame = ServerMessage::GroupState(update.clone());
        self.publish_in(transaction, group, row, &update.receipt, &frame, payer)?;
        GROUPS.put(transaction, *group, row);
        Ok(update)
    }

    pub(super) fn check_config(&self, config: &GroupMutableConfig) -> Result<(), Refusal> {
        let stream = self.log.env.chain.records().stream.config.clone();
        match first_violation(config, &stream, self.log.env.now_ms()) {
            None => Ok(()),
            Some(field) => Err(invalid(field)),
        }
    }
}

/// The groups that are not deleted. Those of an earlier release are counted at the first call, and belong to nobody.
fn count_in(transaction: &Transaction<'_>) -> anyhow::Result<u64> {
    if Quota::GROUPS.held(transaction, Member::NOBODY)? == 0 {
        let live = GROUPS.all(transaction).try_fold(0, |live, row| row.map(|(_, it)| live + u64::from(!it.deleted)))?;
        Quota::GROUPS.charge(transaction, Member::NOBODY, live)?;
    }
    Quota::GROUPS.held(transaction, Member::NOBODY)
}

fn first_update(transaction: &Transaction<'_>, group: &GroupId) -> anyhow::Result<GroupStateUpdate> {
    match Groups::update_in(transaction, group, 0)? {
        ServerMessage::GroupState(update) => Ok(update),
        _ => anyhow::bail!("a group begins with its creation"),
    }
}

pub(super) fn not_found() -> Refusal {
    Refusal::new(Code::GroupNotFound, "no such group")
}

fn invalid(field: &str) -> Refusal {
    Refusal::new(Code::GroupConfigInvalid, format!("{field} cannot be so")).with_details(field.as_bytes().to_vec())
}

/// The first field that breaks an inequality of §13.1.
fn first_violation(config: &GroupMutableConfig, stream: &StreamConfig, now_ms: u64) -> Option<&'static str> {
    let within = [
        ("visibility_timeout_ms", (1..=config.max_visibility_ms).contains(&config.visibility_timeout_ms)),
        ("max_visibility_ms", config.max_visibility_ms <= stream.max_visibility_ms),
        ("max_attempts", (1..=bound::MAX_ATTEMPTS).contains(&config.max_attempts)),
        ("max_in_flight", config.max_in_flight > 0),
        ("record_deadline_ms", config.record_deadline_ms > 0),
        ("dead_letter_ttl_ms", config.dead_letter_ttl_ms <= stream.retention_ms),
        ("retention_pin_until_ms", config.retention_pin_until_ms <= now_ms.saturating_add(stream.retention_ms)),
    ];
    within.into_iter().find(|(_, holds)| !holds).map(|(field, _)| field)
}
