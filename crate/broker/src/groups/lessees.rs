//! The members who work on each group, and their leases. It gives `max_in_flight` shares, and lets a removal end leases.
//!
//! It is only in memory, so a lease from before a restart belongs to nobody.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::Bytes32;

use super::index::Order;
use super::rows::{GroupId, GroupRow, Phase};
use super::{Groups, Settlement};
use crate::quota::{exceeded, Member};
use crate::table::size;

/// One member in one group.
#[derive(Debug, Default)]
struct Lessee {
    /// The open subscriptions that have asked for a job.
    workers: usize,
    leases: BTreeSet<Bytes32>,
}

#[derive(Debug, Default)]
pub(super) struct Lessees(Mutex<HashMap<GroupId, BTreeMap<Member, Lessee>>>);

impl Lessees {
    fn groups(&self) -> MutexGuard<'_, HashMap<GroupId, BTreeMap<Member, Lessee>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, group: GroupId, change: impl FnOnce(&mut BTreeMap<Member, Lessee>)) {
        let mut groups = self.groups();
        let members = groups.entry(group).or_default();
        change(members);
        members.retain(|_, it| it.workers > 0 || !it.leases.is_empty());
        if members.is_empty() {
            groups.remove(&group);
        }
    }

    pub fn add_lease(&self, group: GroupId, row: &GroupRow, member: Member, lease_id: Bytes32) {
        self.change(group, |members| {
            // A failed commit leaves leases here that the store does not have.
            if members.values().map(|it| size(it.leases.len())).sum::<u64>() >= row.in_flight.into() {
                members.values_mut().for_each(|it| it.leases.clear());
            }
            members.entry(member).or_default().leases.insert(lease_id);
        });
    }

    pub fn remove_lease(&self, group: GroupId, lease_id: &Bytes32) {
        self.change(group, |members| {
            for lessee in members.values_mut() {
                lessee.leases.remove(lease_id);
            }
        });
    }

    /// A share applies only while another member works on the group with fewer leases. One member alone can use them all.
    pub fn is_within_share(&self, group: &GroupId, row: &GroupRow, member: Member) -> bool {
        let groups = self.groups();
        let Some(members) = groups.get(group) else { return true };
        let held = members.get(&member).map_or(0, |it| it.leases.len());
        exceeded(row.config.max_in_flight.into(), row.in_flight.into(), member, size(held), 1).is_none()
            || !members.values().any(|other| other.workers > 0 && other.leases.len() < held)
    }
}

/// A subscription that has asked for a job. The other members leave room for its member until it is dropped.
#[derive(Debug)]
pub(crate) struct Worker {
    groups: Arc<Groups>,
    group: GroupId,
    member: Member,
}

impl Worker {
    pub fn new(groups: Arc<Groups>, group: GroupId, member: Member) -> Self {
        groups.lessees.change(group, |members| members.entry(member).or_default().workers += 1);
        Self { groups, group, member }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.groups.lessees.change(self.group, |members| members.entry(self.member).or_default().workers -= 1);
        self.groups.log.env.signal.raise();
    }
}

impl Groups {
    /// Returns the jobs that these members have leased to their queues.
    pub(crate) fn end_leases(&self, removed: &BTreeSet<Member>) -> Result<()> {
        let leases_of = |members: &BTreeMap<Member, Lessee>| -> BTreeSet<Bytes32> {
            let theirs = members.iter().filter(|(member, _)| removed.contains(member));
            theirs.flat_map(|(_, it)| it.leases.iter().copied()).collect()
        };
        let held: BTreeMap<_, _> =
            self.lessees.groups().iter().map(|(it, members)| ((it.lane_id, it.group_id), leases_of(members))).collect();
        for ((lane_id, group_id), leases) in held.into_iter().filter(|(_, leases)| !leases.is_empty()) {
            self.log
                .env
                .write(|transaction| self.end_leases_in(transaction, GroupId { lane_id, group_id }, &leases))?;
        }
        Ok(())
    }

    fn end_leases_in(&self, transaction: &Transaction<'_>, group: GroupId, leases: &BTreeSet<Bytes32>) -> Result<()> {
        let Ok(mut row) = self.live_row_in(transaction, &group)? else { return Ok(()) };
        self.sweep_in(transaction, &group, &mut row)?;
        let mut unseen = row.in_flight;
        for live in Order::LIVE.cycles(transaction, group, 0..=u64::MAX) {
            if unseen == 0 {
                break;
            }
            let (queue, mut cycle) = live?;
            let Phase::Leased(lease) = cycle.phase.clone() else { continue };
            unseen -= 1;
            if leases.contains(&lease.lease_id) {
                let returned = Settlement::Nack { retry_after_ms: 0 };
                self.apply_in(transaction, &group, &mut row, (queue, &mut cycle), &lease, returned)?;
            }
        }
        self.refresh_in(transaction, &group, &mut row)
    }
}
