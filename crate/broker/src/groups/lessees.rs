//! The members who hold leases, so that a removal can end them. After a restart, such leases expire instead.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use remuda_store::Transaction;
use remuda_wire::Bytes32;

use super::index::Order;
use super::rows::{GroupId, Phase};
use super::{Groups, Settlement, GROUPS};
use crate::quota::Member;

/// By holder key id.
#[derive(Debug, Default)]
pub(super) struct Lessees(Mutex<HashMap<Bytes32, Member>>);

impl Groups {
    fn lessees(&self) -> MutexGuard<'_, HashMap<Bytes32, Member>> {
        self.lessees.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn note_lessee(&self, holder: Bytes32, member: Member) {
        self.lessees().insert(holder, member);
    }

    pub(super) fn forget_idle_lessees(&self) -> Result<()> {
        let known = std::mem::take(&mut *self.lessees());
        for (holder, member) in known {
            if self.held(&holder)? > 0 {
                self.lessees().entry(holder).or_insert(member);
            }
        }
        Ok(())
    }

    /// Returns the jobs that these members have leased to their queues.
    pub(crate) fn end_leases(&self, members: &BTreeSet<Member>) -> Result<()> {
        let holders: BTreeSet<_> =
            self.lessees().iter().filter(|(_, member)| members.contains(member)).map(|(holder, _)| *holder).collect();
        if holders.is_empty() {
            return Ok(());
        }
        for row in GROUPS.all(&*self.log.env.store) {
            let (group, row) = row?;
            if row.in_flight > 0 {
                self.log.env.write(|transaction| self.end_leases_in(transaction, group, &holders))?;
            }
        }
        Ok(())
    }

    fn end_leases_in(&self, transaction: &Transaction<'_>, group: GroupId, holders: &BTreeSet<Bytes32>) -> Result<()> {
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
            if holders.contains(&lease.holder) {
                let returned = Settlement::Nack { retry_after_ms: 0 };
                self.apply_in(transaction, &group, &mut row, (queue, &mut cycle), &lease, returned)?;
            }
        }
        self.refresh_in(transaction, &group, &mut row)
    }
}
