//! One open store.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use remuda_store::{Engine, Error, Read, Result, Row, Rows, Scan, WriteSet};

use crate::cache::Cache;
use crate::leases::{Lease, Leases};
use crate::mutex::lock;
use crate::pool::{Pool, TIMEOUT};
use crate::rows::{lease_lost, Reader};
use crate::session::{Failure, Parameters};

/// The slowest transfer that a large commit is given time for, in bytes per millisecond.
const SLOWEST_RATE: usize = 1 << 10;
const RETRY: Duration = Duration::from_millis(100);
const EXPORT_PAGE_BYTES: usize = 1 << 20;
const SIZE: &str = "SELECT bytes FROM remuda_stores WHERE id = $1 AND is_measured";
/// Reads all rows, once, of a store from before commits counted them. It keeps the changes of concurrent commits.
const MEASURE: &str = "
    UPDATE remuda_stores SET is_measured = true, bytes = bytes + (
        SELECT (SELECT coalesce(sum(remuda_row_bytes(key, value)), 0) FROM remuda_rows WHERE store = $1) - bytes
        FROM remuda_stores WHERE id = $1
    ) WHERE id = $1 AND NOT is_measured";
const MEASURE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) enum Access {
    /// This process is the only writer.
    Leased { lease: Arc<Lease>, committing: Mutex<()>, cache: Mutex<Cache> },
    /// Any process may write.
    Shared,
    /// Another process may be the writer.
    ReadOnly,
}

#[derive(Debug)]
pub(crate) struct PostgresEngine {
    pub pool: Arc<Pool>,
    /// The pool for transactions of several statements.
    pub exports: Arc<Pool>,
    pub leases: Arc<Leases>,
    pub store: i64,
    pub access: Access,
}

impl PostgresEngine {
    /// The fencing number that statements must check, if any.
    fn fence(&self) -> Result<Option<i64>> {
        match &self.access {
            Access::Leased { lease, .. } if lease.is_valid() => Ok(Some(lease.seen.fence)),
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
            Access::Leased { lease, committing, cache } => {
                let (_one_at_a_time, number) = (lock(committing), lease.seen.commits.load(Ordering::SeqCst) + 1);
                lock(cache).begin_commit(writes);
                let outcome = self.commit_leased(lease, number, writes);
                lock(cache).end_commit(outcome.is_ok().then_some(writes));
                outcome.map(|()| lease.seen.commits.store(number, Ordering::SeqCst))
            }
            Access::Shared => self.send(0, writes)?.then_some(()).ok_or_else(lease_lost),
            Access::ReadOnly => Err(Error::InUse),
        }
    }

    fn maintain(&self) -> Result<()> {
        self.fence().map(drop)
    }

    fn export(&self, sink: &mut dyn FnMut(Vec<Row>) -> Result<()>) -> Result<()> {
        let transaction = self.exports.dedicated()?;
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
        Ok(())
    }

    /// Only `VACUUM FULL` rewrites the table, and it blocks every stream. The write-ahead log has the values too.
    fn keeps_remains(&self) -> bool {
        true
    }

    fn stored_bytes(&self) -> Result<u64> {
        let mut rows = self.pool.query(SIZE, &[&self.store], TIMEOUT)?;
        if rows.is_empty() {
            self.pool.query(MEASURE, &[&self.store], MEASURE_TIMEOUT)?;
            rows = self.pool.query(SIZE, &[&self.store], TIMEOUT)?;
        }
        Ok(rows.first().map_or(0, |row| row.get::<_, i64>(0).unsigned_abs()))
    }

    fn loss(&self) -> Option<&str> {
        match &self.access {
            Access::Leased { lease, .. } => lease.loss.as_deref(),
            Access::Shared | Access::ReadOnly => None,
        }
    }

    fn close(&self) -> Result<()> {
        match &self.access {
            Access::Leased { lease, .. } => self.leases.release(&self.pool, lease),
            Access::Shared | Access::ReadOnly => Ok(()),
        }
    }
}
