//! The stores of one database, and who holds each.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use remuda_store::{Catalog, Engine, Error, Result};
use tokio_postgres::Row;

use crate::cache::Cache;
use crate::engine::{Access, PostgresEngine};
use crate::leases::Leases;
use crate::migrations;
use crate::mutex::lock;
use crate::pool::{Pool, TIMEOUT};
use crate::settings::{ConnectError, Settings};

const DELETE_ROWS: &str = "
    DELETE FROM remuda_rows
    WHERE store = $1 AND key = ANY (ARRAY(SELECT key FROM remuda_rows WHERE store = $1 ORDER BY key LIMIT 500))
    RETURNING true";
/// A removed store is not a lost one.
const BEGIN_REMOVAL: &str = "
    WITH noted AS (
        INSERT INTO remuda_removals
        SELECT name FROM remuda_stores WHERE name = $1 UNION SELECT name FROM remuda_losses WHERE name = $1
        ON CONFLICT DO NOTHING
    )
    UPDATE remuda_stores SET fence = fence + 1 WHERE name = $1 RETURNING id";
const EMPTY_COMMIT: &str = "SELECT remuda_commit(id, NULL, 0, '{}', '{}', '{}') FROM remuda_stores WHERE name = ''";
const OWNERS: &str = "
    SELECT name, address, lease.fence, process = $2 FROM remuda_stores JOIN remuda_leases AS lease ON store = id
    WHERE name = ANY ($1) AND expires_at > clock_timestamp()";

/// The holder of a valid lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// Its [`Settings::address`].
    pub address: String,
    /// Differs for each lease of a store.
    pub fence: i64,
    /// Whether the caller's own connection holds it.
    pub is_this_process: bool,
}

/// One process's connection to a database. [`Catalog::open`] fails with [`Error::InUse`] while a store has a valid lease.
#[derive(Debug)]
pub struct Database {
    pool: Arc<Pool>,
    exports: Arc<Pool>,
    leases: Arc<Leases>,
}

impl Database {
    /// Connects, applies the missing migrations, and starts to renew leases.
    ///
    /// # Errors
    /// For a wrong URL, a server that cannot be reached, a later release's tables, or settings that can lose a commit.
    pub fn connect(settings: &Settings) -> std::result::Result<Self, ConnectError> {
        let hosts = Arc::new(settings.parse()?);
        // One connection is reserved for ending abandoned sessions.
        let pool = Arc::new(Pool::new(&hosts, settings.connections.saturating_sub(1).max(1))?);
        let exports = Arc::new(Pool::new(&hosts, 1)?);
        migrations::run(&exports)?;
        migrations::check_durability(&pool)?;
        let leases = Leases::start(&pool, Pool::new(&hosts, 1)?, settings.address.clone(), settings.lease)?;
        Ok(Self { pool, exports, leases })
    }

    /// Whether this process has a store open under a lease that is still valid. It does not block.
    pub fn holds(&self, name: &str) -> bool {
        self.leases.holds(name)
    }

    /// Why the last renewal of the leases failed. It does not block.
    pub fn failure(&self) -> Option<Error> {
        self.leases.failure()
    }

    /// The addresses of the other processes that were running at the last renewal. It does not block.
    pub fn others(&self) -> Vec<String> {
        lock(&self.leases.renewed).others.clone()
    }

    /// Whether commits waited for a standby's disk at the last renewal. It does not block.
    pub fn is_replicated(&self) -> bool {
        lock(&self.leases.renewed).is_replicated == Some(true)
    }

    /// The names of the stores that had lost commits at the last renewal. It does not block.
    pub fn losses(&self) -> Vec<String> {
        lock(&self.leases.renewed).losses.clone()
    }

    /// Forgets the loss of a store that will not be continued.
    ///
    /// # Errors
    /// When the database fails.
    pub fn forget_loss(&self, name: &str) -> Result<()> {
        Ok(self.pool.query("DELETE FROM remuda_losses WHERE name = $1", &[&name], TIMEOUT).map(drop)?)
    }

    /// Makes an empty commit, with the pool and the tables that every commit needs. Renewals use others.
    ///
    /// # Errors
    /// When the database fails or stalls.
    pub fn check_commits(&self) -> Result<()> {
        Ok(self.pool.query(EMPTY_COMMIT, &[], TIMEOUT).map(drop)?)
    }

    /// Announces the end of this process, so that the others do not wait for it after a restart of the database.
    ///
    /// # Errors
    /// When the database fails.
    pub fn leave(&self) -> Result<()> {
        if self.failure().is_none() {
            self.pool.query("DELETE FROM remuda_processes WHERE id = $1", &[&self.leases.process], TIMEOUT)?;
        }
        Ok(())
    }

    /// The owner of each named store that has one.
    ///
    /// # Errors
    /// When the database fails.
    pub fn owners(&self, names: &[String]) -> Result<HashMap<String, Owner>> {
        let rows = self.pool.query(OWNERS, &[&names, &self.leases.process], TIMEOUT)?;
        let owner = |row: &Row| Owner { address: row.get(1), fence: row.get(2), is_this_process: row.get(3) };
        Ok(rows.iter().map(|row| (row.get(0), owner(row))).collect())
    }

    fn id(&self, sql: &str, name: &str) -> Result<Option<i64>> {
        Ok(self.pool.query(sql, &[&name], TIMEOUT)?.first().map(|row| row.get(0)))
    }

    fn find(&self, name: &str) -> Result<Option<i64>> {
        self.id("SELECT id FROM remuda_stores WHERE name = $1", name)
    }

    fn engine(&self, store: i64, access: Access) -> Arc<dyn Engine> {
        let (pool, exports, leases) = (Arc::clone(&self.pool), Arc::clone(&self.exports), Arc::clone(&self.leases));
        Arc::new(PostgresEngine { pool, exports, leases, store, access })
    }

    fn open_for_writing(&self, name: &str, store: i64) -> Result<Arc<dyn Engine>> {
        if name.is_empty() {
            return Ok(self.engine(store, Access::Shared));
        }
        let (lease, cache) = (self.leases.acquire(&self.pool, name, store)?, Mutex::new(Cache::new()));
        Ok(self.engine(store, Access::Leased { lease, committing: Mutex::default(), cache }))
    }
}

impl Catalog for Database {
    fn open(&self, name: &str) -> Result<Option<Arc<dyn Engine>>> {
        self.find(name)?.map(|store| self.open_for_writing(name, store)).transpose()
    }

    fn view(&self, name: &str) -> Result<Option<Arc<dyn Engine>>> {
        Ok(self.find(name)?.map(|store| self.engine(store, Access::ReadOnly)))
    }

    /// Another process may have created the store since it was found missing. It is then opened as it is.
    fn create(&self, name: &str) -> Result<Arc<dyn Engine>> {
        self.pool.query("INSERT INTO remuda_stores (name) VALUES ($1) ON CONFLICT DO NOTHING", &[&name], TIMEOUT)?;
        self.open(name)?.ok_or(Error::InUse)
    }

    fn remove(&self, name: &str) -> Result<()> {
        if let Some(store) = self.id(BEGIN_REMOVAL, name)? {
            while !self.pool.query(DELETE_ROWS, &[&store], TIMEOUT)?.is_empty() {}
            self.pool.query("DELETE FROM remuda_stores WHERE id = $1", &[&store], TIMEOUT)?;
        }
        self.forget_loss(name)
    }

    fn names(&self) -> Result<Vec<String>> {
        let rows = self.pool.query("SELECT name FROM remuda_stores WHERE name > '' ORDER BY name", &[], TIMEOUT)?;
        Ok(rows.iter().map(|row| row.get(0)).collect())
    }
}
