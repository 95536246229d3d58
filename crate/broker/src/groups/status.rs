//! A group's settings and depth. CIP-39 has no request for them.

use remuda_wire::frame::ServerMessage;
use remuda_wire::group::{GroupConfig, GroupMode, GroupStart};
use remuda_wire::{group_revision, Signed};
use serde::{Deserialize, Serialize};

use super::index::{self, Counts, Order};
use super::rows::{GroupId, GroupRow};
use super::{Groups, GROUPS};

/// The unfinished jobs and the dead letters of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Depth {
    /// Jobs that no worker holds, including delayed ones.
    pub waiting: u64,
    /// Jobs that a worker holds.
    pub leased: u32,
    /// Dead letters that can be redriven.
    pub dead: u64,
}

/// The answer of the `group` route.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupStatus {
    config: Config,
    /// The condition of an update that builds on `config`.
    revision: String,
    /// The settings that the group was created with, and the digest of that receipt.
    created: Config,
    receipt: String,
    #[serde(flatten)]
    depth: Depth,
}

/// 64-bit numbers are decimal text, because JavaScript would round them.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Config {
    group: String,
    lane: String,
    mode: &'static str,
    start: Option<String>,
    visibility_timeout_ms: String,
    max_visibility_ms: String,
    max_in_flight: u32,
    max_attempts: u16,
    record_deadline_ms: String,
    dead_letter_ttl_ms: String,
    retention_pin_until_ms: String,
}

impl From<&GroupConfig> for Config {
    fn from(config: &GroupConfig) -> Self {
        Self {
            group: config.group_id.to_string(),
            lane: config.lane_id.to_string(),
            mode: match config.mode {
                GroupMode::StrictFifo => "strict-fifo",
                GroupMode::Concurrent => "concurrent",
            },
            start: match &config.start {
                GroupStart::Head => None,
                GroupStart::At(id) => Some(id.sequence.to_string()),
            },
            visibility_timeout_ms: config.visibility_timeout_ms.to_string(),
            max_visibility_ms: config.max_visibility_ms.to_string(),
            max_in_flight: config.max_in_flight,
            max_attempts: config.max_attempts,
            record_deadline_ms: config.record_deadline_ms.to_string(),
            dead_letter_ttl_ms: config.dead_letter_ttl_ms.to_string(),
            retention_pin_until_ms: config.retention_pin_until_ms.to_string(),
        }
    }
}

impl Groups {
    /// The status of a group, or `None` if it does not exist or was deleted.
    ///
    /// # Errors
    /// When the store fails.
    pub fn status(&self, group: GroupId) -> anyhow::Result<Option<GroupStatus>> {
        let Some(row) = self.row(&group)?.filter(|row| !row.deleted) else { return Ok(None) };
        let Some(ServerMessage::GroupState(first)) = self.update(&group, 0)? else {
            anyhow::bail!("a group begins with its creation");
        };
        Ok(Some(GroupStatus {
            config: (&row.config).into(),
            revision: group_revision::of(&row.config).to_string(),
            created: first.config.as_ref().unwrap_or(&row.config).into(),
            receipt: first.receipt.digest().to_string(),
            depth: self.depth(group, &row)?,
        }))
    }

    /// The depth of each group that is not deleted.
    ///
    /// # Errors
    /// When the store fails.
    pub fn depths(&self) -> anyhow::Result<Vec<(GroupId, Depth)>> {
        let rows = GROUPS.all(&*self.log.env.store).filter(|row| !row.as_ref().is_ok_and(|(_, row)| row.deleted));
        rows.map(|row| row.and_then(|(group, row)| Ok((group, self.depth(group, &row)?)))).collect()
    }

    /// It reads only what has been appended or has expired since the last maintenance.
    fn depth(&self, group: GroupId, row: &GroupRow) -> anyhow::Result<Depth> {
        let store = &*self.log.env.store;
        let Counts { live, dead } = index::counts(store, group)?;
        // Records enter the queue only when the group is next swept.
        let entering = self.log.count_of_lane(group.lane_id, row.next_record)?;
        let mut expired = Order::DEAD.range(store, group, 0..=self.log.env.now_ms().saturating_sub(1));
        let dead = expired.try_fold(dead, |dead, row| row.map(|_| dead.saturating_sub(1)))?;
        Ok(Depth { waiting: (live + entering).saturating_sub(row.in_flight.into()), leased: row.in_flight, dead })
    }
}
