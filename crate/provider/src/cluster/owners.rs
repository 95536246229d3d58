//! The other nodes that requests are forwarded to, for as long as their leases last.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use remuda_store_postgres::{Database, Owner};
use tokio::sync::watch;

use super::Unit;

/// An owner is remembered for this long after its last request.
const LINGER: Duration = Duration::from_secs(10);

/// The way to a unit's owner.
#[derive(Clone, Debug)]
pub(super) struct Route {
    pub address: String,
    lease: watch::Receiver<()>,
}

impl Route {
    /// The way to a node that may not be the owner. It ends when `lease` changes.
    pub const fn via(address: String, lease: watch::Receiver<()>) -> Self {
        Self { address, lease }
    }

    /// Ends when the owner has lost its lease. A paused owner would never end its connections itself.
    pub async fn ended(mut self) {
        let (Ok(()) | Err(_)) = self.lease.changed().await;
    }
}

#[derive(Debug)]
struct Known {
    /// The store's name.
    name: String,
    owner: Owner,
    /// Each route has a receiver. Dropping the sender ends them.
    lease: watch::Sender<()>,
    used_at: Instant,
}

impl Known {
    fn route(&mut self) -> Route {
        self.used_at = Instant::now();
        Route { address: self.owner.address.clone(), lease: self.lease.subscribe() }
    }
}

#[derive(Debug, Default)]
pub(super) struct Owners(Mutex<HashMap<Unit, Known>>);

impl Owners {
    fn known(&self) -> MutexGuard<'_, HashMap<Unit, Known>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn route(&self, unit: Unit) -> Option<Route> {
        self.known().get_mut(&unit).map(Known::route)
    }

    /// Records what the database has said. An answer that is older than the known one changes nothing.
    pub fn learn(&self, unit: Unit, name: String, owner: Owner) -> Route {
        let mut known = self.known();
        match known.get_mut(&unit) {
            Some(current) if current.owner.fence >= owner.fence => current.route(),
            Some(current) if current.owner.address == owner.address => {
                current.owner = owner;
                current.route()
            }
            _ => {
                let learnt = Known { name, owner, lease: watch::Sender::new(()), used_at: Instant::now() };
                known.entry(unit).insert_entry(learnt).into_mut().route()
            }
        }
    }

    /// Ends the routes whose lease has ended, and forgets unused ones. It blocks on the database.
    ///
    /// A node that takes a lease again keeps its routes. It has ended its earlier connections itself.
    pub fn refresh(&self, database: &Database) -> remuda_store::Result<()> {
        let asked: Vec<_> = {
            let mut known = self.known();
            known.retain(|_, it| it.lease.receiver_count() > 0 || it.used_at.elapsed() < LINGER);
            known.iter().map(|(unit, it)| (*unit, it.name.clone(), it.owner.clone())).collect()
        };
        if asked.is_empty() {
            return Ok(());
        }
        let owners = database.owners(&asked.iter().map(|(_, name, _)| name.clone()).collect::<Vec<_>>())?;
        let mut known = self.known();
        for (unit, name, owner) in asked {
            let has_moved = owners.get(&name).is_none_or(|now| now.address != owner.address);
            if has_moved && known.get(&unit).is_some_and(|it| it.owner == owner) {
                known.remove(&unit);
            }
        }
        Ok(())
    }
}
