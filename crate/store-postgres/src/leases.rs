//! The leases of this process, and their renewal.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use remuda_store::{Error, Result};

use crate::pool::{Parameters, Pool, TIMEOUT};

/// A lease therefore survives several failed renewals.
const RENEWALS_PER_LEASE: u32 = 5;

const RENEW: &str = "
    WITH renewed AS (
        UPDATE remuda_leases AS lease SET expires_at = clock_timestamp() + $4::bigint * interval '1 ms'
        FROM unnest($1::bigint[], $2::bigint[]) AS held (store, fence)
        WHERE lease.store = held.store AND lease.fence = held.fence AND lease.process = $3
        RETURNING lease.store
    ), announced AS (
        INSERT INTO remuda_processes VALUES ($3, $5, clock_timestamp() + $4::bigint * interval '1 ms')
        ON CONFLICT (id) DO UPDATE SET expires_at = excluded.expires_at
    )
    SELECT
        ARRAY(SELECT store FROM renewed),
        ARRAY(SELECT address FROM remuda_processes WHERE id <> $3 AND address <> '' AND expires_at > now()),
        remuda_require_durability()";
const FORGET_PROCESSES: &str = "DELETE FROM remuda_processes WHERE expires_at < now() - interval '1 hour'";

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The right to write one store. It is renewed until it is released or dropped.
#[derive(Debug)]
pub(crate) struct Lease {
    store: i64,
    pub fence: i64,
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

#[derive(Debug)]
pub(crate) struct Leases {
    /// Only renewals use it, so a busy process keeps its leases.
    renewing: Pool,
    /// A random id.
    pub process: i64,
    address: String,
    length: Duration,
    held: Mutex<HashMap<String, Weak<Lease>>>,
    /// The addresses of the other processes, as of the last renewal that succeeded.
    pub others: Mutex<Vec<String>>,
    failure: Mutex<Option<Error>>,
}

impl Leases {
    /// Starts the thread that renews. It ends when the result is dropped.
    pub fn start(renewing: Pool, address: String, length: Duration) -> Result<Arc<Self>> {
        let process = getrandom::u64().map_err(|error| Error::Unavailable(error.to_string()))?.cast_signed();
        renewing.query(FORGET_PROCESSES, &[], TIMEOUT)?;
        let (held, others, failure) = Default::default();
        let leases = Arc::new(Self { renewing, process, address, length, held, others, failure });
        leases.renew()?;
        let weak = Arc::downgrade(&leases);
        std::thread::Builder::new().name("leases".into()).spawn(move || loop {
            std::thread::sleep(length / RENEWALS_PER_LEASE);
            let Some(leases) = weak.upgrade() else { return };
            leases.record(leases.renew().err());
        })?;
        Ok(leases)
    }

    fn length_ms(&self) -> i64 {
        i64::try_from(self.length.as_millis()).unwrap_or(i64::MAX)
    }

    /// Returns the lease and the number of the store's last commit. Fails with [`Error::InUse`] while another lease is valid.
    pub fn acquire(&self, pool: &Pool, name: &str, store: i64) -> Result<(Arc<Lease>, i64)> {
        let valid_until = Mutex::new(Some(Instant::now() + self.length));
        let sql = "SELECT new_fence, last_commit FROM remuda_acquire($1, $2, $3, $4)";
        let rows = pool.query(sql, &[&store, &self.process, &self.address, &self.length_ms()], TIMEOUT)?;
        let row = rows.first().ok_or(Error::InUse)?;
        let lease = Arc::new(Lease { store, fence: row.get(0), valid_until });
        if let Some(earlier) = lock(&self.held).insert(name.to_owned(), Arc::downgrade(&lease)) {
            earlier.upgrade().inspect(|earlier| earlier.lose());
        }
        Ok((lease, row.get(1)))
    }

    /// Lets another process take over at once.
    pub fn release(&self, pool: &Pool, lease: &Lease) -> Result<()> {
        lease.lose();
        // The lease then expires by itself, and the caller does not wait for a database that cannot be reached.
        if self.failure().is_some() {
            return Ok(());
        }
        let sql = "DELETE FROM remuda_leases WHERE store = $1 AND fence = $2 AND process = $3";
        pool.query(sql, &[&lease.store, &lease.fence, &self.process], TIMEOUT)?;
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
            let lease = lease.upgrade().filter(|lease| lock(&lease.valid_until).is_some());
            lease.map(|lease| leases.push(lease)).is_some()
        });
        let (stores, fences): (Vec<_>, Vec<_>) = leases.iter().map(|lease| (lease.store, lease.fence)).unzip();
        let until = Instant::now() + self.length;
        let parameters: &Parameters<'_> = &[&stores, &fences, &self.process, &self.length_ms(), &self.address];
        let rows = self.renewing.query(RENEW, parameters, self.length / 2)?;
        *lock(&self.others) = rows.iter().flat_map(|row| row.get::<_, Vec<String>>(1)).collect();
        let renewed: HashSet<i64> = rows.iter().flat_map(|row| row.get::<_, Vec<i64>>(0)).collect();
        for lease in leases {
            let mut valid_until = lock(&lease.valid_until);
            *valid_until = valid_until.filter(|_| renewed.contains(&lease.store)).map(|_| until);
        }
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
