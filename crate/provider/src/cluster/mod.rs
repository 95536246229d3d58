//! Several nodes on one PostgreSQL database.
//!
//! ```text
//! client ──▶ load balancer ──▶ any node ──▶ the node with the stream's lease ──▶ PostgreSQL
//! ```
//! A node opens a stream when a request needs it and nobody has its lease. It closes the stream when that is idle.

mod forward;
mod health;
mod owners;
mod peers;
mod pending;
mod routing;
mod services;
mod upkeep;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use remuda_store_postgres::Database;
use remuda_wire::Bytes32;
use tokio::sync::watch;

use self::forward::Forwarder;
use self::health::Health;
use self::owners::Owners;
pub use self::peers::PeerKey;
pub use self::routing::Caller;
use self::services::Leased;
use crate::registry::Registry;
use crate::service::{Running, Service};

/// What has a lease of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Unit {
    /// A main stream, by its own id or that of its key stream.
    Stream(Bytes32),
    /// A service, by its name.
    Service(&'static str),
}

/// The timeouts of a node.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// How long a lease lasts without renewal.
    pub lease: Duration,
    /// How long a stream stays open without a request or a connection, in milliseconds.
    pub idle_ms: u64,
}

/// One node of a cluster.
pub struct Node {
    registry: Arc<Registry>,
    services: Vec<Leased>,
    database: Arc<Database>,
    health: Health,
    owners: Owners,
    forwarder: Forwarder,
    /// Changes while the database answers, which ends the relayed connections. Nothing watches their next node.
    relays: watch::Sender<()>,
    timeouts: Timeouts,
    /// Set once the node shuts down. It then takes no more leases.
    is_leaving: AtomicBool,
    /// Read-locked while a lease is taken, so that a node which leaves knows all its leases.
    loading: tokio::sync::RwLock<()>,
    forwarded: AtomicU64,
    lost_leases: AtomicU64,
}

/// The figures of a node.
#[derive(Clone, Copy, Debug)]
pub struct Report {
    /// Whether the last renewal of its leases and the last test commit succeeded.
    pub is_database_up: bool,
    /// Whether commits wait for a standby's disk.
    pub is_database_replicated: bool,
    /// The streams of the whole cluster that have lost commits and await their recovery. A service counts as one.
    pub stopped_streams: u64,
    /// Requests that it passed to another node.
    pub forwarded: u64,
    /// Leases that it lost without releasing them.
    pub lost_leases: u64,
}

impl Node {
    /// Starts the node's background work. `registry` must have joined `database`.
    ///
    /// # Errors
    /// When TLS cannot be set up.
    pub fn start(
        registry: Arc<Registry>,
        services: Vec<Service>,
        database: Arc<Database>,
        key: &PeerKey,
        timeouts: Timeouts,
    ) -> Result<Arc<Self>> {
        let (health, owners, relays, is_leaving, loading, forwarded, lost_leases) = Default::default();
        let forwarder = Forwarder::new(key)?;
        let node = Arc::new(Self {
            registry,
            services: services.into_iter().map(Leased::new).collect(),
            database,
            health,
            owners,
            forwarder,
            relays,
            timeouts,
            is_leaving,
            loading,
            forwarded,
            lost_leases,
        });
        upkeep::start(&node);
        Ok(node)
    }

    /// The current figures.
    pub fn report(&self) -> Report {
        Report {
            is_database_up: self.is_database_up(),
            is_database_replicated: self.database.is_replicated(),
            stopped_streams: u64::try_from(self.database.losses().len()).unwrap_or(u64::MAX),
            forwarded: self.forwarded.load(Ordering::Relaxed),
            lost_leases: self.lost_leases.load(Ordering::Relaxed),
        }
    }

    /// The services that are open on this node.
    pub fn running(&self) -> Vec<Running> {
        self.services.iter().filter_map(Leased::running).collect()
    }

    fn service(&self, name: &str) -> Option<&Leased> {
        self.services.iter().find(|leased| leased.service.name == name)
    }

    fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Relaxed)
    }

    /// Runs work that waits for the database.
    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let node = Arc::clone(self);
        tokio::task::spawn_blocking(move || work(&node)).await?
    }
}
