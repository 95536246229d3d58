//! One open store.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use remuda_store::{Engine, Error, Read, Result, Row, Rows, Scan, WriteSet};

use crate::cache::Cache;
use crate::leases::{lock, Lease, Leases};
use crate::pool::{Failure, Parameters, Pool, TIMEOUT};
use crate::rows::{lease_lost, Reader};

/// The slowest transfer that a large commit is given time for, in bytes per millisecond.
const SLOWEST_RATE: usize = 1 << 10;
const RETRY: Duration = Duration::from_millis(100);
const EXPORT_PAGE_BYTES: usize = 1 << 20;
/// Measuring a store reads all its rows, so a measurement is reused for this many times its duration.
const SIZE_REUSE: u32 = 100;
const SIZE_TIMEOUT: Duration = Duration::from_secs(60);
/// PostgreSQL's header of a row, and its entry in the index.
const SIZE: &str = "
    SELECT coalesce(sum(2 * pg_column_size(key) + pg_column_size(value) + 64), 0)::bigint
    FROM remuda_rows WHERE store = $1";

#[derive(Debug)]
pub(crate) enum Access {
    /// This process is the only writer.
    Leased { lease: Arc<Lease>, last_commit: Mutex<i64>, cache: Mutex<Cache> },
    /// Any process may write.
    Shared,
    /// Another process may be the writer.
    ReadOnly,
}

#[derive(Debug)]
pub(crate) struct PostgresEngine {
    pool: Arc<Pool>,
    leases: Arc<Leases>,
    store: i64,
    access: Access,
    /// The last measured size, and until when it is reused.
    size: Mutex<Option<(u64, Instant)>>,
}

impl PostgresEngine {
    pub fn new(pool: Arc<Pool>, leases: Arc<Leases>, store: i64, access: Access) -> Self {
        Self { pool, leases, store, access, size: Mutex::default() }
    }

    /// The fencing number that statements must check, if any.
    fn fence(&self) -> Result<Option<i64>> {
        match &self.access {
            Access::Leased { lease, .. } if lease.is_valid() => Ok(Some(lease.fence)),
            Access::Leased { .. } => Err(lease_lost()),
            Access::Shared | Access::ReadOnly => Ok(None),
        }
    }

    fn reader(&self) -> Result<impl Read + '_> {
        let query = |sql: &str, parameters: &Parameters<'_>| Ok(self.pool.query(sql, parameters, TIMEOUT)?);
        Ok(Reader { store: self.store, fence: self.fence()?, query })
    }

    /// Returns false if the store has another writer, or has lost commits.
    fn send(&self, number: i64, writes: &WriteSet) -> std::result::Result<bool, Failure> {
        let (keys, values): (Vec<_>, Vec<_>) = writes.iter().filter_map(|(key, value)| Some((key, value?))).unzip();
        let deleted: Vec<_> = writes.iter().filter(|(_, value)| value.is_none()).map(|(key, _)| key).collect();
        let transfer_ms = values.iter().map(|value| value.len()).sum::<usize>() / SLOWEST_RATE;
        let rows = self.pool.query(
            "SELECT remuda_commit($1, $2, $3, $4, $5, $6)",
            &[&self.store, &self.fence()?, &number, &keys, &values, &deleted],
            TIMEOUT + Duration::from_millis(u64::try_from(transfer_ms).unwrap_or(0)),
        )?;
        Ok(rows.iter().any(|row| row.get(0)))
    }

    /// Repeats a commit whose answer was lost. If its outcome stays unknown, the lease is given up.
    /// The caller would otherwise sign something else in the place of rows that may be stored.
    fn commit_leased(&self, lease: &Lease, number: i64, writes: &WriteSet) -> Result<()> {
        let mut outcome = self.send(number, writes);
        if outcome.as_ref().is_err_and(|failure| failure.is_in_doubt) {
            let until = Instant::now() + TIMEOUT;
            while outcome.is_err() && lease.is_valid() && Instant::now() < until {
                std::thread::sleep(RETRY);
                outcome = self.send(number, writes);
            }
            if outcome.is_err() {
                lease.lose();
            }
        }
        outcome?.then_some(()).ok_or_else(lease_lost).inspect_err(|_| lease.lose())
    }
}

impl Read for PostgresEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let reader = self.reader()?;
        let Access::Leased { cache, .. } = &self.access else { return reader.get(key) };
        let miss = match lock(cache).get(key) {
            Ok(value) => return Ok(value),
            Err(miss) => miss,
        };
        let value = reader.get(key)?;
        lock(cache).fill(&miss, key, value.as_deref());
        Ok(value)
    }

    fn scan(&self, scan: &Scan) -> Result<Vec<Row>> {
        self.reader()?.scan(scan)
    }
}

impl Engine for PostgresEngine {
    fn commit(&self, writes: &WriteSet) -> Result<()> {
        match &self.access {
            Access::Leased { lease, last_commit, cache } => {
                let mut last_commit = lock(last_commit);
                lock(cache).begin_commit(writes);
                let outcome = self.commit_leased(lease, *last_commit + 1, writes);
                lock(cache).end_commit(outcome.is_ok().then_some(writes));
                outcome.map(|()| *last_commit += 1)
            }
            Access::Shared => self.send(0, writes)?.then_some(()).ok_or_else(lease_lost),
            Access::ReadOnly => Err(Error::InUse),
        }
    }

    fn maintain(&self) -> Result<()> {
        self.fence().map(drop)
    }

    fn export(&self, sink: &mut dyn FnMut(Vec<Row>) -> Result<()>) -> Result<()> {
        let transaction = self.pool.dedicated()?;
        transaction.script("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", TIMEOUT)?;
        let query = |sql: &str, parameters: &Parameters<'_>| Ok(transaction.query(sql, parameters, TIMEOUT)?);
        let reader = Reader { store: self.store, fence: None, query };
        let sql = "SELECT key FROM remuda_rows WHERE store = $1 ORDER BY key DESC LIMIT 1";
        let Some(last) = query(sql, &[&self.store])?.pop() else { return Ok(()) };
        let (mut page, mut bytes) = (Vec::new(), 0);
        for row in Rows::new(&reader, vec![]..[last.get(0), vec![0]].concat(), false) {
            let (key, value) = row?;
            if bytes >= EXPORT_PAGE_BYTES {
                sink(std::mem::take(&mut page))?;
                bytes = 0;
            }
            bytes += key.len() + value.len();
            page.push((key, value));
        }
        sink(page)
    }

    /// The remains of deleted rows are out of a client's reach. PostgreSQL's vacuum frees them.
    fn erase(&self) -> Result<()> {
        *lock(&self.size) = None;
        Ok(())
    }

    fn stored_bytes(&self) -> Result<u64> {
        let started = Instant::now();
        if let Some((bytes, _)) = lock(&self.size).filter(|(_, until)| started < *until) {
            return Ok(bytes);
        }
        let rows = self.pool.query(SIZE, &[&self.store], SIZE_TIMEOUT)?;
        let bytes = rows.iter().map(|row| row.get::<_, i64>(0).unsigned_abs()).sum();
        *lock(&self.size) = Some((bytes, Instant::now() + started.elapsed() * SIZE_REUSE));
        Ok(bytes)
    }

    fn close(&self) -> Result<()> {
        match &self.access {
            Access::Leased { lease, .. } => self.leases.release(&self.pool, lease),
            Access::Shared | Access::ReadOnly => Ok(()),
        }
    }
}
