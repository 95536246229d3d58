//! Numbered migrations, and the check of the server's settings.

use std::time::Duration;

use remuda_store::{Error, Result};

use crate::pool::{Pool, TIMEOUT};

/// A migration's number is its position, from 1. A released migration never changes.
const MIGRATIONS: [&str; 1] = [include_str!("migrations/0001_stores.sql")];
const MIGRATION_TIMEOUT: Duration = Duration::from_secs(600);

/// The lock's key is "remuda" in ASCII. The timeout frees it if its holder is paused.
const BEGIN: &str = "
    BEGIN;
    SET LOCAL idle_in_transaction_session_timeout = '30s';
    SELECT pg_advisory_xact_lock(x'72656d756461'::bigint);
    CREATE TABLE IF NOT EXISTS remuda_migrations (
        version integer PRIMARY KEY,
        applied_at timestamptz NOT NULL DEFAULT now()
    )";

/// Each query returns true when its warning applies.
const WARNINGS: [(&str, &str); 2] = [
    (
        "SELECT current_setting('full_page_writes') = 'off'",
        "full_page_writes is off. A power loss can damage the database, unless its file system never tears a page.",
    ),
    (
        "SELECT current_setting('synchronous_standby_names') = ''
             OR current_setting('synchronous_commit') IN ('local', 'remote_write')",
        "PostgreSQL does not wait for a standby's disk. Promoting a replica can lose acknowledged commits, \
         and then every stream needs `remuda stream recover`. The provider cannot check replication below PostgreSQL.",
    ),
];

/// Applies the missing migrations in one transaction. Processes that start together take turns.
pub(crate) fn run(pool: &Pool) -> Result<()> {
    let transaction = pool.dedicated()?;
    transaction.script(BEGIN, MIGRATION_TIMEOUT)?;
    let latest =
        transaction.query("SELECT version FROM remuda_migrations ORDER BY version DESC LIMIT 1", &[], TIMEOUT)?;
    let applied = latest.first().map_or(0, |row| row.get::<_, i32>(0).unsigned_abs());
    if usize::try_from(applied).map_or(true, |applied| applied > MIGRATIONS.len()) {
        return Err(Error::NewerFormat(applied.into()));
    }
    for (sql, version) in MIGRATIONS.iter().zip(1..).filter(|(_, version)| *version > applied) {
        transaction.script(&format!("{sql}; INSERT INTO remuda_migrations VALUES ({version})"), MIGRATION_TIMEOUT)?;
    }
    Ok(transaction.script("COMMIT", MIGRATION_TIMEOUT)?)
}

/// Fails under settings that can lose an acknowledged commit. It warns of those whose effect it cannot check.
pub(crate) fn check_durability(pool: &Pool) -> Result<()> {
    pool.query("SELECT remuda_require_durability()", &[], TIMEOUT)?;
    for (condition, warning) in WARNINGS {
        if pool.query(condition, &[], TIMEOUT)?.iter().any(|row| row.get(0)) {
            tracing::warn!("{warning}");
        }
    }
    Ok(())
}
