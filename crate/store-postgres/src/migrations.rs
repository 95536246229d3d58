//! Numbered migrations, and the check of the server's settings.

use std::time::Duration;

use remuda_store::{Error, Result};

use crate::pool::{Connection, Pool, TIMEOUT};

/// A migration's number is its position, from 1. A released migration never changes.
const MIGRATIONS: [&str; 2] = [include_str!("migrations/0001_stores.sql"), include_str!("migrations/0002_losses.sql")];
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

/// Applies the missing migrations. With none missing it changes nothing, so the role needs no right to create tables.
pub(crate) fn run(pool: &Pool) -> Result<()> {
    let connection = pool.dedicated()?;
    if missing(&connection)?.is_empty() {
        return Ok(());
    }
    apply(&connection).map_err(|error| match error {
        Error::Unavailable(cause) => Error::Unavailable(format!(
            "the tables could not be created or upgraded: {cause}. That needs a role that owns them and has CREATE on their schema"
        )),
        other => other,
    })
}

/// Applies them in one transaction. Processes that start together take turns.
fn apply(transaction: &Connection) -> Result<()> {
    transaction.script(BEGIN, MIGRATION_TIMEOUT)?;
    for (version, sql) in missing(transaction)? {
        transaction.script(&format!("{sql}; INSERT INTO remuda_migrations VALUES ({version})"), MIGRATION_TIMEOUT)?;
    }
    Ok(transaction.script("COMMIT", MIGRATION_TIMEOUT)?)
}

fn missing(connection: &Connection) -> Result<Vec<(u32, &'static str)>> {
    let mut applied = 0;
    if !connection.query("SELECT WHERE to_regclass('remuda_migrations') IS NOT NULL", &[], TIMEOUT)?.is_empty() {
        let latest = connection.query("SELECT coalesce(max(version), 0) FROM remuda_migrations", &[], TIMEOUT)?;
        applied = latest.first().map_or(0, |row| row.get::<_, i32>(0).unsigned_abs());
    }
    if usize::try_from(applied).map_or(true, |applied| applied > MIGRATIONS.len()) {
        return Err(Error::NewerFormat(applied.into()));
    }
    Ok((1..).zip(MIGRATIONS).filter(|(version, _)| *version > applied).collect())
}

/// Fails under settings that can lose an acknowledged commit. It warns of one whose effect it cannot check.
pub(crate) fn check_durability(pool: &Pool) -> Result<()> {
    let sql = "SELECT current_setting('full_page_writes') = 'off', remuda_require_durability()";
    if pool.query(sql, &[], TIMEOUT)?.iter().any(|row| row.get(0)) {
        tracing::warn!(
            "full_page_writes is off. A power loss can damage the database, unless its file system never tears a page."
        );
    }
    Ok(())
}
