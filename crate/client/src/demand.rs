//! How many leases an application is ready to take (§13.2). Each one becomes one record of credit.

use alloc::vec::Vec;

use remuda_session::{CreditPolicy, CreditTarget};
use remuda_wire::Bytes32;

/// The demand of one group's consumer.
#[derive(Debug, Default)]
pub(crate) struct Demand {
    /// The leases that are still wanted. `None` keeps a full window, until the application states a demand.
    remaining: Option<u64>,
    /// The leases of the current subscription.
    received: u64,
    /// The leases that the application had not seen when it last stated its demand, oldest first.
    unseen: Vec<Bytes32>,
}

impl Demand {
    /// The application wants `count` leases after the lease `last`. Returns true if that withdraws earlier demand.
    pub(crate) fn set(&mut self, count: u32, last: Option<Bytes32>) -> bool {
        if let Some(index) = self.unseen.iter().position(|lease| Some(*lease) == last) {
            self.unseen.drain(..=index);
        }
        let remaining = u64::from(count).saturating_sub(u64::try_from(self.unseen.len()).unwrap_or(u64::MAX));
        self.remaining.replace(remaining).is_some_and(|before| remaining < before)
    }

    /// Counts a verified lease.
    pub(crate) fn leased(&mut self, lease_id: Bytes32) {
        self.received = self.received.saturating_add(1);
        if let Some(remaining) = &mut self.remaining {
            *remaining = remaining.saturating_sub(1);
            self.unseen.push(lease_id);
        }
    }

    /// A new subscription starts without credit.
    pub(crate) const fn reopened(&mut self) {
        self.received = 0;
    }

    /// The credit of the current subscription.
    pub(crate) fn policy(&self, window: CreditTarget) -> CreditPolicy {
        self.remaining.map_or(window.into(), |remaining| CreditPolicy::Total {
            records: self.received.saturating_add(remaining),
            bytes: window.bytes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: CreditTarget = CreditTarget { records: 64, bytes: 1 };

    const fn total(records: u64) -> CreditPolicy {
        CreditPolicy::Total { records, bytes: 1 }
    }

    #[test]
    fn a_demand_that_crosses_a_lease_grants_nothing_twice() {
        let (mut demand, lease) = (Demand::default(), Bytes32([1; 32]));
        assert_eq!(demand.policy(WINDOW), WINDOW.into());
        assert!(!demand.set(1, None));
        demand.leased(lease);
        assert!(!demand.set(1, None));
        assert_eq!(demand.policy(WINDOW), total(1));
        assert!(!demand.set(2, Some(lease)));
        assert_eq!(demand.policy(WINDOW), total(3));
        demand.reopened();
        assert_eq!(demand.policy(WINDOW), total(2));
        assert!(demand.set(0, Some(lease)));
    }
}
