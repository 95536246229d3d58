//! A group's settings and depth. CIP-39 has no request for them.

use remuda_wire::frame::ServerMessage;
use remuda_wire::group::{GroupConfig, GroupMode, GroupStart};
use remuda_wire::Signed;
use serde::Serialize;

use super::rows::{GroupId, Phase};
use super::{Groups, CYCLES, DEAD_LETTERS};
use crate::log::LANES;

/// The answer of the `group` route.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupStatus {
    config: Config,
    /// The settings that the group was created with, and the digest of that receipt.
    created: Config,
    receipt: String,
    waiting: u64,
    leased: u32,
    dead: u64,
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
    /// The status of a group, or `None` if it does not exist or was deleted. The time grows with the group's backlog.
    ///
    /// # Errors
    /// When the store fails.
    pub fn status(&self, group: GroupId) -> anyhow::Result<Option<GroupStatus>> {
        let (store, now) = (&*self.log.env.store, self.log.env.now_ms());
        let Some(row) = self.row(&group)?.filter(|row| !row.deleted) else { return Ok(None) };
        let Some(ServerMessage::GroupState(first)) = self.update(&group, 0)? else {
            anyhow::bail!("a group begins with its creation");
        };
        let (number, mut waiting, mut dead) = (self.log.of.number(), 0, 0);
        // Records enter the queue only when the group is next swept.
        for entry in LANES.range(store, (number, group.lane_id, row.next_record)..=(number, group.lane_id, u64::MAX)) {
            entry?;
            waiting += 1;
        }
        for cycle in CYCLES.range(store, (group, row.first_live)..=(group, u64::MAX)) {
            waiting += u64::from(matches!(cycle?.1.phase, Phase::Waiting(_)));
        }
        for letter in DEAD_LETTERS.range(store, (group, 0)..=(group, u64::MAX)) {
            dead += u64::from(CYCLES.get(store, (group, letter?.1))?.is_some_and(|cycle| cycle.is_dead_letter(now)));
        }
        Ok(Some(GroupStatus {
            config: (&row.config).into(),
            created: first.config.as_ref().unwrap_or(&row.config).into(),
            receipt: first.receipt.digest().to_string(),
            waiting,
            leased: row.in_flight,
            dead,
        }))
    }
}
