//! The lanes of the stream (§8): which there are, who may make more, and the event that tells of each change.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use remuda_store::{Read, Store, Transaction};
use remuda_wire::companion::{is_companion, lane_bounds};
use remuda_wire::lane::{LaneEvent, LaneRecord, LaneStatus};
use remuda_wire::preimage::{lane_event_message_id, lane_id};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::record::{RecordHeader, RecordKind, RecordOrigin};
use remuda_wire::request::CreateLaneRequest;
use remuda_wire::response::LaneMutation;
use remuda_wire::scope::LaneScope;
use remuda_wire::{object, Bytes24, Bytes32, Canonical, Payload};

use crate::grant::AdmittedGrant;
use crate::quota::{Exceeded, Member, Quota};
use crate::record::StoredRecord;
use crate::refusal::{Code, Refusal};
use crate::table::{Cell, Table};

pub(crate) const LANES: Table<Bytes32, LaneRow> = Table::new("lanes");
/// The number of rows in `LANES`.
pub(crate) const COUNT: Cell<u64> = Cell::new("lane-count");
/// The window of `max_lane_creates_per_min`.
const MINUTE_MS: u64 = 60_000;

object! {
    /// A lane and the receipts of what was done to it. A lane that was there from the start has none.
    pub struct LaneRow {
        lane: LaneRecord,
        created: Option<AppendReceipt>,
        closed: Option<AppendReceipt>,
    }
}

/// A change that may be made, or was made before.
#[derive(Clone, Debug)]
pub enum LaneChange {
    /// The answer to the first of these requests.
    Repeated(Box<LaneMutation>),
    /// The lane as it will be, and its event.
    New(Box<(LaneRecord, StoredRecord)>),
}

/// The lanes.
#[derive(Debug)]
pub struct LaneBook {
    store: Arc<Store>,
    /// When each member created lanes in the last minute.
    creations: Mutex<HashMap<Member, VecDeque<u64>>>,
}

impl LaneBook {
    pub(crate) fn new(store: Arc<Store>) -> Self {
        Self { store, creations: Mutex::default() }
    }

    /// Adds the missing ones of `lanes` as if they had been there from the start, without events.
    ///
    /// # Errors
    /// When the store fails.
    pub fn preset(&self, stream_id: &Bytes32, lanes: impl Iterator<Item = Bytes32>) -> anyhow::Result<()> {
        self.store.write(|transaction| {
            for lane_id in lanes {
                if LANES.get(transaction, lane_id)?.is_none() {
                    let lane = LaneRecord {
                        stream_id: *stream_id,
                        lane_id,
                        status: LaneStatus::Active,
                        created_at_ms: 0,
                        metadata_hash: Bytes32::ZERO,
                    };
                    COUNT.put(transaction, &(count(transaction)? + 1));
                    LANES.put(transaction, lane_id, &LaneRow { lane, created: None, closed: None });
                }
            }
            Ok(())
        })
    }

    pub(crate) fn row(&self, lane_id: &Bytes32) -> anyhow::Result<Option<LaneRow>> {
        LANES.get(&*self.store, *lane_id)
    }

    /// True when the lane exists, open or closed.
    ///
    /// # Errors
    /// When the store fails.
    pub fn exists(&self, lane_id: &Bytes32) -> anyhow::Result<bool> {
        let lane_id = owner_of(&*self.store, lane_id)?;
        Ok(lane_id.is_zero() || self.row(&lane_id)?.is_some())
    }

    /// The lanes of `scope` after `after`, at most `limit`; and whether there are more.
    ///
    /// # Errors
    /// When the store fails.
    pub fn page(
        &self,
        after: Option<&Bytes32>,
        limit: usize,
        scope: &LaneScope,
    ) -> anyhow::Result<(Vec<LaneRecord>, bool)> {
        let (store, wanted) = (&*self.store, limit.saturating_add(1));
        let rows: anyhow::Result<Vec<_>> = match scope.lanes() {
            Some(named) => {
                let later: BTreeSet<_> = named.iter().filter(|lane| Some(*lane) > after).collect();
                later.into_iter().filter_map(|lane| self.row(lane).transpose()).take(wanted).collect()
            }
            None => {
                let rows = LANES.range(store, *after.unwrap_or(&Bytes32::ZERO)..=Bytes32([0xff; 32]));
                let later = rows.filter(|row| !row.as_ref().is_ok_and(|(lane, _)| Some(lane) == after));
                later.map(|row| Ok(row?.1)).take(wanted).collect()
            }
        };
        let rows = rows?;
        let has_more = rows.len() > limit;
        Ok((rows.into_iter().take(limit).map(|row| row.lane).collect(), has_more))
    }

    /// Whether a lane may be created, and what then is.
    ///
    /// # Errors
    /// The outer when the store fails; the inner: 3915, 3927, 3929, 3913.
    pub fn plan_creation(
        &self,
        body: &CreateLaneRequest,
        caller: &AdmittedGrant,
        max_lanes: u32,
        now_ms: u64,
    ) -> anyhow::Result<Result<LaneChange, Refusal>> {
        let lane_id = lane_id(&body.stream_id, &body.lane_nonce);
        if let Some(row) = self.row(&lane_id)? {
            return Ok(match row {
                LaneRow { closed: Some(_), .. } => Err(Refusal::new(Code::LaneClosed, "this lane was closed")),
                LaneRow { lane, created: Some(receipt), .. } if lane.metadata_hash == body.metadata_hash => {
                    Ok(LaneChange::Repeated(Box::new(LaneMutation { lane, receipt })))
                }
                _ => Err(Refusal::new(Code::IdempotencyConflict, "this lane exists already")),
            });
        }
        if let Err(refusal) = self.check_room(caller, max_lanes.into())? {
            return Ok(Err(refusal));
        }
        // The owner may run several copies at once, each with its own grant.
        let creator = if caller.is_owner() { Member::at(&caller.id, 0) } else { caller.member() };
        if let Err(refusal) = self.admit_creation(creator, caller.grant.max_lane_creates_per_min, now_ms) {
            return Ok(Err(refusal));
        }
        let (status, created_at_ms, metadata_hash) = (LaneStatus::Active, now_ms, body.metadata_hash);
        let lane = LaneRecord { stream_id: body.stream_id, lane_id, status, created_at_ms, metadata_hash };
        let event = event(&lane, now_ms)?;
        Ok(Ok(LaneChange::New(Box::new((lane, event)))))
    }

    fn check_room(&self, caller: &AdmittedGrant, max_lanes: u64) -> anyhow::Result<Result<(), Refusal>> {
        // The default lane is counted and has no row.
        let used = count(&*self.store)?.saturating_add(1);
        let message = match Quota::LANES.check(&*self.store, (max_lanes, used), caller.member(), 0, 1)? {
            Some(Exceeded::Limit) => "the stream has as many lanes as it may",
            Some(Exceeded::Share) => "this member's share of the stream's lanes is used up",
            None => return Ok(Ok(())),
        };
        Ok(Err(Refusal::new(Code::LaneLimitExceeded, message)))
    }

    /// A rolling window of a minute for each member. A clock that runs back admits nothing for a minute.
    fn admit_creation(&self, member: Member, limit: u32, now_ms: u64) -> Result<(), Refusal> {
        let mut creations = self.creations.lock().unwrap_or_else(PoisonError::into_inner);
        creations.retain(|_, recent| recent.back().is_some_and(|last| last.saturating_add(MINUTE_MS) > now_ms));
        let recent = creations.entry(member).or_default();
        let refused = || Refusal::new(Code::RateLimited, "this member's lane creations of this minute are used up");
        if recent.back().is_some_and(|last| *last > now_ms) {
            *recent = (0..limit).map(|_| now_ms).collect();
            return Err(refused());
        }
        recent.retain(|at| at.saturating_add(MINUTE_MS) > now_ms);
        if u32::try_from(recent.len()).map_or(true, |count| count >= limit) {
            return Err(refused());
        }
        recent.push_back(now_ms);
        Ok(())
    }

    /// Whether a lane may be closed, and what then is.
    ///
    /// # Errors
    /// The outer when the store fails; the inner: 3926.
    pub fn plan_closing(&self, lane_id: &Bytes32, now_ms: u64) -> anyhow::Result<Result<LaneChange, Refusal>> {
        // The default lane has no row: it cannot be closed.
        let Some(row) = self.row(lane_id)? else {
            return Ok(Err(Refusal::new(Code::LaneNotFound, "no such lane, or one that cannot be closed")));
        };
        if let LaneRow { lane, closed: Some(receipt), .. } = row {
            return Ok(Ok(LaneChange::Repeated(Box::new(LaneMutation { lane, receipt }))));
        }
        let lane = LaneRecord { status: LaneStatus::Closed, ..row.lane };
        let event = event(&lane, now_ms)?;
        Ok(Ok(LaneChange::New(Box::new((lane, event)))))
    }

    /// The change that lets a closed lane take records again, or `None` if it is open or unknown.
    pub(crate) fn plan_reopening(&self, lane_id: &Bytes32, now_ms: u64) -> anyhow::Result<Option<LaneChange>> {
        let Some(row) = self.row(lane_id)?.filter(|row| row.closed.is_some()) else { return Ok(None) };
        let lane = LaneRecord { status: LaneStatus::Active, created_at_ms: now_ms, ..row.lane };
        let event = event(&lane, now_ms)?;
        Ok(Some(LaneChange::New(Box::new((lane, event)))))
    }

    /// Stores a lane with the receipt of its event. A new lane is charged to `member`.
    pub(crate) fn put_in(
        transaction: &Transaction<'_>,
        lane: &LaneRecord,
        receipt: &AppendReceipt,
        member: Member,
    ) -> anyhow::Result<()> {
        let before = LANES.get(transaction, lane.lane_id)?;
        if before.is_none() {
            COUNT.put(transaction, &(count(transaction)? + 1));
            Quota::LANES.charge(transaction, member, 1)?;
        }
        let row = match lane.status {
            LaneStatus::Active => LaneRow { lane: lane.clone(), created: Some(receipt.clone()), closed: None },
            LaneStatus::Closed => {
                let created = before.and_then(|row| row.created);
                LaneRow { lane: lane.clone(), created, closed: Some(receipt.clone()) }
            }
        };
        LANES.put(transaction, lane.lane_id, &row);
        Ok(())
    }
}

/// The number of lanes, without the default lane.
pub(crate) fn count(source: &dyn Read) -> anyhow::Result<u64> {
    Ok(COUNT.get(source)?.unwrap_or(0))
}

/// Whether the lane takes records. The default lane always does.
///
/// # Errors
/// The outer when the store fails; the inner: 3926, 3927.
pub fn check_open(source: &dyn Read, lane_id: &Bytes32) -> anyhow::Result<Result<(), Refusal>> {
    let lane_id = owner_of(source, lane_id)?;
    Ok(if lane_id.is_zero() { Ok(()) } else { check_row(LANES.get(source, lane_id)?.as_ref()) })
}

/// The lane that a companion belongs to. Any other id, and the companion of no lane, stay as they are.
pub(crate) fn owner_of(source: &dyn Read, lane_id: &Bytes32) -> anyhow::Result<Bytes32> {
    if !is_companion(lane_id) {
        return Ok(*lane_id);
    }
    let (lowest, highest) = lane_bounds(lane_id);
    if lowest.is_zero() {
        return Ok(lowest);
    }
    Ok(LANES.first(source, lowest..=highest)?.map_or(*lane_id, |(owner, _)| owner))
}

fn check_row(row: Option<&LaneRow>) -> Result<(), Refusal> {
    match row.map(|row| row.lane.status) {
        Some(LaneStatus::Active) => Ok(()),
        Some(LaneStatus::Closed) => Err(Refusal::new(Code::LaneClosed, "the lane is closed")),
        None => Err(Refusal::new(Code::LaneNotFound, "no such lane")),
    }
}

/// The provider event of a lane that became what it is (§10).
fn event(lane: &LaneRecord, now_ms: u64) -> anyhow::Result<StoredRecord> {
    let event = LaneEvent {
        stream_id: lane.stream_id,
        lane_id: lane.lane_id,
        status: lane.status,
        metadata_hash: lane.metadata_hash,
        occurred_at_ms: now_ms,
    };
    let kind = match lane.status {
        LaneStatus::Active => RecordKind::LaneCreated,
        LaneStatus::Closed => RecordKind::LaneClosed,
    };
    Ok(StoredRecord {
        header: RecordHeader {
            stream_id: lane.stream_id,
            lane_id: Bytes32::ZERO,
            origin: RecordOrigin::ProviderEvent,
            kind,
            client_message_id: lane_event_message_id(&event),
            created_at_ms: now_ms,
            visible_after_ms: 0,
            expires_at_ms: 0,
            encryption_generation: 0,
            nonce: Bytes24::ZERO,
        },
        payload: Payload::new(event.to_bytes())?,
    })
}
