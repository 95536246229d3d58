//! The leases of this process, and their renewal.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use remuda_store::{Error, Result};

use crate::mutex::lock;
use crate::pool::{Pool, TIMEOUT};
use crate::session::Parameters;
use crate::witness::{Seen, Witness};

/// A lease therefore survives several failed renewals.
const RENEWALS_PER_LEASE: u32 = 5;
/// The longest pause after a failed renewal.
const RETRY: Duration = Duration::from_secs(1);

/// Returns no row, and changes nothing, on another server than `$6`.
const RENEW: &str = "
    WITH renewed AS (
        UPDATE remuda_leases AS lease SET expires_at = clock_timestamp() + $4::bigint * interval '1 ms'
        FROM unnest($1::bigint[], $2::bigint[]) AS held (store, fence)
        WHERE lease.store = held.store AND lease.fence = held.fence AND lease.process = $3 AND remuda_server() = $6
        RETURNING lease.store
    ), announced AS (
        INSERT INTO remuda_processes SELECT $3, $5, clock_timestamp() + $4::bigint * interval '1 ms', $6, $7
        WHERE remuda_server() = $6
        ON CONFLICT (id) DO UPDATE SET expires_at = excluded.expires_at, renewal = excluded.renewal
    )
    SELECT
        ARRAY(SELECT store FROM renewed),
        ARRAY(SELECT address FROM remuda_processes WHERE id <> $3 AND address <> '' AND expires_at > now()),
        ARRAY(SELECT name FROM remuda_losses),
        current_setting('synchronous_standby_names') <> ''
            AND current_setting('synchronous_commit') NOT IN ('local', 'remote_write'),
        remuda_require_durability(),
        remuda_record_orphans()
    WHERE remuda_server() = $6";
const FORGET_PROCESSES: &str = "DELETE FROM remuda_processes WHERE expires_at < now() - interval '1 hour'";

/// The right to write one store. It is renewed until it is released, dropped or lost. A lease that has run out stays lost.
#[derive(Debug)]
pub(crate) struct Lease {
    pub seen: Arc<Seen>,
    /// See [`remuda_store::Engine::loss`].
    pub loss: Option<String>,
    /// Counted from before each request, so it passes before the database's expiry. `None` once the lease is lost.
    valid_until: Mutex<Option<Instant>>,
}

impl Lease {
    pub fn is_valid(&self) -> bool {
        lock(&self.valid_until).is_some_and(|until| Instant::now() < until)
    }

    pub fn lose(&self) {
        *lock(&self.valid_until) = None;
    }
}

/// The database as of the last renewal that succeeded.
#[derive(Debug, Default)]
pub(crate) struct Renewed {
    /// The addresses of the other processes.
    pub others: Vec<String>,
    /// The names of the stores that have lost commits.
    pub losses: Vec<String>,
    /// Whether commits wait for a standby's disk. `None` before the first renewal.
    pub is_replicated: Option<bool>,
}

#[derive(Debug)]
pub(crate) struct Leases {
    /// Only renewals use it, so a busy process keeps its leases.
    renewing: Pool,
    /// A random id.
    pub process: i64,
    address: String,
    length: Duration,
    held: Mutex<HashMap<String, Weak<Lease>>>,
    witness: Witness,
    /// The server that `witness` was last compared with, as `remuda_server()` names it.
    server: Mutex<String>,
    /// The number of the last renewal that succeeded.
    renewal: AtomicI64,
    pub renewed: Mutex<Renewed>,
    failure: Mutex<Option<Error>>,
}

impl Leases {
    /// Starts the thread that renews. It ends when the result is dropped.
    ///
    /// It renews at once when `pool` cannot connect. Until an outage is known, requests fail and clients lengthen their backoff.
    pub fn start(pool: &Pool, renewing: Pool, address: String, length: Duration) -> Result<Arc<Self>> {
        let process = getrandom::u64().map_err(|error| Error::Unavailable(error.to_string()))?.cast_signed();
        let (held, witness, server, renewal, renewed, failure) = Default::default();
        let leases =
            Arc::new(Self { renewing, process, address, length, held, witness, server, renewal, renewed, failure });
        leases.renew()?;
        leases.renewing.query(FORGET_PROCESSES, &[], TIMEOUT)?;
        let (weak, period) = (Arc::downgrade(&leases), length / RENEWALS_PER_LEASE);
        let mut pause = period;
        let renewer = std::thread::Builder::new().name("leases".into()).spawn(move || loop {
            std::thread::park_timeout(pause);
            let Some(leases) = weak.upgrade() else { return };
            let failure = leases.renew().err();
            pause = if failure.is_some() { period.min(RETRY) } else { period };
            leases.record(failure);
        })?;
        pool.wake_on_failure(renewer.thread());
        Ok(leases)
    }

    fn length_ms(&self) -> i64 {
        i64::try_from(self.length.as_millis()).unwrap_or(i64::MAX)
    }

    /// Compares this process's commits with a server that is new to it. No store opens there until the processes have done so,
    /// or one lease has passed. Returns whether the server was new.
    fn join(&self, pool: &Pool) -> Result<bool> {
        let server: String =
            pool.query("SELECT remuda_server()", &[], TIMEOUT)?.iter().map(|row| row.get::<_, &str>(0)).collect();
        if *lock(&self.server) == server {
            return Ok(false);
        }
        self.witness.compare_all(pool)?;
        let renewal = self.renewal.load(Ordering::SeqCst);
        let parameters: &Parameters<'_> = &[&server, &self.process, &self.address, &renewal, &self.length_ms()];
        if pool.query("SELECT remuda_join($1, $2, $3, $4, $5)", parameters, TIMEOUT)?.iter().any(|row| row.get(0)) {
            tracing::error!(
                "PostgreSQL went back, and has lost acknowledged commits. The streams that are known to have lost some are \
                 stopped. If a node has ended since the lost commits, recover every stream."
            );
        }
        *lock(&self.server) = server;
        Ok(true)
    }

    /// Fails with [`Error::InUse`] while another lease is valid, or while another process may still report a loss.
    pub fn acquire(&self, pool: &Pool, name: &str, store: i64) -> Result<Arc<Lease>> {
        self.witness.compare(pool, name)?;
        // A delayed renewal can extend a lease that this process has lost. Nobody could open the store until it expires.
        if let Some(lost) = self.witness.seen(name).filter(|_| !self.holds(name)) {
            self.delete(pool, &lost)?;
        }
        let valid_until = Mutex::new(Some(Instant::now() + self.length));
        let sql = "SELECT new_fence, last_commit FROM remuda_acquire($1, $2, $3, $4)";
        let rows = pool.query(sql, &[&store, &self.process, &self.address, &self.length_ms()], TIMEOUT)?;
        let Some(row) = rows.first() else {
            return if self.join(pool)? { self.acquire(pool, name, store) } else { Err(Error::InUse) };
        };
        // A loss that is recorded after this query ends the lease.
        let losses = pool.query("SELECT cause FROM remuda_losses WHERE name = $1", &[&name], TIMEOUT)?;
        let seen = Arc::new(Seen { store, fence: row.get(0), commits: AtomicI64::new(row.get(1)) });
        let lease = Arc::new(Lease { seen, loss: losses.first().map(|row| row.get(0)), valid_until });
        if let Some(earlier) = lock(&self.held).insert(name.to_owned(), Arc::downgrade(&lease)) {
            earlier.upgrade().inspect(|earlier| earlier.lose());
        }
        self.witness.remember(name, &lease.seen);
        Ok(lease)
    }

    /// Lets another process take over at once.
    pub fn release(&self, pool: &Pool, lease: &Lease) -> Result<()> {
        lease.lose();
        // The lease then expires by itself, and the caller does not wait for a database that cannot be reached.
        if self.failure().is_some() {
            return Ok(());
        }
        self.delete(pool, &lease.seen)
    }

    fn delete(&self, pool: &Pool, seen: &Seen) -> Result<()> {
        let sql = "DELETE FROM remuda_leases WHERE store = $1 AND fence = $2 AND process = $3";
        pool.query(sql, &[&seen.store, &seen.fence, &self.process], TIMEOUT)?;
        Ok(())
    }

    pub fn holds(&self, name: &str) -> bool {
        lock(&self.held).get(name).and_then(Weak::upgrade).is_some_and(|lease| lease.is_valid())
    }

    /// Why the last renewal failed.
    pub fn failure(&self) -> Option<Error> {
        lock(&self.failure).clone()
    }

    /// Runs without any lease too, because it is also the health check.
    fn renew(&self) -> Result<()> {
        let mut leases = Vec::new();
        lock(&self.held).retain(|_, lease| {
            let lease = lease.upgrade().filter(|lease| lease.is_valid());
            lease.map(|lease| leases.push(lease)).is_some()
        });
        let (stores, fences): (Vec<_>, Vec<_>) =
            leases.iter().map(|lease| (lease.seen.store, lease.seen.fence)).unzip();
        let (until, server) = (Instant::now() + self.length, lock(&self.server).clone());
        let renewal = self.renewal.load(Ordering::SeqCst) + 1;
        let parameters: &Parameters<'_> =
            &[&stores, &fences, &self.process, &self.length_ms(), &self.address, &server, &renewal];
        let Some(row) = self.renewing.query(RENEW, parameters, self.length / 2)?.pop() else {
            return self.join(&self.renewing).and_then(|_| self.renew());
        };
        self.renewal.store(renewal, Ordering::SeqCst);
        let renewed: HashSet<i64> = row.get::<_, Vec<i64>>(0).into_iter().collect();
        for lease in leases {
            let mut valid_until = lock(&lease.valid_until);
            let is_in_time = valid_until.is_some_and(|earlier| Instant::now() < earlier);
            *valid_until = (is_in_time && renewed.contains(&lease.seen.store)).then_some(until);
        }
        let now = Renewed { others: row.get(1), losses: row.get(2), is_replicated: Some(row.get(3)) };
        warn_of_replication(std::mem::replace(&mut *lock(&self.renewed), now).is_replicated, row.get(3));
        Ok(())
    }

    fn record(&self, failure: Option<Error>) {
        match (std::mem::replace(&mut *lock(&self.failure), failure.clone()), failure) {
            (None, Some(error)) => tracing::error!("leases cannot be renewed, and this will be tried again: {error}"),
            (Some(_), None) => tracing::info!("PostgreSQL answers again"),
            _ => {}
        }
    }
}

fn warn_of_replication(was_replicated: Option<bool>, is_replicated: bool) {
    match (was_replicated, is_replicated) {
        (None, false) => tracing::warn!(
            "PostgreSQL does not wait for a standby's disk. Promoting a replica can lose acknowledged commits, \
             and then streams need `remuda stream recover`. The provider cannot check replication below PostgreSQL."
        ),
        (Some(true), false) => tracing::warn!(
            "PostgreSQL no longer waits for a standby's disk, so the next failover can lose acknowledged commits. \
             Set synchronous_standby_names and synchronous_commit = on, on a promoted server too."
        ),
        (Some(false), true) => tracing::info!("PostgreSQL waits for a standby's disk"),
        _ => {}
    }
}
